//! The timeline as a table.

use super::text::{cell, table};
use crate::report::outline::ReportOutline;
use crate::report::postmortem::PostMortem;
use crate::report::timeline::TimelineTable;

pub(super) fn section(mortem: &PostMortem, outline: &ReportOutline<'_>, divisor: usize) -> String {
    let TimelineTable { rows, note } = TimelineTable::of(mortem, outline, divisor);
    if rows.is_empty() {
        return String::new();
    }
    let cells: Vec<_> = rows
        .iter()
        .map(|row| {
            let [time, entry, kind, text, incidents] = row.cells(outline.clock);
            [time, entry, if row.kind.is_emphasized() { format!("**{kind}**") } else { kind }, cell(&text), incidents]
        })
        .collect();
    let headings = TimelineTable::headings(outline.clock);
    let note = note.map(|note| format!("\n{note}\n")).unwrap_or_default();
    format!("## Timeline\n\n{}{note}", table(headings.each_ref().map(String::as_str), &cells))
}
