//! Decodes the bytes of a task's log, and makes its lines safe to print.

use raftscope_client::hiding::signs::names_fault;
use raftscope_client::hiding::without_colours;

use crate::types::text::{cut, is_tricky};

/// Only this many bytes at the end of a stream are examined.
pub const LONGEST_READ: usize = 64 << 10;
/// A quoted line has at most this many characters.
pub const LONGEST_LINE: usize = 300;

const BINARY_NOTE: &str = "[binary data]";
const LONG_LINE_NOTE: &str = "[a very long line]";

/// Decodes the end of a log. `is_cut` says that the log may begin before `bytes`. In that case, or if `bytes` is longer
/// than [`LONGEST_READ`], the first line is dropped, because it could begin in the middle of a secret.
pub fn decode_log(bytes: &[u8], is_cut: bool) -> String {
    let (skipped, mut bytes) = bytes.split_at(bytes.len().saturating_sub(LONGEST_READ));
    if is_cut || !skipped.is_empty() {
        let first_line_end = memchr::memchr2(b'\n', b'\r', bytes).unwrap_or(bytes.len());
        (_, bytes) = bytes.split_at(first_line_end);
        if bytes.trim_ascii().is_empty() {
            return LONG_LINE_NOTE.to_owned();
        }
    }
    let text = without_colours(String::from_utf8_lossy(bytes).trim_start_matches('\u{feff}')).replace("\r\n", "\n");
    text.split(['\n', '\r']).map(|line| if is_binary(line) { BINARY_NOTE } else { line }).collect::<Vec<_>>().join("\n")
}

/// Returns true if much of a line is unprintable. That includes UTF-16, in which secrets would not be recognised.
fn is_binary(line: &str) -> bool {
    let unprintable = line.matches(|c: char| (c.is_control() && c != '\t') || c == char::REPLACEMENT_CHARACTER).count();
    unprintable >= 8 && unprintable * 3 > line.chars().count()
}

/// Returns the *shape* of a line, which is its words without those that contain a digit. A task that retries or is
/// restarted prints lines of the same shape, although their times and IDs differ.
pub fn shape_of(line: &str) -> String {
    line.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.contains(char::is_numeric)).collect()
}

/// Escapes and shortens a line. A long line keeps its start and its end, because a wrapped error ends with its cause.
/// If the end names no fault, the last part of the line that does name one is kept instead.
pub(super) fn printable(line: &str) -> String {
    const HEAD: usize = 120;
    const TAIL: usize = LONGEST_LINE - HEAD - 2;
    let mut chars = Vec::new();
    for c in line.trim_end().chars() {
        match c {
            '\t' => chars.extend([' '; 4]),
            _ if is_tricky(c) => chars.extend(c.escape_default()),
            _ => chars.push(c),
        }
    }
    if chars.len() <= LONGEST_LINE {
        return chars.into_iter().collect();
    }
    let part = |start: usize, length: usize| chars.iter().skip(start).take(length).collect::<String>();
    let last_start = chars.len() - TAIL;
    let tail_start = if names_fault(&part(last_start, TAIL)) {
        last_start
    } else {
        // Slide a window backwards until its middle half names a fault, so that the fault has context on both sides.
        let mut starts = (HEAD..last_start).step_by(TAIL / 4).rev();
        starts.find(|start| names_fault(&part(start + TAIL / 4, TAIL / 2))).unwrap_or(last_start)
    };
    let ellipsis = if tail_start > HEAD { "…" } else { "" };
    format!("{}{}{}", part(0, HEAD), ellipsis, cut(&part(tail_start, TAIL + 1), TAIL))
}
