//! The rules that say what keeps a job from working, so that the gate has to wait.

use std::collections::BTreeMap;

use jiff::Timestamp;

use super::view::DeployView;
use crate::cluster::health::thresholds::RARE_CRASH;
use crate::doctor::gate::moment::{
    AllocFacts, AllocProgress, DeploymentProgress, GateProblem, GateTopic, JobShape, SchedulingProgress, TaskCrashes,
    TaskFacts, TaskSlot,
};
use crate::doctor::gate::state::GateWait;

impl DeployView<'_> {
    /// Returns what keeps the job from working now. The reasons that say the most come first.
    pub(super) fn obstacle(&self, crashes: &BTreeMap<TaskSlot, TaskCrashes>) -> Option<GateWait> {
        let awaits_checks = |alloc: &AllocFacts| alloc.progress == AllocProgress::Running && alloc.checks.is_unsound();
        Some(match self.deployment() {
            _ if self.moment.scheduling == SchedulingProgress::Blocked => GateWait::Room,
            Some(DeploymentProgress::Paused) => GateWait::Resumption,
            _ if self.has_alloc(AllocProgress::AwaitingTemplate) => GateWait::Template,
            _ if self.is_recovering(crashes) => GateWait::Recovery,
            Some(DeploymentProgress::AwaitingPromotion) => GateWait::Promotion,
            // The next moment will show the version that has cancelled a deployment.
            Some(DeploymentProgress::Running | DeploymentProgress::Cancelled) => GateWait::Deployment,
            _ if self.moment.scheduling == SchedulingProgress::Pending => GateWait::Scheduler,
            _ if self.has_alloc(AllocProgress::AwaitingReplacement) => GateWait::Replacement,
            _ if self.has_alloc(AllocProgress::Starting) => GateWait::Start,
            _ if self.older_allocs().any(|alloc| alloc.progress == AllocProgress::Stopping) => GateWait::Stop,
            _ if self.allocs().any(awaits_checks) => GateWait::Checks,
            _ if self.moment.lacks_allocs => GateWait::Allocations,
            _ if self.moment.problems.iter().any(|problem| self.waits_for_end_of(problem)) => GateWait::EndOfProblem,
            _ if self.may_crash_again() => GateWait::EarlierCrash,
            _ => self.wait_after_collected_crash(crashes)?,
        })
    }

    /// A task that crashed has recovered when it has run three times as long as before. A single crash after a long
    /// run needs no such proof.
    fn is_unsteady(&self, crashes: &TaskCrashes, running_since: Timestamp) -> bool {
        let is_rare = crashes.count == 1 && crashes.longest_run >= RARE_CRASH;
        !is_rare && self.moment.now.duration_since(running_since) < crashes.longest_run.saturating_mul(3)
    }

    /// Judges the allocations that replaced collected ones, unless the gate has `seen` a crash in their slot. A single
    /// reschedule does not show how long the task had run, so it cannot fail the deploy.
    fn wait_after_collected_crash(&self, seen: &BTreeMap<TaskSlot, TaskCrashes>) -> Option<GateWait> {
        let unseen = self.live_allocs().filter(|alloc| alloc.tasks.iter().all(|task| !seen.contains_key(&task.slot)));
        let counts = unseen.flat_map(|alloc| &alloc.tasks).filter_map(|task| {
            let crashes = self.since_deploy(task.collected_crashes)?;
            self.is_unsteady(&crashes, task.running_since?).then_some(crashes.count)
        });
        Some(if counts.max()? > 1 { GateWait::Recovery } else { GateWait::CollectedCrash })
    }

    fn is_recovering(&self, crashes: &BTreeMap<TaskSlot, TaskCrashes>) -> bool {
        let is_recovering = |alloc: &AllocFacts, task: &TaskFacts| {
            let Some(series) = crashes.get(&task.slot) else { return false };
            match task.running_since {
                Some(since) if alloc.progress.is_live() => self.is_unsteady(series, since),
                _ => matches!(alloc.progress, AllocProgress::Starting | AllocProgress::AwaitingReplacement),
            }
        };
        self.allocs().any(|alloc| alloc.tasks.iter().any(|task| is_recovering(alloc, task)))
    }

    /// A crash before the deploy cannot fail it. If there is time, the gate waits to see whether it comes again.
    fn may_crash_again(&self) -> bool {
        let time_to_repeat = |task: &TaskFacts| {
            let last = task.crashes.or(task.collected_crashes);
            let series =
                last.filter(|series| series.version >= self.deploy.version && series.last < self.deploy.time)?;
            series.longest_run.checked_sub(self.moment.now.duration_since(task.running_since?))
        };
        let mut times = self.live_allocs().flat_map(|alloc| &alloc.tasks).filter_map(time_to_repeat);
        times.any(|time| time.is_positive() && time < self.clock.limit - self.clock.elapsed)
    }

    fn waits_for_end_of(&self, problem: &GateProblem) -> bool {
        match (problem.topic, self.moment.shape) {
            (GateTopic::OlderRuns, _) => false,
            // The allocations of a parent's runs are not among the facts.
            (_, JobShape::Parent { .. }) | (GateTopic::Shortfall, _) => true,
            (GateTopic::Allocations, _) => false,
            _ => problem.is_error && problem.since >= self.deploy.index,
        }
    }
}
