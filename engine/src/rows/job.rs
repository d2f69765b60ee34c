//! Builds the rows of the tables Jobs, JobVersions and JobSummaries (docs/nomad/state-rows.md 3).

use super::bodies::{Bodies, RowError, object};
use super::canonical;
use super::row::Row;
use super::scaling;
use super::set_indexes;
use crate::fsm::row::{self, Children, GroupSummary, Summary};
use crate::types::JobKey;

pub fn job(row: &row::Job, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut job = canonical::job_of(row.origin, row.defaults, bodies)?;
    job.set("Stop", row.stop);
    job.set("NodePool", &*row.node_pool);
    job.set("Status", row.status.as_str());
    job.set("Stable", row.stable);
    job.set("Version", row.version);
    if let Some(time) = row.submit_time {
        job.set("SubmitTime", time);
    }
    set_indexes(&mut job, row.indexes);
    job.set("JobModifyIndex", row.job_modify_index.0);
    let tag = row.tag.as_ref().map(|tag| object(bodies, "JobVersionTag", Some(tag.origin))).transpose()?;
    job.set("VersionTag", tag.unwrap_or_default());
    overlay_groups(&mut job, &row.groups);
    if let Some(earlier_job) = &row.resources_from {
        preserve_resources(&mut job, earlier_job, bodies)?;
    }
    Ok(job)
}

/// Overwrites the counts and the scaling policies of a job's task groups with the values that the state holds.
pub(super) fn overlay_groups(job: &mut Row, stored_groups: &[row::TaskGroup]) {
    for (group, stored) in job.list_mut("TaskGroups").iter_mut().zip(stored_groups) {
        // With PreserveCounts, a registration keeps the counts of the job's previous version.
        group.set("Count", stored.count);
        if let (Some(policy), Some(stored_policy)) = (group.get_mut("Scaling"), &stored.scaling) {
            scaling::overlay(policy, stored_policy);
        }
    }
}

/// Returns true if the state overwrites nothing in the job's task groups except their counts.
pub(super) fn changes_only_counts(row: &row::Job) -> bool {
    row.resources_from.is_none() && row.groups.iter().all(|group| group.scaling.is_none())
}

/// Gives each task the resources of the task with the same name in `earlier_job`, as PreserveResources does since Nomad
/// 1.11.0. That job may have inherited its resources too, so the loop follows the chain of earlier jobs.
fn preserve_resources(job: &mut Row, earlier_job: &row::Job, bodies: &dyn Bodies) -> Result<(), RowError> {
    let mut next = Some(earlier_job);
    while let Some(row) = next {
        let old_job = canonical::job_of(row.origin, row.defaults, bodies)?;
        for group in job.list_mut("TaskGroups") {
            let Some(old_group) = find_by_name(old_job.list("TaskGroups"), group.text("Name")) else { continue };
            for task in group.list_mut("Tasks") {
                if let Some(old_task) = find_by_name(old_group.list("Tasks"), task.text("Name")) {
                    task.set("Resources", old_task["Resources"].clone());
                }
            }
        }
        next = row.resources_from.as_deref();
    }
    Ok(())
}

fn find_by_name<'v>(list: &'v [Row], name: &str) -> Option<&'v Row> {
    list.iter().find(|item| item.text("Name") == name)
}

/// Builds the row of a job's summary. `Queued` is null if a replay cannot know it (docs/nomad/state-rows.md 9).
pub fn summary(key: &JobKey, row: &Summary) -> Row {
    let groups = row.groups.iter().map(|(name, counts)| (name.to_string(), group_counts(counts)));
    Row::object([
        ("JobID", Row::from(&*key.id)),
        ("Namespace", Row::from(&*key.namespace)),
        ("Summary", Row::object(groups)),
        ("Children", row.children.map(child_counts).unwrap_or_default()),
        ("CreateIndex", Row::from(row.indexes.create.0)),
        ("ModifyIndex", Row::from(row.indexes.modify.0)),
    ])
}

fn group_counts(counts: &GroupSummary) -> Row {
    let GroupSummary { queued, complete, failed, running, starting, lost, unknown } = *counts;
    Row::object([
        ("Queued", queued),
        ("Complete", Some(complete)),
        ("Failed", Some(failed)),
        ("Running", Some(running)),
        ("Starting", Some(starting)),
        ("Lost", Some(lost)),
        ("Unknown", Some(unknown)),
    ])
}

fn child_counts(Children { pending, running, dead }: Children) -> Row {
    Row::object([("Pending", pending), ("Running", running), ("Dead", dead)])
}
