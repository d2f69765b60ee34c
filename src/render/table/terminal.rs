//! A table for a terminal, laid out by comfy-table.
//!
//! comfy-table keeps a whole table in memory, and a log can have millions of rows. So it chooses the widths first, and
//! then draws each row as a table with those widths.

use std::io::{self, Write};

use comfy_table::{CellAlignment, ColumnConstraint, ContentArrangement, ContentLineStyle, Table, TableStyle, Width};
use textwrap::core::Word;
use textwrap::{Options, WordSeparator, WordSplitter, WrapAlgorithm};

use super::{Column, GAP, painted};
use crate::render::Cell;

/// Separates the cells in comfy-table's lines. Cells cannot contain it, because control characters are escaped.
const BORDER: char = '\x1f';

/// A column that fits on the terminal.
#[derive(PartialEq, Eq)]
struct ShownColumn {
    position: usize,
    width: u16,
    is_number: bool,
}

#[derive(PartialEq, Eq)]
pub(super) struct TerminalLayout {
    columns: Vec<ShownColumn>,
}

impl TerminalLayout {
    /// Wraps between words if that is enough, else drops spare columns from the right, and only then breaks words.
    pub(super) fn new(columns: &[Column], terminal_width: usize) -> Self {
        let words_fit = |shown: &[(usize, &Column)]| {
            let needed: usize = shown.iter().map(|(_, column)| column.widest_word + GAP.len()).sum();
            needed.saturating_sub(GAP.len()) <= terminal_width
        };
        let mut shown: Vec<_> = columns.iter().enumerate().filter(|(_, column)| column.widest_cell > 0).collect();
        while !words_fit(&shown)
            && let Some(spare) = shown.iter().rposition(|(_, column)| column.heading.is_spare)
        {
            shown.remove(spare);
        }
        let cells: Vec<u16> = shown.iter().map(|(_, column)| clamped(column.widest_cell)).collect();
        let words: Vec<u16> = shown.iter().map(|(_, column)| clamped(column.widest_word)).collect();
        // comfy-table counts one character for a border, and the gap that replaces it is wider.
        let room = clamped(terminal_width.saturating_sub(shown.len().saturating_sub(1) * (GAP.len() - 1)));
        let widths = if words_fit(&shown) { arranged(&cells, &words, room) } else { arranged(&words, &[], room) };
        let columns = shown.into_iter().zip(widths).map(|((position, column), width)| ShownColumn {
            position,
            width,
            is_number: column.heading.is_number,
        });
        TerminalLayout { columns: columns.collect() }
    }

    pub(super) fn write_row(&self, out: &mut dyn Write, cells: &[Cell], color: bool) -> io::Result<()> {
        let cells: Vec<&Cell> = self.columns.iter().filter_map(|column| cells.get(column.position)).collect();
        let mut table =
            table_of(cells.iter().zip(&self.columns).map(|(cell, column)| filled(&cell.text, column.width)));
        for (column, shown) in table.column_iter_mut().zip(&self.columns) {
            column.set_constraint(ColumnConstraint::Absolute(Width::Fixed(shown.width)));
            column.set_cell_alignment(if shown.is_number { CellAlignment::Right } else { CellAlignment::Left });
        }
        // Painted here, so that tables have the same escape codes as all other output.
        let paint = |(padded, cell): (&str, &&Cell)| {
            let text = padded.trim_matches(' ');
            padded.replacen(text, &painted(text, cell.tone, color), 1)
        };
        table.lines().try_for_each(|line| {
            let parts: Vec<String> = line.split(BORDER).zip(&cells).map(paint).collect();
            writeln!(out, "{}", parts.join(GAP).trim_end_matches(' '))
        })
    }
}

fn clamped(width: usize) -> u16 {
    u16::try_from(width).unwrap_or(u16::MAX)
}

fn table_of(row: impl Iterator<Item = String>) -> Table {
    let mut table = Table::new();
    table.load_style(TableStyle::new().content_lines(ContentLineStyle::none().junction(BORDER))).add_row(row);
    for column in table.column_iter_mut() {
        column.set_padding((0, 0));
    }
    table
}

/// The widths that comfy-table gives to columns whose total width is `room`. It reveals them only by drawing a row.
fn arranged(wanted: &[u16], minimums: &[u16], room: u16) -> Vec<u16> {
    let mut table = table_of(wanted.iter().map(|width| "x".repeat(room.min(*width).into())));
    table.set_content_arrangement(ContentArrangement::Dynamic).set_width(room);
    loop {
        let line = table.lines().next().unwrap_or_default();
        let widths: Vec<u16> = line.split(BORDER).map(|cell| clamped(cell.len())).collect();
        // A `LowerBoundary` on every column would keep some at their minimum even when they could be wider.
        let mut columns = table.column_iter_mut().zip(minimums).zip(&widths);
        let Some(((column, minimum), _)) = columns.find(|((_, minimum), width)| width < minimum) else { return widths };
        column.set_constraint(ColumnConstraint::Absolute(Width::Fixed(*minimum)));
    }
}

/// comfy-table would wrap at one delimiter only, and take quadratic time for a very long word.
fn filled(text: &str, width: u16) -> String {
    let options = Options::new(width.into())
        .word_separator(WordSeparator::Custom(words))
        .word_splitter(WordSplitter::NoHyphenation)
        .wrap_algorithm(WrapAlgorithm::FirstFit);
    textwrap::fill(text, options)
}

/// Splits a cell where it may wrap: after spaces, and between the parts of paths, dotted names and JSON.
pub(super) fn words(text: &str) -> Box<dyn Iterator<Item = Word<'_>> + '_> {
    let ends = text.chars().zip(text.char_indices().skip(1)).filter_map(|(c, (end, next))| {
        (matches!(c, ' ' | ',') && next != ' ' || matches!(c, '/' | '.') && next.is_alphabetic()).then_some(end)
    });
    Box::new(
        ends.chain([text.len()]).scan(0, |start, end| text.get(std::mem::replace(start, end)..end).map(Word::from)),
    )
}
