//! Escapes, abbreviates and wraps text for display. Much of it is untrusted, because anybody who may submit a job can
//! choose its names.

use std::borrow::Cow;

use unicode_width::UnicodeWidthStr;

use super::wrap;
use crate::cluster::words::times::TimeStyle;
use crate::types::text::is_unsafe_to_print;

/// Returns true if all bytes are printable ASCII. It has no early exit, so that the compiler can check many bytes at
/// once.
pub(super) fn is_printable_ascii(text: &[u8]) -> bool {
    text.iter().fold(true, |all, byte| all & matches!(byte, b' '..=b'~'))
}

/// Returns the number of columns that a text takes on a terminal.
pub(super) fn columns_of(text: &str) -> usize {
    if is_printable_ascii(text.as_bytes()) { text.len() } else { text.width() }
}

/// Writes the control, invisible and bidirectional characters of `text` as escapes, so that it can neither control a
/// terminal nor look like another text. Backslashes in the text stay as they are.
pub fn visible(text: &str) -> Cow<'_, str> {
    if is_printable_ascii(text.as_bytes()) || !text.contains(is_unsafe_to_print) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len() + 16);
    for c in text.chars() {
        if is_unsafe_to_print(c) {
            out.extend(c.escape_default());
        } else {
            out.push(c);
        }
    }
    Cow::Owned(out)
}

/// Abbreviates a text for people. UUIDs keep their first eight characters, as in Nomad, and times lose their fractions
/// of a second.
pub fn brief(text: &str) -> String {
    const UUID: &str = "ffffffff-ffff-ffff-ffff-ffffffffffff";
    let mut out = String::new();
    let mut rest = text;
    while let Some(c) = rest.chars().next() {
        let is_word_start = !out.ends_with(|before: char| before.is_ascii_alphanumeric());
        let consumed = if is_word_start && starts_with_pattern(rest, UUID) {
            out += rest.get(..8).unwrap_or_default();
            UUID.len()
        } else if is_word_start && starts_with_pattern(rest, TIME_PATTERN) {
            push_brief_time(rest, &mut out)
        } else {
            out.push(c);
            c.len_utf8()
        };
        rest = rest.get(consumed..).unwrap_or_default();
    }
    out
}

/// The start of a time in RFC 3339, as a pattern for [`starts_with_pattern`].
const TIME_PATTERN: &str = "0000-00-00T00:00:00";

/// In `pattern`, `0` matches any digit, `f` matches any hexadecimal digit, and other characters match themselves.
pub(super) fn starts_with_pattern(text: &str, pattern: &str) -> bool {
    text.len() >= pattern.len()
        && text.bytes().zip(pattern.bytes()).all(|(byte, expected)| match expected {
            b'0' => byte.is_ascii_digit(),
            b'f' => byte.is_ascii_hexdigit(),
            _ => byte == expected,
        })
}

/// Appends the time at the start of `text` to `out`, in whole seconds. Returns the number of bytes that it has read.
fn push_brief_time(text: &str, out: &mut String) -> usize {
    let end = text.find(|c: char| !matches!(c, '0'..='9' | '-' | 'T' | ':' | '.')).unwrap_or(text.len());
    let in_utc = text.get(..=end).filter(|time| time.ends_with('Z'));
    match in_utc.and_then(|time| time.parse().ok()) {
        Some(time) => *out += &TimeStyle::Full.of(time),
        None => *out += &text.get(..TIME_PATTERN.len()).unwrap_or_default().replace('T', " "),
    }
    in_utc.map_or(end, str::len)
}

/// Wraps `text` between words into lines of at most `width` columns. Without a width, the result is a single line.
pub fn wrapped(text: &str, width: Option<usize>) -> Vec<String> {
    match width {
        Some(width) => wrap::lines(text, width),
        None => vec![text.to_owned()],
    }
}

/// Wraps `text` between words to fit `width`, and indents every line except the first.
pub fn hanging(text: &str, width: Option<usize>) -> Vec<String> {
    const INDENT: usize = 4;
    let mut lines = wrapped(text, width.map(|width| width.saturating_sub(INDENT).max(20)));
    for line in lines.iter_mut().skip(1) {
        line.insert_str(0, &" ".repeat(INDENT));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shortcut_for_ascii_changes_no_answer() {
        for c in '\0'..'\u{400}' {
            let text = format!("a{c}b");
            assert_eq!(columns_of(&text), text.width(), "{c:?}");
            assert_eq!(visible(&text) != text, is_unsafe_to_print(c), "{c:?}");
        }
    }

    #[test]
    fn ids_and_times_are_brief_and_all_else_stays() {
        let id = "34b015a4-1c5b-7a51-0f3d-1d2c4ab5c6d7";
        assert_eq!(brief(&format!("alloc {id}, {id}é a{id}")), format!("alloc 34b015a4, 34b015a4é a{id}"));
        assert_eq!(brief("34b015a4-1c5b"), "34b015a4-1c5b");
        assert_eq!(brief("at 2026-11-30T14:05:42.123Z, 2026-11-30"), "at 2026-11-30 14:05:42 UTC, 2026-11-30");
    }

    #[test]
    fn lines_break_between_words_and_words_stay_whole() {
        assert_eq!(wrapped("a bb ccc dddddddd e", Some(5)), ["a bb", "ccc", "dddddddd", "e"]);
        assert_eq!(wrapped("a bb ccc", None), ["a bb ccc"]);
    }

    #[test]
    fn only_control_and_bidirectional_characters_become_codes() {
        assert_eq!(visible("a\x1b[31mb\u{202e}c\nd\u{9b}"), "a\\u{1b}[31mb\\u{202e}c\\nd\\u{9b}");
        assert_eq!(visible("jöb-名-שלום"), "jöb-名-שלום");
    }
}
