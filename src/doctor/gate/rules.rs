//! Judges one moment of a deploy. Only what has happened since the deploy counts against it, and the gate waits as long
//! as the job can still recover.
//!
//! The first of these steps that applies decides the state:
//!
//! 1. The deploy has failed (`failures.rs`).
//! 2. A batch job has finished.
//! 3. Something keeps the job from working now (`waits.rs`).
//! 4. The gate watches the job for a while, and then gives its verdict (`watch.rs`).
//!
//! `memory.rs` carries facts from one moment to the next, and `view.rs` has the questions that all steps ask.

mod failures;
mod memory;
#[cfg(test)]
mod tests;
mod view;
mod waits;
mod watch;

use jiff::SignedDuration;

use super::moment::{CheckFacts, DeployMoment};
use super::state::{GateCaveats, GateFailure, GateState, GateWait};
use super::submission::JobSubmission;
pub(crate) use memory::GateMemory;
use view::DeployView;

/// Both times count from the start of the gate.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GateClock {
    pub elapsed: SignedDuration,
    pub limit: SignedDuration,
}

pub(crate) struct GateStep {
    pub state: GateState,
    pub deploy: JobSubmission,
    pub memory: GateMemory,
}

pub(crate) fn judge(moment: &DeployMoment, mut memory: GateMemory, clock: GateClock) -> GateStep {
    let Some(deploy) = memory.find_deploy(moment) else {
        let state = GateState::Failed(GateFailure::UnknownSubmission);
        return GateStep { state, deploy: moment.newest_submission(), memory };
    };
    memory.note_versions(moment, deploy);
    let view = DeployView { moment, deploy, judged_through: memory.judged_through, clock };
    memory.note_allocs(&view);
    let state = decide(&view, &mut memory);
    match state {
        GateState::Waiting(wait) => memory.last_wait = Some(wait),
        GateState::Watching { .. } => memory.last_wait = None,
        _ => {}
    }
    GateStep { state, deploy, memory }
}

fn decide(view: &DeployView<'_>, memory: &mut GateMemory) -> GateState {
    // A suspicion and a watch last only if this moment renews them.
    let suspicion = memory.suspicion.take();
    let watch = memory.watch.take();
    if let Some(failure) = view.certain_failure() {
        return GateState::Failed(failure);
    }
    if let Some(failure) = view.apparent_failure() {
        memory.suspicion = Some(failure);
        let is_confirmed = suspicion == Some(failure) || view.is_late();
        return if is_confirmed { GateState::Failed(failure) } else { GateState::Confirming };
    }
    if view.has_finished() {
        return view.pass(GateCaveats { successor: view.successor(), ..GateCaveats::default() }, memory);
    }
    if let Some(wait) = view.obstacle(&memory.crashes) {
        return view.wait_for(wait);
    }
    let watch = view.continue_watch(watch);
    memory.watch = Some(watch);
    view.judge_watch(watch, memory)
}

impl GateStep {
    /// Judges a fuller reading that follows a verdict. It returns `None` if the deploy has failed and that reading no
    /// longer shows it, because a fault that comes and goes could otherwise keep the gate from ending. It also returns
    /// `None` if that reading only lacks results of checks that the verdict had.
    pub(crate) fn judged_again(&self, moment: &DeployMoment, clock: GateClock) -> Option<GateStep> {
        let next = judge(moment, self.memory.clone(), clock);
        let has_failed = |step: &GateStep| matches!(step.state, GateState::Failed(_));
        let lacks_results = matches!(
            next.state,
            GateState::Waiting(GateWait::CheckResults)
                | GateState::Unknown(CheckFacts::Unread | CheckFacts::Unreadable)
                | GateState::Failed(GateFailure::UncheckedRetry)
        );
        if lacks_results && matches!(self.state, GateState::Passed(_)) {
            return None;
        }
        if has_failed(self) && !has_failed(&next) {
            return None;
        }
        Some(next)
    }
}
