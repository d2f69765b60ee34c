//! What happens to services and system jobs on a good day.

use serde_json::json;

use super::STEADY_POOL;
use crate::fleet::plan::chain_faults::{Chain, ChainLink};
use crate::fleet::plan::planner::DEFAULT_POOL;
use crate::fleet::plan::scene::{Decoy, Scene};
use crate::fleet::plan::services::Discovery;
use crate::fleet::plan::{Action, Condition, SECOND};

pub fn rolling_deploys(scene: &mut Scene<'_>) {
    let jobs = scene.add_jobs(DEFAULT_POOL, 3..=3, 2..=5);
    scene.set_update(&jobs[0], "MaxParallel", 1);
    scene.job(&jobs[1]).group()["Update"]["AutoRevert"] = json!(true);
    let image = format!("{}/proxy:2.4", scene.registry);
    scene.job(&jobs[2]).add_sidecar("proxy", &image);
    for job in jobs.iter().cycle().take(10) {
        scene.pause(5..=30);
        scene.set_pull_time(job, 1..=12);
        scene.deploy(job);
        scene.await_deployed(job);
    }
}

pub fn canary_deploys(scene: &mut Scene<'_>) {
    let job = scene.add_job(STEADY_POOL, 2..=4);
    deploy_with_canaries(scene, &job, 1);
}

pub fn blue_green_deploys(scene: &mut Scene<'_>) {
    let job = scene.add_job(STEADY_POOL, 2..=3);
    let count = scene.job(&job).count();
    deploy_with_canaries(scene, &job, count);
}

fn deploy_with_canaries(scene: &mut Scene<'_>, job: &str, canaries: u32) {
    let is_automatic = scene.one_in(3);
    scene.set_update(job, "Canary", canaries);
    scene.job(job).group()["Update"]["AutoPromote"] = json!(is_automatic);
    for longest_wait in [40, 340, 60] {
        scene.pause(10..=50);
        scene.deploy(job);
        if !is_automatic {
            scene.innocent(Action::Await(Condition::CanariesHealthy { job: job.to_owned() }));
            scene.pause(10..=longest_wait);
            scene.innocent(Action::Promote { job: job.to_owned() });
        }
        scene.await_deployed(job);
    }
}

/// Nothing of a singleton works while its new image is pulled.
pub fn singleton_deploys(scene: &mut Scene<'_>) {
    let job = scene.add_job(DEFAULT_POOL, 1..=1);
    for pull_seconds in [14..=50, 1..=5, 50..=130, 12..=25] {
        scene.pause(15..=45);
        scene.set_pull_time(&job, pull_seconds);
        scene.deploy(&job);
        scene.await_deployed(&job);
    }
}

/// All allocations are replaced together, and are back in well under 30 seconds.
pub fn deploys_all_at_once(scene: &mut Scene<'_>) {
    let job = scene.add_job(STEADY_POOL, 2..=3);
    scene.set_update(&job, "MaxParallel", 3);
    for pull_seconds in [13..=17, 1..=17] {
        scene.pause(20..=60);
        scene.set_pull_time(&job, pull_seconds);
        scene.deploy(&job);
        scene.await_deployed(&job);
        scene.pause(60..=200);
    }
}

pub fn system_deploys(scene: &mut Scene<'_>) {
    let job = scene.add_job("all", 1..=1);
    let max_parallel = scene.number(4..=10);
    scene.job(&job).set_type("system");
    scene.job(&job).group()["Update"] =
        json!({"MaxParallel": max_parallel, "MinHealthyTime": 4 * SECOND, "Stagger": 5 * SECOND});
    for pause in [20..=60, 180..=280] {
        scene.pause(pause);
        scene.deploy(&job);
    }
}

/// The deploy replaces one allocation at a time, and ends within five minutes.
pub fn long_prestart(scene: &mut Scene<'_>) {
    let job = scene.add_job(STEADY_POOL, 1..=2);
    let longest = 230 / scene.job(&job).count();
    scene.add_prestart_task(&job, 95..=longest);
    scene.pause(5..=25);
    scene.deploy(&job);
}

pub fn autoscaling(scene: &mut Scene<'_>) {
    let jobs = scene.add_jobs(DEFAULT_POOL, 2..=2, 3..=4);
    for job in jobs.iter().cycle().take(16) {
        scene.pause(15..=40);
        scene.decoy(job, &[Decoy::ScaleUp, Decoy::ScaleDown]);
    }
}

pub fn scale_to_zero(scene: &mut Scene<'_>) {
    let jobs = scene.add_jobs(STEADY_POOL, 1..=3, 2..=2);
    for count in [0, 2] {
        scene.pause(30..=60);
        for job in &jobs {
            scene.set_pull_time(job, 1..=45);
            scene.innocent(Action::ScaleTo { job: job.clone(), count });
        }
    }
}

pub fn review_apps(scene: &mut Scene<'_>) {
    let namespace = scene.names.namespaces.draw();
    let sender = scene.innocent_sender();
    for purges in scene.shuffled(&[true, false, true]) {
        let jobs = scene.add_jobs(DEFAULT_POOL, 2..=4, 1..=1);
        scene.pause(5..=30);
        for job in &jobs {
            let plan = scene.job(job);
            plan.is_late = true;
            plan.namespace = namespace.clone();
            plan.spec["Namespace"] = json!(namespace);
            scene.set_pull_time(job, 1..=40);
            scene.innocent_by(&sender, Action::WriteVariable { job: job.clone(), restarts: true });
            scene.innocent_by(&sender, Action::Register { job: job.clone() });
            scene.pause(0..=3);
        }
        scene.pause(60..=110);
        for job in jobs {
            scene.innocent_by(&sender, if purges { Action::PurgeJob { job } } else { Action::Stop { job } });
        }
    }
    scene.plan.namespaces.push(namespace);
}

/// Each new secret restarts all tasks that read it.
pub fn rotations(scene: &mut Scene<'_>) {
    let jobs = scene.add_jobs(DEFAULT_POOL, 3..=4, 1..=3);
    scene.pause(20..=60);
    scene.innocent(Action::RotateRootKey);
    for _ in 0..4 {
        for job in &jobs {
            scene.decoy(job, &[Decoy::WriteReadVariable]);
            scene.pause(0..=2);
        }
        scene.pause(100..=150);
    }
}

/// One task of each job crashes twice, minutes apart.
pub fn rare_crashes(scene: &mut Scene<'_>) {
    let jobs = [scene.add_job(STEADY_POOL, 1..=1), scene.add_job(STEADY_POOL, 2..=4)];
    for _ in 0..2 {
        for job in &jobs {
            scene.pause(20..=45);
            scene.innocent(Action::CrashOnce { job: job.clone() });
        }
        scene.pause(90..=200);
    }
}

/// Each job of a chain is deployed in turn, and a template restarts the job that reads it.
pub fn chain_deploys(scene: &mut Scene<'_>) {
    let Chain { root: mut provider, links } = Chain::add(scene, STEADY_POOL);
    for ChainLink { job, discovery } in links {
        scene.deploy(&provider);
        scene.await_deployed(&provider);
        if discovery == Discovery::Template {
            scene.innocent(Action::Rerender { job: job.clone() });
        } else {
            scene.innocent(Action::CrashOnce { job: job.clone() });
        }
        scene.pause(60..=120);
        provider = job;
    }
}

/// Most jobs of a cluster have one allocation, and nobody touches them all day. Some of them name another.
pub fn quiet_jobs(scene: &mut Scene<'_>) {
    let jobs = scene.add_typical_jobs(STEADY_POOL, 12..=16);
    for pair in jobs.chunks(2).take(5) {
        scene.connect(&pair[0], &pair[1]);
    }
}

/// Gives services and health checks to the jobs that the plan has so far.
///
/// The first allocations pass their checks at once, so that the day does not begin later.
pub fn health_checks(scene: &mut Scene<'_>) {
    scene.add_usual_services();
    for job in scene.service_jobs() {
        if scene.job(&job).group()["Update"]["HealthCheck"] == "checks" {
            let seconds = scene.number(2..=8);
            scene.innocent(Action::SetCheckTime { job, seconds });
        }
    }
}
