//! This module fills in the defaults that Nomad's state machine sets on rows (docs/nomad/state-rows.md 7). This file
//! handles jobs, `task` handles tasks, services and networks, and `node` handles nodes.
//!
//! The leader canonicalizes a job before it writes it, so these defaults show only in fields that older writers and
//! clients left out. A row always has the newest shape, so the defaults are those of the newest Nomad, whatever the
//! rules. The exceptions are in [`JobDefaults`].

mod node;
mod task;

pub use node::node;

use super::bodies::{Bodies, RowError, object};
use super::row::{Row, json};
use super::shape::zeros;
use crate::fsm::row::{JobDefaults, Origin};

/// Sets empty lists and maps under these keys to null.
fn empty_to_null(object: &mut Row, keys: &[&str]) {
    for key in keys {
        if let Some(value) = object.get_mut(key).filter(|value| value.is_empty()) {
            *value = Row::Null;
        }
    }
}

/// Sets the field `key` if it is null or an empty string.
fn default(object: &mut Row, key: &'static str, value: impl Into<Row>) {
    default_with(object, key, || value);
}

/// Sets the field `key` if it is null or an empty string. `value` is called only then, so a default struct is built
/// only when it is needed.
fn default_with<V: Into<Row>>(object: &mut Row, key: &'static str, value: impl FnOnce() -> V) {
    let is_unset = match &object[key] {
        Row::Null => true,
        Row::Text(text) => text.is_empty(),
        _ => false,
    };
    if is_unset {
        object.set(key, value());
    }
}

/// Returns the struct `name` of `types/shapes.txt` with the given fields, and with zero values in the others.
fn filled(name: &str, fields: Row) -> Row {
    let mut object = zeros(name);
    for (key, value) in fields.fields() {
        object.set(key.clone(), value.clone());
    }
    object
}

const SECOND: i64 = 1_000_000_000;
const HOUR: i64 = 3600 * SECOND;
const DAY: i64 = 24 * HOUR;

/// The fields of a job on which the defaults of its groups, tasks and services depend. If you add a field, the cache in
/// `print/groups.rs` must take it into account too.
struct JobContext {
    name: String,
    namespace: String,
    kind: String,
    defaults: JobDefaults,
}

/// Reads the job at `origin`, and fills in the defaults if the state machine did so.
pub fn job_of(origin: Origin, defaults: Option<JobDefaults>, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut row = object(bodies, "Job", Some(origin))?;
    if let Some(defaults) = defaults {
        job(&mut row, defaults);
    }
    Ok(row)
}

/// Fills in the defaults of a job that was registered or restored from a snapshot.
pub fn job(job: &mut Row, defaults: JobDefaults) {
    empty_to_null(job, &["Meta", "Constraints", "Affinities", "Spreads", "Datacenters"]);
    default(job, "Namespace", "default");
    default(job, "Datacenters", ["*"]);
    if let Some(parameterized) = job.get_mut("ParameterizedJob") {
        default(parameterized, "Payload", "optional");
    }
    if let Some(multiregion) = job.get_mut("Multiregion").filter(|block| block.is_object()) {
        default(multiregion, "Strategy", zeros("MultiregionStrategy"));
        default(multiregion, "Regions", json!([]));
    }
    let context = JobContext {
        name: job.text("Name").to_owned(),
        namespace: job.text("Namespace").to_owned(),
        kind: job.text("Type").to_owned(),
        defaults,
    };
    for task_group in job.list_mut("TaskGroups") {
        group(&context, task_group);
    }
}

/// Returns true if [`job`] may write the job's ID or name into its task groups.
pub(super) fn groups_may_name_job(job: &Row) -> bool {
    let interpolates = |owner: &Row| owner.list("Services").iter().any(|service| service.text("Name").contains("${"));
    job.list("TaskGroups").iter().any(|group| {
        group["Scaling"].is_object() || interpolates(group) || group.list("Tasks").iter().any(interpolates)
    })
}

fn group(job: &JobContext, group: &mut Row) {
    if job.kind == "system" && job.defaults.system_count && group.int("Count") == 0 {
        group.set("Count", 1);
    }
    empty_to_null(group, &["Meta", "Constraints", "Affinities", "Spreads"]);
    default_policies(&job.kind, group);
    default_with(group, "EphemeralDisk", || filled("EphemeralDisk", json!({"SizeMB": 300})));
    if let Some(disconnect) = group.get_mut("Disconnect") {
        default(disconnect, "Replace", true);
        default(disconnect, "Reconcile", "best_score");
    }
    let name = group.text("Name").to_owned();
    if let Some(scaling) = group.get_mut("Scaling").filter(|block| block.is_object()) {
        default(scaling, "Type", "horizontal");
    }
    for network in group.list_mut("Networks") {
        task::network(network);
    }
    for service in group.list_mut("Services") {
        task::service(service, job, &name, None);
    }
    let restart_policy = group["RestartPolicy"].clone();
    for task in group.list_mut("Tasks") {
        task::task(task, job, &name, &restart_policy);
    }
}

/// Fills in a group's policies for restarting, rescheduling and migrating. Their defaults depend on the job's type.
fn default_policies(kind: &str, group: &mut Row) {
    let attempts_and_interval = match kind {
        "service" | "system" => Some((2, 1800 * SECOND)),
        "batch" => Some((3, DAY)),
        _ => None,
    };
    if let Some((attempts, interval)) = attempts_and_interval {
        default_with(group, "RestartPolicy", || {
            let policy = json!({"Attempts": attempts, "Interval": interval, "Delay": 15 * SECOND, "Mode": "fail"});
            filled("RestartPolicy", policy)
        });
    }
    if kind == "service" {
        let policy = json!({
            "Attempts": 0,
            "Interval": 0,
            "Delay": 30 * SECOND,
            "DelayFunction": "exponential",
            "MaxDelay": HOUR,
            "Unlimited": true,
        });
        default(group, "ReschedulePolicy", policy);
        let strategy = json!({
            "MaxParallel": 1,
            "HealthCheck": "checks",
            "MinHealthyTime": 10 * SECOND,
            "HealthyDeadline": 300 * SECOND,
        });
        default(group, "Migrate", strategy);
    }
    if kind == "batch" {
        let policy = json!({
            "Attempts": 1,
            "Interval": DAY,
            "Delay": 5 * SECOND,
            "DelayFunction": "constant",
            "MaxDelay": 0,
            "Unlimited": false,
        });
        default(group, "ReschedulePolicy", policy);
    }
}

#[cfg(test)]
pub(crate) mod tests;
