//! The top of the page: the answer, and how far the evidence supports it.

use maud::{Markup, html};

use super::text::{counted, folding, visible};
use crate::audit::finding::Finding;
use crate::audit::words;
use crate::report::ReportPage;
use crate::report::postmortem::PostMortem;
use crate::types::Index;
use crate::words::times;

enum Outlook {
    Good,
    Unknown,
    Warning,
    Error,
}

pub fn of_audit(page: &ReportPage) -> Markup {
    let report = &page.report;
    let outlook = match (report.wrong_now, report.complete) {
        (0, true) if report.wrong_outside_filter.is_empty() => Outlook::Good,
        (0, _) => Outlook::Unknown,
        _ => Outlook::Error,
    };
    let ends = page.log.times.first().zip(page.log.times.last());
    let times = ends.map(|((_, first), (_, last))| format!(" {}.", times::span(*first, *last)));
    let more = words::totals_after_answer(report) + &times.unwrap_or_default();
    head(page, outlook, &words::answer(report, words::ALL_RIGHT), &more)
}

pub fn of_problems(page: &ReportPage, mortem: &PostMortem) -> Markup {
    let (report, doctor) = (&page.report, &mortem.doctor);
    let is_unchecked = report.nothing_checked.is_some() && doctor.problems.is_empty();
    html! {
        @if is_unchecked || mortem.is_about_counts() { (of_audit(page)) } @else { (diagnosis(page, mortem)) }
        @if report.complete && !doctor.complete {
            p.warn { strong { "Some stored rows cannot be read." } " A problem could hide there." }
        }
        @if mortem.unlisted > 0 {
            p.warn { "The filter or limit leaves out " (counted(mortem.unlisted, "open problem")) "." }
        }
        @if report.evidence.base.index > Index(0) {
            p.quiet { "Problems that ended before entry " (report.evidence.base.index) " are not listed." }
        }
        @if !doctor.problems.is_empty() && !mortem.is_about_counts() {
            nav { a href="#problems" { "Problems" } a href="#timeline" { "Timeline" } }
        }
    }
}

pub(super) fn diagnosis(page: &ReportPage, mortem: &PostMortem) -> Markup {
    let doctor = &mortem.doctor;
    let totals = doctor.totals();
    let hides_some = mortem.unlisted > 0 || !page.report.wrong_outside_filter.is_empty();
    let (outlook, mut answer) = match totals.open_words() {
        None if !doctor.complete => (Outlook::Unknown, "The evidence is incomplete".to_owned()),
        None if hides_some => (Outlook::Unknown, "No matching problem is open".to_owned()),
        None => (Outlook::Good, "No problem is open".to_owned()),
        Some(problems) => {
            let outlook = if totals.errors == 0 { Outlook::Warning } else { Outlook::Error };
            (outlook, format!("{problems} {} open", if totals.open() == 1 { "is" } else { "are" }))
        }
    };
    if totals.incidents < totals.open() {
        answer += &format!(", in {}", counted(totals.incidents, "incident"));
    }
    let mut more = format!("This report {}.", mortem.extent());
    if let Some(ended) = totals.ended_words() {
        more += &format!(" {ended}.");
    }
    if page.report.nothing_checked.is_none() {
        more += &format!(" {}", page.totals);
    }
    head(page, outlook, &answer, &more)
}

/// The answer, and what could be wrong with it.
fn head(page: &ReportPage, outlook: Outlook, answer: &str, more: &str) -> Markup {
    let report = &page.report;
    let (sign, class) = match outlook {
        Outlook::Good => ("✓", "good"),
        Outlook::Unknown => ("?", "warning"),
        Outlook::Warning => ("!", "warning"),
        Outlook::Error => ("✗", "error"),
    };
    html! {
        p.quiet { (super::TITLE) }
        h1.(class) { span { (sign) } " " (answer.trim_end_matches('.')) }
        p { (more) }
        @if !report.complete && report.nothing_checked.is_none() { (incomplete(page)) }
        @if !report.evidence.altered.is_empty() {
            p.warn {
                strong { "Not evidence." } " The log was altered: "
                (visible(&report.evidence.altered.join("; ")))
            }
        }
        @if page.is_filtered {
            p.warn { strong { "Filtered." } " Jobs and nodes that are not on this page may have problems too." }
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
