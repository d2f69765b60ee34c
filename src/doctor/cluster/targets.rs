//! What the checks look at, and when.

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

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) enum CheckTarget {
    Scheduler,
    Node(Id),
    Job(JobKey),
    /// A row of one of the [`TABLES`].
    Row(TableName, RowKey),
    /// By its accessor.
    Token(Arc<str>),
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

/// The oldest job or node first, so that a problem that several share begins with the first of them.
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

/// Returns the parents that gained or lost a run under way. A dispatch changes no diagnosis, but it changes that number.
pub(crate) fn parents_of_changed_runs(entry: &Replayed<'_>) -> BTreeSet<JobKey> {
    let parents = entry.net.jobs.iter().map(|row| [row.before, row.after].map(parent_while_live));
    parents.filter(|[before, after]| before != after).flatten().flatten().collect()
}

/// Those whose diagnosis an entry can have changed; a job once for each of its rows.
pub(crate) fn touched(entry: &Replayed<'_>, tracker: &mut Tracker) -> Vec<CheckTarget> {
    let Replayed { net, state, .. } = entry;
    let mut targets = std::mem::take(&mut tracker.touched);
    for node in targets
        .iter()
        .filter_map(|target| if let CheckTarget::Node(id) = target { Some(id.clone()) } else { None })
        .collect::<Vec<_>>()
    {
        let volumes = state
            .rows(TableName::HostVolumes)
            .filter(|(_, row)| row.host_volume().is_some_and(|volume| volume.node_id == node));
        targets.extend(volumes.map(|(key, _)| CheckTarget::Row(TableName::HostVolumes, key.clone())));
    }
    for row in &net.jobs {
        targets.push(CheckTarget::Job(row.key.clone()));
        let launched_or_ended =
            row.after.or(row.before).filter(|job| !job.dispatched || job.status() == JobStatus::Dead);
        targets.extend(launched_or_ended.and_then(|job| job.parent()).map(CheckTarget::Job));
    }
    for row in &net.allocs {
        let Some(alloc) = row.after.or(row.before) else { continue };
        targets.push(CheckTarget::Job(alloc.job_key.clone()));
        let schedule = state.job(&alloc.job_key).filter(|job| !job.dispatched).and_then(|job| job.parent());
        targets.extend(schedule.filter(|key| tracker.health.job(key).runs().failing.is_some()).map(CheckTarget::Job));
        if row.after.is_none() || [row.before, row.after].iter().flatten().any(|alloc| alloc.is_client_terminal()) {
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
        let RowChange::Row { table, key, .. } = change else { continue };
        targets.extend(TABLES.contains(table).then(|| CheckTarget::Row(*table, key.clone())));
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
