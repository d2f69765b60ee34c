//! How much of a service or a system job runs, as Nomad's API would count it.

use super::tracker::counts::GroupTally;
use super::tracker::jobs::TrackedJob;
use crate::fsm::row::Job;
use crate::words::{Tense, counted};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Supply {
    pub running: i64,
    pub wanted: i64,
    /// Set if the numbers are those of one group among several.
    group: Option<String>,
    /// The numbers count nodes.
    is_by_node: bool,
}

impl Supply {
    /// `None` for a job that has no number to keep up.
    pub fn of(job: &Job, tracked: &TrackedJob) -> Option<Self> {
        let (allocs, is_by_node) = (&tracked.allocs, job.kind == "system");
        if job.stop || job.is_parent() || !(is_by_node || job.kind == "service") {
            return None;
        }
        let of_group = |group: &GroupTally, count: i64| {
            let is_absent = |node: &&_| allocs.slot_on(group, node).is_none_or(|slot| slot.count.running == 0);
            let (running, wanted) = match is_by_node {
                true => (
                    (group.nodes.len() - group.lacking.keys().filter(is_absent).count()) as i64,
                    group.nodes.len() as i64,
                ),
                false => (group.count.running, count),
            };
            Supply { running, wanted, group: (job.groups.len() > 1).then(|| group.name.to_string()), is_by_node }
        };
        let groups = Vec::from_iter(
            allocs.groups.iter().zip(job.groups.iter()).map(|(group, spec)| of_group(group, spec.count)),
        );
        let sum = |number: fn(&Supply) -> i64| groups.iter().map(number).fold(0, i64::saturating_add);
        let total =
            Supply { running: sum(|group| group.running), wanted: sum(|group| group.wanted), group: None, is_by_node };
        // The sum would hide a group that is short among others that are not.
        let worst = groups.iter().min_by_key(|group| (!group.is_short(), group.running));
        let is_apart = |worst: &&Supply| is_by_node || (worst.is_short() && !groups.iter().all(Supply::is_short));
        Some(worst.filter(is_apart).cloned().unwrap_or(total)).filter(|supply| supply.wanted > 0)
    }

    pub fn is_short(&self) -> bool {
        self.running < self.wanted
    }

    pub fn is_worse_than(&self, other: &Supply) -> bool {
        (!self.is_short(), self.running) < (!other.is_short(), other.running)
    }

    /// `2 of 3 running`, `runs on 3 of 4 nodes`.
    pub fn words(&self, tense: Tense) -> String {
        let Supply { running, wanted, .. } = self;
        let group = self.group.as_ref().map(|group| format!(" in group {group}")).unwrap_or_default();
        match self.is_by_node {
            true => format!("{} on {running} of {}{group}", tense.pick("runs", "ran"), counted(wanted, "node")),
            false => format!("{running} of {wanted} running{group}"),
        }
    }
}
