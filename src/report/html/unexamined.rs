//! Renders the time that could not be examined for problems, because the evidence has no state for it: a warning below
//! the heading, and a table of what its entries show.

use maud::{Markup, html};

use super::section::PageSection;
use super::table::{TableRow, table};
use super::text::{visible, with_code};
use crate::report::outline::ReportClock;
use crate::report::postmortem::PostMortem;
use crate::report::unexamined::table::{TITLE, UnexaminedTable};

pub(super) fn warning(mortem: &PostMortem, clock: ReportClock) -> Markup {
    let Some(notice) = mortem.unexamined.notice(clock) else { return html! {} };
    html! {
        p.warn {
            strong { (notice.claim) } " " (notice.consequence) " "
            @if let Some(findings) = &notice.findings { (visible(findings)) " " }
            (with_code(notice.remedy))
        }
    }
}

pub(super) fn section(mortem: &PostMortem, clock: ReportClock, divisor: usize) -> Option<PageSection> {
    let list = UnexaminedTable::of(mortem, clock, divisor)?;
    let body = html! {
        (table(TITLE, &list.headings, list.rows.iter().map(TableRow::plain)))
        p.note { (with_code(&list.notes)) }
    };
    Some(PageSection::new("unexamined", TITLE, body).linked_as("Not examined"))
}
