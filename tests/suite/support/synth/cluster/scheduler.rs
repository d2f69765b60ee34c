//! The entries that the servers write: jobs, evaluations, plans and deployments.

use serde_json::{Value, json};

use super::super::history::LogType;
use super::super::wire::{Request, merge};
use super::clients::Node;
use super::{Cluster, SECOND};

pub struct Job {
    pub spec: Value,
    /// The evaluation that makes the job's next plan.
    eval: Value,
    /// The ID of the running deployment.
    deployment: Option<String>,
}

impl Job {
    pub(super) fn eval_id(&self) -> String {
        self.eval["ID"].as_str().unwrap().to_owned()
    }

    fn groups(&self) -> &[Value] {
        self.spec["TaskGroups"].as_array().unwrap()
    }

    /// Returns a map from the name of each group to a value for that group.
    fn by_group(&self, value: impl Fn(&Value) -> Value) -> Value {
        self.groups().iter().map(|group| (group["Name"].as_str().unwrap(), value(group))).collect()
    }
}

pub struct Alloc {
    pub id: String,
    name: String,
    /// The position of the allocation's group in its job.
    pub group: usize,
    pub node: Node,
    /// The fields that link the allocation to its predecessor.
    ancestry: Value,
    /// The task's state, as its client last reported it.
    pub task: Value,
    /// The allocation's status in its deployment.
    pub health: Value,
}

impl Cluster {
    pub(super) fn submit(&mut self, mut spec: Value) -> Job {
        let index = self.next_index();
        if spec["Version"] == 0 {
            spec["CreateIndex"] = json!(index);
        }
        merge(&mut spec, json!({"ModifyIndex": index, "JobModifyIndex": index, "SubmitTime": self.now}));
        let mut job = Job { spec, eval: Value::Null, deployment: None };
        job.eval = self.new_eval(&job, "job-register");
        self.register(&job.spec, Some(&job.eval));
        job
    }

    pub(super) fn register(&mut self, spec: &Value, eval: Option<&Value>) {
        // A request without these options would look like the work of an older server.
        let body =
            json!({"Job": spec, "Eval": eval, "EvalPriority": 0, "PreserveCounts": false, "PreserveResources": false});
        self.write(Request::JobRegister, body);
    }

    pub(super) fn evaluate(&mut self, job: &mut Job, trigger: &str) {
        job.eval = self.new_eval(job, trigger);
        self.write(Request::EvalUpdate, json!({"Evals": [job.eval]}));
    }

    /// The scheduler finds no node, for the reason in `metrics`, and leaves a blocked evaluation.
    pub(super) fn block(&mut self, mut job: Job, mut metrics: Value) {
        let nodes = self.nodes.len();
        merge(&mut metrics, json!({"NodesAvailable": {"dc1": nodes}, "NodesInPool": nodes, "NodesEvaluated": nodes}));
        let failed = job.by_group(|_| metrics.clone());
        let mut blocked = self.new_eval(&job, "queued-allocs");
        merge(&mut blocked, json!({"Status": "blocked", "FailedTGAllocs": failed, "PreviousEval": job.eval["ID"]}));
        self.write(Request::EvalUpdate, json!({"Evals": [blocked]}));
        let deployment = self.new_deployment(&mut job);
        self.write_plan(&job, json!({"Deployment": deployment}));
        let queued = job.by_group(|group| group["Count"].clone());
        let result = json!({"FailedTGAllocs": failed, "BlockedEval": blocked["ID"], "QueuedAllocations": queued});
        self.complete_eval(&job, result);
    }

    /// Returns a deployment, which the job's next plan must carry.
    pub(super) fn new_deployment(&mut self, job: &mut Job) -> Value {
        job.deployment = Some(self.dice.id());
        let groups = job.by_group(|group| json!({"DesiredTotal": group["Count"], "ProgressDeadline": 600 * SECOND}));
        json!({
            "ID": job.deployment, "Namespace": "default", "JobID": job.spec["ID"], "JobVersion": job.spec["Version"],
            "JobCreateIndex": job.spec["CreateIndex"], "JobModifyIndex": job.spec["ModifyIndex"],
            "JobSpecModifyIndex": job.spec["JobModifyIndex"], "TaskGroups": groups,
            "Status": "running", "StatusDescription": "Deployment is running", "CreateTime": self.now,
        })
    }

    pub(super) fn finish_deployment(&mut self, job: &mut Job) {
        self.evaluate(job, "deployment-watcher");
        let update = json!({
            "DeploymentID": job.deployment.take(), "Status": "successful",
            "StatusDescription": "Deployment completed successfully", "UpdatedAt": self.now,
        });
        self.place(job, &[], json!({"DeploymentUpdates": [update]}));
    }

    /// Returns all the allocations that the job asks for, each on a random node.
    pub(super) fn new_allocs(&mut self, job: &Job) -> Vec<Alloc> {
        let mut allocs = Vec::new();
        for (position, group) in job.groups().iter().enumerate() {
            for number in 0..group["Count"].as_u64().unwrap() {
                let name = format!("{}.group-{position}[{number}]", job.spec["ID"].as_str().unwrap());
                allocs.push(self.new_alloc(name, position, json!({})));
            }
        }
        allocs
    }

    pub(super) fn successor(&mut self, old: &Alloc) -> Alloc {
        let mut ancestry = json!({"PreviousAllocation": old.id});
        if old.task["Failed"] == true {
            let event = json!({"PrevAllocID": old.id, "PrevNodeID": old.node.id, "RescheduleTime": self.now});
            ancestry["RescheduleTracker"] = json!({"Events": [event]});
        }
        self.new_alloc(old.name.clone(), old.group, ancestry)
    }

    /// Returns an item for a plan's `AllocsStopped`.
    pub(super) fn stopped(&self, alloc: &Alloc, reason: &str) -> Value {
        json!({"ID": alloc.id, "DesiredDescription": reason, "ModifyTime": self.now})
    }

    /// Adds the allocations to the plan, applies it, and completes the job's evaluation.
    pub(super) fn place(&mut self, job: &Job, allocs: &[Alloc], mut plan: Value) {
        plan["AllocsUpdated"] = allocs.iter().map(|alloc| self.placement(job, alloc)).collect();
        self.write_plan(job, plan);
        self.complete_eval(job, json!({"QueuedAllocations": job.by_group(|_| json!(0))}));
    }

    fn new_alloc(&mut self, name: String, group: usize, ancestry: Value) -> Alloc {
        let node = self.dice.pick(&self.nodes).clone();
        let task = json!({"State": "pending", "Restarts": 0, "Failed": false, "Events": []});
        Alloc { id: self.dice.id(), name, group, node, ancestry, task, health: Value::Null }
    }

    fn placement(&self, job: &Job, alloc: &Alloc) -> Value {
        let group = &job.groups()[alloc.group];
        let asked = &group["Tasks"][0]["Resources"];
        let task = json!({"Cpu": {"CpuShares": asked["CPU"]}, "Memory": {"MemoryMB": asked["MemoryMB"]}});
        let score = json!({"NodeID": alloc.node.id, "NormScore": 0.5, "Scores": {"binpack": 0.5}});
        let mut body = json!({
            "ID": alloc.id, "Namespace": "default", "JobID": job.spec["ID"], "TaskGroup": group["Name"],
            "Name": alloc.name, "NodeID": alloc.node.id, "NodeName": alloc.node.name, "EvalID": job.eval["ID"],
            "DesiredStatus": "run", "ClientStatus": "pending", "DeploymentID": job.deployment,
            "AllocatedResources": {"Tasks": {"main": task}, "Shared": {"DiskMB": group["EphemeralDisk"]["SizeMB"]}},
            "Metrics": {"NodesAvailable": {"dc1": self.nodes.len()}, "NodesEvaluated": 1, "ScoreMetaData": [score]},
            "TaskResources": {"main": asked}, "CreateTime": self.now, "ModifyTime": self.now,
        });
        merge(&mut body, alloc.ancestry.clone());
        body
    }

    fn write_plan(&mut self, job: &Job, mut plan: Value) {
        merge(&mut plan, json!({"EvalID": job.eval["ID"], "Job": job.spec, "UpdatedAt": self.now}));
        self.append(LogType::Command, Request::Plan.encode(&plan));
    }

    fn new_eval(&mut self, job: &Job, trigger: &str) -> Value {
        json!({
            "ID": self.dice.id(), "Namespace": "default", "JobID": job.spec["ID"], "Type": job.spec["Type"],
            "Priority": job.spec["Priority"], "JobModifyIndex": job.spec["JobModifyIndex"], "TriggeredBy": trigger,
            "Status": "pending", "DeploymentID": job.deployment, "CreateTime": self.now, "ModifyTime": self.now,
        })
    }

    fn complete_eval(&mut self, job: &Job, result: Value) {
        let mut eval = job.eval.clone();
        merge(&mut eval, json!({"Status": "complete", "ModifyTime": self.now}));
        merge(&mut eval, result);
        self.write(Request::EvalUpdate, json!({"Evals": [eval]}));
    }
}
