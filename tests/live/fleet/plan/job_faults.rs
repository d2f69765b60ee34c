//! Faults that hit jobs in the default pool. Each function writes a scene, and returns its story.

use std::slice;

use serde_json::json;

use super::planner::DEFAULT_POOL;
use super::scene::Decoy::*;
use super::scene::Scene;
use super::{Action, Change, Exposure, Failure, MAIN_TASK};

/// Waits for the job's first failure, and then deploys a change that neither causes nor repairs it.
fn deploy_after_failure(scene: &mut Scene<'_>, job: &str) {
    scene.await_hit(job);
    scene.pause(8..=16);
    scene.decoy(job, &[NewEnv]);
    scene.pause(2..=8);
    scene.unrelated_decoy(job);
}

pub fn bad_deploy(scene: &mut Scene<'_>) -> String {
    let job = scene.add_job(DEFAULT_POOL, 3..=6);
    let (change, failure) = match scene.number(0..=2) {
        0 => (scene.new_image(&job), scene.quick_crash()),
        1 => (scene.new_env(true), scene.quick_crash()),
        _ => (Change::Memory(32), Failure::OutOfMemory { after: 2 }),
    };
    deploy_mistake(scene, job, change, failure)
}

/// A deploy refers to a tag, a folder or a command that does not exist.
pub fn bad_reference(scene: &mut Scene<'_>) -> String {
    let job = scene.add_typical_job(DEFAULT_POOL);
    let path = format!("/srv/{}", scene.misleading_word());
    let (change, failure) = match scene.number(0..=3) {
        0 => {
            let value = json!([{"type": "bind", "source": path, "target": "/data"}]);
            let error = format!("invalid mount config for type \"bind\": bind source path does not exist: {path}");
            (Change::Config { key: "mount", value }, Failure::CreateContainer(error))
        }
        1 => {
            let error = format!("exec: \"{path}\": stat {path}: no such file or directory");
            (Change::Config { key: "command", value: json!(path) }, Failure::StartContainer(error))
        }
        _ => {
            let image = scene.unused_image(&job);
            let error = format!(
                "Error response from daemon: manifest for {image} not found: manifest unknown: manifest unknown"
            );
            (Change::Image { task: MAIN_TASK, image }, Failure::Pull(error))
        }
    };
    scene.needs_proof = true;
    deploy_mistake(scene, job, change, failure)
}

/// Deploys a change that makes the job fail, between innocent acts. Returns the story.
pub fn deploy_mistake(scene: &mut Scene<'_>, job: String, change: Change, failure: Failure) -> String {
    let story = format!("{} deploys {change:?} to {job}: {failure:?}", scene.culprit);
    scene.expose(&job, Exposure::WithChange(change.clone()), failure);
    scene.settled_decoys(slice::from_ref(&job), &[NewImage, NewEnv, ScaleUp, WriteReadVariable]);
    scene.unrelated_decoy(&job);
    scene.guilty(Action::Deploy { job: job.clone(), change });
    deploy_after_failure(scene, &job);
    story
}

pub fn bulk_change(scene: &mut Scene<'_>) -> String {
    let jobs = scene.add_typical_jobs(DEFAULT_POOL, 6..=9);
    let change = if scene.one_in(3) {
        scene.new_env(true)
    } else {
        let task = scene.pick(&["tracer", "log-shipper", "mesh"]);
        let repository = format!("{}/{task}", scene.registry);
        for job in &jobs {
            scene.job(job).add_sidecar(task, &format!("{repository}:4.1"));
        }
        Change::Image { task, image: format!("{repository}:4.2") }
    };
    let failure = scene.quick_crash();
    for job in &jobs {
        scene.expose(job, Exposure::WithChange(change.clone()), failure.clone());
    }
    // These jobs get no later deploy, which would bring the bad change back and so be guilty too.
    for job in jobs.iter().rev().take(2) {
        scene.job(job).group()["Update"]["AutoRevert"] = true.into();
    }
    scene.settled_decoys(&jobs[..3], &[NewImage, NewEnv, ScaleUp, WriteReadVariable]);
    scene.unrelated_decoy(&jobs[3]);
    for job in scene.shuffled(&jobs) {
        scene.guilty(Action::Deploy { job, change: change.clone() });
        scene.pause(1..=3);
    }
    for job in &jobs[2..4] {
        scene.await_hit(job);
        scene.pause(4..=8);
        scene.decoy(job, &[NewImage, NewEnv]);
    }
    format!("{} deploys {change:?} to {} jobs: {failure:?}", scene.culprit, jobs.len())
}

/// No innocent deploy comes before the first crash, because it would be as likely a cause as the guilty one.
pub fn late_crash(scene: &mut Scene<'_>) -> String {
    let job = scene.add_typical_job(DEFAULT_POOL);
    let change = scene.new_image(&job);
    let failure = Failure::Exit { code: scene.exit_code(), after: scene.number(20..=25) };
    let story = format!("{} deploys {change:?} to {job}, which becomes healthy: {failure:?}", scene.culprit);
    scene.expose(&job, Exposure::WithChange(change.clone()), failure);
    scene.settled_decoys(slice::from_ref(&job), &[ScaleUp, WriteUnreadVariable]);
    scene.guilty(Action::Deploy { job: job.clone(), change });
    scene.await_deployed(&job);
    scene.decoy(&job, &[ScaleUp, WriteUnreadVariable, NodeMeta]);
    deploy_after_failure(scene, &job);
    story
}

pub fn stop_burst(scene: &mut Scene<'_>) -> String {
    let jobs = scene.add_typical_jobs(DEFAULT_POOL, 6..=9);
    scene.needs_proof = true;
    let retired = scene.add_job(DEFAULT_POOL, 1..=2);
    scene.settled_decoys(&jobs[..3], &[NewImage, NewEnv, ScaleUp]);
    scene.innocent(Action::Stop { job: retired });
    scene.pause(5..=20);
    scene.unrelated_decoy(&jobs[0]);
    scene.guilty(Action::Affect(jobs.clone()));
    for job in scene.shuffled(&jobs) {
        scene.guilty(Action::Stop { job });
        scene.pause(0..=1);
    }
    scene.decoy(&jobs[1], &[WriteReadVariable]);
    format!("{} stops {} working services", scene.culprit, jobs.len())
}

pub fn bad_variable(scene: &mut Scene<'_>) -> String {
    let job = scene.add_typical_job(DEFAULT_POOL);
    let failure = scene.quick_crash();
    let story = format!("{} writes the variable of {job}, whose template restarts it: {failure:?}", scene.culprit);
    scene.expose(&job, Exposure::WhileActive, failure);
    scene.settled_decoys(slice::from_ref(&job), &[NewImage, NewEnv, WriteReadVariable]);
    scene.unrelated_decoy(&job);
    scene.guilty(Action::Begin { crashes: Vec::new() });
    scene.guilty(Action::WriteVariable { job: job.clone(), restarts: true });
    scene.pause(0..=1);
    scene.decoy(&job, &[WriteUnreadVariable]);
    deploy_after_failure(scene, &job);
    story
}

/// No deploy comes before the first crash, because the log would then be that of [`late_crash`].
pub fn leak(scene: &mut Scene<'_>) -> String {
    let job = scene.add_typical_job(DEFAULT_POOL);
    let after = scene.number(8..=13);
    scene.expose(&job, Exposure::WhileActive, Failure::OutOfMemory { after });
    scene.pause(10..=20);
    scene.settled_decoys(slice::from_ref(&job), &[ScaleUp, WriteUnreadVariable]);
    scene.unrelated_decoy(&job);
    scene.guilty(Action::Begin { crashes: vec![job.clone()] });
    deploy_after_failure(scene, &job);
    format!("{job} leaks memory")
}

pub fn never_worked(scene: &mut Scene<'_>) -> String {
    let job = scene.add_job(DEFAULT_POOL, 1..=3);
    scene.job(&job).is_late = true;
    let failure =
        if scene.one_in(2) { scene.quick_crash() } else { Failure::CreateContainer("no command specified".into()) };
    let story = format!("{} registers {job}: {failure:?}", scene.culprit);
    scene.expose(&job, Exposure::Always, failure);
    scene.decoy(&job, &[WriteReadVariable]);
    scene.pause(1..=20);
    scene.guilty(Action::Register { job: job.clone() });
    deploy_after_failure(scene, &job);
    scene.pause(10..=20);
    scene.decoy(&job, &[NewImage, WriteUnreadVariable]);
    story
}
