//! Folds acts that keep returning, however long the pauses are and whichever other such acts lie between them.
//!
//! The acts of each job, node or other object are taken separately. An act is *routine* if the object has many like it,
//! such as a launch, the end of a run or an hourly dip. Every other act is news. News divides the object's history into
//! periods, so that a reader sees what happened before and after it. Within a period, many like acts become one line.

use std::collections::HashMap;

use jiff::SignedDuration;

use super::fold::{RepeatSeries, is_within};
use super::patterns::{ActPatterns, hash_of};
use crate::cluster::acts::{Act, Action, ClusterAction, Scope, Target};
use crate::types::ChildId;

/// An act is routine if it happens this often. Fewer lines are easy to read, and each has its time.
const MIN_ROUNDS: usize = 8;

/// Details of several allocations or evaluations that follow each other this closely count as one round.
const ONE_ROUND: SignedDuration = SignedDuration::from_secs(10);

#[derive(Default)]
pub(super) struct FoldedRoutines {
    pub series: Vec<RepeatSeries>,
    /// The positions of repeats that keep their lines too. Each is the last act of a period, which would otherwise
    /// seem to end with another one, as with the return of a node that is down again.
    pub closing: Vec<usize>,
}

/// A line of the table so far.
struct TableLine {
    object: u64,
    pattern: u64,
    series: RepeatSeries,
}

/// Joins the series of routine acts. Each act is in exactly one of `all_series`.
pub(super) fn fold_routines(all_series: Vec<RepeatSeries>, acts: &[Act], patterns: &ActPatterns<'_>) -> FoldedRoutines {
    let breaks: Vec<_> = (0..acts.len()).filter(|&position| ends_every_period(&acts[position])).collect();
    let mut lines: Vec<_> = all_series
        .into_iter()
        .map(|series| {
            let first = series[0];
            let breaks_before = breaks.partition_point(|&position| position <= first);
            TableLine { object: object_of(&acts[first], breaks_before), pattern: patterns.at(first), series }
        })
        .collect();
    lines.sort_unstable_by_key(|line| (line.object, line.series[0]));
    let mut folded = FoldedRoutines::default();
    for of_object in lines.chunk_by(|a, b| a.object == b.object) {
        let routines = frequent_patterns(of_object, acts);
        let is_routine = |line: &TableLine| routines.contains_key(&line.pattern);
        for period in of_object.chunk_by(|a, b| is_routine(a) && is_routine(b)) {
            folded.add_period(period, acts);
        }
    }
    folded
}

impl FoldedRoutines {
    fn add_period(&mut self, period: &[TableLine], acts: &[Act]) {
        let frequent = frequent_patterns(period, acts);
        let others = period.iter().filter(|line| !frequent.contains_key(&line.pattern));
        let last_line = frequent.values().chain(others.clone().map(|line| &line.series)).map(|series| series[0]).max();
        self.series.extend(others.filter(|line| line.series.len() > 1).map(|line| line.series.clone()));
        let last_act = period.iter().filter_map(|line| line.series.last().copied()).max();
        for series in frequent.into_values() {
            if let Some(last_act) = last_act
                && series.last() == Some(&last_act)
                && Some(series[0]) != last_line
            {
                self.closing.push(last_act);
            }
            self.series.push(series);
        }
    }
}

/// Returns true for a gap or a restore, which can have changed anything.
fn ends_every_period(act: &Act) -> bool {
    act.is_gap() || matches!(act.action, Action::Cluster(ClusterAction::Restored { .. }))
}

/// Returns a hash that is equal for the acts of one object between two breaks. Children count as their parent.
fn object_of(act: &Act, breaks_before: usize) -> u64 {
    let Target { kind, namespace, job, object, .. } = act.target();
    if job.is_empty() {
        hash_of((breaks_before, namespace, kind, object))
    } else {
        hash_of((breaks_before, namespace, ChildId::root(&job)))
    }
}

/// Returns the positions of the acts of each pattern that is frequent among these lines.
fn frequent_patterns(lines: &[TableLine], acts: &[Act]) -> HashMap<u64, RepeatSeries> {
    let mut patterns: HashMap<u64, RepeatSeries> = HashMap::new();
    for line in lines {
        patterns.entry(line.pattern).or_default().extend(&line.series);
    }
    patterns.retain(|_, series| {
        series.sort_unstable();
        let rounds = 1 + series.windows(2).filter(|pair| !is_same_round(&acts[pair[1]], &acts[pair[0]])).count();
        rounds >= MIN_ROUNDS
    });
    patterns
}

/// Fifty allocations that start together are not a routine.
fn is_same_round(act: &Act, previous: &Act) -> bool {
    act.scope() == Scope::Object && is_within(ONE_ROUND, act, previous) && act.target() != previous.target()
}
