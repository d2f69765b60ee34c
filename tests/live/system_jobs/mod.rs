//! A real scheduler judges which nodes `doctor` expects a system job on.
//!
//! A few generated jobs run, and lose an allocation each. Hundreds more are only placed, on frozen clients. `pairs/`
//! judges the comparison of any group with a node.

mod jobs;
mod nodes;
mod pairs;

use std::collections::BTreeMap;
use std::process::Command;

use serde_json::{Value, json};

use crate::agent::{Agent, eventually, text};
use crate::dice::{self, Dice};
use jobs::SystemJob;

const RUNNING_JOBS: usize = 10;
const PLACED_JOBS: usize = 400;

/// How many claims of one kind were checked, and the false ones.
#[derive(Default)]
struct Score {
    checked: usize,
    mismatches: Vec<String>,
}

impl Score {
    fn check(&mut self, is_true: bool, job: &SystemJob, claim: String) {
        self.checked += 1;
        if !is_true {
            self.mismatches.push(format!("{claim}: {}", job.spec));
        }
    }
}

fn doctor(backup: &str, options: &[&str]) -> String {
    let output =
        Command::new(env!("CARGO_BIN_EXE_raftscope")).arg("doctor").args(options).arg(backup).output().unwrap();
    assert!(matches!(output.status.code(), Some(0 | 1)), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// How many allocations `doctor` expects of each job now.
fn wanted(server: &Agent, backup: &str) -> BTreeMap<String, usize> {
    let metrics = doctor(&server.save_backup(backup), &["--format", "prometheus", "--metrics-limit", "10000"]);
    let counts = metrics.lines().filter_map(|line| {
        let (_, rest) = line.strip_prefix("raftscope_job_wanted_allocations{")?.split_once("job_id=\"")?;
        Some((rest.split_once('"')?.0.to_owned(), rest.rsplit_once(' ')?.1.parse().ok()?))
    });
    counts.collect()
}

/// Returns the jobs that Nomad accepts.
fn register(server: &Agent, jobs: impl Iterator<Item = SystemJob>) -> Vec<SystemJob> {
    jobs.filter(|job| server.send("PUT", "jobs", &json!({"Job": job.spec})).is_ok()).collect()
}

fn set_paused(server: &Agent, is_paused: bool) {
    server.send("PUT", "operator/scheduler/configuration", &json!({"PauseEvalBroker": is_paused})).unwrap();
}

/// The allocations that should run, once the scheduler has nothing left to do.
fn settled_allocs(server: &Agent) -> Vec<Value> {
    let is_idle = || server.get("evaluations?status=pending").as_array().unwrap().is_empty();
    eventually(|| is_idle().then_some(())).expect("evaluations stay pending");
    let allocs: Vec<Value> = serde_json::from_value(server.get("allocations?task_states=false")).unwrap();
    allocs.into_iter().filter(|alloc| alloc["DesiredStatus"] == "run").collect()
}

fn of_job<'a>(allocs: &'a [Value], job: &SystemJob) -> Vec<&'a Value> {
    allocs.iter().filter(|alloc| alloc["JobID"] == job.id).collect()
}

/// Stops one allocation of each job that has several. `doctor` must name its node, and no other.
fn judge_stopped(server: &Agent, dice: &mut Dice) -> Score {
    let mut jobs = Vec::new();
    let mut number = 0;
    while jobs.len() < RUNNING_JOBS {
        number += 1;
        let job = jobs::generate(format!("running-{number}"), dice, true);
        let plan = server.send("PUT", &format!("job/{}/plan", job.id), &json!({"Job": job.spec})).unwrap_or_default();
        if matches!(plan["Annotations"]["DesiredTGUpdates"]["first"]["Place"].as_u64(), Some(2 | 3)) {
            jobs.extend(register(server, [job].into_iter()));
        }
    }
    // The end of a deployment would replace a stopped allocation.
    let is_deployed = || server.get("deployments").as_array().unwrap().iter().all(|own| own["Status"] == "successful");
    eventually(|| (settled_allocs(server).len() >= 2 * jobs.len() && is_deployed()).then_some(()))
        .expect("no deployment");
    let all_run = |allocs: &Vec<Value>| allocs.iter().all(|alloc| alloc["ClientStatus"] == "running");
    let before = eventually(|| Some(settled_allocs(server)).filter(all_run)).expect("the allocations do not start");
    for job in &jobs {
        let own = of_job(&before, job);
        let alloc = text(own[dice.below(own.len())], "ID");
        server.send("PUT", &format!("allocation/{alloc}/stop"), &Value::Null).unwrap();
    }
    let after = eventually(|| Some(settled_allocs(server)).filter(all_run)).expect("the replacements do not start");
    // `doctor` gives the scheduler ten seconds. It takes the time from the newest row, which the variable provides.
    std::thread::sleep(std::time::Duration::from_secs(12));
    server.send("PUT", "var/clock", &json!({"Items": {"tick": "1"}})).unwrap();
    let report: Value =
        serde_json::from_str(&doctor(&server.save_backup("stopped.snap"), &["--format", "json"])).unwrap();
    let mut score = Score::default();
    for job in &jobs {
        let before = of_job(&before, job);
        let after = of_job(&after, job);
        let is_left =
            |old: &&&Value| after.len() < before.len() && after.iter().all(|new| new["NodeID"] != old["NodeID"]);
        let left: Vec<_> = before.iter().filter(is_left).map(|alloc| &alloc["NodeID"]).collect();
        let problems = report["problems"].as_array().unwrap().iter().filter(|problem| problem["object"] == job.id);
        let named: Vec<_> = problems.filter_map(|problem| problem["evidence"]["nodes"].as_array()).flatten().collect();
        if left.is_empty() && named.is_empty() {
            continue;
        }
        let is_true = named == left || (named.is_empty() && !job.is_decidable);
        score.check(is_true, job, format!("it is missing from {left:?}, and doctor names {named:?}"));
    }
    score
}

/// Compares counts twice. Before any placement, `doctor` expects only the nodes that it has decided on. Afterwards it
/// also expects those that Nomad chose, so a count above Nomad's shows a node that Nomad left out.
fn judge_placed(server: &Agent, dice: &mut Dice) -> [Score; 2] {
    set_paused(server, true);
    let jobs = register(server, (0..PLACED_JOBS).map(|number| jobs::generate(format!("placed-{number}"), dice, false)));
    let before = wanted(server, "registered.snap");
    set_paused(server, false);
    let allocs = settled_allocs(server);
    let after = wanted(server, "placed.snap");
    let mut left_out = Score::default();
    let mut foreseen = Score::default();
    for job in &jobs {
        let placed = of_job(&allocs, job).len();
        let before = before[&job.id];
        let after = after[&job.id];
        let claim = format!("Nomad placed {placed}; doctor expected {before} before, and {after} afterwards");
        left_out.check(after == placed && before <= placed, job, claim.clone());
        if job.is_decidable && placed > 0 {
            foreseen.check(before >= placed, job, claim);
        }
    }
    [left_out, foreseen]
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn system_jobs_are_expected_where_nomad_places_them() {
    let dice = &mut Dice(dice::seed(0x5eed_5157));
    let server = Agent::start(nodes::VERSION);
    let own = text(&server.get("nodes")[0], "ID").to_owned();
    server.send("PUT", &format!("node/{own}/eligibility"), &json!({"Eligibility": "ineligible"})).unwrap();
    server.send("PUT", "node/pool/edge", &json!({"Name": "edge"})).unwrap();
    let clients = nodes::start(&server, dice);
    let stopped = judge_stopped(&server, dice);
    for client in &clients {
        client.signal("STOP");
    }
    let [left_out, foreseen] = judge_placed(&server, dice);
    let scores = [
        ("jobs are missing from just the node that lost them", stopped, RUNNING_JOBS / 2),
        ("jobs are expected on no node that Nomad left out", left_out, PLACED_JOBS * 3 / 4),
        ("decidable jobs are expected on every node that Nomad chose", foreseen, PLACED_JOBS / 8),
    ];
    for (claim, Score { checked, mismatches }, _) in &scores {
        println!("{} of {checked} {claim}", checked - mismatches.len());
        for mismatch in mismatches {
            println!("    {mismatch}");
        }
    }
    for (claim, score, least) in scores {
        assert!(score.mismatches.is_empty() && score.checked >= least, "too few {claim}");
    }
}
