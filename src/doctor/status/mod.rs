//! How a job, a node or a volume is doing, apart from its problems.
//!
//! A [`HealthStatus`] is a function of the record of health, and `derive.rs` computes it. The doctor notes it whenever
//! it changes, and a ledger stores these notes, so a log and its ledger give the same summary.

pub mod derive;
pub mod gaps;
pub mod stops;

use std::collections::BTreeSet;

use foldhash::HashMap;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::cluster::acts::Subject;
use crate::cluster::health::evals::StatusHold;
use crate::cluster::health::restart_history::RestartTrigger;
use crate::cluster::health::restores::{RevivedChildren, RevivedRun};
use crate::cluster::health::runs::{RunEnd, RunOutcome};
use crate::cluster::health::thresholds::UNRELATED_FAILURES;
use crate::cluster::health::timeline::{JobAvailability, StateSince, WorkingCount};
use crate::cluster::health::{HealthRecord, Mark};
use crate::doctor::checks::deployment_reverted::DeploymentReverted;
use crate::doctor::checks::support::schedule::WrittenSchedule;
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::view::{ChangeSource, ClusterView};
use crate::doctor::settings::DecidingSetting;
use crate::doctor::types::commands::NomadCommand;
use crate::doctor::types::name_list::NameList;
use crate::fsm::state::State;
use crate::types::Index;

/// How a job, a node or a volume is doing. Ledgers store this type and the types in it, so a new field needs a default.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum HealthStatus {
    /// Everything that a service or a system job wants works.
    Working(Box<Working>),
    /// A new version is being rolled out. It was submitted at the entry `submitted`.
    Deploying {
        version: u64,
        submitted: Index,
        #[serde(rename = "supply")]
        working_count: Option<WorkingCount>,
        /// The setting that makes the deployment slow.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        setting: Option<DecidingSetting>,
    },
    /// The job lacks allocations that it has only just asked for, and nothing has gone wrong with them.
    Starting(Option<WorkingCount>),
    /// The job lacks allocations because its tasks have exited with 0, and wait for their next run.
    BetweenRuns(Option<WorkingCount>),
    /// The job lacks allocations for another reason. A batch job waits for another attempt.
    Degraded {
        since: Mark,
        #[serde(rename = "supply")]
        working_count: Option<WorkingCount>,
    },
    /// A batch job is under way.
    Running {
        since: Mark,
        /// The restore that brought the job back after it had ended.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        revived: Option<Mark>,
    },
    /// A batch job has ended. The end is `None` if its allocations are gone.
    Ended(Option<Box<RunEnd>>),
    /// A batch job has ended without ever getting an allocation.
    NeverPlaced,
    /// A batch job looks unfinished only because of a restore, and nothing has happened to its allocations since.
    Revived(Box<RevivedRun>),
    /// The job is periodic or parameterized, and only its children run.
    Parent(Box<ParentStatus>),
    /// The job asks for no allocations, or the job or the node is gone.
    Idle(Box<Idle>),
    ReadyNode {
        since: Mark,
        /// True if the node was ready before the first state that was examined, and may have had other problems until
        /// then.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_backdated: bool,
    },
    UnreadyNode {
        status: String,
        /// True if the node is down, rather than starting.
        is_retired: bool,
    },
    /// A ledger of an older schema shows only that the object has had no problem since then.
    Unrecorded { since: Mark },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Working {
    pub since: Mark,
    /// When the tasks will have run long enough since they last failed, if they have failed.
    pub steady: Option<Mark>,
    #[serde(rename = "supply")]
    pub working_count: Option<WorkingCount>,
    /// The rollback that made the current version.
    pub rollback: Option<DeploymentReverted>,
    /// True if somebody has submitted the version that the rollback restored, so that it is the wanted one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_resubmitted: bool,
    pub restart: Option<LastRestart>,
    #[serde(default)]
    pub checks: WorkingChecks,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disconnected: Option<DisconnectedCopies>,
}

/// The allocations that Nomad has replaced, although they may still run on disconnected nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct DisconnectedCopies {
    pub count: usize,
    pub nodes: NameList,
    pub setting: Option<DecidingSetting>,
}

/// The health checks of a job whose tasks all run. A log does not hold their results, but a running cluster does.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum WorkingChecks {
    None,
    /// The command prints the results for one allocation.
    InNomad {
        command: NomadCommand,
        in_consul: bool,
    },
    InConsul,
    Passing,
    /// Every allocation works, but a check warns, or fails and is ignored by deployments.
    PartlyPassing,
    /// Some have no result yet, or fail in an allocation that still has time to become healthy.
    Starting,
    /// The cluster was asked, but some results could not be read.
    Unread,
    /// A ledger of schema 12 or older does not say whether the job has any.
    #[default]
    Unrecorded,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct LastRestart {
    pub task: String,
    pub alloc: String,
    /// Nomad's count for this task in this allocation.
    pub restarts: u64,
    pub trigger: RestartTrigger,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ParentStatus {
    pub since: Mark,
    pub live_runs: usize,
    /// The dispatched children that have a schedule of their own.
    pub schedules: NameList,
    pub has_succeeded: bool,
    /// The newest run that did not succeed.
    pub failed: Option<FailedChild>,
    /// The runs that had ended, and that a restore has brought back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revived: Option<RevivedChildren>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held: Option<HeldRun>,
    /// How many seconds after its time the last launch came, if it was late.
    pub late_by: Option<i64>,
    /// `None` if a run of the current version has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trial: Option<VersionTrial>,
    /// When a run last succeeded. A parameterized job has this only while no run is under way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_success: Option<Mark>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<WrittenSchedule>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_launch: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub no_launch: Option<NoLaunch>,
}

/// A run that has stopped or finished, and that Nomad still calls pending.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct HeldRun {
    pub id: String,
    pub hold: StatusHold,
}

/// Why a job with a `periodic` block has no next launch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum NoLaunch {
    Disabled,
    NeverDue,
    /// The job is parameterized too, and no dispatched child has its schedule.
    NotDispatched,
}

/// How far the current version of a parent is from its first finished run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum VersionTrial {
    NotLaunched,
    Launched,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct FailedChild {
    pub id: String,
    pub end: RunEnd,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Idle {
    pub reason: IdleReason,
    /// `None` if the entry that did it is unknown.
    pub act: Option<IdleAct>,
    /// How many allocations run on although they were told to stop.
    pub stopping: usize,
    /// How many children of a stopped parent have not ended.
    pub live_children: usize,
    /// How a batch job had ended before it was removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<Box<RunEnd>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<StatusHold>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct IdleAct {
    pub at: Mark,
    pub by: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum IdleReason {
    Stopped,
    RegisteredWithZero,
    ScaledToZero,
    /// The evidence shows that every count is 0, but not whether one has ever been higher.
    HasZero,
    /// An older ledger shows that one group was scaled to 0, but not the counts of the others.
    GroupScaledToZero,
    /// No ready and eligible node is known to fit a system job.
    WithoutNodes,
    Purged,
    Collected,
    /// The job was purged, collected or removed by a restore; the evidence does not show which.
    Gone,
}

/// The status that a job or a node has had since an entry.
pub(crate) struct StatusChange {
    pub at: Mark,
    pub object: Subject,
    pub status: HealthStatus,
    pub availability: Option<JobAvailability>,
    /// If the entry has corrected the past, these are the job's states from the first corrected moment on.
    pub correction: Vec<StateSince>,
}

/// Notes the status of jobs and nodes whenever it changes.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct StatusLog {
    /// The one object to follow; `None` for all.
    only: Option<CheckTarget>,
    /// The last status of each job and node that exists.
    #[serde(with = "crate::cluster::acts::pairs")]
    latest: HashMap<CheckTarget, (HealthStatus, Option<JobAvailability>)>,
    #[serde(skip)]
    pub changes: Vec<StatusChange>,
    /// True if the entries before the last snapshot were not seen.
    pub is_after_gap: bool,
}

impl HealthStatus {
    pub fn idle(reason: IdleReason, act: Option<IdleAct>) -> Self {
        HealthStatus::Idle(Box::new(Idle { reason, act, stopping: 0, live_children: 0, end: None, hold: None }))
    }

    pub fn is_idle(&self) -> bool {
        matches!(self, HealthStatus::Idle(_))
    }

    /// Returns true if somebody has stopped the job, purged it or scaled it to 0. Garbage collection does not count.
    pub fn is_taken_down(&self) -> bool {
        use IdleReason::{HasZero, Purged, ScaledToZero, Stopped};
        matches!(self, HealthStatus::Idle(idle) if matches!(idle.reason, Stopped | Purged | ScaledToZero | HasZero))
    }

    /// Says whether a job has health checks. Only the status of one whose tasks all run can show that.
    pub fn has_checks(&self) -> Option<bool> {
        let HealthStatus::Working(working) = self else { return None };
        (working.checks != WorkingChecks::Unrecorded).then_some(working.checks != WorkingChecks::None)
    }

    /// Returns the word for the column `condition` of a ledger.
    pub fn name(&self) -> &'static str {
        match self {
            HealthStatus::Working(_) => "working",
            HealthStatus::Deploying { .. } => "deploying",
            HealthStatus::Starting(_) | HealthStatus::BetweenRuns(_) => "starting",
            HealthStatus::Degraded { .. } => "degraded",
            HealthStatus::Running { .. } | HealthStatus::Revived(_) => "running",
            HealthStatus::Ended(Some(end)) if end.outcome == RunOutcome::Succeeded => "succeeded",
            HealthStatus::Ended(Some(_)) => "failed",
            HealthStatus::Ended(None) | HealthStatus::NeverPlaced => "ended",
            HealthStatus::Parent(_) => "parent",
            HealthStatus::Idle(_) => "idle",
            HealthStatus::ReadyNode { .. } => "ready",
            HealthStatus::UnreadyNode { .. } => "unready",
            HealthStatus::Unrecorded { .. } => "unrecorded",
        }
    }

    /// Adds what an earlier status of the same object knew, and what garbage collection or a snapshot has lost since.
    /// `is_unbroken` is false if entries between the two are missing.
    pub fn after(self, earlier: &HealthStatus, is_unbroken: bool) -> HealthStatus {
        match (self, earlier) {
            (HealthStatus::Idle(idle), HealthStatus::Idle(known)) if idle.reason.follows(known.reason) => {
                HealthStatus::Idle(Box::new(idle.after(known, is_unbroken)))
            }
            (status, _) if !is_unbroken => status,
            (HealthStatus::Idle(idle), HealthStatus::Ended(end)) => {
                HealthStatus::Idle(Box::new(Idle { end: end.clone(), ..*idle }))
            }
            (HealthStatus::Ended(None), HealthStatus::Ended(Some(_)) | HealthStatus::NeverPlaced) => earlier.clone(),
            (HealthStatus::Working(working), HealthStatus::Working(known)) => {
                HealthStatus::Working(Box::new(Working { since: better_start(working.since, known.since), ..*working }))
            }
            (HealthStatus::Parent(parent), HealthStatus::Parent(known)) => {
                HealthStatus::Parent(Box::new(parent.after(known)))
            }
            (HealthStatus::Running { .. }, HealthStatus::Running { .. }) => earlier.clone(),
            (HealthStatus::ReadyNode { since, is_backdated: true }, HealthStatus::ReadyNode { since: known, .. })
                if since == *known =>
            {
                earlier.clone()
            }
            (status, _) => status,
        }
    }

    /// Returns true if [`HealthStatus::after`] can learn anything from an earlier status.
    pub fn may_continue(&self) -> bool {
        match self {
            HealthStatus::Working(working) => working.since.or_earlier,
            HealthStatus::Parent(parent) => parent.since.or_earlier,
            HealthStatus::ReadyNode { is_backdated, .. } => *is_backdated,
            other => {
                matches!(other, HealthStatus::Ended(None) | HealthStatus::Idle(_) | HealthStatus::Running { .. })
            }
        }
    }
}

/// Returns the start that an earlier status knew, if the current one has only a bound for it.
fn better_start(current: Mark, earlier: Mark) -> Mark {
    if current.or_earlier && earlier.index <= current.index { earlier } else { current }
}

impl Idle {
    /// Keeps the reason and the act of an earlier status, unless the job may have been started in missing entries.
    fn after(self, earlier: &Idle, is_unbroken: bool) -> Idle {
        let entry = |idle: &Idle| idle.act.as_ref().map(|act| act.at.index);
        if !is_unbroken && entry(&self) != entry(earlier) {
            return self;
        }
        let current_act = if self.reason == earlier.reason { self.act } else { None };
        Idle { reason: earlier.reason, act: earlier.act.clone().or(current_act), end: earlier.end.clone(), ..self }
    }
}

impl ParentStatus {
    /// Keeps what an earlier status knew of the runs that have been collected since.
    fn after(self, earlier: &ParentStatus) -> ParentStatus {
        let has_dispatched_run = self.schedule.is_none() && self.live_runs > 0;
        ParentStatus {
            since: better_start(self.since, earlier.since),
            has_succeeded: self.has_succeeded || (self.since.or_earlier && earlier.has_succeeded),
            last_success: if has_dispatched_run { None } else { self.last_success.or(earlier.last_success) },
            ..self
        }
    }
}

impl IdleReason {
    /// Returns true if this reason adds nothing to an earlier one. Who stopped a job says more than that it was
    /// collected later.
    fn follows(self, earlier: IdleReason) -> bool {
        use IdleReason::{Collected, Gone, HasZero, Purged, RegisteredWithZero, ScaledToZero, Stopped};
        self == earlier
            || matches!(
                (self, earlier),
                (Collected | Gone, Stopped) | (Gone, Purged | Collected) | (HasZero, ScaledToZero | RegisteredWithZero)
            )
    }
}

impl StatusLog {
    pub fn of(only: CheckTarget) -> Self {
        StatusLog { only: Some(only), ..StatusLog::default() }
    }

    /// Notes the target's status if it has changed. At a snapshot, this also repeats a status that has not changed,
    /// because a ledger may lack the time before it.
    pub fn note(&mut self, target: &CheckTarget, cluster: &ClusterView<'_>) {
        let is_snapshot = matches!(cluster.change_source, ChangeSource::Snapshot | ChangeSource::Restore);
        let (object, status, timeline) = match target {
            _ if self.only.as_ref().is_some_and(|only| only != target) => return,
            CheckTarget::Job(key) => {
                (Subject::Job(key.clone()), derive::of_job(key, cluster), Some(&cluster.health.job(key).timeline))
            }
            CheckTarget::Node(id) => (Subject::Node(id.clone(), String::new()), derive::of_node(id, cluster), None),
            _ => return,
        };
        let availability = timeline.and_then(JobAvailability::of);
        let corrected =
            timeline.and_then(|timeline| Some(timeline.states_from(timeline.corrected_by(cluster.now.index)?)));
        let exists = exists(target, cluster.state.untraced());
        let earlier = self.latest.remove(target);
        // The evaluations of a job can outlive it.
        if !exists && earlier.is_none() && !is_snapshot {
            return;
        }
        let is_unbroken = !(is_snapshot && self.is_after_gap);
        let status = match &earlier {
            Some((earlier, _)) => status.after(earlier, is_unbroken),
            None => status,
        };
        let has_changed = earlier
            .is_none_or(|(old_status, old_availability)| old_status != status || old_availability != availability);
        if is_snapshot || has_changed || corrected.is_some() {
            if self.only.is_some() {
                self.changes.clear();
            }
            let at = cluster.now;
            let status = status.clone();
            let correction = corrected.unwrap_or_default();
            self.changes.push(StatusChange { at, object, status, availability, correction });
        }
        if exists {
            self.latest.insert(target.clone(), (status, availability));
        }
    }

    /// Returns the jobs and nodes that the record of health or this log knows, and that the state of a snapshot lacks.
    pub fn removed_targets(&self, state: &State, health: &HealthRecord) -> BTreeSet<CheckTarget> {
        let known = self.latest.keys().cloned().chain(health.acts.jobs().cloned().map(CheckTarget::Job));
        known.filter(|target| !exists(target, state)).collect()
    }
}

fn exists(target: &CheckTarget, state: &State) -> bool {
    match target {
        CheckTarget::Job(key) => state.job(key).is_some(),
        CheckTarget::Node(id) => state.node(id).is_some(),
        _ => false,
    }
}

impl Working {
    /// Returns how long everything has worked, unless a task has failed or restarted too recently to tell.
    pub(crate) fn steady_time(&self, now: Mark) -> Option<jiff::SignedDuration> {
        let may_restart_again = self.restart.is_some() && now.is_within(UNRELATED_FAILURES, self.since);
        if self.is_steady(now) && !may_restart_again { now.elapsed(self.since) } else { None }
    }

    pub fn is_steady(&self, now: Mark) -> bool {
        self.steady.and_then(|steady| now.elapsed(steady)).is_none_or(|elapsed| !elapsed.is_negative())
    }
}
