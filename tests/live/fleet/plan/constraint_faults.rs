//! Faults that leave too few nodes for a job's constraints. Each public function writes a scene, and returns its story.

use std::slice;

use super::jobs::{Constraint, Level};
use super::names::MISLEADING_WORDS;
use super::scene::Decoy::*;
use super::scene::Scene;
use super::{Action, Change};

/// A constraint on a key of the nodes' meta, with the values that meet it and break it.
struct MetaRule {
    key: String,
    constraint: Constraint,
    fitting_meta: String,
    unfitting_meta: String,
    /// With this value, the constraint excludes the nodes that have `fitting_meta`.
    mistaken_value: String,
}

impl MetaRule {
    fn draw(scene: &mut Scene<'_>) -> Self {
        let words = scene.shuffled(&MISLEADING_WORDS);
        let word = words[0];
        let other = words[1];
        let operator =
            scene.pick(&["=", "!=", "regexp", "version", "semver", ">=", "set_contains", "set_contains_any"]);
        let [value, fitting_meta, unfitting_meta, mistaken_value] = match operator {
            "=" => [word, word, other, other].map(str::to_owned),
            "!=" => [other, word, other, word].map(str::to_owned),
            "regexp" => [format!("^{word}-[0-9]+$"), format!("{word}-1"), format!("{other}-1"), format!("^{other}")],
            "version" | "semver" => [">= 2.1.0", "2.4.0", "1.9.3", ">= 3.0.0, < 4.0.0"].map(str::to_owned),
            ">=" => ["4", "6", "2", "8"].map(str::to_owned),
            _ => [word.to_owned(), format!("ssd,{word}"), "ssd".to_owned(), format!("gpu,{other}")],
        };
        let key = scene.meta_key().to_owned();
        let level = scene.pick(&[Level::Job, Level::Group, Level::Task]);
        let constraint = Constraint { level, attribute: format!("${{meta.{key}}}"), operator, value };
        MetaRule { key, constraint, fitting_meta, unfitting_meta, mistaken_value }
    }

    fn add_nodes(&self, scene: &mut Scene<'_>, pool: &str, count: u32, meta: &str) -> Vec<String> {
        scene.add_nodes(pool, count, |node| node.meta.extend([(self.key.clone(), meta.to_owned())]))
    }
}

/// A pool in which only some nodes meet the constraint of its jobs.
struct ConstrainedPool {
    rule: MetaRule,
    fitting_nodes: Vec<String>,
    jobs: Vec<String>,
}

impl ConstrainedPool {
    fn add(scene: &mut Scene<'_>) -> Self {
        let pool = scene.names.pools.draw();
        let rule = MetaRule::draw(scene);
        let count = scene.number(1..=2);
        let fitting_nodes = rule.add_nodes(scene, &pool, count, &rule.fitting_meta);
        rule.add_nodes(scene, &pool, 1, &rule.unfitting_meta);
        let jobs = scene.add_jobs(&pool, 1..=2, 2..=3);
        for job in &jobs {
            scene.job(job).apply(&Change::Constraint(rule.constraint.clone()));
        }
        ConstrainedPool { rule, fitting_nodes, jobs }
    }
}

/// A deploy adds or changes a constraint. A parameterized job shows the mistake only after later, innocent acts.
pub fn bad_constraint(scene: &mut Scene<'_>) -> String {
    let pool = scene.names.pools.draw();
    let rule = MetaRule::draw(scene);
    rule.add_nodes(scene, &pool, 2, &rule.fitting_meta);
    let job = scene.add_job(&pool, 3..=3);
    if scene.one_in(2) {
        scene.job(&job).apply(&Change::Constraint(rule.constraint.clone()));
    }
    let level = scene.pick(&[Level::Job, Level::Group]);
    let mistake = match scene.number(0..=5) {
        0 => Constraint::distinct_hosts(level),
        1 => Constraint { level, operator: "distinct_property", value: "1".to_owned(), ..rule.constraint },
        _ => {
            if scene.one_in(3) {
                scene.job(&job).make_parameterized(3);
            }
            Constraint { value: rule.mistaken_value, ..rule.constraint }
        }
    };
    let story = format!("{} deploys {mistake:?} to {job}", scene.culprit);
    let is_service = scene.job(&job).is_service();
    if is_service {
        scene.settled_decoys(slice::from_ref(&job), &[NewImage, NewPort, NewConstraint]);
    } else {
        scene.innocent(Action::Dispatch { job: job.clone() });
        scene.pause(10..=15);
    }
    scene.needs_proof = true;
    scene.guilty(Action::Affect(vec![job.clone()]));
    scene.guilty(Action::Deploy { job: job.clone(), change: Change::Constraint(mistake) });
    scene.pause(3..=12);
    scene.decoy(&job, &[NewImage, NewPort]);
    scene.pause(3..=12);
    scene.decoy(&job, &[NewConstraint, NodeMeta]);
    if !is_service {
        scene.innocent(Action::Dispatch { job });
    }
    story
}

/// Running allocations stay on a node that no longer fits, so only innocent acts bring the change to light.
pub fn changed_meta(scene: &mut Scene<'_>) -> String {
    let ConstrainedPool { rule, fitting_nodes, jobs } = ConstrainedPool::add(scene);
    scene.settled_decoys(&jobs, &[NewImage, NewEnv, NewConstraint]);
    scene.needs_proof = true;
    scene.guilty(Action::Affect(jobs.clone()));
    for node in fitting_nodes {
        scene.guilty(Action::SetMeta { node, key: rule.key.clone(), value: rule.unfitting_meta.clone() });
        scene.pause(0..=2);
    }
    scene.decoy(&jobs[0], &[NodeMeta, WriteUnreadVariable]);
    for job in &jobs {
        scene.pause(1..=8);
        scene.decoy(job, &[NewImage, NewPort, NewConstraint, ScaleUp]);
    }
    format!("the nodes of {jobs:?} change their meta to {}, which breaks {:?}", rule.unfitting_meta, rule.constraint)
}

pub fn last_nodes_drained(scene: &mut Scene<'_>) -> String {
    let ConstrainedPool { rule, fitting_nodes, jobs } = ConstrainedPool::add(scene);
    scene.settled_decoys(&jobs, &[NewEnv, NewConstraint]);
    scene.decoy(&jobs[0], &[NewImage, NewPort]);
    scene.pause(1..=4);
    scene.needs_proof = true;
    scene.guilty(Action::Affect(jobs.clone()));
    scene.drain(&fitting_nodes);
    for job in &jobs {
        scene.pause(1..=6);
        scene.decoy(job, &[NewImage, NewPort, NewConstraint]);
    }
    format!("{} drains the only nodes that meet {:?} of {jobs:?}", scene.culprit, rule.constraint)
}
