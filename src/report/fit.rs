//! Shortens an HTML page so that it is small enough to share.
//!
//! Each kind of item has a budget. If a page is too large, the caller draws it again with all budgets divided by a
//! larger `divisor`.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::faults::MAX_FAULTS;
use super::track::CountChange;
use super::{Chart, LogView, ReportPage};
use crate::audit::finding::Finding;
use crate::audit::report::AuditReport;
use crate::cluster::words::counted;
use crate::evidence::window::TermSpan;
use crate::types::Index;

pub(super) const SIMPLIFIED: &str = "Charts with more changes, elections or marks than fit are simplified; the lowest and \
                                     highest counts are always drawn. `raftscope timeline` prints every change.";

/// Returns a copy of the page in which each list is cut to its budget. The copy says what it leaves out.
pub fn fitted(full: &ReportPage, divisor: usize) -> ReportPage {
    let room = |most: usize| (most / divisor).max(1);
    let log = &full.log;
    let mut left_out = Vec::new();
    let missing = "more faults; `raftscope audit --all` lists them.";
    let faults = truncated(&full.report.faults, room(MAX_FAULTS), missing, &mut left_out);
    let missing = "more findings; `raftscope audit --all` lists them.";
    let findings = truncated(&full.report.findings, room(250), missing, &mut left_out);
    let missing = "more jobs with faults; `--filter parent=NAME` shows one.";
    let fault_charts = truncated(&log.found, room(40), missing, &mut left_out);
    let missing = "more parents without faults; `--filter parent=NAME` shows one.";
    let others = truncated(&log.others, room(100), missing, &mut left_out);
    let missing = "more entries behind the problems; `raftscope why INDEX` explains them.";
    let entries = truncated(&log.entries, room(60), missing, &mut left_out);
    // A parent with findings has two charts.
    let chart_count = 2 * fault_charts.len() + others.len() + 1;
    let max_findings = (room(400) / fault_charts.len().max(1)).max(2);
    let mut is_simplified = false;
    let mut fit = |chart: &Chart, max_changes: usize| {
        fitted_chart(chart, log.range.0, max_changes, max_findings, &mut is_simplified)
    };
    let max_changes = (room(8_000) / (fault_charts.len() + 1)).clamp(8, room(4_000));
    let fault_charts: Vec<Chart> = fault_charts.iter().map(|chart| fit(chart, max_changes)).collect();
    let cluster = Chart { changes: bucket_maxima(&log.cluster.changes, room(300)), ..log.cluster.clone() };
    let max_changes = (room(4_000) / others.len().max(1)).clamp(8, room(4_000));
    let others = others.iter().map(|chart| fit(chart, max_changes)).collect();
    let bands = bands(&log.terms, (room(800) / chart_count).max(3));
    let events: Vec<_> = log.events.iter().take((room(600) / chart_count).max(2)).copied().collect();
    if is_simplified || bands.len() < log.terms.len() || events.len() < log.events.len() {
        left_out.push(SIMPLIFIED.into());
    }
    for sentence in &full.left_out {
        if !left_out.contains(sentence) {
            left_out.push(sentence.clone());
        }
    }
    let log = LogView {
        found: fault_charts,
        others,
        cluster,
        bands,
        events,
        times: log.times.iter().step_by(log.times.len() / room(10_000) + 1).copied().collect(),
        entries: entries.to_vec(),
        ..log.clone()
    };
    let report = AuditReport { faults: faults.to_vec(), findings: findings.to_vec(), ..full.report.clone() };
    ReportPage { report, totals: full.totals.clone(), log, left_out, ..*full }
}

/// Keeps the first `limit` faults with their charts, and as many findings. The page says what it leaves out.
pub(super) fn limited(mut page: ReportPage, limit: usize) -> ReportPage {
    let report = &mut page.report;
    for (count, noun) in [(report.faults.len(), "fault"), (report.findings.len(), "finding")] {
        if count > limit {
            page.left_out
                .push(format!("{} beyond `--limit`; see `raftscope audit --all`.", counted(count - limit, noun)));
        }
    }
    report.findings.truncate(limit);
    if report.faults.len() > limit {
        report.faults.truncate(limit);
        page.log.found.retain(|chart| report.faults.iter().any(|fault| chart.parent == Some(fault.key())));
    }
    page
}

/// Counts down how many more items of one kind the page has room for.
pub(super) struct Allowance(usize);

impl Allowance {
    pub fn new(most: usize, divisor: usize) -> Self {
        Allowance((most / divisor.max(1)).max(1))
    }

    /// Splits `items` into those that fit and the rest, and uses up the room for the former.
    pub fn take<'i, T>(&mut self, items: &'i [T]) -> (&'i [T], &'i [T]) {
        let fitting = items.len().min(self.0);
        self.0 -= fitting;
        items.split_at(fitting)
    }

    /// Drops the items that do not fit, and returns their number.
    pub fn truncate<T>(&mut self, items: &mut Vec<T>) -> usize {
        let (fitting, rest) = self.take(items);
        let dropped = rest.len();
        items.truncate(fitting.len());
        dropped
    }
}

/// Returns the first `most` items. If there are more, their number and the words `missing` are added to `left_out`.
fn truncated<'a, T>(all: &'a [T], most: usize, missing: &str, left_out: &mut Vec<String>) -> &'a [T] {
    let (shown, rest) = all.split_at(all.len().min(most));
    if !rest.is_empty() {
        left_out.push(format!("{} {missing}", rest.len()));
    }
    shown
}

/// Returns a shortened chart that begins at the entry `from`, and sets `is_simplified` if it lacks anything.
fn fitted_chart(
    chart: &Chart,
    from: Index,
    max_changes: usize,
    max_findings: usize,
    is_simplified: &mut bool,
) -> Chart {
    let findings: Vec<Finding> = chart.findings.iter().take(max_findings).cloned().collect();
    // The last change before the range holds until the next one.
    let before = chart.changes.partition_point(|change| change.index <= from).saturating_sub(1);
    let all = chart.changes.get(before..).unwrap_or_default();
    let keep = findings.iter().flat_map(marked_entries).take(max_changes / 4).collect();
    *is_simplified |= all.len() > max_changes || findings.len() < chart.findings.len();
    Chart { parent: chart.parent.clone(), changes: thinned(all, &keep, max_changes), findings }
}

/// Returns the entries that a chart marks for a finding: its start, its end and its cause.
pub(super) fn marked_entries(finding: &Finding) -> impl Iterator<Item = Index> {
    [Some(finding.at.index), finding.end(), finding.cause.as_ref().map(|cause| cause.at.index)].into_iter().flatten()
}

/// Reduces the changes to about `most`, without changing the shape of the chart.
///
/// The log is divided into buckets of equal length. Each bucket keeps its first and its last change, and those with
/// the lowest and the highest value of each counter. The changes at the indexes in `keep` stay too, each with the one
/// before it, and so do the changes without counts, each with the one after it.
pub(super) fn thinned(changes: &[CountChange], keep: &BTreeSet<Index>, most: usize) -> Vec<CountChange> {
    /// A bucket keeps two changes for each of the three counters, and its first and last change.
    const PER_BUCKET: usize = 8;
    let (Some(first), Some(last)) = (changes.first(), changes.last()) else { return Vec::new() };
    if changes.len() <= most {
        return changes.to_vec();
    }
    let buckets = (most / PER_BUCKET).max(1);
    let length = (last.index.0.saturating_sub(first.index.0) + 1).div_ceil(buckets as u64);
    let bucket = |change: &CountChange| change.index.0.saturating_sub(first.index.0) / length;
    let mut kept = BTreeSet::new();
    for (i, change) in changes.iter().enumerate() {
        if keep.contains(&change.index) {
            kept.extend([i.saturating_sub(1), i]);
        } else if change.counts.is_none() {
            kept.extend([i, (i + 1).min(changes.len() - 1)]);
        }
    }
    let mut from = 0;
    for group in changes.chunk_by(|a, b| bucket(a) == bucket(b)) {
        let range = from..from + group.len();
        kept.extend([range.start, range.end - 1]);
        for counter in 0..3 {
            let value = |i: &usize| changes[*i].counts.map_or(0, |counts| counts[counter]);
            // Among equal values the first is kept, so that a value is drawn from where it began.
            kept.extend(range.clone().min_by_key(value));
            kept.extend(range.clone().rev().max_by_key(value));
        }
        from = range.end;
    }
    kept.into_iter().map(|i| changes[i].clone()).collect()
}

/// Merges the changes into about `most` buckets, each with its highest counts. A count that rises and falls all the
/// time would otherwise be drawn as a block of colour.
fn bucket_maxima(changes: &[CountChange], most: usize) -> Vec<CountChange> {
    let bucket_size = changes.len() / most + 1;
    // No bucket mixes changes that have counts with changes that have none.
    let runs = changes.chunk_by(|a, b| a.counts.is_some() == b.counts.is_some());
    runs.flat_map(|run| run.chunks(bucket_size)).filter_map(bucket_maximum).collect()
}

fn bucket_maximum(bucket: &[CountChange]) -> Option<CountChange> {
    let highest = |lane: usize| bucket.iter().filter_map(|change| Some(change.counts?[lane])).max().unwrap_or_default();
    let mut merged = bucket.first()?.clone();
    if merged.counts.is_some() {
        merged.counts = Some([highest(0), highest(1), highest(2)]);
    }
    Some(merged)
}

/// Returns the `most` longest terms, in the order of the log.
fn bands(terms: &[TermSpan], most: usize) -> Vec<TermSpan> {
    let mut bands = terms.to_vec();
    bands.sort_by_key(|span| Reverse(span.last_index.0.saturating_sub(span.first_index.0)));
    bands.truncate(most);
    bands.sort_by_key(|span| span.first_index);
    bands
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::Term;

    #[test]
    fn the_longest_terms_are_drawn_in_order() {
        let span =
            |term, first, last| TermSpan { term: Term(term), first_index: Index(first), last_index: Index(last) };
        let terms = [span(1, 1, 1), span(2, 2, 500), span(3, 501, 502), span(4, 503, 900), span(5, 901, 905)];
        assert_eq!(bands(&terms, 5), terms);
        assert_eq!(bands(&terms, 2), [terms[1], terms[3]]);
    }

    #[test]
    fn thinning_keeps_extremes_and_marked_entries() {
        let running = |i| match i {
            4321 => -1,
            7777 => 99,
            i => i % 2,
        };
        let change = |i: i64| CountChange {
            index: Index(10 + 2 * i as u64),
            entry: "JobRegister".into(),
            child: None,
            counts: Some([0, running(i), 0]),
        };
        let all: Vec<CountChange> = (0..10_000).map(change).collect();
        assert_eq!(thinned(&all, &BTreeSet::new(), all.len()), all);
        let changes = thinned(&all, &BTreeSet::from([Index(10 + 2 * 5000)]), 400);
        assert!(changes.len() <= 400 + 4, "{}", changes.len());
        let has = |index: u64| changes.iter().any(|c| c.index == Index(10 + 2 * index));
        assert!([0, 4321, 7777, 4999, 5000, 9999].into_iter().all(has));
        assert!(changes.is_sorted_by_key(|c| c.index));
    }
}
