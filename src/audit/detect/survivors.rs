//! Explains a task group's counter that is too low because allocations survived a purge (docs/nomad/fsm.md 2.16).
//!
//! A summary counts only allocations whose job has the summary's CreateIndex. If a job is purged and registered again
//! before the scheduler stops its allocations, the scheduler updates them in place. They then belong to the new job,
//! but their client status did not change, so no counter goes up.

use std::collections::HashMap;
use std::sync::Arc;

use foldhash::fast::RandomState;

use super::cause;
use super::groups::GroupCounter;
use crate::audit::finding::Cause;
use crate::audit::mechanism::Mechanism;
use crate::cluster::acts::senders::{Senders, TokenOwner};
use crate::cluster::acts::short;
use crate::cluster::words::first_of;
use crate::entry::message::Message;
use crate::fsm::id::Id;
use crate::fsm::row::Alloc;
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::replay::clock::EntryRef;
use crate::types::Index;

/// A purge that left allocations behind.
struct Purge {
    at: EntryRef,
    by: Option<TokenOwner>,
    /// The allocations that had not ended, in words.
    survivors: String,
}

/// The allocations that survived a purge and have neither ended nor moved to a new job.
#[derive(Default)]
pub(super) struct Survivors(HashMap<Id, Arc<Purge>, RandomState>);

impl Survivors {
    /// Forgets the survivors that the entry ended or moved, and adds those of a job that it purged. Call this after
    /// [`Survivors::explain`], which needs the allocations that the entry moved.
    pub fn entry(&mut self, entry: &Replayed<'_>, at: &EntryRef, senders: &Senders<'_>) {
        if !self.0.is_empty() {
            for row in &entry.net.allocs {
                let still_survives = |alloc: &Arc<Alloc>| {
                    !alloc.is_client_terminal() && job_created(alloc) == row.before.and_then(|old| job_created(old))
                };
                if !row.after.is_some_and(still_survives) {
                    self.0.remove(row.key);
                }
            }
        }
        for job in entry.net.jobs.iter().filter(|row| row.after.is_none()).filter_map(|row| row.before) {
            let survives =
                |alloc: &&Arc<Alloc>| !alloc.is_client_terminal() && job_created(alloc) == Some(job.indexes.create);
            let allocs: Vec<&Arc<Alloc>> = entry.state.allocs_of(&job.key).filter(survives).collect();
            if !allocs.is_empty() {
                let by = senders.of(entry).flatten().cloned();
                let purge = Arc::new(Purge { at: at.clone(), by, survivors: alloc_names(&allocs) });
                self.0.extend(allocs.iter().map(|alloc| (alloc.id.clone(), purge.clone())));
            }
        }
    }

    /// Returns the cause if the entry moved enough allocations of a purged job to account for `missed`, the number of
    /// allocations that it failed to add to the counter.
    pub fn explain(
        &self,
        counter: &GroupCounter<'_>,
        missed: i64,
        entry: &Replayed<'_>,
        at: &EntryRef,
    ) -> Option<Cause> {
        let Some(Ok(Message::ApplyPlanResults(_))) = entry.message else { return None };
        let registered = entry.state.job(counter.job)?.indexes.create;
        let was_moved = |before: &Alloc, after: &Alloc| {
            job_created(before).is_some_and(|created| Index(0) < created && created < registered)
                && job_created(after) == Some(registered)
                && counter.fits(before)
        };
        let rows = entry.net.allocs.iter().filter_map(|row| row.before.zip(row.after));
        let moved: Vec<&Arc<Alloc>> =
            rows.filter(|(before, after)| was_moved(before, after)).map(|(before, _)| before).collect();
        if !(1..=moved.len() as i64).contains(&missed) {
            return None;
        }
        let index = at.index;
        let allocs = alloc_names(&moved);
        let name = counter.name;
        let reason = format!(
            "Nomad raises {name} only when it creates an allocation or its client status changes, so {name} stayed too \
             low."
        );
        let purge = moved.iter().filter_map(|alloc| self.0.get(&alloc.id)).min_by_key(|purge| purge.at.index);
        let Some(Purge { at: purged, by, survivors }) = purge.map(Arc::as_ref) else {
            // The purge is older than the replay, or a plan that was under way placed the allocation after it.
            let detail = format!(
                "Entry {index} moved {allocs} from a purged job to the new job with the same ID. Entry {registered} had \
                 registered the new job, whose summary began at zero. {reason}"
            );
            return Some(cause::of(Mechanism::SurvivedPurge, at, Some(counter.job), detail));
        };
        let detail = format!(
            "The {survivors} survived the purge of the job at entry {}. Entry {registered} registered the job again, and \
             the new summary began at zero. Entry {index} then moved {allocs} to the new job with an in-place update. \
             {reason} Since Nomad 1.7.3, 1.6.6 and 1.5.13, a purge deletes the job's allocations.",
            purged.index
        );
        let mut cause = cause::of(Mechanism::SurvivedPurge, purged, Some(counter.job), detail);
        if let Some(owner) = by {
            cause.sent_by(owner);
        }
        Some(cause)
    }
}

/// Adds a likely reason to the cause of a counter that a snapshot has too low by `missed`. A snapshot proves that
/// allocations survived a purge, but not that the counter was right apart from them, so the rule stays the same.
pub(super) fn suspect(counter: &GroupCounter<'_>, missed: i64, state: &State, base: &Cause) -> Option<Cause> {
    let registered = state.job(counter.job)?.indexes.create;
    // A reconcile would have counted the survivors. It also removes `children` from the summary of a job that is not a
    // parent, so a summary without that field has been reconciled.
    state.summary(counter.job)?.children?;
    // A survivor that has ended since can have lowered the counter at the expense of another allocation.
    let is_survivor = |alloc: &&Arc<Alloc>| {
        *alloc.task_group == *counter.group
            && alloc.indexes.create < registered
            && job_created(alloc) == Some(registered)
    };
    let survivors: Vec<&Arc<Alloc>> = state.allocs_of(counter.job).filter(is_survivor).collect();
    if !(1..=survivors.len() as i64).contains(&missed) {
        return None;
    }
    let detail = format!(
        "{} A likely reason is that {} survived a purge of the job. Entry {registered} registered the job again, and \
         Nomad does not add such survivors to the new summary.",
        base.detail,
        alloc_names(&survivors)
    );
    Some(cause::of(base.mechanism(), &base.at, Some(counter.job), detail))
}

/// Returns the CreateIndex of the job that the allocation belongs to.
fn job_created(alloc: &Alloc) -> Option<Index> {
    alloc.job.as_ref().map(|job| job.create_index)
}

/// Names allocations, as in `allocation 2fcbedf0` or `allocations 0b1c7e55, 2fcbedf0`.
fn alloc_names(allocs: &[&Arc<Alloc>]) -> String {
    const SHOWN: usize = 4;
    let mut ids: Vec<String> = allocs.iter().map(|alloc| short(&alloc.id)).collect();
    ids.sort();
    format!("allocation{} {}", if ids.len() == 1 { "" } else { "s" }, first_of(&ids, SHOWN))
}
