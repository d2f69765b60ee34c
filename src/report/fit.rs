//! Makes a page small enough to be sent around.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::track::CountChange;
use super::{Chart, LogView, ReportPage};
use crate::audit::finding::Finding;
use crate::audit::report::AuditReport;
use crate::cluster::words::counted;
use crate::evidence::window::TermSpan;
use crate::types::Index;

pub(super) const SIMPLIFIED: &str = "Charts with more changes, elections or marks than fit are simplified; the lowest and \
                                     highest counts are always drawn. `raftscope timeline` prints every change.";

/// The page with at most so much of everything as a page has room for, divided by `parts`. It says what it leaves out.
pub fn fitted(full: &ReportPage, parts: usize) -> ReportPage {
    let room = |most: usize| (most / parts).max(1);
    let log = &full.log;
    let mut left_out = Vec::new();
    let missing = "more faults; `raftscope audit --all` lists them.";
    let faults = first(&full.report.faults, room(250), missing, &mut left_out);
    let missing = "more findings; `raftscope audit --all` lists them.";
    let findings = first(&full.report.findings, room(250), missing, &mut left_out);
    let missing = "more jobs with faults; `--filter parent=NAME` shows one.";
    let found = first(&log.found, room(40), missing, &mut left_out);
    let missing = "more parents without faults; `--filter parent=NAME` shows one.";
    let others = first(&log.others, room(100), missing, &mut left_out);
    let missing = "more entries behind the problems; `raftscope why INDEX` explains them.";
    let entries = first(&log.entries, room(60), missing, &mut left_out);
    // A parent with findings has two charts.
    let charts = 2 * found.len() + others.len() + 1;
    let marks = (room(400) / found.len().max(1)).max(2);
    let mut is_simpler = false;
    let mut fitted = |chart: &Chart, most: usize| fitted_chart(chart, log.range.0, most, marks, &mut is_simpler);
    let most = (room(8_000) / (found.len() + 1)).clamp(8, room(4_000));
    let found: Vec<Chart> = found.iter().map(|chart| fitted(chart, most)).collect();
    let cluster = Chart { changes: highest(&log.cluster.changes, room(300)), ..log.cluster.clone() };
    let most = (room(4_000) / others.len().max(1)).clamp(8, room(4_000));
    let others = others.iter().map(|chart| fitted(chart, most)).collect();
    let bands = bands(&log.terms, (room(800) / charts).max(3));
    let events: Vec<_> = log.events.iter().take((room(600) / charts).max(2)).copied().collect();
    if is_simpler || bands.len() < log.terms.len() || events.len() < log.events.len() {
        left_out.push(SIMPLIFIED.into());
    }
    for earlier in &full.left_out {
        if !left_out.contains(earlier) {
            left_out.push(earlier.clone());
        }
    }
    let log = LogView {
        found,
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

/// How many more items of one kind the page has room for.
pub(super) struct Allowance(usize);

impl Allowance {
    pub fn new(most: usize, parts: usize) -> Self {
        Allowance((most / parts.max(1)).max(1))
    }

    /// The items that fit, and the rest.
    pub fn take<'i, T>(&mut self, items: &'i [T]) -> (&'i [T], &'i [T]) {
        let fitting = items.len().min(self.0);
        self.0 -= fitting;
        items.split_at(fitting)
    }
}

/// At most the first `most`; a sentence says how many are missing.
fn first<'a, T>(all: &'a [T], most: usize, missing: &str, left_out: &mut Vec<String>) -> &'a [T] {
    let (shown, rest) = all.split_at(all.len().min(most));
    if !rest.is_empty() {
        left_out.push(format!("{} {missing}", rest.len()));
    }
    shown
}

fn fitted_chart(chart: &Chart, from: Index, most: usize, marks: usize, is_simpler: &mut bool) -> Chart {
    let findings: Vec<Finding> = chart.findings.iter().take(marks).cloned().collect();
    // The last change before the range holds until the next one.
    let before = chart.changes.partition_point(|change| change.index <= from).saturating_sub(1);
    let all = chart.changes.get(before..).unwrap_or_default();
    let keep = findings.iter().flat_map(ends).take(most / 4).collect();
    *is_simpler |= all.len() > most || findings.len() < chart.findings.len();
    Chart { parent: chart.parent.clone(), changes: thinned(all, &keep, most), findings }
}

/// Where a finding begins and ends, and its cause.
pub(super) fn ends(finding: &Finding) -> impl Iterator<Item = Index> {
    [Some(finding.at.index), finding.end(), finding.cause.as_ref().map(|cause| cause.at.index)].into_iter().flatten()
}

/// About `most` of the changes. Those at the indexes of `keep` stay, and the ones before them; of each bucket of the
/// log the first, the last, and the lowest and highest of each counter.
pub(super) fn thinned(changes: &[CountChange], keep: &BTreeSet<Index>, most: usize) -> Vec<CountChange> {
    /// Two for each of three counters, and the first and last.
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
            // The first of equals, so that a value is shown from where it began.
            kept.extend(range.clone().min_by_key(value));
            kept.extend(range.clone().rev().max_by_key(value));
        }
        from = range.end;
    }
    kept.into_iter().map(|i| changes[i].clone()).collect()
}

/// The highest counts in each of `most` buckets, if there are more changes: what comes and goes all the time would
/// only be a block of colour.
fn highest(changes: &[CountChange], most: usize) -> Vec<CountChange> {
    let highest = |bucket: &[CountChange]| {
        let counts =
            |lane: usize| bucket.iter().filter_map(|change| Some(change.counts?[lane])).max().unwrap_or_default();
        let first = bucket.first()?.clone();
        Some(CountChange { counts: first.counts.map(|_| [counts(0), counts(1), counts(2)]), ..first })
    };
    let known = changes.chunk_by(|a, b| a.counts.is_some() == b.counts.is_some());
    known.flat_map(|known| known.chunks(changes.len() / most + 1)).filter_map(highest).collect()
}

/// The longest terms, at most so many.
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
    fn of_many_terms_the_longest_are_drawn_in_order() {
        let span =
            |term, first, last| TermSpan { term: Term(term), first_index: Index(first), last_index: Index(last) };
        let terms = [span(1, 1, 1), span(2, 2, 500), span(3, 501, 502), span(4, 503, 900), span(5, 901, 905)];
        assert_eq!(bands(&terms, 5), terms);
        assert_eq!(bands(&terms, 2), [terms[1], terms[3]]);
    }

    #[test]
    fn the_extremes_and_what_is_to_be_kept_survive() {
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
