//! The counts of a job as a sentence gives them, such as `2 of 3 running in group web`.

use serde::{Deserialize, Serialize};

use super::counts::{Capacity, GroupAllocs, ServiceState};
use crate::cluster::acts::is_zero;
use crate::cluster::words::{Tense, counted};

/// How many allocations of a job or a group work, and how many are wanted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkingCount {
    /// The allocations that work. Ledgers store the number under this name.
    pub running: i64,
    pub wanted: i64,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub unknown: i64,
    /// Set if the numbers are those of one group among several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// The numbers count nodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_by_node: bool,
    /// The count leaves out allocations that Nomad calls running, because they do not work.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub counts_working: bool,
    /// The most that the job wanted at another time at which it had as few working, if that is more than `wanted`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub most_wanted: Option<i64>,
}

impl WorkingCount {
    /// Returns the sum of the groups, unless that would hide the state of the worst. `None` if nothing is wanted.
    pub(super) fn of(groups: &[GroupAllocs], is_by_node: bool) -> Option<Self> {
        let wanting = groups.iter().filter(|group| group.wanted > 0);
        let worst = wanting.min_by_key(|group| (std::cmp::Reverse(group.state()), group.working))?;
        let state_of_sum = Capacity::of(groups).state();
        let are_all_short = groups.iter().all(|group| group.wanted == 0 || group.capacity().is_short());
        let is_sum_fair = worst.state() == ServiceState::Whole || (worst.state() == state_of_sum && are_all_short);
        // The nodes of several groups cannot be added up.
        let counts_only_worst = groups.len() > 1 && (is_by_node || !is_sum_fair);
        let counted = if counts_only_worst { std::slice::from_ref(worst) } else { groups };
        let Capacity { wanted, unknown, .. } = Capacity::of(counted);
        // If the whole job is down, the count is about all its groups, and names none.
        let is_job_down = state_of_sum == ServiceState::Down;
        let described = if is_job_down { groups } else { counted };
        Some(WorkingCount {
            running: counted.iter().map(|group| group.working).fold(0, i64::saturating_add),
            wanted: if is_job_down { groups.iter().map(|group| group.wanted).fold(wanted, i64::max) } else { wanted },
            unknown,
            group: (counts_only_worst && !is_job_down).then(|| worst.name.to_string()),
            is_by_node,
            most_wanted: None,
            counts_working: described.iter().any(|group| group.working < group.running),
        })
    }

    pub fn capacity(&self) -> Capacity {
        Capacity { working: self.running, wanted: self.wanted, unknown: self.unknown }
    }

    pub fn is_short(&self) -> bool {
        self.capacity().is_short()
    }

    pub fn is_worse_than(&self, other: &WorkingCount) -> bool {
        let rank = |working_count: &WorkingCount| {
            let capacity = working_count.capacity();
            // A whole job without a working allocation is worse than one such group.
            let is_only_group = capacity.working == 0 && working_count.group.is_some();
            (std::cmp::Reverse(capacity.state()), capacity.level(), is_only_group)
        };
        rank(self) < rank(other)
    }

    /// Returns the worse of two counts, or the earlier if neither is worse.
    pub fn worse(earlier: Option<Self>, later: Option<Self>) -> Option<Self> {
        match (earlier, later) {
            (Some(earlier), Some(later)) if later.is_worse_than(&earlier) => Some(later),
            (Some(earlier), Some(later)) => Some(earlier.with_demand_of(&later)),
            (earlier, later) => earlier.or(later),
        }
    }

    /// Raises `most_wanted` if the other count had as few working, and wanted more.
    fn with_demand_of(mut self, other: &WorkingCount) -> Self {
        let wanted = other.most_wanted.unwrap_or(other.wanted);
        let has_as_few = self.group == other.group && self.capacity().level() == other.capacity().level();
        if has_as_few && (1..self.wanted).contains(&self.running) && wanted > self.wanted {
            self.most_wanted = Some(self.most_wanted.map_or(wanted, |most| most.max(wanted)));
        }
        self
    }

    /// Returns a text such as `2 of 3 running` or `runs on 3 of 4 nodes`. The verb is "work" if Nomad calls more
    /// allocations running.
    pub fn words(&self, tense: Tense) -> String {
        let WorkingCount { running, wanted, .. } = self;
        let group = self.group.as_ref().map(|group| format!(" in group {group}")).unwrap_or_default();
        let (state, verb) = match (self.unknown, self.counts_working) {
            (1.., _) => ("known to work", tense.pick("is known to work", "was known to work")),
            (_, true) => ("working", tense.pick("works", "worked")),
            (_, false) => ("running", tense.pick("runs", "ran")),
        };
        if self.is_by_node {
            return format!("{verb} on {running} of {}{group}", counted(wanted, "node"));
        }
        format!("{running} of {wanted} {state}{group}")
    }
}
