//! Each check has a short story in which it fires, ends, and leaves a look-alike alone. A snapshot has the
//! sentences of the problem while it is open, and after it has ended.
//!
//! An invented story can be wrong about Nomad, so each check also has a recording in `checks.rs`.

mod allocations;
mod batch_jobs;
mod deployments;
mod failed_snapshots;
mod harness;
#[cfg(feature = "live")]
mod health_checks;
mod keystore;
mod nodes;
mod peers_json;
mod servers;
mod storage;
mod tasks;

use jiff::ToSpan;
use serde_json::json;

use crate::support::doctor_json::Severity::{Error, Warning};
use crate::support::story::{Alloc, JobSpec, Story, batch, periodic, service, system};
use crate::support::transcript::snapshot;
use harness::Scenario;

/// Makes a test of each function, which has the name of its check. A scenario cannot be marked as ignored.
macro_rules! scenarios {
    ($($module:ident::$check:ident $(with $feature:literal)?,)*) => {
        pub const CHECKS: &[&str] = &[$(stringify!($check)),*];

        $(
            #[test]
            $(#[cfg(feature = $feature)])?
            fn $check() {
                let check = stringify!($check);
                snapshot!(check, Scenario::play(check, $module::$check));
            }
        )*
    };
}

scenarios! {
    allocations::allocs_lost,
    allocations::duplicate_name,
    allocations::group_replaced,
    allocations::interrupted,
    allocations::misplaced,
    allocations::preempted,
    allocations::stopped_in_bulk,
    allocations::too_few_running,
    allocations::unplaceable,
    batch_jobs::launches_blocked,
    batch_jobs::launches_missed,
    batch_jobs::run_unfinished,
    batch_jobs::runs_failing,
    batch_jobs::schedule_unreadable,
    batch_jobs::wrong_count,
    deployments::awaiting_promotion,
    deployments::checks_failed,
    deployments::deployment_failed,
    deployments::deployment_paused,
    deployments::deployment_reverted,
    deployments::deployment_stalled,
    deployments::frequent_rollbacks,
    failed_snapshots::snapshots_failing,
    keystore::key_not_in_keystore,
    nodes::drain_unfinished,
    nodes::driver_unhealthy,
    nodes::node_down,
    nodes::node_flapping,
    nodes::node_id_shared,
    nodes::node_ineligible,
    nodes::tasks_ended,
    peers_json::peers_json_unusable,
    servers::eval_flood,
    servers::evals_failing,
    servers::frequent_elections,
    servers::registration_rejected,
    servers::scheduler_paused,
    servers::token_expired,
    servers::voter_lost,
    servers::waiting_for_scheduler,
    storage::claim_stuck,
    storage::missing_key,
    storage::missing_volume,
    storage::plugin_unhealthy,
    storage::volume_unreachable,
    tasks::cannot_start,
    tasks::crash_loop,
    tasks::frequent_restarts,
    tasks::reschedules_exhausted,
    tasks::service_unregistered,
    tasks::stale_service,
    tasks::still_running,
    tasks::task_failed,
    tasks::template_waiting,
    health_checks::check_failing with "live",
    health_checks::check_warning with "live",
}
