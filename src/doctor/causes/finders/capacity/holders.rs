//! Finds the capacity that other jobs have taken: by growing, in a burst of dispatches, or with runs that do not end.
//!
//! A *holder* is another job with allocations on the nodes that the unplaced group could use. A *run* is a child of a
//! periodic or parameterized job, and its allocations count for that parent.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use foldhash::HashSet;

use super::{CapacityChange, CapacitySearch, ShortageEvidence, sum};
use crate::cluster::health::thresholds::{OVERDUE_RUN, TIME_TO_PLACE};
use crate::cluster::model::fields::suspects::SuspectFields;
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus};
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::cause::CauseLink;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::causes::focus::ChangeFocus;
use crate::doctor::cluster::acts::{ActChange, ChangedObject, KnownAct};
use crate::doctor::cluster::job::CheckedAlloc;
use crate::doctor::cluster::versions::{JobVersion, VersionHistory};
use crate::fsm::row::Job;
use crate::types::{ChildId, Index};

/// Reading a job's versions takes time, so this many holders at most are searched for growth, the largest first.
const GROWN_JOBS: usize = 4;
/// A run is overdue if it has lasted this many times as long as the longest that succeeded.
const OVERDUE_FACTOR: i32 = 4;

/// Another job, and its allocations on the usable nodes, the oldest first. A parent has those of its runs.
pub(super) struct CapacityHolder<'e> {
    job: &'e Job,
    allocs: Vec<CheckedAlloc<'e>>,
}

impl CapacityHolder<'_> {
    fn object(&self) -> ChangedObject {
        ChangedObject::Job(self.job.key.clone())
    }
}

fn count_runs(allocs: &[CheckedAlloc<'_>]) -> usize {
    allocs.iter().map(|alloc| &alloc.row.job_key).collect::<HashSet<_>>().len()
}

impl<'e> CapacitySearch<'_, 'e> {
    /// Returns the other jobs whose live allocations were on the usable nodes when the shortage began.
    pub(super) fn holders(&self) -> Vec<CapacityHolder<'e>> {
        let cluster = self.job.cluster;
        let mut holders = BTreeMap::new();
        let nodes = self.nodes.iter().filter(|node| self.is_usable(**node));
        let allocs = nodes.flat_map(|node| cluster.allocs_on(node.id));
        for alloc in allocs.filter(|alloc| !alloc.row.is_terminal() && alloc.row.indexes.create <= self.since.index) {
            let Some(job) = cluster.state.job(&alloc.row.job_key).filter(|job| job.key != self.job.row.key) else {
                continue;
            };
            let job = job.parent().and_then(|parent| cluster.state.job(&parent)).unwrap_or(job);
            holders.entry(&job.key).or_insert_with(|| CapacityHolder { job, allocs: Vec::new() }).allocs.push(alloc);
        }
        let mut holders: Vec<_> = holders.into_values().collect();
        for holder in &mut holders {
            holder.allocs.sort_by_key(|alloc| (alloc.row.indexes.create, &alloc.row.id));
        }
        holders
    }

    /// Returns how much of the resource these allocations of a job, or of its runs, hold.
    fn held(&self, job: &Job, allocs: &[CheckedAlloc<'_>]) -> i64 {
        let stored = self.job.cluster.stored;
        sum(allocs.iter().filter_map(|alloc| Some(stored.demand(job.origin, &alloc.row.task_group)?.of(self.resource))))
    }

    fn took_capacity(&self, act: KnownAct) -> Candidate {
        Candidate::new(act, CauseEvidence::ReducedRoom).linked(CauseLink::CapacityUsed { resource: self.resource })
    }

    /// Returns a change for each burst of dispatches, and one for the runs of each parent that should have ended long
    /// ago.
    pub(super) fn piled_up_runs(&self, holders: &[CapacityHolder<'e>]) -> Vec<CapacityChange> {
        let cluster = self.job.cluster;
        let mut changes = Vec::new();
        for holder in holders.iter().filter(|holder| holder.job.is_parent()) {
            let mut by_burst = BTreeMap::<Option<Index>, Vec<CheckedAlloc<'e>>>::new();
            for alloc in &holder.allocs {
                let run = cluster.state.job(&alloc.row.job_key);
                let burst = run.and_then(|run| cluster.tracker.operations.of(run.indexes.create));
                by_burst.entry(burst.map(|burst| burst.id())).or_default().push(*alloc);
            }
            for (burst, mut allocs) in by_burst {
                let act = match burst {
                    Some(first) => self.burst(holder, first),
                    None => self.overdue_runs(holder, &mut allocs),
                };
                let Some(act) = act else { continue };
                changes.push(CapacityChange {
                    candidate: Some(self.took_capacity(act)),
                    amount: self.held(holder.job, &allocs),
                    evidence: ShortageEvidence::Earlier,
                });
            }
        }
        changes
    }

    /// Returns the first dispatch of the burst that began at the entry `first`.
    fn burst(&self, holder: &CapacityHolder<'_>, first: Index) -> Option<KnownAct> {
        let burst = self.job.cluster.tracker.operations.of(first)?;
        let by = burst.sender.as_ref().map(|sender| sender.name.clone());
        let accessor = burst.sender.as_ref().and_then(|sender| sender.accessor.clone());
        Some(KnownAct { by, accessor, ..self.job.cluster.event(burst.first, holder.object(), ActChange::Dispatched) })
    }

    /// Keeps the allocations that are overdue, and returns their placement. Whoever dispatched them is not to blame.
    fn overdue_runs(&self, holder: &CapacityHolder<'_>, allocs: &mut Vec<CheckedAlloc<'_>>) -> Option<KnownAct> {
        let usual = self.job.cluster.health.job(&holder.job.key).runs().longest_success?;
        let limit = usual.saturating_mul(OVERDUE_FACTOR).max(OVERDUE_RUN);
        allocs.retain(|alloc| self.since.elapsed(alloc.tracked.placed).is_some_and(|lasted| lasted > limit));
        let first = allocs.first()?;
        let id = &*first.row.job_key.id;
        let change = ActChange::RunsOverdue {
            count: count_runs(allocs),
            first: ChildId::with_parent(id, &holder.job.key.id).map_or(id, |child| child.name).to_owned(),
            usual_nanos: usual.as_nanos().try_into().unwrap_or(i64::MAX),
        };
        Some(self.job.cluster.event(first.tracked.placed, holder.object(), change))
    }

    /// Proposes the runs of a parent that hold at least half of the capacity, although nothing has changed. Nobody is
    /// to blame for that.
    pub(super) fn ordinary_runs(&self, holders: &[CapacityHolder<'e>], capacity: i64) -> Option<Candidate> {
        let mut parents = holders.iter().filter(|holder| holder.job.is_parent());
        let holder =
            parents.find(|holder| self.held(holder.job, &holder.allocs).saturating_mul(2) >= capacity.max(1))?;
        let change = ActChange::RunsPlaced { count: count_runs(&holder.allocs) };
        let placement = self.job.cluster.event(holder.allocs.first()?.tracked.placed, holder.object(), change);
        let is_unseen = !self.job.cluster.has_seen_all_since(placement.index);
        Some(
            self.took_capacity(placement)
                .with(CauseEvidence::TookCapacity)
                .with_if(is_unseen, CauseEvidence::UnseenActs),
        )
    }

    /// Returns a change for each holder that has recently asked for more. Those that preempted the group come first.
    pub(super) fn growth(&self, holders: &[CapacityHolder<'e>]) -> Vec<CapacityChange> {
        let is_recent = |holder: &&CapacityHolder<'_>| {
            !holder.job.is_parent() && holder.allocs.last().is_some_and(|alloc| self.is_recent(alloc.tracked.placed))
        };
        let mut recent: Vec<_> = holders.iter().filter(is_recent).collect();
        recent.sort_by_cached_key(|holder| {
            let has_preempted = self.displaced.iter().any(|alloc| alloc.row.job_key == holder.job.key);
            Reverse((has_preempted, self.held(holder.job, &holder.allocs)))
        });
        recent.into_iter().take(GROWN_JOBS).filter_map(|holder| self.growth_of(holder)).collect()
    }

    /// Returns the holder's last version that asked for more, and the amount that it has taken, if it is recent.
    fn growth_of(&self, holder: &CapacityHolder<'e>) -> Option<CapacityChange> {
        let group = &*holder.allocs.last()?.row.task_group;
        let history = VersionHistory::of(self.job.cluster, &holder.job.key);
        let version = history.until(self.since.index).find(|version| self.added_demand(*version, group) > 0)?;
        let at = version.at();
        if !self.is_recent(at) {
            return None;
        }
        let added: Vec<_> = holder.allocs.iter().copied().filter(|alloc| alloc.row.indexes.create > at.index).collect();
        // An update also replaces the allocations that the job had before, and only a part of those is growth.
        let grown = self.held(holder.job, &holder.allocs).saturating_mul(self.added_demand(version, group));
        let amount = self.held(holder.job, &added).min(grown.checked_div(self.total_demand(version.row(), group))?);
        let evidence = self.evidence_against(holder, version, &added)?;
        let act = ChangeFocus::on(group, SuspectFields::Demand(self.resource)).act(version);
        Some(CapacityChange { candidate: Some(self.took_capacity(act)), amount, evidence })
    }

    /// Returns what ties a holder's version to the shortage. `added` are the allocations that the holder has got since
    /// that version. The result is `None` if the group was placed after the version, which therefore left enough.
    fn evidence_against(
        &self,
        holder: &CapacityHolder<'_>,
        version: JobVersion<'_>,
        added: &[CheckedAlloc<'_>],
    ) -> Option<ShortageEvidence> {
        let cluster = self.job.cluster;
        let at = version.at();
        // An allocation that was moved off a node would have needed the capacity in any version.
        let is_asked_for = |alloc: &&CheckedAlloc<'_>| {
            cluster.state.alloc(&alloc.row.previous).is_none_or(|previous| {
                previous.indexes.create < at.index
                    && previous.transition.migrate != Some(true)
                    && previous.client_status() != ClientStatus::Lost
            })
        };
        let has_preempted =
            |alloc: &CheckedAlloc<'_>| self.displaced.iter().any(|preemptor| preemptor.row.id == alloc.row.id);
        if added.iter().filter(is_asked_for).any(has_preempted) {
            return Some(ShortageEvidence::Displacement);
        }
        // If the holder itself ran out of room right after its version, it has filled the nodes.
        let unplaced = cluster.health.job(&holder.job.key).unplaced.as_ref();
        let unplaced = unplaced.filter(|unplaced| !unplaced.is_superseded).map(|unplaced| unplaced.since);
        let has_filled_nodes =
            unplaced.is_some_and(|since| since.index > at.index && since.is_within(TIME_TO_PLACE, at));
        if has_filled_nodes || self.job.short_since().is_some_and(|short| at.index > short.index) {
            return Some(ShortageEvidence::Substantial);
        }
        let last_success = self.job.row.parent().map(|parent| cluster.health.job(&parent).runs().last_success);
        let last_fitted = last_success.unwrap_or(self.job.tracked.allocs.last_placed);
        let evidence =
            if version.number() == 0 { ShortageEvidence::OtherJobFitted } else { ShortageEvidence::GrowthFitted };
        // The index 0 says that the group is not known to have been placed.
        (last_fitted > Index(0) && at.index > last_fitted).then_some(evidence)
    }
}
