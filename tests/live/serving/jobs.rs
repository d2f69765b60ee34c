//! The job of a situation, as Nomad's API takes it.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::cluster::node_of;
use super::record::SECOND;
use super::situation::{Check, Fault, Group, Provider, Situation};
use crate::doctor::cluster::SERVER_NODE;

pub const TASK: &str = "app";

pub const CHECK_INTERVAL: i64 = 2 * SECOND;
pub const CHECK_TIMEOUT: i64 = SECOND;

/// `check_restart` stops a task after this many failed checks in a row.
pub const CHECK_LIMIT: i64 = 3;

/// The healthy deadline of a faulty version. The other versions get minutes, so that a busy machine cannot fail them.
const SHORT_DEADLINE: i64 = 15 * SECOND;

/// A slow version passes its check after its deadline, and just before the longer `check_restart` would stop it.
const SLOW_START_SECONDS: u32 = 21;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Release {
    First,
    Faulty,
    Repaired,
}

/// Returns the file whose existence makes this release of a job answer with 503.
pub fn switch(switches: &Path, situation: &Situation, release: Release) -> PathBuf {
    switches.join(format!("{}-{release:?}", situation.job))
}

pub fn job(situation: &Situation, release: Release, switches: &Path) -> Value {
    let groups = situation.groups.iter().map(|group| task_group(situation, group, release, switches));
    json!({"ID": situation.job, "Type": "service", "TaskGroups": groups.collect::<Value>()})
}

fn task_group(situation: &Situation, group: &Group, release: Release, switches: &Path) -> Value {
    let reschedules = situation.check_restart().is_some_and(|restart| restart.reschedules);
    let (nodes, affinities) = placement(situation, group);
    let mut value = json!({
        "Name": group.name,
        "Count": group.count,
        "Constraints": [
            {"LTarget": "${node.unique.name}", "Operand": "regexp", "RTarget": format!("^({nodes})$")},
            // This replaces the constraint that Nomad would add, which asks for a newer Consul.
            {"LTarget": "${attr.consul.version}", "Operand": "is_not_set"},
        ],
        "Affinities": affinities,
        "Networks": [{"DynamicPorts": [{"Label": "http", "HostNetwork": "ipv4"}]}],
        "Update": update(situation, group, release),
        "RestartPolicy": {
            "Attempts": if reschedules { 0 } else { 50 }, "Delay": 2 * SECOND, "Interval": 600 * SECOND, "Mode": "fail",
        },
        "ReschedulePolicy": {"Unlimited": true, "Delay": 5 * SECOND, "DelayFunction": "constant"},
        "EphemeralDisk": {"SizeMB": 10},
        "Tasks": [task(situation, group, release, switches)],
    });
    if let Some(check) = situation.check {
        value["Services"] = json!([service(&format!("{}-{}", situation.job, group.name), check)]);
    }
    if let Some(disconnect) = situation.disconnect {
        value["Disconnect"] =
            json!({"LostAfter": disconnect.lost_after_seconds * SECOND, "Replace": disconnect.replaces});
    }
    value
}

/// Returns a pattern for the nodes that the group may use, and its affinities.
fn placement(situation: &Situation, group: &Group) -> (String, Value) {
    let node = if group.is_faulty { node_of(situation) } else { SERVER_NODE };
    if node == SERVER_NODE || !situation.can_move {
        return (node.to_owned(), Value::Null);
    }
    let affinity = json!({"LTarget": "${node.unique.name}", "Operand": "=", "RTarget": node, "Weight": 100});
    (format!("{node}|{SERVER_NODE}"), json!([affinity]))
}

fn update(situation: &Situation, group: &Group, release: Release) -> Value {
    let deadline = if release == Release::Faulty && group.is_faulty { SHORT_DEADLINE } else { 300 * SECOND };
    json!({
        "MaxParallel": if situation.is_rolling { 1 } else { group.count },
        "MinHealthyTime": SECOND,
        "HealthyDeadline": deadline,
        "ProgressDeadline": deadline + 5 * SECOND,
        "AutoRevert": situation.auto_reverts,
    })
}

fn service(name: &str, check: Check) -> Value {
    let provider = match check.provider {
        Provider::Nomad => "nomad",
        Provider::Consul => "consul",
    };
    let mut probe =
        json!({"Name": "ready", "Type": "http", "Path": "/", "Interval": CHECK_INTERVAL, "Timeout": CHECK_TIMEOUT});
    if let Some(restart) = check.restart {
        probe["CheckRestart"] = json!({"Limit": CHECK_LIMIT, "Grace": restart.grace_seconds * SECOND});
    }
    json!({"Name": name, "Provider": provider, "PortLabel": "http", "Checks": [probe]})
}

/// Only the tasks of the faulty groups differ between releases, so a deploy updates the other groups in place.
fn task(situation: &Situation, group: &Group, release: Release, switches: &Path) -> Value {
    let switch = if group.is_faulty { switch(switches, situation, release) } else { switches.join("never") };
    let is_slow = group.is_faulty && release == Release::Faulty && situation.fault == Fault::SlowStart;
    let warm_up = if is_slow { SLOW_START_SECONDS } else { 0 };
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/live/serving/service.py");
    json!({
        "Name": TASK,
        "Driver": "raw_exec",
        "Config": {"command": "python3", "args": ["-I", "-S", script]},
        "Env": {"SWITCH": switch, "WARM_UP": warm_up.to_string()},
        "Resources": {"CPU": 10, "MemoryMB": 16},
        // Collecting logs takes one more process for each task.
        "LogConfig": {"Disabled": true, "MaxFiles": 1, "MaxFileSizeMB": 1},
    })
}
