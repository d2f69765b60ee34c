//! How far a restart took each task group down. The sum over all groups can hide that one of them had nothing running.

use std::cmp::Ordering;
use std::sync::Arc;

use serde::Serialize;

use super::counts::{CountSample, JobCounts};
use super::judge::{count_series, last_entry, worst};
use super::threshold::{self, Amount};
use super::{Below, Moment, Restart, Worst};
use crate::types::Index;

/// A measure of the group that fared worst.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct OfGroup<T> {
    pub group: Arc<str>,
    #[serde(flatten)]
    pub value: T,
}

/// Orders counts by the running share of the wanted allocations, the larger group first.
fn by_share(one: (i64, i64), other: (i64, i64)) -> Ordering {
    let [(a, of_a), (b, of_b)] = [one, other].map(|(running, wanted)| match wanted {
        1.. => (i128::from(running), i128::from(wanted)),
        _ => (1, 1),
    });
    (a * of_b).cmp(&(b * of_a)).then(one.1.max(1).cmp(&other.1.max(1)).reverse())
}

fn group_series(restart: &Restart, counts: &JobCounts, group: &Arc<str>, last: Index) -> [Vec<CountSample>; 2] {
    count_series(restart.kind, counts, std::slice::from_ref(group), &restart.batches, restart.first, last)
}

/// The moment at which the smallest share of a group ran.
pub(super) fn least(restart: &Restart, counts: &JobCounts) -> Option<OfGroup<Worst>> {
    let of_group = |group: &Arc<str>| {
        let series = group_series(restart, counts, group, last_entry(&restart.batches));
        let batches = restart.batches.iter().enumerate();
        let lows = batches.filter_map(|(i, batch)| worst(batch, restart.batches.get(i + 1), &series));
        lows.map(|value| OfGroup { group: group.clone(), value }).collect::<Vec<_>>()
    };
    let share = |low: &OfGroup<Worst>| (low.value.running, low.value.count);
    restart.groups.iter().flat_map(of_group).min_by(|a, b| by_share(share(a), share(b)))
}

/// The group that fell furthest below the threshold. `end` is the last entry of the log.
pub(super) fn below(restart: &Restart, counts: &JobCounts, amount: Amount, end: Moment) -> Option<OfGroup<Below>> {
    let of_group = |group: &Arc<str>| {
        let series = group_series(restart, counts, group, end.index);
        // One number has to serve groups of different sizes.
        let most = |wanted| if restart.groups.len() > 1 { wanted } else { i64::MAX };
        let least = |wanted| amount.of(wanted).min(most(wanted));
        let value = threshold::below(least, &series, (restart.first, restart.last), end)?;
        Some(OfGroup { group: group.clone(), value })
    };
    let share = |low: &OfGroup<Below>| (low.value.lowest, low.value.count);
    restart.groups.iter().filter_map(of_group).min_by(|a, b| by_share(share(a), share(b)))
}
