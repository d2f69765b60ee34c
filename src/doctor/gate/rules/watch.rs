//! The last step of the gate. Once nothing is left to wait for, it watches the job for [`GATE_WATCH`], because a task can
//! crash soon after its start. It then gives its verdict.

use jiff::{SignedDuration, Timestamp};

use super::memory::GateMemory;
use super::view::DeployView;
use crate::cluster::health::thresholds::GATE_WATCH;
use crate::cluster::health::traces::GroupPast;
use crate::doctor::gate::moment::{AllocFacts, CheckFacts, DeploymentProgress, GroupFacts, JobShape};
use crate::doctor::gate::state::{GateCaveats, GateFailure, GateState, GateWait};
use crate::types::Index;

#[derive(Clone, Copy, Debug)]
pub(super) struct SteadyWatch {
    /// The clock at the last moment of the watch.
    last_moment: SignedDuration,
    length: SignedDuration,
    /// The entry that placed the newest allocation before the watch began.
    last_placed: Index,
    /// When a task had last failed or restarted before the watch began.
    last_interrupted: Option<Timestamp>,
    /// True if a placement or a restart has ended an earlier watch.
    is_repeated: bool,
}

impl DeployView<'_> {
    /// A placement or a restart begins the watch again.
    pub(super) fn continue_watch(&self, earlier: Option<SteadyWatch>) -> SteadyWatch {
        let fresh = SteadyWatch {
            last_moment: self.clock.elapsed,
            length: SignedDuration::ZERO,
            last_placed: self.allocs().map(|alloc| alloc.placed).max().unwrap_or_default(),
            last_interrupted: self.allocs().flat_map(|alloc| &alloc.tasks).filter_map(|task| task.interrupted).max(),
            is_repeated: earlier.is_some(),
        };
        // The correction of a client's wrong clock differs a little from one report to the next.
        let is_interrupted = |earlier: &SteadyWatch| match (fresh.last_interrupted, earlier.last_interrupted) {
            (Some(now), Some(before)) => now.duration_since(before) > SignedDuration::from_secs(1),
            (now, _) => now.is_some(),
        };
        match earlier {
            Some(earlier) if fresh.last_placed <= earlier.last_placed && !is_interrupted(&earlier) => {
                // A time in which the cluster could not be read counts only in part.
                let length = earlier.length + (fresh.last_moment - earlier.last_moment).min(GATE_WATCH / 2);
                SteadyWatch { last_moment: fresh.last_moment, length, ..earlier }
            }
            _ => fresh,
        }
    }

    pub(super) fn judge_watch(&self, watch: SteadyWatch, memory: &GateMemory) -> GateState {
        // A batch job that is still at work at the time limit can pass, unless it has crashed.
        let may_pass_unfinished = self.is_late() && memory.crashes.is_empty();
        if self.moment.shape == JobShape::UnfinishedBatch && !may_pass_unfinished {
            return self.wait_for(GateWait::EndOfBatch);
        }
        if watch.length.is_zero() && watch.is_repeated && self.is_late() {
            return GateState::Failed(GateFailure::Unsteady);
        }
        if watch.length < GATE_WATCH {
            return GateState::Watching { is_repeated: watch.is_repeated };
        }
        match self.missing_version() {
            Some(failure) => GateState::Failed(failure),
            None => self.judge_health_checks(memory),
        }
    }

    /// Returns the failure of a deploy whose version has not reached the job, or one of its groups.
    fn missing_version(&self) -> Option<GateFailure> {
        let moment = self.moment;
        let has_outdated_allocs = self.outdated_allocs() > 0;
        if self.live_allocs().next().is_none() && (moment.shape == JobShape::LongRunning || has_outdated_allocs) {
            return Some(GateFailure::RunsNowhere);
        }
        if self.has_group(&GroupPast::NotDeployed) {
            return Some(GateFailure::GroupNotDeployed);
        }
        if self.has_group(&GroupPast::FailedDeployment) && (has_outdated_allocs || moment.has_manual_health) {
            return Some(GateFailure::Deployment { version: moment.version, progress: DeploymentProgress::Failed });
        }
        None
    }

    fn judge_health_checks(&self, memory: &GateMemory) -> GateState {
        if self.live_allocs().any(|alloc| memory.checks_of(alloc).is_unsound()) {
            return self.wait_for(GateWait::Checks);
        }
        let unread: Vec<_> = self.live_allocs().filter(|alloc| memory.checks_of(alloc).is_unknown()).collect();
        if let Some(alloc) = unread.iter().find(|alloc| !self.has_passed_deployment(alloc, memory)) {
            return match memory.checks_of(alloc) {
                CheckFacts::Unread if !self.is_late() => GateState::Waiting(GateWait::CheckResults),
                CheckFacts::Unlisted if !self.is_late() => GateState::Waiting(GateWait::UnlistedCheck),
                _ if self.is_retry() => GateState::Failed(GateFailure::UncheckedRetry),
                checks => GateState::Unknown(checks),
            };
        }
        if self.live_allocs().any(|alloc| alloc.is_client_silent && memory.answered.contains(&alloc.id)) {
            return self.wait_for(GateWait::Client);
        }
        let shape = self.moment.shape;
        let caveats = GateCaveats {
            is_untried: shape == JobShape::Parent { is_untried: true },
            is_unfinished: shape == JobShape::UnfinishedBatch,
            outdated_allocs: self.outdated_allocs(),
            has_unread_checks: !unread.is_empty(),
            has_unknown_nodes: self.moment.has_unknown_nodes,
            successor: self.successor(),
        };
        self.pass(caveats, memory)
    }

    /// Returns true if a deployment has judged the health checks of an allocation whose results cannot be read.
    fn has_passed_deployment(&self, alloc: &AllocFacts, memory: &GateMemory) -> bool {
        if memory.checks_of(alloc) == CheckFacts::Unlisted {
            return false;
        }
        match self.deployment() {
            Some(progress) => progress == DeploymentProgress::Successful,
            // Garbage collection removes a deployment, but leaves its verdicts on the allocations.
            None => alloc.was_healthy && !self.has_group(&GroupPast::FailedDeployment),
        }
    }

    /// Every pass goes through here, because the rows that are left prove a success only if none that matters is gone.
    pub(super) fn pass(&self, caveats: GateCaveats, memory: &GateMemory) -> GateState {
        let is_ambiguous = |group: &GroupFacts| match group.past {
            GroupPast::Ambiguous => {
                memory.harmless_failures.get(&group.name).is_none_or(|harmless| group.earlier_failures > *harmless)
            }
            // Garbage collection also removes the evaluation that would show a retry.
            GroupPast::FailedDeployment => !self.is_resubmission(),
            _ => false,
        };
        if self.moment.shape == JobShape::CollectedBatch || self.moment.groups.iter().any(is_ambiguous) {
            return GateState::Ambiguous;
        }
        GateState::Passed(caveats)
    }
}
