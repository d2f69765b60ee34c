//! Faults in which many tasks exit with 1: those that pass along a chain of three jobs, and unrelated ones that only
//! come at the same time. Each public function that returns a text writes a scene, and the text is its story.

use super::planner::DEFAULT_POOL;
use super::scene::Decoy::*;
use super::scene::Scene;
use super::services::Discovery;
use super::{Action, Exposure, Failure};

pub const PLAIN_EXIT: Failure = Failure::Exit { code: 1, after: 2 };

/// Three jobs, each of which needs the one before it.
pub struct Chain {
    pub root: String,
    pub links: Vec<ChainLink>,
}

#[derive(Debug)]
pub struct ChainLink {
    pub job: String,
    pub discovery: Discovery,
}

impl Chain {
    pub fn add(scene: &mut Scene<'_>, pool: &str) -> Self {
        let jobs = [scene.add_job(pool, 1..=1), scene.add_job(pool, 1..=1), scene.add_typical_job(pool)];
        let mut links = Vec::new();
        for (provider, job) in jobs.iter().zip(&jobs[1..]) {
            links.push(ChainLink { job: job.clone(), discovery: scene.connect(job, provider) });
        }
        scene.chain = jobs.to_vec();
        scene.pause(20..=40);
        Chain { root: jobs[0].clone(), links }
    }

    /// Each job begins to fail some seconds after the one that it needs. Returns the story.
    fn pass_on(self, scene: &mut Scene<'_>, fault: &str) -> String {
        for ChainLink { job, discovery } in &self.links {
            scene.expose(job, Exposure::WhileActive, PLAIN_EXIT);
            scene.pause(3..=12);
            scene.decoy(job, &[WriteUnreadVariable, NodeMeta]);
            if *discovery == Discovery::Template {
                scene.guilty(Action::Rerender { job: job.clone() });
            }
            scene.guilty(Action::Begin { crashes: vec![job.clone()] });
            scene.await_hit(job);
        }
        format!("{} {fault}, which breaks {:?}", self.root, self.links)
    }

    pub fn deploy_crash(self, scene: &mut Scene<'_>) -> String {
        let change = scene.new_image(&self.root);
        scene.expose(&self.root, Exposure::WithChange(change.clone()), PLAIN_EXIT);
        scene.guilty(Action::Affect(vec![self.root.clone()]));
        scene.guilty(Action::Deploy { job: self.root.clone(), change });
        scene.pause(2..=8);
        self.pass_on(scene, "gets a version that crashes")
    }
}

pub fn broken_provider(scene: &mut Scene<'_>) -> String {
    let chain = Chain::add(scene, DEFAULT_POOL);
    if !scene.one_in(3) {
        return chain.deploy_crash(scene);
    }
    scene.guilty(Action::Affect(vec![chain.root.clone()]));
    scene.guilty(Action::Stop { job: chain.root.clone() });
    chain.pass_on(scene, "is stopped")
}

pub fn changed_provider(scene: &mut Scene<'_>) -> String {
    let chain = Chain::add(scene, DEFAULT_POOL);
    let change = scene.new_env(true);
    scene.guilty(Action::Affect(vec![chain.root.clone()]));
    scene.guilty(Action::Deploy { job: chain.root.clone(), change });
    scene.pause(3..=10);
    chain.pass_on(scene, "gets a version that works but refuses its users")
}

pub fn crashed_provider(scene: &mut Scene<'_>) -> String {
    let chain = Chain::add(scene, DEFAULT_POOL);
    let failure = scene.quick_crash();
    scene.expose(&chain.root, Exposure::WhileActive, failure);
    scene.guilty(Action::Begin { crashes: vec![chain.root.clone()] });
    scene.await_hit(&chain.root);
    chain.pass_on(scene, "crashes for a reason outside the log")
}

/// Deploys a version that exits with 1 to a new job, and returns that job's name.
pub fn deploy_plain_exit(scene: &mut Scene<'_>, pool: &str) -> String {
    let job = scene.add_typical_job(pool);
    let change = scene.new_image(&job);
    scene.expose(&job, Exposure::WithChange(change.clone()), PLAIN_EXIT);
    scene.guilty(Action::Affect(vec![job.clone()]));
    scene.guilty(Action::Deploy { job: job.clone(), change });
    job
}

/// A plan has several of these faults, which begin within half a minute.
pub fn deploy_in_burst(scene: &mut Scene<'_>) -> String {
    scene.pause(30..=40);
    let job = deploy_plain_exit(scene, DEFAULT_POOL);
    format!("{} deploys a version of {job} that exits with 1", scene.culprit)
}

pub fn outage_in_burst(scene: &mut Scene<'_>) -> String {
    let jobs = scene.add_typical_jobs(DEFAULT_POOL, 3..=3);
    scene.pause(30..=35);
    for job in jobs {
        scene.expose(&job, Exposure::WhileActive, PLAIN_EXIT);
        scene.pause(2..=6);
        scene.guilty(Action::Begin { crashes: vec![job] });
    }
    "a database outside Nomad fails for 3 jobs, which exit with 1".to_owned()
}
