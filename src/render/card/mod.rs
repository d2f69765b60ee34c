//! The cards in which every command gives its answer as text.
//!
//! A [`Card`] has a headline, which is the answer, and below it labelled facts, tables, sentences and smaller cards:
//!
//! ```text
//! ✗ prod/mailer is down: 0 of 1 running
//!     Since: 00:41:18, entry 243 (2 min)
//!      Next: raftscope history job:prod/mailer
//! ```
//!
//! A command fills in cards, and only `layout.rs` wraps, indents, colours and escapes their text. All text may therefore
//! be untrusted, apart from labels and headings.

use super::table::Heading;
use super::{Cell, Tone};

mod layout;
#[cfg(test)]
mod tests;

pub use layout::text;

/// The mark before a headline, which says how bad the answer is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sign {
    Error,
    Warning,
    /// Something was wrong, and is over.
    Ended,
}

impl Sign {
    fn symbol(self) -> &'static str {
        match self {
            Sign::Error => "✗",
            Sign::Warning => "!",
            Sign::Ended => "-",
        }
    }

    fn tone(self) -> Tone {
        match self {
            Sign::Error => Tone::Bad,
            Sign::Warning => Tone::Doubtful,
            Sign::Ended => Tone::Dim,
        }
    }
}

/// One answer. The default card has no headline, so its sentences and members begin at the margin.
#[derive(Clone, Debug, Default)]
pub struct Card {
    sign: Option<Sign>,
    headline: Option<String>,
    parts: Vec<Part>,
    abbreviates: bool,
    is_blank_line: bool,
}

#[derive(Clone, Debug)]
enum Part {
    Fact { label: &'static str, value: Value },
    Sentences(Value),
    Table(CardTable),
    Member(Card),
}

impl Card {
    pub fn new(headline: impl Into<String>) -> Self {
        Card { headline: Some(headline.into()), ..Card::default() }
    }

    pub fn signed(sign: Sign, headline: impl Into<String>) -> Self {
        Card { sign: Some(sign), ..Card::new(headline) }
    }

    /// Returns a card without a headline, for totals and caveats. Each item begins a line.
    pub fn of_sentences(lines: impl IntoIterator<Item = impl Into<Value>>) -> Self {
        let mut card = Card::default();
        for line in lines {
            card.sentences(line);
        }
        card
    }

    /// Returns a card that is only a blank line. At either end of a list, it sets the cards apart from other output.
    pub fn blank_line() -> Self {
        Card { is_blank_line: true, ..Card::default() }
    }

    /// Makes a terminal show UUIDs and times in their short forms. Commands and quotations stay whole.
    pub fn abbreviated(self) -> Self {
        Card { abbreviates: true, ..self }
    }

    /// Adds a fact, unless the value is empty. The label has no colon, begins with a capital and has at most two words.
    pub fn fact(&mut self, label: &'static str, value: impl Into<Value>) {
        let value = value.into();
        if !value.pieces.is_empty() {
            self.parts.push(Part::Fact { label, value });
        }
    }

    /// Adds text without a label, unless it is empty.
    pub fn sentences(&mut self, value: impl Into<Value>) {
        let value = value.into();
        if !value.pieces.is_empty() {
            self.parts.push(Part::Sentences(value));
        }
    }

    /// Adds a table, unless it has no rows.
    pub fn table(&mut self, table: CardTable) {
        if !table.rows.is_empty() {
            self.parts.push(Part::Table(table));
        }
    }

    /// Adds a card inside this one, such as a problem of an incident or an item of a list. Its headline is not bold.
    pub fn member(&mut self, card: Card) {
        self.parts.push(Part::Member(card));
    }

    pub fn is_empty(&self) -> bool {
        self.headline.is_none() && self.parts.is_empty() && !self.is_blank_line
    }
}

/// What a fact says. Strings convert to it, and `None` converts to an empty value.
///
/// On a terminal, each of its pieces begins a line. In a pipe, its text and its commands share one line, for `grep`.
#[derive(Clone, Debug, Default)]
pub struct Value {
    pieces: Vec<Piece>,
    tone: Tone,
}

#[derive(Clone, Debug)]
enum Piece {
    Text(String),
    Command(String),
    QuotedLine(String),
}

impl Value {
    /// Returns a command for the user to copy, which is never wrapped.
    pub fn command(command: impl Into<String>) -> Self {
        Value::default().then_command(command)
    }

    /// Returns the lines that some program has printed. Each begins with `|`, also in a pipe.
    pub fn quotation(lines: &[String]) -> Self {
        Value::default().then_quotation(lines)
    }

    pub fn then_text(mut self, text: impl Into<String>) -> Self {
        let text = text.into();
        if !text.is_empty() {
            self.pieces.push(Piece::Text(text));
        }
        self
    }

    pub fn then_command(mut self, command: impl Into<String>) -> Self {
        self.pieces.push(Piece::Command(command.into()));
        self
    }

    pub fn then_quotation(mut self, lines: &[String]) -> Self {
        self.pieces.extend(lines.iter().cloned().map(Piece::QuotedLine));
        self
    }

    pub fn toned(self, tone: Tone) -> Self {
        Value { tone, ..self }
    }
}

impl From<String> for Value {
    fn from(text: String) -> Self {
        Value::default().then_text(text)
    }
}

impl From<&String> for Value {
    fn from(text: &String) -> Self {
        Value::default().then_text(text)
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Value::default().then_text(text)
    }
}

impl<T: Into<Value>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Self {
        value.map(Into::into).unwrap_or_default()
    }
}

/// A short table inside a card. A table that is the whole answer is written by [`RowWriter`](super::RowWriter).
#[derive(Clone, Debug)]
pub struct CardTable {
    headings: Vec<Heading>,
    rows: Vec<Vec<Cell>>,
}

impl CardTable {
    pub fn new(headings: impl Into<Vec<Heading>>) -> Self {
        CardTable { headings: headings.into(), rows: Vec::new() }
    }

    pub fn row(&mut self, cells: Vec<Cell>) {
        self.rows.push(cells);
    }
}
