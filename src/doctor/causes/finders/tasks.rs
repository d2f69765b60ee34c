//! Proposes what changed for a task between its last good run and its *issue*, which is a failure, a slow start or a
//! wait for a template. That can be its job, its node, or a variable or a service that it reads.
//!
//! A *trigger* is the drain or the update for which the allocation was started. It brings a fault to light, but need
//! not be to blame for it.

use std::rc::Rc;

use super::providers::RootSearch;
use super::{hosts, placement, services, storage, updates, variables};
use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::acts::tasks::TaskFailure;
use crate::cluster::health::Mark;
use crate::cluster::health::parent_runs::FailedRuns;
use crate::cluster::health::runs::RunOutcome;
use crate::cluster::health::tasks::TaskRun;
use crate::cluster::health::thresholds::{
    FIRST_ATTEMPT, RECENT_CHANGE, REPORT_DELAY, SOON_AFTER_DEPLOY, UNRELATED_FAILURES,
};
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus, HasJobType};
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::causes::hindsight;
use crate::doctor::cluster::acts::{ActChange, ChangedObject, KnownAct};
use crate::doctor::cluster::errors::{ClientError, FailureReason};
use crate::doctor::cluster::failures::FailingTask;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::types::Index;

/// An issue with one task, as far as it decides which acts bear on it.
pub struct TaskSymptom<'s> {
    pub group: &'s str,
    /// The name of the task. It is empty for a failed run whose task is unknown.
    pub task: &'s str,
    pub since: Mark,
    pub kind: IssueKind,
    /// The client's error message, parsed.
    pub error: Option<Rc<ClientError>>,
    /// The task's last run that did not fail.
    pub good: Option<TaskRun>,
    /// The restart by a template right after which the task failed.
    pub reloaded: Option<Mark>,
    /// The signal right after which the task failed.
    pub signalled: Option<Mark>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum IssueKind {
    /// The task could not be started, or a template waits for a value.
    Start,
    /// The start takes too long, as when a prestart task does not end.
    SlowStart,
    Crash,
    OutOfMemory,
    /// The client stopped the task, mostly because a health check failed.
    Killed,
    /// The task runs, but its allocation does not become healthy.
    Unhealthy,
}

impl IssueKind {
    fn of(issue: &TaskIssue) -> Self {
        match issue {
            TaskIssue::NotStarted { .. } | TaskIssue::WaitsForTemplate { .. } => IssueKind::Start,
            TaskIssue::Killed { .. } => IssueKind::Killed,
            TaskIssue::Exit { .. } | TaskIssue::NotRestored => IssueKind::Crash,
            TaskIssue::OutOfMemory => IssueKind::OutOfMemory,
        }
    }
}

impl<'s> TaskSymptom<'s> {
    fn new(group: &'s str, task: &'s str, since: Mark, kind: IssueKind) -> Self {
        TaskSymptom { group, task, since, kind, error: None, good: None, reloaded: None, signalled: None }
    }

    /// Returns true if the error comes from Vault, Consul or a registry, on which only the job itself has a bearing.
    fn is_external(&self) -> bool {
        self.error.as_ref().is_some_and(|error| error.kind.system().is_some())
    }

    /// Returns true if the symptom may follow from a change of something that the task reads, because the task has not
    /// started and worked since. `doubtful_since` is the entry of the oldest version that is not known to have worked.
    fn may_follow(&self, change: Mark, doubtful_since: Option<Index>) -> bool {
        if !self.since.is_after(change) {
            return false;
        }
        let is_after_version = doubtful_since.is_some_and(|version| change.index > version);
        match self.good {
            Some(TaskRun { started, lasted: Some(_), .. }) => change.is_after(started),
            // The length of the good run is unknown, so it may have ended long ago, and only a recent change counts.
            Some(good) => {
                is_after_version || (change.is_after(good.started) && self.since.is_within(RECENT_CHANGE, change))
            }
            None => is_after_version,
        }
    }

    /// Returns true if a template restarted the task right after this change.
    pub fn was_reloaded_by(&self, change: Mark) -> bool {
        self.reloaded.is_some_and(|at| at.is_after(change) && at.is_within(REPORT_DELAY, change))
    }
}

/// Proposes acts for a task that fails: the updates of its job, then the changes of its node and of what it reads, and
/// last the trigger.
pub fn of_failure<'e>(job: &CheckedJob<'e>, latest: FailingTask<'e>, search: &RootSearch) -> Vec<Candidate> {
    let failing = first_like(job, latest);
    let FailingTask { alloc, task, run } = failing;
    let symptom = TaskSymptom {
        error: failing.error(job.cluster),
        good: task.last_good_run(job.row.job_type()),
        reloaded: run.reloaded,
        signalled: run.signalled,
        ..TaskSymptom::new(&alloc.row.task_group, &task.name, run.first, IssueKind::of(&run.issue))
    };
    let updates::ProposedUpdates { mut candidates, doubtful_since } = updates::of_task(job, alloc, &symptom);
    hindsight::of_failure(job, failing, &mut candidates);
    candidates.extend(variables::denials(job, &symptom));
    if !symptom.is_external() {
        hosts::add_new_versions(job, alloc, &symptom, &mut candidates);
        if let Some(report) = hosts::broken_driver(job, failing, &symptom) {
            candidates.push(report);
        }
        for candidate in of_inputs(job, failing, &symptom, doubtful_since, search) {
            if !candidates.iter().any(|other| other.act.is_same(&candidate.act)) {
                candidates.push(candidate);
            }
        }
        if let Some(spec) = job.spec_of(alloc) {
            variables::note_unseen_writes(job, &spec, &symptom, &mut candidates);
        }
    }
    // A volume is mounted during the setup of a task.
    if matches!(&run.failure, TaskFailure::Start { step, .. } if step == "setup failure") {
        candidates.extend(storage::of_mounts(job, symptom.group, symptom.since));
    }
    if !run.follows_steady_run() {
        add_trigger(job, alloc, &symptom, &mut candidates);
    }
    candidates
}

/// Proposes the changes to what the task reads or receives.
fn of_inputs<'e>(
    job: &CheckedJob<'e>,
    failing: FailingTask<'e>,
    symptom: &TaskSymptom<'_>,
    doubtful_since: Option<Index>,
    search: &RootSearch,
) -> Vec<Candidate> {
    if symptom.error.as_ref().is_some_and(|error| error.kind.is_outside_fault()) {
        return Vec::new();
    }
    let spec = job.spec_of(failing.alloc);
    let is_suspect = |change: Mark| symptom.may_follow(change, doubtful_since);
    let property = spec.as_ref().and_then(|spec| hosts::changed_property(job, failing.alloc, spec, symptom));
    let mut candidates: Vec<_> = property.filter(|change| is_suspect(change.act.at())).into_iter().collect();
    // What a template renders cannot keep a driver from starting a task.
    if let Some(spec) = spec
        && !matches!(&failing.run.failure, TaskFailure::Start { step, .. } if step == "driver failure")
    {
        let ran_at_first = symptom.reloaded.is_some() && failing.run.first_lasted() >= FIRST_ATTEMPT;
        let writes = variables::of_task(job, &spec, symptom, is_suspect);
        candidates.extend(writes.into_iter().map(|write| write.with_if(ran_at_first, CauseEvidence::RanAtFirst)));
        candidates.extend(services::of_task(job, &spec, symptom, search));
    }
    if let Some(event) = signal_or_restart(job, symptom, &candidates) {
        candidates.push(event);
    }
    candidates
}

/// Proposes the signal before the failure. Without one, it proposes a restart by a template, if that has cleared a
/// provider and none of the `inputs` is a suspect.
fn signal_or_restart(job: &CheckedJob<'_>, symptom: &TaskSymptom<'_>, inputs: &[Candidate]) -> Option<Candidate> {
    let task = symptom.task.to_owned();
    let has_cleared = inputs.iter().any(|input| input.has(CauseEvidence::OwnEventNearer));
    let (at, change) = match symptom.signalled {
        Some(at) => (at, ActChange::Signalled { task }),
        None if has_cleared && !inputs.iter().any(Candidate::is_suspect) => {
            (symptom.reloaded?, ActChange::Reloaded { task })
        }
        None => return None,
    };
    let event = job.cluster.event(at, ChangedObject::Job(job.row.key.clone()), change);
    Some(Candidate::new(event, CauseEvidence::FailedSoonAfter))
}

/// Adds the drain or the version for which the allocation was started, if the issue began with that start.
fn add_trigger<'e>(
    job: &CheckedJob<'e>,
    mut alloc: CheckedAlloc<'e>,
    symptom: &TaskSymptom<'_>,
    candidates: &mut Vec<Candidate>,
) {
    let cluster = job.cluster;
    // Go back through the reschedules to the first allocation that failed.
    while let Some(previous) = cluster.alloc(&alloc.row.previous)
        && previous.row.client_status() == ClientStatus::Failed
        && previous.row.indexes.create < alloc.row.indexes.create
    {
        alloc = previous;
    }
    let placed = alloc.tracked.placed;
    let is_first_start = symptom.good.is_none_or(|good| good.placed < placed.index) && symptom.since.is_after(placed);
    if job.is_child() || !is_first_start || job.replaces_collected_failure(alloc) {
        return;
    }
    let previous = cluster.alloc(&alloc.row.previous);
    let mut trigger = eviction_before(job, alloc).map(Candidate::from);
    if trigger.is_none() && alloc.version() > 0 && previous.is_none_or(|previous| previous.version() < alloc.version())
    {
        let history = job.history();
        let version =
            history.current_at(placed.index).filter(|version| placed.is_within(SOON_AFTER_DEPLOY, version.at()));
        trigger = version.and_then(|version| Candidate::update(version, CauseEvidence::StartedAgain));
    }
    let Some(trigger) = trigger else { return };
    // A version that changed nothing of known relevance is innocent only if the error says what is wrong.
    let is_understood = symptom
        .error
        .as_ref()
        .is_some_and(|error| error.kind.is_outside_fault() || error.kind.reason == FailureReason::Waiting);
    if let Some(proposed) = candidates.iter_mut().find(|candidate| candidate.act.is_same(&trigger.act)) {
        proposed.add(CauseEvidence::StartedAgain);
    } else if is_understood
        || !matches!(trigger.act.what.change, ActChange::Updated { .. } | ActChange::Reverted { .. })
    {
        candidates.push(trigger.with(CauseEvidence::StartedAgain));
    }
}

/// Returns the same failure in the oldest version from which the task has not recovered, or else `failing` itself.
/// An update is innocent if the job failed in the same way before it.
fn first_like<'e>(job: &CheckedJob<'e>, failing: FailingTask<'e>) -> FailingTask<'e> {
    let name = &*failing.task.name;
    let allocs = job.all_allocs(&failing.alloc.row.task_group);
    let is_unrecovered = |other: &FailingTask<'e>| {
        let mut later = allocs.iter().filter(|alloc| alloc.row.indexes.create > other.run.first.index);
        let is_recent = failing.run.first.is_within(UNRELATED_FAILURES, other.run.latest);
        other.task.has_issue(job.cluster.now)
            && (is_recent || job.is_left_failed(other.alloc))
            && !later.any(|alloc| alloc.has_run_well(job, name, failing.run.first))
    };
    let older =
        allocs.iter().filter(|alloc| alloc.version() < failing.alloc.version()).flat_map(|alloc| alloc.failures());
    let alike = older.filter(|other| other.is_like(failing, job.cluster));
    alike.filter(is_unrecovered).min_by_key(|other| (other.alloc.version(), other.run.first.index)).unwrap_or(failing)
}

/// Proposes acts for the failure of the newest runs of a periodic or parameterized job.
pub fn of_runs(job: &CheckedJob<'_>, runs: &FailedRuns) -> Vec<Candidate> {
    let mut symptom = TaskSymptom::new(&runs.last.group, "", runs.since, IssueKind::Crash);
    if let RunOutcome::Failed(Some(failure)) = &runs.last.end.outcome {
        symptom.task = &failure.task;
        symptom.kind = IssueKind::of(&failure.issue);
        symptom.error = failure.issue.message().map(|message| job.cluster.error(message));
    }
    // The record of the runs has the error with the job's values hidden. The allocation has the whole error, in which
    // such a value can point to an update.
    let failing = job.cluster.alloc(&runs.last.end.alloc).and_then(|alloc| alloc.failures().next());
    if let Some(failing) = failing {
        symptom.error = failing.error(job.cluster);
    }
    let updates::ProposedUpdates { mut candidates, doubtful_since } =
        updates::of_run(job.cluster, &job.row.key, &symptom, runs.first_launch);
    let last_success = Some(job.tracked.runs().last_success).filter(|index| index.0 > 0);
    if !symptom.is_external()
        && let Some(spec) = job.spec()
    {
        let is_suspect = |write| symptom.may_follow(write, doubtful_since.or(last_success));
        candidates.extend(variables::of_task(job, spec, &symptom, is_suspect));
        candidates.extend(services::of_task(job, spec, &symptom, &RootSearch::default()));
        variables::note_unseen_writes(job, spec, &symptom, &mut candidates);
    }
    // The first run had a problem of its own while it was retried. Its candidates are kept, so that both have one
    // cause.
    if let Some(failing) = failing
        && let Some(run) = job.cluster.state.job(&runs.last.child)
        && runs.last.launch == runs.first_launch
    {
        let of_run = of_failure(&CheckedJob::new(job.cluster, run), failing, &RootSearch::default());
        candidates.retain(|candidate| of_run.iter().all(|other| !other.act.is_same(&candidate.act)));
        candidates.extend(of_run);
    }
    candidates
}

/// Proposes acts for an allocation that does not start, or does not become healthy, although none of its tasks fails.
pub fn of_delay<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>, since: Mark, search: &RootSearch) -> Vec<Candidate> {
    let group = &*alloc.row.task_group;
    let tasks = &alloc.tracked.tasks;
    if let Some(candidates) = of_template(job, alloc, search) {
        return candidates;
    }
    if let Some(previous) = job.cluster.alloc(&alloc.row.previous)
        && !previous.row.is_client_terminal()
        && !alloc.tracked.has_run
    {
        // The update stopped an allocation that does not end. Why it does not end is not in the log.
        let history = job.history();
        let update =
            history.current_at(alloc.row.indexes.create).filter(|version| previous.version() < version.number());
        return update.and_then(|version| Candidate::update(version, CauseEvidence::CameBefore)).into_iter().collect();
    }
    let pending = tasks.iter().find(|task| task.pending.is_some());
    let (Some(task), Some(spec)) = (pending.or(tasks.first()), job.spec_of(alloc)) else { return Vec::new() };
    let kind = if pending.is_some() { IssueKind::SlowStart } else { IssueKind::Unhealthy };
    let good = tasks.iter().filter_map(|task| task.good).max_by_key(|good| good.started.index);
    let symptom = TaskSymptom { good, ..TaskSymptom::new(group, &task.name, since, kind) };
    let mut candidates = updates::of_task(job, alloc, &symptom).candidates;
    hosts::add_new_versions(job, alloc, &symptom, &mut candidates);
    candidates.extend(services::of_task(job, &spec, &symptom, search));
    if kind == IssueKind::SlowStart && !alloc.tracked.has_run {
        candidates.extend(storage::of_mounts(job, group, since));
    }
    // A drain or a lost node does not make a start slow, but it explains why the group needed one.
    if kind == IssueKind::SlowStart
        && let Some(eviction) = eviction_before(job, alloc)
    {
        candidates.push(Candidate::new(eviction, CauseEvidence::StartedAgain));
    }
    candidates
}

/// Returns the drain or the lost node for which the allocation was placed. Nomad does not move a system job, so that
/// has none.
fn eviction_before<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> Option<KnownAct> {
    if job.is_on_every_node() {
        return None;
    }
    placement::eviction(job.cluster, job.cluster.alloc(&alloc.row.previous)?, alloc.tracked.placed.index)
}

/// Proposes acts for a template that lacks a value. It returns `None` if no template of the allocation waits.
pub fn of_template<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>, search: &RootSearch) -> Option<Vec<Candidate>> {
    let waits = alloc.tracked.tasks.iter().filter_map(|task| Some((task, task.waiting.as_deref()?)));
    let (task, wait) = waits.min_by_key(|(_, wait)| wait.since.index)?;
    let symptom = TaskSymptom {
        error: Some(job.cluster.error(wait.message.unredacted())),
        good: task.good,
        ..TaskSymptom::new(&alloc.row.task_group, &task.name, wait.since, IssueKind::Start)
    };
    let mut candidates = updates::of_task(job, alloc, &symptom).candidates;
    candidates.extend(variables::denials(job, &symptom));
    if let (Some(spec), Some(error)) = (job.spec_of(alloc), &symptom.error) {
        let outages = services::of_task(job, &spec, &symptom, search);
        candidates.extend(outages.into_iter().filter(|outage| services::is_awaited(outage, error)));
    }
    add_trigger(job, alloc, &symptom, &mut candidates);
    Some(candidates)
}
