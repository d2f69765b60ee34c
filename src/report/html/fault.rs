//! The card of one fault: its wrong counts, the entries behind it, and its facts.

use maud::{Markup, html};

use super::text::{Moments, entry_number, signed, visible};
use crate::audit::fault::Fault;
use crate::audit::words;
use crate::audit::words::rows::{EntryLine, EntryRow, RowCount};
use crate::report::facts::ReportFact;
use crate::report::faults::ENTRY_HEADINGS;
use crate::types::Term;

pub struct FaultCard<'f> {
    pub fault: &'f Fault,
    pub entries: &'f [EntryLine],
    pub facts: &'f [ReportFact],
}

impl FaultCard<'_> {
    /// A fault that has healed is folded, unless it is the job's only one.
    pub fn render(&self, is_only: bool, moments: &Moments<'_>) -> Markup {
        let fault = self.fault;
        let title = visible(&words::wrong_counts(fault));
        let body = html! { (entry_table(self.entries, moments)) (moments.facts(self.facts)) };
        html! {
            @if fault.wrong_now {
                article.card.error[!fault.is_harmless()] { h4 { (title) } (body) }
            } @else {
                details.card open[is_only] { summary { (ending(fault)) " " (title) } (body) }
            }
        }
    }
}

pub fn ending(fault: &Fault) -> Markup {
    html! { @if fault.unknown_from().is_some() { span.quiet { (fault.ending()) } } @else { span.good { "✓ " (fault.ending()) } } }
}

fn entry_table(lines: &[EntryLine], moments: &Moments<'_>) -> Markup {
    html! {
        @if !lines.is_empty() {
            div.steps-table { table {
                thead { tr { @for heading in ENTRY_HEADINGS { th { (heading) } } } }
                tbody { @for line in lines {
                    @match line {
                        EntryLine::Entry(row) => (entry_row(row, moments)),
                        EntryLine::Omitted(words) => tr.quiet { td colspan="2" {} td.omitted colspan="4" { (words) } },
                    }
                } }
            } }
        }
    }
}

fn entry_row(row: &EntryRow, moments: &Moments<'_>) -> Markup {
    html! {
        tr class=[row.is_marked.then_some("marked")] {
            td { (entry_number(row.index, moments.explained)) }
            td { @if row.term > Term(0) { (row.term) } }
            td { (visible(&row.what_happened)) }
            @for count in row.counts {
                @match count {
                    RowCount::None => td {},
                    RowCount::Unknown => td.quiet title="unknown" { "?" },
                    RowCount::Right(count) => td { (signed(count)) },
                    RowCount::Wrong(count) => td.bad title="wrong" { (signed(count)) },
                }
            }
        }
    }
}
