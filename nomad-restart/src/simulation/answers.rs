//! Answers the restart's questions about a simulated cluster, with no more than Nomad's API would show.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use serde_json::{Value, from_value, json};

use super::cluster::{ClientStatus, Cluster, Desired, Seconds, SimAlloc};
use crate::http::Error;
use crate::model::{
    Alloc, Check, Deployment, DeploymentStatus, DesiredTransition, Evaluation, Job, LastDrain, Node, RegisteredService,
    TaskState,
};
use crate::source::{Moment, Source};

pub const JOB: &str = "web";
const TASK: &str = "main";
const CHECK: &str = "alive";

pub struct SimulatedApi {
    pub cluster: RefCell<Cluster>,
    can_read_nodes: bool,
    job: Job,
    zero: Instant,
}

impl SimulatedApi {
    pub fn new(cluster: Cluster, can_read_nodes: bool) -> SimulatedApi {
        let groups = (0..cluster.spec.counts.len()).map(|group| {
            json!({
                "Name": group_name(group), "Count": 1, "Tasks": [{ "Name": TASK }],
                "ReschedulePolicy": (!cluster.spec.is_system).then(|| json!({ "Unlimited": true })),
                "Services": [{ "Provider": "nomad", "Checks": [{ "Name": CHECK }] }],
            })
        });
        let kind = if cluster.spec.is_system { "system" } else { "service" };
        let job = from_value(json!({ "ID": JOB, "Type": kind, "TaskGroups": Vec::from_iter(groups) })).unwrap();
        SimulatedApi { cluster: RefCell::new(cluster), can_read_nodes, job, zero: Instant::now() }
    }
}

pub fn group_name(group: usize) -> String {
    format!("g{group}")
}

fn timestamp(time: Seconds) -> Timestamp {
    Timestamp::UNIX_EPOCH + Duration::from_secs(time)
}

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
    let idle = if alloc.has_ended() { "dead" } else { "pending" };
    let task = TaskState {
        state: if report.is_task_running { "running" } else { idle }.into(),
        failed: report.status == ClientStatus::Failed,
        started_at: report.started.map(timestamp),
        events: None,
    };
    let group = group_name(alloc.slot.group);
    Alloc {
        id: alloc.id.to_string(),
        name: format!("{JOB}.{group}[{}]", alloc.name),
        task_group: group,
        node_id: alloc.node.to_string(),
        node_name: alloc.node.to_string(),
        client_status: status.into(),
        desired_status: desired.into(),
        next_allocation: alloc.next.map(|id| id.to_string()),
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
        let mut job = self.job.clone();
        if job.is_service() {
            for (group, count) in job.task_groups.iter_mut().zip(&self.cluster.borrow().spec.counts) {
                group.count = *count;
            }
        }
        Ok(Some(job))
    }

    fn allocs(&self, _: &str) -> Result<Vec<Alloc>, Error> {
        Ok(self.cluster.borrow().allocs.iter().map(listed).collect())
    }

    fn job_of(&self, _: &str) -> Result<Option<Job>, Error> {
        self.job(JOB)
    }

    fn deployment(&self, _: &str) -> Result<Option<Deployment>, Error> {
        let cluster = self.cluster.borrow();
        let mut deployment = Deployment::default();
        deployment.status = if cluster.is_deploying { "running" } else { "successful" }.into();
        deployment.modify_index = cluster.allocs.iter().map(|alloc| alloc.id).max().unwrap_or(0);
        Ok(Some(deployment))
    }

    fn deployment_allocs(&self, _: &str) -> Result<Vec<Alloc>, Error> {
        self.allocs(JOB)
    }

    fn evaluations(&self, _: &str) -> Result<Vec<Evaluation>, Error> {
        let cluster = self.cluster.borrow();
        let with_status =
            |status: &str| Evaluation { id: status.into(), status: status.into(), ..Evaluation::default() };
        let mut evaluations = Vec::new();
        if cluster.needs_evaluation || cluster.allocs.iter().any(|alloc| cluster.awaits_reschedule(alloc)) {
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
        let missed = if cluster.spec.survives_disconnect { "disconnected" } else { "down" };
        let nodes =
            cluster.nodes.iter().enumerate().filter(|(_, node)| !node.is_collected).map(|(number, node)| Node {
                id: number.to_string(),
                name: number.to_string(),
                status: if node.is_missed { missed } else { "ready" }.into(),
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
        let status =
            if alloc.process.is_some_and(|process| process.serves(cluster.time)) { "success" } else { "failure" };
        let timestamp = timestamp(cluster.time).as_second();
        Ok(vec![Check { check: CHECK.into(), status: status.into(), timestamp, ..Check::default() }])
    }

    fn has_consul(&self) -> bool {
        false
    }

    fn ask_consul(&self, path: &str) -> Result<Value, Error> {
        panic!("no simulated job has checks in Consul, but the restart asks for {path}")
    }
}
