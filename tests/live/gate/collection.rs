//! The law of the collection: the gate never passes after a garbage collection where it fails without one.
//!
//! Each deploy is judged before and after `nomad system gc`, with one group and beside a healthy second group. The gate
//! has the least token. A job that runs on every node is also judged with a token that may read the nodes.

use std::time::Duration;

use super::*;

const PAUSE: Duration = Duration::from_secs(1);
const FAILS: &str = "exit 42";
const FAILS_ON_BIRCH: &str = "[ ${node.unique.name} = birch ] && exit 42; sleep 3600";
const ENDS_ON_BIRCH: &str = "[ ${node.unique.name} = birch ] || sleep 3600";

/// The exit codes that are right for a deploy.
#[derive(Clone, Copy, Debug)]
enum Answer {
    /// It passes before and after the collection.
    Healthy,
    /// It passes before the collection. After it, a failed deploy would leave the same traces.
    Ambiguous,
    /// It fails before the collection, and does not pass after it.
    Broken,
    /// It has this exit code until the collection removes the job.
    Removed(i32),
}

impl Answer {
    fn allows(self, before: i32, after: i32) -> bool {
        match self {
            Answer::Healthy => [before, after] == [0, 0],
            Answer::Ambiguous => before == 0 && [0, 3].contains(&after),
            Answer::Broken => before == 1 && [1, 3].contains(&after),
            Answer::Removed(code) => [before, after] == [code, 2],
        }
    }
}

struct Case {
    name: &'static str,
    kind: &'static str,
    answer: Answer,
    /// Submits the job, and returns when it has reached the state that the gate is to judge.
    prepare: fn(&Deploy<'_>),
}

const fn case(name: &'static str, kind: &'static str, answer: Answer, prepare: fn(&Deploy<'_>)) -> Case {
    Case { name, kind, answer, prepare }
}

const CASES: &[Case] = &[
    case("good", "service", Answer::Healthy, |deploy| deploy.submit_and_wait(GOOD_SCRIPT, "Running", 1)),
    case("repaired", "service", Answer::Healthy, |deploy| {
        deploy.submit(rescheduled(deploy.job(FAILS)));
        deploy.wait_until("Failed", 2);
        deploy.submit(rescheduled(deploy.job(GOOD_SCRIPT)));
        deploy.pipeline.wait_for_version(&deploy.id, 1);
    }),
    case("given-up", "service", Answer::Broken, |deploy| deploy.submit_and_wait("sleep 8; exit 42", "Failed", 1)),
    case("crash-loop", "service", Answer::Broken, |deploy| {
        deploy.submit(rescheduled(deploy.job("sleep 50; exit 42")));
        deploy.wait_until("Failed", 1);
    }),
    case("failed-canary", "service", Answer::Broken, |deploy| {
        deploy.submit_and_wait(GOOD_SCRIPT, "Running", 1);
        deploy.pipeline.wait_for_version(&deploy.id, 0);
        let mut job = deploy.job(FAILS);
        job["TaskGroups"][0]["Update"] = json!({ "Canary": 1 });
        deploy.submit(job);
        deploy.wait_for_failed_deployment();
        deploy.move_allocs("side");
    }),
    case("late-start", "service", Answer::Broken, |deploy| {
        let flag = deploy.pipeline.agent.path(&deploy.id);
        let mut job = deploy.job(GOOD_SCRIPT);
        let mut wait = task("wait", &format!("until [ -e {flag} ]; do sleep 2; done"));
        wait["Lifecycle"] = json!({ "Hook": "prestart" });
        job["TaskGroups"][0]["Tasks"].as_array_mut().unwrap().push(wait);
        job["TaskGroups"][0]["Update"] = json!({ "HealthyDeadline": 5 * SECOND });
        deploy.submit(job);
        deploy.wait_for_failed_deployment();
        fs::write(flag, "").unwrap();
        deploy.move_allocs("app");
        deploy.move_allocs("side");
    }),
    case("good", "system", Answer::Healthy, |deploy| deploy.submit_and_wait(GOOD_SCRIPT, "Running", 2)),
    case("repaired", "system", Answer::Healthy, |deploy| {
        deploy.submit_and_wait(FAILS, "Failed", 2);
        deploy.submit_and_wait(GOOD_SCRIPT, "Running", 2);
    }),
    case("half-failed", "system", Answer::Broken, |deploy| deploy.submit_and_wait(FAILS_ON_BIRCH, "Failed", 1)),
    case("failed-update", "system", Answer::Broken, |deploy| {
        deploy.submit_and_wait(GOOD_SCRIPT, "Running", 2);
        deploy.submit_and_wait(FAILS, "Failed", 1);
    }),
    case("repaired-at-once", "system", Answer::Healthy, |deploy| {
        deploy.submit(without_deployment(deploy.job(FAILS)));
        deploy.wait_until("Failed", 2);
        deploy.submit(without_deployment(deploy.job(GOOD_SCRIPT)));
        deploy.wait_until("Running", 2);
    }),
    case("half-failed-at-once", "system", Answer::Broken, |deploy| {
        deploy.submit(without_deployment(deploy.job(FAILS_ON_BIRCH)));
        deploy.wait_until("Failed", 1);
    }),
    case("repaired", "batch", Answer::Healthy, |deploy| {
        deploy.submit_and_wait(FAILS, "Failed", 1);
        deploy.submit_and_wait(GOOD_SCRIPT, "Running", 1);
    }),
    case("half-failed", "batch", Answer::Broken, |deploy| {
        let mut job = deploy.job("[ $NOMAD_ALLOC_INDEX = 0 ] && exit 42; sleep 3600");
        job["TaskGroups"][0]["Count"] = 2.into();
        deploy.submit(job);
        deploy.wait_until("Failed", 1);
    }),
    case("succeeded", "batch", Answer::Removed(0), |deploy| deploy.finish("true", "Complete")),
    case("failed", "batch", Answer::Removed(1), |deploy| deploy.finish(FAILS, "Failed")),
    case("half-done", "sysbatch", Answer::Healthy, |deploy| deploy.submit_and_wait(ENDS_ON_BIRCH, "Complete", 1)),
    case("repaired", "sysbatch", Answer::Healthy, |deploy| {
        deploy.submit_and_wait(FAILS, "Failed", 2);
        deploy.submit_and_wait(GOOD_SCRIPT, "Running", 2);
    }),
    case("repaired-half-done", "sysbatch", Answer::Ambiguous, |deploy| {
        deploy.submit_and_wait(FAILS, "Failed", 2);
        deploy.submit_and_wait(ENDS_ON_BIRCH, "Complete", 1);
    }),
    case("half-failed", "sysbatch", Answer::Broken, |deploy| deploy.submit_and_wait(FAILS_ON_BIRCH, "Failed", 1)),
    case("failed-update", "sysbatch", Answer::Broken, |deploy| {
        deploy.submit_and_wait("true", "Complete", 2);
        deploy.submit_and_wait(FAILS_ON_BIRCH, "Failed", 1);
    }),
];

fn rescheduled(mut job: Value) -> Value {
    job["TaskGroups"][0]["ReschedulePolicy"] =
        json!({ "Unlimited": true, "Delay": 5 * SECOND, "DelayFunction": "constant" });
    job["Update"]["ProgressDeadline"] = (600 * SECOND).into();
    job
}

fn without_deployment(mut job: Value) -> Value {
    job["Update"] = json!({ "MaxParallel": 0 });
    job
}

/// One job of a case. The case is about its group `app`.
struct Deploy<'p> {
    pipeline: &'p Pipeline,
    case: &'p Case,
    id: String,
    has_second_group: bool,
}

impl Deploy<'_> {
    fn job(&self, script: &str) -> Value {
        let mut job = match self.case.kind {
            "service" => service(&self.id, script, json!({})),
            kind => job(&self.id, kind, script, json!({})),
        };
        let group = &mut job["TaskGroups"][0];
        group["Count"] = 1.into();
        if self.is_on_every_node() {
            group["ReschedulePolicy"] = Value::Null;
        }
        if self.has_second_group {
            let mut side = group.clone();
            let script = if matches!(self.case.answer, Answer::Removed(_)) { "true" } else { GOOD_SCRIPT };
            side["Name"] = "side".into();
            side["Tasks"] = json!([task("main", script)]);
            job["TaskGroups"].as_array_mut().unwrap().push(side);
        }
        job
    }

    fn is_on_every_node(&self) -> bool {
        self.case.kind.starts_with("sys")
    }

    fn submit(&self, job: Value) {
        self.pipeline.submit(&job);
    }

    fn wait_until(&self, total: &str, least: u64) {
        let summary = || self.pipeline.agent.get(&format!("job/{}/summary?namespace=prod", self.id));
        let is_reached = || summary()["Summary"]["app"][total].as_u64().unwrap() >= least;
        poll_with_pause(PAUSE, || is_reached().then_some(())).unwrap_or_else(|| panic!("{}: {}", self.id, summary()));
    }

    fn submit_and_wait(&self, script: &str, total: &str, least: u64) {
        self.submit(self.job(script));
        self.wait_until(total, least);
    }

    fn finish(&self, script: &str, total: &str) {
        self.submit_and_wait(script, total, 1);
        let status = || self.pipeline.agent.get(&format!("job/{}?namespace=prod", self.id))["Status"].clone();
        poll_with_pause(PAUSE, || (status() == "dead").then_some(())).expect("the job does not end");
    }

    fn wait_for_failed_deployment(&self) {
        self.pipeline.wait_for(&self.id, "deployments", |row| row["Status"] == "failed");
    }

    /// Replaces the allocations of a group as a drain would, so that they no longer keep their deployment.
    fn move_allocs(&self, group: &str) {
        for row in self.pipeline.list(&self.id, "allocations").iter().filter(|row| row["TaskGroup"] == group) {
            let path = format!("allocation/{}/stop?namespace=prod", text(row, "ID"));
            self.pipeline.agent.send("POST", &path, &Value::Null).unwrap();
            let has_ended = |own: &Value| own["ID"] == row["ID"] && own["ClientStatus"] == "complete";
            self.pipeline.wait_for(&self.id, "allocations", has_ended);
        }
    }
}

/// A deploy and the token that judges it.
struct Trial<'d> {
    deploy: &'d Deploy<'d>,
    reads_nodes: bool,
}

struct Verdict {
    code: i32,
    text: String,
}

fn judge_all(trials: &[Trial<'_>]) -> Vec<Verdict> {
    let start = |Trial { deploy, reads_nodes }: &Trial<'_>| {
        let Pipeline { agent, token } = deploy.pipeline;
        let token = if *reads_nodes { agent.root_secret() } else { token };
        Gate::start(&agent.nomad(token, ""), &format!("prod/{}", deploy.id), "20s")
    };
    let finish = |mut gate: Gate| {
        let stdout = std::io::read_to_string(gate.process.stdout.take().unwrap()).unwrap();
        let code = gate.process.wait().unwrap().code().unwrap();
        Verdict { code, text: stdout.lines().next().map_or_else(|| gate.stderr(), str::to_owned) }
    };
    let gates: Vec<Gate> = trials.iter().map(start).collect();
    gates.into_iter().map(finish).collect()
}

fn check_the_law(has_second_group: bool) {
    // All gates run at once, and come from one address.
    let pipeline = &Pipeline::start_with("limits {\nhttp_max_conns_per_client = 0\n}");
    let _second_node = pipeline.agent.add_client("birch", "");
    let deploys: Vec<Deploy<'_>> = CASES
        .iter()
        .map(|case| Deploy { pipeline, case, id: format!("{}-{}", case.kind, case.name), has_second_group })
        .collect();
    thread::scope(|scope| {
        for deploy in &deploys {
            scope.spawn(|| (deploy.case.prepare)(deploy));
        }
    });
    let mut trials = Vec::new();
    for deploy in &deploys {
        trials.push(Trial { deploy, reads_nodes: false });
        if deploy.is_on_every_node() {
            trials.push(Trial { deploy, reads_nodes: true });
        }
    }
    let before = judge_all(&trials);

    // A gate that sees a crash itself needs no trace of the earlier ones, so it starts just after one.
    let has_just_restarted = |row: &Value| {
        let started: Option<jiff::Timestamp> = text(&row["TaskStates"]["main"], "StartedAt").parse().ok();
        let is_recent = started.is_some_and(|time| jiff::Timestamp::now().duration_since(time).as_secs() < 8);
        row["TaskGroup"] == "app" && row["ClientStatus"] == "running" && is_recent
    };
    pipeline.wait_for("service-crash-loop", "allocations", has_just_restarted);
    // A deployment is collected only after its allocations.
    for _ in 0..2 {
        pipeline.agent.send("PUT", "system/gc", &Value::Null).unwrap();
        thread::sleep(PAUSE);
    }
    let is_collected =
        || pipeline.list("service-failed-canary", "deployments").iter().all(|row| row["JobVersion"] == 0);
    eventually(|| is_collected().then_some(())).expect("the failed deployment stays");
    let after = judge_all(&trials);
    for (job, words) in [("service-failed-canary", "has a failed deployment"), ("sysbatch-half-failed", "it failed")] {
        let nomad = pipeline.agent.nomad(pipeline.agent.root_secret(), "");
        Gate::of_command(&nomad, Command::new("raftscope").args(["doctor", "--live", job])).ends_with(1, words);
    }

    let mut wrong = Vec::new();
    for ((Trial { deploy, reads_nodes }, before), after) in trials.iter().zip(before).zip(after) {
        let token = if *reads_nodes { "management" } else { "least" };
        let line = format!("{} with the {token} token: {}, then {}", deploy.id, before.code, after.code);
        println!("{line}: {}", after.text.trim_end());
        if !deploy.case.answer.allows(before.code, after.code) {
            wrong.push(format!("{line}, but it is {:?}\n  {}\n  {}", deploy.case.answer, before.text, after.text));
        }
    }
    assert!(wrong.is_empty(), "{} of {} are wrong:\n{}", wrong.len(), trials.len(), wrong.join("\n"));
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn a_collection_turns_no_failure_of_one_group_into_a_pass() {
    check_the_law(false);
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn a_collection_turns_no_failure_beside_a_healthy_group_into_a_pass() {
    check_the_law(true);
}
