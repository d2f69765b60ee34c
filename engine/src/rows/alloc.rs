//! Rows of Allocs (docs/nomad/state-rows.md 4.2 to 4.7).

use super::bodies::{Bodies, RowError, field, list, object_without};
use super::canonical;
use super::row::{Row, json};
use super::set_indexes;
use super::shape::zeros;
use crate::fsm::row::{Alloc, Source};

pub fn alloc(row: &Alloc, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut alloc = object_without(bodies, "Allocation", "Job", row.origin)?;
    // As the plan carried it; a restored one has defaults (docs/nomad/state-rows.md 7).
    let job = row.job.as_ref().map(|job| canonical::job_of(job.origin, row.job_defaults, bodies)).transpose()?;
    alloc.set("Job", job.unwrap_or_default());
    if alloc["Resources"].is_null() && !has_dropped_resources(&alloc, row.origin.source) {
        let sum = resources(&alloc);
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

/// Returns true if the writer has left out the deprecated resources of the tasks, so that a sum would be invented. For an
/// entry without any of the parts, the recorded servers do store a sum of zeros (docs/nomad/state-rows.md 4.5).
fn has_dropped_resources(alloc: &Row, source: Source) -> bool {
    alloc["TaskResources"].is_empty() && (matches!(source, Source::Snapshot(_)) || !alloc["SharedResources"].is_null())
}

/// What the allocation uses in all, which the FSM adds up where the entry does not say (docs/nomad/state-rows.md 4.5).
fn resources(alloc: &Row) -> Row {
    let mut sum = zeros("Resources");
    let tasks = alloc["TaskResources"].fields().map(|(_, part)| part);
    for part in tasks.chain([&alloc["SharedResources"]]) {
        for key in ["CPU", "Cores", "MemoryMB", "DiskMB", "SecretsMB"] {
            add(&mut sum, key, part.int(key));
        }
        let max = part.int("MemoryMaxMB");
        add(&mut sum, "MemoryMaxMB", if max > 0 { max } else { part.int("MemoryMB") });
        merge(&mut sum, part, "Networks", "Device", &["ReservedPorts", "DynamicPorts"], "MBits");
        merge(&mut sum, part, "Devices", "Name", &[], "Count");
    }
    // One element for each device that the allocation was given: `vendor/type/name` and how many of it.
    let tasks = alloc["AllocatedResources"]["Tasks"].fields();
    for device in tasks.flat_map(|(_, task)| task.list("Devices")) {
        let mut one = zeros("RequestedDevice");
        one.set("Name", ["Vendor", "Type", "Name"].map(|key| device.text(key)).join("/"));
        one.set("Count", device.list("DeviceIDs").len());
        push(&mut sum, "Devices", one);
    }
    sum
}

fn add(sum: &mut Row, key: &'static str, n: i64) {
    let total = sum.int(key).saturating_add(n);
    sum.set(key, total);
}

fn push(sum: &mut Row, key: &'static str, item: Row) {
    match sum.get_mut(key) {
        Some(Row::List(items)) => items.push(item),
        _ => sum.set(key, Row::List(vec![item])),
    }
}

/// Appends the items of a part's list to the sum's: one with the same `id` grows by `number`, and by the items of
/// `lists`.
fn merge(sum: &mut Row, part: &Row, key: &'static str, id: &str, lists: &[&'static str], number: &'static str) {
    for new in part.list(key) {
        let Some(known) = sum.list_mut(key).iter_mut().find(|known| known.text(id) == new.text(id)) else {
            push(sum, key, new.clone());
            continue;
        };
        add(known, number, new.int(number));
        for list in lists {
            for one in new.list(list) {
                push(known, list, one.clone());
            }
        }
    }
}
