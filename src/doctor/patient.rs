//! What the checks look at, and when.

use super::ProblemObject;
use super::charts::Charts;
use super::episodes::Episodes;
use crate::fsm::id::Id;
use crate::fsm::outcome::RowChange;
use crate::fsm::row::Node;
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, TableName};
use crate::replay::Replayed;
use crate::types::JobKey;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Patient {
    Scheduler,
    Node(Id),
    Job(JobKey),
    /// A row of one of the [`REFERRERS`].
    Row(TableName, RowKey),
}

/// The tables whose rows can outlive what they refer to.
const REFERRERS: [TableName; 3] =
    [TableName::ServiceRegistrations, TableName::Variables, TableName::TaskGroupHostVolumeClaims];

impl Patient {
    pub fn kind(&self) -> ProblemObject {
        match self {
            Patient::Scheduler => ProblemObject::Scheduler,
            Patient::Node(_) => ProblemObject::Node,
            Patient::Job(_) => ProblemObject::Job,
            Patient::Row(TableName::ServiceRegistrations, _) => ProblemObject::Service,
            Patient::Row(TableName::Variables, _) => ProblemObject::Variable,
            Patient::Row(..) => ProblemObject::Volume,
        }
    }
}

fn rows(table: TableName, state: &State) -> impl Iterator<Item = Patient> {
    state.rows(table).map(move |(key, _)| Patient::Row(table, key.clone()))
}

/// The oldest job or node first, so that a problem that several share begins with the first of them.
pub(super) fn all(state: &State) -> Vec<Patient> {
    let jobs = state.jobs().map(|job| (job.indexes.create, Patient::Job(job.key.clone())));
    let nodes = state.nodes().map(|node| (node.indexes.create, Patient::Node(node.id.clone())));
    let mut by_age: Vec<_> = jobs.chain(nodes).collect();
    by_age.sort_unstable();
    let others = REFERRERS.into_iter().flat_map(|table| rows(table, state)).chain([Patient::Scheduler]);
    by_age.into_iter().map(|(_, patient)| patient).chain(others).collect()
}

/// Every report of a client rewrites its node, mostly without news.
pub(super) fn is_node_changed(before: Option<&Node>, after: Option<&Node>) -> bool {
    let Some((a, b)) = before.zip(after) else { return true };
    (&a.status, &a.eligibility, a.drain, a.origin, &a.events)
        != (&b.status, &b.eligibility, b.drain, b.origin, &b.events)
}

/// Those whose diagnosis an entry can have changed, some of them more than once.
pub(super) fn touched(entry: &Replayed<'_>, charts: &Charts, episodes: &Episodes) -> Vec<Patient> {
    let Replayed { net, state, .. } = entry;
    let mut patients = Vec::new();
    for row in &net.jobs {
        patients.push(Patient::Job(row.key.clone()));
        let launched_or_ended = row.after.or(row.before).filter(|job| !job.dispatched || job.status == "dead");
        patients.extend(launched_or_ended.and_then(|job| job.parent()).map(Patient::Job));
    }
    for row in &net.allocs {
        let Some(alloc) = row.after.or(row.before) else { continue };
        let job = Patient::Job(alloc.job_key.clone());
        // A large healthy job is not examined again for each allocation that comes up.
        let is_fine = row.after.is_some_and(|alloc| alloc.client_status == "running" && !alloc.is_terminal())
            && row.before.is_some_and(|before| before.alloc_modify_index == alloc.alloc_modify_index)
            && !charts.alloc(row.key).has_trouble();
        if !is_fine || episodes.has_problem(&job) {
            patients.push(job);
            let services = state.services_of(row.key);
            patients.extend(services.map(|key| Patient::Row(TableName::ServiceRegistrations, key.clone())));
        }
    }
    patients.extend(net.evals.iter().filter_map(|row| row.after.or(row.before)).map(|e| Patient::Job(e.job.clone())));
    patients.extend(net.evals.first().map(|_| Patient::Scheduler));
    let deployments = net.deployments.iter().filter_map(|row| row.after.or(row.before));
    patients.extend(deployments.map(|deployment| Patient::Job(deployment.job.clone())));
    for change in &entry.step.changes {
        match change {
            RowChange::Node { id, before } if is_node_changed(before.as_deref(), state.node(id).map(|n| &**n)) => {
                patients.push(Patient::Node(id.clone()));
            }
            RowChange::Row { table, key, .. } if REFERRERS.contains(table) => {
                patients.push(Patient::Row(*table, key.clone()));
            }
            RowChange::Row { table: TableName::RootKeys, .. } => patients.extend(rows(TableName::Variables, state)),
            RowChange::Row { table: TableName::HostVolumes, .. } => {
                patients.extend(rows(TableName::TaskGroupHostVolumeClaims, state));
            }
            RowChange::Row { table: TableName::SchedulerConfig, .. } => {
                let pending = state.evals().filter(|eval| eval.status == "pending");
                patients.extend(pending.map(|eval| Patient::Job(eval.job.clone())).chain([Patient::Scheduler]));
            }
            _ => {}
        }
    }
    if charts.claim_deleted == entry.record.index {
        patients.extend(rows(TableName::TaskGroupHostVolumeClaims, state));
    }
    patients
}
