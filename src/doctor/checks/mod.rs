//! The checks, one file each. To add one, implement [`Check`], list it in [`CHECKS`] and describe it in
//! `docs/doctor.md`.

mod allocs_lost;
mod awaiting_promotion;
mod cannot_start;
mod crash_loop;
mod deployment_failed;
mod deployment_paused;
mod deployment_reverted;
mod drain_unfinished;
mod duplicate_name;
mod eval_flood;
mod launches_blocked;
mod missing_key;
mod missing_volume;
mod node_down;
mod node_flapping;
mod node_ineligible;
mod preempted;
mod registration_rejected;
mod reschedules_exhausted;
mod runs_failing;
mod scheduler_paused;
mod stale_service;
mod task_failed;
mod template_waiting;
mod too_few_running;
mod unplaceable;
mod waiting_for_scheduler;
pub mod wrong_count;

use super::job_view::JobView;
use super::problem::{MINUTE, SECOND};
use super::view::{ClusterView, Diagnosis, NodeView, Symptom, counted, listed, symptom};
use super::{Mark, causes};
use crate::acts::short;
use crate::fsm::table::{RowKey, TableRow};

/// Each method answers for one kind of object: `None` if all is well. They run often, so whatever takes time belongs
/// inside the symptom.
pub(super) trait Check: Sync {
    /// The `check` of its problems, on which scripts rely.
    fn name(&self) -> &'static str;

    fn role(&self) -> CheckRole {
        CheckRole::Other
    }

    fn job<'e>(&self, _job: &'e JobView<'e>) -> Option<Symptom<'e>> {
        None
    }

    fn node<'e>(&self, _node: NodeView<'e>) -> Option<Symptom<'e>> {
        None
    }

    fn scheduler<'e>(&self, _exam: &'e ClusterView<'e>) -> Option<Symptom<'e>> {
        None
    }

    /// A service registration, a variable or a volume claim.
    fn row<'e>(&self, _key: &'e RowKey, _row: &'e TableRow, _exam: &'e ClusterView<'e>) -> Option<Symptom<'e>> {
        None
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CheckRole {
    /// It says why a job lacks allocations.
    ExplainsShortfall,
    /// It runs only if no earlier check has said so.
    LastResort,
    Other,
}

/// Whether the problems of a check are mostly the first or last moments of a more telling one.
pub(super) fn is_vague(name: &str) -> bool {
    [task_failed::TaskFailed.name(), too_few_running::TooFewRunning.name()].contains(&name)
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
    &task_failed::TaskFailed,
    &waiting_for_scheduler::WaitingForScheduler,
    &too_few_running::TooFewRunning,
    &duplicate_name::DuplicateName,
    &node_down::NodeDown,
    &node_flapping::NodeFlapping,
    &node_ineligible::NodeIneligible,
    &drain_unfinished::DrainUnfinished,
    &scheduler_paused::SchedulerPaused,
    &registration_rejected::RegistrationRejected,
    &eval_flood::EvalFlood,
    &stale_service::StaleService,
    &missing_key::MissingKey,
    &missing_volume::MissingVolume,
];
