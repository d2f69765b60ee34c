//! Faults of nodes. Each function writes a scene, and returns its story.

use serde_json::json;

use super::jobs::{Constraint, Level};
use super::planner::DEFAULT_POOL;
use super::scene::Decoy::*;
use super::scene::Scene;
use super::{Action, Change, Condition, Exposure, Failure, NodePlan};
use crate::fleet::server::VERSION;

const SETUP_ERRORS: [&str; 2] = [
    "pre-run hook \"network\" failed: failed to configure networking for alloc: failed to initialize table forwarding \
     rules: failed to list iptables chains",
    "pre-run hook \"alloc_dir\" failed: failed to mount the secrets directory: operation not permitted",
];

/// Gives each job a reason for new allocations. Sometimes one token makes the same change to most of them.
fn bring_new_allocations(scene: &mut Scene<'_>, jobs: &[String]) {
    let jobs = scene.shuffled(jobs);
    let (in_bulk, singly) = jobs.split_at(if scene.one_in(3) { jobs.len() - 1 } else { 0 });
    let sender = scene.innocent_sender();
    let change = scene.new_env(false);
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
    let mut failures = vec![Failure::CreateContainer("error creating overlay mount: invalid argument".into())];
    if scene.one_in(2) {
        failures.push(Failure::StartContainer("unable to apply cgroup configuration".into()));
    }
    for (job, failure) in jobs.iter().zip(failures.iter().cycle()) {
        scene.expose(job, Exposure::OnFaultyNode, failure.clone());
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
    scene.job(&local).apply(&Change::Constraint(Constraint::distinct_hosts(Level::Job)));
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

/// Only a pull needs room on the disk, so every failure names the tag that an innocent deploy has just set.
pub fn full_disk(scene: &mut Scene<'_>) -> String {
    let pool = scene.names.pools.draw();
    let nodes = scene.add_nodes(&pool, 4, |_| {});
    let jobs = scene.add_jobs(&pool, 1..=3, 4..=5);
    for job in &jobs {
        let blob = scene.number(100_000_000..=999_999_999);
        let write = scene.pick(&[
            format!("failed to register layer: write /usr/lib/lib{job}.so"),
            format!("failed to register layer: Error processing tar file(exit status 1): write /bin/{job}"),
            format!("write /var/lib/docker/tmp/GetImageBlob{blob}"),
        ]);
        let error = format!("{write}: no space left on device");
        scene.expose(job, Exposure::OnFaultyNode, Failure::Pull(error));
    }
    scene.settled_decoys(&jobs[..1], &[NewEnv, WriteUnreadVariable]);
    let full = scene.number(2..=4) as usize;
    for node in &nodes[..full] {
        scene.guilty(Action::Break { node: node.clone(), ends_tasks: false });
    }
    for job in &jobs {
        scene.pause(1..=8);
        scene.decoy(job, &[NewImage]);
    }
    format!("the disks of {full} of the 4 nodes of pool {pool} are full when {jobs:?} get new tags")
}

/// Each job needs every node of the pool, so it still suffers when the client reports the driver.
pub fn dead_driver(scene: &mut Scene<'_>) -> String {
    let pool = scene.names.pools.draw();
    let count = scene.number(1..=3);
    let node = scene.add_nodes(&pool, count, |_| {}).remove(0);
    let jobs = scene.add_jobs(&pool, 2..=3, count..=count);
    for job in &jobs {
        if count > 1 {
            scene.job(job).apply(&Change::Constraint(Constraint::distinct_hosts(Level::Group)));
        }
        scene.expose(job, Exposure::OnFaultyNode, Failure::DeadDocker);
    }
    scene.pause(5..=15);
    scene.decoy(&jobs[0], &[NewImage]);
    scene.pause(0..=3);
    scene.guilty(Action::Affect(vec![node.clone()]));
    scene.guilty(Action::Break { node: node.clone(), ends_tasks: true });
    scene.pause(1..=5);
    scene.decoy(&jobs[1], &[NewImage, NewEnv]);
    scene.pause(24..=27);
    scene.guilty(Action::ReportDeadDriver { node: node.clone() });
    scene.pause(3..=8);
    scene.decoy(&jobs[0], &[NewImage, NewPort, WriteUnreadVariable]);
    format!("Docker dies on {node} during deploys, and the client reports it half a minute later")
}
