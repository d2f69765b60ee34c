//! The table of the rules that explain Nomad's reactions by a job's settings.
//!
//! A rule reads `Name: reaction if condition => [settings to name], "their effect";`. The first rule that fits counts.

use serde::{Deserialize, Serialize};

use super::FailedRollout;
use super::NomadReaction::{self, *};
use crate::cluster::health::thresholds::{LONG_RETRY_DELAY, SHORTEST_OUTAGE};
use crate::cluster::model::settings::JobSetting::{self, *};
use crate::cluster::model::settings::TaskSettings;
use crate::cluster::model::statuses::{HasJobType, JobType};

/// Declares [`SettingRule`], so that no rule can lack its condition or its words. `$job` names the settings.
macro_rules! rules {
    ($job:ident; $($rule:ident: $reaction:pat $(if $condition:expr)? => [$($setting:ident),+], $effect:literal;)*) => {
        /// Ledgers store the names of the rules, so those must stay.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub(super) enum SettingRule {
            $($rule,)*
        }

        impl SettingRule {
            #[cfg(test)]
            pub const ALL: &[SettingRule] = &[$(SettingRule::$rule,)*];

            pub fn find(reaction: NomadReaction, $job: &TaskSettings) -> Option<Self> {
                match reaction {
                    $($reaction $(if $condition)? => Some(SettingRule::$rule),)*
                    _ => None,
                }
            }

            /// Returns the settings that the rule names, as far as the job has them.
            pub fn settings(self) -> &'static [JobSetting] {
                match self {
                    $(SettingRule::$rule => &[$($setting),+],)*
                }
            }

            /// Returns the clause that follows the settings and their values.
            pub fn effect(self) -> &'static str {
                match self {
                    $(SettingRule::$rule => $effect,)*
                }
            }
        }
    };
}

rules! {
    job;

    ServiceKeepsRunning: RestartsAfterExitZero if job.job_type().is_long_running() => [Type],
        "so Nomad restarts a task even if it exits with 0; keep a daemon in the foreground, or use a batch job";

    NothingToRevertTo: FailsDeployment(FailedRollout { has_stable_version: false, .. })
        if job.flag(AutoRevert) == Some(true) => [AutoRevert],
        "but no earlier version is stable, so Nomad has nothing to roll back to";
    AutomaticRollback: RollsBack if job.flag(AutoRevert) == Some(true) => [AutoRevert],
        "so Nomad goes back to the last stable version by itself";
    UnhealthyAtDeadline: CallsUnhealthy => [HealthyDeadline],
        "so the client calls an allocation unhealthy if it needs longer to become healthy";
    DeadlineWithoutRollback: FailsDeployment(FailedRollout { is_at_deadline: true, has_stable_version: true })
        if job.flag(AutoRevert) == Some(false) => [ProgressDeadline, AutoRevert],
        "so Nomad gives up after that time without progress, and does not roll back";
    DeadlineWithoutProgress: FailsDeployment(FailedRollout { is_at_deadline: true, .. }) => [ProgressDeadline],
        "so Nomad gives up after that time without progress";
    NoProgressDeadline: FailsDeployment(_) if job.duration(ProgressDeadline).is_zero() => [ProgressDeadline],
        "so the first unhealthy allocation fails the deployment";
    NoSecondAttempt: FailsDeployment(_) if forbids_rescheduling(job) => [RescheduleAttempts, Unlimited],
        "so an unhealthy allocation is not replaced, and fails the deployment at once";
    ManualPromotion: AwaitsPromotion if job.number(Canary) > 0 && job.flag(AutoPromote) == Some(false)
        => [Canary, AutoPromote],
        "so the deployment waits until somebody promotes it";
    RoomForCanary: NeedsRoomForCanary => [Canary],
        "so each canary needs room of its own, while all the old allocations keep running";
    ManualHealth: AwaitsHealth | WatchesNewAllocation if job.is(HealthCheck, "manual") => [HealthCheck],
        "so the deployment waits until somebody marks the allocation as healthy";
    LongProbation: AwaitsHealth | WatchesNewAllocation if job.duration(MinHealthyTime) >= LONG_RETRY_DELAY => [MinHealthyTime, HealthyDeadline],
        "so an allocation must work that long without a break, before its deadline";
    TimeToBecomeHealthy: AwaitsHealth => [HealthyDeadline],
        "so the client waits that long before it calls the allocation unhealthy";
    ChecksIgnored: OverlooksCheck if job.is(HealthCheck, "task_states") => [HealthCheck],
        "so a deployment succeeds even if a health check fails";
    NoCheckRestart: OverlooksCheck if job.has(CheckLimit) && job.number(CheckLimit) == 0 => [CheckLimit],
        "so Nomad does nothing about a check that fails after the deployment";
    UpdateWithoutDeployment: UpdatesAll
        if job.job_type() == JobType::Service && job.has(UpdateParallel) && job.number(UpdateParallel) == 0 => [UpdateParallel],
        "so an update makes no deployment, and stops every allocation at once";
    UpdateOfAll: UpdatesAll
        if job.job_type() == JobType::Service && job.number(Canary) == 0 && job.number(UpdateParallel) >= job.number(Count)
        => [Count, UpdateParallel, Canary],
        "so an update stops every allocation before its replacement runs";
    StaggeredUpdate: DelaysNextNodes => [Stagger],
        "so Nomad waits that long before it updates more nodes, unless it has another reason to evaluate the job";

    RestartAfterGrace: RestartsForCheck if job.number(CheckLimit) > 0 => [CheckLimit, CheckGrace],
        "so that many failed checks restart the task; the grace period can begin before the task starts";
    OldRestartPolicy: KeepsRestartPolicy => [RestartAttempts, RestartMode],
        "as when the allocation started; an update in place does not change the restart policy of a running task";
    RestartsAfterInterval: Restarts { failures, .. }
        if job.is(RestartMode, "delay") && failures > job.number(RestartAttempts)
        => [RestartAttempts, RestartInterval, RestartMode],
        "so the client keeps restarting the task, and Nomad never moves it to another node";
    AttemptsNeverSpent: Restarts { failures, longest_run, .. }
        if failures > job.number(RestartAttempts) && fails_too_seldom(job, longest_run)
        => [RestartAttempts, RestartInterval],
        "and the task fails too seldom to use up its attempts within one interval, so Nomad keeps restarting it";
    LongRestartDelay: Restarts { is_delayed: true, .. } if job.duration(RestartDelay) >= LONG_RETRY_DELAY / 2
        => [RestartDelay],
        "so the client waits about that long before each restart";

    SystemJobStaysFailed: DoesNotReplace if job.job_type() == JobType::System => [Type],
        "so Nomad does not reschedule a failed allocation, and places a new one only when it evaluates the job again";
    SysbatchJobRunsOnce: DoesNotReplace if job.job_type() == JobType::Sysbatch => [Type],
        "so Nomad runs it again on a node only when it evaluates the job after collecting the failed allocation";
    ReschedulesForbidden: DoesNotReplace if forbids_rescheduling(job) => [RescheduleAttempts, Unlimited],
        "so Nomad does not replace a failed allocation";
    ReschedulesSpent: DoesNotReplace if job.flag(Unlimited) == Some(false) => [RescheduleAttempts, RescheduleInterval],
        "so Nomad replaces a failed allocation only that often within the interval";
    GrowingRescheduleDelay: DelaysReplacement { was_rescheduled: true } if !job.is(DelayFunction, "constant")
        => [RescheduleDelay, DelayFunction, MaxDelay],
        "so Nomad waits longer before each further replacement";
    LongRescheduleDelay: DelaysReplacement { .. } => [RescheduleDelay],
        "so Nomad waits that long before it replaces a failed allocation";
    NoRestart: FailsAllocation { failures: 1 } if !job.restarts_after(1) => [RestartAttempts, RescheduleDelay],
        "so the client does not restart the task, and Nomad replaces the allocation after a delay";
    AttemptsSpent: FailsAllocation { failures } if !job.restarts_after(failures) && job.restarts_after(failures - 1)
        => [RestartAttempts, RestartMode],
        "so the client gives up after that many restarts, and Nomad replaces the allocation";

    DrainsTogether: Migrates { allocs, nodes: 2.. } if allocs > job.number(MigrateParallel) => [MigrateParallel],
        "but Nomad moved more allocations at once while several of their nodes were being drained";
    DrainBeyondLimit: Migrates { allocs, .. } if allocs > job.number(MigrateParallel) => [MigrateParallel],
        "but a drain that is forced or reaches its deadline can move all allocations at once";
    MigrationOfAll: Migrates { .. } if job.number(MigrateParallel) >= job.number(Count) => [Count, MigrateParallel],
        "so a drain stops every allocation before its replacement runs";
    BatchFinishesFirst: HoldsUpDrain if job.job_type() == JobType::Batch => [Type],
        "so the drain waits for the job to finish, until its deadline";
    NoMigration: HoldsUpDrain if job.number(MigrateParallel) == 0 => [MigrateParallel],
        "so the drain does not move the job before its deadline";
    MigrationInSteps: HoldsUpDrain if job.number(Count) > job.number(MigrateParallel)
        => [MigrateParallel, MigrateHealthyTime],
        "so the drain moves only that many allocations at a time, and waits until their replacements are healthy";

    NoReplacementWhileAway: AwaitsClient if job.flag(Replace) == Some(false) || job.has(PreventReschedule)
        => [LostAfter, Replace, MaxClientDisconnect, PreventReschedule],
        "so Nomad waits for the client to return, and starts no replacement";
    ReplacementWhileAway: AwaitsClient => [LostAfter, Reconcile, MaxClientDisconnect],
        "so the allocation may still run beside a replacement; if both run when the client returns, Nomad stops one";
    ReplacementAfterStop: LeavesLost if job.has(StopOnClientAfter) || job.has(StopAfterDisconnect)
        => [StopOnClientAfter, StopAfterDisconnect],
        "so Nomad waits that long before it starts a replacement";

    SlowStop: AwaitsStop if job.time_to_stop() > SHORTEST_OUTAGE => [GroupShutdownDelay, ShutdownDelay, KillTimeout],
        "so the client can take that long to stop the task";
}

fn forbids_rescheduling(job: &TaskSettings) -> bool {
    job.flag(Unlimited) == Some(false) && job.number(RescheduleAttempts) == 0
}

/// Returns true if the attempts take longer than the interval, after which the client counts them anew.
fn fails_too_seldom(job: &TaskSettings, longest_run: jiff::SignedDuration) -> bool {
    // The client adds up to a quarter to each delay.
    let delay = job.duration(RestartDelay);
    let attempt = longest_run.saturating_add(delay).saturating_add(delay / 4);
    let attempts = i32::try_from(job.number(RestartAttempts).saturating_add(1)).unwrap_or(i32::MAX);
    attempt.saturating_mul(attempts) > job.duration(RestartInterval)
}
