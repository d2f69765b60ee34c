//! Renders the time that could not be examined for problems, because the evidence has no state for it: a warning below
//! the heading, and a table of what its entries show.

use maud::{Markup, html};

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

pub(super) fn section(mortem: &PostMortem, clock: ReportClock, divisor: usize) -> Markup {
    let Some(table) = UnexaminedTable::of(mortem, clock, divisor) else { return html! {} };
    html! {
        section #unexamined {
            h2 { (TITLE) }
            div.wide tabindex="0" role="region" aria-label=(TITLE) { table {
                thead { tr { @for heading in table.headings { th { (heading) } } } }
                tbody { @for cells in &table.rows { tr { @for cell in cells { td { (visible(cell)) } } } } }
            } }
            p.quiet { (with_code(&table.notes)) }
        }
    }
}
