//! The jobs that a story submits. Each has one group and one task, both named `main`.

use serde_json::{Value, json};

use super::SECOND;
use super::wire::merge;
use crate::support::synth::requests::{Job, Sort, job_body};

#[derive(Clone)]
pub struct JobSpec(pub(super) Value);

/// The service has no deployments until [`JobSpec::update`] gives it an `update` block.
pub fn service(name: &str) -> JobSpec {
    JobSpec::new(name, Sort::Service).group(json!({"Update": null}))
}

pub fn system(name: &str) -> JobSpec {
    service(name).job(json!({"Type": "system"})).group(json!({"ReschedulePolicy": null, "Migrate": null}))
}

/// The job is neither restarted nor rescheduled.
pub fn batch(name: &str) -> JobSpec {
    JobSpec::new(name, Sort::Launched)
}

pub fn periodic(name: &str, cron: &str) -> JobSpec {
    JobSpec::new(name, Sort::Periodic).schedule(json!({"Spec": cron}))
}

impl JobSpec {
    fn new(name: &str, sort: Sort) -> Self {
        let job = Job {
            sort,
            namespace: "default".into(),
            id: name.into(),
            parent: String::new(),
            group: "main".into(),
            count: 1,
            status: "",
            create_index: 0,
            modify_index: 0,
            version: 0,
            submitted: 0,
            idempotency_token: String::new(),
        };
        let mut bytes = Vec::new();
        job_body(&job, &mut bytes);
        let spec = JobSpec(rmp_serde::from_slice(&bytes).unwrap()).job(json!({"NomadTokenID": ""}));
        if sort != Sort::Service {
            return spec;
        }
        let restart = json!({"Attempts": 5, "Delay": 15 * SECOND, "Interval": 1800 * SECOND, "Mode": "fail"});
        spec.group(json!({"RestartPolicy": restart})).task(json!({"RestartPolicy": restart}))
    }

    fn set(mut self, pointer: &str, fields: Value) -> Self {
        merge(self.0.pointer_mut(pointer).unwrap(), fields);
        self
    }

    /// Sets fields of the job, by their names in Nomad's API.
    pub fn job(self, fields: Value) -> Self {
        self.set("", fields)
    }

    /// Sets fields of the group.
    pub fn group(self, fields: Value) -> Self {
        self.set("/TaskGroups/0", fields)
    }

    /// Sets fields of the task.
    pub fn task(self, fields: Value) -> Self {
        self.set("/TaskGroups/0/Tasks/0", fields)
    }

    /// Sets fields of the `periodic` block.
    pub fn schedule(self, fields: Value) -> Self {
        self.set("/Periodic", fields)
    }

    /// Adds an `update` block with these fields, and with Nomad's defaults for the others.
    pub fn update(self, fields: Value) -> Self {
        let mut update = json!({
            "AutoPromote": false, "AutoRevert": false, "Canary": 0, "HealthCheck": "checks", "MaxParallel": 1,
            "HealthyDeadline": 300 * SECOND, "MinHealthyTime": 10 * SECOND, "ProgressDeadline": 600 * SECOND,
        });
        merge(&mut update, fields);
        self.group(json!({"Update": update}))
    }

    pub fn count(self, count: u32) -> Self {
        self.group(json!({"Count": count}))
    }

    pub fn command(self, command: &str) -> Self {
        self.task(json!({"Config": {"command": command}}))
    }

    pub fn memory(self, megabytes: u32) -> Self {
        self.set("/TaskGroups/0/Tasks/0/Resources", json!({"MemoryMB": megabytes}))
    }

    pub fn constraint(self, attribute: &str, value: &str) -> Self {
        self.job(json!({"Constraints": [{"LTarget": attribute, "Operand": "=", "RTarget": value}]}))
    }

    pub fn template(self, text: &str) -> Self {
        self.task(json!({"Templates": [{"EmbeddedTmpl": text, "DestPath": "local/config", "ChangeMode": "restart"}]}))
    }

    /// Gives the group a service in Consul.
    pub fn provides(self, service: &str) -> Self {
        self.group(json!({"Services": [{"Name": service, "Provider": "consul"}]}))
    }

    /// Puts the address of a service into the task's environment.
    pub fn connects_to(self, host: &str) -> Self {
        self.task(json!({"Env": {"BACKEND": format!("tcp://app:hunter2@{host}:5432")}}))
    }

    pub fn without_restarts(self) -> Self {
        self.set("/TaskGroups/0/RestartPolicy", json!({"Attempts": 0}))
            .set("/TaskGroups/0/Tasks/0/RestartPolicy", json!({"Attempts": 0}))
    }

    pub fn without_reschedules(self) -> Self {
        self.set("/TaskGroups/0/ReschedulePolicy", json!({"Attempts": 0, "Unlimited": false}))
    }

    pub fn name(&self) -> String {
        self.0["ID"].as_str().unwrap().to_owned()
    }

    pub(super) fn only_group(&self) -> &Value {
        &self.0["TaskGroups"][0]
    }

    pub(super) fn group_name(&self) -> &str {
        self.only_group()["Name"].as_str().unwrap()
    }
}
