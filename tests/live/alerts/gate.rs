//! `docs/ci/gate.sh` after good and bad deploys on real servers. The deploys of one test run side by side.

use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::{BAD_SCRIPT, job_file};
use crate::agent::{Agent, eventually, stdout_of, text};
use crate::process::program;
use crate::recorder::cluster::Cluster;

const VERSION: &str = "1.11.3";
const GOOD_SCRIPT: &str = "sleep 3600";
const OTHER_GOOD_SCRIPT: &str = "sleep 3601";
const SECOND: u64 = 1_000_000_000;

/// A gate that runs. Its `nomad` notes each backup that succeeds.
struct Gate {
    process: Child,
    dir: TempDir,
}

impl Gate {
    /// `nomad` is any command with the address and the token that the gate is to use.
    fn start(nomad: &Command, arguments: &[&str]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let (real, counting) = (program(VERSION), dir.path().join("nomad"));
        let script = format!("#!/bin/sh\n{real:?} \"$@\" || exit\n[ $2 != snapshot ] || echo >>\"$0.backups\"\n");
        fs::write(&counting, script).unwrap();
        fs::set_permissions(&counting, fs::Permissions::from_mode(0o755)).unwrap();
        fs::create_dir(dir.path().join("tmp")).unwrap();
        let raftscope = Path::new(env!("CARGO_BIN_EXE_raftscope")).parent().unwrap();
        let mut gate = Command::new("/bin/sh");
        gate.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/ci/gate.sh")).args(arguments).env_clear();
        gate.envs(nomad.get_envs().filter_map(|(name, value)| Some((name, value?))));
        gate.env("PATH", format!("{}:{}:/usr/bin:/bin", dir.path().display(), raftscope.display()));
        gate.env("GATE_INTERVAL", "6").env("TMPDIR", dir.path().join("tmp"));
        gate.stdout(Stdio::piped()).stderr(File::create(dir.path().join("stderr")).unwrap());
        Gate { process: gate.spawn().unwrap(), dir }
    }

    fn stderr(&self) -> String {
        fs::read_to_string(self.dir.path().join("stderr")).unwrap()
    }

    /// Waits for its end, and returns how many backups it took.
    #[track_caller]
    fn backups_until(mut self, code: i32, words: &str) -> usize {
        let stdout = std::io::read_to_string(self.process.stdout.take().unwrap()).unwrap();
        let (status, printed) = (self.process.wait().unwrap(), stdout + &self.stderr());
        assert!(status.code() == Some(code) && printed.contains(words), "{status}: {printed}");
        assert_eq!(self.dir.path().join("tmp").read_dir().unwrap().count(), 0, "a backup was left behind");
        fs::read(self.dir.path().join("nomad.backups")).unwrap_or_default().len()
    }

    #[track_caller]
    fn ends_with(self, code: i32, words: &str) {
        assert_eq!(self.backups_until(code, words), 1);
    }
}

/// An agent with the namespace `prod`, and a token with the policy of `docs/ci/`.
struct Pipeline {
    agent: Agent,
    token: String,
}

impl Pipeline {
    fn start() -> Self {
        let mut pipeline = Pipeline { agent: Agent::start(VERSION), token: String::new() };
        pipeline.nomad("namespace apply prod");
        pipeline.token = pipeline.token_with("gate", include_str!("../../../docs/ci/gate.policy.hcl"));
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
        self.gate_within(job, "240")
    }

    fn gate_within(&self, job: &str, seconds: &str) -> Gate {
        Gate::start(&self.agent.nomad(&self.token, ""), &[job, seconds])
    }

    fn gate_on_backups(&self, job: &str, seconds: &str) -> Gate {
        let token = self.token_with("backups", r#"operator { capabilities = ["snapshot-save"] }"#);
        Gate::start(&self.agent.nomad(&token, ""), &[job, seconds])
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

    let on_backups = || pipeline.gate_on_backups("pay", "240");
    on_backups().backups_until(1, "Nomad rolled its deploy back");
    pipeline.gate("pay").ends_with(1, "Nomad rolled its deploy back");

    let gate = pipeline.deploy(&good);
    assert!(on_backups().backups_until(0, "no permission to read pay") >= 2);
    gate.ends_with(0, "2 of 2 running");
}

fn a_crash_loop_fails_and_its_repair_passes(pipeline: &Pipeline) {
    let version = |script| restarting(service("cart", script, json!({})));
    pipeline.submit(&version(BAD_SCRIPT));
    pipeline.wait_for_two_restarts("cart");
    pipeline.gate_within("cart", "0").ends_with(1, "exit code 42");
    pipeline.deploy(&version(GOOD_SCRIPT)).ends_with(0, "2 of 2 running");
}

fn a_crash_after_a_successful_deployment_fails(pipeline: &Pipeline) {
    pipeline.submit(&restarting(service("late", "sleep 20; exit 7", json!({}))));
    pipeline.wait_for_version("late", 0);
    let on_backups = pipeline.gate_on_backups("late", "50");
    pipeline.gate_within("late", "50").ends_with(1, "exit code 7");
    on_backups.backups_until(1, "exit code 7");
}

#[track_caller]
fn assert_passes_both_ways(pipeline: &Pipeline, job: &Value) {
    let on_api = pipeline.deploy(job);
    pipeline.gate_on_backups(text(job, "ID"), "240").backups_until(0, "passes");
    on_api.backups_until(0, "passes");
}

fn earlier_crashes_do_not_fail_a_higher_count(pipeline: &Pipeline) {
    let script =
        "echo >>local/runs; [ $NOMAD_ALLOC_INDEX = 0 ] && [ $(wc -l <local/runs) -le 2 ] || sleep 3600; exit 3";
    let mut job = restarting(service("site", script, json!({})));
    pipeline.submit(&job);
    pipeline.wait_for_two_restarts("site");
    job["TaskGroups"][0]["Count"] = 3.into();
    assert_passes_both_ways(pipeline, &job);
}

fn a_retry_passes_after_the_missing_variable_was_written(pipeline: &Pipeline) {
    let mut job = service("mail", GOOD_SCRIPT, json!({ "HealthyDeadline": 5 * SECOND }));
    let template = r#"{{ with nomadVar "nomad/jobs/mail" }}{{ .key }}{{ end }}"#;
    job["TaskGroups"][0]["Count"] = 1.into();
    job["TaskGroups"][0]["Tasks"][0]["Templates"] = json!([{ "DestPath": "local/key", "EmbeddedTmpl": template }]);
    pipeline.deploy(&job).ends_with(1, "the deployment of version 0 failed");
    pipeline.nomad("var put nomad/jobs/mail key=value");
    assert_passes_both_ways(pipeline, &job);
}

fn canaries_wait_for_their_promotion(pipeline: &Pipeline) {
    let version = |script| service("search", script, json!({ "Canary": 1 }));
    pipeline.submit(&version(GOOD_SCRIPT));
    pipeline.wait_for_version("search", 0);
    let gate = pipeline.deploy(&version(OTHER_GOOD_SCRIPT));
    let is_ready = |row: &Value| row["JobVersion"] == 1 && row["TaskGroups"]["app"]["HealthyAllocs"] == 1;
    pipeline.wait_for("search", "deployments", is_ready);
    pipeline.gate_within("prod/search", "10").ends_with(1, "promotion");
    pipeline.nomad("job promote -detach search");
    gate.ends_with(0, "2 of 2 running");
    assert_eq!(pipeline.running_versions("search"), [1, 1]);
}

fn a_system_job_passes_when_every_node_has_the_new_version(pipeline: &Pipeline) {
    let update = json!({ "Update": { "MaxParallel": 1, "Stagger": 35 * SECOND, "MinHealthyTime": 15 * SECOND } });
    pipeline.submit(&job("agent", "system", GOOD_SCRIPT, json!({})));
    eventually(|| (pipeline.running_versions("agent") == [0, 0]).then_some(())).expect("it does not start");
    pipeline.deploy(&job("agent", "system", OTHER_GOOD_SCRIPT, update)).ends_with(0, "runs on 2 of 2 nodes");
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
    pipeline.gate("prod/migrate").ends_with(2, "the cluster has no job prod/migrate");
    pipeline.deploy(&job("migrate", "batch", "true", json!({}))).ends_with(0, "it succeeded");
    let mut idle = service("idle", GOOD_SCRIPT, json!({}));
    idle["TaskGroups"][0]["Count"] = 0.into();
    pipeline.deploy(&idle).ends_with(1, "a count of 0");
    let stranger = pipeline.token_with("nodes", r#"node { policy = "read" }"#);
    Gate::start(&pipeline.agent.nomad(&stranger, ""), &["migrate"]).backups_until(2, "no permission to take a backup");
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn it_passes_each_kind_of_good_deploy_and_fails_a_bad_one_with_one_backup() {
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
    ];
    side_by_side(&pipeline, &deploys);
}

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn it_survives_the_loss_of_the_leader() {
    let mut cluster = Cluster::start();
    let _client = cluster.add_client("ash");
    stdout_of(cluster.nomad("job run -detach").arg(job_file()));
    // The gate asks the leader itself, so its requests fail until that server is back.
    let (leader, gate) = (cluster.leader(), Gate::start(&cluster.nomad("status"), &["pay", "240"]));
    eventually(|| gate.stderr().contains("gate: ").then_some(())).expect("the gate does not ask");
    cluster.kill(leader);
    assert_ne!(cluster.leader(), leader);
    eventually(|| gate.stderr().contains("trying again").then_some(())).expect("no request fails");
    cluster.spawn(leader);
    gate.ends_with(0, "2 of 2 running");
}
