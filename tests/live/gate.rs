//! `doctor --live --wait` after good and bad deploys on real servers. The deploys of one test run side by side.

mod collection;
mod pipelines;

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::agent::{Agent, eventually, poll_with_pause, stdout_of, text};
use crate::process::program;
use crate::recorder::cluster::Cluster;

const VERSION: &str = "1.11.3";
const GOOD_SCRIPT: &str = "sleep 3600";
const OTHER_GOOD_SCRIPT: &str = "sleep 3601";
const BAD_SCRIPT: &str = "sleep 1; exit 42";
const SECOND: u64 = 1_000_000_000;

/// A gate that runs.
struct Gate {
    process: Child,
    dir: TempDir,
}

/// Returns a `PATH` with `nomad`, raftscope and the system's programs.
fn search_path() -> String {
    let folder = |program: &Path| program.parent().unwrap().display().to_string();
    format!("{}:{}:/usr/bin:/bin", folder(&program(VERSION)), folder(env!("CARGO_BIN_EXE_raftscope").as_ref()))
}

impl Gate {
    /// `nomad` is any command with the address and the token that the gate is to use.
    fn start(nomad: &Command, job: &str, limit: &str) -> Self {
        Gate::of_command(nomad, Command::new("raftscope").args(["doctor", "--live", "--wait", limit, job]))
    }

    fn of_command(nomad: &Command, gate: &mut Command) -> Self {
        let dir = tempfile::tempdir().unwrap();
        gate.env_clear().envs(nomad.get_envs().filter_map(|(name, value)| Some((name, value?))));
        gate.env("PATH", search_path()).stdout(Stdio::piped()).stderr(File::create(dir.path().join("stderr")).unwrap());
        Gate { process: gate.spawn().unwrap(), dir }
    }

    fn stderr(&self) -> String {
        fs::read_to_string(self.dir.path().join("stderr")).unwrap()
    }

    #[track_caller]
    fn ends_with(mut self, code: i32, words: &str) {
        let stdout = std::io::read_to_string(self.process.stdout.take().unwrap()).unwrap();
        let status = self.process.wait().unwrap();
        let stderr = self.stderr();
        assert!(
            status.code() == Some(code) && format!("{stderr}{stdout}").contains(words),
            "{status}: {stderr}{stdout}"
        );
        assert!(stderr.lines().zip(stderr.lines().skip(1)).all(|(one, next)| one != next), "{stderr}");
    }
}

/// An agent with the namespace `prod`, and a token with the gate's policy.
struct Pipeline {
    agent: Agent,
    token: String,
}

impl Pipeline {
    fn start() -> Self {
        Pipeline::start_with("")
    }

    fn start_with(settings: &str) -> Self {
        let mut pipeline = Pipeline { agent: Agent::start_with(VERSION, settings), token: String::new() };
        pipeline.nomad("namespace apply prod");
        pipeline.token = pipeline.token_with("gate", include_str!("../../docs/ci/wait.policy.hcl"));
        pipeline
    }

    fn token_with(&self, name: &str, rules: &str) -> String {
        self.agent.send("POST", &format!("acl/policy/{name}"), &json!({ "Name": name, "Rules": rules })).unwrap();
        let token = self.agent.send("POST", "acl/token", &json!({ "Type": "client", "Policies": [name] })).unwrap();
        text(&token, "SecretID").to_owned()
    }

    fn nomad(&self, line: &str) {
        stdout_of(self.agent.nomad(self.agent.root_secret(), line).env("NOMAD_NAMESPACE", "prod"));
    }

    fn submit(&self, job: &Value) {
        self.agent.send("POST", "jobs?namespace=prod", &json!({ "Job": job })).unwrap();
    }

    fn gate(&self, job: &str) -> Gate {
        self.gate_within(job, "4m")
    }

    fn gate_within(&self, job: &str, limit: &str) -> Gate {
        Gate::start(&self.agent.nomad(&self.token, ""), job, limit)
    }

    fn deploy(&self, job: &Value) -> Gate {
        self.submit(job);
        self.gate(&format!("prod/{}", text(job, "ID")))
    }

    fn list(&self, job: &str, what: &str) -> Vec<Value> {
        serde_json::from_value(self.agent.get(&format!("job/{job}/{what}?namespace=prod"))).unwrap()
    }

    #[track_caller]
    fn wait_for(&self, job: &str, what: &str, fits: impl Fn(&Value) -> bool) {
        eventually(|| self.list(job, what).into_iter().find(&fits)).expect(what);
    }

    #[track_caller]
    fn wait_for_version(&self, job: &str, version: u64) {
        self.wait_for(job, "deployments", |row| row["JobVersion"] == version && row["Status"] == "successful");
    }

    #[track_caller]
    fn wait_for_two_restarts(&self, job: &str) {
        self.wait_for(job, "allocations", |row| row["TaskStates"]["main"]["Restarts"].as_u64().unwrap_or(0) >= 2);
    }

    fn running_versions(&self, job: &str) -> Vec<Value> {
        let running = self.list(job, "allocations").into_iter().filter(|row| row["ClientStatus"] == "running");
        running.map(|row| row["JobVersion"].clone()).collect()
    }
}

fn task(name: &str, script: &str) -> Value {
    json!({
        "Name": name, "Driver": "raw_exec", "Config": { "command": "/bin/sh", "args": ["-c", script] },
        "Resources": { "CPU": 20, "MemoryMB": 16 }, "LogConfig": { "Disabled": true },
    })
}

/// A job whose task is neither restarted nor rescheduled. `more` has further fields of the job.
fn job(id: &str, kind: &str, script: &str, more: Value) -> Value {
    let mut group = json!({
        "Name": "app", "Count": if kind == "service" { 2 } else { 1 }, "Tasks": [task("main", script)],
        "RestartPolicy": { "Attempts": 0, "Mode": "fail" },
    });
    if kind != "system" {
        group["ReschedulePolicy"] = json!({ "Attempts": 0, "Unlimited": false });
    }
    let mut job = json!({ "ID": id, "Namespace": "prod", "Type": kind, "TaskGroups": [group] });
    job.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    job
}

/// A service whose deployment fails with its first unhealthy allocation. `update` has further fields of that block.
fn service(id: &str, script: &str, mut update: Value) -> Value {
    let quick = json!({ "HealthCheck": "task_states", "MinHealthyTime": 3 * SECOND, "ProgressDeadline": 0 });
    update.as_object_mut().unwrap().extend(quick.as_object().unwrap().clone());
    job(id, "service", script, json!({ "Update": update }))
}

fn restarting(mut job: Value) -> Value {
    job["TaskGroups"][0]["RestartPolicy"] = json!({ "Attempts": 100, "Delay": 2 * SECOND, "Mode": "delay" });
    job
}

fn side_by_side(pipeline: &Pipeline, deploys: &[fn(&Pipeline)]) {
    thread::scope(|scope| {
        for deploy in deploys {
            scope.spawn(|| deploy(pipeline));
        }
    });
}

fn a_rollback_fails_until_the_good_file_is_submitted_again(pipeline: &Pipeline) {
    let [good, bad] = [GOOD_SCRIPT, BAD_SCRIPT].map(|script| service("pay", script, json!({ "AutoRevert": true })));
    pipeline.submit(&good);
    pipeline.wait_for_version("pay", 0);
    pipeline.deploy(&bad).ends_with(1, "exit code 42");
    pipeline.wait_for_version("pay", 2);
    pipeline.gate("pay").ends_with(1, "Nomad rolled it back");
    pipeline.deploy(&good).ends_with(0, "2 of 2 running");
}

fn a_crash_loop_fails_and_its_repair_passes(pipeline: &Pipeline) {
    let version = |script| restarting(service("cart", script, json!({})));
    pipeline.submit(&version(BAD_SCRIPT));
    pipeline.wait_for_two_restarts("cart");
    pipeline.gate_within("cart", "0s").ends_with(1, "exit code 42");
    pipeline.deploy(&version(GOOD_SCRIPT)).ends_with(0, "2 of 2 running");
}

fn a_crash_after_a_successful_deployment_fails(pipeline: &Pipeline) {
    pipeline.submit(&restarting(service("late", "sleep 20; exit 7", json!({}))));
    pipeline.wait_for_version("late", 0);
    pipeline.gate_within("late", "50s").ends_with(1, "exit code 7");
}

fn workers_that_exit_by_design_pass(pipeline: &Pipeline) {
    let mut job = restarting(service("consumers", "sleep $((16 + NOMAD_ALLOC_INDEX * 5))", json!({"MaxParallel": 3})));
    job["TaskGroups"][0]["Count"] = 3.into();
    pipeline.deploy(&job).ends_with(0, "The deploy of prod/consumers passes with version 0.");
}

/// Nothing listens on the port of the check.
fn with_failing_check(mut job: Value) -> Value {
    let check = json!({ "Name": "alive", "Type": "tcp", "Interval": SECOND, "Timeout": SECOND });
    job["TaskGroups"][0]["Networks"] = json!([{ "DynamicPorts": [{ "Label": "http" }] }]);
    job["TaskGroups"][0]["Services"] =
        json!([{ "Name": job["ID"], "Provider": "nomad", "PortLabel": "http", "Checks": [check] }]);
    job
}

fn a_failing_check_fails_although_the_deployment_succeeds(pipeline: &Pipeline) {
    pipeline.submit(&with_failing_check(service("deaf", GOOD_SCRIPT, json!({}))));
    pipeline.wait_for_version("deaf", 0);
    pipeline.gate_within("deaf", "10s").ends_with(1, "check \"alive\" of service deaf has the status failure");
}

fn a_check_that_causes_a_rollback_is_named(pipeline: &Pipeline) {
    let version = |script| service("docs", script, json!({ "AutoRevert": true }));
    pipeline.submit(&version(GOOD_SCRIPT));
    pipeline.wait_for_version("docs", 0);
    let mut bad = with_failing_check(version(OTHER_GOOD_SCRIPT));
    bad["Update"]["HealthCheck"] = "checks".into();
    bad["Update"]["HealthyDeadline"] = (45 * SECOND).into();
    let gate = pipeline.deploy(&bad);
    eventually(|| gate.stderr().contains("\"alive\"").then_some(())).expect("the gate does not name the check");
    gate.ends_with(1, "Nomad rolled it back; check \"alive\"");
    pipeline.wait_for_version("docs", 2);
}

/// A garbage collection would take their evidence from other deploys, so this must run alone.
fn a_rollback_fails_after_its_deployment_is_collected(pipeline: &Pipeline) {
    let is_collected = || {
        pipeline.nomad("system gc");
        pipeline.list("docs", "deployments").iter().all(|row| row["JobVersion"] != 1).then_some(())
    };
    eventually(is_collected).expect("the deployment stays");
    pipeline.gate("docs").ends_with(1, "with version 1: its deployment failed, and Nomad rolled it back");
}

fn a_deliberate_revert_passes(pipeline: &Pipeline) {
    pipeline.submit(&service("blog", GOOD_SCRIPT, json!({})));
    pipeline.wait_for_version("blog", 0);
    pipeline.deploy(&service("blog", BAD_SCRIPT, json!({}))).ends_with(1, "exit code 42");
    pipeline.nomad("job revert -detach blog 0");
    pipeline.gate("blog").ends_with(0, "passes with version 2.");
}

fn a_migration_is_awaited_until_it_fails(pipeline: &Pipeline) {
    let gate = pipeline.deploy(&job("schema", "batch", "sleep 50; exit 6", json!({})));
    pipeline.submit(&job("backfill", "batch", GOOD_SCRIPT, json!({})));
    pipeline.wait_for("backfill", "allocations", |row| row["ClientStatus"] == "running");
    pipeline.gate_within("backfill", "10s").ends_with(0, "has not finished");
    gate.ends_with(1, "exit code 6");
}

fn a_system_job_gets_its_reason_without_the_right_to_read_nodes(pipeline: &Pipeline) {
    pipeline.deploy(&job("shipper", "system", BAD_SCRIPT, json!({}))).ends_with(1, "exit code 42");
}

fn earlier_crashes_do_not_fail_a_higher_count(pipeline: &Pipeline) {
    let script =
        "echo >>local/runs; [ $NOMAD_ALLOC_INDEX = 0 ] && [ $(wc -l <local/runs) -le 2 ] || sleep 3600; exit 3";
    let mut job = restarting(service("site", script, json!({})));
    pipeline.submit(&job);
    pipeline.wait_for_two_restarts("site");
    // If the update meets a restart, Nomad may never call the allocation healthy.
    pipeline.wait_for_version("site", 0);
    job["TaskGroups"][0]["Count"] = 3.into();
    pipeline.deploy(&job).ends_with(0, "passes");
}

fn a_retry_passes_after_the_missing_variable_was_written(pipeline: &Pipeline) {
    let mut job = service("mail", GOOD_SCRIPT, json!({ "HealthyDeadline": 5 * SECOND }));
    let template = r#"{{ with nomadVar "nomad/jobs/mail" }}{{ .key }}{{ end }}"#;
    job["TaskGroups"][0]["Count"] = 1.into();
    job["TaskGroups"][0]["Tasks"][0]["Templates"] = json!([{ "DestPath": "local/key", "EmbeddedTmpl": template }]);
    pipeline.deploy(&job).ends_with(1, "with version 0: its deployment failed");
    pipeline.nomad("var put nomad/jobs/mail key=value");
    pipeline.deploy(&job).ends_with(0, "passes");
}

fn canaries_wait_for_their_promotion(pipeline: &Pipeline) {
    let version = |script| service("search", script, json!({ "Canary": 1 }));
    pipeline.submit(&version(GOOD_SCRIPT));
    pipeline.wait_for_version("search", 0);
    let gate = pipeline.deploy(&version(OTHER_GOOD_SCRIPT));
    let is_ready = |row: &Value| row["JobVersion"] == 1 && row["TaskGroups"]["app"]["HealthyAllocs"] == 1;
    pipeline.wait_for("search", "deployments", is_ready);
    pipeline.gate_within("prod/search", "10s").ends_with(1, "promotion");
    pipeline.nomad("job promote -detach search");
    gate.ends_with(0, "2 of 2 running");
    assert_eq!(pipeline.running_versions("search"), [1, 1]);
}

fn a_system_job_passes_when_every_node_has_the_new_version(pipeline: &Pipeline) {
    let update = json!({ "Update": { "MaxParallel": 1, "Stagger": 35 * SECOND, "MinHealthyTime": 15 * SECOND } });
    pipeline.submit(&job("agent", "system", GOOD_SCRIPT, json!({})));
    eventually(|| (pipeline.running_versions("agent") == [0, 0]).then_some(())).expect("it does not start");
    pipeline
        .deploy(&job("agent", "system", OTHER_GOOD_SCRIPT, update))
        .ends_with(0, "passes with version 1, but the token may not read the nodes");
    assert_eq!(pipeline.running_versions("agent"), [1, 1]);
}

fn groups_without_a_deployment_wait_for_each_task(pipeline: &Pipeline) {
    let with_hook = |hook: &str, script| {
        let mut task = task(hook, script);
        task["Lifecycle"] = json!({ "Hook": hook });
        task
    };
    let mut job = job("team/a?b*%'#&", "service", GOOD_SCRIPT, json!({ "Update": { "MaxParallel": 0 } }));
    let tasks = [task("main", GOOD_SCRIPT), with_hook("prestart", "sleep 40"), with_hook("poststop", "true")];
    job["TaskGroups"].as_array_mut().unwrap().extend([
        json!({ "Name": "slow start", "Count": 1, "Tasks": tasks }),
        json!({ "Name": "off", "Count": 0, "Tasks": [task("main", BAD_SCRIPT)] }),
    ]);
    pipeline.deploy(&job).ends_with(0, "3 of 3 running");
}

fn a_new_version_of_a_parent_passes_before_it_has_run(pipeline: &Pipeline) {
    let yearly = json!({ "Periodic": { "Spec": "0 0 1 1 *", "SpecType": "cron" } });
    pipeline.submit(&job("nightly", "batch", BAD_SCRIPT, yearly.clone()));
    pipeline.nomad("job periodic force -detach nightly");
    let has_failed = || pipeline.agent.get("job/nightly/summary?namespace=prod")["Children"]["Dead"] == 1;
    eventually(|| has_failed().then_some(())).expect("the run does not end");
    pipeline.gate("nightly").ends_with(1, "exit code 42");
    let parameterized = pipeline.deploy(&job("export", "batch", "true", json!({ "ParameterizedJob": {} })));
    pipeline.deploy(&job("nightly", "batch", "true", yearly)).ends_with(0, "has not run yet");
    parameterized.ends_with(0, "has not run yet");
}

fn short_jobs_get_their_own_verdicts(pipeline: &Pipeline) {
    pipeline.deploy(&job("migrate-all", "batch", "sleep 8; exit 5", json!({}))).ends_with(1, "exit code 5");
    pipeline.gate("prod/migrate").ends_with(2, "the cluster has no job `prod/migrate`");
    pipeline.deploy(&job("migrate", "batch", "true", json!({}))).ends_with(0, "it succeeded");
    let mut idle = service("idle", GOOD_SCRIPT, json!({}));
    idle["TaskGroups"][0]["Count"] = 0.into();
    pipeline.deploy(&idle).ends_with(1, "a count of 0");
    let stranger = pipeline.token_with("lists", r#"namespace "prod" { capabilities = ["list-jobs"] }"#);
    Gate::start(&pipeline.agent.nomad(&stranger, ""), "migrate", "4m").ends_with(2, "\"read-job\"");
}

fn the_superseded_script_still_works(pipeline: &Pipeline) {
    let token = pipeline.token_with("script", include_str!("../../docs/ci/gate.policy.hcl"));
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/ci/gate.sh");
    let deploy = |id: &str, task: &str| {
        pipeline.submit(&service(id, task, json!({})));
        Gate::of_command(&pipeline.agent.nomad(&token, ""), Command::new("sh").arg(&script).args([id, "240"]))
    };
    let good = deploy("old-good", GOOD_SCRIPT);
    let bad = deploy("old-bad", BAD_SCRIPT);
    bad.ends_with(1, "exit code 42");
    good.ends_with(0, "2 of 2 running");
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn it_passes_each_kind_of_good_deploy_and_fails_a_bad_one() {
    let pipeline = Pipeline::start();
    let _second_node = pipeline.agent.add_client("birch", "");
    let deploys = [
        a_rollback_fails_until_the_good_file_is_submitted_again,
        a_crash_loop_fails_and_its_repair_passes,
        a_crash_after_a_successful_deployment_fails,
        earlier_crashes_do_not_fail_a_higher_count,
        a_retry_passes_after_the_missing_variable_was_written,
        canaries_wait_for_their_promotion,
        a_system_job_passes_when_every_node_has_the_new_version,
        groups_without_a_deployment_wait_for_each_task,
        a_new_version_of_a_parent_passes_before_it_has_run,
        short_jobs_get_their_own_verdicts,
        workers_that_exit_by_design_pass,
        a_failing_check_fails_although_the_deployment_succeeds,
        a_system_job_gets_its_reason_without_the_right_to_read_nodes,
        a_check_that_causes_a_rollback_is_named,
        a_deliberate_revert_passes,
        a_migration_is_awaited_until_it_fails,
        the_superseded_script_still_works,
    ];
    side_by_side(&pipeline, &deploys);
    a_rollback_fails_after_its_deployment_is_collected(&pipeline);
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn it_survives_the_loss_of_the_leader() {
    let mut cluster = Cluster::start();
    let _client = cluster.add_client("ash");
    stdout_of(
        cluster.nomad("job run -detach").arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/live/jobs/pay.hcl")),
    );
    // The gate asks the leader itself, so its requests fail until that server is back.
    let leader = cluster.leader();
    let gate = Gate::start(&cluster.nomad("status"), "pay", "4m");
    eventually(|| gate.stderr().contains("pay").then_some(())).expect("the gate does not ask");
    cluster.kill(leader);
    assert_ne!(cluster.leader(), leader);
    eventually(|| gate.stderr().contains("trying again").then_some(())).expect("no request fails");
    cluster.spawn(leader);
    gate.ends_with(0, "2 of 2 running");
}
