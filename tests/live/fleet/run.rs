//! Carries out a plan on a real server, a second at a time, and writes down the truth.
//!
//! Scripts and tasks count the same simulated seconds. On a loaded machine those seconds grow longer, but the order of
//! acts and failures stays.

mod acts;
pub mod good_day;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::clients::{Allocation, Client};
use super::evidence::Evidence;
use super::plan::{Action, Condition, Exposure, Failure, JobPlan, Plan, Step};
use super::server::Server;
use super::truth::{ActKind, FaultNumber, Hit, Truth};
use crate::agent::text;

// All these times are in seconds.
const WARM_UP_LIMIT: u32 = 120;
/// A script goes on after this long even if its condition is not met. A fault may never reach a job, for example.
const AWAIT_LIMIT: u32 = 45;
/// The run goes on after the last step, so that the last act has its effects.
const AFTERMATH: u32 = 25;
const BETWEEN_MOMENTS: u32 = 15;
/// A fleet in which nodes must miss their heartbeats cannot wait as long for one as the others do.
const FLAPPING_GRACE: u32 = 20;
const USUAL_GRACE: u32 = 600;

struct Script {
    steps: VecDeque<Step>,
    /// The seconds since the previous step.
    waited: u32,
    /// The script waits for a condition for at most this many seconds.
    await_limit: u32,
}

impl Script {
    fn take_all(plan: &mut Plan, await_limit: u32) -> Vec<Script> {
        plan.scripts.drain(..).map(|steps| Script { steps: steps.into(), waited: 0, await_limit }).collect()
    }
}

/// A planned drain that is under way.
struct Maintenance {
    node: String,
    sender: String,
}

struct Run {
    /// The clients come before the server, so that they end first.
    clients: BTreeMap<String, Client>,
    server: Server,
    /// Each job has the specification that was last submitted.
    jobs: BTreeMap<String, JobPlan>,
    active_faults: BTreeSet<FaultNumber>,
    /// The dispatched runs that fail without a fault, by the ID of their job.
    failing_runs: BTreeMap<String, Failure>,
    maintenance: Vec<Maintenance>,
    /// The nodes as the API listed them in this second, by name.
    nodes: BTreeMap<String, Value>,
    /// The latest entry that is known to exist.
    index: u64,
    truth: Truth,
    second_began: Instant,
}

/// Leaves the truth and every kind of [`Evidence`] in `dir`.
pub fn record(seed: u64, dir: &Path) {
    let mut plan = Plan::new(seed);
    let mut scripts = Script::take_all(&mut plan, AWAIT_LIMIT);
    let snapshot_second = plan.snapshot_second;
    let heartbeat_grace = if plan.needs_missed_heartbeats() { FLAPPING_GRACE } else { USUAL_GRACE };
    let mut run = Run::start(plan, heartbeat_grace);
    let mut second = 0;
    let mut seconds_left = AFTERMATH;
    while seconds_left > 0 {
        for script in &mut scripts {
            run.advance_script(script);
        }
        run.pass_second();
        second += 1;
        if second == snapshot_second {
            run.server.save_backup(&Evidence::EarlyBackup.path(dir));
            run.truth.compacted_from = run.server.last_index();
        }
        if scripts.iter().all(|script| script.steps.is_empty()) {
            seconds_left -= 1;
        }
        let has_harm = run.truth.faults.iter().any(|fault| !fault.hits.is_empty());
        if (has_harm && second % BETWEEN_MOMENTS == 0) || seconds_left == 0 {
            run.truth.moments.push(run.index);
        }
    }
    let Run { clients, server, truth, .. } = run;
    drop(clients);
    server.copy_log(&Evidence::WholeLog.path(dir));
    // Each backup makes the server take a snapshot and trim its log. The log then begins well before the snapshot of
    // the early backup, which is the older of the two that the server keeps.
    let trailing_logs = server.last_index() - truth.compacted_from / 2;
    let server = server.restart(trailing_logs);
    server.collect_garbage();
    server.save_backup(&Evidence::CollectedBackup.path(dir));
    server.copy_log(&Evidence::CompactedLog.path(dir));
    truth.write(dir);
}

impl Run {
    /// Returns when all jobs that exist from the start work.
    fn start(plan: Plan, heartbeat_grace: u32) -> Self {
        let mut server = Server::start(heartbeat_grace);
        for name in &plan.senders {
            server.add_token(name);
        }
        for name in &plan.namespaces {
            server.configure("namespace", &json!({"Name": name}));
        }
        let mut run = Run {
            clients: BTreeMap::new(),
            server,
            jobs: plan.jobs.iter().map(|job| (job.name.clone(), job.clone())).collect(),
            active_faults: BTreeSet::new(),
            failing_runs: BTreeMap::new(),
            maintenance: Vec::new(),
            nodes: BTreeMap::new(),
            index: 0,
            truth: Truth { faults: plan.faults, by_design: plan.by_design, ..Truth::default() },
            second_began: Instant::now(),
        };
        let jobs: Vec<&JobPlan> = plan.jobs.iter().filter(|job| !job.is_late).collect();
        let mut actions: Vec<Action> = plan.nodes.into_iter().map(Action::Join).collect();
        for job in &jobs {
            actions.push(Action::WriteVariable { job: job.name.clone(), restarts: true });
            actions.push(Action::Register { job: job.name.clone() });
        }
        for action in actions {
            run.perform(&Step { pause: 0, sender: plan.founder.clone(), fault: None, action });
        }
        let is_warm = (0..WARM_UP_LIMIT).any(|_| {
            run.pass_second();
            jobs.iter().all(|job| !job.is_service() || run.is_deployed(&job.name))
        });
        assert!(is_warm, "the jobs do not start");
        run
    }

    fn advance_script(&mut self, script: &mut Script) {
        script.waited += 1;
        while let Some(step) = script.steps.front().filter(|step| script.waited >= step.pause) {
            if let Action::Await(condition) = &step.action
                && script.waited < step.pause + script.await_limit
                && !self.is_met(condition)
            {
                return;
            }
            self.perform(step);
            script.steps.pop_front();
            script.waited = 0;
        }
    }

    fn is_met(&self, condition: &Condition) -> bool {
        match condition {
            Condition::Deployed { job } => self.is_deployed(job),
            Condition::CanariesHealthy { job } => self.has_healthy_canaries(job),
            Condition::Working { job } => {
                let mut allocations = self.clients.values().flat_map(Client::live_allocations);
                allocations.any(|allocation| allocation.job == *job && allocation.is_working())
            }
            Condition::Hit { job } => self.truth.fault_of(job, u64::MAX).is_some(),
            Condition::Drained { node } => self.is_drained(node),
            Condition::Down { nodes } => nodes.iter().all(|node| self.nodes[node]["Status"] == "down"),
            Condition::Disconnected { node } => self.nodes[node]["Status"] == "disconnected",
        }
    }

    fn latest_act(&self, object: &str, kinds: &[ActKind]) -> u64 {
        let act = self.truth.acts.iter().rfind(|act| act.object == object && kinds.contains(&act.kind));
        act.map_or(0, |act| act.index)
    }

    fn latest_deployment(&self, job: &str) -> Value {
        self.server.get(&format!("job/{job}/deployment?namespace={}", self.jobs[job].namespace)).body
    }

    fn has_healthy_canaries(&self, job: &str) -> bool {
        let deployment = self.latest_deployment(job);
        let group = &deployment["TaskGroups"]["main"];
        deployment["Status"] == "running" && group["HealthyAllocs"] == group["DesiredCanaries"]
    }

    fn is_deployed(&self, job: &str) -> bool {
        let deployment = self.latest_deployment(job);
        let submitted = self.latest_act(job, &[ActKind::Register, ActKind::Deploy, ActKind::Scale]);
        deployment["CreateIndex"].as_u64().is_some_and(|created| created > submitted)
            && matches!(text(&deployment, "Status"), "successful" | "failed")
    }

    fn is_drained(&self, node: &str) -> bool {
        let row = &self.nodes[node];
        row["ModifyIndex"].as_u64().unwrap() > self.latest_act(node, &[ActKind::Drain])
            && row["Drain"] == false
            && self.clients[node].allocations.values().all(Allocation::is_over)
    }

    fn pass_second(&mut self) {
        thread::sleep(Duration::from_secs(1).saturating_sub(self.second_began.elapsed()));
        self.second_began = Instant::now();
        self.watch_nodes();
        self.advance_allocations();
        self.watch_allocations();
        for client in self.clients.values_mut() {
            client.report_changes();
        }
        self.finish_maintenance();
    }

    fn watch_nodes(&mut self) {
        let Value::Array(rows) = self.server.get("nodes").body else { panic!("the API lists no nodes") };
        for row in rows {
            let name = text(&row, "Name").to_owned();
            let status = text(&row, "Status");
            let has_changed = self.nodes.get(&name).is_some_and(|known| known["Status"] != status);
            if has_changed && matches!(status, "down" | "disconnected") {
                let is_planned = !self.clients[&name].is_connected();
                assert!(is_planned, "{name} missed its heartbeats; the machine is too busy for this seed");
            }
            if has_changed && status == "down" {
                self.note_missed_heartbeat(&name, row["ModifyIndex"].as_u64().unwrap());
            }
            self.nodes.insert(name, row);
        }
    }

    fn advance_allocations(&mut self) {
        for client in self.clients.values_mut() {
            for allocation in client.allocations.values_mut() {
                if let Some(failure) = self.failing_runs.get(&allocation.job_id) {
                    allocation.advance(|_| Some(failure));
                    continue;
                }
                let harm = self.jobs[&allocation.job].harm.as_ref();
                let was_hit = allocation.advance(|task| {
                    let harm = harm?;
                    let is_exposed = match &harm.exposure {
                        Exposure::Always => true,
                        Exposure::WhileActive => self.active_faults.contains(&harm.fault),
                        Exposure::WithChange(change) => change.is_in(task),
                        Exposure::OnFaultyNode => client.plan.is_faulty,
                    };
                    is_exposed.then_some(&harm.failure)
                });
                if let Some(harm) = harm.filter(|_| was_hit) {
                    let object = allocation.job.clone();
                    let allocation = Some(allocation.id.clone());
                    self.truth.note_hit(harm.fault, Hit { object, allocation, after: self.index });
                }
            }
        }
    }

    /// Starts, updates and stops allocations as the server wants.
    fn watch_allocations(&mut self) {
        let response = self.server.get("allocations?namespace=*&task_states=false");
        self.index = self.index.max(response.index.unwrap());
        for row in response.body.as_array().unwrap() {
            let Some(client) = self.clients.get_mut(text(row, "NodeName")).filter(|client| client.is_connected())
            else {
                continue;
            };
            let parent = text(row, "JobID").split('/').next().unwrap();
            client.follow(row, &self.jobs[parent], &self.server);
        }
    }
}
