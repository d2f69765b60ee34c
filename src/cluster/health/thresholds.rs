//! Every length of time by which raftscope judges health.

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

const fn seconds(count: i64) -> SignedDuration {
    SignedDuration::from_secs(count)
}

const fn minutes(count: i64) -> SignedDuration {
    SignedDuration::from_mins(count)
}

/// A task must run at least this long to show that it works.
pub const STEADY_RUN: SignedDuration = seconds(15);
/// A version must run this long before a repair lets it replace others. Many crash soon after their health checks pass.
pub const TRIAL_RUN: SignedDuration = minutes(1);
/// Failures that are further apart than this have nothing to do with each other.
pub const UNRELATED_FAILURES: SignedDuration = minutes(10);
/// A task that exits with 0 after this long has done some work. One that exits sooner may never have started.
pub const SHORTEST_WORK: SignedDuration = seconds(3);
/// A template that restarts its task at longer intervals than this works as designed, as with a secret that is rotated.
pub const ROUTINE_TEMPLATE_RESTARTS: SignedDuration = seconds(90);
/// A client's clock counts as right if it differs from the servers' by less than this.
pub const CLOCK_TOLERANCE: SignedDuration = seconds(3);
/// A client that has contact reports an event within this time.
pub const TIME_TO_REPORT: SignedDuration = seconds(10);
/// A signal explains an exit within this time.
pub const SIGNAL_EFFECT: SignedDuration = seconds(10);
/// The time of a task's next attempt is worth printing if it is at least this long after the failure.
pub const LONG_RETRY_DELAY: SignedDuration = minutes(1);

/// A difference between what a job wants and what works becomes a warning after this time.
pub const WARN_AFTER: SignedDuration = seconds(90);
/// A difference between what a job wants and what works becomes an error after this time.
pub const FAIL_AFTER: SignedDuration = minutes(5);
/// A group that had been working is listed as a problem once it has had nothing working for this long.
pub const SHORTEST_OUTAGE: SignedDuration = seconds(10);
/// A group that wants several allocations is an error once it has had nothing working for this long.
pub const TOLERATED_OUTAGE: SignedDuration = seconds(30);
/// A service of low priority that yields to a batch job is an error once it has had nothing working for this long.
pub const TOLERATED_PREEMPTION: SignedDuration = minutes(60);
/// A value that a template needs may come this long after its job, as when a pipeline deploys both.
pub const TIME_TO_PROVIDE: SignedDuration = seconds(30);
/// Two crashes are a loop if the task ran for less than this between them.
pub const QUICK_CRASH: SignedDuration = minutes(1);
/// A dispatched run may retry for this long without being listed, if some runs usually fail and others succeed.
pub const USUAL_RETRIES: SignedDuration = minutes(60);
/// A scheduled run that has failed can wait for the next launch if that comes within this time.
pub const TOLERATED_LAUNCH_WAIT: SignedDuration = minutes(60);
/// The scheduler may take this long to place or move an allocation if it has nothing else to do for the job.
pub const TIME_TO_PLACE: SignedDuration = seconds(10);
/// An allocation may take this long to be placed by a busy scheduler, and to start its first task.
pub const TIME_TO_START: SignedDuration = minutes(1);
/// If a start goes wrong within this time, its problem begins with that failure rather than with the request.
pub const FIRST_ATTEMPT: SignedDuration = seconds(5);
/// An allocation may take this long to start and to pass its first health checks.
pub const TIME_TO_PASS_CHECKS: SignedDuration = seconds(30);
/// An allocation may take this long to end after it was told to stop.
pub const TIME_TO_STOP: SignedDuration = minutes(1);
/// A client usually begins to stop the tasks of a purged job within this time.
pub const TIME_TO_NOTICE_PURGE: SignedDuration = seconds(1);
/// A client may take this long to deregister the services of an allocation that has ended.
pub const TIME_TO_DEREGISTER: SignedDuration = seconds(10);
/// A task that has run for this long should have its services registered.
pub const TIME_TO_REGISTER: SignedDuration = minutes(1);
/// An instance of a CSI plugin is unhealthy for up to this long while it starts.
pub const PLUGIN_START: SignedDuration = minutes(1);
/// A history lists shortfalls of one kind on one line if they are closer together than this.
pub const SAME_SHORTFALL: SignedDuration = minutes(1);

/// The gate passes a job once none of its allocations has been placed or restarted for this long.
#[cfg(feature = "live")]
pub const GATE_WATCH: SignedDuration = seconds(30);
/// The gate passes a task that crashed only once, after a run of at least this length. Its usual wait, which is three
/// times that run, would not fit the usual time limit.
#[cfg(feature = "live")]
pub const RARE_CRASH: SignedDuration = minutes(2);
/// A deploy that is at most this old has had no time to fail and to be collected.
#[cfg(feature = "live")]
pub const FRESH_DEPLOY: SignedDuration = seconds(3);

/// The leader may take this long to launch a periodic job.
pub const TIME_TO_LAUNCH: SignedDuration = seconds(1);
/// A new leader makes up for a missed launch within this time.
pub const TIME_TO_CATCH_UP: SignedDuration = seconds(30);

/// The rate of a job's evaluations is measured over this time.
pub const FLOOD_WINDOW: SignedDuration = minutes(1);
/// A token that is made for one run of a pipeline is used for a shorter time than this.
pub const REGULAR_TOKEN_USE: SignedDuration = minutes(1);
/// After this time, somebody has replaced an expired token, or does not need it.
pub const EXPIRED_TOKEN_MEMORY: SignedDuration = minutes(24 * 60);
/// The failure of a batch job stays a problem for this long after garbage collection has removed the job.
pub const COLLECTED_JOB_MEMORY: SignedDuration = minutes(24 * 60);
/// A burst of stops is a warning for this long. By then, Nomad would collect the stopped jobs with its default
/// settings.
pub const BULK_STOP_MEMORY: SignedDuration = minutes(4 * 60);
/// The metrics count the leader elections of this period.
pub const RECENT_ELECTIONS: SignedDuration = minutes(60);

/// A change counts as recent for this long, because garbage collection and the limit on a task's events hide little of
/// it.
pub const RECENT_CHANGE: SignedDuration = minutes(30);
/// A version that begins to crash within this time is a suspect, although it worked at first.
pub const SOON_AFTER_DEPLOY: SignedDuration = minutes(10);
/// A batch run is not overdue before this time, however short the others were.
pub const OVERDUE_RUN: SignedDuration = seconds(30);
/// A task that works for this long without a service does not need it.
pub const SURVIVAL_WITHOUT_SERVICE: SignedDuration = minutes(5);
/// The update of a service is a suspect if a task that needs the service begins to fail within this time.
pub const SOON_AFTER_PROVIDER_UPDATE: SignedDuration = minutes(5);
/// A task that fails this long after a service was withdrawn has another reason.
pub const WITHDRAWN_SERVICE_MEMORY: SignedDuration = minutes(60);
/// An effect can be reported this long before or after its cause.
pub const REPORT_DELAY: SignedDuration = minutes(1);
/// Nodes that go down this close together have probably failed for one reason.
pub const JOINT_LOSS: SignedDuration = minutes(1);
/// The tasks of a node end together if all do so within this time. Docker gives a container 10 seconds to stop.
pub const JOINT_EXIT: SignedDuration = seconds(15);
/// Jobs or nodes begin to fail at the same time if each does so within this time of the last.
pub const JOINT_ONSET: SignedDuration = seconds(30);
/// A problem continues the incident of the same act or operation, unless that incident ended longer ago than this.
pub const DECISION_MEMORY: SignedDuration = minutes(60);
/// The drains for an upgrade or a replacement of nodes come at most this long before or after it.
pub const ROLLOUT_PAUSE: SignedDuration = minutes(10);
/// An incident says how quickly its nodes went down if they did so within this time.
pub const SUDDEN_LOSS: SignedDuration = minutes(10);

/// When events of one kind form a series, and when that series is over.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct SeriesLimits {
    /// Events that are further apart than this do not belong to one series.
    pub longest_gap: SignedDuration,
    /// A series is not over before this much time has passed without an event.
    pub shortest_calm: SignedDuration,
}

pub const ELECTIONS: SeriesLimits = SeriesLimits { longest_gap: minutes(5), shortest_calm: minutes(1) };
pub const NODE_FAILURES: SeriesLimits = SeriesLimits { longest_gap: minutes(10), shortest_calm: minutes(1) };
pub const REPEATED_LOSSES: SeriesLimits = SeriesLimits { longest_gap: UNRELATED_FAILURES, shortest_calm: minutes(1) };
pub const RESTARTS: SeriesLimits = SeriesLimits { longest_gap: minutes(30), shortest_calm: minutes(5) };
pub const ROLLBACKS: SeriesLimits = SeriesLimits { longest_gap: minutes(60), shortest_calm: minutes(10) };
pub const IDENTITY_CHANGES: SeriesLimits = SeriesLimits { longest_gap: minutes(24 * 60), shortest_calm: minutes(60) };
