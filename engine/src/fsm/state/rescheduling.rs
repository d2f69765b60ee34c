//! Keeps the facts about rescheduling that decide whether a filter can delete an evaluation (docs/nomad/fsm.md 2.9).
//!
//! These facts are outside the journal. They are noted when their row is written, and removed when it is deleted.

use std::sync::Arc;

use super::{Map, Set, State, fold};
use crate::entry::body::alloc::AllocBody;
use crate::entry::body::job::{GroupBody, JobBody};
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Job, Origin};
use crate::types::JobKey;

#[derive(Clone, Debug, Default)]
pub(super) struct Rescheduling {
    /// The allocations that have events in their RescheduleTracker.
    pub(super) allocs: Set<Id>,
    /// The groups with an unlimited policy, from all versions of each job.
    pub(super) unlimited: Map<JobKey, Vec<UnlimitedGroup>>,
}

/// A task group whose reschedule policy has no limit.
#[derive(Clone, Debug)]
pub(super) struct UnlimitedGroup {
    /// The origin identifies the version of the job.
    job: Origin,
    name: Arc<str>,
}

impl State {
    pub(in crate::fsm) fn note_reschedule_tracker(&mut self, body: &AllocBody<'_>) {
        if body.reschedule_tracker.events.has_items() && self.allocs.contains_key(&Id::new(&body.id)) {
            self.rescheduling.allocs.insert(Id::new(&body.id));
        }
    }

    /// Notes which groups of a job's version have an unlimited policy, and forgets those of versions that are gone.
    pub(in crate::fsm) fn note_reschedule_policies(&mut self, job: &Job, body: &JobBody<'_>) {
        let is_unlimited = |group: &&GroupBody<'_>| group.reschedule.as_ref().is_some_and(|policy| policy.unlimited);
        let mut new = job.groups.iter().zip(&body.groups).filter(|(_, body)| is_unlimited(body)).peekable();
        if new.peek().is_none() {
            return;
        }
        let mut groups = self.rescheduling.unlimited.remove(&job.key).unwrap_or_default();
        let versions = self.versions(&fold(&job.key)).iter().chain(self.job(&job.key));
        groups.retain(|group| versions.clone().any(|version| version.origin == group.job));
        groups.extend(new.map(|(group, _)| UnlimitedGroup { job: job.origin, name: group.name.clone() }));
        self.rescheduling.unlimited.insert(job.key.clone(), groups);
    }

    pub(in crate::fsm) fn was_rescheduled(&self, alloc: &Alloc) -> bool {
        self.rescheduling.allocs.contains(&alloc.id)
    }

    pub(in crate::fsm) fn reschedules_without_limit(&self, job: &Job, group: &str) -> bool {
        let mut groups = self.rescheduling.unlimited.get(&job.key).into_iter().flatten();
        groups.any(|unlimited| unlimited.job == job.origin && *unlimited.name == *group)
    }
}
