//! Lays out a table for a terminal with the crate comfy-table, and wraps the cells that do not fit.
//!
//! A word is never broken. If a cell has a word that is wider than its column, the cell moves below its row, where the
//! column's heading labels it.
//!
//! comfy-table keeps a whole table in memory, and a log can have millions of rows. So we let it choose the widths
//! first, and then draw each row as a separate table with those widths.

use std::io::{self, Write};

use comfy_table::{CellAlignment, ColumnConstraint, ContentArrangement, ContentLineStyle, Table, TableStyle, Width};

use super::{Column, GAP, painted, push_gap};
use crate::render::text::columns_of;
use crate::render::{Cell, Tone, wrap};

/// Separates the cells in comfy-table's lines. Cells cannot contain it, because control characters are escaped.
const BORDER: char = '\x1f';

/// The indentation of a cell that has moved below its row.
const MOVED_CELL_INDENT: usize = 4;

/// A column that is not left out.
#[derive(PartialEq, Eq)]
struct ShownColumn {
    position: usize,
    heading: &'static str,
    /// This is 0 if the column has no room at all, so that all its cells move below their rows.
    width: usize,
    is_number: bool,
}

#[derive(PartialEq, Eq)]
pub(super) struct TerminalLayout {
    columns: Vec<ShownColumn>,
    terminal_width: usize,
}

impl TerminalLayout {
    /// Takes these steps until the words of a row fit side by side:
    ///
    /// 1. Drop the columns that may be left out, from the right.
    /// 2. Narrow the widest column, but not below the width of its heading.
    /// 3. Take all room from the last column.
    ///
    /// The room that is then left goes to the columns whose cells would be wrapped.
    pub(super) fn new(columns: &[Column], terminal_width: usize) -> Self {
        let narrowest = columns.iter().enumerate().map(|(position, column)| ShownColumn {
            position,
            heading: column.heading.text,
            // One very long word must not cost all other rows their columns.
            width: column.widest_word.min(terminal_width / 2),
            is_number: column.heading.is_number,
        });
        let mut layout =
            TerminalLayout { columns: narrowest.filter(|shown| shown.width > 0).collect(), terminal_width };
        let is_spare = |shown: &ShownColumn| columns.get(shown.position).is_some_and(|column| column.heading.is_spare);
        while layout.is_too_wide()
            && let Some(spare) = layout.columns.iter().rposition(is_spare)
        {
            layout.columns.remove(spare);
        }
        while layout.is_too_wide()
            && let Some(widest) = layout.widest_that_can_narrow()
        {
            widest.width -= 1;
        }
        while layout.is_too_wide()
            && let Some(last) = layout.columns.iter_mut().skip(1).rfind(|shown| shown.width > 0)
        {
            last.width = 0;
        }
        layout.share_spare_room(columns);
        layout
    }

    pub(super) fn shows(&self, position: usize) -> bool {
        self.columns.iter().any(|column| column.position == position)
    }

    fn with_room(&self) -> impl Iterator<Item = &ShownColumn> {
        self.columns.iter().filter(|column| column.width > 0)
    }

    fn is_too_wide(&self) -> bool {
        let with_gaps: usize = self.with_room().map(|column| column.width + GAP.len()).sum();
        with_gaps > self.terminal_width + GAP.len()
    }

    fn widest_that_can_narrow(&mut self) -> Option<&mut ShownColumn> {
        let can_narrow = self.columns.iter_mut().filter(|column| column.width > columns_of(column.heading).max(1));
        can_narrow.max_by_key(|column| column.width)
    }

    fn share_spare_room(&mut self, columns: &[Column]) {
        let wanted = self.with_room().filter_map(|shown| columns.get(shown.position));
        let wanted: Vec<u16> = wanted.map(|column| to_u16(column.widest_cell)).collect();
        let minimums: Vec<u16> = self.with_room().map(|shown| to_u16(shown.width)).collect();
        // comfy-table counts one character for a border, and the gap that replaces it is wider.
        let room = self.terminal_width.saturating_sub(wanted.len().saturating_sub(1) * (GAP.len() - 1));
        let widths = arrange_widths(&wanted, &minimums, to_u16(room));
        for (shown, width) in self.columns.iter_mut().filter(|shown| shown.width > 0).zip(widths) {
            shown.width = width.into();
        }
    }

    pub(super) fn write_row(&self, out: &mut dyn Write, cells: &[Cell], color: bool) -> io::Result<()> {
        self.write_cells_that_fit(out, cells, color)?;
        for column in &self.columns {
            if let Some(cell) = cells.get(column.position)
                && !column.has_room_for(cell)
            {
                self.write_moved_cell(out, column.heading, cell, color)?;
            }
        }
        Ok(())
    }

    pub(super) fn write_cells_that_fit(&self, out: &mut dyn Write, cells: &[Cell], color: bool) -> io::Result<()> {
        let empty = Cell::default();
        let cell_of = |column: &ShownColumn| cells.get(column.position).filter(|cell| column.has_room_for(cell));
        let cells: Vec<&Cell> = self.with_room().map(|column| cell_of(column).unwrap_or(&empty)).collect();
        let wrapped = cells.iter().zip(self.with_room()).map(|(cell, column)| column.wrap(&cell.text));
        let mut table = table_of(wrapped);
        for (column, shown) in table.column_iter_mut().zip(self.with_room()) {
            column.set_constraint(ColumnConstraint::Absolute(Width::Fixed(to_u16(shown.width))));
            column.set_cell_alignment(if shown.is_number { CellAlignment::Right } else { CellAlignment::Left });
        }
        // The colours are added here rather than by comfy-table, so that tables have the same escape codes as other
        // output.
        for line in table.lines() {
            let mut row = String::new();
            for (padded, cell) in line.split(BORDER).zip(&cells) {
                let text = padded.trim_matches(' ');
                row += &padded.replacen(text, &painted(text, cell.tone, color), 1);
                push_gap(&mut row, if text.is_empty() { &empty } else { cell }, GAP, color);
            }
            writeln!(out, "{}", row.trim_end_matches(' '))?;
        }
        Ok(())
    }

    fn write_moved_cell(&self, out: &mut dyn Write, heading: &str, cell: &Cell, color: bool) -> io::Result<()> {
        let label = format!("{heading}:");
        let column = MOVED_CELL_INDENT + columns_of(&label) + 1;
        let mut text = cell.text.clone();
        push_gap(&mut text, cell, "", false);
        let mut start = format!("{:MOVED_CELL_INDENT$}{} ", "", painted(&label, Tone::Dim, color));
        for line in wrap::lines(&text, self.terminal_width.saturating_sub(column)) {
            writeln!(out, "{start}{}", painted(&line, cell.tone, color))?;
            start = " ".repeat(column);
        }
        Ok(())
    }
}

impl ShownColumn {
    fn has_room_for(&self, cell: &Cell) -> bool {
        columns_of(&cell.text) <= self.width || wrap::widest_word(&cell.text) <= self.width
    }

    /// comfy-table itself would wrap at only one delimiter, and take quadratic time for a very long word.
    fn wrap(&self, text: &str) -> String {
        if columns_of(text) <= self.width { text.to_owned() } else { wrap::lines(text, self.width).join("\n") }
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
