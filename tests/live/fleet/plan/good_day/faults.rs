//! Each good day has one of these real faults. Somebody should act on each of them.

use std::slice;

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{FullPool, STEADY_POOL, batch};
use crate::fleet::plan::chain_faults::{Chain, deploy_plain_exit};
use crate::fleet::plan::jobs::{Constraint, Level};
use crate::fleet::plan::scene::Scene;
use crate::fleet::plan::{Action, Change, Condition, Exposure, Failure};
use crate::fleet::truth::FaultNumber;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DayFault {
    CrashLoop,
    DeployTakesAllDown,
    CleanExits,
    NoRoomLeft,
    ScaleUpWithoutNodes,
    BuildsFail,
    CronFails,
    TasksOfNodeDie,
    DeployCannotSucceed,
    SlowLeak,
    BrokenChain,
    BadDeploys,
}

impl DayFault {
    pub const ALL: [DayFault; 12] = [
        DayFault::CrashLoop,
        DayFault::DeployTakesAllDown,
        DayFault::CleanExits,
        DayFault::NoRoomLeft,
        DayFault::ScaleUpWithoutNodes,
        DayFault::BuildsFail,
        DayFault::CronFails,
        DayFault::TasksOfNodeDie,
        DayFault::DeployCannotSucceed,
        DayFault::SlowLeak,
        DayFault::BrokenChain,
        DayFault::BadDeploys,
    ];

    /// The day's real fault comes before the abandoned job in the list of faults.
    pub const NUMBER: FaultNumber = 0;

    /// A fault must be an error within this many seconds of its first harm.
    pub const DEADLINE: u32 = 360;

    pub fn of_seed(seed: u64) -> Self {
        Self::ALL[seed as usize % Self::ALL.len()]
    }

    /// How long the day goes on after the first harm. A fault that ends by itself makes for a short day.
    pub fn watched_seconds(self) -> u32 {
        if self == DayFault::DeployTakesAllDown { 130 } else { Self::DEADLINE }
    }

    pub(in crate::fleet::plan) fn writer(self) -> fn(&mut Scene<'_>) -> String {
        match self {
            DayFault::CrashLoop => crash_loop,
            DayFault::DeployTakesAllDown => deploy_takes_all_down,
            DayFault::CleanExits => clean_exits,
            DayFault::NoRoomLeft => no_room_left,
            DayFault::ScaleUpWithoutNodes => scale_up_without_nodes,
            DayFault::BuildsFail => builds_fail,
            DayFault::CronFails => cron_fails,
            DayFault::TasksOfNodeDie => tasks_of_node_die,
            DayFault::DeployCannotSucceed => deploy_cannot_succeed,
            DayFault::SlowLeak => slow_leak,
            DayFault::BrokenChain => broken_chain,
            DayFault::BadDeploys => bad_deploys,
        }
    }
}

/// Lets the job work for a while before the fault may harm it.
fn affect_later(scene: &mut Scene<'_>, job: &str) {
    scene.pause(20..=40);
    scene.guilty(Action::Affect(vec![job.to_owned()]));
}

fn fail_later(scene: &mut Scene<'_>, job: &str, failure: Failure) {
    scene.expose(job, Exposure::WhileActive, failure);
    affect_later(scene, job);
    scene.guilty(Action::Begin { crashes: vec![job.to_owned()] });
}

fn crash_loop(scene: &mut Scene<'_>) -> String {
    let job = scene.add_job(STEADY_POOL, 1..=4);
    let failure = scene.quick_crash();
    fail_later(scene, &job, failure);
    format!("{job} crashes after each start")
}

fn deploy_takes_all_down(scene: &mut Scene<'_>) -> String {
    let job = scene.add_job(STEADY_POOL, 2..=4);
    scene.set_update(&job, "MaxParallel", 4);
    if scene.one_in(2) {
        scene.set_pull_time(&job, 80..=100);
    } else {
        scene.add_prestart_task(&job, 80..=100);
    }
    scene.pause(10..=15);
    let change = scene.new_image(&job);
    scene.guilty(Action::Affect(vec![job.clone()]));
    scene.guilty(Action::Deploy { job: job.clone(), change });
    format!("a deploy replaces all allocations of {job} at once, and they take over a minute to start")
}

fn clean_exits(scene: &mut Scene<'_>) -> String {
    let job = scene.add_job(STEADY_POOL, 1..=3);
    let after = scene.number(1..=8);
    fail_later(scene, &job, Failure::Exit { code: 0, after });
    format!("the tasks of {job} exit with 0, {after} s after each start")
}

fn no_room_left(scene: &mut Scene<'_>) -> String {
    let FullPool { nodes, job, .. } = scene.add_full_pool();
    let node = scene.pick(&nodes);
    affect_later(scene, &job);
    if scene.one_in(3) {
        scene.drain(slice::from_ref(&node));
        return format!("{node} is drained, and no other node has room for {job}");
    }
    scene.guilty(Action::Affect(vec![node.clone()]));
    scene.guilty(Action::SetConnected { nodes: vec![node.clone()], is_connected: false });
    format!("{node} is lost, and no other node has room for {job}")
}

fn scale_up_without_nodes(scene: &mut Scene<'_>) -> String {
    let job = scene.add_full_pool().job;
    affect_later(scene, &job);
    let by = scene.number(1..=4).into();
    scene.guilty(Action::Scale { job: job.clone(), by });
    format!("{job} is scaled up by {by}, and never gets the nodes for it")
}

fn builds_fail(scene: &mut Scene<'_>) -> String {
    let job = batch::add_build_job(scene, STEADY_POOL);
    Scene::add_innocent(scene, |scene| batch::dispatch_builds(scene, &job));
    scene.pause(45..=55);
    let after = scene.number(2..=6);
    fail_later(scene, &job, Failure::Exit { code: 1, after });
    format!("all builds of {job} begin to fail, with the exit code of its usual failures")
}

fn cron_fails(scene: &mut Scene<'_>) -> String {
    let job = batch::add_cron_job(scene);
    scene.guilty(Action::Await(Condition::Working { job: job.clone() }));
    let failure = scene.quick_crash();
    fail_later(scene, &job, failure);
    format!("the periodic job {job} stops succeeding")
}

/// The nodes have a datacenter of their own, which the system job does not run in.
fn tasks_of_node_die(scene: &mut Scene<'_>) -> String {
    let pool = scene.names.pools.draw();
    let datacenter = scene.names.datacenters.draw();
    let count = scene.number(1..=3);
    let node = scene.add_nodes(&pool, count, |node| node.datacenter = datacenter.clone()).remove(0);
    let mut objects = scene.add_jobs(&pool, 3..=4, count..=count);
    for job in &objects {
        scene.job(job).spec["Datacenters"] = json!([datacenter]);
        scene.job(job).apply(&Change::Constraint(Constraint::distinct_hosts(Level::Group)));
        scene.expose(job, Exposure::OnFaultyNode, Failure::DeadDocker);
    }
    objects.push(node.clone());
    scene.pause(20..=40);
    scene.guilty(Action::Affect(objects));
    scene.guilty(Action::Break { node: node.clone(), ends_tasks: true });
    scene.pause(20..=30);
    scene.guilty(Action::ReportDeadDriver { node: node.clone() });
    format!("Docker dies on {node}, and its tasks can run nowhere else")
}

fn deploy_cannot_succeed(scene: &mut Scene<'_>) -> String {
    let job = scene.add_job(STEADY_POOL, 2..=4);
    let change = scene.new_image(&job);
    let story = if scene.one_in(2) {
        scene.add_prestart_task(&job, 3600..=3600);
        format!("a rolling deploy of {job} hangs in a prestart task")
    } else {
        scene.set_update(&job, "Canary", 1);
        let failure = scene.quick_crash();
        scene.expose(&job, Exposure::WithChange(change.clone()), failure);
        format!("the canary of {job} crashes after each start")
    };
    affect_later(scene, &job);
    scene.guilty(Action::Deploy { job, change });
    story
}

fn slow_leak(scene: &mut Scene<'_>) -> String {
    let job = scene.add_job(STEADY_POOL, 1..=3);
    let after = scene.number(40..=75);
    fail_later(scene, &job, Failure::OutOfMemory { after });
    format!("the tasks of {job} run out of memory {after} s after each start")
}

fn broken_chain(scene: &mut Scene<'_>) -> String {
    Chain::add(scene, STEADY_POOL).deploy_crash(scene)
}

fn bad_deploys(scene: &mut Scene<'_>) -> String {
    let mut jobs = Vec::new();
    scene.pause(20..=40);
    for _ in 0..4 {
        jobs.push(deploy_plain_exit(scene, STEADY_POOL));
        scene.pause(2..=12);
    }
    format!("{jobs:?} get unrelated versions that exit with 1")
}

pub fn abandoned_job(scene: &mut Scene<'_>) -> String {
    let job = scene.add_job(STEADY_POOL, 1..=1);
    scene.job(&job).is_late = true;
    let failure = if scene.one_in(2) { Failure::RegistryLogin } else { scene.quick_crash() };
    scene.expose(&job, Exposure::Always, failure);
    scene.guilty(Action::WriteVariable { job: job.clone(), restarts: true });
    scene.guilty(Action::Affect(vec![job.clone()]));
    scene.guilty(Action::Register { job: job.clone() });
    format!("{job} has never worked")
}
