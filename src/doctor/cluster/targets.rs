//! Lists the *targets* of the checks: all of them after a snapshot, and after an entry only those that it can have
//! affected.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::tracker::Tracker;
use crate::cluster::health::parent_runs::parent_while_live;
use crate::cluster::model::statuses::{EvalStatus, HasStatus, JobStatus};
use crate::fsm::id::Id;
use crate::fsm::outcome::RowChange;
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, TableName};
use crate::replay::Replayed;
use crate::types::JobKey;

/// An object that the checks examine.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) enum CheckTarget {
    Scheduler,
    Node(Id),
    Job(JobKey),
    /// A row of one of the [`TABLES`].
    Row(TableName, RowKey),
    /// An ACL token, by its accessor.
    Token(Arc<str>),
    /// The raft cluster: its voters and its elections.
    Servers,
    /// The files beside the log.
    ServerFiles,
}

/// The smaller tables whose rows can have a problem.
const TABLES: [TableName; 6] = [
    TableName::ServiceRegistrations,
    TableName::Variables,
    TableName::TaskGroupHostVolumeClaims,
    TableName::HostVolumes,
    TableName::CsiVolumes,
    TableName::CsiPlugins,
];

fn rows(table: TableName, state: &State) -> impl Iterator<Item = CheckTarget> {
    state.rows(table).map(move |(key, _)| CheckTarget::Row(table, key.clone()))
}

/// Returns every target. The oldest job or node is first, so that a problem that several share begins with the first of
/// them. Jobs that the state no longer has are included if they can still have a problem.
pub(crate) fn all(state: &State, tracker: &Tracker) -> Vec<CheckTarget> {
    let jobs = state.jobs().map(|job| (job.indexes.create, CheckTarget::Job(job.key.clone())));
    let nodes = state.nodes().map(|node| (node.indexes.create, CheckTarget::Node(node.id.clone())));
    let mut by_age: Vec<_> = jobs.chain(nodes).collect();
    by_age.sort();
    let mut tokens: Vec<_> = tracker.tokens.used().cloned().map(CheckTarget::Token).collect();
    tokens.sort();
    let others = TABLES.into_iter().flat_map(|table| rows(table, state)).chain(tokens);
    let collected = tracker.health.changes.collected_runs.keys();
    by_age
        .into_iter()
        .map(|(_, target)| target)
        .chain(tracker.stops.removed_in_bursts(state).into_iter().map(CheckTarget::Job))
        .chain(collected.filter(|key| state.job(key).is_none()).cloned().map(CheckTarget::Job))
        .chain(others)
        .chain([CheckTarget::Scheduler, CheckTarget::Servers])
        .collect()
}

/// Returns the parents that gained or lost a run under way. A dispatch changes no diagnosis, but it changes that
/// number.
pub(crate) fn parents_of_changed_runs(entry: &Replayed<'_>) -> BTreeSet<JobKey> {
    let parents = entry.net.jobs.iter().map(|row| [row.before, row.after].map(parent_while_live));
    parents.filter(|[before, after]| before != after).flatten().flatten().collect()
}

/// Returns the targets whose diagnosis an entry can have changed. A job is listed once for each of its changed rows.
pub(crate) fn touched(entry: &Replayed<'_>, tracker: &mut Tracker) -> Vec<CheckTarget> {
    let Replayed { net, state, .. } = entry;
    let mut targets = std::mem::take(&mut tracker.touched);
    // The host volumes of a node share its fate.
    let nodes: Vec<_> = targets
        .iter()
        .filter_map(|target| if let CheckTarget::Node(id) = target { Some(id.clone()) } else { None })
        .collect();
    for node in nodes {
        let volumes = state
            .rows(TableName::HostVolumes)
            .filter(|(_, row)| row.host_volume().is_some_and(|volume| volume.node_id == node));
        targets.extend(volumes.map(|(key, _)| CheckTarget::Row(TableName::HostVolumes, key.clone())));
    }
    for row in &net.jobs {
        targets.push(CheckTarget::Job(row.key.clone()));
        // A parent is affected by any change of a periodic run, but only by the end of a dispatched one.
        if let Some(job) = row.after.or(row.before)
            && (!job.dispatched || job.status() == JobStatus::Dead)
            && let Some(parent) = job.parent()
        {
            targets.push(CheckTarget::Job(parent));
        }
    }
    for row in &net.allocs {
        let Some(alloc) = row.after.or(row.before) else { continue };
        targets.push(CheckTarget::Job(alloc.job_key.clone()));
        // A periodic job whose runs fail is affected by each allocation of a run.
        if let Some(run) = state.job(&alloc.job_key).filter(|job| !job.dispatched)
            && let Some(parent) = run.parent()
            && tracker.health.job(&parent).runs().failing.is_some()
        {
            targets.push(CheckTarget::Job(parent));
        }
        // The registrations of an allocation become stale when it ends.
        if row.after.is_none() || [row.before, row.after].iter().flatten().any(|alloc| alloc.is_client_terminal()) {
            let services = state.services_of(row.key);
            targets.extend(services.map(|key| CheckTarget::Row(TableName::ServiceRegistrations, key.clone())));
        }
    }
    let evals = net.evals.iter().filter_map(|row| row.after.or(row.before));
    targets.extend(evals.map(|eval| CheckTarget::Job(eval.job.clone())));
    if !net.evals.is_empty() {
        targets.push(CheckTarget::Scheduler);
    }
    let deployments = net.deployments.iter().filter_map(|row| row.after.or(row.before));
    targets.extend(deployments.map(|deployment| CheckTarget::Job(deployment.job.clone())));
    for change in &entry.step.changes {
        let RowChange::Row { table, key, .. } = change else { continue };
        if TABLES.contains(table) {
            targets.push(CheckTarget::Row(*table, key.clone()));
        }
        // A change in each of these tables also affects rows of another.
        match table {
            TableName::RootKeys => targets.extend(rows(TableName::Variables, state)),
            TableName::HostVolumes => targets.extend(rows(TableName::TaskGroupHostVolumeClaims, state)),
            TableName::CsiVolumes => targets.extend(
                tracker
                    .storage
                    .unhealthy_plugins
                    .keys()
                    .map(|key| CheckTarget::Row(TableName::CsiPlugins, key.clone())),
            ),
            TableName::PeriodicLaunches => targets.push(CheckTarget::Job(key.clone())),
            TableName::SchedulerConfig | TableName::NodePools => {
                let pending = state.evals().filter(|eval| eval.status() == EvalStatus::Pending);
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
