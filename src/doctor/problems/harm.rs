//! How badly a problem has hit its job. Every headline and every count of jobs follows from this value.

use super::record::ProblemRecord;
use crate::cluster::health::timeline::{ServiceState, WorkingCount};

/// The harm is that of now for an open problem, and that of its worst moment for one that has ended. The worst is
/// first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum JobHarm {
    Down,
    GroupDown,
    /// Every group has something that works, if only between two crashes.
    Degraded,
    /// The job may be down, or it has no number of allocations to keep up.
    Unknown,
}

impl ProblemRecord {
    pub(crate) fn working_count(&self) -> Option<&WorkingCount> {
        self.links.facts.as_ref()?.working_count.as_ref()
    }

    pub(crate) fn harm(&self) -> JobHarm {
        let Some(working_count) = self.working_count() else {
            // The problem has no count if its job lacks nothing now, or has no number of allocations to keep up.
            return if self.is_outage() && self.fits_no_node() {
                JobHarm::Down
            } else if self.links.lowest.is_some() {
                JobHarm::Degraded
            } else {
                JobHarm::Unknown
            };
        };
        match working_count.capacity().state() {
            ServiceState::Down if working_count.group.is_some() => JobHarm::GroupDown,
            ServiceState::Down => JobHarm::Down,
            ServiceState::Unknown => JobHarm::Unknown,
            ServiceState::Degraded | ServiceState::Whole => JobHarm::Degraded,
        }
    }

    /// Returns true for a job that has no allocation and cannot be placed.
    fn fits_no_node(&self) -> bool {
        let mut stages = self.stage_facts().filter(|stage| !self.open || stage.until.is_none());
        stages
            .any(|stage| stage.symptom.as_unplaceable().is_some_and(|facts| facts.runs_nowhere || facts.has_no_allocs))
    }
}
