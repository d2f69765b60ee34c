//! Sentences, numbers and lists, as every section writes them.

use std::collections::HashSet;

use jiff::Timestamp;
use maud::{Markup, html};

use crate::audit::words::prose::{Prose, ProsePart};
use crate::cluster::words::times;
use crate::doctor::Mark;
use crate::render;
use crate::report::facts::{FactPart, ReportFact};
use crate::types::Index;
use crate::types::text::cut;

/// The entries that the page explains.
pub type EntrySet = HashSet<Index>;

/// A longer list is cut or folded.
pub const LISTED: usize = 8;

/// Texts are cut to this many characters. A name appears on the page a dozen times, so a huge one would make the page
/// too large to share.
const LONGEST_TEXT: usize = 4000;

/// Escapes the invisible characters in a text from the log, and cuts it if it is huge.
pub fn visible(text: &str) -> String {
    render::text::visible(&cut(text, LONGEST_TEXT)).into_owned()
}

/// Formats a number with a minus sign that is as wide as a plus.
pub fn signed(n: i64) -> String {
    if n < 0 { format!("\u{2212}{}", n.unsigned_abs()) } else { n.to_string() }
}

/// Renders a sentence of the audit, with links to the entries that the page explains.
pub fn sentence(prose: &Prose, explained: &EntrySet) -> Markup {
    html! {
        @for part in prose.parts() {
            @match part {
                ProsePart::Text(text) => (with_code(text)),
                ProsePart::Entry(index) => (entry_number(*index, explained)),
            }
        }
    }
}

/// Renders a text in which backticks enclose code.
pub fn with_code(text: &str) -> Markup {
    html! {
        @for (i, part) in visible(text).split('`').enumerate() {
            @if i % 2 == 1 { (command(part)) } @else { (part) }
        }
    }
}

/// Renders a command that wraps only between its words, and that one click selects whole.
pub fn command(text: &str) -> Markup {
    html! {
        code {
            @for (i, word) in visible(text).split(' ').enumerate() {
                @if i > 0 { " " }
                // Browsers also break a line at hyphens and slashes.
                @if word.chars().all(|c| c.is_ascii_alphanumeric()) { (word) } @else { span.word { (word) } }
            }
        }
    }
}

/// The number of an entry, as a link if the page explains the entry.
pub fn entry_number(index: Index, explained: &EntrySet) -> Markup {
    html! { @if explained.contains(&index) { a href=(format!("#entry-{index}")) { (index) } } @else { (index) } }
}

/// A list that is folded if it is long.
pub fn folding(length: usize, title: &str, list: Markup) -> Markup {
    html! { details open[length <= LISTED] { summary { (title) " (" (length) ")" } (list) } }
}

/// The folded rest of a list.
pub fn more(title: &str, rest: Markup) -> Markup {
    html! { details.more { summary { (title) } (rest) } }
}

/// Renders points in the log as a time and an entry number, and the facts that have such points.
pub struct Moments<'m> {
    pub explained: &'m EntrySet,
    /// Times of this day need no date.
    pub today: Option<Timestamp>,
}

impl Moments<'_> {
    pub fn facts(&self, facts: &[ReportFact]) -> Markup {
        html! {
            @for fact in facts { span.fact.repair[fact.is_repair()] { b { (fact.label) ":" } " " (self.value(fact)) } " " }
        }
    }

    fn value(&self, fact: &ReportFact) -> Markup {
        html! {
            @for part in &fact.parts {
                @match part {
                    FactPart::Text(text) => (visible(text)),
                    FactPart::Command(text) => (command(text)),
                    FactPart::Moment(mark) => (self.at(*mark)),
                    FactPart::Entry(index) => (entry_number(*index, self.explained)),
                }
            }
        }
    }

    pub fn at(&self, mark: Mark) -> Markup {
        html! {
            @if let Some(time) = mark.time {
                (times::beside(time, self.today)) ", "
            }
            "entry "
            (entry_number(mark.index, self.explained))
            @if mark.or_earlier { " or earlier" }
        }
    }
}
