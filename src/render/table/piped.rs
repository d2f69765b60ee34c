//! Lays out a table for pipes and files. Each row takes one line, has every column, and is not shortened.

use std::io::{self, Write};
use std::iter::repeat_n;

use super::{Column, GAP, painted, push_gap};
use crate::render::Cell;
use crate::render::text::columns_of;

/// A cell that is wider than this does not widen its column, because that would widen every row.
pub(super) const WIDEST_ALIGNED: usize = 72;

/// Writes one row. A cell that is wider than its column pushes the rest of the row to the right.
pub(super) fn write_row(out: &mut dyn Write, columns: &[Column], cells: &[Cell], color: bool) -> io::Result<()> {
    let mut line = String::with_capacity(columns.iter().map(|column| column.widest_aligned_cell + GAP.len()).sum());
    for (cell, column) in cells.iter().zip(columns).filter(|(_, column)| column.widest_cell > 0) {
        let padding = column.widest_aligned_cell.saturating_sub(columns_of(&cell.text));
        let (before, after) = if column.heading.is_number { (padding, 0) } else { (0, padding) };
        line.extend(repeat_n(' ', before));
        if color {
            line += &painted(&cell.text, cell.tone, color);
        } else {
            line += &cell.text;
        }
        line.extend(repeat_n(' ', after));
        push_gap(&mut line, cell, GAP, color);
    }
    line.truncate(line.trim_end_matches(' ').len());
    line.push('\n');
    out.write_all(line.as_bytes())
}
