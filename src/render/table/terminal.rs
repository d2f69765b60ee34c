//! Lays out a table for a terminal with the crate comfy-table, and wraps the cells that do not fit.
//!
//! A word is never broken. If a cell has a word that is wider than its column, the cell moves below its row, where the
//! column's heading labels it. Only a long name can be shortened instead, if its column allows that.
//!
//! comfy-table keeps a whole table in memory, and a log can have millions of rows. So we let it choose the widths
//! first, and then draw each row as a separate table with those widths.

use std::cmp::Reverse;
use std::io::{self, Write};

use comfy_table::{CellAlignment, ColumnConstraint, ContentArrangement, ContentLineStyle, Table, TableStyle, Width};

use super::{Clip, Column, GAP, painted, push_gap};
use crate::render::text::columns_of;
use crate::render::{Cell, Tone, wrap};

/// Separates the cells in comfy-table's lines. Cells cannot contain it, because control characters are escaped.
const BORDER: char = '\x1f';

/// The indentation of a cell that has moved below its row.
const MOVED_CELL_INDENT: usize = 4;

/// Text that is wrapped to fewer columns is hard to read, so spare columns and the middles of names are given up first.
const READABLE_WIDTH: usize = 24;

/// A shortened name keeps at least this width, which holds a part of its start and of its end.
const MIN_CLIPPED_WIDTH: usize = 17;

/// A column that is not left out.
#[derive(PartialEq, Eq)]
struct ShownColumn {
    position: usize,
    heading: &'static str,
    /// This is 0 if the column has no room at all, so that all its cells move below their rows.
    width: usize,
    is_number: bool,
    clip: Option<Clip>,
}

#[derive(PartialEq, Eq)]
pub(super) struct TerminalLayout {
    columns: Vec<ShownColumn>,
    terminal_width: usize,
}

impl TerminalLayout {
    /// Takes these steps until the cells of a row fit side by side:
    ///
    /// 1. Leave out the spare columns that have no room. Those on the left are kept first.
    /// 2. Shorten the long names in the columns that allow it.
    /// 3. Narrow the columns to their words, and then further, so that as few cells as possible move below their rows.
    /// 4. Take all room from the last column.
    ///
    /// The room that is then left goes to the columns whose cells would be wrapped.
    pub(super) fn new(columns: &[Column], terminal_width: usize) -> Self {
        let mut layout = TerminalLayout { columns: Vec::new(), terminal_width };
        layout.choose_columns(columns);
        while layout.is_too_wide()
            && let Some(widest) = layout.widest_to_clip()
        {
            widest.width -= 1;
        }
        layout.narrow_to_words(columns);
        while layout.is_too_wide()
            && let Some(last) = layout.columns.iter_mut().skip(1).rfind(|shown| shown.width > 0)
        {
            last.width = 0;
        }
        layout.share_spare_room(columns);
        layout
    }

    /// Chooses the columns to show, and gives each the width at which it reads well.
    fn choose_columns(&mut self, columns: &[Column]) {
        let mut spares = Vec::new();
        for (position, column) in columns.iter().enumerate().filter(|(_, column)| column.widest_cell > 0) {
            // One very long word must not cost all other rows their columns.
            let word = column.widest_word_up_to(self.terminal_width / 2);
            let shown = ShownColumn {
                position,
                heading: column.heading.label(),
                width: word.max(column.widest_cell.min(READABLE_WIDTH)),
                is_number: column.heading.is_number,
                clip: column.clip,
            };
            if column.heading.is_spare { spares.push(shown) } else { self.columns.push(shown) }
        }
        // An empty column must not take the room of one that has something to show.
        spares.sort_by_key(|spare| columns.get(spare.position).is_some_and(|column| !column.has_text));
        for spare in spares {
            self.columns.push(spare);
            if self.is_too_wide() {
                self.columns.pop();
            }
        }
        self.columns.sort_by_key(|shown| shown.position);
    }

    fn widest_to_clip(&mut self) -> Option<&mut ShownColumn> {
        let can_narrow = self.columns.iter_mut().filter(|shown| shown.clip.is_some() && shown.width > READABLE_WIDTH);
        can_narrow.max_by_key(|shown| shown.width)
    }

    fn narrow_to_words(&mut self, columns: &[Column]) {
        for shown in self.columns.iter_mut().filter(|shown| shown.clip.is_none()) {
            if let Some(column) = columns.get(shown.position) {
                shown.width = column.widest_word_up_to(self.terminal_width);
            }
        }
        while self.is_too_wide()
            && let Some((shown, column)) = self.cheapest_to_narrow(columns)
        {
            shown.width =
                if shown.clip.is_some() { shown.width - 1 } else { column.widest_word_up_to(shown.width - 1) };
        }
    }

    /// Returns the column that would lose the fewest cells if it were narrower. It must be wider than its heading.
    fn cheapest_to_narrow<'c>(&mut self, columns: &'c [Column]) -> Option<(&mut ShownColumn, &'c Column)> {
        let pairs =
            self.columns.iter_mut().filter_map(|shown| columns.get(shown.position).map(|column| (shown, column)));
        let can_narrow = pairs.filter(|(shown, column)| shown.width > shown.narrowest(column));
        can_narrow.min_by_key(|(shown, column)| (column.cells_with_word_of_at_least(shown.width), Reverse(shown.width)))
    }

    pub(super) fn shows(&self, position: usize) -> bool {
        self.columns.iter().any(|column| column.position == position)
    }

    fn with_room(&self) -> impl Iterator<Item = &ShownColumn> {
        self.columns.iter().filter(|column| column.width > 0)
    }

    fn is_too_wide(&self) -> bool {
        let with_gaps: usize = self.with_room().map(|column| column.width + GAP.len()).sum();
        with_gaps.saturating_sub(GAP.len()) > self.terminal_width
    }

    fn share_spare_room(&mut self, columns: &[Column]) {
        let wanted = self.with_room().filter_map(|shown| Some(shown.wanted_width(columns.get(shown.position)?)));
        let wanted: Vec<u16> = wanted.map(to_u16).collect();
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
        let mut column = MOVED_CELL_INDENT + columns_of(&label) + 1;
        let mut text = cell.text.clone();
        push_gap(&mut text, cell, "", false);
        let mut start = format!("{:MOVED_CELL_INDENT$}{} ", "", painted(&label, Tone::Dim, color));
        if column + wrap::widest_word_in_cell(&text) > self.terminal_width {
            writeln!(out, "{}", start.trim_end())?;
            column = MOVED_CELL_INDENT + GAP.len();
            start = " ".repeat(column);
        }
        for line in wrap::lines_in_cell(&text, self.terminal_width.saturating_sub(column)) {
            writeln!(out, "{start}{}", painted(&line, cell.tone, color))?;
            start = " ".repeat(column);
        }
        Ok(())
    }
}

impl ShownColumn {
    fn narrowest(&self, column: &Column) -> usize {
        let least = if self.clip.is_some() { MIN_CLIPPED_WIDTH } else { 1 };
        columns_of(column.heading.text).max(least)
    }

    /// A cell that moves below its row needs no room in the column.
    fn wanted_width(&self, column: &Column) -> usize {
        if self.clip.is_some() { column.widest_cell } else { column.widest_cell_with_words_up_to(self.width) }
    }

    fn has_room_for(&self, cell: &Cell) -> bool {
        let can_clip = self.clip.is_some() && self.width > 0;
        can_clip || columns_of(&cell.text) <= self.width || wrap::widest_word_in_cell(&cell.text) <= self.width
    }

    /// comfy-table itself would wrap at only one delimiter, and take quadratic time for a very long word.
    fn wrap(&self, text: &str) -> String {
        if columns_of(text) <= self.width {
            return text.to_owned();
        }
        let mut lines = wrap::lines_in_cell(text, self.width);
        if let Some(clip) = self.clip {
            lines = lines.iter().map(|line| clip.apply(line, self.width)).collect();
        }
        lines.join("\n")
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
