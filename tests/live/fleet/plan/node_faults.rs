//! Faults of nodes. Each function writes a scene, and returns its story.

use serde_json::json;

use super::planner::DEFAULT_POOL;
use super::scene::Decoy::*;
use super::scene::Scene;
use super::{Action, Condition, Exposure, Failure, NodePlan};
use crate::fleet::server::VERSION;

const SETUP_ERRORS: [&str; 2] = [
    "pre-run hook \"network\" failed: failed to configure networking for alloc: failed to initialize table forwarding \
     rules: failed to list iptables chains",
    "pre-run hook \"alloc_dir\" failed: failed to mount the secrets directory: operation not permitted",
];

const DRIVER_ERRORS: [&str; 2] = [
    "failed to create container: Error response from daemon: error creating overlay mount: invalid argument",
    "Failed to start container: Error response from daemon: failed to create shim task: OCI runtime create failed: \
     unable to apply cgroup configuration",
];

/// Gives each job a reason for new allocations. Sometimes one token makes the same change to most of them.
fn bring_new_allocations(scene: &mut Scene<'_>, jobs: &[String]) {
    let jobs = scene.shuffled(jobs);
    let (in_bulk, singly) = jobs.split_at(if scene.one_in(3) { jobs.len() - 1 } else { 0 });
    let (sender, change) = (scene.innocent_sender(), scene.new_env(false));
    for job in in_bulk {
        scene.pause(1..=2);
        scene.innocent_by(&sender, Action::Deploy { job: job.clone(), change: change.clone() });
    }
    for job in singly {
        scene.pause(2..=6);
        scene.decoy(job, &[NewImage, NewImage, NewEnv, ScaleUp]);
    }
}

pub fn client_upgrade(scene: &mut Scene<'_>) -> String {
    let pool = scene.names.pools.draw();
    let old_version = scene.pick(&["1.9.7", "1.10.5", "1.11.1"]);
    let set_version = |node: &mut NodePlan| node.attributes.extend([("nomad.version", old_version.to_owned())]);
    let upgraded = scene.add_nodes(&pool, 6, set_version);
    scene.add_nodes(&pool, 3, |node| {
        set_version(node);
        node.is_spare = true;
    });
    let jobs = scene.add_jobs(&pool, 4..=6, 3..=5);
    let error = scene.pick(&SETUP_ERRORS);
    for job in &jobs {
        scene.expose(job, Exposure::OnFaultyNode, Failure::Setup(error.into()));
    }
    scene.settled_decoys(&jobs[..2], &[NewImage, NewEnv, ScaleUp]);
    let drains_first = scene.one_in(3);
    for pair in upgraded.chunks(2) {
        if drains_first {
            scene.drain(pair);
        }
        for node in pair {
            scene.guilty(Action::Upgrade { node: node.clone(), version: VERSION.into() });
            if drains_first {
                scene.guilty(Action::MakeEligible { node: node.clone() });
            }
            scene.pause(1..=2);
        }
        let job = scene.pick(&jobs);
        scene.decoy(&job, &[NewImage, NewEnv, NodeMeta, WriteUnreadVariable]);
        scene.pause(1..=3);
    }
    bring_new_allocations(scene, &jobs);
    scene.unrelated_decoy(&jobs[0]);
    let drains = if drains_first { format!("after drains by {}", scene.culprit) } else { "in place".to_owned() };
    format!("6 of 9 nodes of pool {pool} are upgraded from {old_version} {drains}, and fail new allocations")
}

pub fn bad_node_image(scene: &mut Scene<'_>) -> String {
    let pool = scene.names.pools.draw();
    let replaced = scene.add_nodes(&pool, 4, |_| {});
    scene.add_nodes(&pool, 3, |node| node.is_spare = true);
    let jobs = scene.add_jobs(&pool, 4..=6, 3..=5);
    let errors = if scene.one_in(2) { &DRIVER_ERRORS[..] } else { &DRIVER_ERRORS[..1] };
    for (job, error) in jobs.iter().zip(errors.iter().cycle()) {
        scene.expose(job, Exposure::OnFaultyNode, Failure::Driver((*error).into()));
    }
    let image = format!("ami-0{:08x}{:08x}", scene.number(0..=u32::MAX - 1), scene.number(0..=u32::MAX - 1));
    let kernel = scene.pick(&["6.12.9-cloud-amd64", "6.1.0-31-cloud-amd64"]);
    scene.settled_decoys(&jobs[..2], &[NewImage, NewEnv, ScaleUp]);
    for pair in replaced.chunks(2) {
        for _ in pair {
            let mut node = scene.new_node(&pool);
            node.attributes.extend([("platform.aws.ami-id", image.clone()), ("kernel.version", kernel.to_owned())]);
            node.is_faulty = true;
            scene.guilty(Action::Join(node));
            scene.pause(1..=2);
        }
        let job = scene.pick(&jobs);
        scene.decoy(&job, &[NewImage, NewEnv, NodeMeta, WriteUnreadVariable]);
        scene.pause(1..=3);
        scene.drain(pair);
        for node in pair {
            scene.guilty(Action::Purge { node: node.clone() });
        }
    }
    bring_new_allocations(scene, &jobs[1..]);
    format!("{} replaces 4 of 7 nodes of pool {pool} with {image}, on which tasks fail", scene.culprit)
}

pub fn flapping(scene: &mut Scene<'_>) -> String {
    let datacenter = scene.names.datacenters.draw();
    let count = scene.number(5..=7);
    let nodes = scene.add_nodes(DEFAULT_POOL, count, |node| node.datacenter.clone_from(&datacenter));
    let mut jobs = scene.add_jobs(DEFAULT_POOL, 2..=3, 4..=6);
    for job in &jobs {
        scene.job(job).spec["Datacenters"] = json!(["*"]);
    }
    let local = scene.add_job(DEFAULT_POOL, count - 1..=count - 1);
    scene.job(&local).spec["Datacenters"] = json!([datacenter]);
    scene.job(&local).spec["Constraints"] = json!([{"Operand": "distinct_hosts", "RTarget": "true"}]);
    let system = scene.add_job(DEFAULT_POOL, 1..=1);
    scene.job(&system).spec["Datacenters"] = json!([datacenter]);
    scene.job(&system).set_type("system");
    jobs.push(local);

    let returning = scene.number(2..=count - 2) as usize;
    scene.guilty(Action::Affect([&nodes[..], &jobs, &[system]].concat()));
    for back in [&nodes[..], &nodes[..], &nodes[..returning]] {
        scene.guilty(Action::SetConnected { nodes: nodes.clone(), is_connected: false });
        scene.pause(5..=15);
        let job = scene.pick(&jobs);
        scene.decoy(&job, &[NewImage, NewEnv, WriteUnreadVariable]);
        scene.guilty(Action::Await(Condition::Down { nodes: nodes.clone() }));
        scene.pause(3..=5);
        scene.guilty(Action::SetConnected { nodes: back.to_vec(), is_connected: true });
        scene.pause(2..=3);
        let job = scene.pick(&jobs);
        scene.decoy(&job, &[NodeMeta, WriteUnreadVariable]);
        scene.pause(5..=7);
    }
    format!("the {count} nodes of datacenter {datacenter} go down three times, and {returning} are back at the end")
}
