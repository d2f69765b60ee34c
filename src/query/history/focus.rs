//! Chooses the allocation or evaluation that best explains the present state of a job.

use std::collections::BTreeMap;

use crate::cluster::model::replacements::has_replacement;
use crate::cluster::model::statuses::{ClientStatus, EvalStatus, HasAllocStatus, HasJobType, HasStatus, TaskStatus};
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Job};
use crate::fsm::state::State;
use crate::rows::{LogBodies, Row, StateRow};
use crate::types::{Index, JobKey};

pub struct JobFocus {
    pub id: Id,
    /// What the object is to the job, such as "its latest allocation".
    pub role: &'static str,
}

/// How much an allocation says about its job now, in ascending order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Relevance {
    Stopped,
    /// The allocation finished its work, or it failed and has been replaced or told to stop since.
    EndedByItself,
    Live,
    Restarted,
    FailedWithoutReplacement,
}

impl JobFocus {
    /// Returns `None` if the job is gone, or has neither an allocation nor a blocked evaluation.
    pub fn of(key: &JobKey, state: &State, bodies: &LogBodies<'_>) -> Option<Self> {
        let job = state.job(key)?;
        if let Some(blocked) = state.evals_of(key).find(|eval| eval.status() == EvalStatus::Blocked) {
            // Prefer the earlier evaluation that failed to place the job, because a request began that one.
            let earlier = state
                .evals_of(key)
                .filter(|eval| eval.status() == EvalStatus::Complete && eval.indexes.create < blocked.indexes.create);
            let eval = earlier.max_by_key(|eval| (eval.indexes.create, &eval.id)).unwrap_or(blocked);
            return Some(JobFocus { id: eval.id.clone(), role: "the evaluation that could not place it" });
        }
        let candidates: Vec<_> = state
            .allocs_of(key)
            .map(|alloc| {
                // If the row cannot be read, the statuses alone decide.
                Candidate::new(alloc, &StateRow::Alloc(alloc.clone()).build(bodies).unwrap_or(Row::Null), job)
            })
            .collect();
        let mut last_placed = BTreeMap::new();
        for Candidate { alloc, slot, .. } in &candidates {
            let last = last_placed.entry(slot).or_insert(alloc.indexes.create);
            *last = alloc.indexes.create.max(*last);
        }
        let ranked = candidates
            .iter()
            .map(|candidate| (candidate.relevance(job, last_placed[&candidate.slot], state), candidate.alloc));
        let (relevance, alloc) = ranked
            .max_by_key(|&(relevance, alloc)| (relevance, alloc.indexes.modify, alloc.indexes.create, &alloc.id))?;
        let role = match relevance {
            Relevance::Restarted => "its latest allocation with a restarted task",
            _ if alloc.client_status() == ClientStatus::Failed => "its latest failed allocation",
            _ if !alloc.is_terminal() => "its latest live allocation",
            _ if !alloc.is_server_terminal() => "its latest finished allocation",
            _ => "its latest allocation",
        };
        Some(JobFocus { id: alloc.id.clone(), role })
    }
}

/// What an allocation has in common with its replacement.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct AllocSlot<'s> {
    name: String,
    /// The allocations of a system job share their name, so their nodes tell them apart.
    node: Option<&'s Id>,
}

struct Candidate<'s> {
    alloc: &'s Alloc,
    slot: AllocSlot<'s>,
    has_restarted: bool,
}

impl<'s> Candidate<'s> {
    fn new(alloc: &'s Alloc, row: &Row, job: &Job) -> Self {
        let node = job.job_type().is_on_every_node().then_some(&alloc.node_id);
        let mut tasks = row.get("TaskStates").into_iter().flat_map(Row::fields);
        let has_restarted = tasks
            .any(|(_, task)| task.int("Restarts") > 0 && TaskStatus::named(task.text("State")) != TaskStatus::Dead);
        Candidate { alloc, slot: AllocSlot { name: row.text("Name").to_owned(), node }, has_restarted }
    }

    /// `last_placed` is the entry that created the newest allocation in the same slot.
    fn relevance(&self, job: &Job, last_placed: Index, state: &State) -> Relevance {
        let alloc = self.alloc;
        if !alloc.is_terminal() {
            return if self.has_restarted { Relevance::Restarted } else { Relevance::Live };
        }
        // Nomad does not link every replacement to the allocation that it replaces.
        let is_replaced = has_replacement(alloc, |id| state.alloc(id))
            || (last_placed > alloc.indexes.create && last_placed >= alloc.indexes.modify);
        let is_wanted = !job.stop && !alloc.is_server_terminal();
        match alloc.client_status() {
            ClientStatus::Failed if is_wanted && !is_replaced => Relevance::FailedWithoutReplacement,
            ClientStatus::Failed => Relevance::EndedByItself,
            ClientStatus::Complete if is_wanted && !is_replaced => Relevance::EndedByItself,
            _ => Relevance::Stopped,
        }
    }
}
