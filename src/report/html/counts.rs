//! Renders the audit's part of the page: a table of wrong counts, each parent job's charts, and the other findings.
//!
//! A *fault* is one period in which a job's counts were wrong. A *parent* is a periodic or parameterized job.

use std::collections::BTreeMap;

use maud::{Markup, html};

use super::fault::{FaultCard, ending};
use super::section::PageSection;
use super::text::{EntrySet, LISTED, Moments, folding, sentence, signed, visible};
use super::{chart, data};
use crate::audit::fault::{Fault, WrongCount};
use crate::audit::finding::Finding;
use crate::audit::words::{self, job_name};
use crate::cluster::words::counted;
use crate::doctor::Problem;
use crate::report::faults::DescribedFault;
use crate::report::outline::{ReportOutline, numbers};
use crate::report::track::CountChange;
use crate::report::{Chart, LogView, ReportPage};
use crate::types::{Index, IndexSpan, JobKey};

/// One job's row in the table of wrong counts.
struct FaultRow<'f> {
    first_fault: &'f Fault,
    /// The number of the job's further faults.
    more: usize,
}

/// The table below a chart lists at most this many changes.
const ROWS: usize = 60;
/// If at most this many jobs have faults, they are all unfolded.
const FEW_JOBS: usize = 3;

/// The incidents that consist only of faults which the page explains beside their charts.
#[derive(Default)]
pub struct ChartedIncidents {
    /// Maps the number of an incident to the numbers of its charts.
    charts: BTreeMap<usize, Vec<usize>>,
}

impl ChartedIncidents {
    pub fn of(page: &ReportPage, faults: &[DescribedFault], outline: &ReportOutline<'_>) -> Self {
        let mut charts = BTreeMap::new();
        for numbered in &outline.incidents {
            let problems = numbered.incident.problems.iter();
            if let Some(numbers) = problems.map(|problem| chart_of_problem(page, faults, problem)).collect() {
                charts.insert(numbered.number, numbers);
            }
        }
        ChartedIncidents { charts }
    }

    /// Returns the number of the incident's first chart.
    pub fn chart_of(&self, incident: usize) -> Option<usize> {
        self.charts.get(&incident)?.first().copied()
    }

    fn incidents_of(&self, chart: usize) -> Vec<usize> {
        self.charts.iter().filter(|(_, charts)| charts.contains(&chart)).map(|(incident, _)| *incident).collect()
    }
}

fn chart_of_problem(page: &ReportPage, faults: &[DescribedFault], problem: &Problem) -> Option<usize> {
    let fault = faults.iter().take(page.report.faults.len()).find(|fault| fault.is_same_as(problem))?;
    chart_of_job(&page.log, &fault.job)
}

/// Returns the number of the chart beside which the job's faults are explained.
fn chart_of_job(log: &LogView, job: &JobKey) -> Option<usize> {
    Some(log.found.iter().position(|chart| chart.parent.as_ref() == Some(job))? + 1)
}

/// Returns the section about the faults. It begins with the `totals` unless the header of the page has said as much.
pub fn section(
    page: &ReportPage,
    totals: Option<&str>,
    described: &[DescribedFault],
    charted: &ChartedIncidents,
    moments: &Moments<'_>,
) -> Option<PageSection> {
    let log = &page.log;
    let faults = &page.report.faults;
    // The table directly above the card of the only fault says when its count was wrong.
    let known_facts = usize::from(faults.len() == 1);
    let mut cards = Vec::new();
    for (fault, DescribedFault { entries, facts, .. }) in faults.iter().zip(described) {
        cards.push(FaultCard { fault, entries, facts: facts.get(known_facts..).unwrap_or_default() });
    }
    if faults.is_empty() && log.found.is_empty() && totals.is_none() {
        return None;
    }
    let body = html! {
        @if let Some(totals) = totals {
            p { "The counts in Nomad's job summaries were compared with the jobs and allocations that exist. " (totals) }
        }
        (tables(faults, log, moments.explained))
        @for (chart, number) in log.found.iter().zip(1..) {
            @let cards: Vec<_> = cards.iter().filter(|card| chart.parent.as_ref() == Some(&card.fault.key())).collect();
            @let body = html! { @for card in &cards { (card.render(cards.len() == 1, moments)) } };
            @let faults: Vec<_> = cards.iter().map(|card| card.fault).collect();
            (parent(log, number, chart, &faults, &body, &charted.incidents_of(number)))
        }
    };
    let title = if faults.is_empty() { "Nomad's counts" } else { "Wrong counts" };
    Some(PageSection::new("counts", title, body).linked_as("Counts"))
}

/// Returns the section with the findings that are neither about counts nor about the evidence.
pub fn other_findings(page: &ReportPage, explained: &EntrySet) -> Option<PageSection> {
    let others: Vec<&Finding> = page.report.findings.iter().filter(|finding| !finding.is_about_evidence()).collect();
    (!others.is_empty()).then(|| PageSection::new("findings", "Other findings", findings(others, explained)))
}

/// Returns the section with the charts of the parent jobs without a listed fault.
pub fn other_parents(page: &ReportPage) -> Option<PageSection> {
    let report = &page.report;
    let log = &page.log;
    if log.others.is_empty() {
        return None;
    }
    let is_wrong = |chart: &Chart| chart.parent.as_ref().is_some_and(|job| report.wrong_outside_filter.contains(job));
    let are_all_right = report.complete && !log.others.iter().any(is_wrong) && report.lists_all_faults();
    let verdict = if are_all_right { "always counted right" } else { "without a listed fault" };
    let body = html! {
        @for (chart, number) in log.others.iter().zip(log.found.len() + 1..) { (parent(log, number, chart, &[], &html! {}, &[])) }
    };
    let preview = format!("{}, {verdict}", counted(log.others.len(), "job"));
    Some(PageSection::new("parents", "Parent jobs", body).folded(preview))
}

/// Renders one row for each job that is or was counted wrong. If there are many, those that have healed are folded.
fn tables(faults: &[Fault], log: &LogView, explained: &EntrySet) -> Markup {
    let mut rows: Vec<FaultRow<'_>> = Vec::new();
    for fault in faults {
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
    html! {
        table.faults {
            thead { tr { @for column in ["Job", "Now", "Should be", "Since", "Why", "State"] { th { (column) } } } }
            tbody { @for FaultRow { first_fault: fault, more } in rows { tr {
                @let name = job_name(&fault.key());
                th scope="row" {
                    @match chart_of_job(log, &fault.key()) {
                        Some(number) => a href={ "#job-" (number) } { (visible(&name)) },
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

/// Renders the charts of a parent with its faults beside them. A job gets only its faults if it is not a parent, or if
/// its counts never change.
fn parent(
    log: &LogView,
    number: usize,
    chart: &Chart,
    faults: &[&Fault],
    cards: &Markup,
    incidents: &[usize],
) -> Markup {
    let is_wrong_now = faults.iter().any(|fault| fault.wrong_now);
    // On a page with many jobs, only the first one is unfolded. The table above them has a row for each.
    let is_open = !faults.is_empty() && (log.found.len() <= FEW_JOBS || (is_wrong_now && number == 1));
    let has_picture = !chart.changes.is_empty() && chart::constant_counts(chart, log.range.0).is_none();
    let close_range = faults.first().and_then(|fault| close_up(log, chart, fault));
    html! {
        details.job open[is_open] {
            summary {
                h3 { (visible(&chart.name())) }
                span.quiet { (last_counts(chart)) }
                @if !incidents.is_empty() {
                    " " span.quiet { "(incident" @if incidents.len() > 1 { "s" } " " (numbers(incidents.iter().copied())) ")" }
                }
            }
            div id={ "job-" (number) } class=[has_picture.then_some("beside")] {
                @if has_picture {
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
                } @else if faults.is_empty() {
                    p.quiet { "The evidence shows no change of its counts." }
                } @else {
                    (cards)
                }
            }
        }
    }
}

fn last_counts(chart: &Chart) -> String {
    match chart.changes.last() {
        Some(CountChange { counts: Some(counts), .. }) => {
            let counts =
                chart.lanes().into_iter().zip(counts).map(|(name, count)| format!("{name} {}", signed(*count)));
            counts.collect::<Vec<_>>().join(", ")
        }
        Some(change) if change.is_unknown() => "its last counts are unknown".to_owned(),
        Some(_) => "no longer exists".to_owned(),
        None => String::new(),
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
