//! Services that lack working allocations for a while, because their owners have set them up that way.
//!
//! These services take part in no other routine, so nothing can excuse an error of theirs.

use serde_json::json;

use super::{FullPool, LARGE_ALLOCATION, STEADY_POOL};
use crate::fleet::plan::jobs::{Constraint, Level};
use crate::fleet::plan::scene::Scene;
use crate::fleet::plan::{Action, Change, Condition, SECOND};
use crate::fleet::truth::DesignedShortfall;

const NODE_NAME: &str = "${node.unique.name}";

/// One of three nodes loses contact while its tasks keep running, and then reconnects.
///
/// The nodes have a datacenter of their own, because the system job has no `disconnect` block.
pub fn disconnect(scene: &mut Scene<'_>) {
    let pool = scene.names.pools.draw();
    let datacenter = scene.names.datacenters.draw();
    let node = scene.add_nodes(&pool, 3, |node| node.datacenter = datacenter.clone()).remove(0);
    let mut jobs = Vec::new();
    // Each of these jobs has exactly one allocation on the node, and room for its replacement.
    for (count, replaces) in [(1, true), (2, true), (1, false), (2, false)] {
        let job = add_disconnecting_job(scene, &pool, count, replaces);
        let plan = scene.job(&job);
        plan.apply(&Change::Constraint(Constraint::distinct_hosts(Level::Group)));
        plan.group()["Affinities"] = json!([{"LTarget": NODE_NAME, "Operand": "=", "RTarget": node, "Weight": 100}]);
        jobs.push(job);
    }
    let pinned = add_disconnecting_job(scene, &pool, 2, false);
    let attribute = NODE_NAME.to_owned();
    let value = node.clone();
    scene.job(&pinned).apply(&Change::Constraint(Constraint { level: Level::Group, attribute, operator: "=", value }));
    jobs.push(pinned);
    for job in &jobs {
        scene.job(job).spec["Datacenters"] = json!([datacenter]);
        scene.set_pull_time(job, 1..=18);
    }

    let (before, disconnected) = if scene.is_short_day() { (5..=15, 40..=60) } else { (5..=120, 40..=150) };
    scene.pause(before);
    scene.innocent(Action::SetConnected { nodes: vec![node.clone()], is_connected: false });
    scene.innocent(Action::Await(Condition::Disconnected { node: node.clone() }));
    scene.pause(disconnected);
    scene.innocent(Action::SetConnected { nodes: vec![node], is_connected: true });
}

fn add_disconnecting_job(scene: &mut Scene<'_>, pool: &str, count: u32, replaces: bool) -> String {
    let job = scene.add_job(pool, count..=count);
    let lost_after = u64::from(scene.number(20..=120)) * 60 * SECOND;
    let reconcile = scene.pick(&["best_score", "keep_original", "keep_replacement", "longest_running"]);
    scene.job(&job).group()["Disconnect"] =
        json!({"LostAfter": lost_after, "Replace": replaces, "Reconcile": reconcile});
    scene.plan.by_design.insert(job.clone(), DesignedShortfall::Disconnect);
    job
}

/// A batch job takes all or half of the room of a service with a low priority, and gives it back when it ends.
pub fn preemption(scene: &mut Scene<'_>) {
    let FullPool { pool, job: service, .. } = scene.add_full_pool();
    let low_priority = scene.pick(&[10, 20, 30]);
    scene.job(&service).spec["Priority"] = json!(low_priority);
    scene.plan.by_design.insert(service.clone(), DesignedShortfall::Preemption);

    let is_short_day = scene.is_short_day();
    let places = scene.job(&service).count();
    let count = if is_short_day || scene.one_in(2) { places } else { places / 2 };
    // The longest runs outlast the five minutes after which other shortfalls are errors.
    let lengths = if is_short_day { 45..=80 } else { scene.pick(&[45..=200, 315..=330]) };
    let run_seconds = scene.number(lengths);
    let priority = scene.pick(&[50, 70]);
    let is_dispatched = scene.one_in(2);
    let job = scene.add_job(&pool, 1..=1);
    let plan = scene.job(&job);
    if is_dispatched {
        plan.make_parameterized(run_seconds);
    } else {
        plan.make_batch(run_seconds);
        plan.is_late = true;
    }
    plan.apply(&Change::Memory(LARGE_ALLOCATION));
    plan.spec["Priority"] = json!(priority);
    plan.group()["Count"] = json!(count);
    scene.pause(10..=25);
    scene.innocent(if is_dispatched { Action::Dispatch { job } } else { Action::Register { job } });
}

/// The tasks have always exited with 0 after a batch of work. Their policy allows more restarts than they can use.
pub fn exiting_workers(scene: &mut Scene<'_>) {
    for counts in [1..=1, 2..=4] {
        let job = scene.add_job(STEADY_POOL, counts);
        let run_seconds = scene.number(20..=45);
        let plan = scene.job(&job);
        plan.run_seconds = Some(run_seconds);
        plan.group()["RestartPolicy"]["Attempts"] = json!(100);
        scene.plan.by_design.insert(job, DesignedShortfall::WorkerExits);
    }
}
