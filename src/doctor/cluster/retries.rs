//! What Nomad will do by itself about a task that has failed.
//!
//! [`CheckedJob::retry`] says whether and when it tries again, and [`RetryOutlook`] sums that up for a job. Headlines,
//! hints, settings and the gate all take their answer from here, so that they cannot contradict each other.

use jiff::Timestamp;

use super::failures::FailingTask;
use super::job::{CheckedAlloc, CheckedJob};
use crate::cluster::acts::tasks::TaskWait;
use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::LONG_RETRY_DELAY;
use crate::cluster::model::statuses::{DeploymentStatus, EvalStatus, HasJobType, HasStatus, JobType};

/// The next attempt to run a failed task. Its time is by the servers' clock.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Retry {
    /// The attempt is under way or comes after a short delay, or the evidence does not show when it comes.
    Soon,
    /// The client restarts the task after a long delay.
    Restart(Timestamp),
    /// The scheduler replaces the allocation after a long delay.
    Reschedule(Timestamp),
    Never(NoRetry),
}

/// Why Nomad makes no further attempt until somebody acts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum NoRetry {
    DeploymentFailed,
    /// Garbage collection has removed the failed deployment, and the job has no evaluation that would make Nomad go on.
    DeploymentCollected,
    DeploymentPaused,
    /// The deployment will have failed by the time that the attempt is due.
    DeadlineComesFirst,
    SchedulerPaused,
    ReschedulesForbidden,
    ReschedulesSpent,
    SystemJob,
    /// An evaluation runs a sysbatch job again on a node only after the ended allocation there has been collected.
    SysbatchJob,
}

/// What Nomad will do about several failed tasks of one job.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct RetryOutlook {
    /// The foremost reason for which Nomad has given up something, in the order of the variants of [`NoRetry`].
    pub given_up: Option<NoRetry>,
    /// Nomad tries at least one of the tasks again.
    pub goes_on: bool,
    /// The time of the first attempt, unless one comes soon.
    pub next_attempt: Option<Timestamp>,
}

impl RetryOutlook {
    pub fn of(retries: impl IntoIterator<Item = Retry>) -> Self {
        let mut reasons = Vec::new();
        let mut times = Vec::new();
        let mut is_soon = false;
        for retry in retries {
            match retry {
                Retry::Soon => is_soon = true,
                Retry::Restart(time) | Retry::Reschedule(time) => times.push(time),
                Retry::Never(reason) => reasons.push(reason),
            }
        }
        RetryOutlook {
            given_up: reasons.into_iter().min(),
            goes_on: is_soon || !times.is_empty(),
            next_attempt: if is_soon { None } else { times.into_iter().min() },
        }
    }
}

impl<'e> CheckedJob<'e> {
    /// Returns whether and when Nomad makes its next attempt to run a failed task.
    pub fn retry(&self, failing: FailingTask<'e>) -> Retry {
        let cluster = self.cluster;
        let alloc = failing.alloc;
        // The scheduler has yet to decide what a new version means for this allocation.
        if alloc.version() < self.row.version && self.pending_evals().any(|eval| eval.triggered_by == "job-register") {
            return Retry::Soon;
        }
        if let Some(reason) = self.reason_not_to_replace(alloc) {
            // The deployment of a newer version replaces the allocation in its turn.
            let is_superseded = self.current_deployment().is_some_and(|last| {
                last.status() == DeploymentStatus::Running
                    && alloc.row.indexes.create < last.indexes.create
                    && alloc.row.deployment_id != last.id
            });
            return if is_superseded { Retry::Soon } else { Retry::Never(reason) };
        }
        let Some(due @ Mark { time: Some(time), .. }) = self.due(failing) else { return Retry::Soon };
        // If the scheduler may be paused, the due time of a replacement says nothing.
        let may_be_held = alloc.row.is_terminal() && cluster.may_be_paused();
        if due.is_within(LONG_RETRY_DELAY, failing.run.latest) || cluster.has_come(due) || may_be_held {
            Retry::Soon
        } else if self.is_given_up_by(due, alloc) {
            Retry::Never(NoRetry::DeadlineComesFirst)
        } else if alloc.row.is_terminal() {
            Retry::Reschedule(time)
        } else {
            Retry::Restart(time)
        }
    }

    /// Returns when the first of these tasks will be tried again, unless one of them will be tried soon.
    pub fn next_attempt(&self, tasks: &[FailingTask<'e>]) -> Option<Timestamp> {
        RetryOutlook::of(tasks.iter().map(|failing| self.retry(*failing))).next_attempt
    }

    /// Returns true if the client will restart the allocation's tasks or the scheduler will replace it, at the latest
    /// when a pause is over. This is the first step of [`Self::retry`], and is cheap enough for every entry.
    pub fn will_retry(&self, alloc: CheckedAlloc<'e>) -> bool {
        matches!(self.reason_not_to_replace(alloc), None | Some(NoRetry::DeploymentPaused | NoRetry::SchedulerPaused))
    }

    /// Returns why the scheduler does not replace an allocation that has ended. It returns `None` if it does, and for
    /// an allocation that is still live, because its client restarts its tasks.
    fn reason_not_to_replace(&self, alloc: CheckedAlloc<'e>) -> Option<NoRetry> {
        if !alloc.row.is_terminal() {
            return None;
        }
        if self.is_on_every_node() {
            return Some(if self.row.job_type() == JobType::System {
                NoRetry::SystemJob
            } else {
                NoRetry::SysbatchJob
            });
        }
        let deployment = self.cluster.state.deployment(&alloc.row.deployment_id).map(|row| row.status());
        match (deployment, self.spent_reschedules(alloc)) {
            (Some(DeploymentStatus::Failed), _) => Some(NoRetry::DeploymentFailed),
            (_, Some(0)) => Some(NoRetry::ReschedulesForbidden),
            (_, Some(_)) => Some(NoRetry::ReschedulesSpent),
            (Some(DeploymentStatus::Paused), None) => Some(NoRetry::DeploymentPaused),
            _ if self.cluster.tracker.scheduler.paused.is_some() => Some(NoRetry::SchedulerPaused),
            (None, None) if self.is_in_collected_deployment(alloc) && !self.resumes_collected_deployment() => {
                Some(NoRetry::DeploymentCollected)
            }
            _ => None,
        }
    }

    /// Returns true if the job has an evaluation that will go on with the version of a failed deployment. Such a
    /// deployment holds the scheduler back only until garbage collection removes it.
    pub fn resumes_collected_deployment(&self) -> bool {
        self.unfinished_evals().next().is_some()
    }

    /// Returns true if a deployment of the current version placed the allocation, failed, and is gone.
    pub fn is_in_collected_deployment(&self, alloc: CheckedAlloc<'e>) -> bool {
        !alloc.row.deployment_id.is_empty()
            && alloc.version() == self.row.version
            && alloc.row.indexes.create > self.row.job_modify_index
            && self.traces().lacks_successful_deployment()
            && self.current_deployment().is_none()
    }

    /// Returns when the client restarts the task, or when the scheduler looks at its allocation again.
    fn due(&self, FailingTask { alloc, task, .. }: FailingTask<'e>) -> Option<Mark> {
        if let Some(TaskWait::Restart { due, .. }) = task.pending
            && !alloc.row.is_terminal()
        {
            return Some(Mark::at(self.cluster.now.index, due));
        }
        let followup = self.cluster.state.eval(&alloc.row.followup_eval);
        if let Some(followup) = followup.filter(|eval| eval.status() == EvalStatus::Pending) {
            return self.cluster.delay_of(followup);
        }
        if !alloc.row.is_terminal() || !self.is_in_collected_deployment(alloc) {
            return None;
        }
        // Any evaluation of the job replaces this allocation, so the first counts. One without a delay is due at once.
        let delays = self.pending_evals().map(|eval| self.cluster.delay_of(eval)).collect::<Option<Vec<_>>>()?;
        delays.into_iter().min_by_key(|due| due.time)
    }

    /// Returns true if the allocation's deployment fails before `due`, and that prevents the attempt. A client goes on
    /// restarting a task, unless the failure stops its allocation.
    pub fn is_given_up_by(&self, due: Mark, alloc: CheckedAlloc<'e>) -> bool {
        let Some(deployment) = self.cluster.state.deployment(&alloc.row.deployment_id) else { return false };
        let name = &alloc.row.task_group;
        let group = deployment.groups.iter().find(|(group_name, _)| group_name == name);
        let deadline = group.and_then(|(_, group)| Mark::of_go_time(due.index, group.require_progress_by?).time);
        let reverts = || {
            self.cluster.stored.settings(self.row.origin, name).is_some_and(|settings| settings.reverts_automatically())
        };
        deployment.status() == DeploymentStatus::Running
            && alloc.is_healthy() != Some(true)
            && deadline.zip(due.time).is_some_and(|(deadline, due)| deadline < due)
            && (alloc.row.is_terminal() || alloc.is_canary() || reverts())
    }

    /// Returns the attempts of the reschedule policy, if none was left when the allocation failed.
    pub fn spent_reschedules(&self, alloc: CheckedAlloc<'e>) -> Option<i64> {
        if !alloc.row.followup_eval.is_empty() || alloc.row.is_server_terminal() {
            return None;
        }
        let limit = self.cluster.stored.reschedule_limit(alloc.row.job.as_ref()?.origin, &alloc.row.task_group)?;
        let earliest = i128::from(alloc.tracked.changed.nanos().unwrap_or(0)) - limit.interval.as_nanos();
        let times = self.reschedule_times(alloc).into_iter().filter_map(Mark::nanos);
        let used = times.filter(|at| i128::from(*at) > earliest).count();
        (used as i64 >= limit.attempts).then_some(limit.attempts)
    }

    /// Returns true if the allocation replaces a failed one that garbage collection has removed.
    pub fn replaces_collected_failure(&self, alloc: CheckedAlloc<'_>) -> bool {
        let reschedules = self.cluster.stored.reschedules(alloc.row.origin);
        reschedules.last().is_some_and(|last| self.traces().is_collected(last))
    }

    /// Returns when the scheduler replaced the failed allocations that came before this one.
    pub fn reschedule_times(&self, alloc: CheckedAlloc<'_>) -> Vec<Mark> {
        let reschedules = self.cluster.stored.reschedules(alloc.row.origin);
        reschedules
            .iter()
            .map(|reschedule| Mark::at(alloc.row.indexes.create, reschedule.replaced).as_upper_bound())
            .collect()
    }
}
