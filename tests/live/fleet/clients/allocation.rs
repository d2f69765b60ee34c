//! A simulated allocation: its tasks, its status and its health.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;
use serde_json::{Value, json};

use super::events::{self, WireTime};
use super::task::{Phase, Task, TaskReport};
use crate::agent::text;
use crate::fleet::plan::{Failure, JobPlan, MIN_HEALTHY_TIME};

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
struct Health {
    healthy: bool,
    timestamp: WireTime,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct AllocationReport {
    #[serde(rename = "ID")]
    pub id: String,
    #[serde(rename = "NodeID")]
    node: String,
    client_status: &'static str,
    client_description: &'static str,
    task_states: BTreeMap<String, TaskReport>,
    deployment_status: Option<Health>,
}

pub struct Allocation {
    pub id: String,
    /// A dispatched run has the name of its parent.
    pub job: String,
    /// A dispatched run has an ID of its own.
    pub job_id: String,
    pub job_version: u64,
    node: String,
    deployment: String,
    is_service: bool,
    tasks: Vec<Task>,
    /// For how many seconds all tasks have been running.
    running_seconds: u32,
    /// The health checks pass once all tasks have been running for this long.
    check_seconds: u32,
    /// For how many seconds of its deployment all tasks have been running and all checks have been passing.
    steady_seconds: u32,
    /// For how many seconds the allocation has been part of its deployment.
    deployed_seconds: u32,
    /// After this many seconds in its deployment, an allocation that is not healthy becomes unhealthy.
    healthy_deadline: u64,
    health: Option<Health>,
    has_new_health: bool,
    is_ending: bool,
    /// True if the server listed the allocation as unknown when the client last asked.
    is_unknown: bool,
    /// The registrations of the group's Nomad services.
    services: Vec<Value>,
    is_registered: bool,
}

pub enum ServiceRequest {
    Register(Value),
    Delete(Value),
}

fn registrations(row: &Value, group: &Value) -> Vec<Value> {
    let services = group["Services"].as_array().into_iter().flatten().filter(|service| service["Provider"] == "nomad");
    let registration = |service: &Value| {
        let id =
            format!("_nomad-task-{}-group-{}-{}-http", text(row, "ID"), text(group, "Name"), text(service, "Name"));
        json!({
            "ID": id, "ServiceName": service["Name"], "Tags": service["Tags"], "Namespace": row["Namespace"],
            "JobID": row["JobID"], "AllocID": row["ID"], "NodeID": row["NodeID"], "Address": "192.0.2.1", "Port": 8080,
        })
    };
    services.map(registration).collect()
}

impl Allocation {
    /// `row` is the allocation as the API returns it, with its job.
    pub fn new(row: &Value, job: &JobPlan) -> Self {
        let groups = row["Job"]["TaskGroups"].as_array().unwrap();
        let group = groups.iter().find(|group| group["Name"] == row["TaskGroup"]).unwrap();
        let specs = group["Tasks"].as_array().unwrap();
        let mut allocation = Allocation {
            id: text(row, "ID").to_owned(),
            job: job.name.clone(),
            job_id: text(row, "JobID").to_owned(),
            job_version: 0,
            node: text(row, "NodeID").to_owned(),
            deployment: String::new(),
            is_service: job.is_service(),
            tasks: specs.iter().map(|spec| Task::new(spec.clone(), job)).collect(),
            running_seconds: 0,
            check_seconds: job.check_seconds,
            steady_seconds: 0,
            deployed_seconds: 0,
            healthy_deadline: Duration::from_nanos(group["Update"]["HealthyDeadline"].as_u64().unwrap_or(u64::MAX))
                .as_secs(),
            health: None,
            has_new_health: false,
            is_ending: false,
            is_unknown: false,
            services: registrations(row, group),
            is_registered: false,
        };
        allocation.update_in_place(row);
        allocation
    }

    pub fn update_in_place(&mut self, row: &Value) {
        self.job_version = row["Job"]["Version"].as_u64().unwrap();
        if self.deployment != text(row, "DeploymentID") {
            self.deployment = text(row, "DeploymentID").to_owned();
            self.health = None;
            self.steady_seconds = 0;
            self.deployed_seconds = 0;
        }
    }

    /// Announces the reconnection once if the server lists the allocation as unknown. Returns true if it did so.
    pub fn follow_client_status(&mut self, status: &str) -> bool {
        let was_unknown = std::mem::replace(&mut self.is_unknown, status == "unknown");
        let reconnects = self.is_unknown && !was_unknown;
        if reconnects {
            for task in &mut self.tasks {
                task.emit(events::reconnected());
            }
            self.is_registered = false;
        }
        reconnects
    }

    pub fn is_ending(&self) -> bool {
        self.is_ending
    }

    pub fn is_working(&self) -> bool {
        self.tasks.iter().all(|task| task.is_prestart || task.report.state == Phase::Running)
    }

    pub fn is_over(&self) -> bool {
        self.tasks.iter().all(|task| task.report.state == Phase::Dead)
    }

    /// Lets a second pass. `failure_of` says what a task's spec is exposed to. Returns true if that did harm.
    pub fn advance<'f>(&mut self, failure_of: impl Fn(&Value) -> Option<&'f Failure>) -> bool {
        let mut was_hit = false;
        let awaits_prestart = self.tasks.iter().any(|task| task.is_prestart && task.report.state != Phase::Dead);
        for task in &mut self.tasks {
            if task.is_prestart || !awaits_prestart || self.is_ending {
                was_hit |= task.advance(failure_of(&task.spec));
            }
        }
        if self.is_ending {
            return was_hit;
        }
        self.deployed_seconds += 1;
        self.running_seconds = if self.is_working() { self.running_seconds + 1 } else { 0 };
        self.steady_seconds = if self.running_seconds > self.check_seconds { self.steady_seconds + 1 } else { 0 };
        if let Some(failed) = self.tasks.iter().find(|task| task.report.failed).map(|task| task.name.clone()) {
            self.fail(&failed);
        } else if self.steady_seconds > MIN_HEALTHY_TIME {
            self.decide_health(true);
        } else if u64::from(self.deployed_seconds) == self.healthy_deadline {
            self.miss_deadline();
        }
        self.is_ending |= self.is_over();
        was_hit
    }

    pub fn crash_in(&mut self, seconds: u32) {
        for task in &mut self.tasks {
            task.crash_in(seconds);
        }
    }

    pub fn crash_once(&mut self) {
        for task in &mut self.tasks {
            task.crash_once();
        }
    }

    pub fn restart_for_template(&mut self) {
        if !self.is_ending {
            for task in &mut self.tasks {
                task.restart_for_template();
            }
        }
    }

    pub fn stop(&mut self) {
        if !self.is_ending {
            self.is_ending = true;
            for task in &mut self.tasks {
                task.kill();
            }
        }
    }

    /// A client registers the services of a group before its tasks start, and deletes them before it stops the tasks.
    pub fn take_service_requests(&mut self) -> Vec<ServiceRequest> {
        if self.is_registered != self.is_ending {
            return Vec::new();
        }
        self.is_registered = !self.is_ending;
        let request = if self.is_ending { ServiceRequest::Delete } else { ServiceRequest::Register };
        self.services.iter().cloned().map(request).collect()
    }

    /// Returns a report if anything changed since the last one.
    pub fn take_report(&mut self) -> Option<AllocationReport> {
        let mut has_changed = std::mem::take(&mut self.has_new_health);
        for task in &mut self.tasks {
            has_changed |= std::mem::take(&mut task.has_changed);
        }
        if !has_changed {
            return None;
        }
        let has_task_in = |phase| self.tasks.iter().any(|task| task.report.state == phase);
        let (client_status, client_description) =
            if self.tasks.iter().any(|task| task.report.failed && task.report.state == Phase::Dead) {
                ("failed", "Failed tasks")
            } else if has_task_in(Phase::Running) {
                ("running", "Tasks are running")
            } else if has_task_in(Phase::Pending) {
                ("pending", "No tasks have started")
            } else {
                ("complete", "All tasks have completed")
            };
        Some(AllocationReport {
            id: self.id.clone(),
            node: self.node.clone(),
            client_status,
            client_description,
            task_states: self.tasks.iter().map(|task| (task.name.clone(), task.report.clone())).collect(),
            deployment_status: self.health,
        })
    }

    fn fail(&mut self, failed_task: &str) {
        let fails_deployment = self.health.is_none() && !self.deployment.is_empty();
        for task in &mut self.tasks {
            if !task.report.failed {
                task.emit(events::sibling_failed(failed_task));
            } else if fails_deployment {
                task.emit(events::unhealthy("Unhealthy because of failed task"));
            }
        }
        self.decide_health(false);
        self.stop();
    }

    fn miss_deadline(&mut self) {
        if self.health.is_some() || self.deployment.is_empty() {
            return;
        }
        for task in self.tasks.iter_mut().filter(|task| task.report.state == Phase::Pending) {
            task.emit(events::unhealthy(&format!(
                "Task not running by healthy_deadline of {}s",
                self.healthy_deadline
            )));
        }
        self.decide_health(false);
    }

    /// A client decides once for each deployment. Outside deployments, only a drain of a service waits for health.
    fn decide_health(&mut self, healthy: bool) {
        if self.health.is_none() && (self.is_service || !self.deployment.is_empty()) {
            self.health = Some(Health { healthy, timestamp: WireTime::now() });
            self.has_new_health = true;
        }
    }
}
