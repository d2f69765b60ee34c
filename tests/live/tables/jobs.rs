//! Acts on jobs, and on their deployments, allocations, evaluations and services.

use std::time::Duration;

use serde_json::{Value, json};

use super::Operator;
use crate::agent::text;

pub const SECOND: u64 = 1_000_000_000;

pub const JOBS: [&str; 9] = ["web", "canary", "edge", "store", "logs", "work", "cron", "plugin", "crash"];

pub fn sleeping_job(name: &str, datacenter: &str) -> Value {
    let task = json!({
        "Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", "exec sleep 900"]},
        "Resources": {"CPU": 20, "MemoryMB": 16}, "LogConfig": {"Disabled": true},
    });
    json!({"ID": name, "Type": "service", "Datacenters": [datacenter], "TaskGroups": [{"Name": "g", "Tasks": [task]}]})
}

pub fn unplaceable_job(name: &str) -> Value {
    let mut job = sleeping_job(name, "elsewhere");
    job["Type"] = json!("batch");
    job
}

impl Operator<'_> {
    fn job(&mut self, name: &str, namespace: &str) -> Value {
        let script = match name {
            "work" | "cron" => "exit 0",
            "crash" => "exit 1",
            _ => "exec sleep 900",
        };
        let task = json!({
            "Name": "t", "Driver": "raw_exec", "Config": {"command": "/bin/sh", "args": ["-c", script]},
            "Resources": {"CPU": 20, "MemoryMB": 16 + self.dice.below(2)}, "LogConfig": {"Disabled": true},
        });
        let mut group = json!({
            "Name": "g", "Count": 1 + self.dice.below(2), "Tasks": [task], "EphemeralDisk": {"SizeMB": 120},
            "RestartPolicy": {"Attempts": 0, "Mode": "fail"},
        });
        let mut job = json!({
            "ID": name, "Namespace": namespace, "Type": "service", "Datacenters": ["dc1"], "NodePool": "all",
            "Meta": {"n": self.dice.below(3).to_string()},
        });
        if ["web", "canary", "edge", "logs"].contains(&name) {
            group["Networks"] = json!([{"DynamicPorts": [{"Label": "http"}]}]);
            let tag = self.pick(&["blue", "green"]);
            group["Services"] = json!([{"Name": name, "Provider": "nomad", "PortLabel": "http", "Tags": [tag]}]);
        }
        if ["web", "work"].contains(&name) {
            group["Scaling"] = json!({"Min": 0, "Max": 3 + self.dice.below(2), "Enabled": true, "Policy": {"a": 1}});
        }
        match name {
            "web" => group["Update"] = json!({"MaxParallel": 0}),
            "canary" => group["Update"] = json!({"Canary": 1, "MinHealthyTime": SECOND / 10, "AutoRevert": true}),
            "edge" if self.has_host_volumes() => group["Disconnect"] = json!({"LostAfter": 20 * SECOND}),
            "edge" => group["MaxClientDisconnect"] = json!(20 * SECOND),
            "store" => {
                let source = self.pick(&["v0", "v1"]);
                let is_sticky = self.one_in(2);
                group["Count"] = json!(1);
                let label = self.pick(&["v", "v0", "v1"]);
                group["Volumes"][label] = json!({"Name": label, "Type": "host", "Source": source, "Sticky": is_sticky});
            }
            "logs" => (job["Type"], group["Count"]) = (json!("system"), json!(1)),
            "work" => (job["Type"], job["ParameterizedJob"]) = (json!("batch"), json!({})),
            "cron" => (job["Type"], job["Periodic"]) = (json!("batch"), json!({"Spec": "0 0 1 1 *", "Enabled": true})),
            "plugin" => {
                job["Datacenters"] = json!(["elsewhere"]);
                group["Tasks"][0]["CSIPluginConfig"] = json!({"ID": "disks", "Type": "node", "MountDir": "/csi"});
            }
            _ => {
                group["ReschedulePolicy"] = json!({
                    "Attempts": 1, "Interval": 600 * SECOND, "Delay": 5 * SECOND, "DelayFunction": "constant",
                    "Unlimited": false,
                });
            }
        }
        job["TaskGroups"] = json!([group]);
        job
    }

    pub(super) fn register(&mut self, name: &str, namespace: &str) {
        let mut request = json!({"Job": self.job(name, namespace), "PreserveCounts": self.one_in(4)});
        request["PreserveResources"] = json!(self.one_in(4));
        if !self.one_in(3) {
            request["Submission"] = json!({"Source": request["Job"].to_string(), "Format": "json"});
        }
        self.send("register", "PUT", &format!("jobs?namespace={namespace}"), request);
    }

    pub(super) fn scale(&mut self, namespace: &str, count: Option<usize>) {
        let request = json!({"Count": count, "Target": {"Group": "g"}, "Message": "load", "Meta": {"by": "test"}});
        self.send("scale", "PUT", &format!("job/web/scale?namespace={namespace}"), request);
    }

    pub(super) fn job_act(&mut self) {
        let job = self.any("jobs?namespace=*", |job| job["ParentID"] == "");
        let name = text(&job, "ID");
        let namespace = text(&job, "Namespace");
        let path = |rest: &str| format!("job/{name}{rest}?namespace={namespace}");
        let version = self.dice.below(4);
        match self.dice.below(24) {
            0..=5 => {
                let name = self.pick(&JOBS);
                let namespace = self.namespace();
                self.register(name, namespace);
            }
            6 => _ = self.send("stop", "DELETE", &path(""), Value::Null),
            7 => _ = self.send("stop at once", "DELETE", &(path("") + "&no_shutdown_delay=true"), Value::Null),
            8 => {
                self.let_scheduler_finish(&path("/evaluations"));
                self.send("purge", "DELETE", &(path("") + "&purge=true"), Value::Null);
            }
            9 => _ = self.send("revert", "PUT", &path("/revert"), json!({"JobID": name, "JobVersion": version})),
            10 => {
                let request = json!({"JobID": name, "JobVersion": version, "Stable": self.one_in(2)});
                self.send("stability", "PUT", &path("/stable"), request);
            }
            11 if self.has_host_volumes() => {
                let method = self.pick(&["PUT", "PUT", "DELETE"]);
                self.send("tag", method, &path("/versions/good/tag"), json!({"Version": version}));
                self.put_at_stake(&["Indexes job_version".to_owned()]);
            }
            11..=13 => {
                let namespace = self.namespace();
                let count = self.pick(&[None, Some(0), Some(1), Some(2), Some(3)]);
                self.scale(namespace, count);
            }
            14 => _ = self.send("dispatch", "PUT", "job/work/dispatch", json!({})),
            15 => _ = self.send("launch", "PUT", "job/cron/periodic/force", Value::Null),
            16 => {
                let request = json!({"JobID": name, "EvalOptions": {"ForceReschedule": true}});
                self.send("evaluate", "PUT", &path("/evaluate"), request);
            }
            17..=19 => self.deployment_act(),
            20 | 21 => {
                let alloc = self.any("allocations?namespace=*", |alloc| alloc["ClientStatus"] == "running");
                let path = format!("allocation/{}/stop?namespace={}", text(&alloc, "ID"), text(&alloc, "Namespace"));
                self.send("stop an allocation", "PUT", &path, Value::Null);
            }
            _ => {
                let name = self.pick(&["web", "edge", "logs"]);
                let service = self.any(&format!("service/{name}"), |_| true);
                self.send(
                    "delete a service",
                    "DELETE",
                    &format!("service/{name}/{}", text(&service, "ID")),
                    Value::Null,
                );
            }
        }
    }

    /// A purge during a plan can crash Nomad 1.11.3. The wait is short, because a delayed evaluation stays pending.
    pub(super) fn let_scheduler_finish(&self, evaluations: &str) {
        for _ in 0..10 {
            if self.rows(evaluations).iter().all(|eval| eval["Status"] != "pending") {
                return;
            }
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    fn deployment_act(&mut self) {
        let deployment =
            self.any("deployments?namespace=*", |row| ["running", "paused"].contains(&text(row, "Status")));
        let id = text(&deployment, "ID");
        let namespace = text(&deployment, "Namespace");
        let verb = self.pick(&["promote", "promote", "pause", "fail"]);
        let request = json!({"DeploymentID": id, "All": true, "Pause": deployment["Status"] == "running"});
        self.send(verb, "PUT", &format!("deployment/{verb}/{id}?namespace={namespace}"), request);
    }
}
