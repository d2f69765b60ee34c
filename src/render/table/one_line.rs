//! Lays out a table for a terminal with one line for each row, so that a reader can follow a number down its column.

use std::io::{self, Write};

use unicode_width::UnicodeWidthStr;

use super::{Clip, Column, GAP, painted, push_gap};
use crate::render::Cell;

/// A shortened cell keeps at least this width, which holds the ellipsis and the end of a child's name.
const MIN_CLIPPED_WIDTH: usize = 10;

#[derive(Clone, PartialEq, Eq)]
struct FittedColumn {
    position: usize,
    width: usize,
    is_number: bool,
    is_spare: bool,
    clip: Option<Clip>,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) struct OneLineLayout {
    columns: Vec<FittedColumn>,
    gap: &'static str,
}

impl OneLineLayout {
    /// Takes these steps until a row fits, and returns `None` if they are not enough:
    ///
    /// 1. Drop the columns that may be left out, from the right.
    /// 2. Narrow the gaps between the columns.
    /// 3. Shorten the cells of the columns that allow it.
    /// 4. Drop those columns, and then the other wide columns of text, from the left.
    pub(super) fn new(columns: &[Column], terminal_width: usize) -> Option<Self> {
        let columns = columns.iter().enumerate().map(|(position, column)| FittedColumn {
            position,
            width: column.widest_cell,
            is_number: column.heading.is_number,
            is_spare: column.heading.is_spare,
            clip: column.clip,
        });
        let mut layout = OneLineLayout { columns: columns.collect(), gap: GAP };
        while layout.width() > terminal_width
            && let Some(spare) = layout.columns.iter().rposition(|column| column.is_spare)
        {
            layout.columns.remove(spare);
        }
        if layout.width() > terminal_width {
            layout.gap = " ";
        }
        loop {
            if let Some(clipped) = layout.clone().clipped_to(terminal_width) {
                return Some(clipped);
            }
            let dropped = layout.next_to_drop()?;
            layout.columns.remove(dropped);
        }
    }

    fn next_to_drop(&self) -> Option<usize> {
        let is_wide_text = |column: &FittedColumn| !column.is_number && column.width > MIN_CLIPPED_WIDTH;
        let first_clipped = self.columns.iter().position(|column| column.clip.is_some());
        first_clipped.or(self.columns.iter().position(is_wide_text))
    }

    pub(super) fn shows(&self, position: usize) -> bool {
        self.columns.iter().any(|column| column.position == position)
    }

    fn width(&self) -> usize {
        let with_gaps: usize = self.columns.iter().map(|column| column.width + self.gap.len()).sum();
        with_gaps.saturating_sub(self.gap.len())
    }

    /// Narrows the widest column that may be shortened until a row fits. Returns `None` if no column can be narrowed
    /// further.
    fn clipped_to(mut self, terminal_width: usize) -> Option<Self> {
        while self.width() > terminal_width {
            let wide =
                self.columns.iter_mut().filter(|column| column.clip.is_some() && column.width > MIN_CLIPPED_WIDTH);
            wide.max_by_key(|column| column.width)?.width -= 1;
        }
        Some(self)
    }

    pub(super) fn write_row(&self, out: &mut dyn Write, cells: &[Cell], color: bool) -> io::Result<()> {
        let mut line = String::new();
        for column in &self.columns {
            let Some(cell) = cells.get(column.position) else { continue };
            let text = match column.clip {
                Some(clip) => clip.apply(&cell.text, column.width),
                None => cell.text.clone(),
            };
            let padding = " ".repeat(column.width.saturating_sub(text.width()));
            let text = painted(&text, cell.tone, color);
            line += &if column.is_number { padding + &text } else { text + &padding };
            push_gap(&mut line, cell, self.gap, color);
        }
        writeln!(out, "{}", line.trim_end_matches(' '))
    }
}
