//! Finds out how far a restart took each task group down. The sum over all groups can hide that one had nothing
//! running.

use std::cmp::Ordering;
use std::sync::Arc;

use serde::Serialize;

use super::counts::{CountSeries, JobCounts};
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

#[derive(Clone, Copy)]
struct RunningShare {
    running: i64,
    wanted: i64,
}

impl RunningShare {
    /// Returns the numerator and the denominator. A group that wants nothing counts as fully running.
    fn fraction(self) -> (i128, i128) {
        if self.wanted >= 1 { (i128::from(self.running), i128::from(self.wanted)) } else { (1, 1) }
    }
}

/// Puts the smaller share first, and of two equal shares that of the larger group.
fn by_share(a: RunningShare, b: RunningShare) -> Ordering {
    let (a_running, a_wanted) = a.fraction();
    let (b_running, b_wanted) = b.fraction();
    (a_running * b_wanted).cmp(&(b_running * a_wanted)).then(b.wanted.max(1).cmp(&a.wanted.max(1)))
}

fn group_series(restart: &Restart, counts: &JobCounts, group: &Arc<str>, last: Index) -> CountSeries {
    count_series(restart.kind, counts, std::slice::from_ref(group), &restart.batches, restart.first, last)
}

/// Returns the moment at which the smallest share of a group ran.
pub(super) fn least(restart: &Restart, counts: &JobCounts) -> Option<OfGroup<Worst>> {
    let of_group = |group: &Arc<str>| {
        let series = group_series(restart, counts, group, last_entry(&restart.batches));
        let batches = restart.batches.iter().enumerate();
        let lows = batches.filter_map(|(i, batch)| worst(batch, restart.batches.get(i + 1), &series));
        lows.map(|value| OfGroup { group: group.clone(), value }).collect::<Vec<_>>()
    };
    let share = |low: &OfGroup<Worst>| RunningShare { running: low.value.running, wanted: low.value.count };
    restart.groups.iter().flat_map(of_group).min_by(|a, b| by_share(share(a), share(b)))
}

/// Returns the group that fell furthest below the threshold. `end` is the last entry of the log.
pub(super) fn below(restart: &Restart, counts: &JobCounts, amount: Amount, end: Moment) -> Option<OfGroup<Below>> {
    let of_group = |group: &Arc<str>| {
        let series = group_series(restart, counts, group, end.index);
        // One threshold has to serve groups of different sizes, so it is then capped at the size of each.
        let least = |wanted| if restart.groups.len() > 1 { amount.of(wanted).min(wanted) } else { amount.of(wanted) };
        let value = threshold::below(least, &series, (restart.first, restart.last), end)?;
        Some(OfGroup { group: group.clone(), value })
    };
    let share = |low: &OfGroup<Below>| RunningShare { running: low.value.lowest, wanted: low.value.count };
    restart.groups.iter().filter_map(of_group).min_by(|a, b| by_share(share(a), share(b)))
}
