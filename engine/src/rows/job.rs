//! Rows of Jobs, JobVersions and JobSummaries (docs/nomad/state-rows.md 3).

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
    if let Some(from) = &row.resources_from {
        preserve_resources(&mut job, from, bodies)?;
    }
    Ok(job)
}

pub(super) fn overlay_groups(job: &mut Row, known: &[row::TaskGroup]) {
    for (group, known) in job.list_mut("TaskGroups").iter_mut().zip(known) {
        // A register may take the counts over from the job before it (PreserveCounts).
        group.set("Count", known.count);
        if let (Some(policy), Some(known)) = (group.get_mut("Scaling"), &known.scaling) {
            scaling::overlay(policy, known);
        }
    }
}

/// Whether the counts are all that the state changes in the job's task groups.
pub(super) fn changes_only_counts(row: &row::Job) -> bool {
    row.resources_from.is_none() && row.groups.iter().all(|group| group.scaling.is_none())
}

/// The resources of each task are those of the task with the same name in the job before it (1.11.0 and newer), which
/// may have taken them over itself.
fn preserve_resources(job: &mut Row, from: &row::Job, bodies: &dyn Bodies) -> Result<(), RowError> {
    let mut next = Some(from);
    while let Some(row) = next {
        let before = canonical::job_of(row.origin, row.defaults, bodies)?;
        for group in job.list_mut("TaskGroups") {
            let Some(old) = named(before.list("TaskGroups"), group.text("Name")) else { continue };
            for task in group.list_mut("Tasks") {
                if let Some(old) = named(old.list("Tasks"), task.text("Name")) {
                    task.set("Resources", old["Resources"].clone());
                }
            }
        }
        next = row.resources_from.as_deref();
    }
    Ok(())
}

fn named<'v>(list: &'v [Row], name: &str) -> Option<&'v Row> {
    list.iter().find(|one| one.text("Name") == name)
}

/// A job's summary. `Queued` is null where no replay can tell it (docs/nomad/state-rows.md 9).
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
