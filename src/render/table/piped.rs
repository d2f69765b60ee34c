//! A table for pipes and files: one line a row, with every column and nothing shortened.

use std::io::{self, Write};

use unicode_width::UnicodeWidthStr;

use super::{Column, GAP, painted};
use crate::render::Cell;

/// A cell that is wider than its column pushes the rest of the row to the right.
pub(super) fn write_row(out: &mut dyn Write, columns: &[Column], cells: &[Cell], color: bool) -> io::Result<()> {
    let mut line = String::new();
    for (cell, column) in cells.iter().zip(columns).filter(|(_, column)| column.widest_cell > 0) {
        let pad = " ".repeat(column.widest_cell.saturating_sub(cell.text.width()));
        let text = painted(&cell.text, cell.tone, color);
        line += &if column.heading.is_number { pad + &text } else { text + &pad };
        line += GAP;
    }
    writeln!(out, "{}", line.trim_end_matches(' '))
}
