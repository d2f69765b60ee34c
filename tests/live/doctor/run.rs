//! Carries out a plan on a real cluster, and records what the API shows meanwhile.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::cluster::{self, Client};
use super::jobs::{Input, JobSpec, Site};
use super::observer::Observer;
use super::plan::{Act, ClientNumber, DURATION, JobNumber, Plan, Scope};
use super::record::{Allocation, Record, SECOND, Sample};
use super::tasks::MAIN_TASK;
use crate::agent::{Agent, stdout_of, text};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
const WARM_UP_LIMIT: Duration = Duration::from_secs(40);

/// The error is the server's answer. Under faults, a refusal is a normal outcome.
type Outcome = Result<(), String>;

struct Run<'a> {
    server: &'a Agent,
    clients: Vec<Client>,
    site: Site,
    jobs: Vec<JobSpec>,
    observer: Observer<'a>,
    samples: Vec<Sample>,
    variable_writes: usize,
    /// The client that [`Act::DrainNodeOf`] chose.
    drained: Option<ClientNumber>,
}

/// Leaves the record and a copy of the raft directory in `dir`.
pub fn record(seed: u64, dir: &Path) {
    let Plan { jobs, late_jobs, steps } = Plan::new(seed);
    let server = cluster::start_server();
    let site = Site { switches: server.path("switches"), check_port: cluster::open_check_port() };
    fs::create_dir(&site.switches).unwrap();
    let clients = cluster::start_clients(&server);
    let observer = Observer::new(&server);
    let mut acts: Vec<String> = jobs.iter().enumerate().map(|(number, job)| format!("job {number}: {job:?}")).collect();
    let mut run =
        Run { server: &server, clients, site, jobs, observer, samples: Vec::new(), variable_writes: 0, drained: None };
    run.warm_up(&late_jobs);

    let start = Instant::now();
    let mut steps = steps.into_iter().peekable();
    let second = || start.elapsed().as_secs() as usize;
    while second() < DURATION {
        while let Some(step) = steps.next_if(|step| step.second <= second()) {
            let outcome = run.perform(&step.act);
            acts.push(format!("{} s, after entry {}: {:?}: {outcome:?}", second(), run.latest().index, step.act));
        }
        run.poll();
    }

    let controls = run.jobs.iter().filter(|job| job.is_control).map(|job| job.key.clone()).collect();
    Record { controls, acts, samples: run.samples }.write(dir);
    stdout_of(Command::new("cp").arg("-rT").arg(server.copy_raft("copy")).arg(dir.join("raft")));
}

impl Run<'_> {
    fn poll(&mut self) {
        let start = Instant::now();
        self.samples.push(self.observer.sample());
        std::thread::sleep(POLL_INTERVAL.saturating_sub(start.elapsed()));
    }

    fn latest(&self) -> &Sample {
        self.samples.last().unwrap()
    }

    /// Starts the jobs and waits for their deployments, so that faults hit something that worked.
    fn warm_up(&mut self, late_jobs: &[JobNumber]) {
        self.put("namespace/shop", json!({"Name": "shop"})).unwrap();
        for job in 0..self.jobs.len() {
            self.write_variables(job).unwrap();
            if !late_jobs.contains(&job) {
                self.deploy(job).unwrap();
            }
        }
        let start = Instant::now();
        let mut settled_polls = 0;
        while settled_polls < 3 && start.elapsed() < WARM_UP_LIMIT {
            self.poll();
            let is_settled = self.latest().deployments.iter().all(|deployment| deployment.status == "successful");
            settled_polls = if is_settled { settled_polls + 1 } else { 0 };
        }
    }

    fn perform(&mut self, act: &Act) -> Outcome {
        match *act {
            Act::Deploy(job) => return self.deploy(job),
            Act::SetDefect(job, defect) => {
                self.jobs[job].groups.last_mut().unwrap().defect = defect;
                return self.deploy(job);
            }
            Act::Scale { job, count } => {
                let request = json!({"Count": count, "Target": {"Group": self.jobs[job].groups[0].name}});
                self.put(&self.job_path(job, "/scale"), request)?;
                self.jobs[job].groups[0].count = count;
            }
            Act::RestartAllocation(job) => {
                self.put(&format!("client/allocation/{}/restart", self.first_working(job)?), json!({}))?;
            }
            Act::ReplaceAllocation(job) => {
                self.put(&format!("allocation/{}/stop", self.first_working(job)?), json!({}))?;
            }
            Act::KillTask(job) => self.kill_task(self.first_working(job)?)?,
            Act::Stop { job, purge } => self.delete(&format!("{}&purge={purge}", self.job_path(job, "")))?,
            Act::StartCrashes { job, scope, after_seconds } => return self.start_crashes(job, scope, after_seconds),
            Act::EndCrashes(job) => self.end_crashes(job),
            Act::WriteVariables(job) => return self.write_variables(job),
            Act::DeleteVariables(job) => self.variable_paths(job).iter().try_for_each(|path| self.delete(path))?,
            Act::PauseDeployment { job, pause } => self.steer_deployment(job, "pause", json!({"Pause": pause}))?,
            Act::FailDeployment(job) => self.steer_deployment(job, "fail", json!({}))?,
            Act::Freeze { client, freeze } => self.clients[client].set_frozen(freeze),
            Act::KillClient(client) => self.clients[client].kill(),
            Act::StartClient(client) => self.clients[client].start(self.server),
            Act::Drain(client) => self.put_node(client, "drain", json!({"DrainSpec": {"Deadline": 15 * SECOND}}))?,
            Act::EndDrain(client) => self.put_node(client, "drain", json!({"MarkEligible": true}))?,
            Act::DrainNodeOf(job) => return self.drain_node_of(job),
            Act::ReopenNode => {
                let client = self.drained.take().ok_or("no node was drained")?;
                return self.perform(&Act::EndDrain(client));
            }
            Act::SetEligible { client, eligible } => {
                let eligibility = if eligible { "eligible" } else { "ineligible" };
                self.put_node(client, "eligibility", json!({"Eligibility": eligibility}))?;
            }
            Act::RemoveMeta(client) => self.set_meta(client, json!({"rack": null, "disk": null}))?,
            Act::RestoreMeta(client) => self.set_meta(client, self.clients[client].meta())?,
            Act::PauseScheduler(pause) => {
                let mut settings = self.server.get("operator/scheduler/configuration")["SchedulerConfig"].take();
                settings["PauseEvalBroker"] = json!(pause);
                self.put("operator/scheduler/configuration", settings)?;
            }
            Act::CollectGarbage => self.put("system/gc", Value::Null)?,
        }
        Ok(())
    }

    fn put(&self, path: &str, body: Value) -> Outcome {
        self.server.send("PUT", path, &body).map(drop)
    }

    fn delete(&self, path: &str) -> Outcome {
        self.server.send("DELETE", path, &Value::Null).map(drop)
    }

    fn put_node(&self, client: ClientNumber, endpoint: &str, body: Value) -> Outcome {
        self.put(&format!("node/{}/{endpoint}", self.clients[client].node), body)
    }

    fn set_meta(&self, client: ClientNumber, meta: Value) -> Outcome {
        let path = format!("client/metadata?node_id={}", self.clients[client].node);
        self.server.send("POST", &path, &json!({"Meta": meta})).map(drop)
    }

    fn job_path(&self, job: JobNumber, endpoint: &str) -> String {
        let key = &self.jobs[job].key;
        format!("job/{}{endpoint}?namespace={}", key.id, key.namespace)
    }

    /// A refusal would mean that the test writes invalid jobs, so it is fatal.
    fn deploy(&mut self, job: JobNumber) -> Outcome {
        self.jobs[job].release += 1;
        let spec = &self.jobs[job];
        let outcome = self.put(&self.job_path(job, ""), json!({"Job": spec.to_json(&self.site)}));
        assert!(outcome.is_ok(), "{outcome:?}\n{spec:?}");
        outcome
    }

    fn steer_deployment(&self, job: JobNumber, action: &str, mut request: Value) -> Outcome {
        let deployment = self.server.send("GET", &self.job_path(job, "/deployment"), &Value::Null)?;
        let id = text(&deployment, "ID");
        let namespace = text(&deployment, "Namespace");
        request["DeploymentID"] = json!(id);
        self.put(&format!("deployment/{action}/{id}?namespace={namespace}"), request)
    }

    fn variable_paths(&self, job: JobNumber) -> Vec<String> {
        let job = &self.jobs[job];
        let paths = job.groups.iter().filter_map(|group| match &group.input {
            Some(Input::Variable(path)) => Some(format!("var/{path}?namespace={}", job.key.namespace)),
            _ => None,
        });
        let mut paths: Vec<String> = paths.collect();
        paths.dedup();
        paths
    }

    fn write_variables(&mut self, job: JobNumber) -> Outcome {
        self.variable_writes += 1;
        let variable = json!({"Items": {"value": self.variable_writes.to_string()}});
        self.variable_paths(job).iter().try_for_each(|path| self.put(path, variable.clone()))
    }

    /// The working allocations of a job and its children, on nodes that answer.
    fn working(&self, job: JobNumber) -> Vec<&Allocation> {
        let sample = self.latest();
        let is_reachable = |node: &str| self.clients.iter().all(|client| client.node != node || client.answers());
        let allocations = sample.family(&self.jobs[job].key).into_iter().flat_map(|job| sample.allocations_of(job));
        allocations.filter(|allocation| allocation.is_working() && is_reachable(&allocation.node)).collect()
    }

    fn first_working(&self, job: JobNumber) -> Result<&str, String> {
        let first = self.working(job).into_iter().min_by_key(|allocation| &allocation.name);
        first.map(|allocation| allocation.id.as_str()).ok_or_else(|| "no allocation works".to_owned())
    }

    fn drain_node_of(&mut self, job: JobNumber) -> Outcome {
        let position = |row: &&Allocation| self.clients.iter().position(|client| client.node == row.node);
        let client = self.working(job).iter().find_map(position).ok_or("no allocation works")?;
        self.drained = Some(client);
        self.put_node(client, "drain", json!({"DrainSpec": {"Deadline": 2 * SECOND, "IgnoreSystemJobs": true}}))
    }

    fn kill_task(&self, allocation: &str) -> Outcome {
        self.put(&format!("client/allocation/{allocation}/signal"), json!({"Task": MAIN_TASK, "Signal": "SIGKILL"}))
    }

    /// Tasks read their switch when they start, so those that run are killed.
    fn start_crashes(&self, job: JobNumber, scope: Scope, after_seconds: u32) -> Outcome {
        let mut victims = self.working(job);
        let scope = match scope {
            Scope::All => "all",
            Scope::FirstAllocation => {
                victims.retain(|allocation| allocation.name.ends_with("[0]"));
                "0"
            }
            Scope::OneNode => {
                let nodes = &self.latest().nodes;
                let node = nodes.iter().find(|node| victims.first().is_some_and(|first| first.node == node.id));
                let node = node.unwrap_or(&nodes[0]);
                victims.retain(|allocation| allocation.node == node.id);
                &node.name
            }
        };
        fs::write(self.jobs[job].switch(&self.site, scope), after_seconds.to_string()).unwrap();
        victims.iter().try_for_each(|allocation| self.kill_task(&allocation.id))
    }

    fn end_crashes(&self, job: JobNumber) {
        let prefix = self.jobs[job].switch(&self.site, "");
        let switches = fs::read_dir(&self.site.switches).unwrap().map(|entry| entry.unwrap().path());
        for switch in switches.filter(|path| path.to_string_lossy().starts_with(&prefix)) {
            fs::remove_file(switch).unwrap();
        }
    }
}
