//! Turns an offset in a JSON log into the line that an editor shows.

use std::sync::OnceLock;

use crate::evidence::file::{File, Pieces};

/// The number of line breaks is kept only for each block of this many bytes, so that a large file takes little memory.
const BLOCK: u64 = 4096;

/// If an object begins more than this many bytes into its line, its position includes the byte offset, because the line
/// may have many objects.
const MAX_INDENT: u64 = 16;

/// Finds the line for an offset. The lines are counted when the first message needs one, so a valid log never pays for
/// the count.
#[derive(Debug)]
pub(super) struct FileLines {
    file: File,
    breaks_before_block: OnceLock<Vec<u64>>,
}

impl FileLines {
    pub fn new(file: File) -> Self {
        FileLines { file, breaks_before_block: OnceLock::new() }
    }

    /// Returns the number of the line that has this offset. The first line has the number 1.
    pub fn number(&self, offset: u64) -> u64 {
        let blocks = self.breaks_before_block.get_or_init(|| self.count_blocks());
        let earlier = blocks.get((offset / BLOCK) as usize).copied().unwrap_or_default();
        let in_block = offset % BLOCK;
        1 + earlier + line_breaks(&self.file.read_up_to(offset - in_block, in_block as usize).unwrap_or_default())
    }

    /// Returns a phrase such as `line 3`, or `line 1, byte 5120`.
    pub fn place(&self, offset: u64) -> String {
        let line = self.number(offset);
        if offset <= MAX_INDENT || self.number(offset - MAX_INDENT) < line {
            return format!("line {line}");
        }
        format!("line {line}, byte {offset}")
    }

    fn count_blocks(&self) -> Vec<u64> {
        let mut pieces = Pieces::new(self.file.clone());
        let mut blocks = vec![0];
        let mut total = 0;
        for block in 0..self.file.len() / BLOCK {
            total += line_breaks(pieces.read(block * BLOCK, BLOCK as usize).unwrap_or_default());
            blocks.push(total);
        }
        blocks
    }
}

fn line_breaks(text: &[u8]) -> u64 {
    memchr::memchr_iter(b'\n', text).count() as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_counted_across_blocks() {
        let line = "x".repeat(99) + "\n";
        let lines = FileLines::new(File::from_memory("log.json", line.repeat(200).into_bytes()));
        assert_eq!([0, 99, 100, 4096, 19_999].map(|offset| lines.number(offset)), [1, 1, 2, 41, 200]);
        assert_eq!([lines.place(8202), lines.place(8250)], ["line 83", "line 83, byte 8250"]);
    }
}
