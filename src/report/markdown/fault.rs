//! The table of the entries behind a fault.

use super::text::{cell, table};
use crate::audit::words::rows::{EntryLine, RowCount};
use crate::report::faults::ENTRY_HEADINGS;
use crate::types::Term;

/// Returns the table after an empty line, or an empty string if there are no entries.
pub(super) fn entry_table(lines: &[EntryLine]) -> String {
    if lines.is_empty() {
        return String::new();
    }
    let rows: Vec<_> = lines.iter().map(cells).collect();
    format!("\n{}", table(ENTRY_HEADINGS, &rows))
}

fn cells(line: &EntryLine) -> [String; 6] {
    let row = match line {
        EntryLine::Entry(row) => row,
        EntryLine::Omitted(words) => return ["", "", words, "", "", ""].map(cell),
    };
    let index = if row.is_marked { format!("**{}**", row.index) } else { row.index.to_string() };
    let term = if row.term > Term(0) { row.term.to_string() } else { String::new() };
    let [pending, running, dead] = row.counts.map(|count| match count {
        RowCount::None => String::new(),
        RowCount::Unknown => "?".to_owned(),
        RowCount::Right(count) => count.to_string(),
        RowCount::Wrong(count) => format!("**{count}** (wrong)"),
    });
    [index, term, cell(&row.what_happened), pending, running, dead]
}
