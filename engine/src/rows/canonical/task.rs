//! Fills in the defaults of tasks, services and networks (docs/nomad/state-rows.md 7).

use super::{JobContext, Row, SECOND, default, default_with, empty_to_null, filled, json, zeros};

/// The name of the workload identity that every task has.
const DEFAULT_IDENTITY: &str = "default";

/// Fills in the defaults of a task in the group named `group`. A task without a restart policy inherits the group's.
pub(super) fn task(task: &mut Row, job: &JobContext, group: &str, group_restart_policy: &Row) {
    empty_to_null(task, &["Meta", "Config", "Env", "Constraints", "Affinities", "VolumeMounts"]);
    default_with(task, "Resources", || filled("Resources", json!({"CPU": 100, "MemoryMB": 300})));
    if let Some(resources) = task.get_mut("Resources") {
        empty_to_null(resources, &["Networks", "Devices"]);
        for requested in resources.list_mut("Networks") {
            network(requested);
        }
        if let Some(numa) = resources.get_mut("NUMA") {
            default(numa, "Affinity", "none");
        }
    }
    default_with(task, "RestartPolicy", || group_restart_policy.clone());
    if task.int("KillTimeout") == 0 {
        task.set("KillTimeout", 5 * SECOND);
    }
    if let Some(vault) = task.get_mut("Vault") {
        make_uppercase(vault, "ChangeSignal");
        default(vault, "ChangeMode", "restart");
    }
    for template in task.list_mut("Templates") {
        make_uppercase(template, "ChangeSignal");
    }
    if job.defaults.identity {
        default_identity(task);
    }
    let name = task.text("Name").to_owned();
    for task_service in task.list_mut("Services") {
        service(task_service, job, group, Some(&name));
    }
}

fn make_uppercase(object: &mut Row, key: &'static str) {
    let text = object.text(key).to_uppercase();
    if !text.is_empty() {
        object.set(key, text);
    }
}

/// Fills in the task's default identity. If the list `Identities` contains it, it moves to the field `Identity`.
fn default_identity(task: &mut Row) {
    if let Some(Row::List(identities)) = task.get_mut("Identities")
        && let Some(at) = identities.iter().position(|identity| identity.text("Name") == DEFAULT_IDENTITY)
    {
        let moved = identities.remove(at);
        empty_to_null(task, &["Identities"]);
        task.set("Identity", moved);
    }
    default_with(task, "Identity", || zeros("WorkloadIdentity"));
    if let Some(identity) = task.get_mut("Identity") {
        default(identity, "Name", DEFAULT_IDENTITY);
        if identity.text("Name") == DEFAULT_IDENTITY {
            identity.set("Audience", ["nomadproject.io"]);
        }
    }
}

/// Fills in the defaults of a service. `task` is `None` if the service belongs to the group itself.
pub(super) fn service(service: &mut Row, job: &JobContext, group: &str, task: Option<&str>) {
    empty_to_null(service, &["Tags", "CanaryTags", "Checks", "TaggedAddresses"]);
    let name = interpolate(service.text("Name"), &job.name, group, task.unwrap_or("group"));
    service.set("Name", &*name);
    if let Some(task) = task {
        default(service, "TaskName", task);
    }
    default(service, "Provider", "consul");
    if service.text("Provider") == "nomad" {
        service.set("Namespace", &*job.namespace);
    }
    default(service, "Namespace", "default");
    for check in service.list_mut("Checks") {
        empty_to_null(check, &["Args", "Header"]);
        default(check, "Name", format!("service: {name:?} check"));
        default(check, "OnUpdate", "require_healthy");
        if let Some(task) = task {
            default(check, "TaskName", task);
        }
    }
}

/// Replaces Nomad's variables for the job, the group and the task. `${BASE}` is all three names, joined by dashes.
fn interpolate(text: &str, job: &str, group: &str, task: &str) -> String {
    let base = format!("{job}-{group}-{task}");
    let values = [("${JOB}", job), ("${TASKGROUP}", group), ("${TASK}", task), ("${BASE}", &base)];
    values.iter().fold(text.to_owned(), |text, (name, value)| text.replace(name, value))
}

/// Fills in the defaults of a network that a group or a task requests.
pub(super) fn network(network: &mut Row) {
    for ports in ["ReservedPorts", "DynamicPorts"] {
        empty_to_null(network, &[ports]);
        for port in network.list_mut(ports) {
            default(port, "HostNetwork", "default");
        }
    }
}
