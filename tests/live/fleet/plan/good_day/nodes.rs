//! What happens to nodes on a good day.

use super::{FullPool, SMALL_NODE};
use crate::fleet::plan::planner::DEFAULT_POOL;
use crate::fleet::plan::scene::Scene;
use crate::fleet::plan::{Action, Condition, NodePlan};

fn drain_and_shut_down(scene: &mut Scene<'_>, sender: &str, nodes: &[String]) {
    for node in nodes {
        scene.innocent_by(sender, Action::Drain { node: node.clone() });
    }
    for node in nodes {
        scene.innocent(Action::Await(Condition::Drained { node: node.clone() }));
    }
    scene.pause(2..=5);
    scene.innocent(Action::SetConnected { nodes: nodes.to_vec(), is_connected: false });
}

/// A scale-up waits for a new node. After the peak, the oldest node is retired.
pub fn autoscaling(scene: &mut Scene<'_>) {
    let FullPool { pool, nodes, job } = scene.add_full_pool();
    let sender = scene.innocent_sender();
    for (old, boot_seconds) in nodes.into_iter().zip([40..=80, 90..=220]) {
        scene.pause(5..=20);
        scene.innocent_by(&sender, Action::Scale { job: job.clone(), by: 2 });
        scene.pause(boot_seconds);
        let node = NodePlan { memory: SMALL_NODE, ..scene.new_node(&pool) };
        scene.innocent(Action::Join(node));
        scene.await_deployed(&job);
        scene.pause(10..=25);
        scene.innocent_by(&sender, Action::Scale { job: job.clone(), by: -2 });
        scene.pause(10..=15);
        drain_and_shut_down(scene, &sender, std::slice::from_ref(&old));
        if scene.one_in(2) {
            scene.pause(1..=3);
            scene.innocent_by(&sender, Action::Purge { node: old });
        }
    }
}

/// Nodes are taken away, with and without notice. The others have room for their work.
pub fn spot_market(scene: &mut Scene<'_>) {
    let pool = scene.names.pools.draw();
    let count = scene.number(4..=6);
    let mut nodes = scene.add_nodes(&pool, count, |_| {});
    let mut jobs = scene.add_jobs(&pool, 2..=2, 3..=5);
    jobs.push(scene.add_job(&pool, 1..=1));
    for job in &jobs {
        scene.set_pull_time(job, 1..=18);
    }
    let sender = scene.innocent_sender();
    for has_notice in [false, true, false, true, false] {
        scene.pause(15..=40);
        let count = scene.number(1..=3) as usize;
        let taken: Vec<String> = nodes.drain(..count).collect();
        if has_notice {
            drain_and_shut_down(scene, &sender, &taken);
        } else {
            scene.innocent(Action::SetConnected { nodes: taken.clone(), is_connected: false });
            scene.innocent(Action::Await(Condition::Down { nodes: taken }));
        }
        scene.pause(10..=30);
        for _ in 0..count {
            let node = scene.new_node(&pool);
            nodes.push(node.name.clone());
            scene.innocent(Action::Join(node));
        }
    }
}

/// Nodes are drained and rebooted in waves. A slow reboot outlasts the grace for heartbeats.
pub fn patching(scene: &mut Scene<'_>) {
    let nodes = scene.plan.nodes.iter().filter(|node| node.pool == DEFAULT_POOL);
    let nodes: Vec<String> = nodes.map(|node| node.name.clone()).collect();
    let singleton = scene.add_job(DEFAULT_POOL, 1..=1);
    scene.set_pull_time(&singleton, 14..=55);
    let sender = scene.innocent_sender();
    for wave in nodes.chunks(scene.number(2..=3) as usize) {
        scene.pause(10..=25);
        drain_and_shut_down(scene, &sender, wave);
        if !scene.one_in(3) {
            scene.innocent(Action::Await(Condition::Down { nodes: wave.to_vec() }));
        }
        scene.pause(5..=12);
        for node in wave {
            scene.innocent(Action::BootPatched { node: node.clone() });
            scene.pause(2..=3);
            scene.innocent_by(&sender, Action::MakeEligible { node: node.clone() });
        }
        // Garbage collection comes between two waves, because it would remove a node that is rebooting.
        if scene.one_in(5) {
            scene.innocent(Action::CollectGarbage);
        }
    }
}
