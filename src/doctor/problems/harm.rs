//! How badly a problem has hit its job. Every headline and every count of jobs follows from this value.

use super::problem::Problem;
use crate::cluster::health::timeline::{ServiceState, Supply};
use crate::doctor::checks::Symptom;

/// The harm is that of now for an open problem, and that of its worst moment for one that has ended. The worst is first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum JobHarm {
    Down,
    GroupDown,
    /// Every group has something that works, if only between two crashes.
    Degraded,
    /// The job may be down, or it has no number of allocations to keep up.
    Unknown,
}

impl Problem {
    pub(crate) fn supply(&self) -> Option<&Supply> {
        self.links.facts.as_ref()?.supply.as_ref()
    }

    pub(crate) fn harm(&self) -> JobHarm {
        let Some(supply) = self.supply() else {
            return if self.is_outage() && self.fits_no_node() {
                JobHarm::Down
            } else if self.links.lowest.is_some() {
                JobHarm::Degraded
            } else {
                JobHarm::Unknown
            };
        };
        match supply.capacity().state() {
            ServiceState::Down if supply.group.is_some() => JobHarm::GroupDown,
            ServiceState::Down => JobHarm::Down,
            ServiceState::Unknown => JobHarm::Unknown,
            ServiceState::Degraded | ServiceState::Whole => JobHarm::Degraded,
        }
    }

    /// Returns true for a job that has no allocation and cannot be placed.
    fn fits_no_node(&self) -> bool {
        let mut stages = self.stage_facts().filter(|stage| !self.open || stage.until.is_none());
        stages.any(|stage| matches!(&stage.symptom, Symptom::Unplaceable(own) if own.runs_nowhere || own.has_no_allocs))
    }
}
