//! Finds out whether a specification depends on an entry that the cluster may not have committed.

use std::ops::RangeInclusive;

use super::{FoundSpec, SpecCaveat};
use crate::fsm::state::fold;
use crate::replay::{Replay, committed};
use crate::types::{Index, JobKey};

#[doc(hidden)]
pub struct UnprovenEntries {
    ranges: Vec<RangeInclusive<Index>>,
    /// The entries that made the versions of the job in the base.
    confirmed: Vec<Index>,
}

impl UnprovenEntries {
    /// Finds the unproven entries of a replay that has not run yet.
    pub fn of(key: &JobKey, replay: &Replay) -> Self {
        let state = replay.state();
        let versions = state.versions(&fold(key)).iter().filter(|job| job.key == *key).chain(state.job(key));
        let confirmed = versions.map(|job| job.job_modify_index).collect();
        UnprovenEntries { ranges: committed::unproven_before_gaps(&replay.evidence), confirmed }
    }

    /// Returns the unproven entry that made this version, or that removed the job.
    pub fn behind(&self, found: &FoundSpec) -> Option<Index> {
        // A scheduler plans only for committed jobs.
        let is_planned = found.caveats.iter().any(|caveat| matches!(caveat, SpecCaveat::FromPlan(_)));
        let is_unproven = |index: &Index| self.ranges.iter().any(|range| range.contains(index));
        if !is_planned && !self.confirmed.contains(&found.index) && is_unproven(&found.index) {
            return Some(found.index);
        }
        found.spec.purged.map(|(index, _)| index).filter(is_unproven)
    }
}
