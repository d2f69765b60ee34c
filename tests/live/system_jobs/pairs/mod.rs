//! A real scheduler judges the comparison of generated groups with simulated nodes.
//!
//! A plan for a job that is pinned to one node gives the scheduler's answer for that pair. `doctor -v` gives ours, but
//! only for a blocked job. So a job that fits somewhere is registered with a pin to a node that does not exist.

mod cluster;
mod groups;

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::doctor;
use super::jobs::constraint;
use crate::agent::text;
use crate::dice::{self, Dice};
use cluster::{Cluster, HELD_PORT};
use groups::{Job, Wish};

const SAMPLE_JOBS: usize = 76;
const NO_NODE: &str = "nobody";

#[derive(Debug, Default)]
struct Tally {
    pairs: usize,
    fitting_pairs: usize,
    unknown_pairs: usize,
    blocked_jobs: usize,
    /// The blocked jobs that Nomad places without the needs that the answer names.
    mended_jobs: usize,
    named_needs: usize,
    unmet_kinds: BTreeSet<String>,
    contradictions: Vec<String>,
}

struct Trial {
    job: Job,
    /// The nodes that the scheduler accepts.
    fitting: Vec<&'static str>,
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn problem_of<'r>(job: &Job, report: &'r Value) -> &'r Value {
    let is_own = |problem: &&Value| problem["object"] == job.id && problem["node_tables"].is_array();
    list(&report["problems"]).iter().find(is_own).unwrap_or_else(|| panic!("no table: {job:?}"))
}

impl Tally {
    fn judge_pairs(&mut self, Trial { job, fitting }: &Trial, problem: &Value) {
        for set in list(&problem["node_tables"][0]["sets"]) {
            let needs = list(&set["unmet"]).iter().map(|unmet| &unmet["need"]);
            let unmet: Vec<_> = needs.filter(|need| need["value"] != NO_NODE).collect();
            self.unmet_kinds.extend(unmet.iter().map(|need| text(need, "kind").to_owned()));
            for node in list(&set["nodes"]) {
                let fits = fitting.contains(&node.as_str().unwrap());
                self.pairs += 1;
                self.fitting_pairs += usize::from(fits);
                if unmet.is_empty() && !list(&set["unknown"]).is_empty() {
                    self.unknown_pairs += 1;
                } else if unmet.is_empty() != fits {
                    self.contradictions.push(format!("{node} fits: {fits}, but doctor says {}: {job:?}", set["unmet"]));
                }
            }
        }
    }

    /// Each of the nearest nodes must refuse a job that has only the wish behind one named need.
    fn judge_reasons(&mut self, job: &Job, nearest: &[Value], cluster: &Cluster) {
        for set in nearest {
            let node = set["nodes"]["names"][0].as_str().unwrap();
            let is_ineligible = node == cluster.nodes.last().unwrap().name;
            for need in list(&set["unmet"]).iter().map(|unmet| &unmet["need"]) {
                let is_true = match text(need, "kind") {
                    "ready_node" => is_ineligible,
                    _ => !cluster.would_place(&job.with_only(|wish| wish.is_named_by(need)).on(node)),
                };
                self.named_needs += 1;
                if !is_true {
                    self.contradictions.push(format!("{node} meets {need}: {job:?}"));
                }
            }
        }
    }

    /// The answer must name `distinct_hosts` if the scheduler has placed one allocation, and not if it has placed two.
    fn judge_distinct_hosts(&mut self, job: &Job, problem: &Value, cluster: &Cluster) {
        let placed = list(&cluster.server.get(&format!("job/{}/allocations", job.id)).body).len();
        let unmet = &problem["placement"][0]["nearest"][0]["unmet"];
        let is_named = list(unmet).iter().any(|one| one["need"]["kind"] == "distinct_hosts");
        if placed != if is_named { 1 } else { 2 } {
            self.contradictions.push(format!("{placed} were placed, but doctor says {unmet}: {job:?}"));
        }
    }

    /// The last node is eligible by now. It is left out unless the answer asks for it.
    fn judge_repair(&mut self, job: &Job, nearest: &[Value], cluster: &Cluster) {
        let needs: Vec<_> =
            nearest.iter().take(1).flat_map(|set| list(&set["unmet"])).map(|unmet| &unmet["need"]).collect();
        let mut mended = job.with_only(|wish| !needs.iter().any(|need| wish.is_named_by(need)));
        if needs.iter().all(|need| need["kind"] != "ready_node") {
            mended.wishes.push(Wish::Constraint(constraint(
                "${node.unique.name}",
                "!=",
                cluster.nodes.last().unwrap().name,
            )));
        }
        self.blocked_jobs += 1;
        if cluster.would_place(&mended) {
            self.mended_jobs += 1;
        } else {
            println!("still blocked without {}: {job:?}", json!(needs));
        }
    }
}

/// Registers a job for each way to write `distinct_hosts`. Each asks for three allocations on one node, where a
/// `distinct_property` allows two, so it is blocked whether the rule is on or off.
fn register_distinct_hosts(cluster: &Cluster) -> Vec<Job> {
    let rule = |value| constraint("", "distinct_hosts", value);
    let mut lists = Vec::new();
    for value in ["", "true", "True", "TRUE", "t", "T", "1", "false", "False", "FALSE", "f", "F", "0", "fAlse", "no"] {
        lists.push(vec![Wish::Constraint(rule(value))]);
        lists.push(vec![Wish::GroupConstraint(rule(value))]);
    }
    for [first, second] in [["false", "true"], ["true", "false"]] {
        lists.push(vec![Wish::Constraint(rule(first)), Wish::GroupConstraint(rule(second))]);
        lists.push(vec![Wish::GroupConstraint(rule(first)), Wish::GroupConstraint(rule(second))]);
    }
    let mut jobs = Vec::new();
    for (number, mut wishes) in lists.into_iter().enumerate() {
        wishes.push(Wish::Constraint(constraint("${node.datacenter}", "distinct_property", "2")));
        let node = cluster.nodes[number % (cluster.nodes.len() - 1)].name;
        let job = Job { count: 3, ..Job::new(&format!("apart-{number}"), wishes) }.on(node);
        cluster.register(&job);
        jobs.push(job);
    }
    jobs
}

/// Returns the jobs that every seed has, because their needs depend on the version of Nomad or on a node's addresses.
fn fixed_jobs() -> impl Iterator<Item = Job> {
    let ports = [22, HELD_PORT].into_iter().flat_map(|port| [Wish::Port(port), Wish::TaskPort(port)]);
    let secrets = [700, 1500, 2900, 5000].map(|memory| Wish::MemoryWithSecrets { memory, secrets: memory });
    let wishes = ports.chain([4, 7].map(Wish::DynamicPorts)).chain(secrets);
    wishes.enumerate().map(|(number, wish)| Job::new(&format!("fixed-{number}"), vec![wish]))
}

fn register_jobs(cluster: &Cluster, dice: &mut Dice) -> Vec<Trial> {
    let mut trials = Vec::new();
    for rule in [constraint("", "distinct_hosts", "true"), constraint("${node.datacenter}", "distinct_property", "2")] {
        let job = Job { count: 10, ..Job::new(text(&rule, "Operand"), vec![Wish::Constraint(rule.clone())]) };
        cluster.register(&job);
        trials.push(Trial { job, fitting: Vec::new() });
    }
    cluster.settle();
    let count = std::env::var("RAFTSCOPE_JOBS").map_or(SAMPLE_JOBS, |count| count.parse().unwrap());
    for job in
        (0..count).map(|number| Job::generate(number, dice)).chain(fixed_jobs()).filter(|job| cluster.accepts(job))
    {
        let names = cluster.nodes.iter().map(|node| node.name);
        let fitting: Vec<_> = names.filter(|node| cluster.would_place(&job.on(node))).collect();
        cluster.register(&if fitting.is_empty() { job.clone() } else { job.on(NO_NODE) });
        trials.push(Trial { job, fitting });
    }
    cluster.settle();
    assert!(trials.len() > count * 3 / 4, "Nomad refuses too many jobs");
    trials
}

fn judge(version: &'static str, seed: u64) {
    let dice = &mut Dice(dice::seed(seed));
    let cluster = Cluster::start(version, dice);
    let apart = register_distinct_hosts(&cluster);
    let trials = register_jobs(&cluster, dice);
    let folder = tempfile::tempdir().unwrap();
    let backup = folder.path().join("backup.snap");
    cluster.server.save_backup(&backup);
    let report: Value = serde_json::from_str(&doctor(backup.to_str().unwrap(), &["-v", "--json"])).unwrap();
    // Plans still work during a pause, and no blocked job takes the node that becomes eligible.
    cluster.server.configure("operator/scheduler/configuration", &json!({"PauseEvalBroker": true}));
    cluster.set_last_eligible(true);
    let mut tally = Tally::default();
    for trial in &trials {
        let problem = problem_of(&trial.job, &report);
        tally.judge_pairs(trial, problem);
        if trial.fitting.is_empty() {
            let nearest = list(&problem["placement"][0]["nearest"]);
            tally.judge_reasons(&trial.job, nearest, &cluster);
            tally.judge_repair(&trial.job, nearest, &cluster);
        }
    }
    for job in &apart {
        tally.judge_distinct_hosts(job, problem_of(job, &report), &cluster);
    }
    println!("Nomad {version}: {tally:#?}");
    assert!(tally.contradictions.is_empty(), "the comparison contradicts the scheduler");
    assert_eq!(tally.pairs, trials.len() * cluster.nodes.len());
    assert!(tally.unknown_pairs * 100 <= tally.pairs * 2, "too many pairs are unknown");
    assert!(tally.mended_jobs * 100 >= tally.blocked_jobs * 95, "too few answers are enough to act on");
    assert!(
        tally.fitting_pairs * 20 > tally.pairs
            && tally.blocked_jobs * 5 > trials.len()
            && tally.unmet_kinds.len() >= 15
    );
}

#[test]
#[ignore = "needs Nomad 1.7.7"]
fn the_comparison_agrees_with_nomad_1_7() {
    judge("1.7.7", 0x5eed_0177);
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn the_comparison_agrees_with_nomad_1_11() {
    judge("1.11.3", 0x5eed_1113);
}
