//! Turns the steps of a table into entries, and applies all of them to learn the true counts.
//!
//! A step has a verb, a job and changes to the usual request, as in `launch a Job.Status=running`. Every job but `etl`
//! is a child of `etl`, with one evaluation and one allocation. A single letter stands for the ID of a periodic launch,
//! and `prod:a` is in the namespace `prod`.

use std::collections::BTreeMap;

use raftscope::evidence::{self, Record};
use raftscope::fsm::Fsm;
use raftscope::fsm::rules::Rules;
use raftscope::fsm::state::State;
use raftscope::replay::counts::Balance;
use raftscope::types::{Index, JobKey, Term, Version};
use serde_json::{Value, json};

use super::snapshot::job_row;
use crate::support::synth::history::{Entry, LogType};
use crate::support::synth::msgpack::{Encode, Map, Pairs};
use crate::support::synth::wire::Request;

const PARENT: &str = "etl";
const ACCESSOR: &str = "00000000-0000-0000-0000-000000000001";

pub fn parent() -> JobKey {
    JobKey::new("default", PARENT)
}

/// The entries are a minute apart.
fn unix_second(index: u64) -> i64 {
    1_767_225_600 + 60 * index as i64
}

pub struct Cluster {
    pub term: u64,
    /// The true balance of the parent at each index, beginning with 0.
    pub balances: Vec<Balance>,
    fsm: Fsm,
    jobs: BTreeMap<String, JobKey>,
}

impl Cluster {
    pub fn new(version: &str) -> Self {
        let fsm = Fsm::new(Rules::for_version(version.parse().unwrap()));
        Cluster { term: 1, balances: vec![Balance::default()], fsm, jobs: BTreeMap::new() }
    }

    pub fn last(&self) -> u64 {
        self.balances.len() as u64 - 1
    }

    pub fn state(&self) -> &State {
        self.fsm.state()
    }

    /// Returns the name that the table uses for the job with this ID.
    pub fn name(&self, id: &str) -> &str {
        self.jobs.iter().find(|(_, job)| *job.id == *id).unwrap().0
    }

    pub fn apply(&mut self, index: u64, step: &[&str]) -> Entry {
        assert_eq!(index, self.last() + 1, "{step:?}");
        let (kind, data) = match step {
            ["wait"] => (LogType::Barrier, Vec::new()),
            ["elect"] => {
                self.term += 1;
                (LogType::Noop, Vec::new())
            }
            _ => (LogType::Command, self.apply_command(Index(index), step)),
        };
        self.balances.push(Balance::in_state(&parent(), self.fsm.state()));
        let has_times = self.fsm.rules().version >= Version::new(1, 3, 0);
        Entry { index, term: self.term, kind, data, appended_at: has_times.then(|| unix_second(index) * 1_000_000_000) }
    }

    fn apply_command(&mut self, index: Index, step: &[&str]) -> Vec<u8> {
        let data = match step {
            ["reconcile"] => Request::ReconcileSummaries.encode(&json!({})),
            ["add-namespace", name] => Request::NamespaceUpsert.encode(&json!({"Namespaces": [{"Name": name}]})),
            ["add-token", name] => Request::TokenUpsert.encode(
                &json!({"Tokens": [{"AccessorID": ACCESSOR, "SecretID": format!("secret-of-{name}"), "Name": name}]}),
            ),
            ["pause-broker"] => Request::SchedulerConfig.encode(&json!({"Config": {"PauseEvalBroker": true}})),
            ["collect", name] => collection(&self.job(name)),
            [verb, name, changes @ ..] => {
                let (request, mut body) = self.request(verb, name);
                for change in changes {
                    change_field(&mut body, change);
                }
                request.encode(&body)
            }
            _ => panic!("unknown step {step:?}"),
        };
        let kind = evidence::LogType::Command;
        let record = Record { index, term: Term(self.term), kind, data: &data, appended_at: None };
        let message = self.fsm.rules().decode(&record);
        self.fsm.apply(&record, message.as_ref());
        data
    }

    fn job(&mut self, name: &str) -> JobKey {
        let (namespace, id) = name.split_once(':').unwrap_or(("default", name));
        let launch = format!("{PARENT}/periodic-{}", unix_second(self.last() + 1));
        let new = JobKey::new(namespace, if id.len() == 1 { launch.as_str() } else { id });
        self.jobs.entry(name.to_owned()).or_insert(new).clone()
    }

    fn request(&mut self, verb: &str, name: &str) -> (Request, Value) {
        let key = self.job(name);
        let namespace = &*key.namespace;
        let id = &*key.id;
        let eval = |status: &str| json!({"ID": name, "Namespace": namespace, "JobID": id, "Status": status});
        let mut job = json!({"ID": id, "Namespace": namespace, "Type": "batch", "TaskGroups": [{"Name": "work"}]});
        let mut new_eval = Value::Null;
        if id == PARENT {
            job["Periodic"] = json!({"Enabled": true});
        } else {
            job["ParentID"] = json!(PARENT);
            new_eval = eval("pending");
        }
        let copy = self.state().job(&key).map(|job| job_row(job));
        let alloc = json!({
            "ID": name, "Namespace": namespace, "JobID": id, "EvalID": name, "TaskGroup": "work",
            "DesiredStatus": "run", "ClientStatus": "pending", "AllocatedResources": {},
        });
        let (request, mut body) = match verb {
            "register" | "launch" => (Request::JobRegister, json!({"Job": job, "Eval": new_eval})),
            "stop" => (Request::JobDeregister, json!({"JobID": id, "Eval": new_eval})),
            "purge" => (Request::JobDeregister, json!({"JobID": id, "Eval": new_eval, "Purge": true})),
            "revert" => (Request::DeploymentStatus, json!({"Job": job, "DeploymentUpdate": {"DeploymentID": name}})),
            "add-eval" => (Request::EvalUpdate, json!({"Evals": [eval("pending")]})),
            "complete-eval" => (Request::EvalUpdate, json!({"Evals": [eval("complete")]})),
            "delete-eval" => (Request::EvalDelete, json!({"Evals": [name], "Allocs": [name]})),
            "place" => (Request::Plan, json!({"Job": copy, "AllocsUpdated": [alloc]})),
            "stop-alloc" => (Request::Plan, json!({"Job": copy, "AllocsStopped": [{"ID": name}]})),
            "start" => (Request::ClientUpdate, json!({"Alloc": [{"ID": name, "ClientStatus": "running"}]})),
            "finish" => (Request::ClientUpdate, json!({"Alloc": [{"ID": name, "ClientStatus": "complete"}]})),
            _ => panic!("unknown verb {verb}"),
        };
        body["Namespace"] = json!(namespace);
        (request, body)
    }
}

/// Applies a change such as `Job.Stop=true`. A value that is not JSON is a text.
fn change_field(body: &mut Value, change: &str) {
    let (path, value) = change.split_once('=').unwrap();
    let field = path.split('.').fold(body, |object, key| &mut object[key]);
    *field = value.parse().unwrap_or_else(|_| json!(value));
}

/// The keys in the garbage collector's request are objects, which JSON cannot express.
fn collection(job: &JobKey) -> Vec<u8> {
    let jobs = Pairs(vec![(json!({"ID": &*job.id, "Namespace": &*job.namespace}), json!({"Purge": true}))]);
    let mut data = vec![Request::JobBatchDeregister as u8];
    Map(&[("Jobs", &jobs)]).encode(&mut data);
    data
}
