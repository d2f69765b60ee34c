//! The entries about nodes and their tasks. Every report on an allocation is a separate entry.

use serde_json::{Value, json};

use super::super::history::LogType;
use super::super::requests::{node_ready, node_register};
use super::super::wire::{Request, go_time, merge};
use super::scheduler::{Alloc, Job};
use super::specs::RESTART_SECONDS;
use super::{Cluster, SECOND, START};

pub const MEMORY_MB: usize = 65_536;
const NODES_OF_RACK: usize = 20;
/// A client keeps this many events of a task.
const MAX_EVENTS: usize = 10;

#[derive(Clone)]
pub struct Node {
    pub id: String,
    pub name: String,
    rack: String,
}

impl Cluster {
    pub(super) fn join(&mut self, prefix: &str, number: usize) -> Node {
        let rack = format!("{prefix}-rack-{}", number / NODES_OF_RACK);
        let node = Node { id: self.dice.id(), name: format!("{prefix}-{number}"), rack };
        self.register_node(&node, "initializing");
        self.append(LogType::Command, node_ready(&node.id, self.now));
        node
    }

    /// The client registers again, because its free disk space has changed.
    pub(super) fn update_node(&mut self, number: usize) {
        self.register_node(&self.nodes[number].clone(), "ready");
    }

    pub(super) fn go_down(&mut self, node: &Node) {
        let event = json!({"Subsystem": "Cluster", "Message": "Node heartbeat missed", "Timestamp": go_time(self.now)});
        let body = json!({"NodeID": node.id, "Status": "down", "NodeEvent": event, "UpdatedAt": self.now / SECOND});
        self.write(Request::NodeStatus, body);
    }

    pub(super) fn start_healthy(&mut self, job: &Job, allocs: &mut [Alloc]) {
        for alloc in allocs.iter_mut() {
            self.start(alloc);
            self.register_service(job, alloc);
        }
        self.wait(2);
        for alloc in allocs {
            alloc.health = json!({"Healthy": true, "Timestamp": go_time(self.now)});
            self.report(alloc, "running");
        }
    }

    pub(super) fn start(&mut self, alloc: &mut Alloc) {
        if alloc.task["Restarts"] == 0 {
            self.add_event(alloc, "Received", "Task received by client", json!({}));
            self.add_event(alloc, "Task Setup", "Building Task Directory", json!({}));
        }
        alloc.task["StartedAt"] = go_time(self.now);
        self.add_event(alloc, "Started", "Task started by client", json!({}));
        self.report(alloc, "running");
    }

    pub(super) fn register_service(&mut self, job: &Job, alloc: &Alloc) {
        let service = json!({
            "ID": service_id(alloc), "ServiceName": job.spec["TaskGroups"][alloc.group]["Services"][0]["Name"],
            "Namespace": "default", "JobID": job.spec["ID"], "AllocID": alloc.id, "NodeID": alloc.node.id,
            "Datacenter": "dc1", "Address": "192.0.2.10", "Port": 20_000 + self.dice.below(12_000),
        });
        self.write(Request::ServiceUpsert, json!({"Services": [service]}));
    }

    pub(super) fn succeed(&mut self, alloc: &mut Alloc) {
        self.exit(alloc, 0);
        self.report(alloc, "complete");
    }

    pub(super) fn shut_down(&mut self, alloc: &mut Alloc) {
        self.write(Request::ServiceDelete, json!({"ID": service_id(alloc)}));
        self.add_event(alloc, "Killing", "Sent interrupt. Waiting 5s before force killing", json!({}));
        self.exit(alloc, 130);
        self.add_event(alloc, "Killed", "Task successfully killed", json!({}));
        self.report(alloc, "complete");
    }

    /// The task exits with 1, and its client plans a restart.
    pub(super) fn crash(&mut self, alloc: &mut Alloc) {
        self.exit(alloc, 1);
        let restarts = alloc.task["Restarts"].as_u64().unwrap() + 1;
        merge(&mut alloc.task, json!({"Restarts": restarts, "LastRestart": go_time(self.now)}));
        let fields = json!({"RestartReason": "Restart within policy", "StartDelay": RESTART_SECONDS * SECOND});
        self.add_event(alloc, "Restarting", &format!("Task restarting in {RESTART_SECONDS}s"), fields);
        self.report(alloc, "pending");
    }

    /// A user restarts the task, and the client starts it again at once.
    pub(super) fn restart(&mut self, alloc: &mut Alloc) {
        let reason = "User requested running tasks to restart";
        self.add_event(alloc, "Restart Signaled", reason, json!({"RestartReason": reason}));
        self.exit(alloc, 130);
        let restarts = alloc.task["Restarts"].as_u64().unwrap() + 1;
        merge(&mut alloc.task, json!({"Restarts": restarts, "LastRestart": go_time(self.now)}));
        self.add_event(alloc, "Restarting", "Task restarting in 0s", json!({}));
        self.report(alloc, "pending");
        self.start(alloc);
    }

    /// The task exits with 1, and its client gives it up.
    pub(super) fn fail(&mut self, alloc: &mut Alloc) {
        let attempts = &alloc.task["Restarts"];
        let reason = format!("Exceeded allowed attempts {attempts} in interval 30m0s and mode is \"fail\"");
        self.exit(alloc, 1);
        self.add_event(alloc, "Not Restarting", &reason, json!({"RestartReason": reason, "FailsTask": true}));
        alloc.task["Failed"] = json!(true);
        self.write(Request::ServiceDelete, json!({"ID": service_id(alloc)}));
        self.report(alloc, "failed");
    }

    fn register_node(&mut self, node: &Node, status: &str) {
        let mut request: Value = rmp_serde::from_slice(&node_register(&node.id, &node.name)[1..]).unwrap();
        let free_bytes = 400_000_000_000 + self.dice.below(1_000_000_000);
        let attributes = json!({
            "cpu.numcores": "32", "driver.raw_exec": "1", "kernel.version": "6.1.0", "nomad.service_discovery": "true",
            "os.name": "debian", "os.version": "12", "unique.hostname": node.name,
            "unique.storage.bytesfree": free_bytes.to_string(),
        });
        merge(&mut request["Node"]["Attributes"], attributes);
        let fields = json!({
            "Status": status, "StatusUpdatedAt": self.now / SECOND, "Meta": {"rack": node.rack},
            "Drivers": {"raw_exec": {"Detected": true, "Healthy": true, "UpdateTime": go_time(START)}},
            "NodeResources": {
                "Cpu": {"CpuShares": 96_000}, "Memory": {"MemoryMB": MEMORY_MB}, "Disk": {"DiskMB": 500_000},
            },
        });
        merge(&mut request["Node"], fields);
        self.write(Request::NodeRegister, request);
    }

    fn exit(&mut self, alloc: &mut Alloc, code: i32) {
        self.add_event(alloc, "Terminated", &format!("Exit Code: {code}"), json!({"ExitCode": code}));
    }

    fn add_event(&mut self, alloc: &mut Alloc, kind: &str, message: &str, mut event: Value) {
        merge(&mut event, json!({"Type": kind, "DisplayMessage": message, "Time": self.now}));
        self.now += SECOND / 10_000;
        let events = alloc.task["Events"].as_array_mut().unwrap();
        events.push(event);
        if events.len() > MAX_EVENTS {
            events.remove(0);
        }
    }

    fn report(&mut self, alloc: &mut Alloc, client_status: &str) {
        let state = match client_status {
            "complete" | "failed" => json!({"State": "dead", "FinishedAt": go_time(self.now)}),
            live => json!({"State": live}),
        };
        merge(&mut alloc.task, state);
        let update = json!({
            "ID": alloc.id, "NodeID": alloc.node.id, "ClientStatus": client_status, "ModifyTime": self.now,
            "TaskStates": {"main": alloc.task}, "DeploymentStatus": alloc.health,
        });
        self.write(Request::ClientUpdate, json!({"Alloc": [update]}));
    }
}

fn service_id(alloc: &Alloc) -> String {
    format!("_nomad-task-{}", alloc.id)
}
