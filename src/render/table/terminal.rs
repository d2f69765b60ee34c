//! Lays out a table for a terminal with the crate comfy-table, and wraps the cells that do not fit.
//!
//! comfy-table keeps a whole table in memory, and a log can have millions of rows. So we let it choose the widths
//! first, and then draw each row as a separate table with those widths.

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
    /// Fits the columns to the terminal. It wraps between words if that is enough. Otherwise, it drops the columns that
    /// may be left out, from the right, and only then breaks words.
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
        let cell_widths: Vec<u16> = shown.iter().map(|(_, column)| to_u16(column.widest_cell)).collect();
        let word_widths: Vec<u16> = shown.iter().map(|(_, column)| to_u16(column.widest_word)).collect();
        // comfy-table counts one character for a border, and the gap that replaces it is wider.
        let room = to_u16(terminal_width.saturating_sub(shown.len().saturating_sub(1) * (GAP.len() - 1)));
        let widths = if words_fit(&shown) {
            arrange_widths(&cell_widths, &word_widths, room)
        } else {
            arrange_widths(&word_widths, &[], room)
        };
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
            table_of(cells.iter().zip(&self.columns).map(|(cell, column)| wrap_cell(&cell.text, column.width)));
        for (column, shown) in table.column_iter_mut().zip(&self.columns) {
            column.set_constraint(ColumnConstraint::Absolute(Width::Fixed(shown.width)));
            column.set_cell_alignment(if shown.is_number { CellAlignment::Right } else { CellAlignment::Left });
        }
        // The colours are added here rather than by comfy-table, so that tables have the same escape codes as other
        // output.
        let paint = |(padded, cell): (&str, &&Cell)| {
            let text = padded.trim_matches(' ');
            padded.replacen(text, &painted(text, cell.tone, color), 1)
        };
        for line in table.lines() {
            let parts: Vec<String> = line.split(BORDER).zip(&cells).map(paint).collect();
            writeln!(out, "{}", parts.join(GAP).trim_end_matches(' '))?;
        }
        Ok(())
    }
}

fn to_u16(width: usize) -> u16 {
    u16::try_from(width).unwrap_or(u16::MAX)
}

/// Returns a table with one row, and without padding or outer borders.
fn table_of(row: impl Iterator<Item = String>) -> Table {
    let mut table = Table::new();
    table.load_style(TableStyle::new().content_lines(ContentLineStyle::none().junction(BORDER))).add_row(row);
    for column in table.column_iter_mut() {
        column.set_padding((0, 0));
    }
    table
}

/// Lets comfy-table divide the total width `room` among columns that want the widths `wanted`. It reveals its choice
/// only by drawing, so this draws a dummy row and measures it. A column that gets less than its minimum is fixed at
/// that minimum, and the row is drawn again.
fn arrange_widths(wanted: &[u16], minimums: &[u16], room: u16) -> Vec<u16> {
    let mut table = table_of(wanted.iter().map(|width| "x".repeat(room.min(*width).into())));
    table.set_content_arrangement(ContentArrangement::Dynamic).set_width(room);
    loop {
        let line = table.lines().next().unwrap_or_default();
        let widths: Vec<u16> = line.split(BORDER).map(|cell| to_u16(cell.len())).collect();
        // A `LowerBoundary` on every column would keep some at their minimum even when they could be wider.
        let too_narrow =
            table.column_iter_mut().zip(minimums).zip(&widths).find(|((_, minimum), width)| width < minimum);
        let Some(((column, minimum), _)) = too_narrow else { return widths };
        column.set_constraint(ColumnConstraint::Absolute(Width::Fixed(*minimum)));
    }
}

/// Wraps the text of a cell. comfy-table itself would wrap at only one delimiter, and take quadratic time for a very
/// long word.
fn wrap_cell(text: &str, width: u16) -> String {
    let options = Options::new(width.into())
        .word_separator(WordSeparator::Custom(words))
        .word_splitter(WordSplitter::NoHyphenation)
        .wrap_algorithm(WrapAlgorithm::FirstFit);
    textwrap::fill(text, options)
}

/// Splits a cell where it may wrap: after spaces, and between the parts of paths, dotted names and JSON.
pub(super) fn words(text: &str) -> Box<dyn Iterator<Item = Word<'_>> + '_> {
    let neighbours = text.chars().zip(text.char_indices().skip(1));
    let ends = neighbours.filter(|&(before, (_, after))| may_wrap_between(before, after)).map(|(_, (end, _))| end);
    let mut start = 0;
    Box::new(ends.chain([text.len()]).map_while(move |end| {
        let word = text.get(start..end)?;
        start = end;
        Some(Word::from(word))
    }))
}

fn may_wrap_between(before: char, after: char) -> bool {
    match before {
        ' ' | ',' => after != ' ',
        '/' | '.' => after.is_alphabetic(),
        _ => false,
    }
}
