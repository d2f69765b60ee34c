//! The jobs that the test breaks and repairs.

use serde_json::{Value, json};

pub const SERVES: &str = "sleep 3600";

/// A job that Nomad neither restarts nor reschedules, and that has no deployments.
pub fn job(id: &str, kind: &str, script: &str) -> Value {
    let task = json!({
        "Name": "main", "Driver": "raw_exec", "Config": { "command": "/bin/sh", "args": ["-c", script] },
        "Env": { "PASSWORD": "hush-job" }, "Resources": { "CPU": 20, "MemoryMB": 16 }, "LogConfig": { "Disabled": true },
    });
    let mut group = json!({
        "Name": "app", "Count": 1, "Tasks": [task],
        "RestartPolicy": { "Attempts": 0, "Mode": "fail" }, "ReschedulePolicy": { "Attempts": 0, "Unlimited": false },
    });
    if kind == "service" {
        group["Update"] = json!({ "MaxParallel": 0 });
        group["Migrate"] = json!({ "HealthCheck": "task_states", "MinHealthyTime": seconds(1) });
    }
    json!({ "ID": id, "Type": kind, "TaskGroups": [group] })
}

/// A service whose tasks restart for ever, and whose deployment fails after 20 seconds without progress.
pub fn deployed(id: &str, script: &str) -> Value {
    let mut job = job(id, "service", script);
    let group = &mut job["TaskGroups"][0];
    group["Count"] = 2.into();
    group["RestartPolicy"] =
        json!({ "Attempts": 1000, "Mode": "delay", "Delay": seconds(2), "Interval": seconds(3600) });
    group["Update"] = json!({
        "MaxParallel": 1, "HealthCheck": "task_states", "MinHealthyTime": seconds(2),
        "HealthyDeadline": seconds(15), "ProgressDeadline": seconds(20),
    });
    job
}

pub fn periodic(id: &str, script: &str) -> Value {
    let mut job = job(id, "batch", script);
    job["Periodic"] = json!({ "Enabled": true, "SpecType": "cron", "Spec": "*/6 * * * * * *" });
    job
}

pub fn on_node(node: &str, mut job: Value) -> Value {
    job["Constraints"] = json!([{ "LTarget": "${node.unique.name}", "Operand": "=", "RTarget": node }]);
    job
}

pub fn in_namespace(namespace: &str, mut job: Value) -> Value {
    job["Namespace"] = namespace.into();
    job
}

fn seconds(count: u64) -> u64 {
    count * 1_000_000_000
}
