//! The faults for which `doctor` prints a repair, and the jobs that suffer them.

use jiff::{SignedDuration, Timestamp};
use raftscope::doctor::RepairKind;
use serde_json::{Value, json};

use crate::agent::{Agent, eventually, stdout_of, text};
use crate::fleet::clients::Connection;

/// The name of the second client. Only the job that loses it runs there.
pub const DRAINED_NODE: &str = "edge";

/// In nanoseconds.
const SECOND: i64 = 1_000_000_000;
const HALF_AN_HOUR: i64 = 1800 * SECOND;
const SLEEP: &str = "exec sleep 900";
/// The task fails unless its template has written `up`.
const NEEDS_INPUT: &str = "grep -q up local/input && exec sleep 900; exit 7";

pub struct Fault {
    pub namespace: &'static str,
    pub job: &'static str,
    /// The object of the problem, if that is not the job.
    pub object: Option<&'static str>,
    pub inflict: fn(&TestJob<'_>),
    pub has_recovered: fn(&TestJob<'_>) -> bool,
}

const fn fault(namespace: &'static str, job: &'static str, inflict: fn(&TestJob<'_>)) -> Fault {
    Fault { namespace, job, object: None, inflict, has_recovered: |job| job.works() }
}

/// This match has no default, so a new kind of repair does not compile without a fault.
pub fn repaired_by(kind: RepairKind) -> &'static [Fault] {
    match kind {
        RepairKind::Revert => const { &[fault("shop", "web's;v2", deploy_a_crash)] },
        RepairKind::MakeEligible => const { &[fault("default", "pinned", drain_its_node)] },
        RepairKind::Evaluate => const { &[fault("shop", "log-agent", stop_its_allocation)] },
        RepairKind::Reschedule => {
            const { &[fault("shop", "billing", spoil_its_variable), fault("default", "orders", stop_its_service)] }
        }
        RepairKind::ReplaceAllocation => const { &[fault("shop", "mailer", |job| delay_its_restarts(job, 1))] },
        RepairKind::ReplaceAllocations => const { &[fault("shop", "cart", |job| delay_its_restarts(job, 2))] },
        RepairKind::Redeploy => const { &[fault("shop", "search", fail_its_deployment)] },
        RepairKind::Resubmit => const { &[fault("shop", "ledger", fail_it_for_good)] },
        RepairKind::ResumeDeployment => const { &[fault("shop", "paused", pause_its_deployment)] },
        RepairKind::PromoteDeployment => const { &[fault("shop", "canary", deploy_a_canary)] },
        RepairKind::ResumeScheduler => const { &[fault("default", "waiting", pause_the_scheduler)] },
        RepairKind::DeleteService => {
            const {
                &[Fault {
                    has_recovered: |job| job.get("/services").as_array().is_none_or(Vec::is_empty) && job.works(),
                    ..fault("shop", "sessions", leave_a_registration)
                }]
            }
        }
        RepairKind::Reconcile => {
            const {
                &[Fault {
                    has_recovered: |job| job.get("/summary")["Children"]["Running"] == 0,
                    ..fault("shop", "import", purge_it_during_a_run)
                }]
            }
        }
        RepairKind::AcceptRegistrations => {
            const {
                &[Fault {
                    object: Some("scheduler"),
                    has_recovered: runs_for_a_developer,
                    ..fault("default", "refused", reject_registrations)
                }]
            }
        }
    }
}

pub fn prepare(agent: &Agent) {
    nomad(agent, "namespace apply shop");
}

fn nomad(agent: &Agent, line: &str) {
    stdout_of(&mut agent.nomad(agent.root_secret(), line));
}

#[track_caller]
fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    assert!(eventually(|| holds().then_some(())).is_some(), "timed out until {what}");
}

pub struct TestJob<'a> {
    pub agent: &'a Agent,
    pub namespace: &'static str,
    pub id: &'static str,
}

impl TestJob<'_> {
    /// A service with one allocation on the server's own node, whose task runs the script.
    fn spec(&self, script: &str) -> Value {
        let task = json!({
            "Name": "main", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", script]},
            "Resources": {"CPU": 20, "MemoryMB": 16}, "LogConfig": {"Disabled": true},
        });
        json!({
            "ID": self.id, "Name": "test", "Namespace": self.namespace, "Type": "service",
            "Constraints": [{"LTarget": "${node.unique.name}", "Operand": "=", "RTarget": "live"}],
            "TaskGroups": [{
                "Name": "app", "Count": 1, "Tasks": [task], "EphemeralDisk": {"SizeMB": 200},
                "Update": {"MinHealthyTime": SECOND, "HealthCheck": "task_states"},
            }],
        })
    }

    /// A service that fails at once when its template lacks the input, and then follows the reschedule policy.
    fn spec_with_input(&self, template: &str, reschedule: Value) -> Value {
        let mut spec = self.spec(NEEDS_INPUT);
        let group = &mut spec["TaskGroups"][0];
        group["Tasks"][0]["Templates"] =
            json!([{"EmbeddedTmpl": template, "DestPath": "local/input", "Splay": SECOND}]);
        group["RestartPolicy"] = json!({"Attempts": 0, "Mode": "fail"});
        group["ReschedulePolicy"] = reschedule;
        spec
    }

    fn variable_template(&self) -> String {
        format!("{{{{ with nomadVar \"nomad/jobs/{}\" }}}}{{{{ .value }}}}{{{{ end }}}}", self.id)
    }

    fn write_variable(&self, value: &str) {
        nomad(
            self.agent,
            &format!("var put -force -namespace={} nomad/jobs/{} value={value}", self.namespace, self.id),
        );
    }

    fn submit(&self, spec: &Value) {
        self.agent.send("POST", &format!("jobs?namespace={}", self.namespace), &json!({"Job": spec})).unwrap();
    }

    fn start(&self, spec: &Value) {
        self.submit(spec);
        wait_until(&format!("{} works", self.id), || self.works());
    }

    /// Starts the job, and lets its task run for longer than `doctor` needs to call that steady.
    fn start_steadily(&self, spec: &Value) {
        self.start(spec);
        let has_run_steadily = |alloc: &Value| {
            let started: Timestamp = text(&alloc["TaskStates"]["main"], "StartedAt").parse().unwrap();
            Timestamp::now().duration_since(started) > SignedDuration::from_secs(18)
        };
        wait_until("the task has run steadily", || self.allocs().iter().all(has_run_steadily));
    }

    fn get(&self, part: &str) -> Value {
        let id = self.id.replace(';', "%3B");
        self.agent
            .send("GET", &format!("job/{id}{part}?namespace={}", self.namespace), &Value::Null)
            .unwrap_or_default()
    }

    fn allocs(&self) -> Vec<Value> {
        serde_json::from_value(self.get("/allocations")).unwrap_or_default()
    }

    /// By Nomad's API, the current version runs in full, and its deployment has succeeded if it has one.
    fn works(&self) -> bool {
        let job = self.get("");
        let deployment = self.get("/deployment");
        let runs = |alloc: &&Value| {
            alloc["JobVersion"] == job["Version"]
                && alloc["DesiredStatus"] == "run"
                && alloc["TaskStates"]["main"]["State"] == "running"
        };
        let is_deployed = deployment["JobVersion"] == job["Version"] && deployment["Status"] == "successful";
        job["TaskGroups"][0]["Count"] == self.allocs().iter().filter(runs).count()
            && (is_deployed || job["Type"] == "system")
    }

    fn wait_for_failures(&self, count: usize) {
        wait_until(&format!("{} fails", self.id), || {
            self.allocs().iter().filter(|alloc| alloc["ClientStatus"] == "failed").count() == count
        });
    }
}

fn deploy_a_crash(job: &TestJob<'_>) {
    job.start(&job.spec(SLEEP));
    let mut broken = job.spec("exit 3");
    broken["TaskGroups"][0]["RestartPolicy"] = json!({"Attempts": 100, "Delay": 2 * SECOND, "Mode": "delay"});
    job.submit(&broken);
}

fn purge_it_during_a_run(job: &TestJob<'_>) {
    let mut spec = job.spec(SLEEP);
    spec["Type"] = json!("batch");
    spec["ParameterizedJob"] = json!({});
    spec["TaskGroups"][0]["Update"] = Value::Null;
    job.submit(&spec);
    let dispatch = format!("job/{}/dispatch?namespace={}", job.id, job.namespace);
    let child = job.agent.send("POST", &dispatch, &json!({})).unwrap();
    wait_until("the child runs", || job.get("/summary")["Children"]["Running"] == 1);
    let purge = |id: &str| {
        job.agent.send("DELETE", &format!("job/{id}?purge=true&namespace={}", job.namespace), &Value::Null).unwrap();
    };
    purge(job.id);
    job.submit(&spec);
    purge(text(&child, "DispatchedJobID"));
    wait_until("the count is negative", || job.get("/summary")["Children"]["Running"] == -1);
}

fn drain_its_node(job: &TestJob<'_>) {
    let mut spec = job.spec(SLEEP);
    spec["Constraints"][0]["RTarget"] = json!(DRAINED_NODE);
    job.start(&spec);
    nomad(job.agent, &format!("node drain -enable -force -yes -detach {}", text(&job.allocs()[0], "NodeID")));
}

/// Nomad does not replace the stopped allocation of a system job.
fn stop_its_allocation(job: &TestJob<'_>) {
    let mut spec = job.spec(SLEEP);
    spec["Type"] = json!("system");
    spec["TaskGroups"][0]["Update"] = Value::Null;
    job.start_steadily(&spec);
    nomad(job.agent, &format!("alloc stop -detach -namespace={} {}", job.namespace, text(&job.allocs()[0], "ID")));
}

fn slow_rescheduling() -> Value {
    json!({"Unlimited": true, "Delay": HALF_AN_HOUR, "DelayFunction": "constant"})
}

/// Starts the job, and writes a value to its variable that makes it fail.
fn fail_by_variable(job: &TestJob<'_>, spec: &Value) {
    job.write_variable("up");
    job.start_steadily(spec);
    job.write_variable("wrong");
    job.wait_for_failures(1);
}

/// The next allocation is half an hour away when the variable is right again.
fn spoil_its_variable(job: &TestJob<'_>) {
    fail_by_variable(job, &job.spec_with_input(&job.variable_template(), slow_rescheduling()));
    job.write_variable("up");
}

/// The job forbids rescheduling, so it stays down when the variable is right again.
fn fail_it_for_good(job: &TestJob<'_>) {
    let never = json!({"Unlimited": false, "Attempts": 0});
    fail_by_variable(job, &job.spec_with_input(&job.variable_template(), never));
    job.write_variable("up");
}

/// Somebody scales the job up while its variable is wrong, and that deployment fails.
fn fail_its_deployment(job: &TestJob<'_>) {
    let mut spec = job.spec_with_input(&job.variable_template(), slow_rescheduling());
    spec["TaskGroups"][0]["Update"]["ProgressDeadline"] = json!(0);
    fail_by_variable(job, &spec);
    spec["TaskGroups"][0]["Count"] = json!(2);
    job.submit(&spec);
    wait_until("the deployment fails", || job.get("/deployment")["Status"] == "failed");
    job.write_variable("up");
}

/// The clients wait for half an hour before they restart the tasks, although the variable is right again.
fn delay_its_restarts(job: &TestJob<'_>, count: usize) {
    let mut spec = job.spec_with_input(&job.variable_template(), Value::Null);
    spec["TaskGroups"][0]["Count"] = json!(count);
    spec["TaskGroups"][0]["RestartPolicy"] =
        json!({"Attempts": 1, "Delay": SECOND, "Interval": HALF_AN_HOUR, "Mode": "delay"});
    job.write_variable("up");
    job.start_steadily(&spec);
    job.write_variable("wrong");
    let waits = |alloc: &Value| {
        let last = alloc["TaskStates"]["main"]["Events"].as_array().and_then(|events| events.last());
        last.is_some_and(|event| event["StartDelay"].as_i64() > Some(HALF_AN_HOUR / 2))
    };
    wait_until("the restarts are delayed", || job.allocs().iter().filter(|alloc| waits(alloc)).count() == count);
    job.write_variable("up");
}

/// The job has spent its only reschedule when the service is back.
fn stop_its_service(job: &TestJob<'_>) {
    let database = TestJob { id: "database", ..*job };
    let mut spec = database.spec(SLEEP);
    spec["TaskGroups"][0]["Services"] = json!([{"Name": "database", "Provider": "nomad"}]);
    database.start(&spec);
    let once = json!({"Unlimited": false, "Attempts": 1, "Interval": HALF_AN_HOUR, "Delay": 5 * SECOND, "DelayFunction": "constant"});
    job.start_steadily(&job.spec_with_input("{{ range nomadService \"database\" }}up{{ end }}", once));
    nomad(job.agent, "job stop -detach database");
    job.wait_for_failures(2);
    database.start(&spec);
}

/// This version of Nomad deletes the registrations of an ended allocation, so the test sends one that arrives too late.
fn leave_a_registration(job: &TestJob<'_>) {
    job.start(&job.spec(SLEEP));
    let alloc = job.allocs().remove(0);
    let id = text(&alloc, "ID");
    nomad(job.agent, &format!("alloc stop -detach -namespace={} {id}", job.namespace));
    wait_until("the allocation has ended", || {
        job.allocs().iter().any(|own| own["ClientStatus"] == "complete") && job.works()
    });
    let service = json!({
        "ID": format!("_nomad-task-{id}-group-app-{}-http", job.id), "ServiceName": job.id, "Namespace": job.namespace,
        "JobID": job.id, "AllocID": id, "NodeID": alloc["NodeID"], "Address": "192.0.2.1", "Port": 8080,
    });
    let secret = std::fs::read_to_string(job.agent.path("data/client/secret-id")).unwrap();
    let mut client = Connection::of_registered_node(job.agent.ports.rpc, secret.trim());
    client.call("ServiceRegistration.Upsert", json!({"Services": [service]})).unwrap();
}

fn pause_its_deployment(job: &TestJob<'_>) {
    let mut spec = job.spec(SLEEP);
    spec["TaskGroups"][0]["Update"]["MinHealthyTime"] = json!(20 * SECOND);
    job.submit(&spec);
    wait_until("the deployment runs", || job.get("/deployment")["Status"] == "running");
    nomad(job.agent, &format!("deployment pause -namespace={} {}", job.namespace, text(&job.get("/deployment"), "ID")));
}

fn deploy_a_canary(job: &TestJob<'_>) {
    job.start(&job.spec(SLEEP));
    let mut spec = job.spec("exec sleep 901");
    spec["TaskGroups"][0]["Update"]["Canary"] = json!(1);
    job.submit(&spec);
    // A canary must run for a minute before its repair appears, so the wait for that must not include its start.
    wait_until("the canary is healthy", || {
        job.get("/deployment")["TaskGroups"]["app"]["HealthyAllocs"] == 1 && job.allocs().len() == 2
    });
}

fn pause_the_scheduler(job: &TestJob<'_>) {
    nomad(job.agent, "operator scheduler set-config -pause-eval-broker=true");
    job.submit(&job.spec(SLEEP));
}

fn reject_registrations(job: &TestJob<'_>) {
    let policy = json!({"Name": "developer", "Rules": "namespace \"default\" { policy = \"write\" }"});
    job.agent.send("POST", "acl/policy/developer", &policy).unwrap();
    let token = job.agent.send("POST", "acl/token", &json!({"Type": "client", "Policies": ["developer"]})).unwrap();
    job.agent.write("developer.token", text(&token, "SecretID"));
    job.agent.write("refused.json", json!({"Job": job.spec(SLEEP)}).to_string());
    nomad(job.agent, "operator scheduler set-config -reject-job-registration=true");
}

/// The setting does not hold back a management token, so the job is submitted with a token that it does hold back.
fn runs_for_a_developer(job: &TestJob<'_>) -> bool {
    let secret = std::fs::read_to_string(job.agent.path("developer.token")).unwrap();
    let submit = || job.agent.nomad(&secret, "job run -detach -json refused.json").output().unwrap().status.success();
    (!job.get("").is_null() || submit()) && job.works()
}
