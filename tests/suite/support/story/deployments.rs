//! Steps that change a deployment. The first placement of each version with an `update` block begins one.

use serde_json::{Value, json};

use super::Story;
use super::wire::Request;

impl Story {
    pub fn finish_deployment(&mut self, job: &str) -> &mut Self {
        self.job_mut(job).stable = Some(self.jobs[job].spec.clone());
        let update = self.status_update(job, "successful", "Deployment completed successfully");
        self.evaluate_for(job, "deployment-watcher").apply_plan(job, json!({"DeploymentUpdates": [update]}))
    }

    pub fn pause_deployment(&mut self, job: &str) -> &mut Self {
        self.set_deployment_status(job, "paused", "Deployment is paused")
    }

    pub fn resume_deployment(&mut self, job: &str) -> &mut Self {
        self.set_deployment_status(job, "running", "Deployment is running")
    }

    pub fn fail_deployment(&mut self, job: &str) -> &mut Self {
        self.set_deployment_status(job, "failed", "Failed due to progress deadline")
    }

    /// The deployment fails, and the servers submit the last stable version again.
    pub fn fail_and_revert(&mut self, job: &str) -> &mut Self {
        let stable = self.jobs[job].stable.clone().expect("no deployment of the job has succeeded");
        let reason = format!("Failed due to progress deadline - rolling back to job version {}", stable.0["Version"]);
        let update = self.status_update(job, "failed", &reason);
        let eval = self.new_eval(job, "deployment-watcher");
        let body = self.add_version(&stable);
        self.write(Request::DeploymentStatus, json!({"DeploymentUpdate": update, "Eval": eval, "Job": body}))
    }

    pub fn promote(&mut self, job: &str) -> &mut Self {
        let eval = self.new_eval(job, "deployment-watcher");
        let body = json!({"DeploymentID": eval["DeploymentID"], "All": true, "PromotedAt": self.now, "Eval": eval});
        self.write(Request::DeploymentPromote, body)
    }

    /// Returns the deployment that the job's next plan begins, if it needs one.
    pub(super) fn begin_deployment(&mut self, job: &str) -> Option<Value> {
        let spec = self.jobs[job].spec.clone();
        let update = &spec.only_group()["Update"];
        if update.is_null() || self.jobs[job].deployment.is_some() {
            return None;
        }
        let id = self.new_id();
        self.job_mut(job).deployment = Some(id.clone());
        let canaries = if spec.0["Version"] == 0 { 0 } else { update["Canary"].as_u64().unwrap() };
        let description = match canaries {
            0 => "Deployment is running",
            _ if update["AutoPromote"] == true => "Deployment is running pending automatic promotion",
            _ => "Deployment is running but requires manual promotion",
        };
        Some(json!({
            "ID": id, "Namespace": "default", "JobID": job, "JobVersion": spec.0["Version"],
            "JobCreateIndex": spec.0["CreateIndex"], "JobModifyIndex": spec.0["ModifyIndex"],
            "JobSpecModifyIndex": spec.0["JobModifyIndex"],
            "Status": "running", "StatusDescription": description, "CreateTime": self.now,
            "TaskGroups": {spec.group_name(): {
                "DesiredTotal": spec.only_group()["Count"], "DesiredCanaries": canaries,
                "AutoPromote": update["AutoPromote"], "AutoRevert": update["AutoRevert"],
                "ProgressDeadline": update["ProgressDeadline"],
            }},
        }))
    }

    fn set_deployment_status(&mut self, job: &str, status: &str, description: &str) -> &mut Self {
        let update = self.status_update(job, status, description);
        self.write(Request::DeploymentStatus, json!({"DeploymentUpdate": update}))
    }

    fn status_update(&self, job: &str, status: &str, description: &str) -> Value {
        let id = self.jobs[job].deployment.as_ref().expect("the job has no deployment");
        json!({"DeploymentID": id, "Status": status, "StatusDescription": description, "UpdatedAt": self.now})
    }
}
