//! Bounds the memory that the tracks of a long log take. A *track* is the series of changes that one chart draws.
//!
//! A thinned track still has more changes than a page has room for.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::fit::{marked_entries, thinned};
use super::track::CountChange;
use crate::audit::report::AuditReport;
use crate::types::{Index, JobKey};

/// A track is thinned when it reaches this many changes, and keeps at most about half of them.
const MAX_CHANGES: usize = 16_384;

/// When the list of times reaches this length, every second one is dropped.
const MAX_TIMES: usize = 65_536;

pub(super) struct Thinning {
    /// The entries that the charts mark.
    marked: BTreeSet<Index>,
    /// The first entry of the charts.
    since: Index,
    /// How many changes each thinned track has lost, by its parent; `None` is the whole cluster.
    dropped: BTreeMap<Option<JobKey>, usize>,
    /// The number of times that were added, including those that were dropped again.
    times: usize,
    /// One in this many times is kept.
    time_step: usize,
}

impl Thinning {
    pub fn new(report: &AuditReport, since: Index) -> Self {
        let marked = report.faults.iter().flat_map(|fault| &fault.findings).flat_map(marked_entries).collect();
        Thinning { marked, since, dropped: BTreeMap::new(), times: 0, time_step: 1 }
    }

    /// Call this after each new change of a track.
    pub fn limit(&mut self, parent: Option<&JobKey>, track: &mut Vec<CountChange>) {
        // A track that thinning cannot shorten is tried again only at twice its length.
        if track.len() >= MAX_CHANGES && track.len().is_power_of_two() {
            self.thin(parent, track);
        }
    }

    /// Thins the latest changes of a track as much as its earlier ones.
    pub fn even_out(&mut self, parent: Option<&JobKey>, track: &mut Vec<CountChange>) {
        if self.dropped(parent) > 0 {
            self.thin(parent, track);
        }
    }

    fn thin(&mut self, parent: Option<&JobKey>, track: &mut Vec<CountChange>) {
        // The last change before the charts gives their first value. `thinned` always keeps the last change of a slice,
        // so the track is split there.
        let (before, within) = track.split_at(track.partition_point(|change| change.index <= self.since));
        let mut kept = thinned(before, &self.marked, MAX_CHANGES / 64);
        kept.extend(thinned(within, &self.marked, MAX_CHANGES / 2));
        *self.dropped.entry(parent.cloned()).or_default() += track.len() - kept.len();
        track.clear();
        track.append(&mut kept);
    }

    pub fn dropped(&self, parent: Option<&JobKey>) -> usize {
        self.dropped.get(&parent.cloned()).copied().unwrap_or_default()
    }

    pub fn has_dropped_changes(&self) -> bool {
        self.dropped.values().any(|dropped| *dropped > 0)
    }

    /// Adds the entry with which a new second begins. The latest such entry is always the last of `times`.
    pub fn add_time(&mut self, times: &mut Vec<(Index, Timestamp)>, time: (Index, Timestamp)) {
        if times.last().is_some_and(|(index, _)| *index < self.since) {
            times.clear();
            self.times = 0;
        }
        // The previous time was kept only because it was the latest, unless it falls on a step.
        if self.times > 0 && !(self.times - 1).is_multiple_of(self.time_step) {
            times.pop();
        }
        if times.len() == MAX_TIMES {
            *times = times.iter().step_by(2).copied().collect();
            self.time_step *= 2;
        }
        times.push(time);
        self.times += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn thinning(marked: u64, since: u64) -> Thinning {
        let marked = BTreeSet::from([Index(marked)]);
        Thinning { marked, since: Index(since), dropped: BTreeMap::new(), times: 0, time_step: 1 }
    }

    #[test]
    fn a_long_track_keeps_its_ends_its_extremes_and_the_marked_entries() {
        let mut thinning = thinning(33_333, 20_001);
        let mut track = Vec::new();
        for index in 1..=100_000 {
            let running = if index == 44_444 { -7 } else { index as i64 % 5 };
            track.push(CountChange {
                index: Index(index),
                entry: "".into(),
                child: None,
                counts: Some([0, running, 0]),
            });
            thinning.limit(None, &mut track);
            assert!(track.len() < MAX_CHANGES);
        }
        thinning.even_out(None, &mut track);
        assert_eq!(track.len() + thinning.dropped(None), 100_000);
        for index in [1, 20_001, 33_332, 33_333, 44_444, 100_000] {
            assert!(track.iter().any(|change| change.index == Index(index)), "{index}");
        }
    }

    #[test]
    fn many_times_are_spaced_evenly_from_the_first_to_the_last() {
        let mut thinning = thinning(0, 100);
        let mut times = Vec::new();
        for second in 1..=300_001 {
            thinning.add_time(&mut times, (Index(second), Timestamp::from_second(second as i64).unwrap()));
        }
        let indexes: Vec<_> = times.iter().map(|(index, _)| index.0).collect();
        assert_eq!(indexes, (100..300_001).step_by(8).chain([300_001]).collect::<Vec<_>>());
    }
}
