//! Writes about the time that could not be examined for problems, because the evidence has no state for it: a paragraph
//! of the summary, and a table of what its entries show.

use super::text::{cell, plain, table};
use crate::report::outline::ReportClock;
use crate::report::postmortem::PostMortem;
use crate::report::unexamined::table::{TITLE, UnexaminedTable};

pub(super) fn paragraph(mortem: &PostMortem, clock: ReportClock) -> String {
    let Some(notice) = mortem.unexamined.notice(clock) else { return String::new() };
    let findings = notice.findings.map(|findings| format!(" {}", plain(&findings))).unwrap_or_default();
    format!("**{}** {}{findings} {}\n\n", notice.claim, notice.consequence, notice.remedy)
}

pub(super) fn section(mortem: &PostMortem, clock: ReportClock, divisor: usize) -> String {
    let Some(list) = UnexaminedTable::of(mortem, clock, divisor) else { return String::new() };
    let rows: Vec<_> = list.rows.iter().map(|row| row.each_ref().map(|text| cell(text))).collect();
    format!("## {TITLE}\n\n{}\n{}\n", table(list.headings, &rows), list.notes)
}
