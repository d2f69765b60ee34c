//! Says which job a row of the state belongs to.

use std::borrow::Cow;

use super::{JobFact, asked};
use crate::fsm::state::State;
use crate::fsm::table::TableName;
use crate::rows::Row;
use crate::types::{ChildId, JobKey};

/// Reads a field such as `NodeID`, which the table of nodes itself calls `ID`.
pub fn field<'r>(table: TableName, row: &'r Row, name: &str) -> Option<Cow<'r, str>> {
    text(row, if name == table.id_elsewhere() { "ID" } else { name })
}

fn text<'r>(row: &'r Row, name: &str) -> Option<Cow<'r, str>> {
    row[name].as_text().map(Cow::Borrowed)
}

/// Returns the namespace and the job of a row, or `None` if it has no namespace. The parent and the status are those
/// that the job has in `state`.
pub fn job_fact<'r>(table: TableName, row: &'r Row, state: &State) -> Option<JobFact<'r>> {
    let (namespace, job) = match (table, row.get("Target").filter(|target| target.is_object())) {
        (TableName::Namespaces, _) => (field(table, row, "Name")?, None),
        (TableName::ScalingPolicies, Some(target)) => (text(target, "Namespace")?, text(target, "Job")),
        _ => (field(table, row, "Namespace")?, field(table, row, "JobID")),
    };
    let (parent, status) = match (table, &job) {
        (TableName::Jobs | TableName::JobVersions, _) => (text(row, "ParentID"), text(row, "Status")),
        (_, Some(id)) => {
            let job = state.job(&JobKey::new(&*namespace, &**id));
            // Evaluations and allocations can outlive a child, whose ID still names its parent.
            let parent =
                job.map(|job| &*job.parent_id).or_else(|| ChildId::parent_of(id)).unwrap_or_default().to_owned();
            (Some(parent.into()), job.map(|job| job.status.as_str().to_owned().into()))
        }
        (_, None) => (None, None),
    };
    Some(JobFact { namespace: Some(namespace), job, parent, status })
}

/// True if every row of this table belongs to a job.
pub(crate) fn is_table_of_jobs(table: TableName) -> bool {
    use TableName::*;
    let of_job = [Jobs, JobVersions, JobSummaries, JobSubmissions, JobRestarts, PeriodicLaunches];
    let of_its_parts =
        [Allocs, Evals, Deployments, ScalingEvents, ScalingPolicies, ServiceRegistrations, TaskGroupHostVolumeClaims];
    of_job.contains(&table) || of_its_parts.contains(&table)
}

/// True if the row belongs to this job or to one of its children.
pub(crate) fn belongs_to(table: TableName, row: &Row, job: &JobKey, state: &State) -> bool {
    job_fact(table, row, state).is_some_and(|fact| asked::is_job_or_child(&fact, job))
}
