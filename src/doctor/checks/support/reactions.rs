//! Observes how Nomad reacts to a failure or a stop, and looks up the setting that explains it.

use std::rc::Rc;
use std::sync::Arc;

use crate::cluster::acts::tasks::{TaskFailure, TaskWait};
use crate::cluster::health::thresholds::TIME_TO_REPORT;
use crate::cluster::model::settings::{GroupSettings, TaskSettings};
use crate::doctor::cluster::failures::FailingTask;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::retries::{NoRetry, Retry};
use crate::doctor::settings::{DecidingSetting, NomadReaction};
use crate::fsm::row::Job;

impl<'e> CheckedJob<'e> {
    fn settings_of(&self, alloc: CheckedAlloc<'_>) -> Option<Rc<GroupSettings>> {
        self.cluster.stored.settings(alloc.row.job.as_ref()?.origin, &alloc.row.task_group)
    }

    /// Returns the setting behind a reaction, with the name of its group if the job has several.
    fn deciding_setting(
        &self,
        reaction: NomadReaction,
        settings: &TaskSettings,
        group: &str,
    ) -> Option<DecidingSetting> {
        let within = (self.row.groups.len() > 1).then(|| format!("group {group}"));
        Some(DecidingSetting::of(reaction, settings)?.within(within))
    }

    /// Explains a reaction by the settings that a group has in one version of the job.
    pub fn setting_of_group(
        &self,
        version: &Job,
        group: &Arc<str>,
        reaction: NomadReaction,
    ) -> Option<DecidingSetting> {
        self.deciding_setting(reaction, self.cluster.stored.settings(version.origin, group)?.tasks().first()?, group)
    }

    /// Explains a reaction by the settings of an allocation's group.
    pub fn setting_of(&self, alloc: CheckedAlloc<'_>, reaction: NomadReaction) -> Option<DecidingSetting> {
        self.deciding_setting(reaction, self.settings_of(alloc)?.tasks().first()?, &alloc.row.task_group)
    }

    /// Explains why an allocation that was told to stop still runs, unless its settings allow no more time.
    pub fn setting_for_slow_stop(&self, alloc: CheckedAlloc<'_>) -> Option<DecidingSetting> {
        let settings = self.settings_of(alloc)?;
        let slowest = settings.tasks().iter().max_by_key(|task| task.time_to_stop())?;
        if self.cluster.has_passed(slowest.time_to_stop().saturating_add(TIME_TO_REPORT), alloc.tracked.stopped?) {
            return None;
        }
        self.deciding_setting(NomadReaction::AwaitsStop, slowest, &alloc.row.task_group)
    }

    /// Explains what Nomad does about a task that has failed. A row that the evidence lacks only costs the explanation.
    pub fn setting_for_failure(&self, failing: FailingTask<'e>) -> Option<DecidingSetting> {
        let settings = self.settings_of(failing.alloc)?;
        let group = &failing.alloc.row.task_group;
        let current = settings.of_task(&failing.task.name)?;
        let explain = |reaction| self.deciding_setting(reaction, current, group);
        if failing.run.failure == TaskFailure::CLEAN_EXIT
            && let Some(setting) = explain(NomadReaction::RestartsAfterExitZero)
        {
            return Some(setting);
        }
        // Nomad does not reschedule an allocation that has outlived its replacement, but places a new one at once.
        if failing.alloc.row.is_terminal()
            && !failing.alloc.row.next.is_empty()
            && self.cluster.state.known(|| self.cluster.has_replacement(failing.alloc.row)) == Some(false)
        {
            return None;
        }
        let retry = self.cluster.state.known(|| self.retry(failing))?;
        let of_retry = match retry {
            Retry::Never(
                NoRetry::SystemJob | NoRetry::SysbatchJob | NoRetry::ReschedulesForbidden | NoRetry::ReschedulesSpent,
            ) => explain(NomadReaction::DoesNotReplace),
            Retry::Never(_) => None,
            Retry::Reschedule(_) => {
                let was_rescheduled = !self.reschedule_times(failing.alloc).is_empty();
                explain(NomadReaction::DelaysReplacement { was_rescheduled })
            }
            Retry::Soon | Retry::Restart(_) => {
                self.setting_of_client(failing, current, matches!(retry, Retry::Restart(_)))
            }
        };
        // A `check_restart` says more than a default policy for retries does.
        if failing.run.failure.is_by_check() && of_retry.as_ref().is_none_or(DecidingSetting::is_routine) {
            return explain(NomadReaction::RestartsForCheck).or(of_retry);
        }
        of_retry
    }

    /// Explains why the client has restarted a task, or has given it up. `current` are the task's settings.
    fn setting_of_client(
        &self,
        FailingTask { alloc, task, run }: FailingTask<'e>,
        current: &TaskSettings,
        is_delayed: bool,
    ) -> Option<DecidingSetting> {
        let group = &alloc.row.task_group;
        let is_given_up = alloc.row.is_terminal();
        let is_restarted = task.running_since.is_some() || matches!(task.pending, Some(TaskWait::Restart { .. }));
        // Some errors at the start fail an allocation whatever its policy says.
        if !task.has_failed_here || is_given_up == is_restarted || (is_given_up && run.failure.is_at_start()) {
            return None;
        }
        let failures = task.restarts.saturating_add(is_given_up.into()).min(run.count as u64) as i64;
        let settings = self.settings_at_placement(alloc)?;
        let at_placement = settings.of_task(&task.name)?;
        let reaction = if !at_placement.has_same_restart_policy(current) {
            // A client that starts again takes the new policy, so only its reaction shows which one it has.
            let fits = |policy: &TaskSettings| policy.restarts_after(failures) == is_restarted;
            if !fits(at_placement) || fits(current) {
                return None;
            }
            NomadReaction::KeepsRestartPolicy
        } else if is_given_up {
            if !self.cluster.state.known(|| self.will_retry(alloc))? {
                return None;
            }
            NomadReaction::FailsAllocation { failures }
        } else {
            NomadReaction::Restarts { failures, longest_run: run.longest, is_delayed }
        };
        self.deciding_setting(reaction, at_placement, group)
    }

    /// Returns the settings of the version with which the allocation was placed, if Nomad still keeps it.
    fn settings_at_placement(&self, alloc: CheckedAlloc<'_>) -> Option<Rc<GroupSettings>> {
        let history = self.cluster.state.as_far_as_known(|| self.own_history());
        let placed = alloc.row.indexes.create;
        if self.row.job_modify_index < placed {
            return self.settings_of(alloc);
        }
        self.cluster.stored.settings(history.current_at(placed)?.job().origin, &alloc.row.task_group)
    }
}
