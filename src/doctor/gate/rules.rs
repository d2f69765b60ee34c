//! The rules of the gate. Only what has happened since the deploy counts against it, and the gate waits as long as the
//! job can still recover.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};

use super::moment::*;
use super::submission::{JobSubmission, SubmissionReceipt};
use super::symptoms::SeenSymptoms;
use crate::cluster::health::thresholds::{CLOCK_TOLERANCE, FRESH_DEPLOY, GATE_WATCH, RARE_CRASH, TIME_TO_PASS_CHECKS};
use crate::cluster::health::traces::GroupPast;
use crate::fsm::id::Id;
use crate::types::Index;

/// Both times count from the start of the gate.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GateClock {
    pub elapsed: SignedDuration,
    pub limit: SignedDuration,
}

/// What the gate remembers from one moment to the next.
#[derive(Clone, Debug, Default)]
pub(crate) struct GateMemory {
    /// Without a receipt, the deploy is the newest submission at the first moment.
    receipt: Option<SubmissionReceipt>,
    deploy: Option<JobSubmission>,
    /// The newest version that counts as part of the deploy.
    judged_through: u64,
    /// The crashes since the deploy. A client reports only the last ten events of a task.
    crashes: BTreeMap<TaskSlot, TaskCrashes>,
    checks: BTreeMap<Id, RememberedChecks>,
    /// The allocations whose checks have been read.
    answered: BTreeSet<Id>,
    /// How many failures in each group's totals are known not to count against the deploy.
    harmless_failures: BTreeMap<String, i64>,
    watch: Option<SteadyWatch>,
    /// The last moment showed a failure that the next one must confirm.
    suspicion: Option<GateFailure>,
    pub(super) symptoms: SeenSymptoms,
    /// What the last moment without a failure waited for.
    pub(super) last_wait: Option<GateWait>,
}

impl GateMemory {
    pub(crate) fn new(receipt: Option<SubmissionReceipt>) -> Self {
        GateMemory { receipt, ..GateMemory::default() }
    }

    /// A scaling is part of the deploy. So is an update of a job that already works, unless a receipt names the deploy.
    fn note_versions(&mut self, moment: &DeployMoment, deploy: JobSubmission) {
        let takes_updates =
            self.receipt.is_none() && self.watch.is_some() && self.last_wait != Some(GateWait::EndOfBatch);
        let known = self.judged_through.max(deploy.version);
        let taken = moment.versions_after(known).take_while(|own| match own.origin {
            VersionOrigin::Scaling => true,
            VersionOrigin::Update => takes_updates,
            VersionOrigin::Rollback => false,
        });
        self.judged_through = taken.last().map_or(known, |own| own.number);
    }
}

/// The results that count for an allocation while its checks cannot be read, or while it is between two runs.
#[derive(Clone, Copy, Debug)]
struct RememberedChecks {
    facts: CheckFacts,
    /// When they first failed between two runs, unless they have passed since.
    failing_since: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug)]
struct SteadyWatch {
    /// The clock at the last moment of the watch.
    last_moment: SignedDuration,
    length: SignedDuration,
    last_placed: Index,
    last_interrupted: Option<Timestamp>,
    is_repeated: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GateState {
    Waiting(GateWait),
    /// Nothing is left to wait for, but a task can crash soon after its start.
    Watching {
        is_repeated: bool,
    },
    /// The rows of one moment are read one after another, so only the next moment can confirm the failure that they show.
    Confirming,
    Passed(GateCaveats),
    Failed(GateFailure),
    /// The job runs, but nothing shows whether it passes its health checks.
    Unknown(CheckFacts),
    /// Nothing that is left has failed, but a failed deploy would leave the same traces after a garbage collection.
    Ambiguous,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GateWait {
    Room,
    Resumption,
    Promotion,
    Template,
    Recovery,
    EarlierCrash,
    CollectedCrash,
    Deployment,
    Scheduler,
    Replacement,
    Start,
    Stop,
    Checks,
    CheckResults,
    Client,
    UnlistedCheck,
    Allocations,
    EndOfProblem,
    EndOfBatch,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GateFailure {
    Stopped,
    WithoutCount,
    Replaced,
    /// The receipt fits no version of the job.
    UnknownSubmission,
    /// This version has taken the place of the deploy.
    Superseded(u64),
    Deployment {
        version: u64,
        progress: DeploymentProgress,
    },
    /// The deployment failed before the file was submitted again, and Nomad does not resume it.
    NotResumed,
    /// The file was submitted again after a failed deployment, and the results of its checks cannot be read.
    UncheckedRetry,
    GivenUp,
    Batch,
    Runs,
    RunsNowhere,
    GroupNotDeployed,
    Unsteady,
    OutOfTime(GateWait),
}

/// What somebody should know of a deploy that has passed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct GateCaveats {
    pub is_untried: bool,
    pub is_unfinished: bool,
    pub outdated_allocs: usize,
    pub has_unread_checks: bool,
    pub has_unknown_nodes: bool,
    pub successor: Option<LaterVersion>,
}

/// The version that has passed in place of the deploy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LaterVersion {
    Scaled(u64),
    Updated(u64),
}

pub(crate) struct GateStep {
    pub state: GateState,
    pub deploy: JobSubmission,
    pub memory: GateMemory,
}

pub(crate) fn judge(moment: &DeployMoment, mut memory: GateMemory, clock: GateClock) -> GateStep {
    let found = match (memory.deploy, &memory.receipt) {
        (Some(deploy), _) => Some(deploy),
        (None, Some(receipt)) => moment.submission_with(receipt),
        (None, None) => Some(moment.newest_submission()),
    };
    let Some(deploy) = found else {
        let state = GateState::Failed(GateFailure::UnknownSubmission);
        return GateStep { state, deploy: moment.newest_submission(), memory };
    };
    memory.deploy = Some(deploy);
    memory.note_versions(moment, deploy);
    let view = DeployView { moment, deploy, judged_through: memory.judged_through, clock };
    let judged: Vec<_> = moment.allocs.iter().filter(|alloc| view.is_judged(alloc.version)).collect();
    memory.symptoms.note(&judged, deploy.time);
    view.note_crashes(&mut memory.crashes);
    view.note_checks(&mut memory.checks);
    view.note_answers(&mut memory.answered);
    view.note_harmless_failures(&mut memory.harmless_failures);
    let suspicion = memory.suspicion.take();
    let watch = memory.watch.take();
    let state = if let Some(failure) = view.certain_failure() {
        GateState::Failed(failure)
    } else if let Some(failure) = view.apparent_failure() {
        memory.suspicion = Some(failure);
        if suspicion == Some(failure) || view.is_late() { GateState::Failed(failure) } else { GateState::Confirming }
    } else if view.has_finished() {
        view.pass(GateCaveats { successor: view.successor(), ..GateCaveats::default() }, &memory)
    } else if let Some(wait) = view.obstacle(&memory.crashes) {
        view.wait_for(wait)
    } else {
        let watch = *memory.watch.insert(view.continue_watch(watch));
        let has_to_end = moment.shape == JobShape::UnfinishedBatch && !(view.is_late() && memory.crashes.is_empty());
        match watch.length {
            _ if has_to_end => view.wait_for(GateWait::EndOfBatch),
            SignedDuration::ZERO if watch.is_repeated && view.is_late() => GateState::Failed(GateFailure::Unsteady),
            length if length < GATE_WATCH => GateState::Watching { is_repeated: watch.is_repeated },
            _ => view.end_of_watch(&memory),
        }
    };
    match state {
        GateState::Waiting(wait) => memory.last_wait = Some(wait),
        GateState::Watching { .. } => memory.last_wait = None,
        _ => {}
    }
    GateStep { state, deploy, memory }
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
        (has_failed(&next) || !has_failed(self)).then_some(next)
    }
}

/// A moment, as it relates to the deploy.
struct DeployView<'m> {
    moment: &'m DeployMoment,
    deploy: JobSubmission,
    judged_through: u64,
    clock: GateClock,
}

impl DeployView<'_> {
    fn is_late(&self) -> bool {
        self.clock.elapsed >= self.clock.limit
    }

    fn is_judged(&self, version: u64) -> bool {
        (self.deploy.version..=self.judged_through).contains(&version)
    }

    fn successor(&self) -> Option<LaterVersion> {
        let current = self.moment.version;
        if self.moment.versions_after(self.deploy.version).any(|own| own.origin != VersionOrigin::Scaling) {
            return Some(LaterVersion::Updated(current));
        }
        (current > self.deploy.version).then_some(LaterVersion::Scaled(current))
    }

    fn wait_for(&self, wait: GateWait) -> GateState {
        match wait {
            _ if !self.is_late() => GateState::Waiting(wait),
            GateWait::CollectedCrash => GateState::Ambiguous,
            GateWait::Client => GateState::Unknown(CheckFacts::Unread),
            _ => GateState::Failed(GateFailure::OutOfTime(wait)),
        }
    }

    fn has_finished(&self) -> bool {
        matches!(self.moment.shape, JobShape::SucceededBatch | JobShape::CollectedBatch)
            && self.moment.scheduling == SchedulingProgress::Done
    }

    fn has_group(&self, past: &GroupPast) -> bool {
        self.moment.groups.iter().any(|group| group.past == *past)
    }

    /// Returns true if the deploy is the submission of an unchanged file.
    fn is_resubmission(&self) -> bool {
        self.moment.versions.last().is_some_and(|current| current.index < self.deploy.index)
    }

    /// Every pass goes through here, because the rows that are left prove a success only if none that matters is gone.
    fn pass(&self, caveats: GateCaveats, memory: &GateMemory) -> GateState {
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

    /// Returns the allocations of the current version.
    fn allocs(&self) -> impl Iterator<Item = &AllocFacts> {
        self.moment.allocs.iter().filter(|alloc| alloc.version >= self.moment.version)
    }

    fn has_alloc(&self, progress: AllocProgress) -> bool {
        self.allocs().any(|alloc| alloc.progress == progress)
    }

    fn live_allocs(&self) -> impl Iterator<Item = &AllocFacts> {
        self.allocs().filter(|alloc| alloc.progress.is_live())
    }

    fn older_allocs(&self) -> impl Iterator<Item = &AllocFacts> {
        self.moment.allocs.iter().filter(|alloc| alloc.version < self.moment.version)
    }

    fn outdated_allocs(&self) -> usize {
        self.older_allocs().filter(|alloc| alloc.progress.is_live()).count()
    }

    /// Returns the progress of the last deployment of the current version.
    fn deployment(&self) -> Option<DeploymentProgress> {
        let own = self.moment.deployments.iter().filter(|own| own.version == self.moment.version);
        own.max_by_key(|own| own.changed).map(|own| own.progress)
    }

    /// A deployment that has failed since the deploy is a certain failure, so this one failed before it.
    fn is_retry(&self) -> bool {
        self.deployment().is_some_and(DeploymentProgress::is_failure)
    }

    /// Returns as much of a series of crashes as counts against the deploy.
    fn since_deploy(&self, crashes: Option<TaskCrashes>) -> Option<TaskCrashes> {
        let crashes =
            crashes.filter(|series| series.version >= self.deploy.version && series.last >= self.deploy.time)?;
        Some(TaskCrashes {
            longest_run: crashes.longest_run.min(crashes.last.duration_since(self.deploy.time)),
            ..crashes
        })
    }

    fn note_answers(&self, answered: &mut BTreeSet<Id>) {
        let read = self.allocs().filter(|alloc| alloc.progress == AllocProgress::Running && !alloc.checks.is_unknown());
        answered.extend(read.map(|alloc| alloc.id.clone()));
    }

    /// A later collection can remove the rows that show a failure to be old or repaired.
    fn note_harmless_failures(&self, known: &mut BTreeMap<String, i64>) {
        // Only its evaluation shows the time of the deploy, and a new job has no older failures.
        let is_fresh = self.moment.requests.iter().any(|request| request.index == self.deploy.index)
            && self.deploy.index > self.deploy.job_created
            && self.moment.now.duration_since(self.deploy.time) <= FRESH_DEPLOY;
        for group in &self.moment.groups {
            if group.past == GroupPast::Shown || (is_fresh && !known.contains_key(&group.name)) {
                known.insert(group.name.clone(), group.earlier_failures);
            }
        }
    }

    fn note_crashes(&self, known: &mut BTreeMap<TaskSlot, TaskCrashes>) {
        for task in self.moment.allocs.iter().flat_map(|alloc| &alloc.tasks) {
            let Some(crashes) = self.since_deploy(task.crashes) else { continue };
            let earlier = known.entry(task.slot.clone()).or_insert(crashes);
            let is_another = crashes.last.duration_since(earlier.last).abs() > CLOCK_TOLERANCE;
            *earlier = TaskCrashes {
                count: earlier.count.max(crashes.count).max(if is_another { 2 } else { 1 }),
                last: earlier.last.max(crashes.last),
                longest_run: earlier.longest_run.max(crashes.longest_run),
                ..crashes
            };
        }
    }

    fn note_checks(&self, known: &mut BTreeMap<Id, RememberedChecks>) {
        // A check may fail while its task starts, and the deployment judges that time.
        let is_deployed = self
            .deployment()
            .is_none_or(|progress| progress == DeploymentProgress::Successful || progress.is_failure());
        for alloc in self.allocs().filter(|alloc| is_deployed || alloc.checks == CheckFacts::Fine) {
            let own =
                known.entry(alloc.id.clone()).or_insert(RememberedChecks { facts: alloc.checks, failing_since: None });
            match (alloc.progress, alloc.checks) {
                (_, facts) if facts.is_unknown() && own.facts == CheckFacts::Failing => {}
                (_, CheckFacts::Unread) if own.facts == CheckFacts::Unlisted => {}
                (AllocProgress::Running, facts) => *own = RememberedChecks { facts, failing_since: None },
                (AllocProgress::BetweenRuns, CheckFacts::Failing) => {
                    let since = *own.failing_since.get_or_insert(self.moment.now);
                    if self.moment.now.duration_since(since) >= TIME_TO_PASS_CHECKS {
                        own.facts = CheckFacts::Failing;
                    }
                }
                _ => {}
            }
        }
    }

    /// One row is enough to show each of these failures.
    fn certain_failure(&self) -> Option<GateFailure> {
        let ended = self.moment.deployments.iter().filter(|own| {
            // A deployment is cancelled by a stop or by a newer version, and those decide.
            own.changed >= self.deploy.index && self.is_judged(own.version) && own.progress.is_failure()
        });
        Some(match (self.moment.shape, ended.min_by_key(|own| own.changed)) {
            (JobShape::Stopped, _) => GateFailure::Stopped,
            _ if self.moment.job_created != self.deploy.job_created => GateFailure::Replaced,
            (_, Some(&DeploymentFacts { version, progress, .. })) => GateFailure::Deployment { version, progress },
            (JobShape::WithoutCount, _) => GateFailure::WithoutCount,
            _ => match self.moment.versions_after(self.judged_through).next()? {
                next if next.origin == VersionOrigin::Rollback => {
                    GateFailure::Deployment { version: next.number - 1, progress: DeploymentProgress::RolledBack }
                }
                next => GateFailure::Superseded(next.number),
            },
        })
    }

    /// Returns the reason why the job cannot recover.
    fn apparent_failure(&self) -> Option<GateFailure> {
        let moment = self.moment;
        let is_given_up = |alloc: &AllocFacts| {
            alloc.progress == AllocProgress::GivenUp && (alloc.changed >= self.deploy.index || moment.lacks_allocs)
        };
        let stays_short = moment.lacks_allocs && !self.has_alloc(AllocProgress::AwaitingReplacement);
        Some(match moment.shape {
            _ if moment.scheduling == SchedulingProgress::Pending => return None,
            JobShape::FailedBatch => GateFailure::Batch,
            _ if moment.groups.iter().any(|group| matches!(group.past, GroupPast::Failed(_))) => GateFailure::GivenUp,
            JobShape::SucceededBatch | JobShape::CollectedBatch => return None,
            _ if self.is_retry() && (self.outdated_allocs() > 0 || moment.has_manual_health || stays_short) => {
                GateFailure::NotResumed
            }
            _ if self.allocs().any(is_given_up) => GateFailure::GivenUp,
            _ if moment.problems.iter().any(|own| own.topic == GateTopic::FailedRuns) => GateFailure::Runs,
            _ => return None,
        })
    }

    /// Returns what keeps the job from working now. The reasons that say the most come first.
    fn obstacle(&self, crashes: &BTreeMap<TaskSlot, TaskCrashes>) -> Option<GateWait> {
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
            _ if self.moment.problems.iter().any(|problem| self.counts(problem)) => GateWait::EndOfProblem,
            _ if self.may_crash_again() => GateWait::EarlierCrash,
            _ => self.wait_after_collected_crash(crashes)?,
        })
    }

    /// A task that crashed has recovered when it has run three times as long as before.
    fn is_unsteady(&self, crashes: &TaskCrashes, running_since: Timestamp) -> bool {
        let is_rare = crashes.count == 1 && crashes.longest_run >= RARE_CRASH;
        !is_rare && self.moment.now.duration_since(running_since) < crashes.longest_run.saturating_mul(3)
    }

    /// Judges the allocations in whose place the gate has seen no crash itself. A single reschedule does not show how
    /// long the task had run, so it cannot fail the deploy.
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
            let Some(own) = crashes.get(&task.slot) else { return false };
            match task.running_since {
                Some(since) if alloc.progress.is_live() => self.is_unsteady(own, since),
                _ => matches!(alloc.progress, AllocProgress::Starting | AllocProgress::AwaitingReplacement),
            }
        };
        self.allocs().any(|alloc| alloc.tasks.iter().any(|task| is_recovering(alloc, task)))
    }

    /// A crash before the deploy cannot fail it. If there is time, the gate waits to see whether it comes again.
    fn may_crash_again(&self) -> bool {
        let time_to_repeat = |task: &TaskFacts| {
            let last = task.crashes.or(task.collected_crashes);
            let own = last.filter(|own| own.version >= self.deploy.version && own.last < self.deploy.time)?;
            own.longest_run.checked_sub(self.moment.now.duration_since(task.running_since?))
        };
        let mut times = self.live_allocs().flat_map(|alloc| &alloc.tasks).filter_map(time_to_repeat);
        times.any(|time| time.is_positive() && time < self.clock.limit - self.clock.elapsed)
    }

    fn counts(&self, problem: &GateProblem) -> bool {
        match (problem.topic, self.moment.shape) {
            (GateTopic::OlderRuns, _) => false,
            // The allocations of a parent's runs are not among the facts.
            (_, JobShape::Parent { .. }) | (GateTopic::Shortfall, _) => true,
            (GateTopic::Allocations, _) => false,
            _ => problem.is_error && problem.since >= self.deploy.index,
        }
    }

    /// A placement or a restart begins the watch again.
    fn continue_watch(&self, earlier: Option<SteadyWatch>) -> SteadyWatch {
        let own = SteadyWatch {
            last_moment: self.clock.elapsed,
            length: SignedDuration::ZERO,
            last_placed: self.allocs().map(|alloc| alloc.placed).max().unwrap_or_default(),
            last_interrupted: self.allocs().flat_map(|alloc| &alloc.tasks).filter_map(|task| task.interrupted).max(),
            is_repeated: earlier.is_some(),
        };
        // The correction of a client's wrong clock differs a little from one report to the next.
        let is_interrupted = |earlier: &SteadyWatch| match (own.last_interrupted, earlier.last_interrupted) {
            (Some(now), Some(before)) => now.duration_since(before) > SignedDuration::from_secs(1),
            (now, _) => now.is_some(),
        };
        match earlier {
            Some(earlier) if own.last_placed <= earlier.last_placed && !is_interrupted(&earlier) => {
                // A time in which the cluster could not be read counts only in part.
                let length = earlier.length + (own.last_moment - earlier.last_moment).min(GATE_WATCH / 2);
                SteadyWatch { last_moment: own.last_moment, length, ..earlier }
            }
            _ => own,
        }
    }

    fn end_of_watch(&self, memory: &GateMemory) -> GateState {
        let checks_of = |alloc: &AllocFacts| memory.checks.get(&alloc.id).map_or(alloc.checks, |own| own.facts);
        let unread: Vec<_> = self.live_allocs().filter(|alloc| checks_of(alloc).is_unknown()).collect();
        let has_lost_deployment = self.has_group(&GroupPast::FailedDeployment);
        let has_gone_silent = |alloc: &AllocFacts| alloc.is_client_silent && memory.answered.contains(&alloc.id);
        // Garbage collection removes a deployment, but leaves its verdicts on the allocations.
        let is_vouched_for = |alloc: &AllocFacts| match self.deployment() {
            _ if checks_of(alloc) == CheckFacts::Unlisted => false,
            None => alloc.was_healthy && !has_lost_deployment,
            Some(progress) => progress == DeploymentProgress::Successful,
        };
        let outdated_allocs = self.outdated_allocs();
        let shape = self.moment.shape;
        match unread.iter().find(|alloc| !is_vouched_for(alloc)) {
            _ if self.live_allocs().next().is_none() && (shape == JobShape::LongRunning || outdated_allocs > 0) => {
                GateState::Failed(GateFailure::RunsNowhere)
            }
            _ if self.has_group(&GroupPast::NotDeployed) => GateState::Failed(GateFailure::GroupNotDeployed),
            _ if has_lost_deployment && (outdated_allocs > 0 || self.moment.has_manual_health) => {
                GateState::Failed(GateFailure::Deployment {
                    version: self.moment.version,
                    progress: DeploymentProgress::Failed,
                })
            }
            _ if self.live_allocs().any(|alloc| checks_of(alloc).is_unsound()) => self.wait_for(GateWait::Checks),
            None if self.live_allocs().any(has_gone_silent) => self.wait_for(GateWait::Client),
            Some(alloc) if checks_of(alloc) == CheckFacts::Unread && !self.is_late() => {
                GateState::Waiting(GateWait::CheckResults)
            }
            Some(alloc) if checks_of(alloc) == CheckFacts::Unlisted && !self.is_late() => {
                GateState::Waiting(GateWait::UnlistedCheck)
            }
            Some(_) if self.is_retry() => GateState::Failed(GateFailure::UncheckedRetry),
            Some(alloc) => GateState::Unknown(checks_of(alloc)),
            None => {
                let caveats = GateCaveats {
                    is_untried: shape == JobShape::Parent { is_untried: true },
                    is_unfinished: shape == JobShape::UnfinishedBatch,
                    outdated_allocs,
                    has_unread_checks: !unread.is_empty(),
                    has_unknown_nodes: self.moment.has_unknown_nodes,
                    successor: self.successor(),
                };
                self.pass(caveats, memory)
            }
        }
    }
}

impl AllocProgress {
    fn is_live(self) -> bool {
        use AllocProgress::{AwaitingTemplate, BetweenRuns, Running, Starting};
        matches!(self, Starting | AwaitingTemplate | Running | BetweenRuns)
    }
}

impl CheckFacts {
    fn is_unknown(self) -> bool {
        matches!(self, CheckFacts::Unread | CheckFacts::Unreadable | CheckFacts::Unlisted)
    }

    /// Returns true if the results were read, and a check does not pass.
    pub(super) fn is_unsound(self) -> bool {
        matches!(self, CheckFacts::Pending | CheckFacts::Failing)
    }
}

impl DeploymentProgress {
    fn is_failure(self) -> bool {
        matches!(self, DeploymentProgress::Failed | DeploymentProgress::RolledBack)
    }
}
