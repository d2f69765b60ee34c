//! What the checks look at, and when.

use super::ProblemObject;
use super::episodes::Episodes;
use super::tracker::Tracker;
use crate::fsm::id::Id;
use crate::fsm::outcome::RowChange;
use crate::fsm::row::Node;
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, TableName};
use crate::replay::Replayed;
use crate::types::JobKey;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum CheckTarget {
    Scheduler,
    Node(Id),
    Job(JobKey),
    /// A row of one of the [`REFERRERS`].
    Row(TableName, RowKey),
}

/// The tables whose rows can outlive what they refer to.
const REFERRERS: [TableName; 3] =
    [TableName::ServiceRegistrations, TableName::Variables, TableName::TaskGroupHostVolumeClaims];

impl CheckTarget {
    pub fn kind(&self) -> ProblemObject {
        match self {
            CheckTarget::Scheduler => ProblemObject::Scheduler,
            CheckTarget::Node(_) => ProblemObject::Node,
            CheckTarget::Job(_) => ProblemObject::Job,
            CheckTarget::Row(TableName::ServiceRegistrations, _) => ProblemObject::Service,
            CheckTarget::Row(TableName::Variables, _) => ProblemObject::Variable,
            CheckTarget::Row(..) => ProblemObject::Volume,
        }
    }
}

fn rows(table: TableName, state: &State) -> impl Iterator<Item = CheckTarget> {
    state.rows(table).map(move |(key, _)| CheckTarget::Row(table, key.clone()))
}

/// The oldest job or node first, so that a problem that several share begins with the first of them.
pub(super) fn all(state: &State) -> Vec<CheckTarget> {
    let jobs = state.jobs().map(|job| (job.indexes.create, CheckTarget::Job(job.key.clone())));
    let nodes = state.nodes().map(|node| (node.indexes.create, CheckTarget::Node(node.id.clone())));
    let mut by_age: Vec<_> = jobs.chain(nodes).collect();
    by_age.sort_unstable();
    let others = REFERRERS.into_iter().flat_map(|table| rows(table, state)).chain([CheckTarget::Scheduler]);
    by_age.into_iter().map(|(_, target)| target).chain(others).collect()
}

/// Every report of a client rewrites its node, mostly without news.
pub(super) fn is_node_changed(before: Option<&Node>, after: Option<&Node>) -> bool {
    let Some((a, b)) = before.zip(after) else { return true };
    (&a.status, &a.eligibility, a.drain, a.origin, &a.events)
        != (&b.status, &b.eligibility, b.drain, b.origin, &b.events)
}

/// Those whose diagnosis an entry can have changed, some of them more than once.
pub(super) fn touched(entry: &Replayed<'_>, tracker: &Tracker, episodes: &Episodes) -> Vec<CheckTarget> {
    let Replayed { net, state, .. } = entry;
    let mut targets = Vec::new();
    for row in &net.jobs {
        targets.push(CheckTarget::Job(row.key.clone()));
        let launched_or_ended = row.after.or(row.before).filter(|job| !job.dispatched || job.status == "dead");
        targets.extend(launched_or_ended.and_then(|job| job.parent()).map(CheckTarget::Job));
    }
    for row in &net.allocs {
        let Some(alloc) = row.after.or(row.before) else { continue };
        let job = CheckTarget::Job(alloc.job_key.clone());
        // A large healthy job is not examined again for each allocation that comes up.
        let is_fine = row.after.is_some_and(|alloc| alloc.client_status == "running" && !alloc.is_terminal())
            && row.before.is_some_and(|before| before.alloc_modify_index == alloc.alloc_modify_index)
            && !tracker.alloc(row.key).has_trouble();
        if !is_fine || episodes.has_problem(&job) {
            targets.push(job);
            let services = state.services_of(row.key);
            targets.extend(services.map(|key| CheckTarget::Row(TableName::ServiceRegistrations, key.clone())));
        }
    }
    targets
        .extend(net.evals.iter().filter_map(|row| row.after.or(row.before)).map(|e| CheckTarget::Job(e.job.clone())));
    targets.extend(net.evals.first().map(|_| CheckTarget::Scheduler));
    let deployments = net.deployments.iter().filter_map(|row| row.after.or(row.before));
    targets.extend(deployments.map(|deployment| CheckTarget::Job(deployment.job.clone())));
    for change in &entry.step.changes {
        match change {
            RowChange::Node { id, before } if is_node_changed(before.as_deref(), state.node(id).map(|n| &**n)) => {
                targets.push(CheckTarget::Node(id.clone()));
            }
            RowChange::Row { table, key, .. } if REFERRERS.contains(table) => {
                targets.push(CheckTarget::Row(*table, key.clone()));
            }
            RowChange::Row { table: TableName::RootKeys, .. } => targets.extend(rows(TableName::Variables, state)),
            RowChange::Row { table: TableName::HostVolumes, .. } => {
                targets.extend(rows(TableName::TaskGroupHostVolumeClaims, state));
            }
            RowChange::Row { table: TableName::SchedulerConfig, .. } => {
                let pending = state.evals().filter(|eval| eval.status == "pending");
                targets.extend(pending.map(|eval| CheckTarget::Job(eval.job.clone())).chain([CheckTarget::Scheduler]));
            }
            _ => {}
        }
    }
    if tracker.claim_deleted == entry.record.index {
        targets.extend(rows(TableName::TaskGroupHostVolumeClaims, state));
    }
    targets
}
