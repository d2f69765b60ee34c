//! Makes text from the log stay text in Markdown, also in a ticket.
//!
//! Backslashes are not enough: GitHub and GitLab find mentions, references and links in the text after it is parsed.
//! They leave code alone, so each word that could be markup becomes a code span.

use crate::doctor::Mark;
use crate::render::text::visible;
use crate::types::text::cut;
use crate::words::times;

/// In characters.
const LONGEST_TEXT: usize = 600;

/// Where a text goes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Context {
    Paragraph,
    TableCell,
}

pub fn plain(text: &str) -> String {
    escaped(text, Context::Paragraph)
}

pub fn cell(text: &str) -> String {
    escaped(text, Context::TableCell)
}

/// A command, outside a table.
pub fn command(text: &str) -> String {
    code(&visible(text), Context::Paragraph)
}

fn escaped(text: &str, context: Context) -> String {
    let text = cut(text, LONGEST_TEXT);
    let text = visible(&text);
    let words = text.split(' ').filter(|word| !word.is_empty()).enumerate().map(|(position, word)| {
        let inner = word.trim_start_matches(['(', '"', '\'']);
        let core = inner.trim_end_matches([')', '"', '\'', '.', ',', ';', ':']);
        if is_inert(core) && !(position == 0 && can_begin_block(word)) {
            return word.to_owned();
        }
        match word.split_once(core).filter(|_| !core.is_empty()) {
            Some((before, after)) => format!("{before}{}{after}", code(core, context)),
            None => code(word, context),
        }
    });
    Vec::from_iter(words).join(" ")
}

/// A list item, a rule or the underline of a heading.
fn can_begin_block(word: &str) -> bool {
    let number = word.strip_suffix(['.', ')']);
    word.starts_with(['-', '+', '=']) || number.is_some_and(|number| number.chars().all(|c| c.is_ascii_digit()))
}

/// Whether no renderer makes anything of a word without its outer punctuation.
fn is_inert(word: &str) -> bool {
    let letters = Vec::from_iter(word.chars());
    let is = |at: Option<usize>, test: fn(char) -> bool| at.and_then(|at| letters.get(at)).is_some_and(|c| test(*c));
    let is_reference = word.to_ascii_lowercase().contains("gh-") && word.ends_with(|c: char| c.is_ascii_digit());
    !is_reference
        && letters.iter().enumerate().all(|(at, letter)| {
            let is_between = |test| is(at.checked_sub(1), test) && is(Some(at + 1), test);
            match letter {
                '_' => is_between(char::is_alphanumeric),
                // Otherwise it could be a host name, a link or an emoji.
                '.' | ':' => is_between(|c| c.is_ascii_digit()),
                '/' => at > 0,
                '%' => at + 1 == letters.len(),
                '-' | '+' | '=' | ',' | ';' | '?' | '\'' | '"' | '(' | ')' => true,
                letter => letter.is_alphanumeric() || !letter.is_ascii(),
            }
        })
}

fn code(text: &str, context: Context) -> String {
    let longest_run = text.split(|c| c != '`').map(str::len).max().unwrap_or_default();
    let fence = "`".repeat(longest_run + 1);
    let space = if longest_run > 0 { " " } else { "" };
    // A pipe ends a cell even in code.
    let text = if context == Context::TableCell { text.replace('|', "\\|") } else { text.to_owned() };
    format!("{fence}{space}{text}{space}{fence}")
}

/// Writes points in the log for a reader who knows the date and the zone of `today`.
#[derive(Clone, Copy)]
pub struct ReportClock {
    pub today: Mark,
}

impl ReportClock {
    /// `18:18:32 or earlier`, or the entry if it has no time.
    pub fn time(self, mark: Mark) -> String {
        let time = mark.time.map(|time| times::beside(time, self.today.time));
        time.unwrap_or_else(|| format!("entry {}", mark.index)) + if mark.or_earlier { " or earlier" } else { "" }
    }

    /// `18:18:32, entry 192`.
    pub fn at(self, mark: Mark) -> String {
        let time = mark.time.map(|time| times::beside(time, self.today.time) + ", ").unwrap_or_default();
        format!("{time}entry {}{}", mark.index, if mark.or_earlier { " or earlier" } else { "" })
    }
}

/// `rows` are escaped already.
pub fn table<const N: usize>(headings: [&str; N], rows: &[[String; N]]) -> String {
    let rows = rows.iter().map(|row| format!("| {} |\n", row.join(" | ")));
    format!("| {} |\n|{}\n{}", headings.join(" | "), " --- |".repeat(N), String::from_iter(rows))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::{Config, RngSeed};
    use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

    use super::*;

    /// What a reader sees, and the part of it that is not code. Fails for any other markup.
    fn read(markdown: &str) -> [String; 2] {
        let [mut all, mut prose] = [String::new(), String::new()];
        for event in Parser::new_ext(markdown, Options::all() - Options::ENABLE_SMART_PUNCTUATION) {
            match event {
                Event::Text(text) => [&mut all, &mut prose].into_iter().for_each(|seen| *seen += &text),
                Event::Code(text) => (all, prose) = (all + &text, prose + " "),
                Event::Start(Tag::Paragraph | Tag::Table(_) | Tag::TableHead | Tag::TableRow | Tag::TableCell)
                | Event::End(
                    TagEnd::Paragraph | TagEnd::Table | TagEnd::TableHead | TagEnd::TableRow | TagEnd::TableCell,
                ) => {}
                markup => panic!("{markup:?} in {markdown}"),
            }
        }
        [all, prose]
    }

    #[test]
    fn ordinary_words_are_left_alone() {
        let text = "horizontal_hey (shop/cart) ended: \"exit code 69\", 1.5 GB → 50% at 18:45:46; it's gone.";
        assert_eq!(plain(text), text);
        assert_eq!(
            plain("ask @alice, see (#12) or www.example.com."),
            "ask `@alice`, see (`#12`) or `www.example.com`."
        );
    }

    proptest! {
        #![proptest_config(Config { cases: 4000, rng_seed: RngSeed::Fixed(45), failure_persistence: None, ..Config::default() })]

        #[test]
        fn any_text_reads_as_it_was_written(text in "([ -~\n\té]|[ a1_*`|\\\\]|@al|www\\.|http://|<b>|&amp;|:x:){0,12}") {
            let expected = Vec::from_iter(visible(&text).split(' ').filter(|word| !word.is_empty())).join(" ");
            for markdown in [plain(&text), table([""], &[[cell(&text)]])] {
                let [all, prose] = read(&markdown);
                prop_assert_eq!(&all, &expected, "{}", markdown);
                prop_assert!(!["@", "#", "://", "www.a", "<", ":x:", "$", "~", "!"].iter().any(|sign| prose.contains(sign)), "{}", markdown);
            }
        }
    }
}
