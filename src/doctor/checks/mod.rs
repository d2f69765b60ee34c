//! The checks, one file each. To add one, implement [`Check`], list it in [`CHECKS`], and update the table of
//! `docs/doctor.md` with `BLESS=1 cargo test --lib manual`.

mod allocs_lost;
mod awaiting_promotion;
mod cannot_start;
mod claim_stuck;
mod crash_loop;
mod deployment_failed;
mod deployment_paused;
pub(super) mod deployment_reverted;
mod deployment_stalled;
mod drain_unfinished;
mod driver_unhealthy;
mod duplicate_name;
mod eval_flood;
mod evals_failing;
mod frequent_elections;
mod launches_blocked;
mod launches_missed;
mod misplaced;
mod missing_key;
mod missing_volume;
mod node_down;
mod node_flapping;
mod node_ineligible;
mod plugin_unhealthy;
mod preempted;
mod registration_rejected;
mod reschedules_exhausted;
mod runs_failing;
mod scheduler_paused;
mod stale_service;
mod task_failed;
mod template_waiting;
mod token_expired;
mod too_few_running;
mod unplaceable;
mod volume_unreachable;
mod waiting_for_scheduler;
pub mod wrong_count;

pub(super) use node_down::NAME as DOWN;
pub(super) use node_flapping::NAME as FLAPPING;

use super::checked_job::{CheckedAlloc, CheckedJob, TO_FAIL, TO_WARN};
use super::diagnosis::{Diagnosis, Symptom, listed, symptom};
use super::links::SharedError;
#[cfg(test)]
use super::manual::{ManualRow, ManualSeverity};
use super::problem::{MINUTE, SECOND};
use super::tracker::tokens::TrackedToken;
use super::view::{CheckedNode, ClusterView};
use super::{Mark, ProblemObject, causes};
use crate::acts::short;
use crate::fsm::table::{RowKey, TableRow};
use crate::words::{Tense, counted};

/// Each method answers for one kind of object: `None` if all is well. They run often, so whatever takes time belongs
/// inside the symptom.
pub(super) trait Check: Sync {
    /// The `check` of its problems, on which scripts rely.
    fn name(&self) -> &'static str;

    #[cfg(test)]
    fn manual(&self) -> ManualRow;

    fn role(&self) -> CheckRole {
        CheckRole::Other
    }

    fn rank(&self) -> CheckRank {
        CheckRank::Fault
    }

    /// What follows `3 jobs` in an incident.
    fn of_several(&self, _tense: Tense) -> Option<&'static str> {
        None
    }

    /// Whether its problem keeps from working whatever needs its object.
    fn blocks_others(&self) -> bool {
        self.role() != CheckRole::Other
    }

    /// Whether its words can change with any node.
    fn quotes_nodes(&self) -> bool {
        false
    }

    fn job<'e>(&self, _job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        None
    }

    fn node<'e>(&self, _node: CheckedNode<'e>) -> Option<Symptom<'e>> {
        None
    }

    fn scheduler<'e>(&self, _exam: &'e ClusterView<'e>) -> Option<Symptom<'e>> {
        None
    }

    /// A service registration, a variable, a volume, a claim on one, or a CSI plugin.
    fn row<'e>(&self, _key: &'e RowKey, _row: &'e TableRow, _exam: &'e ClusterView<'e>) -> Option<Symptom<'e>> {
        None
    }

    fn token<'e>(&self, _token: &'e TrackedToken, _cluster: &'e ClusterView<'e>) -> Option<Symptom<'e>> {
        None
    }

    fn servers<'e>(&self, _cluster: &'e ClusterView<'e>) -> Option<Symptom<'e>> {
        None
    }
}

/// How far a check's problems are from the fault. Those of a later rank join the incident of an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CheckRank {
    Fault,
    /// It can be a fault of its own, or a stage of another.
    Stage,
    /// It mostly results from a fault of the same object.
    Result,
    /// Whatever else is wrong with its object explains it.
    SideEffect,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CheckRole {
    /// It says why a job lacks allocations.
    ExplainsShortfall,
    /// It reports whatever difference no earlier check explains.
    LastResort,
    Other,
}

/// Whether the problems of a check are mostly the first or last moments of a more telling one.
pub(super) fn is_vague(name: &str) -> bool {
    [task_failed::TaskFailed.name(), too_few_running::TooFewRunning.name()].contains(&name)
}

/// A first failure and the crash loop that it becomes are one problem.
pub(super) fn family(name: &str) -> &str {
    if name == crash_loop::CrashLoop.name() { task_failed::TaskFailed.name() } else { name }
}

/// `None` for `wrong_count`, and for a check of a later release.
pub(super) fn named(name: &str) -> Option<&'static dyn Check> {
    CHECKS.iter().copied().find(|check| check.name() == name)
}

pub(super) const CHECKS: &[&dyn Check] = &[
    &unplaceable::Unplaceable,
    &allocs_lost::AllocsLost,
    &preempted::Preempted,
    &crash_loop::CrashLoop,
    &cannot_start::CannotStart,
    &template_waiting::TemplateWaiting,
    &reschedules_exhausted::ReschedulesExhausted,
    &deployment_failed::DeploymentFailed,
    &deployment_reverted::DeploymentReverted,
    &deployment_paused::DeploymentPaused,
    &awaiting_promotion::AwaitingPromotion,
    &runs_failing::RunsFailing,
    &launches_blocked::LaunchesBlocked,
    &launches_missed::LaunchesMissed,
    &task_failed::TaskFailed,
    &waiting_for_scheduler::WaitingForScheduler,
    &too_few_running::TooFewRunning,
    &deployment_stalled::DeploymentStalled,
    &evals_failing::EvalsFailing,
    &misplaced::Misplaced,
    &duplicate_name::DuplicateName,
    &node_down::NodeDown,
    &node_flapping::NodeFlapping,
    &node_ineligible::NodeIneligible,
    &drain_unfinished::DrainUnfinished,
    &driver_unhealthy::DriverUnhealthy,
    &frequent_elections::FrequentElections,
    &scheduler_paused::SchedulerPaused,
    &registration_rejected::RegistrationRejected,
    &eval_flood::EvalFlood,
    &stale_service::StaleService,
    &missing_key::MissingKey,
    &missing_volume::MissingVolume,
    &volume_unreachable::VolumeUnreachable,
    &claim_stuck::ClaimStuck,
    &plugin_unhealthy::PluginUnhealthy,
    &token_expired::TokenExpired,
];
