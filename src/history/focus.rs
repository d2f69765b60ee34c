//! Chooses the allocation or evaluation that best explains the present state of a job.

use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Job};
use crate::fsm::state::State;
use crate::model::statuses::{ClientStatus, EvalStatus, HasAllocStatus, HasStatus};
use crate::types::JobKey;

pub struct JobFocus {
    pub id: Id,
    /// What the object is to the job, such as "its latest allocation".
    pub role: &'static str,
}

/// How much an allocation says about its job now, in ascending order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Relevance {
    Ended,
    /// It failed, and has been told to stop since.
    Failed,
    Live,
    FailedWithoutReplacement,
}

impl JobFocus {
    /// Returns `None` if the job is gone, or has neither an allocation nor a blocked evaluation.
    pub fn of(key: &JobKey, state: &State) -> Option<Self> {
        let job = state.job(key)?;
        if let Some(blocked) = state.evals_of(key).find(|eval| eval.status() == EvalStatus::Blocked) {
            // The evaluation that gave up is the one that a request began.
            let earlier = state
                .evals_of(key)
                .filter(|eval| eval.status() == EvalStatus::Complete && eval.indexes.create < blocked.indexes.create);
            let eval = earlier.max_by_key(|eval| (eval.indexes.create, &eval.id)).unwrap_or(blocked);
            return Some(JobFocus { id: eval.id.clone(), role: "the evaluation that could not place it" });
        }
        let ranked = state.allocs_of(key).map(|alloc| (relevance(alloc, job, state), alloc.indexes.modify, &alloc.id));
        let (relevance, _, id) = ranked.max()?;
        let role = match relevance {
            Relevance::Failed | Relevance::FailedWithoutReplacement => "its latest failed allocation",
            Relevance::Ended | Relevance::Live => "its latest allocation",
        };
        Some(JobFocus { id: id.clone(), role })
    }
}

fn relevance(alloc: &Alloc, job: &Job, state: &State) -> Relevance {
    if !alloc.is_terminal() {
        return Relevance::Live;
    }
    if alloc.client_status() != ClientStatus::Failed || job.stop || !alloc.next.is_empty() {
        return Relevance::Ended;
    }
    // Nomad does not link every replacement to the allocation that it replaces.
    let mut of_group = state.allocs_of(&job.key).filter(|other| other.task_group == alloc.task_group);
    if of_group.any(|other| other.indexes.create >= alloc.indexes.modify && other.id != alloc.id) {
        return Relevance::Ended;
    }
    if alloc.is_server_terminal() { Relevance::Failed } else { Relevance::FailedWithoutReplacement }
}
