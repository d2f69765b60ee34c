//! Builds the rows of the table Allocs (docs/nomad/state-rows.md 4.2 to 4.7).

use super::bodies::{Bodies, RowError, field, list, object_without};
use super::canonical;
use super::row::{Row, json};
use super::set_indexes;
use super::shape::zeros;
use crate::fsm::row::{Alloc, Source};

pub fn alloc(row: &Alloc, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut alloc = object_without(bodies, "Allocation", "Job", row.origin)?;
    // The job is printed as the plan wrote it. It has defaults only if the allocation was restored from a snapshot
    // (docs/nomad/state-rows.md 7).
    let job = row.job.as_ref().map(|job| canonical::job_of(job.origin, row.job_defaults, bodies)).transpose()?;
    alloc.set("Job", job.unwrap_or_default());
    if alloc["Resources"].is_null() && !has_dropped_resources(&alloc, row.origin.source) {
        let sum = total_resources(&alloc);
        alloc.set("Resources", sum);
    }
    alloc.set("DesiredStatus", row.desired_status.as_str());
    alloc.set("DesiredDescription", &*row.desired_description);
    alloc.set("DesiredTransition", json!(row.transition));
    alloc.set("ClientStatus", row.client_status.as_str());
    alloc.set("ClientDescription", &*row.client_description);
    // The task states are most of an allocation, so they are decoded again only if a later entry replaced them.
    if row.task_states != Some(row.origin) {
        alloc.set("TaskStates", field(bodies, "Allocation", "TaskStates", row.task_states)?);
    }
    alloc.set("AllocStates", list(bodies, "AllocState", row.states)?);
    if row.network_status != row.origin {
        alloc.set("NetworkStatus", field(bodies, "Allocation", "NetworkStatus", Some(row.network_status))?);
    }
    alloc.set("PreviousAllocation", row.previous.to_string());
    alloc.set("NextAllocation", row.next.to_string());
    alloc.set("DeploymentID", row.deployment_id.to_string());
    alloc.set("DeploymentStatus", json!(row.health));
    alloc.set("FollowupEvalID", row.followup_eval.to_string());
    alloc.set("PreemptedByAllocation", row.preempted_by.to_string());
    set_indexes(&mut alloc, row.indexes);
    alloc.set("AllocModifyIndex", row.alloc_modify_index.0);
    alloc.set("ModifyTime", row.modify_time);
    Ok(alloc)
}

/// Returns true if the server that wrote the allocation left out the deprecated resources of its tasks, so that a sum
/// would be invented. If an entry has neither task resources nor shared resources, the recorded servers do store a sum
/// of zeros (docs/nomad/state-rows.md 4.5).
fn has_dropped_resources(alloc: &Row, source: Source) -> bool {
    alloc["TaskResources"].is_empty() && (matches!(source, Source::Snapshot(_)) || !alloc["SharedResources"].is_null())
}

/// Adds up the resources of the allocation's tasks and its shared resources. The state machine does this if the entry
/// has no total (docs/nomad/state-rows.md 4.5).
fn total_resources(alloc: &Row) -> Row {
    let mut sum = zeros("Resources");
    let task_resources = alloc["TaskResources"].fields().map(|(_, resources)| resources);
    for resources in task_resources.chain([&alloc["SharedResources"]]) {
        for key in ["CPU", "Cores", "MemoryMB", "DiskMB", "SecretsMB"] {
            add(&mut sum, key, resources.int(key));
        }
        let max = resources.int("MemoryMaxMB");
        add(&mut sum, "MemoryMaxMB", if max > 0 { max } else { resources.int("MemoryMB") });
        NETWORKS.merge(&mut sum, resources);
        DEVICES.merge(&mut sum, resources);
    }
    // Each allocated device adds one item, with the name `vendor/type/name` and the number of its instances.
    let tasks = alloc["AllocatedResources"]["Tasks"].fields();
    for device in tasks.flat_map(|(_, task)| task.list("Devices")) {
        let mut requested = zeros("RequestedDevice");
        requested.set("Name", ["Vendor", "Type", "Name"].map(|key| device.text(key)).join("/"));
        requested.set("Count", device.list("DeviceIDs").len());
        push(&mut sum, "Devices", requested);
    }
    sum
}

fn add(sum: &mut Row, key: &'static str, amount: i64) {
    let total = sum.int(key).saturating_add(amount);
    sum.set(key, total);
}

fn push(sum: &mut Row, key: &'static str, item: Row) {
    match sum.get_mut(key) {
        Some(Row::List(items)) => items.push(item),
        _ => sum.set(key, Row::List(vec![item])),
    }
}

/// A list in a `Resources` struct, with the rule for adding up its items.
struct ResourceList {
    key: &'static str,
    /// Items that agree on this field are combined into one item.
    id_field: &'static str,
    /// The number in this field is added up when items are combined.
    amount_field: &'static str,
    /// The lists in these fields are concatenated when items are combined.
    list_fields: &'static [&'static str],
}

const NETWORKS: ResourceList = ResourceList {
    key: "Networks",
    id_field: "Device",
    amount_field: "MBits",
    list_fields: &["ReservedPorts", "DynamicPorts"],
};
const DEVICES: ResourceList =
    ResourceList { key: "Devices", id_field: "Name", amount_field: "Count", list_fields: &[] };

impl ResourceList {
    /// Adds the items of this list in `resources` to the same list in `sum`.
    fn merge(&self, sum: &mut Row, resources: &Row) {
        for item in resources.list(self.key) {
            let id = item.text(self.id_field);
            let Some(total) = sum.list_mut(self.key).iter_mut().find(|total| total.text(self.id_field) == id) else {
                push(sum, self.key, item.clone());
                continue;
            };
            add(total, self.amount_field, item.int(self.amount_field));
            for field in self.list_fields {
                for element in item.list(field) {
                    push(total, field, element.clone());
                }
            }
        }
    }
}
