//! Repeats the steps of each recording in `tests/recordings` on the simulated cluster, and compares its answers with
//! those of a real Nomad.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use fastrand::Rng;
use serde::Deserialize;

use super::answers::{JOB, SimulatedApi};
use super::checks::CheckSpec;
use super::cluster::{Cluster, Event, JobSpec};
use crate::model::{Alloc, Deployment, Evaluation, Node};
use crate::source::Source;

/// The answers of the API after one step.
#[derive(Deserialize)]
struct Answers {
    step: String,
    allocs: Vec<Alloc>,
    nodes: Vec<Node>,
    evaluations: Vec<Evaluation>,
    deployment: Option<Deployment>,
}

impl Answers {
    /// Describes the answers without IDs, times, the clients' verdicts and the scheduler's choice of nodes.
    fn facts(&self) -> Vec<String> {
        let mut facts = vec![
            format!("blocked: {}", self.evaluations.iter().any(Evaluation::is_blocked)),
            format!("deployment: {:?}", self.deployment.as_ref().map(|deployment| &deployment.status)),
        ];
        for node in &self.nodes {
            let last_drain = node.last_drain.as_ref().map(|drain| &drain.status);
            facts.push(format!(
                "node {} {}, drain: {} {last_drain:?}",
                node.status, node.scheduling_eligibility, node.drain
            ));
        }
        for alloc in &self.allocs {
            let next =
                alloc.next().map(|id| self.allocs.iter().find(|next| next.id == id).map(|next| &next.client_status));
            facts.push(format!(
                "[{} version {} {} {}, tasks: {:?}, migrating: {}, canary: {}, next: {next:?}",
                alloc.name.rsplit_once('[').unwrap().1,
                alloc.job_version,
                alloc.desired_status,
                alloc.client_status,
                alloc.tasks().map(|(_, task)| (&task.state, task.failed)).collect::<Vec<_>>(),
                alloc.is_migrating(),
                alloc.is_canary(),
            ));
        }
        facts.sort();
        facts
    }
}

/// Returns the events for one step of a recording. `subject` is the first allocation, which runs on node 0.
fn events(step: &str, subject: u64, cluster: &Cluster) -> Vec<Event> {
    let last_of =
        |version| cluster.allocs.iter().rfind(|alloc| alloc.is_live() && alloc.version == version).unwrap().id;
    let nodes = if cluster.spec.is_system { 0..1 } else { 0..3 };
    match step {
        "deploy" => Vec::new(),
        "restart" => vec![Event::Restart(subject)],
        "stop" => vec![Event::Stop(subject)],
        "fail" => vec![Event::Fail(subject)],
        "collect" => vec![Event::Collect],
        "evaluate" => vec![Event::Evaluate],
        "drain" => vec![Event::Drain(0)],
        "ineligible" => nodes.map(Event::Ineligible).collect(),
        "eligible" => nodes.map(Event::Eligible).collect(),
        "preempt" => nodes.map(Event::Preempt).collect(),
        "release" => nodes.map(Event::Release).collect(),
        "freeze" => vec![Event::Freeze(0)],
        "thaw" => vec![Event::Thaw(0)],
        "scale-down" => vec![Event::Scale { group: 0, count: 2 }],
        "scale-up" => vec![Event::Scale { group: 0, count: 3 }],
        "canary" => vec![Event::Canary],
        "promote" => vec![Event::Promote],
        "update" => vec![Event::Update { is_slow: true }],
        "fail-deployment" => vec![Event::FailDeployment],
        "stop-old" => vec![Event::Stop(last_of(0))],
        "stop-new" => vec![Event::Stop(last_of(1))],
        "revert" => vec![Event::Revert],
        _ => panic!("unknown step {step}"),
    }
}

fn compare(name: &str, recording: &str) {
    let is_system = name.starts_with("system");
    let survives_disconnect = name.contains("disconnect");
    let check = CheckSpec { interval: 1, consul: None };
    let spec = JobSpec { is_system, counts: vec![3], nodes: 3, survives_disconnect, repeats_name: false, check };
    let api = SimulatedApi::new(Cluster::new(spec, Rng::with_seed(0)), true);
    let subject = api.cluster.borrow().allocs[0].id;
    for line in recording.lines() {
        let real: Answers = serde_json::from_str(line).unwrap();
        let events = events(&real.step, subject, &api.cluster.borrow());
        for event in events {
            api.cluster.borrow_mut().apply(event);
        }
        for _ in 0..60 {
            api.cluster.borrow_mut().tick();
        }
        let simulated = Answers {
            step: real.step.clone(),
            allocs: api.allocs(JOB).unwrap(),
            nodes: api.ineligible_nodes_and(&BTreeSet::from(["0", "1", "2"])).unwrap(),
            evaluations: api.evaluations(JOB).unwrap(),
            deployment: api.deployment(JOB).unwrap(),
        };
        assert_eq!(simulated.facts(), real.facts(), "{name}, after the step {}", real.step);
    }
}

#[test]
fn the_simulated_cluster_answers_as_nomad_did() {
    let mut compared = 0;
    for file in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/recordings")).unwrap() {
        let file = file.unwrap();
        if let Some(name) = file.file_name().to_str().unwrap().strip_suffix(".ndjson") {
            compare(name, &fs::read_to_string(file.path()).unwrap());
            compared += 1;
        }
    }
    assert!(compared >= 28, "only {compared} recordings were found");
}
