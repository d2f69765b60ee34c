//! The top of the page: the answer, and how far the evidence supports it.

use maud::{Markup, html};

use super::text::{folding, visible};
use super::unexamined;
use crate::audit::answer::scope::AuditScope;
use crate::audit::finding::Finding;
use crate::audit::words;
use crate::audit::words::verdict::ScopedVerdict;
use crate::cluster::words::times;
use crate::report::ReportPage;
use crate::report::outline::ReportOutline;
use crate::report::postmortem::{PostMortem, ReportSubject};
use crate::types::Index;

/// Decides the sign and the colour of the heading.
enum Outlook {
    Good,
    /// The heading gets no sign: its problems have ended, or it names a period.
    Over,
    Unknown,
    Warning,
    Error,
}

pub fn of_audit(page: &ReportPage) -> Markup {
    let report = &page.report;
    let outlook = match (report.wrong_now, report.complete) {
        (0, true) if report.wrong_outside_filter.is_empty() => Outlook::Good,
        (0, _) => Outlook::Unknown,
        _ if report.has_only_harmless_faults() => Outlook::Warning,
        _ => Outlook::Error,
    };
    let verdict = ScopedVerdict { report, scope: &AuditScope::default() };
    let mut more = verdict.details();
    if let (Some((_, first)), Some((_, last))) = (page.log.times.first(), page.log.times.last()) {
        more += &format!(" {}.", times::span(*first, *last));
    }
    html! { (head(page, outlook, &verdict.answer(), &more)) (filter_warning(page)) }
}

pub(super) fn of_problems(page: &ReportPage, mortem: &PostMortem, outline: &ReportOutline<'_>) -> Markup {
    let report = &page.report;
    let doctor = &mortem.doctor;
    // A filter can select a wrong count as a problem, but not as a fault of the audit.
    let is_about_counts = mortem.is_about_counts() && report.wrong_now > 0;
    let is_unchecked = mortem.lacks_counts(report) && doctor.problems.is_empty();
    let base = report.evidence.base.index;
    html! {
        @if let Some(caution) = mortem.basis().caution() { p.warn { (caution) } }
        @if is_unchecked || is_about_counts { (of_audit(page)) } @else { (diagnosis(page, mortem, &outline.title)) }
        @if let Some(checks) = &mortem.checks_read { p { (visible(checks)) } }
        @if let Some(limits) = doctor.coverage.as_ref().filter(|limits| !limits.short_text.is_empty()) {
            p.warn { (visible(&limits.short_text)) }
        } @else if report.complete && doctor.has_relevant_gap() {
            p.warn { strong { "Some stored rows cannot be read." } " A problem could hide there." }
        }
        @if let Some(omission) = outline.omission(mortem) { p.warn { (omission) } }
        (unexamined::warning(mortem, outline.clock))
        @if page.log.range.0 < base && mortem.start.is_some() {
            p.quiet {
                "Wrong counts of children are also listed before entry " (base)
                ". Those counts were reconstructed where the evidence proves them."
            }
        } @else if base > Index(0) && mortem.unexamined.is_empty() && !doctor.is_live() {
            p.quiet { "Problems that ended before entry " (base) " are not listed." }
        }
    }
}

pub(super) fn diagnosis(page: &ReportPage, mortem: &PostMortem, title: &str) -> Markup {
    let doctor = &mortem.doctor;
    let totals = doctor.totals();
    let is_on_cluster = mortem.subject == ReportSubject::Cluster;
    let hides_some = is_on_cluster
        && (mortem.unlisted > 0 || doctor.is_for_one_object() || !page.report.wrong_outside_filter.is_empty());
    let outlook = if totals.errors > 0 {
        Outlook::Error
    } else if totals.warnings > 0 {
        Outlook::Warning
    } else if doctor.has_relevant_gap() || hides_some {
        Outlook::Unknown
    } else if totals.ended > 0 || !mortem.stops.is_empty() {
        Outlook::Over
    } else if mortem.unexamined.is_empty() {
        Outlook::Good
    } else {
        Outlook::Unknown
    };
    let mut more = format!("This report {}.{}", mortem.coverage_words(), open_problems(mortem));
    if is_on_cluster && let Some(ended) = totals.ended_words() {
        more += &format!(" {ended}.");
    }
    html! { (head(page, outlook, title, &more)) @if is_on_cluster { (filter_warning(page)) } }
}

/// Renders the header of a ledger's review. The `title` names the period, and the `answer` about the incidents follows.
pub(super) fn of_review(page: &ReportPage, mortem: &PostMortem, title: &str, answer: &str) -> Markup {
    let more = format!("{}.{}", visible(answer), open_problems(mortem));
    html! { (head(page, Outlook::Over, title, &more)) (filter_warning(page)) }
}

/// Returns a sentence that begins with a space, or an empty string if no problem is open.
fn open_problems(mortem: &PostMortem) -> String {
    let totals = mortem.doctor.totals();
    let verb = if totals.open() == 1 { "is" } else { "are" };
    totals.open_words().map(|problems| format!(" {problems} {verb} open.")).unwrap_or_default()
}

fn filter_warning(page: &ReportPage) -> Markup {
    html! {
        @if page.is_filtered {
            p.warn { strong { "Filtered." } " Jobs and nodes that are not on this page may have problems too." }
        }
    }
}

/// Renders the `answer` as the heading, `more` below it, and the warnings about the evidence.
fn head(page: &ReportPage, outlook: Outlook, answer: &str, more: &str) -> Markup {
    let report = &page.report;
    let (sign, class) = match outlook {
        Outlook::Good => ("✓", "good"),
        Outlook::Over => ("", "over"),
        Outlook::Unknown => ("?", "warning"),
        Outlook::Warning => ("!", "warning"),
        Outlook::Error => ("✗", "error"),
    };
    html! {
        h1.(class) { span { (sign) } " " (visible(answer.trim_end_matches('.'))) }
        p { (more) }
        @if !report.complete && report.nothing_checked.is_none() && report.evidence.partial_source().is_none() {
            (incomplete(page))
        }
        @if !report.evidence.altered.is_empty() {
            p.warn {
                strong { "Not evidence." } " The log was altered: "
                (visible(&report.evidence.altered.join("; ")))
            }
        }
        @if page.secrets_shown {
            p.warn { strong { "With secrets." } " This page shows tokens and keys as they are in the evidence." }
        }
    }
}

/// Renders the warning that says which part of the log is missing, and what could hide there.
fn incomplete(page: &ReportPage) -> Markup {
    let missing: Vec<&Finding> = page.report.findings.iter().filter(|finding| finding.is_about_evidence()).collect();
    let evidence = &page.report.evidence;
    let (first_shown, last_shown) = page.log.range;
    let first = evidence.first_index.unwrap_or_default().max(Index(1));
    let last = evidence.last_index.unwrap_or_default();
    html! {
        div.warn {
            p {
                strong { "Part of the log is missing or cannot be read. " }
                @if first < first_shown || last > last_shown {
                    "This page is about entries " (first_shown) " to " (last_shown) " of " (first) " to " (last) ". "
                }
                @if last > last_shown {
                    "It shows the cluster as it was then: what is wrong now is unknown. "
                }
                @if evidence.base.kind == "empty" && evidence.base.index > Index(0) {
                    "What existed before entry " (evidence.base.index.next()) " is unknown, so the counts start too low. "
                }
                "A problem that began and ended in the missing part is not listed. For one that is still open, the \
                 first entry and the cause may be missing."
            }
            (folding(missing.len(), "What is missing", html! {
                ul { @for finding in &missing { li { (visible(&words::finding(finding))) } } }
            }))
        }
    }
}
