//! The plan of a good day: much routine, an abandoned job, and one real fault that has jobs of its own.
//!
//! The scripts begin early, so that a short day has most kinds of routine too.

mod batch;
mod by_design;
mod faults;
mod nodes;
mod services;

use std::ops::RangeInclusive;

use serde_json::json;

use super::planner::Planner;
use super::scene::{Decoy, Scene};
use super::{Action, Change, Plan, SECOND, Startup, dice_for};
use crate::fleet::truth::FaultKind;
pub use faults::DayFault;

/// No node of this pool is ever drained or lost. The nodes of the default pool are patched all day.
const STEADY_POOL: &str = "steady";

// A small node has the megabytes for two large allocations and for the system job.
const SMALL_NODE: u32 = 4096;
const LARGE_ALLOCATION: u32 = 1800;

const ROUTINES: [fn(&mut Scene<'_>); 23] = [
    services::rolling_deploys,
    services::canary_deploys,
    services::blue_green_deploys,
    services::singleton_deploys,
    services::deploys_all_at_once,
    services::system_deploys,
    services::long_prestart,
    services::autoscaling,
    services::scale_to_zero,
    services::review_apps,
    services::rotations,
    services::rare_crashes,
    services::chain_deploys,
    services::quiet_jobs,
    nodes::autoscaling,
    nodes::spot_market,
    nodes::patching,
    batch::builds,
    batch::cron,
    batch::long_prestart,
    by_design::disconnect,
    by_design::preemption,
    by_design::exiting_workers,
];

impl Plan {
    pub fn good_day(seed: u64) -> Self {
        let mut planner = Planner::new(dice_for(seed));
        planner.add_nodes(STEADY_POOL, 3, |_| {});
        let fault = DayFault::of_seed(seed);
        Scene::add_fault(&mut planner, FaultKind::OnGoodDay(fault), fault.writer());
        Scene::add_fault(&mut planner, FaultKind::NeverWorked, faults::abandoned_job);
        for routine in ROUTINES {
            Scene::add_innocent(&mut planner, routine);
        }
        Scene::add_innocent(&mut planner, services::health_checks);
        // Slow starts need Nomad's default deadlines.
        for job in planner.plan.jobs.iter_mut().filter(|job| job.is_service()) {
            job.group()["Update"]["HealthyDeadline"] = json!(300 * SECOND);
            job.group()["Update"]["ProgressDeadline"] = json!(600 * SECOND);
        }
        planner.plan
    }
}

/// A service that leaves no room for a further allocation in its pool.
struct FullPool {
    pool: String,
    nodes: Vec<String>,
    job: String,
}

impl Scene<'_> {
    fn is_short_day(&self) -> bool {
        let kind = self.plan.faults[DayFault::NUMBER].kind;
        matches!(kind, FaultKind::OnGoodDay(fault) if fault.watched_seconds() < DayFault::DEADLINE)
    }

    fn add_full_pool(&mut self) -> FullPool {
        let pool = self.names.pools.draw();
        let count = self.number(2..=3);
        let nodes = self.add_nodes(&pool, count, |node| node.memory = SMALL_NODE);
        let job = self.add_job(&pool, 2 * count..=2 * count);
        self.job(&job).apply(&Change::Memory(LARGE_ALLOCATION));
        FullPool { pool, nodes, job }
    }

    fn set_update(&mut self, job: &str, setting: &str, value: u32) {
        self.job(job).group()["Update"][setting] = json!(value);
    }

    fn deploy(&mut self, job: &str) {
        self.decoy(job, &[Decoy::NewImage, Decoy::NewImage, Decoy::NewEnv]);
    }

    fn set_pull_time(&mut self, job: &str, seconds: RangeInclusive<u32>) {
        let startup = Startup { pull_seconds: self.number(seconds), ..Startup::QUICK };
        self.innocent(Action::SetStartup { job: job.to_owned(), startup });
    }

    fn add_prestart_task(&mut self, job: &str, seconds: RangeInclusive<u32>) {
        self.job(job).add_prestart_task();
        let startup = Startup { prestart_seconds: self.number(seconds), ..Startup::QUICK };
        self.innocent(Action::SetStartup { job: job.to_owned(), startup });
    }
}

#[test]
fn twelve_days_in_a_row_have_every_fault() {
    for first in [1, 11] {
        let kinds: Vec<FaultKind> =
            (first..first + 12).map(|seed| Plan::good_day(seed).faults[DayFault::NUMBER].kind).collect();
        assert!(DayFault::ALL.iter().all(|fault| kinds.contains(&FaultKind::OnGoodDay(*fault))), "{kinds:?}");
    }
}

#[test]
fn every_day_has_health_checks_and_each_shortfall_by_design() {
    use crate::fleet::truth::DesignedShortfall::{Disconnect, Preemption, WorkerExits};

    for seed in 0..100 {
        let plan = Plan::good_day(seed);
        for shortfall in [Disconnect, Preemption, WorkerExits] {
            assert!(plan.by_design.values().any(|planned| *planned == shortfall), "seed {seed} lacks {shortfall:?}");
        }
        let checks = plan.jobs.iter().map(|job| &job.spec["TaskGroups"][0]["Services"][0]["Checks"][0]);
        let (restarting, others): (Vec<_>, Vec<_>) = checks.partition(|check| check["CheckRestart"].is_object());
        assert!(!restarting.is_empty() && others.iter().any(|check| check.is_object()), "seed {seed}");
    }
}
