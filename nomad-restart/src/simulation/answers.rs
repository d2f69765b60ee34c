//! Answers the restart's questions about a simulated cluster, with no more than Nomad and Consul would show.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use jiff::Timestamp;
use serde_json::{Value, from_value, json};

use super::checks::CheckState;
use super::cluster::{ClientStatus, Cluster, Desired, Seconds, SimAlloc, TaskEventKind};
use super::deployments::DeploymentState;
use crate::http::Error;
use crate::model::{
    Alloc, Check, Deployment, DeploymentStatus, DesiredTransition, Evaluation, Job, LastDrain, Node, RegisteredService,
    TaskEvent, TaskState,
};
use crate::source::{Moment, Source};

pub const JOB: &str = "web";
const TASK: &str = "main";
const CHECK: &str = "alive";

pub struct SimulatedApi {
    pub cluster: RefCell<Cluster>,
    can_read_nodes: bool,
    /// The versions of the job that were asked for, by their numbers.
    jobs: RefCell<BTreeMap<usize, Job>>,
    /// The instant at which the simulated clock shows 0.
    zero: Instant,
}

impl SimulatedApi {
    pub fn new(cluster: Cluster, can_read_nodes: bool) -> SimulatedApi {
        SimulatedApi { cluster: RefCell::new(cluster), can_read_nodes, jobs: RefCell::default(), zero: Instant::now() }
    }

    fn version(&self, version: usize) -> Job {
        self.jobs.borrow_mut().entry(version).or_insert_with(|| job(&self.cluster.borrow(), version)).clone()
    }
}

/// Builds one version of the job from JSON, as the program would read it.
fn job(cluster: &Cluster, version: usize) -> Job {
    let spec = &cluster.spec;
    let check = json!({
        "Name": CHECK, "Interval": Duration::from_secs(spec.check.interval).as_nanos() as u64,
        "FailuresBeforeCritical": spec.check.consul.map_or(0, |consul| consul.failures_before_critical),
    });
    let provider = if spec.check.consul.is_some() { "consul" } else { "nomad" };
    let task = json!({
        "Name": TASK, "Config": { "definition": cluster.versions[version].definition },
        "Services": [{ "Name": JOB, "Provider": provider, "Checks": [check] }],
    });
    let groups = spec.counts.iter().enumerate().map(|(group, count)| {
        json!({
            "Name": group_name(group), "Count": if spec.is_system { 1 } else { *count }, "Tasks": [task],
            "ReschedulePolicy": (!spec.is_system).then(|| json!({ "Unlimited": true })),
        })
    });
    let kind = if spec.is_system { "system" } else { "service" };
    from_value(json!({ "ID": JOB, "Type": kind, "Version": version, "TaskGroups": groups.collect::<Value>() })).unwrap()
}

/// Pads the ID to the length of a real one, which the ID of a service in Consul needs.
pub fn alloc_id(id: u64) -> String {
    format!("{id:036}")
}

pub fn group_name(group: usize) -> String {
    format!("g{group}")
}

fn timestamp(time: Seconds) -> Timestamp {
    Timestamp::UNIX_EPOCH + Duration::from_secs(time)
}

/// Returns the last ten events that the servers know.
fn events(alloc: &SimAlloc) -> Vec<TaskEvent> {
    let mut events = Vec::new();
    for event in alloc.events[..alloc.report.events].iter().rev().take(10).rev() {
        let kinds: &[&str] = match event.kind {
            TaskEventKind::Start => &["Started"],
            TaskEventKind::RequestedExit => &["Restart Signaled", "Terminated", "Restarting"],
            TaskEventKind::Crash => &["Terminated", "Restarting"],
        };
        let time = timestamp(event.time).as_nanosecond() as i64;
        events.extend(kinds.iter().map(|kind| TaskEvent { kind: (*kind).into(), time, ..TaskEvent::default() }));
    }
    events.split_off(events.len().saturating_sub(10))
}

/// Returns an allocation as Nomad would list it.
fn listed(alloc: &SimAlloc) -> Alloc {
    let report = alloc.report;
    let status = match report.status {
        ClientStatus::Pending => "pending",
        ClientStatus::Running => "running",
        ClientStatus::Complete => "complete",
        ClientStatus::Failed => "failed",
        ClientStatus::Lost => "lost",
        ClientStatus::Unknown => "unknown",
    };
    let desired = match alloc.desired {
        Desired::Run => "run",
        Desired::Stop => "stop",
        Desired::Evict => "evict",
    };
    let idle_state = if alloc.has_ended() { "dead" } else { "pending" };
    let task = TaskState {
        state: if report.is_task_running { "running" } else { idle_state }.into(),
        failed: report.status == ClientStatus::Failed,
        started_at: report.started.map(timestamp),
        events: Some(events(alloc)),
    };
    let group = group_name(alloc.slot.group);
    Alloc {
        id: alloc_id(alloc.id),
        name: format!("{JOB}.{group}[{}]", alloc.name),
        task_group: group,
        node_id: alloc.node.to_string(),
        node_name: alloc.node.to_string(),
        client_status: status.into(),
        desired_status: desired.into(),
        next_allocation: alloc.next.map(alloc_id),
        job_version: alloc.version as u64,
        create_index: alloc.id,
        create_time: timestamp(alloc.created).as_nanosecond() as i64,
        deployment_status: Some(DeploymentStatus { canary: alloc.is_canary, healthy: report.verdict }),
        desired_transition: Some(DesiredTransition { migrate: alloc.is_migrating.then_some(true) }),
        task_states: Some([(TASK.into(), task)].into()),
        ..Alloc::default()
    }
}

impl Source for SimulatedApi {
    fn time(&self) -> Moment {
        let time = self.cluster.borrow().time;
        Moment { instant: self.zero + Duration::from_secs(time), wall: timestamp(time) }
    }

    fn job(&self, _: &str) -> Result<Option<Job>, Error> {
        Ok(Some(self.version(self.cluster.borrow().latest_version())))
    }

    fn allocs(&self, _: &str) -> Result<Vec<Alloc>, Error> {
        Ok(self.cluster.borrow().allocs.iter().map(listed).collect())
    }

    fn job_of(&self, alloc: &str) -> Result<Option<Job>, Error> {
        Ok(self.cluster.borrow().alloc(alloc.parse().unwrap()).map(|alloc| self.version(alloc.version)))
    }

    fn deployment(&self, _: &str) -> Result<Option<Deployment>, Error> {
        let cluster = self.cluster.borrow();
        let mut deployment = Deployment::default();
        deployment.status = match cluster.deployment {
            DeploymentState::Running => "running",
            DeploymentState::Failed => "failed",
            DeploymentState::Successful | DeploymentState::Collected => "successful",
        }
        .into();
        deployment.modify_index = cluster.allocs.iter().map(|alloc| alloc.id).max().unwrap_or(0);
        Ok(Some(deployment))
    }

    fn deployment_allocs(&self, _: &str) -> Result<Vec<Alloc>, Error> {
        Ok(Vec::new())
    }

    fn evaluations(&self, _: &str) -> Result<Vec<Evaluation>, Error> {
        let cluster = self.cluster.borrow();
        let with_status =
            |status: &str| Evaluation { id: status.into(), status: status.into(), ..Evaluation::default() };
        let mut evaluations = Vec::new();
        if cluster.needs_evaluation
            || cluster.lacks_deployment()
            || cluster.allocs.iter().any(|alloc| cluster.awaits_reschedule(alloc))
        {
            evaluations.push(with_status("pending"));
        }
        if cluster.is_blocked {
            evaluations.push(with_status("blocked"));
        }
        Ok(evaluations)
    }

    fn ineligible_nodes_and(&self, ids: &BTreeSet<&str>) -> Result<Vec<Node>, Error> {
        if !self.can_read_nodes {
            return Err(Error::Refused { status: 403, text: "Permission denied".into() });
        }
        let cluster = self.cluster.borrow();
        let missed_status = if cluster.spec.survives_disconnect { "disconnected" } else { "down" };
        let nodes =
            cluster.nodes.iter().enumerate().filter(|(_, node)| !node.is_collected).map(|(number, node)| Node {
                id: number.to_string(),
                name: number.to_string(),
                status: if node.is_missed { missed_status } else { "ready" }.into(),
                scheduling_eligibility: if node.is_ineligible { "ineligible" } else { "eligible" }.into(),
                drain: node.is_draining,
                last_drain: node
                    .last_drain
                    .map(|time| LastDrain { status: "complete".into(), updated_at: timestamp(time) }),
            });
        Ok(nodes.filter(|node| node.is_ineligible() || ids.contains(&*node.id)).collect())
    }

    fn is_node_removed(&self, node: &str) -> Result<bool, Error> {
        Ok(self.cluster.borrow().nodes[node.parse::<usize>().unwrap()].is_collected)
    }

    fn drain_ignores_system_jobs(&self, _: &str) -> Result<bool, Error> {
        Ok(false)
    }

    fn services(&self, _: &str) -> Result<Vec<RegisteredService>, Error> {
        Ok(Vec::new())
    }

    fn checks(&self, alloc: &str) -> Result<Vec<Check>, Error> {
        let cluster = self.cluster.borrow();
        let Some(alloc) = cluster.alloc(alloc.parse().unwrap()).filter(|alloc| cluster.is_reachable(alloc)) else {
            return Err(Error::Refused { status: 404, text: "No path to node".into() });
        };
        let (status, time) = match alloc.check.shown {
            CheckState::Deregistered | CheckState::NotRun => ("pending", 0),
            CheckState::Passed(time) => ("success", time),
            CheckState::Failed(time) => ("failure", time),
        };
        let timestamp = timestamp(time).as_second();
        Ok(vec![Check { check: CHECK.into(), task: TASK.into(), status: status.into(), timestamp, ..Check::default() }])
    }

    fn has_consul(&self) -> bool {
        true
    }

    fn ask_consul(&self, path: &str) -> Result<Value, Error> {
        assert!(path.starts_with("health/state/any"), "the simulation cannot answer {path}");
        Ok(self.cluster.borrow().allocs.iter().filter(|alloc| alloc.is_live()).filter_map(in_consul).collect())
    }
}

/// Returns the allocation's check as Consul would list it, if it is registered.
fn in_consul(alloc: &SimAlloc) -> Option<Value> {
    let (status, output) = match alloc.check.shown {
        CheckState::Deregistered => return None,
        CheckState::NotRun => ("critical", ""),
        CheckState::Passed(_) => ("passing", "200 OK"),
        CheckState::Failed(_) => ("critical", "500"),
    };
    Some(json!({
        "CheckID": "_nomad-check-c", "Name": CHECK, "Node": alloc.node.to_string(), "ServiceName": JOB,
        "ServiceID": format!("_nomad-task-{}-{TASK}-{JOB}-", alloc_id(alloc.id)), "Status": status, "Output": output,
    }))
}
