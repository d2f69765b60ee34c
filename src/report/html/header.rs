//! The top of the page: the answer, and how far the evidence supports it.

use maud::{Markup, html};

use super::text::folding;
use crate::audit::finding::Finding;
use crate::audit::words;
use crate::render::text::visible;
use crate::report::ReportPage;
use crate::types::Index;

/// The answer, and what could be wrong with it.
pub fn head(page: &ReportPage) -> Markup {
    let report = &page.report;
    let (sign, class) = match (report.wrong_now, report.complete) {
        (0, true) if report.wrong_outside_filter.is_empty() => ("✓", "good"),
        (0, _) => ("?", "warning"),
        _ => ("✗", "error"),
    };
    let (answer, more) = page.totals.split_once(". ").unwrap_or((&page.totals, ""));
    let times = page.log.times.first().zip(page.log.times.last()).map(|((_, first), (_, last))| {
        let is_same_day = first.strftime("%F").to_string() == last.strftime("%F").to_string();
        format!(" {} to {} (UTC).", first.strftime("%F %T"), last.strftime(if is_same_day { "%T" } else { "%F %T" }))
    });
    html! {
        p.quiet { "raftscope report on " (visible(&report.evidence.path)) }
        h1.(class) { span { (sign) } " " (answer.trim_end_matches('.')) }
        p { (more) (times.unwrap_or_default()) }
        @if !report.complete && report.nothing_checked.is_none() { (incomplete(page)) }
        @if !report.evidence.altered.is_empty() {
            p.warn {
                strong { "Not evidence." } " This history did not happen; it was altered: "
                (visible(&report.evidence.altered.join("; ")))
            }
        }
        @if page.is_filtered {
            p.warn { strong { "Filtered." } " Jobs that are not on this page may be counted wrong too." }
        }
        @if page.secrets_shown {
            p.warn { strong { "With secrets." } " This page shows tokens and keys as they are in the log." }
        }
    }
}

/// What is missing, and what could hide there.
fn incomplete(page: &ReportPage) -> Markup {
    let missing: Vec<&Finding> = page.report.findings.iter().filter(|finding| finding.is_about_evidence()).collect();
    let (evidence, range) = (&page.report.evidence, page.log.range);
    let all = evidence.first_index.unwrap_or_default().max(Index(1))..=evidence.last_index.unwrap_or_default();
    html! {
        div.warn {
            p {
                strong { "Part of the log is missing or cannot be read. " }
                @if *all.start() < range.0 || *all.end() > range.1 {
                    "This page is about entries " (range.0) " to " (range.1) " of " (all.start()) " to " (all.end()) ". "
                }
                @if *all.end() > range.1 {
                    "It shows the counts as they were then: which of them are wrong now is unknown. "
                }
                @if evidence.base.kind == "empty" && evidence.base.index > Index(0) {
                    "What existed before entry " (evidence.base.index.next()) " is unknown, so the counts start too low. "
                }
                "A count that went wrong in the missing part and healed is not listed. For one that is still wrong, the \
                 first wrong entry and the cause may be missing."
            }
            (folding(missing.len(), "What is missing", html! {
                ul { @for finding in &missing { li { (visible(&words::finding(finding))) } } }
            }))
        }
    }
}
