//! The page for a ledger, which has the problems and the acts but not the bodies of entries.

use maud::html;

use super::counts::ChartedIncidents;
use super::{PageContext, appendix, frame, header, shared_sections, text, unexamined};
use crate::audit::report::{AuditReport, EvidenceSummary, FailOn, MissingEntries, NothingChecked};
use crate::cluster::words::abridged;
use crate::ledger::LedgerGap;
use crate::report::outline::ReportOutline;
use crate::report::postmortem::PostMortem;
use crate::report::{LogView, ReportPage};

/// What the page says about the ledger itself.
pub struct LedgerEvidence<'e> {
    pub gaps: &'e [LedgerGap],
    /// Each sentence gives a reason why problems can be missing.
    pub doubts: &'e [String],
    pub is_filtered: bool,
}

/// Renders the page, with each size budget divided by `divisor`.
pub fn of_ledger(evidence: &LedgerEvidence<'_>, mortem: &PostMortem, divisor: usize) -> String {
    let missing = |gap: &LedgerGap| MissingEntries { first_index: gap.first_index, last_index: gap.last_index };
    let gaps = evidence.gaps.iter().map(missing).collect();
    let summary = EvidenceSummary { gaps, ..EvidenceSummary::default() };
    let mut report = AuditReport::new(summary, Default::default(), FailOn::default(), true);
    // A ledger has its wrong counts among the problems, so the page gets an empty audit.
    report.nothing_checked = Some(NothingChecked::NoEntries);
    let page = ReportPage { is_filtered: evidence.is_filtered, ..ReportPage::new(report, LogView::default()) };
    let moments = text::Moments { explained: &text::EntrySet::default(), today: mortem.doctor.at.time };
    let outline = ReportOutline::of(mortem, evidence.is_filtered);
    let title = &outline.title;
    let review_title =
        if mortem.begins_with_review() { mortem.days().map(|days| format!("Review of {days}")) } else { None };
    let header = html! {
        @match &review_title {
            Some(review_title) => (header::of_review(&page, mortem, review_title, title)),
            None => (header::diagnosis(&page, mortem, title)),
        }
        (unexamined::warning(mortem, outline.clock))
        @if !outline.beyond_limit.is_empty() { p.warn { (outline.omission(mortem).unwrap_or_default()) } }
        @for warning in gap_warnings(evidence.gaps) { p.warn { (warning) } }
        @for doubt in evidence.doubts { p.warn { strong { "Incomplete: " } (doubt) "." } }
    };
    let charted = ChartedIncidents::default();
    let context = PageContext { page: &page, mortem, outline: &outline, moments: &moments, charted: &charted, divisor };
    let mut sections = shared_sections(&context);
    sections.push(appendix::about_section(html! {
        p { "This page was made from a ledger. A report on a server's log also explains single entries, and draws Nomad's counts." }
    }));
    frame(&page, review_title.as_ref().unwrap_or(title), &header, &sections)
}

fn gap_warnings(gaps: &[LedgerGap]) -> Vec<String> {
    let warnings = gaps.iter().map(|gap| format!("The ledger lacks {gap}. A problem could hide there."));
    abridged(warnings.collect(), |count| format!("The ledger has {count} more gaps between these."))
}
