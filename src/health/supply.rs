//! How much of a service or a system job works, in the form in which sentences give it.

use serde::{Deserialize, Serialize};

use super::counts::{GroupTally, JobAllocs};
use crate::fsm::row::Job;
use crate::words::{Tense, counted};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Supply {
    /// The allocations that work. Ledgers store the number under this name.
    pub running: i64,
    pub wanted: i64,
    /// Set if the numbers are those of one group among several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// The numbers count nodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_by_node: bool,
    /// The count leaves out allocations that Nomad calls running, because some of their tasks do not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub counts_working: bool,
}

impl Supply {
    /// `None` for a job that has no number to keep up.
    pub fn of(job: &Job, allocs: &JobAllocs) -> Option<Self> {
        let is_by_node = job.kind == "system";
        if job.stop || job.is_parent() || !(is_by_node || job.kind == "service") {
            return None;
        }
        let of_group = |group: &GroupTally, count: i64| {
            let has_running = |node| allocs.slot_on(group, node).is_some_and(|slot| slot.count.running > 0);
            let wanted = if is_by_node { group.nodes.len() as i64 } else { count };
            let running = if is_by_node { wanted - group.lacking.len() as i64 } else { group.count.working };
            let counts_working =
                if is_by_node { group.lacking.keys().any(has_running) } else { running < group.count.running };
            let group = (job.groups.len() > 1).then(|| group.name.to_string());
            Supply { running, wanted, group, is_by_node, counts_working }
        };
        let groups = Vec::from_iter(
            allocs.groups.iter().zip(job.groups.iter()).map(|(group, spec)| of_group(group, spec.count)),
        );
        let sum = |number: fn(&Supply) -> i64| groups.iter().map(number).fold(0, i64::saturating_add);
        let (running, wanted) = (sum(|group| group.running), sum(|group| group.wanted));
        let counts_working = groups.iter().any(|group| group.counts_working);
        let total = Supply { running, wanted, group: None, is_by_node, counts_working };
        // The sum would hide a group that is short among others that are not.
        let worst =
            groups.iter().filter(|group| group.wanted > 0).min_by_key(|group| (!group.is_short(), group.running));
        let is_apart = |worst: &&Supply| is_by_node || (worst.is_short() && !groups.iter().all(Supply::is_short));
        Some(worst.filter(is_apart).cloned().unwrap_or(total)).filter(|supply| supply.wanted > 0)
    }

    pub fn is_short(&self) -> bool {
        self.running < self.wanted
    }

    pub fn is_worse_than(&self, other: &Supply) -> bool {
        (!self.is_short(), self.running) < (!other.is_short(), other.running)
    }

    /// Returns the worse of two counts, or the earlier if neither is worse.
    pub fn worse(earlier: Option<Self>, later: Option<Self>) -> Option<Self> {
        match (earlier, later) {
            (Some(earlier), Some(later)) if later.is_worse_than(&earlier) => Some(later),
            (earlier, later) => earlier.or(later),
        }
    }

    /// `2 of 3 running`, `runs on 3 of 4 nodes`. The verb is "work" if Nomad calls more allocations running.
    pub fn words(&self, tense: Tense) -> String {
        let Supply { running, wanted, .. } = self;
        let group = self.group.as_ref().map(|group| format!(" in group {group}")).unwrap_or_default();
        if self.is_by_node {
            let verb = if self.counts_working { tense.pick("works", "worked") } else { tense.pick("runs", "ran") };
            return format!("{verb} on {running} of {}{group}", counted(wanted, "node"));
        }
        let state = if self.counts_working { "working" } else { "running" };
        format!("{running} of {wanted} {state}{group}")
    }
}
