//! A table of plain texts.

use maud::{Markup, html};

use super::text::visible;

pub struct TableRow<'r> {
    pub cells: &'r [String],
    pub is_emphasized: bool,
}

impl<'r> TableRow<'r> {
    pub fn plain(cells: &'r impl AsRef<[String]>) -> Self {
        TableRow { cells: cells.as_ref(), is_emphasized: false }
    }
}

/// Renders the columns that have a text in some row. The table scrolls sideways if the window is too narrow for it.
pub fn table<'r>(label: &str, headings: &[impl AsRef<str>], rows: impl Iterator<Item = TableRow<'r>>) -> Markup {
    let rows: Vec<_> = rows.collect();
    let has_text = |column: &usize| rows.iter().any(|row| row.cells.get(*column).is_some_and(|cell| !cell.is_empty()));
    let columns: Vec<usize> = (0..headings.len()).filter(has_text).collect();
    html! {
        @if !columns.is_empty() {
            div.wide tabindex="0" role="region" aria-label=(label) { table {
                thead { tr {
                    @for heading in columns.iter().filter_map(|column| headings.get(*column)) { th { (heading.as_ref()) } }
                } }
                tbody { @for row in &rows { tr class=[row.is_emphasized.then_some("decisive")] {
                    @for cell in columns.iter().filter_map(|column| row.cells.get(*column)) { (cell_of(cell)) }
                } } }
            } }
        }
    }
}

/// Only a cell with more characters than this wraps, so that names, times and counts stay whole.
const LONGEST_UNWRAPPED: usize = 32;

fn cell_of(text: &str) -> Markup {
    html! { td class=[(text.chars().count() > LONGEST_UNWRAPPED).then_some("long")] { (visible(text)) } }
}
