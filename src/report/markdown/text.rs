//! Escapes text from the log, so that neither Markdown nor a ticket system turns it into markup.
//!
//! Backslashes are not enough: GitHub and GitLab find mentions, references and links in the text after it is parsed.
//! They leave code alone, so each word that could be markup becomes a code span.

use crate::render::text::visible;
use crate::report::facts::{FactPart, ReportFact};
use crate::report::outline::ReportClock;
use crate::types::text::cut;

/// Texts are cut to this many characters.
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

/// Formats a fact after its label, for use outside a table.
pub fn fact(fact: &ReportFact, clock: ReportClock) -> String {
    let mut line = format!("**{}:** ", fact.label);
    for part in &fact.parts {
        line += &match part {
            FactPart::Text(text) if text.trim().is_empty() => " ".to_owned(),
            FactPart::Text(text) => {
                let before = if text.starts_with(' ') { " " } else { "" };
                let after = if text.ends_with(' ') { " " } else { "" };
                format!("{before}{}{after}", plain(text))
            }
            FactPart::Command(text) => code(&visible(text), Context::Paragraph),
            FactPart::Moment(mark) => clock.at(*mark),
            FactPart::Entry(index) => index.to_string(),
        };
    }
    line
}

/// A code span with the punctuation around it. A word that needs no span is in `before`, and has no `code`.
struct CodeRun<'t> {
    before: &'t str,
    code: String,
    after: &'t str,
}

fn escaped(text: &str, context: Context) -> String {
    let text = cut(text, LONGEST_TEXT);
    let text = visible(&text);
    let mut runs: Vec<CodeRun<'_>> = Vec::new();
    for (position, word) in text.split(' ').filter(|word| !word.is_empty()).enumerate() {
        let [before, core, after] = match split_punctuation(word) {
            [_, core, _] if is_inert(core) && !(position == 0 && can_begin_block(word)) => [word, "", ""],
            [_, "", _] => ["", word, ""],
            parts => parts,
        };
        match runs.last_mut() {
            // Neighbouring words share one span, so that a schedule such as `*/20 * * * *` stays in one piece.
            Some(last) if !last.code.is_empty() && last.after.is_empty() && before.is_empty() => {
                last.code = format!("{} {core}", last.code);
                last.after = after;
            }
            _ => runs.push(CodeRun { before, code: core.to_owned(), after }),
        }
    }
    let words = runs.iter().map(|run| match run.code.as_str() {
        "" => run.before.to_owned(),
        text => format!("{}{}{}", run.before, code(text, context), run.after),
    });
    words.collect::<Vec<_>>().join(" ")
}

/// Splits a word into the punctuation before it, its core, and the punctuation after it. The core keeps the other half
/// of each bracket and quotation mark in it, as in `kv.block(a)`.
fn split_punctuation(word: &str) -> [&str; 3] {
    let inner = word.trim_start_matches(['(', '"', '\'']);
    let core = inner.trim_end_matches([')', '"', '\'', '.', ',', ';', ':']);
    let mut start = word.len() - inner.len();
    let mut end = word.len() - inner.len() + core.len();
    loop {
        let [before, core, after] =
            [0..start, start..end, end..word.len()].map(|part| word.get(part).unwrap_or_default());
        let count = |sign: char| core.matches(sign).count();
        let is_open = count('(') > count(')');
        let is_quoting = count('"') % 2 == 1;
        if (is_open && after.contains(')')) || (is_quoting && after.contains('"')) {
            end += 1;
        } else if (count('(') < count(')') && before.contains('(')) || (is_quoting && before.contains('"')) {
            start -= 1;
        } else {
            return [before, core, after];
        }
    }
}

/// Returns true if the word, at the start of a line, could begin a list item, a rule or the underline of a heading.
fn can_begin_block(word: &str) -> bool {
    let number = word.strip_suffix(['.', ')']);
    word.starts_with(['-', '+', '='])
        || number.is_some_and(|number| !number.is_empty() && number.chars().all(|c| c.is_ascii_digit()))
}

/// Returns true if no renderer turns the word into markup. The word must come without its outer punctuation.
fn is_inert(word: &str) -> bool {
    let letters: Vec<_> = word.chars().collect();
    let is_letter_at =
        |at: Option<usize>, test: fn(char) -> bool| at.and_then(|at| letters.get(at)).is_some_and(|c| test(*c));
    let is_reference = word.to_ascii_lowercase().contains("gh-") && word.ends_with(|c: char| c.is_ascii_digit());
    !is_reference
        && letters.iter().enumerate().all(|(at, letter)| {
            let is_between = |test| is_letter_at(at.checked_sub(1), test) && is_letter_at(Some(at + 1), test);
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

/// The cells of `rows` must be escaped already.
pub fn table<const N: usize>(headings: [&str; N], rows: &[[String; N]]) -> String {
    let rows: String = rows.iter().map(|row| format!("| {} |\n", row.join(" | "))).collect();
    format!("| {} |\n|{}\n{rows}", headings.join(" | "), " --- |".repeat(N))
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
                Event::Text(text) => {
                    for seen in [&mut all, &mut prose] {
                        *seen += &text;
                    }
                }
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

    #[test]
    fn a_code_span_has_both_halves_of_its_brackets() {
        assert_eq!(plain("(vault.read(kv/a)): no"), "(`vault.read(kv/a)`): no");
        assert_eq!(plain("see (a.b)c, a.b=\"c\"."), "see `(a.b)c`, `a.b=\"c\"`.");
    }

    #[test]
    fn a_closing_bracket_begins_no_list() {
        assert_eq!([plain(")"), plain("1)")], [")", "`1`)"]);
    }

    #[test]
    fn neighbouring_words_share_a_code_span() {
        assert_eq!(plain("at \"*/20 * * * *\", @a, @b"), "at \"`*/20 * * * *`\", `@a`, `@b`");
    }

    proptest! {
        #![proptest_config(Config { cases: 4000, rng_seed: RngSeed::Fixed(45), failure_persistence: None, ..Config::default() })]

        #[test]
        fn any_text_reads_as_it_was_written(text in "([ -~\n\té]|[ a1_*`|\\\\]|@al|www\\.|http://|<b>|&amp;|:x:){0,12}") {
            let expected = visible(&text).split(' ').filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ");
            for markdown in [plain(&text), table([""], &[[cell(&text)]])] {
                let [all, prose] = read(&markdown);
                prop_assert_eq!(&all, &expected, "{}", markdown);
                prop_assert!(!["@", "#", "://", "www.a", "<", ":x:", "$", "~", "!"].iter().any(|sign| prose.contains(sign)), "{}", markdown);
            }
        }
    }
}
