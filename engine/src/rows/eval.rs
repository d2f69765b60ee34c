//! Builds the rows of the tables Evals and Deployments (docs/nomad/state-rows.md 4.1, 4.8 to 4.10).

use super::bodies::{Bodies, RowError, object};
use super::row::Row;
use super::set_indexes;
use crate::fsm::row::{Deployment, DeploymentGroup, Eval};

pub fn eval(row: &Eval, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut eval = object(bodies, "Evaluation", Some(row.origin))?;
    eval.set("Status", row.status.as_str());
    if let Some(description) = &row.description {
        eval.set("StatusDescription", &**description);
    }
    if let Some(index) = row.job_modify_index {
        eval.set("JobModifyIndex", index.0);
    }
    if let Some(time) = row.modify_time {
        eval.set("ModifyTime", time);
    }
    eval.set("DeploymentID", row.deployment_id.to_string());
    eval.set("RelatedEvals", Row::Null);
    set_indexes(&mut eval, row.indexes);
    Ok(eval)
}

/// Builds the row of a deployment. A group's `RequireProgressBy` is null if the server took it from its own clock
/// (docs/nomad/state-rows.md 9).
pub fn deployment(row: &Deployment, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut deployment = object(bodies, "Deployment", Some(row.origin))?;
    deployment.set("JobVersion", row.job_version);
    deployment.set("JobModifyIndex", row.job_modify_index);
    deployment.set("JobSpecModifyIndex", row.job_spec_modify_index);
    deployment.set("JobCreateIndex", row.job_create_index);
    if !row.groups.is_empty() {
        let mut groups = Vec::new();
        for (name, group) in &row.groups {
            groups.push((name.to_string(), deployment_group(group, bodies)?));
        }
        deployment.set("TaskGroups", Row::object(groups));
    }
    deployment.set("Status", row.status.as_str());
    deployment.set("StatusDescription", &*row.description);
    set_indexes(&mut deployment, row.indexes);
    deployment.set("ModifyTime", row.modify_time);
    Ok(deployment)
}

fn deployment_group(row: &DeploymentGroup, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut group = object(bodies, "DeploymentState", Some(row.origin))?;
    group.set("ProgressDeadline", row.progress_deadline);
    group.set("RequireProgressBy", row.require_progress_by.map(|time| time.to_string()));
    group.set("Promoted", row.promoted);
    let canaries = row.placed_canaries.as_ref();
    group.set("PlacedCanaries", canaries.map(|ids| ids.iter().map(ToString::to_string).collect::<Vec<_>>()));
    group.set("DesiredCanaries", row.desired_canaries);
    group.set("PlacedAllocs", row.placed);
    group.set("HealthyAllocs", row.healthy);
    group.set("UnhealthyAllocs", row.unhealthy);
    Ok(group)
}
