//! Finds the purged job of each allocation that no request has linked to a job.
//!
//! A purge deletes the allocations of its job without a plan, and their clients then report them without naming the
//! job. So an allocation that was killed without a plan, and that the snapshot lacks, may belong to a purge before the
//! kill. The name of the allocation's service decides that, or else a kill that follows a single purge at once. A later
//! kill proves nothing, because its own purge or plan can be older than the log. Such an allocation shows only that a
//! purged job may have been working.

use jiff::SignedDuration;

use super::takedowns::UnreplayedTakedowns;
use crate::cluster::health::thresholds::{CLOCK_TOLERANCE, TIME_TO_NOTICE_PURGE, TIME_TO_STOP};
use crate::cluster::health::{HealthRecord, Mark};
use crate::cluster::model::registrations::possible_service_names;
use crate::entry::body::service::ServiceDeleteById;
use crate::fsm::id::Id;
use crate::fsm::state::State;
use crate::types::Index;

/// The registrations of one allocation that a client or a user has deleted.
#[derive(Default)]
pub(super) struct DeletedRegistrations {
    namespace: Box<str>,
    pub ids: Vec<Box<str>>,
}

impl DeletedRegistrations {
    pub fn add(&mut self, delete: &ServiceDeleteById<'_>) {
        self.namespace = (*delete.namespace).into();
        if self.ids.iter().all(|deleted| **deleted != *delete.id) {
            self.ids.push((*delete.id).into());
        }
    }
}

/// A purge that can have killed an allocation.
#[derive(Clone, Copy)]
struct NearbyPurge {
    /// The position of the purge in the list of takedowns.
    position: usize,
    /// The time between the purge and the kill.
    distance: SignedDuration,
    /// The allocation had a service with the name of the purged job.
    is_namesake: bool,
}

impl NearbyPurge {
    fn explains_kill(self) -> bool {
        self.is_namesake || self.distance < TIME_TO_NOTICE_PURGE + CLOCK_TOLERANCE
    }
}

impl UnreplayedTakedowns {
    /// Adds each allocation that was killed without a plan to the purge that explains the kill. If none does for
    /// certain, a nearby purge without any known allocation is marked as `may_have_killed`.
    pub fn find_owners(&mut self, record: &HealthRecord, state: &State) {
        if self.list.iter().all(|takedown| !takedown.is_purge) {
            return;
        }
        let mut undecided = Vec::new();
        for (id, killed) in self.killed_without_plan(record, state) {
            let purges = self.likely_purges(id, killed);
            match purges[..] {
                [only] if only.explains_kill() => self.list[only.position].allocs.push(id.clone()),
                _ => undecided.push((id, killed)),
            }
        }
        // Each remaining allocation counts for at most one job.
        for (id, killed) in undecided {
            let is_unexplained = |purge: &NearbyPurge| {
                let takedown = &self.list[purge.position];
                takedown.allocs.is_empty() && !takedown.may_have_killed
            };
            if let Some(purge) = self.likely_purges(id, killed).into_iter().find(is_unexplained)
                && record.alloc(id).was_working_until(self.list[purge.position].at.index)
                && self.looks_like_service(id, record)
            {
                self.list[purge.position].may_have_killed = true;
            }
        }
    }

    /// Nomad gives every purge the type `service`, so only the allocation can show that its job was no batch job.
    pub fn looks_like_service(&self, alloc: &Id, record: &HealthRecord) -> bool {
        record.alloc(alloc).healthy.is_some() || self.registrations.contains_key(alloc)
    }

    /// Returns the allocations without a known job, in the order in which they were killed.
    fn killed_without_plan<'r>(&self, record: &'r HealthRecord, state: &State) -> Vec<(&'r Id, Mark)> {
        let mut killed = Vec::new();
        for (id, alloc) in &record.allocs {
            let is_known = alloc.placed.index > Index(0) || self.linked.contains(id) || state.alloc(id).is_some();
            if !is_known
                && alloc.stopped.is_none()
                && let Some(at) = alloc.killed_at()
            {
                killed.push((id, at));
            }
        }
        killed.sort_by_key(|(id, at)| (at.time, *id));
        killed
    }

    /// Returns the purges that fit the kill of an allocation about equally well, the nearest first.
    fn likely_purges(&self, alloc: &Id, killed: Mark) -> Vec<NearbyPurge> {
        let registrations = self.registrations.get(alloc);
        let namespace = registrations.map(|deleted| &*deleted.namespace).filter(|namespace| !namespace.is_empty());
        let before_report = self.list.partition_point(|takedown| takedown.at.index < killed.index);
        let mut purges = Vec::new();
        for (position, takedown) in self.list.iter().enumerate().take(before_report).rev() {
            let Some(delay) = killed.elapsed(takedown.at).filter(|delay| *delay < TIME_TO_STOP) else { break };
            let is_in_namespace = namespace.is_none_or(|namespace| *namespace == *takedown.job.namespace);
            if takedown.is_purge && is_in_namespace && delay > -CLOCK_TOLERANCE {
                purges.push(NearbyPurge { position, distance: delay.abs(), is_namesake: false });
            }
        }
        purges.sort_by_key(|purge| purge.distance);

        let ids = registrations.into_iter().flat_map(|deleted| &deleted.ids);
        let services: Vec<_> = ids.flat_map(|id| possible_service_names(id)).collect();
        let job_of = |purge: &NearbyPurge| &*self.list[purge.position].job.id;
        // The longest name wins. Of equally long ones, the reversal makes that the nearest purge.
        let namesakes = purges.iter().rev().filter(|purge| services.contains(&job_of(purge)));
        if let Some(namesake) = namesakes.max_by_key(|purge| job_of(purge).len()) {
            return vec![NearbyPurge { is_namesake: true, ..*namesake }];
        }
        if let Some(nearest) = purges.first().copied() {
            purges.retain(|purge| purge.distance - nearest.distance < TIME_TO_NOTICE_PURGE);
        }
        purges
    }
}
