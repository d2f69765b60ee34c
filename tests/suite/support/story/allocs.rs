//! Steps in which the scheduler places and stops allocations. Each completes the evaluations of its job.

use jiff::ToSpan;
use serde_json::{Value, json};

use super::wire::{Request, merge};
use super::{JobSpec, Story, id_of};

#[derive(Clone, Copy)]
pub struct Alloc(pub(super) usize);

#[derive(Clone)]
pub(super) struct PlacedAlloc {
    pub id: String,
    pub job: String,
    pub node: String,
    /// The number at the end of the allocation's name.
    pub number: u32,
    pub created: i64,
    /// The task's state, as its client last reported it.
    pub task: Value,
    /// The allocation's status in its deployment.
    pub health: Value,
}

impl Story {
    /// Submits a job, and lets one allocation of it work on `ash` for a minute. Its deployment, if any, succeeds.
    pub fn start_job(&mut self, job: &JobSpec) -> Alloc {
        self.run_on(job, "ash")
    }

    pub fn run_on(&mut self, job: &JobSpec, node: &str) -> Alloc {
        let alloc = self.submit(job).place(&job.name(), node);
        self.start(alloc);
        if self.jobs[&job.name()].deployment.is_some() {
            self.become_healthy(alloc).finish_deployment(&job.name());
        }
        self.wait(1.minute());
        alloc
    }

    pub fn place(&mut self, job: &str, node: &str) -> Alloc {
        self.place_number(job, 0, node)
    }

    /// Places the allocation whose name ends with `[number]`.
    pub fn place_number(&mut self, job: &str, number: u32, node: &str) -> Alloc {
        let alloc = self.new_alloc(job, number, node);
        self.plan_placement(alloc, json!({}), json!({}))
    }

    pub fn place_canary(&mut self, job: &str, node: &str) -> Alloc {
        let alloc = self.new_alloc(job, 0, node);
        self.allocs[alloc.0].health = json!({"Canary": true});
        self.plan_placement(alloc, json!({}), json!({}))
    }

    /// Places a job on the node of the victim, which is evicted.
    pub fn preempt(&mut self, victim: Alloc, job: &str) -> Alloc {
        let victim = self.allocs[victim.0].clone();
        let alloc = self.new_alloc(job, 0, &victim.node);
        let evicted =
            json!({"ID": victim.id, "PreemptedByAllocation": self.allocs[alloc.0].id, "ModifyTime": self.now});
        let plan = json!({"AllocsPreempted": [evicted], "PreemptionEvals": [self.new_eval(&victim.job, "preemption")]});
        self.plan_placement(alloc, json!({"PreemptedAllocations": [victim.id]}), plan)
    }

    /// Places the successor of an allocation that has been stopped, lost or evicted.
    pub fn replace(&mut self, old: Alloc, node: &str) -> Alloc {
        self.place_successor(old, node, json!({}))
    }

    /// Submits a new version, which replaces the allocation. The new allocation has yet to start.
    pub fn deploy(&mut self, old: Alloc, job: &JobSpec) -> Alloc {
        self.submit(job);
        let node = self.allocs[old.0].node.clone();
        let plan = self.stopping_plan(old, "alloc is being updated due to job update");
        let new = self.place_successor(old, &node, plan);
        if self.allocs[old.0].task["State"] != "dead" {
            self.shut_down(old);
        }
        new
    }

    /// Moves a running allocation to the job's current version, without a restart.
    pub fn update_in_place(&mut self, alloc: Alloc) -> &mut Self {
        self.allocs[alloc.0].health = Value::Null;
        let task = &self.allocs[alloc.0].task;
        self.plan_alloc(alloc, json!({"ClientStatus": "running", "TaskStates": {"main": task}}), json!({}))
    }

    /// Tells an allocation to stop. It runs until [`Story::shut_down`].
    pub fn stop(&mut self, alloc: Alloc) -> &mut Self {
        self.plan_for(alloc, self.stopping_plan(alloc, "alloc not needed due to job update"))
    }

    /// Somebody stops the job of this allocation, which runs until [`Story::shut_down`].
    pub fn stop_job(&mut self, alloc: Alloc) -> &mut Self {
        self.deregister(&self.allocs[alloc.0].job.clone()).stop(alloc)
    }

    /// A drain stops the allocation, and its client kills the task.
    pub fn evict_by_drain(&mut self, alloc: Alloc) -> &mut Self {
        let PlacedAlloc { id, job, .. } = self.allocs[alloc.0].clone();
        let eval = self.new_eval(&job, "node-drain");
        self.write(Request::DesiredTransition, json!({"Allocs": {id: {"Migrate": true}}, "Evals": [eval]}));
        self.plan_for(alloc, self.stopping_plan(alloc, "alloc is being migrated")).shut_down(alloc)
    }

    /// The scheduler gives up an allocation whose node is down.
    pub fn mark_lost(&mut self, alloc: Alloc) -> &mut Self {
        let mut plan = self.stopping_plan(alloc, "alloc is lost since its node is down");
        plan["AllocsStopped"][0]["ClientStatus"] = json!("lost");
        self.plan_for(alloc, plan)
    }

    fn stopping_plan(&self, alloc: Alloc, reason: &str) -> Value {
        let stopped = json!({"ID": self.allocs[alloc.0].id, "DesiredDescription": reason, "ModifyTime": self.now});
        json!({"AllocsStopped": [stopped]})
    }

    fn new_alloc(&mut self, job: &str, number: u32, node: &str) -> Alloc {
        assert!(self.nodes.contains_key(node), "the node {node} has not joined");
        let id = self.new_id();
        let task = json!({"State": "pending", "Restarts": 0, "Failed": false, "Events": []});
        self.allocs.push(PlacedAlloc {
            id,
            job: job.into(),
            node: node.into(),
            number,
            created: self.now,
            task,
            health: Value::Null,
        });
        Alloc(self.allocs.len() - 1)
    }

    fn place_successor(&mut self, old: Alloc, node: &str, plan: Value) -> Alloc {
        let old = self.allocs[old.0].clone();
        let alloc = self.new_alloc(&old.job, old.number, node);
        self.plan_placement(alloc, json!({"PreviousAllocation": old.id}), plan)
    }

    fn plan_placement(&mut self, alloc: Alloc, fields: Value, plan: Value) -> Alloc {
        self.plan_alloc(alloc, fields, plan).add_event(alloc, "Received", "Task received by client", json!({}));
        alloc
    }

    /// Adds the allocation, with these further fields, to a plan, and applies it.
    fn plan_alloc(&mut self, alloc: Alloc, fields: Value, mut plan: Value) -> &mut Self {
        let PlacedAlloc { id, job, node, number, created, health, .. } = self.allocs[alloc.0].clone();
        let eval = self.current_eval(&job);
        let deployment = self.begin_deployment(&job);
        let submitted = &self.jobs[&job];
        let group = submitted.spec.group_name();
        let asked = &submitted.spec.only_group()["Tasks"][0]["Resources"];
        let resources = json!({"Cpu": {"CpuShares": asked["CPU"]}, "Memory": {"MemoryMB": asked["MemoryMB"]}});
        let mut body = json!({
            "ID": id, "Namespace": "default", "JobID": job, "TaskGroup": group, "EvalID": eval,
            "Name": format!("{job}.{group}[{number}]"), "NodeID": id_of(&node), "NodeName": node,
            "DesiredStatus": "run", "ClientStatus": "pending", "AllocatedResources": {"Tasks": {"main": resources}},
            "DeploymentID": submitted.deployment, "DeploymentStatus": health,
            "CreateTime": created, "ModifyTime": self.now,
        });
        merge(&mut body, fields);
        merge(&mut plan, json!({"AllocsUpdated": [body], "Deployment": deployment}));
        self.plan_for(alloc, plan)
    }

    fn plan_for(&mut self, alloc: Alloc, plan: Value) -> &mut Self {
        self.apply_plan(&self.allocs[alloc.0].job.clone(), plan)
    }

    pub(super) fn apply_plan(&mut self, job: &str, mut plan: Value) -> &mut Self {
        let eval = self.current_eval(job);
        merge(&mut plan, json!({"EvalID": eval, "Job": self.jobs[job].spec.0, "UpdatedAt": self.now}));
        self.write(Request::Plan, plan).complete_evals(job)
    }

    /// Returns the ID of the evaluation that makes the job's next plan, and creates one if none is pending.
    fn current_eval(&mut self, job: &str) -> Value {
        if self.jobs[job].evals.is_empty() {
            self.evaluate_for(job, "node-update");
        }
        self.jobs[job].evals.last().unwrap()["ID"].clone()
    }
}
