//! Lays out the rows of a command that follows a server. Later rows are unknown, so the columns have fixed widths.

use super::GAP;
use crate::render::text::{brief, columns_of, visible};
use crate::render::{Style, wrap};

/// The last cell begins on the next line if its row leaves it less room than this.
const MIN_ROOM: usize = 24;
const INDENT: usize = 4;

/// A row that is printed as soon as it is known. Its cells may be untrusted.
#[doc(hidden)]
#[derive(Debug)]
pub struct StreamedRow<'s> {
    style: &'s Style,
    line: String,
}

impl<'s> StreamedRow<'s> {
    pub fn new(style: &'s Style) -> Self {
        StreamedRow { style, line: String::new() }
    }

    /// Adds a left-aligned cell. Its column narrows by as much as a terminal abbreviates it.
    pub fn text(mut self, text: &str, width: usize) -> Self {
        let padding = width.saturating_sub(columns_of(&visible(text)));
        self.line += &format!("{}{:padding$}{GAP}", self.displayed(text), "");
        self
    }

    pub fn number(mut self, number: u64, width: usize) -> Self {
        self.line += &format!("{number:>width$}{GAP}");
        self
    }

    /// Adds the last cell, which a terminal wraps, and returns the text of the row.
    pub fn ending_with(self, text: &str) -> String {
        let text = self.displayed(text);
        let Some(width) = self.style.width else { return format!("{}{text}\n", self.line) };
        let mut row = self.line;
        let mut column = columns_of(&row);
        if column + columns_of(&text).min(MIN_ROOM).max(wrap::widest_word_in_cell(&text)) > width {
            column = INDENT;
            row = format!("{}\n{:INDENT$}", row.trim_end(), "");
        }
        row + &wrap::lines_in_cell(&text, width.saturating_sub(column)).join(&format!("\n{:column$}", "")) + "\n"
    }

    fn displayed(&self, text: &str) -> String {
        let text = visible(text);
        if self.style.width.is_some() { brief(&text) } else { text.into_owned() }
    }
}
