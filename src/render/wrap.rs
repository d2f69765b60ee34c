//! Decides where a line of text may break, for cards, tables and messages alike.
//!
//! A line breaks between words. A time, an entry's number and a command between backticks each count as one word,
//! because people copy them or search for them. A table's cell can also quote a long value, such as the rules of an ACL
//! policy, and that wraps as other text does.

use textwrap::core::Fragment;
use textwrap::wrap_algorithms::wrap_first_fit;

use super::text::{columns_of, starts_with_pattern};

/// These begin a headline, a marked row or a quoted line.
const SIGNS: [&str; 6] = ["✗", "✓", "!", "-", ">", "|"];

/// In a cell, longer text between backticks is taken for a value.
const WIDEST_COMMAND_IN_CELL: usize = 40;

/// A part of a text that stays on one line, with the spaces that follow it.
///
/// Its width is measured as a whole. textwrap's own words add up the widths of their characters, which is wrong for
/// emoji and ligatures.
#[derive(Debug)]
struct Word<'t>(&'t str);

impl Word<'_> {
    fn columns(&self) -> usize {
        columns_of(self.0.trim_end_matches(' '))
    }
}

impl Fragment for Word<'_> {
    fn width(&self) -> f64 {
        self.columns() as f64
    }

    fn whitespace_width(&self) -> f64 {
        (self.0.len() - self.0.trim_end_matches(' ').len()) as f64
    }

    fn penalty_width(&self) -> f64 {
        0.0
    }
}

/// Wraps `text` into lines of at most `width` columns. A longer word gets a line of its own.
pub(super) fn lines(text: &str, width: usize) -> Vec<String> {
    lines_of_words(&words(text, usize::MAX, |_| true), width)
}

/// Works like [`lines`], for text whose lines begin where labels and signs do. A name could then forge one, so no line
/// but the first begins with something that looks like a label or a sign.
pub(super) fn lines_at_margin(text: &str, width: usize) -> Vec<String> {
    lines_of_words(&words(text, usize::MAX, |rest| !starts_like_label_or_sign(rest)), width)
}

/// Works like [`lines`], for the text of a cell.
pub(super) fn lines_in_cell(text: &str, width: usize) -> Vec<String> {
    lines_of_words(&words(text, WIDEST_COMMAND_IN_CELL, |_| true), width)
}

/// Returns the narrowest width to which the text of a cell can be wrapped.
pub(super) fn widest_word_in_cell(text: &str) -> usize {
    words(text, WIDEST_COMMAND_IN_CELL, |_| true).iter().map(Word::columns).max().unwrap_or_default()
}

fn lines_of_words(words: &[Word<'_>], width: usize) -> Vec<String> {
    let joined =
        |line: &[Word<'_>]| line.iter().map(|word| word.0).collect::<String>().trim_end_matches(' ').to_owned();
    wrap_first_fit(words, &[width as f64]).into_iter().map(joined).collect()
}

/// Splits `text` where a line may break. Text between backticks stays whole if it has at most `widest_command` columns.
/// `may_begin_line` gets the rest of the text, and can refuse a break.
fn words(text: &str, widest_command: usize, may_begin_line: fn(&str) -> bool) -> Vec<Word<'_>> {
    let text = text.trim_start_matches(' ');
    let mut words = Vec::new();
    let mut start = 0;
    let mut is_quoted = false;
    let mut is_in_command = false;
    for (at, character) in text.char_indices() {
        if let (Some(word), Some(rest)) = (text.get(start..at), text.get(at..))
            && !is_in_command
            && may_break_between(word, rest)
            && may_begin_line(rest)
        {
            words.push(Word(word));
            start = at;
        }
        if character == '`' {
            is_quoted = !is_quoted;
            is_in_command = is_quoted && text.get(at + 1..).is_some_and(|rest| closes_within(rest, widest_command));
        }
    }
    words.extend(text.get(start..).map(Word));
    words
}

/// Returns true if a backtick follows after at most this many columns of `text`.
fn closes_within(text: &str, columns: usize) -> bool {
    text.split_once('`').is_some_and(|(quoted, _)| columns_of(quoted) <= columns)
}

fn may_break_between(before: &str, after: &str) -> bool {
    // JSON has no spaces, so it breaks between its members.
    if before.ends_with(',') {
        return after.starts_with(['"', '{']);
    }
    let Some(before) = before.strip_suffix(' ') else { return false };
    if after.starts_with(' ') {
        return false;
    }
    let previous = before.rsplit([' ', '(']).next().unwrap_or_default();
    let is_time_after_date = starts_with_pattern(previous, "0000-00-00") && starts_with_pattern(after, "00:00");
    let is_zone_after_time =
        starts_with_pattern(previous, "00:00") && previous.ends_with(|c: char| c.is_ascii_digit()) && is_zone(after);
    let is_number_of_entry = previous == "entry" && starts_with_pattern(after, "0");
    !(is_time_after_date || is_zone_after_time || is_number_of_entry)
}

/// Returns true if `text` begins with a zone such as `UTC` or `+05`.
fn is_zone(text: &str) -> bool {
    let is_abbreviation = text.bytes().take_while(u8::is_ascii_uppercase).count() >= 3;
    is_abbreviation || starts_with_pattern(text, "+00") || starts_with_pattern(text, "-00")
}

/// A label begins with a capital letter, has one or two words, and ends with a colon.
fn starts_like_label_or_sign(text: &str) -> bool {
    let mut first_words = text.split(' ').take(2);
    if text.starts_with(char::is_uppercase) {
        return first_words.any(|word| word.ends_with(':'));
    }
    first_words.next().is_some_and(|word| SIGNS.contains(&word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_entries_and_commands_stay_whole() {
        let text = "at 2026-11-30 14:05:42 UTC, entry 208, run `nomad job status` again";
        assert_eq!(
            lines(text, 1),
            ["at", "2026-11-30 14:05:42 UTC,", "entry 208,", "run", "`nomad job status`", "again"]
        );
        assert_eq!(lines("prod/web.v2 1,234", 1), ["prod/web.v2", "1,234"]);
    }

    #[test]
    fn a_single_backtick_begins_no_command() {
        assert_eq!(lines("a `b c", 1), ["a", "`b", "c"]);
    }

    #[test]
    fn a_long_quoted_value_wraps_only_in_a_cell() {
        let word = "x".repeat(WIDEST_COMMAND_IN_CELL);
        let text = format!("`{word} a` b `c d`");
        assert_eq!(lines_in_cell(&text, 1), [format!("`{word}").as_str(), "a`", "b", "`c d`"]);
        assert_eq!(lines(&text, 1), [format!("`{word} a`").as_str(), "b", "`c d`"]);
    }

    #[test]
    fn json_breaks_between_its_members() {
        assert_eq!(lines(r#"{"a":1,"b":[2,3]}"#, 1), [r#"{"a":1,"#, r#""b":[2,3]}"#]);
    }

    #[test]
    fn no_later_line_at_the_margin_begins_like_a_label_or_a_sign() {
        assert_eq!(lines_at_margin("a Cause: b Part of: c ✗ d", 1), ["a Cause:", "b Part", "of:", "c ✗", "d"]);
    }
}
