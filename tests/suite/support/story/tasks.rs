//! Steps in which a client reports on the task of an allocation.

use jiff::ToSpan;
use serde_json::{Value, json};

use super::wire::{Request, go_time, merge};
use super::{Alloc, SECOND, Story, id_of};

/// A client keeps this many events of a task.
const MAX_EVENTS: usize = 10;

impl Story {
    pub fn start(&mut self, alloc: Alloc) -> &mut Self {
        self.allocs[alloc.0].task["StartedAt"] = go_time(self.now);
        self.add_event(alloc, "Started", "Task started by client", json!({})).report(alloc, "running")
    }

    /// The task exits with 1, and its client plans to restart it in 15 seconds.
    pub fn crash(&mut self, alloc: Alloc) -> &mut Self {
        self.exit(alloc, 1).plan_restart(alloc, 15, "Restart within policy")
    }

    /// The task crashes, and starts again 15 seconds later.
    pub fn crash_and_restart(&mut self, alloc: Alloc) -> &mut Self {
        self.crash(alloc).wait(15.seconds()).start(alloc)
    }

    /// Somebody runs `nomad alloc restart`.
    pub fn restart_on_request(&mut self, alloc: Alloc) -> &mut Self {
        self.signal_restart(alloc, "User requested running tasks to restart")
    }

    /// A template of the task renders a new text, and its client restarts the task.
    pub fn restart_for_template(&mut self, alloc: Alloc) -> &mut Self {
        self.signal_restart(alloc, "Template with change_mode restart re-rendered")
    }

    fn signal_restart(&mut self, alloc: Alloc, reason: &str) -> &mut Self {
        self.add_event(alloc, "Restart Signaled", reason, json!({"RestartReason": reason}));
        self.exit(alloc, 130).plan_restart(alloc, 0, "").start(alloc)
    }

    /// The task exits with 1, and its client gives it up.
    pub fn fail(&mut self, alloc: Alloc) -> &mut Self {
        let reason = "Policy allows no restarts";
        self.allocs[alloc.0].task["Failed"] = json!(true);
        self.exit(alloc, 1);
        self.add_event(alloc, "Not Restarting", reason, json!({"RestartReason": reason, "FailsTask": true}));
        self.report(alloc, "failed")
    }

    /// The task has done its work, and exits with 0.
    pub fn succeed(&mut self, alloc: Alloc) -> &mut Self {
        self.exit(alloc, 0).report(alloc, "complete")
    }

    /// The client kills a task that the servers have told it to stop.
    pub fn shut_down(&mut self, alloc: Alloc) -> &mut Self {
        self.add_event(alloc, "Killing", "Sent interrupt. Waiting 5s before force killing", json!({}));
        if self.allocs[alloc.0].task["State"] == "running" {
            self.exit(alloc, 130).add_event(alloc, "Killed", "Task successfully killed", json!({}));
        }
        self.report(alloc, "complete")
    }

    /// The driver cannot start the task, and the client plans another attempt in 15 seconds.
    pub fn fail_to_start(&mut self, alloc: Alloc, error: &str) -> &mut Self {
        self.add_event(alloc, "Driver Failure", error, json!({"DriverError": error}));
        self.plan_restart(alloc, 15, "Restart within policy")
    }

    pub fn download_artifact(&mut self, alloc: Alloc) -> &mut Self {
        self.add_event(alloc, "Downloading Artifacts", "Client is downloading artifacts", json!({}));
        self.report(alloc, "pending")
    }

    pub fn wait_for_variable(&mut self, alloc: Alloc, path: &str) -> &mut Self {
        let message = format!("Missing: nomad.var.block({path}@default.global)");
        self.add_event(alloc, "Template", &message, json!({})).report(alloc, "pending")
    }

    /// The allocation passes its checks for 10 seconds, and its client calls it healthy.
    pub fn become_healthy(&mut self, alloc: Alloc) -> &mut Self {
        self.wait(10.seconds()).report_health(alloc, true)
    }

    /// Five minutes pass, and the client calls the running allocation unhealthy.
    pub fn miss_healthy_deadline(&mut self, alloc: Alloc) -> &mut Self {
        let message = "Task not running for min_healthy_time of 10s by healthy_deadline of 5m0s";
        self.wait(5.minutes()).add_event(alloc, "Alloc Unhealthy", message, json!({})).report_health(alloc, false)
    }

    pub fn register_service(&mut self, alloc: Alloc, name: &str) -> &mut Self {
        self.names.insert(name.into());
        let alloc = &self.allocs[alloc.0];
        let service = json!({
            "ID": id_of(name), "ServiceName": name, "Namespace": "default", "JobID": alloc.job, "AllocID": alloc.id,
            "NodeID": id_of(&alloc.node), "Datacenter": "dc1", "Address": "192.0.2.1", "Port": 8080,
        });
        self.write(Request::ServiceUpsert, json!({"Services": [service]}))
    }

    pub fn deregister_service(&mut self, name: &str) -> &mut Self {
        self.write(Request::ServiceDelete, json!({"ID": id_of(name)}))
    }

    fn report_health(&mut self, alloc: Alloc, is_healthy: bool) -> &mut Self {
        merge(&mut self.allocs[alloc.0].health, json!({"Healthy": is_healthy, "Timestamp": go_time(self.now)}));
        self.report(alloc, "running")
    }

    fn exit(&mut self, alloc: Alloc, code: i32) -> &mut Self {
        assert_eq!(self.allocs[alloc.0].task["State"], "running", "only a running task can exit");
        self.add_event(alloc, "Terminated", &format!("Exit Code: {code}"), json!({"ExitCode": code}))
    }

    fn plan_restart(&mut self, alloc: Alloc, seconds: i64, reason: &str) -> &mut Self {
        let task = &mut self.allocs[alloc.0].task;
        let restarts = task["Restarts"].as_u64().unwrap() + 1;
        merge(task, json!({"Restarts": restarts, "LastRestart": go_time(self.now)}));
        let fields = json!({"RestartReason": reason, "StartDelay": seconds * SECOND});
        self.add_event(alloc, "Restarting", &format!("Task restarting in {seconds}s"), fields).report(alloc, "pending")
    }

    pub(super) fn add_event(&mut self, alloc: Alloc, kind: &str, message: &str, mut event: Value) -> &mut Self {
        merge(&mut event, json!({"Type": kind, "DisplayMessage": message, "Time": self.now}));
        self.now += SECOND / 1000;
        let events = self.allocs[alloc.0].task["Events"].as_array_mut().unwrap();
        events.push(event);
        if events.len() > MAX_EVENTS {
            events.remove(0);
        }
        self
    }

    /// The client reports the allocation with this status, and with the events that its task has so far.
    pub fn report(&mut self, alloc: Alloc, client_status: &str) -> &mut Self {
        let alloc = &mut self.allocs[alloc.0];
        let state = match client_status {
            "complete" | "failed" => json!({"State": "dead", "FinishedAt": go_time(self.now)}),
            live => json!({"State": live}),
        };
        merge(&mut alloc.task, state);
        let update = json!({
            "ID": alloc.id, "NodeID": id_of(&alloc.node), "ClientStatus": client_status, "ModifyTime": self.now,
            "TaskStates": {"main": alloc.task}, "DeploymentStatus": alloc.health,
        });
        self.write(Request::ClientUpdate, json!({"Alloc": [update]}))
    }
}
