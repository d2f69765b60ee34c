//! Performs the steps of the scripts, and notes the index and the sender of each act.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{Maintenance, Run};
use crate::agent::text;
use crate::fleet::clients::{Allocation, Client};
use crate::fleet::plan::{Action, Failure, SECOND, Step};
use crate::fleet::truth::{Act, ActKind, FaultNumber, Hit};

const DRAIN_DEADLINE: u64 = 12 * SECOND;

/// More planned drains at once could leave a pool without a working node.
const MAX_MAINTENANCE: usize = 2;

/// Who performs an act, and for which fault.
#[derive(Clone, Copy)]
struct Actor<'a> {
    sender: &'a str,
    fault: Option<FaultNumber>,
}

impl Run {
    pub(super) fn perform(&mut self, step: &Step) {
        let actor = Actor { sender: &step.sender, fault: step.fault };
        match &step.action {
            Action::Register { job } => self.submit(actor, ActKind::Register, job),
            Action::Deploy { job, change } => {
                self.jobs.get_mut(job).unwrap().apply(change);
                self.submit(actor, ActKind::Deploy, job);
            }
            Action::Scale { job, by } => self.scale(actor, job, (i64::from(self.jobs[job].count()) + by).max(1)),
            Action::ScaleTo { job, count } => self.scale(actor, job, i64::from(*count)),
            Action::Promote { job } => self.promote(actor, job),
            Action::SetStartup { job, startup } => self.jobs.get_mut(job).unwrap().startup = *startup,
            Action::SetCheckTime { job, seconds } => self.jobs.get_mut(job).unwrap().check_seconds = *seconds,
            Action::CrashOnce { job } => {
                if let Some(allocation) = self.allocations_of(job).find(|allocation| allocation.is_working()) {
                    allocation.crash_once();
                }
            }
            Action::PurgeJob { job } => {
                let path = format!("job/{job}?purge=true&namespace={}", self.jobs[job].namespace);
                let answer = self.server.send(actor.sender, "DELETE", &path, &Value::Null).unwrap();
                self.note_request(actor, ActKind::Stop, job, &answer["JobModifyIndex"]);
                // A purge deletes the allocations, so the API never lists them as stopped.
                for allocation in self.allocations_of(job) {
                    allocation.stop();
                }
            }
            Action::Stop { job } => {
                let answer = self.send_about_job(actor, "DELETE", job, "", &Value::Null).unwrap();
                self.note_request(actor, ActKind::Stop, job, &answer["JobModifyIndex"]);
            }
            Action::Dispatch { job } => {
                self.dispatch(actor, job);
            }
            Action::DispatchFailing { job } => {
                let run = self.dispatch(actor, job);
                self.failing_runs.insert(run, Failure::Exit { code: 1, after: self.jobs[job].run_seconds.unwrap() });
            }
            Action::WriteVariable { job, restarts } => self.write_variable(actor, job, *restarts),
            Action::Rerender { job } => {
                for allocation in self.allocations_of(job) {
                    allocation.restart_for_template();
                }
            }
            Action::Join(node) => {
                let (client, index) = Client::join(node.clone(), self.server.ports);
                self.clients.insert(node.name.clone(), client);
                self.note(step.fault, ActKind::Join, &node.name, index);
            }
            Action::Upgrade { node, version } => {
                let index = self.client(node).upgrade(version);
                self.note(step.fault, ActKind::Upgrade, node, index);
            }
            Action::BootPatched { node } => {
                let index = self.client(node).boot_patched();
                self.note(step.fault, ActKind::Upgrade, node, index);
            }
            Action::SetMeta { node, key, value } => {
                let index = self.client(node).set_meta(key, value);
                self.note(step.fault, ActKind::ChangeMeta, node, index);
            }
            Action::Shrink { node, resource } => {
                let index = self.client(node).shrink(*resource);
                self.note(step.fault, ActKind::Shrink, node, index);
            }
            Action::Break { node, ends_tasks } => {
                let client = self.client(node);
                client.plan.is_faulty = true;
                if *ends_tasks {
                    for allocation in client.allocations.values_mut() {
                        allocation.crash_in(1);
                    }
                }
            }
            Action::ReportDeadDriver { node } => {
                for index in self.client(node).report_dead_driver() {
                    self.note(step.fault, ActKind::ReportDriver, node, index);
                }
            }
            Action::Drain { node } => self.drain(actor, node),
            Action::MakeEligible { node } => self.make_eligible(actor, node),
            Action::Purge { node } => {
                let id = self.clients.remove(node).unwrap().id;
                let answer = self.server.send(actor.sender, "POST", &format!("node/{id}/purge"), &Value::Null).unwrap();
                self.note_request(actor, ActKind::Purge, node, &answer["NodeModifyIndex"]);
            }
            Action::SetConnected { nodes, is_connected } => {
                for node in nodes {
                    self.client(node).set_connected(*is_connected);
                }
            }
            Action::MaintainNodeOf { job } => self.begin_maintenance(actor, job),
            Action::ChangeMetaOnNodeOf { job } => {
                if let Some(node) = self.node_of(job, Client::is_connected) {
                    let ticket = self.index.to_string();
                    let index = self.client(&node).set_meta("inspection", &ticket);
                    self.note(step.fault, ActKind::ChangeMeta, &node, index);
                }
            }
            Action::Begin { crashes } => {
                self.active_faults.extend(step.fault);
                for job in crashes {
                    for (allocation, seconds) in self.allocations_of(job).zip((1..).step_by(3)) {
                        allocation.crash_in(seconds);
                    }
                }
            }
            Action::End => self.active_faults.retain(|fault| Some(*fault) != step.fault),
            Action::Affect(objects) => {
                for object in objects {
                    let hit = Hit { object: object.clone(), allocation: None, after: self.index };
                    self.truth.note_hit(step.fault.unwrap(), hit);
                }
            }
            Action::RotateRootKey => {
                self.server.configure("operator/keyring/rotate", &Value::Null);
            }
            Action::CollectGarbage => self.server.request_garbage_collection(),
            Action::Await(_) => {}
        }
    }

    pub(super) fn note_missed_heartbeat(&mut self, node: &str, index: u64) {
        let displaced = self.jobs_on(node);
        self.note(self.truth.fault_of(node, index), ActKind::MissHeartbeat, node, index).displaced = displaced;
    }

    pub(super) fn finish_maintenance(&mut self) {
        for Maintenance { node, sender } in std::mem::take(&mut self.maintenance) {
            if self.is_drained(&node) {
                self.make_eligible(Actor { sender: &sender, fault: None }, &node);
            } else {
                self.maintenance.push(Maintenance { node, sender });
            }
        }
    }

    fn begin_maintenance(&mut self, actor: Actor<'_>, job: &str) {
        let is_free = |client: &Client| self.maintenance.iter().all(|other| other.node != client.plan.name);
        let node = self.node_of(job, |client| client.plan.is_spare && is_free(client));
        if let Some(node) = node.filter(|_| self.maintenance.len() < MAX_MAINTENANCE) {
            self.drain(actor, &node);
            self.maintenance.push(Maintenance { node, sender: actor.sender.to_owned() });
        }
    }

    fn client(&mut self, node: &str) -> &mut Client {
        self.clients.get_mut(node).unwrap()
    }

    fn jobs_on(&self, node: &str) -> BTreeSet<String> {
        self.clients[node].live_allocations().map(|allocation| allocation.job.clone()).collect()
    }

    fn node_of(&self, job: &str, is_suitable: impl Fn(&Client) -> bool) -> Option<String> {
        let runs_job = |client: &Client| client.live_allocations().any(|allocation| allocation.job == job);
        self.clients
            .values()
            .find(|client| is_suitable(client) && runs_job(client))
            .map(|client| client.plan.name.clone())
    }

    fn allocations_of(&mut self, job: &str) -> impl Iterator<Item = &mut Allocation> {
        let all = self.clients.values_mut().flat_map(|client| client.allocations.values_mut());
        all.filter(move |allocation| allocation.job == job && !allocation.is_ending())
    }

    fn send_about_job(
        &self,
        actor: Actor<'_>,
        method: &str,
        job: &str,
        verb: &str,
        body: &Value,
    ) -> Result<Value, String> {
        self.server.send(actor.sender, method, &format!("job/{job}{verb}?namespace={}", self.jobs[job].namespace), body)
    }

    fn submit(&mut self, actor: Actor<'_>, kind: ActKind, job: &str) {
        let answer = self.send_about_job(actor, "POST", job, "", &json!({"Job": self.jobs[job].spec})).unwrap();
        self.note_request(actor, kind, job, &answer["JobModifyIndex"]);
    }

    /// Returns the ID of the run.
    fn dispatch(&mut self, actor: Actor<'_>, job: &str) -> String {
        let answer = self.send_about_job(actor, "POST", job, "/dispatch", &json!({})).unwrap();
        self.note_request(actor, ActKind::Dispatch, job, &answer["JobCreateIndex"]);
        text(&answer, "DispatchedJobID").to_owned()
    }

    fn promote(&mut self, actor: Actor<'_>, job: &str) {
        let deployment = self.latest_deployment(job);
        let path = format!("deployment/promote/{}?namespace={}", text(&deployment, "ID"), self.jobs[job].namespace);
        let request = json!({"DeploymentID": deployment["ID"], "All": true});
        let answer = self.server.send(actor.sender, "POST", &path, &request).unwrap();
        self.note_request(actor, ActKind::Promote, job, &answer["DeploymentModifyIndex"]);
    }

    fn scale(&mut self, actor: Actor<'_>, job: &str, count: i64) {
        let request = json!({"Count": count, "Target": {"Group": "main"}, "Message": "the load changed"});
        match self.send_about_job(actor, "POST", job, "/scale", &request) {
            Ok(answer) => {
                self.jobs.get_mut(job).unwrap().group()["Count"] = request["Count"].clone();
                self.note_request(actor, ActKind::Scale, job, &answer["JobModifyIndex"]);
            }
            Err(refusal) => assert!(refusal.contains("active deployment"), "{refusal}"),
        }
    }

    fn write_variable(&mut self, actor: Actor<'_>, job: &str, restarts: bool) {
        let variable = self.jobs[job].variable(restarts);
        let namespace = &self.jobs[job].namespace;
        let body = json!({"Items": {"value": self.truth.acts.len().to_string()}});
        let answer = self.server.send(actor.sender, "PUT", &format!("var/{variable}?namespace={namespace}"), &body);
        self.note_request(actor, ActKind::WriteVariable, &variable, &answer.unwrap()["ModifyIndex"]);
        if restarts {
            for allocation in self.allocations_of(job) {
                allocation.restart_for_template();
            }
        }
    }

    fn drain(&mut self, actor: Actor<'_>, node: &str) {
        let client = &self.clients[node];
        let displaced = self.jobs_on(node);
        let request = json!({"DrainSpec": {"Deadline": DRAIN_DEADLINE}});
        let answer = self.server.send(actor.sender, "POST", &format!("node/{}/drain", client.id), &request).unwrap();
        self.note_request(actor, ActKind::Drain, node, &answer["NodeModifyIndex"]).displaced = displaced;
    }

    fn make_eligible(&mut self, actor: Actor<'_>, node: &str) {
        let path = format!("node/{}/eligibility", self.clients[node].id);
        let answer = self.server.send(actor.sender, "POST", &path, &json!({"Eligibility": "eligible"})).unwrap();
        self.note_request(actor, ActKind::MakeEligible, node, &answer["Index"]);
    }

    fn note_request(&mut self, actor: Actor<'_>, kind: ActKind, object: &str, index: &Value) -> &mut Act {
        let act = self.note(actor.fault, kind, object, index.as_u64().unwrap_or_default());
        act.sender = Some(actor.sender.to_owned());
        act
    }

    fn note(&mut self, fault: Option<FaultNumber>, kind: ActKind, object: &str, index: u64) -> &mut Act {
        assert_ne!(index, 0, "{kind:?} of {object} has no index");
        self.index = self.index.max(index);
        let object = object.to_owned();
        let displaced = BTreeSet::new();
        self.truth.acts.push(Act { index, kind, sender: None, object, displaced, fault });
        self.truth.acts.last_mut().unwrap()
    }
}
