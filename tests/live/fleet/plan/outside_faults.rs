//! Faults that involve a system outside the job. Each public function writes a scene, and returns its story.

use std::slice;

use super::job_faults::deploy_mistake;
use super::planner::DEFAULT_POOL;
use super::scene::Decoy::*;
use super::scene::Scene;
use super::{Action, Change, Exposure, Failure};

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum System {
    Registry,
    Vault,
    Consul,
}

/// Returns one of the systems, or sometimes none. Two faults never share a system, because they would look like one.
fn draw_system(scene: &mut Scene<'_>, systems: &[System]) -> Option<System> {
    let mut choices = vec![None];
    choices.extend(systems.iter().filter(|system| !scene.used_systems.contains(system)).copied().map(Some));
    let system = scene.pick(&choices);
    scene.used_systems.extend(system);
    system
}

fn expose_to_registry(scene: &mut Scene<'_>, jobs: &[String]) {
    let registry = scene.names.registries.draw();
    let request = format!("Error response from daemon: Get \"https://{registry}/v2/\"");
    let failure = scene.pick(&[
        Failure::Pull("Error response from daemon: received unexpected HTTP status: 503 Service Unavailable".into()),
        Failure::Pull(format!("{request}: context deadline exceeded")),
        Failure::Pull(format!("{request}: dial tcp 192.0.2.7:443: connect: connection refused")),
        Failure::RegistryLogin,
    ]);
    for job in jobs {
        scene.job(job).repository = format!("{registry}/{job}");
        let image = scene.new_image(job);
        scene.job(job).apply(&image);
        scene.expose(job, Exposure::WhileActive, failure.clone());
    }
}

fn expose_to_vault(scene: &mut Scene<'_>, jobs: &[String]) {
    let answer = scene.pick(&[
        "Code: 503. Errors:\n\n* Vault is sealed",
        "Code: 403. Errors:\n\n* 1 error occurred:\n\t* permission denied\n\n",
    ]);
    for job in jobs {
        let path = format!("kv/{job}");
        scene.job(job).add_template("secret", &path);
        let dependency = format!("vault.read({path})");
        let url = format!("https://vault.invalid:8200/v1/{path}");
        let error = format!("{dependency}: Error making API request.\n\nURL: GET {url}\n{answer}");
        scene.expose(job, Exposure::WhileActive, Failure::Unreadable { dependency, error });
    }
}

fn expose_to_consul(scene: &mut Scene<'_>, jobs: &[String]) {
    for job in jobs {
        let path = format!("{job}/{}", scene.misleading_word());
        scene.job(job).add_template("key", &path);
        let dependency = format!("kv.block({path})");
        let url = format!("http://127.0.0.1:8500/v1/kv/{path}?stale=&wait=30000ms");
        let error = format!("Get \"{url}\": dial tcp 127.0.0.1:8500: connect: connection refused");
        scene.expose(job, Exposure::WhileActive, Failure::Unreadable { dependency, error });
    }
}

/// Makes the jobs depend on a system that will fail. Returns none for a database, whose failure shows only as exits.
fn expose_to_outage(scene: &mut Scene<'_>, jobs: &[String]) -> Option<System> {
    let system = draw_system(scene, &[System::Registry, System::Registry, System::Vault, System::Consul]);
    match system {
        Some(System::Registry) => expose_to_registry(scene, jobs),
        Some(System::Vault) => expose_to_vault(scene, jobs),
        Some(System::Consul) => expose_to_consul(scene, jobs),
        None => {
            let failure = scene.quick_crash();
            for job in jobs {
                scene.expose(job, Exposure::WhileActive, failure.clone());
            }
        }
    }
    system
}

fn name_of(system: Option<System>) -> &'static str {
    match system {
        Some(System::Registry) => "a registry",
        Some(System::Vault) => "Vault",
        Some(System::Consul) => "Consul",
        None => "a database",
    }
}

/// Innocent acts bring the outage to light. Every system but a registry also fails the running tasks of one job.
pub fn external_outage(scene: &mut Scene<'_>) -> String {
    let jobs = scene.add_jobs(DEFAULT_POOL, 3..=5, 2..=4);
    let system = expose_to_outage(scene, &jobs);
    scene.settled_decoys(&jobs[..2], &[NewImage, NewEnv, WriteReadVariable]);
    let crashes = if system == Some(System::Registry) { Vec::new() } else { jobs[..1].to_vec() };
    scene.guilty(Action::Begin { crashes });
    for job in scene.shuffled(&jobs) {
        scene.pause(3..=8);
        scene.decoy(&job, &[NewImage, NewImage, NewEnv, ScaleUp, PlannedDrain]);
    }
    if scene.one_in(3) {
        scene.pause(25..=30);
        scene.guilty(Action::End);
    }
    format!("{} fails for {} jobs", name_of(system), jobs.len())
}

/// The outage fails only new tasks of one job, so the old version keeps working beside the innocent new one.
pub fn outage_at_deploy(scene: &mut Scene<'_>) -> String {
    let job = scene.add_job(DEFAULT_POOL, 2..=4);
    let system = expose_to_outage(scene, slice::from_ref(&job));
    let old_image = scene.new_image(&job);
    scene.job(&job).apply(&old_image);
    scene.settled_decoys(slice::from_ref(&job), &[NewEnv, WriteUnreadVariable]);
    scene.guilty(Action::Begin { crashes: Vec::new() });
    scene.decoy(&job, &[NewImage]);
    scene.await_hit(&job);
    scene.pause(20..=30);
    let outcome = match scene.number(0..=2) {
        0 => {
            scene.innocent(Action::Deploy { job: job.clone(), change: old_image });
            "undoing the deploy does not help"
        }
        1 => {
            scene.guilty(Action::End);
            "it recovers"
        }
        _ => "it stays down",
    };
    format!("{} fails just as {job} gets a new tag, and {outcome}", name_of(system))
}

/// A deploy adds a template that reads a Consul key, a Vault secret or a variable that does not exist.
pub fn missing_key(scene: &mut Scene<'_>) -> String {
    let job = scene.add_job(DEFAULT_POOL, 2..=4);
    let key = format!("{job}/db_{}", scene.misleading_word());
    let (change, failure) = match draw_system(scene, &[System::Consul, System::Consul, System::Vault]) {
        Some(System::Consul) => (Change::template("key", &key), Failure::Missing(format!("kv.block({key})"))),
        Some(System::Vault) => {
            let path = format!("kv/{key}");
            let dependency = format!("vault.read({path})");
            let error = format!("no secret exists at {path}");
            (Change::template("secret", &path), Failure::Unreadable { dependency, error })
        }
        _ => {
            let path = format!("nomad/jobs/{job}/main");
            let namespace = &scene.job(&job).namespace;
            (
                Change::template("nomadVar", &path),
                Failure::Missing(format!("nomad.var.block({path}@{namespace}.global)")),
            )
        }
    };
    scene.needs_proof = true;
    deploy_mistake(scene, job, change, failure)
}
