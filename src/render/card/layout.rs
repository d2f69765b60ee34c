//! Lays out cards as text.
//!
//! Labels are aligned on their colon, and a wrapped value hangs under its first line. Nothing is wrapped in a pipe, so
//! that `grep` finds whole facts.

use super::{Card, CardTable, Part, Piece, Value};
use crate::render::table::{Table, painted};
use crate::render::text::{brief, columns_of, visible};
use crate::render::{Format, Style, Tone, wrap};

/// Longer lines of text are hard to read. Tables, commands and quotations can use the whole terminal.
const MAX_TEXT_WIDTH: usize = 100;
/// Text is not wrapped to fewer columns, however narrow the terminal is.
const MIN_TEXT_WIDTH: usize = 20;
/// The parts of a card are indented by this much, which is also the width of a sign and its space.
const INDENT: usize = 2;
/// Most labels are no longer than this, so the values of neighbouring cards line up.
const USUAL_LABEL_WIDTH: usize = 7;
const QUOTATION_MARK: &str = "| ";

/// Returns the text of the cards, with a blank line between two of them.
pub fn text(cards: &[Card], style: &Style) -> String {
    let mut layout = Layout { style, abbreviates: false, text: String::new() };
    for card in cards.iter().filter(|card| !card.is_empty()) {
        if card.is_blank_line && layout.text.is_empty() {
            layout.text.push('\n');
        }
        layout.blank_line();
        layout.abbreviates = card.abbreviates && style.width.is_some();
        layout.card(card, 0, Tone::Heading);
    }
    layout.text
}

struct Layout<'s> {
    style: &'s Style,
    /// True if the current card's UUIDs and times are shortened.
    abbreviates: bool,
    text: String,
}

/// Where the lines of a value begin.
#[derive(Clone, Copy)]
struct Position {
    /// The column at which the card's parts begin.
    margin: usize,
    /// The column at which the value begins. It is the margin for a value without a label.
    column: usize,
}

/// A line of a value, before it is coloured.
struct Line {
    column: usize,
    text: String,
}

impl Layout<'_> {
    fn card(&mut self, card: &Card, mut margin: usize, headline_tone: Tone) {
        if let Some(headline) = &card.headline {
            self.headline(card, headline, margin, headline_tone);
            margin += INDENT;
        }
        let label_widths = card.parts.iter().map(|part| match part {
            Part::Fact { label, .. } => columns_of(label),
            _ => 0,
        });
        let label_width = label_widths.fold(USUAL_LABEL_WIDTH, usize::max);
        let mut follows_table = false;
        for part in &card.parts {
            let is_table = matches!(part, Part::Table(_));
            if is_table || follows_table {
                self.blank_line();
            }
            follows_table = is_table;
            match part {
                Part::Fact { label, value } => self.fact(label, label_width, value, margin),
                Part::Sentences(value) => {
                    for line in self.lines_of(value, Position { margin, column: margin }) {
                        self.line(&line, value.tone);
                    }
                }
                Part::Table(table) => self.table(table, margin),
                Part::Member(member) => self.card(member, margin, Tone::Plain),
            }
        }
    }

    fn headline(&mut self, card: &Card, headline: &str, margin: usize, tone: Tone) {
        let column = if card.sign.is_some() { margin + INDENT } else { margin };
        let lines = self.wrapped(headline, Position { margin: column, column });
        for (number, line) in lines.into_iter().enumerate() {
            match card.sign {
                Some(sign) if number == 0 => {
                    let sign = painted(sign.symbol(), sign.tone(), self.style.color);
                    let text = format!("{sign} {}", painted(&line.text, tone, self.style.color));
                    self.line(&Line { column: margin, text }, Tone::Plain);
                }
                _ => self.line(&line, tone),
            }
        }
    }

    fn fact(&mut self, label: &str, label_width: usize, value: &Value, margin: usize) {
        let column = margin + label_width + ": ".len();
        let mut lines = self.lines_of(value, Position { margin, column }).into_iter().peekable();
        let mut text = painted(&format!("{label}:"), Tone::Dim, self.style.color);
        if let Some(first) = lines.next_if(|line| line.column == column) {
            text = format!("{text} {}", painted(&first.text, value.tone, self.style.color));
        }
        self.line(&Line { column: margin + label_width - columns_of(label), text }, Tone::Plain);
        for line in lines {
            self.line(&line, value.tone);
        }
    }

    fn lines_of(&self, value: &Value, position: Position) -> Vec<Line> {
        let Some(width) = self.style.width else {
            return piped_lines(value).into_iter().map(|text| Line { column: position.column, text }).collect();
        };
        let mut lines = Vec::new();
        for piece in &value.pieces {
            match piece {
                Piece::Text(text) => lines.extend(self.wrapped(text, position)),
                Piece::Command(command) => lines.push(command_line(command, position, width)),
                Piece::QuotedLine(line) => lines.extend(quoted_lines(line, position.column, width)),
            }
        }
        lines
    }

    fn wrapped(&self, text: &str, Position { margin, column }: Position) -> Vec<Line> {
        let text = if self.abbreviates { brief(&visible(text)) } else { visible(text).into_owned() };
        let Some(width) = self.style.width else { return vec![Line { column, text }] };
        let room = room_after(column, width.min(MAX_TEXT_WIDTH));
        let lines = if column == margin { wrap::lines_at_margin(&text, room) } else { wrap::lines(&text, room) };
        lines.into_iter().map(|text| Line { column, text }).collect()
    }

    fn table(&mut self, table: &CardTable, margin: usize) {
        let width = self.style.width.map(|width| room_after(margin, width));
        let style =
            Style { format: Format::Table, pretty: false, raw: false, color: self.style.color, width, jq: None };
        let mut text = Vec::new();
        {
            let mut writer = Table::new(&style, table.headings.clone(), Box::new(&mut text));
            // Writing to memory cannot fail.
            let _ = table.rows.iter().try_for_each(|row| writer.borrowed_row(row)).and_then(|()| writer.finish());
        }
        for line in String::from_utf8_lossy(&text).lines() {
            self.line(&Line { column: margin, text: line.to_owned() }, Tone::Plain);
        }
    }

    fn line(&mut self, line: &Line, tone: Tone) {
        self.text += &" ".repeat(line.column);
        self.text += &painted(&line.text, tone, self.style.color);
        self.text.push('\n');
    }

    fn blank_line(&mut self) {
        if !matches!(&*self.text, "" | "\n") && !self.text.ends_with("\n\n") {
            self.text.push('\n');
        }
    }
}

fn room_after(column: usize, width: usize) -> usize {
    width.saturating_sub(column).max(MIN_TEXT_WIDTH)
}

/// Returns the lines of a value for a pipe. Backticks separate a command from any text on the same line.
fn piped_lines(value: &Value) -> Vec<String> {
    let is_quoted = |piece: &Piece| matches!(piece, Piece::QuotedLine(_));
    let line_of = |pieces: &[Piece]| {
        let texts = pieces.iter().map(|piece| match piece {
            Piece::Command(command) if pieces.len() > 1 => format!("`{}`", visible(command)),
            Piece::Text(text) | Piece::Command(text) => visible(text).into_owned(),
            Piece::QuotedLine(line) => format!("{QUOTATION_MARK}{}", visible(line)),
        });
        texts.collect::<Vec<_>>().join(" ")
    };
    value.pieces.chunk_by(|a, b| !is_quoted(a) && !is_quoted(b)).map(line_of).collect()
}

/// A command that does not fit beside its label begins further left, on a line of its own.
fn command_line(command: &str, position: Position, width: usize) -> Line {
    let text = visible(command).into_owned();
    let fits = position.column + columns_of(&text) <= width;
    Line { column: if fits { position.column } else { position.column.min(position.margin + INDENT) }, text }
}

/// Wraps a quoted line. Every part gets the quotation's mark, so that none can pass for our own text.
fn quoted_lines(line: &str, column: usize, width: usize) -> Vec<Line> {
    let line = visible(line);
    let room = room_after(column + QUOTATION_MARK.len(), width);
    // Wrapping would remove the indentation of a line.
    let parts = if columns_of(&line) <= room { vec![line.into_owned()] } else { wrap::lines(&line, room) };
    parts.into_iter().map(|part| Line { column, text: format!("{QUOTATION_MARK}{part}") }).collect()
}
