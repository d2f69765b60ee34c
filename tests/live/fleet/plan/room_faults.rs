//! Faults that take the room of other jobs. Each function writes a scene, and returns its story.
//!
//! An act that takes room is not innocent here. So these scenes have no planned drains, and a job asks for more only
//! after the fault has taken the room that it would have had.

use std::slice;

use super::scene::Decoy::*;
use super::scene::Scene;
use super::{Action, Change, NODE_DISK, Resource};

const NODE_MEMORY: u32 = 4096;
const HALF_A_NODE: Change = Change::Memory(1900);

/// The jobs use 15 of the pool's 16 places. The 8 that are left suffice for the 6 allocations with a high priority.
pub fn scale_in(scene: &mut Scene<'_>) -> String {
    let pool = scene.names.pools.draw();
    let nodes = scene.add_nodes(&pool, 8, |node| node.memory = NODE_MEMORY);
    let jobs = scene.add_jobs(&pool, 5..=5, 3..=3);
    for (job, priority) in jobs.iter().zip([80, 80, 30, 30, 30]) {
        scene.job(job).apply(&HALF_A_NODE);
        scene.job(job).spec["Priority"] = priority.into();
    }
    scene.settled_decoys(&jobs[1..4], &[NewImage, NewEnv, WriteReadVariable]);
    scene.guilty(Action::Affect(jobs.clone()));
    scene.needs_proof = true;
    let removed = scene.shuffled(&nodes);
    let wave_size = scene.pick(&[2, 4]);
    for wave in removed[..4].chunks(wave_size) {
        scene.drain(wave);
        for node in wave {
            scene.guilty(Action::Purge { node: node.clone() });
        }
        let job = scene.pick(&jobs);
        scene.decoy(&job, &[NodeMeta, WriteUnreadVariable]);
        scene.pause(2..=6);
    }
    for job in &scene.shuffled(&jobs)[..3] {
        scene.decoy(job, &[NewImage, NewEnv]);
        scene.pause(3..=8);
    }
    format!(
        "{} drains and purges 4 of the 8 nodes of pool {pool}, and jobs with a low priority give way",
        scene.culprit
    )
}

/// The pool has 10 places. A service uses 2, and short routine runs use at most one more.
pub fn dispatch_burst(scene: &mut Scene<'_>) -> String {
    let pool = scene.names.pools.draw();
    scene.add_nodes(&pool, 5, |node| node.memory = NODE_MEMORY);
    let [service, routine, flooded] = [(); 3].map(|()| scene.add_job(&pool, 2..=2));
    let jobs = [service.clone(), routine.clone(), flooded.clone()];
    for job in &jobs {
        scene.job(job).apply(&HALF_A_NODE);
    }
    scene.job(&routine).make_parameterized(3);
    scene.job(&flooded).make_parameterized(3600);
    let dispatcher = scene.innocent_sender();
    scene.innocent_by(&dispatcher, Action::Dispatch { job: routine.clone() });
    scene.settled_decoys(slice::from_ref(&service), &[NewImage, NewEnv]);
    scene.innocent_by(&dispatcher, Action::Dispatch { job: routine.clone() });
    scene.pause(2..=8);

    scene.guilty(Action::Affect(jobs.to_vec()));
    let seconds = scene.number(6..=10);
    for _ in 0..seconds {
        for _ in 0..4 {
            scene.guilty(Action::Dispatch { job: flooded.clone() });
        }
        scene.pause(1..=1);
    }
    scene.pause(3..=8);
    scene.decoy(&service, &[ScaleUp]);
    for _ in 0..3 {
        scene.pause(4..=9);
        scene.innocent_by(&dispatcher, Action::Dispatch { job: routine.clone() });
    }
    scene.decoy(&service, &[NewEnv, NodeMeta, WriteUnreadVariable]);
    format!("{} dispatches {} runs of {flooded}, which fill pool {pool}", scene.culprit, seconds * 4)
}

/// The victim has its port on two of four nodes. Another job takes it on the other two, and works.
pub fn port_taken(scene: &mut Scene<'_>) -> String {
    let pool = scene.names.pools.draw();
    scene.add_nodes(&pool, 4, |_| {});
    let [victim, holder] = [(); 2].map(|()| scene.add_job(&pool, 2..=2));
    let port = scene.number(7000..=9999);
    scene.job(&victim).apply(&Change::StaticPort(port));
    scene.settled_decoys(&[victim.clone(), holder.clone()], &[NewImage, NewEnv, WriteReadVariable]);

    scene.needs_proof = true;
    scene.guilty(Action::Affect(vec![victim.clone()]));
    scene.guilty(Action::Deploy { job: holder.clone(), change: Change::StaticPort(port) });
    scene.await_deployed(&holder);
    scene.settled_decoys(slice::from_ref(&holder), &[NewImage, NewEnv, WriteUnreadVariable]);
    scene.decoy(&victim, &[WriteReadVariable, NodeMeta]);
    scene.pause(2..=5);
    scene.decoy(&victim, &[ScaleUp]);
    scene.pause(10..=15);
    scene.decoy(&victim, &[NewEnv, WriteUnreadVariable]);
    format!("{} gives {holder} port {port}, which {victim} needs in order to grow", scene.culprit)
}

/// The jobs use 4 of the pool's 6 places, and 3 places are left afterwards. Nomad evicts nothing from a smaller node.
pub fn smaller_nodes(scene: &mut Scene<'_>) -> String {
    let pool = scene.names.pools.draw();
    let nodes = scene.add_nodes(&pool, 3, |node| node.memory = NODE_MEMORY);
    let jobs = scene.add_jobs(&pool, 2..=2, 2..=2);
    let resource = scene.pick(&[Resource::Memory, Resource::Memory, Resource::Disk]);
    for job in &jobs {
        match resource {
            Resource::Memory => scene.job(job).apply(&HALF_A_NODE),
            Resource::Disk => scene.job(job).group()["EphemeralDisk"]["SizeMB"] = (NODE_DISK * 2 / 5).into(),
        }
    }
    scene.settled_decoys(&jobs, &[NewImage, NewEnv]);
    scene.guilty(Action::Affect(jobs.clone()));
    for node in nodes {
        scene.guilty(Action::Shrink { node, resource });
        scene.pause(1..=3);
    }
    scene.decoy(&jobs[0], &[NewImage, NewImage, NewPort]);
    scene.pause(2..=8);
    scene.decoy(&jobs[1], &[ScaleUp]);
    format!("the 3 nodes of pool {pool} return with half of their {resource:?}")
}
