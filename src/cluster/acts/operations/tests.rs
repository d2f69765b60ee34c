//! Tests which sequences of acts become operations.

use serde_json::json;

use super::*;
use crate::cluster::acts::hidden_values::RecentValues;
use crate::cluster::acts::job_changes::changes_and_values;
use crate::cluster::acts::node_changes::{NodeChange, NodeField, NodeValue};
use crate::cluster::acts::node_facts::{NodeArrival, NodeFacts};
use crate::cluster::acts::senders::TokenOwner;
use crate::cluster::acts::{Act, Action, ClusterAction, JobAction, JobEdit, JobTarget, NodeAction, NodeTarget, Stamp};
use crate::fsm::id::{Id, Word};
use crate::replay::clock::EntryTime;
use crate::rows::Row;
use crate::types::JobKey;

/// Feeds a finder with acts, one in each entry.
#[derive(Default)]
struct Scenario {
    finder: OperationFinder,
    values: RecentValues,
    index: u64,
    millis: i64,
}

impl Scenario {
    /// Returns an act that comes `pause` seconds after the last one. An empty `sender` is a cluster without ACLs.
    fn act(&mut self, pause: f64, sender: &str, action: Action) -> Act {
        self.index += 1;
        self.millis += (pause * 1000.0) as i64;
        let time = EntryTime::of_nanos((1_800_000_000_000 + self.millis) * 1_000_000);
        let sender = match sender {
            "" => Sender::Unnamed,
            name => Sender::Token(TokenOwner { accessor: format!("id-{name}"), name: name.to_owned() }),
        };
        Act::new(Stamp { index: Index(self.index), time, ..Stamp::default() }, sender, action)
    }

    fn job(&mut self, pause: f64, sender: &str, job: usize, action: JobAction) {
        let act = self.act(pause, sender, on_job(job, action));
        self.finder.note(&act);
    }

    /// Updates the only task of a job.
    fn update(&mut self, pause: f64, sender: &str, job: usize, [old, new]: [serde_json::Value; 2]) {
        let row = |mut task: serde_json::Value| {
            task["Name"] = "proxy".into();
            Row::from(json!({"TaskGroups": [{"Name": "main", "Count": 1, "Tasks": [task]}]}))
        };
        let (changes, values) = changes_and_values(&row(old), &row(new), Default::default());
        let mut act = self.act(pause, sender, on_job(job, JobAction::Changed(JobEdit::Updated, Some(changes))));
        act.repeated_values = self.values.note(values, act.at.index);
        self.finder.note(&act);
    }

    fn dispatch(&mut self, runs: usize, pause: f64) {
        for _ in 0..runs {
            let job = JobTarget {
                key: JobKey::canonical("", "encode/dispatch-1"),
                parent: Some(JobKey::canonical("", "encode")),
            };
            let act = self.act(pause, "hook", Action::Job(job, JobAction::Dispatched));
            self.finder.note(&act);
        }
    }

    fn node(&mut self, pause: f64, sender: &str, node: usize, facts: NodeFacts, action: NodeAction) {
        let target = NodeTarget { id: Id::new(&node.to_string()), name: format!("node-{node}") };
        let act = Act { node: Some(Box::new(facts)), ..self.act(pause, sender, Action::Node(target, action)) };
        self.finder.note(&act);
    }

    fn drain(&mut self, pause: f64, sender: &str, node: usize, pool: &str) {
        self.node(pause, sender, node, in_pool(pool), NodeAction::DrainStarted { message: None });
    }

    fn join(&mut self, pause: f64, node: usize, arrival: NodeArrival) {
        self.node(pause, "", node, NodeFacts { arrival: Some(arrival), ..in_pool("data") }, NodeAction::Joined);
    }

    fn words(&self) -> Vec<String> {
        self.finder.all().map(Operation::words).collect()
    }
}

fn on_job(job: usize, action: JobAction) -> Action {
    Action::Job(JobTarget { key: JobKey::canonical("", &format!("job-{job}")), parent: None }, action)
}

fn in_pool(pool: &str) -> NodeFacts {
    NodeFacts { pool: pool.to_owned(), arrival: None }
}

fn images(old: &str, new: &str) -> [serde_json::Value; 2] {
    [old, new].map(|image| json!({"Config": {"image": image}}))
}

/// Returns the arrival of a node with kernel 6.14. `is_new` says whether that version is new to its pool.
fn with_kernel(is_new: bool) -> NodeArrival {
    let kernel = vec![NodeSetting { field: NodeField::Attribute("kernel.version".into()), value: "6.14".into() }];
    if is_new {
        NodeArrival { new_versions: kernel, ..NodeArrival::default() }
    } else {
        NodeArrival { known_versions: kernel, ..NodeArrival::default() }
    }
}

#[test]
fn one_new_image_is_an_operation_whatever_the_jobs_had_before() {
    let mut scenario = Scenario::default();
    for job in 0..4 {
        scenario.update(60.0, "ci", job, images(&format!("envoy:1.{job}"), "envoy:2.0"));
        scenario.update(1.0, "ci", 10 + job, images(&format!("app-{job}:1"), &format!("app-{job}:2")));
    }
    scenario.update(1.0, "erin", 5, images("envoy:1.0", "envoy:2.0"));
    assert_eq!(scenario.words(), ["ci updated the image of task proxy to 2.0 in 4 jobs"]);
    let members: Vec<_> = (1..=9).filter(|index| scenario.finder.of(Index(*index)).is_some()).collect();
    assert_eq!(members, [1, 3, 5, 7]);
    assert_eq!(scenario.finder.of(Index(7)).unwrap().id(), Index(1));
}

#[test]
fn an_act_with_two_shared_changes_is_part_of_one_operation() {
    let mut scenario = Scenario::default();
    let task = |n: u32| json!({"Config": {"image": format!("envoy:{n}")}, "Resources": {"MemoryMB": n * 64}});
    for job in 0..8 {
        scenario.update(1.0, "", job, [task(1), task(2)]);
    }
    assert_eq!(scenario.words(), ["the image of task proxy was updated to 2 in 8 jobs"]);
}

#[test]
fn a_hidden_value_counts_only_if_it_is_the_same() {
    let env = |value: &str| [json!({"Env": {"DB": "old"}}), json!({"Env": {"DB": value}})];
    let mut scenario = Scenario::default();
    for job in 0..9 {
        scenario.update(1.0, "ci", job, env(&format!("own-{job}")));
    }
    for job in 0..9 {
        scenario.update(1.0, "ci", job, env("2"));
    }
    assert!(scenario.words().is_empty());
    for job in 0..6 {
        scenario.update(20.0, "ci", job, env("shared-secret"));
    }
    assert_eq!(scenario.words(), ["ci set env DB to the same new value in 6 jobs"]);
    let operation = scenario.finder.all().next().unwrap();
    let stored = serde_json::to_string(operation).unwrap();
    assert!(!stored.contains("shared-secret"), "{stored}");
    assert_eq!(serde_json::from_str::<Operation>(&stored).unwrap(), *operation);
}

#[test]
fn drains_are_kept_apart_by_pool_and_include_what_accompanies_them() {
    let mut scenario = Scenario::default();
    for node in [0, 99] {
        scenario.node(1.0, "scaler", node, in_pool("compute"), NodeAction::Eligibility(Word::new("ineligible")));
    }
    for node in 0..5 {
        scenario.drain(90.0, "scaler", node, "compute");
        scenario.node(5.0, "scaler", node, in_pool("compute"), NodeAction::Purged);
    }
    for node in 10..13 {
        scenario.drain(90.0, "scaler", node, "edge");
    }
    assert_eq!(scenario.words(), ["scaler drained 5 nodes of pool compute"]);
    let members: Vec<_> = (1..=15).filter(|index| scenario.finder.of(Index(*index)).is_some()).collect();
    assert_eq!(members, [1, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]);
}

#[test]
fn an_upgrade_needs_a_version_that_changed() {
    let mut scenario = Scenario::default();
    let mut rejoin = |node, key: &str, from: NodeValue| {
        let change =
            NodeChange::Value { field: NodeField::Attribute(key.into()), from, to: NodeValue::Text("2".into()) };
        scenario.node(600.0, "", node, in_pool("data"), NodeAction::Rejoined { changes: vec![change], is_back: true });
    };
    for node in 0..4 {
        rejoin(node, "consul.version", NodeValue::Unset);
    }
    for node in 0..4 {
        rejoin(node, "cpu.numcores", NodeValue::Text("1".into()));
    }
    for node in 0..4 {
        rejoin(node, "nomad.version", NodeValue::Text(format!("1.{node}")));
    }
    assert_eq!(scenario.words(), ["4 nodes came back with nomad.version 2"]);
}

#[test]
fn a_replacement_names_only_the_sender_whose_drains_match_it() {
    let mut scenario = Scenario::default();
    for node in 0..4 {
        scenario.join(70.0, node, with_kernel(node == 0));
    }
    scenario.drain(1.0, "erin", 20, "data");
    assert_eq!(scenario.words(), ["4 new nodes with kernel.version 6.14 joined pool data"]);
    for node in 10..12 {
        scenario.drain(70.0, "terraform", node, "data");
    }
    let named = "4 new nodes with kernel.version 6.14 joined pool data, where terraform drained nodes";
    assert_eq!(scenario.words(), [named]);
    assert_eq!(scenario.finder.grown_at(Index(scenario.index)).count(), 1);
}

#[test]
fn first_nodes_of_a_pool_and_nodes_with_known_versions_are_not_a_replacement() {
    let mut scenario = Scenario::default();
    scenario.join(0.0, 0, NodeArrival { is_first_in_pool: true, ..NodeArrival::default() });
    for node in 1..9 {
        scenario.join(5.0, node, with_kernel(node == 1));
    }
    for node in 9..19 {
        scenario.join(60.0, node, with_kernel(false));
    }
    assert!(scenario.words().is_empty());
}

#[test]
fn a_steady_stream_of_dispatches_is_not_a_burst() {
    let mut scenario = Scenario::default();
    scenario.dispatch(5000, 2.0);
    assert!(scenario.words().is_empty());
    scenario.dispatch(300, 0.1);
    scenario.dispatch(500, 2.0);
    let sizes: Vec<_> = scenario.finder.all().map(|burst| burst.objects).collect();
    assert!(matches!(sizes[..], [300..320]), "{sizes:?}");
}

#[test]
fn a_fast_stream_becomes_the_usual_pace() {
    let mut scenario = Scenario::default();
    scenario.dispatch(30_000, 0.25);
    assert_eq!(scenario.words(), ["hook dispatched 2400 runs of encode in 9 min"]);
}

#[test]
fn stops_are_a_burst_only_in_quick_succession() {
    let mut scenario = Scenario::default();
    for job in 0..4 {
        scenario.job(45.0, "portal", job, JobAction::Stopped);
    }
    for job in 0..9 {
        scenario.job(1.0, "", job, JobAction::Collected);
    }
    assert!(scenario.words().is_empty());
    for job in 10..13 {
        scenario.job(2.0, "script", job, JobAction::Stopped);
    }
    scenario.job(2.0, "script", 10, JobAction::Purged);
    assert_eq!(scenario.words(), ["script stopped or purged 3 jobs"]);
}

#[test]
fn a_gap_ends_a_series_and_old_operations_are_forgotten() {
    let mut scenario = Scenario::default();
    for job in 0..3 {
        scenario.job(1.0, "script", job, JobAction::Stopped);
    }
    let gap = scenario.act(1.0, "", Action::Cluster(ClusterAction::Missing { first: Index(4), spans_election: false }));
    scenario.finder.note(&gap);
    scenario.job(1.0, "script", 3, JobAction::Stopped);
    assert_eq!(scenario.words(), ["script stopped 3 jobs"]);
    scenario.job(7.0 * 3600.0, "script", 4, JobAction::Stopped);
    assert!(scenario.words().is_empty() && scenario.finder.of(Index(1)).is_none());
}
