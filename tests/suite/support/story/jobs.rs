//! Steps that submit and stop jobs, and that create and finish their evaluations.

use jiff::Span;
use serde_json::{Value, json};

use super::wire::{Request, go_time, merge};
use super::{Alloc, JobSpec, LogType, SECOND, Story, nanos};
use crate::support::synth::requests::collect_jobs;

#[derive(Clone)]
pub(super) struct SubmittedJob {
    pub spec: JobSpec,
    /// The versions before the current one.
    pub earlier: Vec<JobSpec>,
    /// The last version whose deployment succeeded.
    pub stable: Option<JobSpec>,
    /// The ID of the current version's deployment.
    pub deployment: Option<String>,
    /// The evaluations that the scheduler has yet to finish.
    pub evals: Vec<Value>,
}

impl Story {
    /// Registers a job, or a new version of it. Its evaluation stays pending.
    pub fn submit(&mut self, job: &JobSpec) -> &mut Self {
        self.register(job, "")
    }

    pub(super) fn register(&mut self, job: &JobSpec, secret: &str) -> &mut Self {
        let body = self.add_version(job);
        let is_parent = !body["Periodic"].is_null() || !body["ParameterizedJob"].is_null();
        let eval = (!is_parent).then(|| self.new_eval(&job.name(), "job-register"));
        self.write(Request::JobRegister, json!({"Job": body, "Eval": eval, "AuthToken": secret}))
    }

    /// The leader launches a periodic job. Returns the name of the run.
    pub fn launch(&mut self, parent: &str) -> String {
        let name = format!("{parent}/periodic-{}", self.now / SECOND);
        let fields = json!({"ID": name, "Name": name, "ParentID": parent, "Periodic": null});
        let body = self.add_version(&self.jobs[parent].spec.clone().job(fields));
        let eval = self.new_eval(&name, "periodic-job");
        self.write(Request::JobRegister, json!({"Job": body, "Eval": eval}));
        name
    }

    /// Dispatches a parameterized job, as `nomad job dispatch -id-prefix-template` does. Returns the name of the run.
    pub fn dispatch(&mut self, parent: &str, prefix: &str) -> String {
        let name = format!("{parent}/dispatch-{prefix}-{}-{:08x}", self.now / SECOND, self.next_index());
        let fields = json!({"ID": name, "Name": name, "ParentID": parent, "Dispatched": true});
        let body = self.add_version(&self.jobs[parent].spec.clone().job(fields));
        let eval = self.new_eval(&name, "job-register");
        self.write(Request::JobRegister, json!({"Job": body, "Eval": eval}));
        name
    }

    pub(super) fn deregister(&mut self, job: &str) -> &mut Self {
        self.add_version(&self.jobs[job].spec.clone().job(json!({"Stop": true})));
        let eval = self.new_eval(job, "job-deregister");
        self.write(Request::JobDeregister, json!({"JobID": job, "Eval": eval, "SubmitTime": self.now}))
    }

    pub fn purge(&mut self, job: &str) -> &mut Self {
        self.jobs.remove(job).unwrap();
        self.write(Request::JobDeregister, json!({"JobID": job, "Purge": true, "SubmitTime": self.now}))
    }

    /// Garbage collection removes a dead job.
    pub fn collect_job(&mut self, job: &str) -> &mut Self {
        self.jobs.remove(job).unwrap();
        self.append(LogType::Command, collect_jobs(&[("default".to_owned(), job.to_owned())]))
    }

    /// Garbage collection removes ended allocations.
    pub fn collect(&mut self, allocs: &[Alloc]) -> &mut Self {
        let ids: Vec<_> = allocs.iter().map(|alloc| self.allocs[alloc.0].id.clone()).collect();
        self.write(Request::EvalDelete, json!({"Allocs": ids}))
    }

    /// Creates a pending evaluation, as `nomad job eval` does.
    pub fn evaluate(&mut self, job: &str) -> &mut Self {
        self.evaluate_for(job, "job-register")
    }

    pub fn evaluate_for(&mut self, job: &str, trigger: &str) -> &mut Self {
        let eval = self.new_eval(job, trigger);
        self.write(Request::EvalUpdate, json!({"Evals": [eval]}))
    }

    /// Makes an evaluation that the scheduler leaves alone for this long.
    pub fn delay_eval(&mut self, job: &str, trigger: &str, delay: Span) -> &mut Self {
        let mut eval = self.new_eval(job, trigger);
        eval["WaitUntil"] = go_time(self.now + nanos(delay));
        self.write(Request::EvalUpdate, json!({"Evals": [eval]}))
    }

    pub fn complete_evals(&mut self, job: &str) -> &mut Self {
        let queued = json!({self.jobs[job].spec.group_name(): 0});
        self.finish_evals(job, json!({"Status": "complete", "QueuedAllocations": queued}))
    }

    /// The scheduler gives up, as it does after the leader has rejected its plans.
    pub fn fail_evals(&mut self, job: &str) -> &mut Self {
        self.finish_evals(job, json!({"Status": "failed", "StatusDescription": "maximum attempts reached (5)"}))
    }

    /// The scheduler finds too little memory on every node, and leaves a blocked evaluation.
    pub fn find_no_memory(&mut self, job: &str) -> &mut Self {
        let nodes = self.nodes.len();
        self.refuse(job, json!({"NodesExhausted": nodes, "DimensionExhausted": {"memory": nodes}}))
    }

    /// The scheduler refuses every node without saying why, and leaves a blocked evaluation.
    pub fn find_no_node(&mut self, job: &str) -> &mut Self {
        let nodes = self.nodes.len();
        self.refuse(job, json!({"NodesFiltered": nodes, "ConstraintFiltered": {"computed class ineligible": nodes}}))
    }

    fn refuse(&mut self, job: &str, mut metrics: Value) -> &mut Self {
        let nodes = self.nodes.len();
        merge(&mut metrics, json!({"NodesAvailable": {"dc1": nodes}, "NodesInPool": nodes, "NodesEvaluated": nodes}));
        let group = self.jobs[job].spec.group_name().to_owned();
        let failed = json!({&group: metrics});
        let mut blocked = self.eval_body(job, "queued-allocs");
        merge(&mut blocked, json!({"Status": "blocked", "FailedTGAllocs": failed}));
        self.write(Request::EvalUpdate, json!({"Evals": [blocked]}));
        let result = json!({
            "Status": "complete", "FailedTGAllocs": failed, "BlockedEval": blocked["ID"],
            "QueuedAllocations": {group: 1},
        });
        self.finish_evals(job, result);
        blocked["FailedTGAllocs"].take();
        self.job_mut(job).evals.push(blocked);
        self
    }

    pub(super) fn job_mut(&mut self, job: &str) -> &mut SubmittedJob {
        self.jobs.get_mut(job).unwrap()
    }

    /// Notes the version that the next entry creates, and returns the body for that entry, which lacks the new indexes.
    pub(super) fn add_version(&mut self, job: &JobSpec) -> Value {
        let index = self.next_index();
        let mut spec = job.clone().job(json!({
            "Version": 0, "CreateIndex": index, "ModifyIndex": index, "JobModifyIndex": index, "SubmitTime": self.now,
        }));
        let submitted = match self.jobs.remove(&job.name()) {
            Some(old) => {
                let version = old.spec.0["Version"].as_u64().unwrap() + 1;
                spec = spec.job(json!({"Version": version, "CreateIndex": old.spec.0["CreateIndex"]}));
                let earlier = [old.earlier, vec![old.spec]].concat();
                SubmittedJob { spec, earlier, deployment: None, ..old }
            }
            None => SubmittedJob { spec, earlier: Vec::new(), stable: None, deployment: None, evals: Vec::new() },
        };
        self.names.insert(job.name());
        self.jobs.insert(job.name(), submitted);
        job.clone().job(json!({"SubmitTime": self.now})).0
    }

    /// Returns a pending evaluation, which the next entry must carry.
    pub(super) fn new_eval(&mut self, job: &str, trigger: &str) -> Value {
        let eval = self.eval_body(job, trigger);
        self.job_mut(job).evals.push(eval.clone());
        eval
    }

    fn eval_body(&mut self, job: &str, trigger: &str) -> Value {
        let id = self.new_id();
        let SubmittedJob { spec: JobSpec(spec), deployment, .. } = &self.jobs[job];
        json!({
            "ID": id, "Namespace": "default", "JobID": job, "Type": spec["Type"], "Priority": spec["Priority"],
            "JobModifyIndex": spec["JobModifyIndex"], "TriggeredBy": trigger, "Status": "pending",
            "DeploymentID": deployment, "CreateTime": self.now, "ModifyTime": self.now,
        })
    }

    fn finish_evals(&mut self, job: &str, mut result: Value) -> &mut Self {
        result["ModifyTime"] = json!(self.now);
        for mut eval in std::mem::take(&mut self.job_mut(job).evals) {
            merge(&mut eval, result.clone());
            self.write(Request::EvalUpdate, json!({"Evals": [eval]}));
        }
        self
    }
}
