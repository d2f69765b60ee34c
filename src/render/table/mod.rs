//! Implements `--format table`.
//!
//! `Table` buffers the first rows to measure the columns, and then chooses a layout. On a terminal, `terminal.rs` fits
//! the table to the available width by wrapping its cells, and `one_line.rs` by shortening names with `clip.rs`. For a
//! pipe or a file, `piped.rs` writes one line for each row and shortens nothing. `streamed.rs` lays out the rows that
//! cannot wait for a `Table`.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::Write;

use unicode_width::UnicodeWidthStr;

use super::text::{brief, is_printable_ascii, visible, wrapped};
use super::{Cell, Style, Tone, io, wrap};
use crate::cluster::words::times::TimeStyle;
use crate::error::Error;

mod clip;
mod one_line;
mod piped;
mod streamed;
mod terminal;

#[doc(hidden)]
pub use clip::Clip;
use one_line::OneLineLayout;
#[doc(hidden)]
pub use streamed::StreamedRow;
use terminal::TerminalLayout;

/// The space between two columns.
const GAP: &str = "  ";

/// The number of rows that the table buffers to measure its columns. It writes later rows as they arrive.
const MAX_BUFFERED_ROWS: usize = 1000;

#[derive(Clone, Copy, Debug)]
pub struct Heading {
    pub text: &'static str,
    pub is_number: bool,
    /// True if the column may be left out on a terminal that is too narrow for all columns.
    pub is_spare: bool,
}

impl Heading {
    #[doc(hidden)]
    pub const fn text(text: &'static str) -> Self {
        Heading { text, is_number: false, is_spare: false }
    }

    #[doc(hidden)]
    pub const fn number(text: &'static str) -> Self {
        Heading { text, is_number: true, is_spare: false }
    }

    /// Lets a narrow terminal leave the column out.
    #[doc(hidden)]
    pub const fn spare(self) -> Self {
        Heading { is_spare: true, ..self }
    }

    /// Returns what the column is called outside the line of headings.
    fn label(self) -> &'static str {
        if self.text.trim().is_empty() { "Remarks" } else { self.text }
    }
}

/// A heading, and the widths that the cells below it need.
struct Column {
    heading: Heading,
    clip: Option<Clip>,
    widest_cell: usize,
    /// The width of the column in a pipe. It ignores cells that are wider than [`piped::WIDEST_ALIGNED`].
    widest_aligned_cell: usize,
    /// The cells, grouped by the width of their widest word.
    word_widths: BTreeMap<usize, CellGroup>,
    /// True if any cell below the heading is not empty.
    has_text: bool,
    has_star: bool,
}

#[derive(Default)]
struct CellGroup {
    count: usize,
    widest_cell: usize,
}

impl Column {
    fn new(heading: Heading) -> Self {
        let width = heading.text.width();
        Column {
            heading,
            clip: None,
            widest_cell: width,
            widest_aligned_cell: width,
            word_widths: BTreeMap::new(),
            has_text: false,
            has_star: false,
        }
    }

    /// Returns the width that the heading and every word need, apart from the words that are wider than `limit`.
    fn widest_word_up_to(&self, limit: usize) -> usize {
        let widest = self.word_widths.range(..=limit).next_back().map_or(0, |(width, _)| *width);
        widest.max(self.heading.text.width())
    }

    fn widest_word(&self) -> usize {
        self.widest_word_up_to(usize::MAX)
    }

    fn cells_with_word_of_at_least(&self, width: usize) -> usize {
        self.word_widths.range(width..).map(|(_, cells)| cells.count).sum()
    }

    /// Returns the width at which no cell wraps, apart from those with a word that is wider than `limit`.
    fn widest_cell_with_words_up_to(&self, limit: usize) -> usize {
        self.word_widths.range(..=limit).map(|(_, cells)| cells.widest_cell).fold(limit, usize::max)
    }

    /// Returns true if the cell reports an error in a column that a narrow terminal would leave out.
    fn could_hide_error(&self, cell: &Cell) -> bool {
        self.heading.is_spare && cell.tone == Tone::Bad
    }

    /// Widens the column for a cell. A column with an error is no longer left out.
    fn measure(&mut self, cell: &Cell) {
        if self.could_hide_error(cell) {
            self.heading.is_spare = false;
        }
        let width = cell.text.width();
        self.widest_cell = self.widest_cell.max(width);
        if width <= piped::WIDEST_ALIGNED {
            self.widest_aligned_cell = self.widest_aligned_cell.max(width);
        }
        let group = self.word_widths.entry(wrap::widest_word_in_cell(&cell.text)).or_default();
        group.count += 1;
        group.widest_cell = group.widest_cell.max(width);
        self.has_text |= width > 0;
        self.has_star |= cell.is_starred;
    }
}

#[derive(PartialEq, Eq)]
enum TableLayout {
    Piped,
    OneLine(OneLineLayout),
    Terminal(TerminalLayout),
}

impl TableLayout {
    fn shows(&self, position: usize) -> bool {
        match self {
            TableLayout::Piped => true,
            TableLayout::OneLine(layout) => layout.shows(position),
            TableLayout::Terminal(layout) => layout.shows(position),
        }
    }
}

pub struct Table<'w> {
    out: Box<dyn Write + 'w>,
    style: &'w Style,
    /// The width of the terminal, or `None` for a pipe.
    width: Option<usize>,
    prefers_one_line: bool,
    columns: Vec<Column>,
    buffered: Vec<Vec<Cell>>,
    /// This is `None` while the first rows are still being buffered.
    layout: Option<TableLayout>,
    /// The date and zone that were printed last. On a terminal, cells show only the time of day.
    day: Option<String>,
    /// The headings of the columns that the terminal has had no room for.
    dropped_columns: Vec<&'static str>,
    /// The number of those columns that the table has named.
    reported_columns: usize,
}

impl<'w> Table<'w> {
    pub fn new(style: &'w Style, headings: Vec<Heading>, out: Box<dyn Write + 'w>) -> Self {
        let columns = headings.into_iter().map(Column::new).collect();
        Table {
            out,
            style,
            width: style.width,
            prefers_one_line: false,
            columns,
            buffered: Vec::new(),
            layout: None,
            day: None,
            dropped_columns: Vec::new(),
            reported_columns: 0,
        }
    }

    pub(super) fn keep_on_one_line(&mut self, width: Option<usize>) {
        self.width = width;
        self.prefers_one_line = true;
    }

    /// Lets a narrow terminal shorten the long names in some columns. `clips` has one item for each column.
    #[doc(hidden)]
    pub fn with_clips(mut self, clips: impl Iterator<Item = Option<Clip>>) -> Self {
        for (column, clip) in self.columns.iter_mut().zip(clips) {
            column.clip = clip;
        }
        self
    }

    pub fn row(&mut self, mut cells: Vec<Cell>) -> Result<(), Error> {
        for cell in &mut cells {
            if let Cow::Owned(escaped) = visible(&cell.text) {
                cell.text = escaped;
            }
            if self.width.is_some() {
                cell.text = match cell.time {
                    Some(time) => TimeStyle::Clock.of(time),
                    None => brief(&cell.text),
                };
            }
        }
        if self.prefers_one_line && self.columns.iter().zip(&cells).any(|(column, cell)| column.could_hide_error(cell))
        {
            // The whole text of an error matters more than the height of a row.
            self.prefers_one_line = false;
        }
        if self.layout.is_none() {
            for (column, cell) in self.columns.iter_mut().zip(&cells) {
                column.measure(cell);
            }
            self.buffered.push(cells);
            return if self.buffered.len() > MAX_BUFFERED_ROWS { self.write_buffered_rows() } else { Ok(()) };
        }
        if self.width.is_some() {
            self.widen_for_late_row(&cells)?;
        }
        self.write_row(&cells)
    }

    /// Works like [`Table::row`], but copies the cells only if it has to change or buffer them.
    pub fn borrowed_row(&mut self, cells: &[Cell]) -> Result<(), Error> {
        let is_ready = self.layout == Some(TableLayout::Piped)
            && cells.iter().all(|cell| is_printable_ascii(cell.text.as_bytes()));
        if is_ready { self.write_row(cells) } else { self.row(cells.to_vec()) }
    }

    pub fn finish(&mut self) -> Result<(), Error> {
        self.write_buffered_rows()?;
        self.report_dropped_columns()?;
        io(self.out.flush())
    }

    fn report_dropped_columns(&mut self) -> Result<(), Error> {
        let first = std::mem::replace(&mut self.reported_columns, self.dropped_columns.len());
        let headings = self.dropped_columns.get(first..).unwrap_or_default();
        if headings.is_empty() {
            return Ok(());
        }
        let note = format!("A wider terminal also shows: {}.", headings.join(", "));
        for line in wrapped(&note, self.width) {
            io(writeln!(self.out, "{}", painted(&line, Tone::Dim, self.style.color)))?;
        }
        Ok(())
    }

    /// Chooses the layout, and writes the heading and the buffered rows.
    fn write_buffered_rows(&mut self) -> Result<(), Error> {
        self.lay_out()?;
        for row in std::mem::take(&mut self.buffered) {
            self.write_row(&row)?;
        }
        Ok(())
    }

    /// Changes the layout if a row after the buffered ones does not fit it. That is the case for an error in a column
    /// that may be left out, for its first text, and for a longer word.
    /// If rows stay on one line, it is the case for any longer cell.
    fn widen_for_late_row(&mut self, cells: &[Cell]) -> Result<(), Error> {
        let mut grew = false;
        for (column, cell) in self.columns.iter_mut().zip(cells) {
            let is_longer = if self.prefers_one_line {
                cell.text.width() > column.widest_cell
            } else {
                cell.text.width() > column.widest_word() && wrap::widest_word_in_cell(&cell.text) > column.widest_word()
            };
            let is_first_text = !column.has_text && !cell.text.is_empty();
            if is_longer || is_first_text || column.could_hide_error(cell) {
                column.measure(cell);
                grew = true;
            }
        }
        if grew { self.lay_out() } else { Ok(()) }
    }

    fn best_layout(&self) -> TableLayout {
        let Some(width) = self.width else { return TableLayout::Piped };
        let width = width.saturating_sub(self.columns.last().map_or(0, |last| last.has_star.into()));
        if self.prefers_one_line
            && let Some(layout) = OneLineLayout::new(&self.columns, width)
        {
            return TableLayout::OneLine(layout);
        }
        TableLayout::Terminal(TerminalLayout::new(&self.columns, width))
    }

    /// Chooses the layout, and writes the heading if the layout is new.
    fn lay_out(&mut self) -> Result<(), Error> {
        let layout = self.best_layout();
        for (position, column) in self.columns.iter().enumerate() {
            let heading = column.heading.label();
            if !layout.shows(position) && column.has_text && !self.dropped_columns.contains(&heading) {
                self.dropped_columns.push(heading);
            }
        }
        if self.layout.as_ref() == Some(&layout) {
            return Ok(());
        }
        let heading: Vec<Cell> =
            self.columns.iter().map(|column| Cell::toned(column.heading.text, Tone::Heading)).collect();
        match self.layout.insert(layout) {
            TableLayout::Terminal(layout) => io(layout.write_cells_that_fit(&mut self.out, &heading, self.style.color)),
            TableLayout::OneLine(_) | TableLayout::Piped => self.write_row(&heading),
        }
    }

    fn write_row(&mut self, cells: &[Cell]) -> Result<(), Error> {
        // The date is not printed if the layout leaves out the column of times.
        let has_dropped_times = match (&self.layout, cells.iter().position(|cell| cell.time.is_some())) {
            (Some(layout), Some(position)) => !layout.shows(position),
            _ => false,
        };
        if self.width.is_some() && !has_dropped_times {
            self.write_new_day(cells)?;
        }
        io(match &self.layout {
            Some(TableLayout::Terminal(layout)) => layout.write_row(&mut self.out, cells, self.style.color),
            Some(TableLayout::OneLine(layout)) => layout.write_row(&mut self.out, cells, self.style.color),
            Some(TableLayout::Piped) | None => piped::write_row(&mut self.out, &self.columns, cells, self.style.color),
        })
    }

    /// Writes a line with the date of a row, unless that is the date of the previous row too.
    fn write_new_day(&mut self, cells: &[Cell]) -> Result<(), Error> {
        let Some(time) = cells.iter().find_map(|cell| cell.time) else { return Ok(()) };
        let day = format!("{} {}", TimeStyle::Date.of(time), TimeStyle::Zone.of(time));
        if self.day.as_ref() != Some(&day) {
            io(writeln!(self.out, "{}", painted(&day, Tone::Dim, self.style.color)))?;
            self.day = Some(day);
        }
        Ok(())
    }
}

/// Appends the gap that follows a cell. The star of a starred cell takes the place of its first space.
fn push_gap(line: &mut String, cell: &Cell, gap: &str, color: bool) {
    if cell.is_starred {
        *line += &painted("*", cell.tone, color);
        *line += gap.strip_prefix(' ').unwrap_or(gap);
    } else {
        *line += gap;
    }
}

/// Returns `text` between the terminal's escape codes for `tone`. If `color` is false, the text is unchanged.
pub fn painted(text: &str, tone: Tone, color: bool) -> String {
    let code = match tone {
        Tone::Heading => "1",
        Tone::Bad => "1;31",
        Tone::Doubtful => "33",
        Tone::Dim => "2",
        Tone::Plain => "",
    };
    if color && !code.is_empty() && !text.is_empty() { format!("\x1b[{code}m{text}\x1b[0m") } else { text.to_owned() }
}
