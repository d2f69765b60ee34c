//! Turns the bytes of a log into text, and a line of it into something that is safe to print.

use raftscope_client::hiding::signs::names_fault;
use raftscope_client::hiding::without_colours;

use crate::types::text::{cut, is_tricky};

/// Only this many bytes at the end of a stream are examined.
pub const LONGEST_READ: usize = 64 << 10;
/// A quoted line has at most this many characters.
pub const LONGEST_LINE: usize = 300;

const BINARY_NOTE: &str = "[binary data]";
const LONG_LINE_NOTE: &str = "[a very long line]";

/// Decodes the end of a log. If the log may begin earlier than `bytes`, the first line is dropped, because it could
/// begin in the middle of a secret.
pub fn decode_log(bytes: &[u8], is_cut: bool) -> String {
    let (skipped, mut bytes) = bytes.split_at(bytes.len().saturating_sub(LONGEST_READ));
    if is_cut || !skipped.is_empty() {
        bytes = bytes.split_at(memchr::memchr2(b'\n', b'\r', bytes).unwrap_or(bytes.len())).1;
        if bytes.trim_ascii().is_empty() {
            return LONG_LINE_NOTE.to_owned();
        }
    }
    let text = without_colours(String::from_utf8_lossy(bytes).trim_start_matches('\u{feff}')).replace("\r\n", "\n");
    text.split(['\n', '\r']).map(|line| if is_binary(line) { BINARY_NOTE } else { line }).collect::<Vec<_>>().join("\n")
}

/// UTF-16 counts as binary too, since its secrets would not be recognised.
fn is_binary(line: &str) -> bool {
    let odd = line.matches(|c: char| (c.is_control() && c != '\t') || c == char::REPLACEMENT_CHARACTER).count();
    odd >= 8 && odd * 3 > line.chars().count()
}

/// Returns a line without its numbers and IDs. A task that retries or is restarted repeats the shapes of its lines.
pub fn shape_of(line: &str) -> String {
    line.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.contains(char::is_numeric)).collect()
}

/// Escapes and shortens a line. A long line loses its middle, because a wrapped error ends with its cause.
pub(super) fn printable(line: &str) -> String {
    const HEAD: usize = 120;
    const TAIL: usize = LONGEST_LINE - HEAD - 2;
    let mut letters = Vec::new();
    for letter in line.trim_end().chars() {
        match letter {
            '\t' => letters.extend([' '; 4]),
            _ if is_tricky(letter) => letters.extend(letter.escape_default()),
            _ => letters.push(letter),
        }
    }
    if letters.len() <= LONGEST_LINE {
        return letters.into_iter().collect();
    }
    let part = |start: usize, length: usize| letters.iter().skip(start).take(length).collect::<String>();
    let last = letters.len() - TAIL;
    let mut middles = (HEAD..last).step_by(TAIL / 4).rev();
    let start = if names_fault(&part(last, TAIL)) {
        last
    } else {
        middles.find(|start| names_fault(&part(start + TAIL / 4, TAIL / 2))).unwrap_or(last)
    };
    format!("{}{}{}", part(0, HEAD), if start > HEAD { "…" } else { "" }, cut(&part(start, TAIL + 1), TAIL))
}
