//! Other people's text made safe to look at: job names come from whoever may submit a job.

use std::borrow::Cow;

use textwrap::core::Fragment;
use textwrap::wrap_algorithms::wrap_first_fit;
use unicode_width::UnicodeWidthStr;

use crate::cluster::words::times::TimeStyle;
use crate::types::text::is_tricky;

/// Without an early exit, so that the compiler checks many bytes at once.
pub(super) fn is_printable_ascii(text: &[u8]) -> bool {
    text.iter().fold(true, |all, byte| all & matches!(byte, b' '..=b'~'))
}

/// The columns that a text takes on a terminal.
pub(super) fn columns_of(text: &str) -> usize {
    if is_printable_ascii(text.as_bytes()) { text.len() } else { text.width() }
}

/// `text` with control, invisible and bidirectional characters written as escapes, so that it can
/// neither steer a terminal nor look like another text. Backslashes of the text stay as they are.
pub fn visible(text: &str) -> Cow<'_, str> {
    if is_printable_ascii(text.as_bytes()) || !text.contains(is_tricky) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len() + 16);
    for c in text.chars() {
        if is_tricky(c) {
            out.extend(c.escape_default());
        } else {
            out.push(c);
        }
    }
    Cow::Owned(out)
}

/// `text` as people read it: UUIDs with their first eight characters, as Nomad shows them, and times in seconds.
pub fn brief(text: &str) -> String {
    // A 0 stands for any digit, an f for a hexadecimal one.
    let begins = |text: &str, pattern: &str| {
        text.len() >= pattern.len()
            && text.bytes().zip(pattern.bytes()).all(|(c, like)| match like {
                b'0' => c.is_ascii_digit(),
                b'f' => c.is_ascii_hexdigit(),
                _ => c == like,
            })
    };
    let mut out = String::new();
    let mut rest = text;
    while let Some(c) = rest.chars().next() {
        let is_start = !out.ends_with(|before: char| before.is_ascii_alphanumeric());
        let mut skipped = c.len_utf8();
        if is_start && begins(rest, "ffffffff-ffff-ffff-ffff-ffffffffffff") {
            out += rest.get(..8).unwrap_or_default();
            skipped = 36;
        } else if is_start && begins(rest, "0000-00-00T00:00:00") {
            let end = rest.find(|c: char| !matches!(c, '0'..='9' | '-' | 'T' | ':' | '.')).unwrap_or(rest.len());
            let in_utc = rest.get(..=end).filter(|time| time.ends_with('Z')).and_then(|time| time.parse().ok());
            let as_it_is = || rest.get(..19).unwrap_or_default().replace('T', " ");
            out += &in_utc.map_or_else(as_it_is, |time| TimeStyle::Full.of(time));
            skipped = end + usize::from(rest.get(end..).is_some_and(|after| after.starts_with('Z')));
        } else {
            out.push(c);
        }
        rest = rest.get(skipped..).unwrap_or_default();
    }
    out
}

/// A word measured as a whole. textwrap's own words add up their characters, which is wrong for emoji and ligatures.
#[derive(Debug)]
struct ProseWord<'t>(&'t str);

impl Fragment for ProseWord<'_> {
    fn width(&self) -> f64 {
        self.0.width() as f64
    }

    fn whitespace_width(&self) -> f64 {
        1.0
    }

    fn penalty_width(&self) -> f64 {
        0.0
    }
}

/// `text` in lines of at most `width` columns, broken between words; one line where no width is given.
pub fn wrapped(text: &str, width: Option<usize>) -> Vec<String> {
    let Some(width) = width else { return vec![text.to_owned()] };
    let words: Vec<ProseWord> = text.trim_start_matches(' ').split(' ').map(ProseWord).collect();
    let joined = |line: &[ProseWord]| {
        line.iter().map(|word| word.0).skip_while(|word| word.is_empty()).collect::<Vec<_>>().join(" ")
    };
    wrap_first_fit(&words, &[width as f64]).into_iter().map(joined).collect()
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
            assert_eq!(visible(&text) != text, is_tricky(c), "{c:?}");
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
