//! Renders the audit's part of the page: a table of wrong counts, each parent job's charts, and the other findings.
//!
//! A *fault* is one period in which a job's counts were wrong. A *parent* is a periodic or parameterized job.

use maud::{Markup, html};

use super::text::{EntrySet, LISTED, folding, sentence, signed, visible};
use super::{chart, data};
use crate::audit::fault::negative::NegativeChildren;
use crate::audit::fault::{Fault, WrongCount};
use crate::audit::finding::Finding;
use crate::audit::words::prose::Prose;
use crate::audit::words::{self, FaultWords, job_name};
use crate::report::track::CountChange;
use crate::report::{Chart, LogView, ReportPage};
use crate::types::{Index, IndexSpan};

/// A fault with its explanation.
type WordedFault<'f> = (&'f Fault, FaultWords);

/// One job's row in the table of wrong counts.
struct FaultRow<'f> {
    first_fault: &'f Fault,
    /// The number of the job's further faults.
    more: usize,
}

/// The table below a chart lists at most this many changes.
const ROWS: usize = 60;

pub fn faults(page: &ReportPage, _: &NegativeChildren, explained: &EntrySet) -> Markup {
    let report = &page.report;
    let log = &page.log;
    let faults = words::of_all(&report.faults);
    let others: Vec<&Finding> = report.findings.iter().filter(|finding| !finding.is_about_evidence()).collect();
    html! {
        (tables(&faults, log, explained))
        @for (i, chart) in log.found.iter().enumerate() {
            @let faults = faults.iter().filter(|(fault, _)| chart.parent.as_ref() == Some(&fault.key())).collect::<Vec<_>>();
            (parent(log, i + 1, chart, &faults, explained))
        }
        @if !others.is_empty() { section { h2 { "Other findings" } (findings(others, explained)) } }
    }
}

/// Renders the charts of the parent jobs without a listed fault.
pub fn other_parents(page: &ReportPage, explained: &EntrySet) -> Markup {
    let report = &page.report;
    let log = &page.log;
    let is_wrong = |chart: &Chart| chart.parent.as_ref().is_some_and(|job| report.wrong_outside_filter.contains(job));
    let are_all_right = report.complete && !log.others.iter().any(is_wrong) && report.lists_all_faults();
    html! {
        @if !log.others.is_empty() {
            section {
                h2 { "Parent jobs" }
                (folding(log.others.len(), if are_all_right { "Always counted right" } else { "Without a listed fault" }, html! {
                    @for (i, chart) in log.others.iter().enumerate() {
                        (parent(log, log.found.len() + i + 1, chart, &[], explained))
                    }
                }))
            }
        }
    }
}

/// Renders one row for each job that is or was counted wrong. If there are many, those that have healed are folded.
fn tables(faults: &[WordedFault<'_>], log: &LogView, explained: &EntrySet) -> Markup {
    let mut rows: Vec<FaultRow<'_>> = Vec::new();
    for (fault, _) in faults {
        match rows.iter_mut().find(|row| row.first_fault.key() == fault.key()) {
            Some(row) => row.more += 1,
            None => rows.push(FaultRow { first_fault: fault, more: 0 }),
        }
    }
    let wrong_now = rows.partition_point(|row| row.first_fault.wrong_now);
    let (open, folded) = rows.split_at(if rows.len() > 2 * LISTED { wrong_now } else { rows.len() });
    html! {
        @if !open.is_empty() { (table(open, log, explained)) }
        @if !folded.is_empty() {
            details { summary { (folded.len()) " jobs were counted wrong earlier" } (table(folded, log, explained)) }
        }
    }
}

fn table(rows: &[FaultRow<'_>], log: &LogView, explained: &EntrySet) -> Markup {
    let chart_position = |fault: &Fault| log.found.iter().position(|chart| chart.parent.as_ref() == Some(&fault.key()));
    html! {
        table.faults {
            thead { tr { @for column in ["Job", "Now", "Should be", "Since", "Why", "State"] { th { (column) } } } }
            tbody { @for FaultRow { first_fault: fault, more } in rows { tr {
                @let name = job_name(&fault.key());
                th scope="row" {
                    @match chart_position(fault) {
                        Some(i) => a href=(format!("#job-{}", i + 1)) { (visible(&name)) },
                        None => (visible(&name)),
                    }
                }
                @let counts = wrong_counts(fault);
                td data-label="Now" { @for ShownCount { name, count, .. } in &counts {
                    div.bad[fault.wrong_now] { (visible(name)) @if !fault.wrong_now { " was" } " " (signed(count.now)) }
                } }
                td data-label="Should be" { @for ShownCount { count, has_only_bound, .. } in &counts {
                    div { @if *has_only_bound { "at least " } (signed(count.should_be)) }
                } }
                td data-label="Since" { (sentence(&words::period(fault), explained)) }
                td data-label="Why" { (reason(fault)) }
                td data-label="State" {
                    @if !fault.wrong_now { (ending(fault)) }
                    @else if fault.is_harmless() { "harmless" }
                    @else { strong.bad { "✗ wrong now" } }
                    @if *more > 0 { div.quiet { (more) " more below" } }
                }
            } } }
        }
    }
}

fn ending(fault: &Fault) -> Markup {
    html! { @if fault.unknown_from().is_some() { span.quiet { (fault.ending()) } } @else { span.good { "✓ " (fault.ending()) } } }
}

struct ShownCount {
    name: String,
    count: WrongCount,
    /// The right count may be higher than `should_be`.
    has_only_bound: bool,
}

/// Returns the counters, of children and of task groups, that were still wrong at the end of a fault.
fn wrong_counts(fault: &Fault) -> Vec<ShownCount> {
    let groups = fault.groups.iter().map(|(group, counts)| (Some(&**group), counts));
    let mut shown = Vec::new();
    for (group, counts) in [(None, &fault.counters)].into_iter().chain(groups) {
        for (&counter, &count) in counts.iter().filter(|(_, count)| count.now != count.should_be) {
            let name = group.map_or_else(|| counter.to_owned(), |group| format!("{group}: {counter}"));
            shown.push(ShownCount { name, count, has_only_bound: fault.has_only_bound(group, counter) });
        }
    }
    shown
}

/// Returns the cause of a fault in a few words.
fn reason(fault: &Fault) -> &'static str {
    if words::is_restored(fault) {
        return "A snapshot restore brought back the wrong count";
    }
    match fault.causes.first().map_or("", |cause| cause.first.mechanism().description()) {
        "" => "No known bug explains it",
        reason => reason.trim_end_matches('.'),
    }
}

/// Renders the charts of a parent with its faults beside them. A job that is not a parent gets only the faults.
fn parent(log: &LogView, number: usize, chart: &Chart, faults: &[&WordedFault<'_>], explained: &EntrySet) -> Markup {
    let is_open = faults.iter().any(|(fault, _)| fault.wrong_now) || (!faults.is_empty() && log.found.len() <= 3);
    let close_range = faults.first().and_then(|(fault, _)| close_up(log, chart, fault));
    let cards = html! { @for (fault, words) in faults { (card(fault, words, faults.len() == 1, explained)) } };
    html! {
        details.job open[is_open] {
            summary id=(format!("job-{number}")) {
                h3 { (visible(&chart.name())) }
                span.quiet { @match chart.changes.last() {
                    Some(CountChange { counts: Some(counts), .. }) => @for (i, (name, count)) in chart.lanes().iter().zip(counts).enumerate() {
                        @if i > 0 { ", " } (name) " " (signed(*count))
                    },
                    Some(change) if change.is_unknown() => "its last counts are unknown",
                    Some(_) => "no longer exists",
                    None => "",
                } }
            }
            @if chart.changes.is_empty() { (cards) } @else {
                div.beside {
                    div {
                        @let caption = if log.types.is_empty() { "The state," } else { "The whole log," };
                        (chart::figure(log, number, chart, chart::ChartView { range: log.range, caption }))
                        (legend(!faults.is_empty(), chart))
                        @if let Some(range) = close_range {
                            (chart::figure(log, number, chart, chart::ChartView { range, caption: "Close-up," }))
                        }
                        (data::track(number, &chart.changes))
                    }
                    div { (cards) (changes(chart, close_range.unwrap_or(log.range))) }
                }
            }
        }
    }
}

/// Returns the entries around the start of a fault and its leader election, or `None` if a close-up would show no more
/// than the whole chart.
fn close_up(log: &LogView, chart: &Chart, fault: &Fault) -> IndexSpan {
    /// The close-up includes an election that is at most this many entries before the fault.
    const NEAR: u64 = 200;
    let at = fault.since.at.index;
    let election = fault.leader_change.as_ref().map(|change| change.at.index);
    let from = election.filter(|index| index.0 + NEAR >= at.0).unwrap_or(at);
    let margin = (at.0.saturating_sub(from.0) / 3).max(20);
    let (first, last) = log.range;
    let start = Index(from.0.saturating_sub(margin)).max(first);
    let end = Index(at.0.saturating_add(margin)).min(last);
    let changes = chart.changes.iter().filter(|change| (start..=end).contains(&change.index)).count();
    let is_closer = 2 * end.0.saturating_sub(start.0) < last.0.saturating_sub(first.0);
    (is_closer && changes > 1).then_some((start, end))
}

/// Renders one fault. A fault that has healed is folded, unless it is the job's only one.
fn card(fault: &Fault, words: &FaultWords, is_only: bool, explained: &EntrySet) -> Markup {
    let title = &words::wrong_counts(fault);
    let entries = fault.entries();
    let text = html! {
        p.quiet { (sentence(&words::since(fault), explained)) }
        @for text in words.explanation.iter().chain(&words.remedy) {
            p { (sentence(&Prose::mentioning(text, &entries), explained)) }
        }
    };
    html! {
        @if fault.wrong_now {
            article.card.error[!fault.is_harmless()] { h4 { (visible(title)) } (text) }
        } @else {
            details.card open[is_only] { summary { (ending(fault)) " " (visible(title)) } (text) }
        }
    }
}

/// Renders the findings that are not about counts, grouped under their headings.
fn findings(mut findings: Vec<&Finding>, explained: &EntrySet) -> Markup {
    let heading = |finding: &&Finding| words::heading(finding.kind);
    findings.sort_by_key(heading);
    html! {
        @for findings in findings.chunk_by(|a, b| heading(a) == heading(b)) {
            (folding(findings.len(), findings.first().map_or("", heading), html! {
                ul { @for finding in findings { li { (sentence(&words::finding_prose(finding), explained)) } } }
            }))
        }
    }
}

fn legend(has_faults: bool, chart: &Chart) -> Markup {
    let has_unknown_counts = chart.changes.iter().any(CountChange::is_unknown);
    html! {
        @if has_faults || has_unknown_counts { p.legend {
            @if has_faults {
                span { span.key.negative {} " below zero" }
                span { span.key.drift {} " differs from the children that exist" }
                span { span.key.leader {} " leader election" }
                span { span.key.at {} " a count goes wrong" }
            }
            @if has_unknown_counts { span { span.key.unknown {} " the counts are unknown" } }
        } }
    }
}

/// Renders the changes within a range as a table, for readers who cannot see the chart or hover over it.
fn changes(chart: &Chart, (from, to): (Index, Index)) -> Markup {
    let changes = &chart.changes;
    let within: Vec<_> = changes.iter().filter(|change| change.index >= from && change.index <= to).collect();
    html! {
        details.rows {
            summary { "Entries " (from) " to " (to) " as a table" }
            @if within.len() > ROWS { p.quiet { "The first " (ROWS) " of " (within.len()) " changes." } }
            table {
                thead { tr { th.n { "Entry" } th { "Type" } th { "Child" } @for name in chart.lanes() { th.n { (name) } } } }
                tbody { @for change in within.iter().take(ROWS) { tr {
                    td.n { (change.index) }
                    td { (visible(&change.entry)) }
                    td { (change.child.as_deref().map(visible).unwrap_or_default()) }
                    @for count in change.counts.iter().flatten() { td.n.bad[*count < 0] { (signed(*count)) } }
                } } }
            }
        }
    }
}
