//! Extracts *witnesses* from entries. A server writes an entry from its state, so the entry can confirm or contradict
//! what a replay has made of the earlier ones.

use crate::entry::RaftCommand;
use crate::entry::body::eval::EvalBody;
use crate::entry::body::job::JobBody;
use crate::entry::message::Message;
use crate::entry::message_type::numbers;
use crate::entry::writer::enforces_index;
use crate::fsm::id::Id;
use crate::fsm::state::State;
use crate::types::{Index, JobKey};

/// What an entry says about the state before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::replay) enum Testimony {
    Silent,
    Confirms,
    /// The state lacks a row that the entry names. That is normal shortly after a purge.
    Misses,
    Contradicts,
}

/// Returns true if an entry is worth a replay up to it. Evaluations count with the registration that they follow.
pub(super) fn can_testify(command: RaftCommand<'_>) -> bool {
    matches!(command.kind, numbers::PLAN | numbers::CLIENT_UPDATE | numbers::SCALING_EVENT) || enforces_index(command)
}

/// Checks a state against what an entry says about one row.
pub(in crate::replay) type Witness<'w> = &'w dyn Fn(&State) -> Testimony;

/// Passes the callback each statement that the message makes about a row. Rows are checked separately, so a row that
/// fits every version cannot hide a row that fits only some.
pub(in crate::replay) fn witnesses(message: &Message<'_>, mut check: impl FnMut(Witness<'_>)) {
    match message {
        Message::ApplyPlanResults(plan) => {
            // A scheduler waits for a state that includes its evaluation.
            let seen = |state: &State| state.eval(&Id::new(&plan.eval_id)).map_or(Index(0), |eval| eval.indexes.create);
            if let Some(job) = &plan.job {
                check(&|state| check_job_copy(job, seen(state), state));
            }
        }
        // A scaling carries the stored job.
        Message::JobRegister(request) if request.enforce_index && request.eval.is_none() => {
            if let Some(job) = &request.job {
                check(&|state| check_job_copy(job, Index(0), state));
            }
        }
        Message::EvalUpdate(request) => {
            for eval in &request.evals {
                check(&|state| check_eval(eval, state));
            }
        }
        Message::AllocClientUpdate(request) => {
            for alloc in &request.allocs {
                check(&|state| check_client_report(&alloc.id, state));
            }
        }
        _ => {}
    }
}

/// Judges a copy of a job's row. The copy can be stale, but includes the entries up to `seen`.
fn check_job_copy(copy: &JobBody<'_>, seen: Index, state: &State) -> Testimony {
    let job = state.job(&JobKey::new(&*copy.namespace, &*copy.id));
    let Some(job) = job.filter(|job| job.indexes.create.0 == copy.create_index) else { return Testimony::Silent };
    let written = Index(copy.modify_index);
    if job.indexes.modify > written.max(seen) {
        Testimony::Silent
    } else if job.indexes.modify == written && job.version == copy.version && job.status.as_str() == copy.status {
        Testimony::Confirms
    } else {
        Testimony::Contradicts
    }
}

/// An evaluation names the registration that caused it, and a refused registration causes none.
fn check_eval(eval: &EvalBody<'_>, state: &State) -> Testimony {
    if !matches!(&*eval.triggered_by, "job-register" | "job-scaling") || eval.job_modify_index == 0 {
        return Testimony::Silent;
    }
    match state.job(&JobKey::new(&*eval.namespace, &*eval.job_id)) {
        None => Testimony::Misses,
        Some(job) if job.job_modify_index.0 == eval.job_modify_index => Testimony::Confirms,
        Some(job) if job.job_modify_index.0 < eval.job_modify_index => Testimony::Misses,
        Some(_) => Testimony::Silent,
    }
}

/// A client reports only allocations that a plan has created, but it keeps reporting them after their job is purged.
fn check_client_report(id: &str, state: &State) -> Testimony {
    let Some(alloc) = state.alloc(&Id::new(id)) else { return Testimony::Misses };
    match state.job(&alloc.job_key) {
        Some(job) if job.indexes.create < alloc.indexes.create => Testimony::Confirms,
        _ => Testimony::Silent,
    }
}
