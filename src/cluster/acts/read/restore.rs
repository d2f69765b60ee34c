//! Compares the states before and after a snapshot restore, and adds acts for what the restore brought back, removed
//! and rolled back. A parameter of two states has the state before the restore first.

use std::collections::{BTreeMap, BTreeSet};

use super::ActReader;
use super::inferred::Prior;
use crate::cluster::acts::object::{ClusterObject, ObjectId, ObjectKind};
use crate::cluster::acts::parent_by_name;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{
    Action, AllocAction, ClusterAction, DeploymentAction, Effect, EvalAction, JobAction, JobPart, JobTarget,
    NodeAction, ObjectAction, Rollback, Scope, Stamp, StatusRollback, Undone, UndoneItem,
};
use crate::cluster::model::statuses::{HasJobType, HasStatus, JobStatus};
use crate::fsm::id::{Id, Word};
use crate::fsm::row::Job;
use crate::fsm::state::State;
use crate::fsm::table::RowKey;
use crate::replay::clock::EntryTime;
use crate::rows::{Row, StateRow};
use crate::types::{Index, JobKey, Term};

/// The states around a restore, as far as the evidence has them.
#[derive(Clone, Copy, Default)]
pub(super) struct RestoreStates<'s> {
    pub before: Option<&'s State>,
    pub after: Option<&'s State>,
}

impl ActReader<'_> {
    /// Adds the acts of a restore. A restore writes no request, so nothing shows who did it.
    pub(super) fn read_restore(&mut self, index: Index, term: Term, states: RestoreStates<'_>) {
        let next = self.evidence.as_ref().and_then(|evidence| EntryTime::at(&*evidence.log, index.next()).ok()?);
        self.at = Stamp { index, term, time: next.or(self.time) };
        self.effect = Effect::Applied;
        self.leader_since = Some(self.at);
        self.remember_launches(states.before);
        if states.after.is_none()
            && let Some(evidence) = &self.evidence
        {
            self.senders.restored_without_state(index, evidence);
        }
        let mut changes = match (states.before, states.after) {
            (Some(before), Some(after)) => self.all_undone([before, after]),
            (None, Some(after)) => [self.inferred_jobs_undone(after), self.inferred_nodes_undone(after)].concat(),
            _ => Vec::new(),
        };
        let backup = states.after.and_then(|state| state.table_indexes().values().max().copied());
        let undone = changes.iter().filter_map(summary_item).collect();
        self.add(Sender::Unnamed, Action::Cluster(ClusterAction::Restored { backup, undone }));
        if states.before.is_none() {
            changes.insert(0, Action::Cluster(ClusterAction::RestoreUnexplained));
        }
        for action in changes {
            self.add(Sender::Unnamed, action);
        }
        self.inferred.forget_changes();
    }

    /// Returns an action for everything that differs between the states. The ID of an act depends on its position among
    /// the acts on objects of the same name, so a new kind of action must go last.
    fn all_undone(&self, states: [&State; 2]) -> Vec<Action> {
        let mut actions = self.jobs_undone(states);
        // Services and plugins are compared later, and snapshots lack the configuration of autopilot.
        let is_plain = |kind: &&ObjectKind| {
            !matches!(kind, ObjectKind::Service | ObjectKind::CsiPlugin | ObjectKind::AutopilotConfig)
        };
        for &kind in ObjectKind::ALL.iter().filter(is_plain).chain(&[ObjectKind::CsiPlugin]) {
            actions.extend(self.objects_undone(kind, states));
        }
        actions.extend(self.services_undone(states));
        let nodes = states.map(|state| state.nodes().map(|row| (&row.id, (row.indexes.modify, &row.status))).collect());
        for (id, change) in statuses_undone(nodes) {
            actions.push(Action::Node(self.node(id), NodeAction::Restored(change)));
        }
        if self.scope == Scope::Object {
            actions.extend(job_parts_undone(states));
        }
        actions.extend(revived_runs(states));
        actions
    }

    fn jobs_undone(&self, states @ [_, after]: [&State; 2]) -> Vec<Action> {
        let keys: BTreeSet<&JobKey> = states.iter().flat_map(|state| state.jobs()).map(|job| &job.key).collect();
        let mut actions = Vec::new();
        for key in keys {
            let jobs = states.map(|state| state.job(key));
            let indexes = jobs.map(|job| job.map(|job| job.job_modify_index));
            let rows = || jobs.map(|job| self.build_row(&StateRow::Job(job?.clone())));
            if let Some(how) = rollback(indexes).or_else(|| rollback_across_clusters(states, rows)) {
                actions.push(job_undone(key, how, after));
            }
        }
        actions
    }

    /// Compares the jobs where the earlier state is unknown. Only jobs that earlier requests named can be compared.
    fn inferred_jobs_undone(&self, after: &State) -> Vec<Action> {
        let keys: BTreeSet<&JobKey> = self.inferred.jobs.keys().collect();
        let action = |key: &JobKey| {
            let how = match (self.inferred.jobs.get(key)?, after.job(key)) {
                (Prior::Absent, Some(_)) => Rollback::BroughtBack,
                (Prior::Present(_), None) => Rollback::Removed,
                (Prior::Present(Some(inferred)), Some(job)) if inferred.at > job.job_modify_index => {
                    Rollback::RolledBack
                }
                _ => return None,
            };
            Some(job_undone(key, how, after))
        };
        keys.into_iter().filter_map(action).collect()
    }

    /// Returns the nodes that the restore removed, where the earlier state is unknown. That is all that can be known of
    /// a node then, and only if the log has its registration.
    fn inferred_nodes_undone(&self, after: &State) -> Vec<Action> {
        let removed: BTreeSet<&Id> = self.inferred.nodes.keys().filter(|id| after.node(id).is_none()).collect();
        let action = NodeAction::Restored(StatusRollback { how: Rollback::Removed, status: None });
        removed.into_iter().map(|id| Action::Node(self.node(id), action.clone())).collect()
    }

    fn objects_undone(&self, kind: ObjectKind, states: [&State; 2]) -> Vec<Action> {
        let table = kind.table();
        let keys: BTreeSet<&RowKey> = states.iter().flat_map(|state| state.rows(table)).map(|(key, _)| key).collect();
        let mut actions = Vec::new();
        for key in keys {
            let [old, new] = states.map(|state| state.row(table, key));
            let indexes = [old, new].map(|row| row.map(|row| row.indexes.modify));
            let build = |row| self.object_row(&ObjectId { kind, key: key.clone() }, row);
            let rows = || [old, new].map(|row| build(row?));
            let Some(how) = rollback(indexes).or_else(|| rollback_across_clusters(states, rows)) else { continue };
            let row = new.or(old).and_then(build);
            actions.push(Action::Object(ClusterObject::new(kind, key, row.as_ref()), ObjectAction::Restored(how)));
        }
        actions
    }

    /// Compares the services. A service has a row for each allocation that provides it, and it changes if any of those
    /// rows does.
    fn services_undone(&self, states: [&State; 2]) -> Vec<Action> {
        let kind = ObjectKind::Service;
        let [before, after] = states.map(|state| {
            let mut services: BTreeMap<ClusterObject, Vec<(&RowKey, Index)>> = BTreeMap::new();
            for (key, stored) in state.rows(kind.table()) {
                let row = self.object_row(&ObjectId { kind, key: key.clone() }, stored);
                let service = ClusterObject::new(kind, key, row.as_ref());
                services.entry(service).or_default().push((key, stored.indexes.modify));
            }
            services
        });
        let action = |service: &ClusterObject| {
            let how = rollback([before.get(service), after.get(service)])?;
            Some(Action::Object(service.clone(), ObjectAction::Restored(how)))
        };
        before.keys().chain(after.keys()).collect::<BTreeSet<_>>().into_iter().filter_map(action).collect()
    }
}

fn job_undone(key: &JobKey, how: Rollback, after: &State) -> Action {
    let parent = parent_by_name(key);
    let version = if parent.is_none() { after.job(key).map(|job| job.version) } else { None };
    Action::Job(JobTarget { key: key.clone(), parent }, JobAction::Restored { how, version })
}

/// Returns an act for each batch job that had ended, but is unfinished at the same version in the backup.
fn revived_runs([before, after]: [&State; 2]) -> Vec<Action> {
    let is_revived = |job: &Job| {
        let earlier = before.job(&job.key).filter(|earlier| earlier.job_modify_index == job.job_modify_index);
        job.status() != JobStatus::Dead && earlier.is_some_and(|earlier| earlier.status() == JobStatus::Dead)
    };
    let jobs = after.jobs().filter(|job| job.job_type().is_batch() && is_revived(job));
    let keys: BTreeSet<_> = jobs.map(|job| &job.key).collect();
    let targets = keys.into_iter().map(|key| JobTarget { key: key.clone(), parent: parent_by_name(key) });
    targets.map(|target| Action::Job(target, JobAction::Revived)).collect()
}

/// Returns the actions for the allocations, evaluations and deployments that differ between the states.
fn job_parts_undone(states: [&State; 2]) -> Vec<Action> {
    let allocs = states.map(|state| {
        state.allocs().map(|row| ((&row.job_key, &row.id), (row.indexes.modify, &row.client_status))).collect()
    });
    let evals =
        states.map(|state| state.evals().map(|row| ((&row.job, &row.id), (row.indexes.modify, &row.status))).collect());
    let deployments = states
        .map(|state| state.deployments().map(|row| ((&row.job, &row.id), (row.indexes.modify, &row.status))).collect());
    let mut actions = Vec::new();
    for ((job, id), change) in statuses_undone(allocs) {
        actions.push(Action::Alloc(JobPart::of(id, job), AllocAction::Restored(change)));
    }
    for ((job, id), change) in statuses_undone(evals) {
        actions
            .push(Action::Eval(JobPart::of(id, job), EvalAction { restored: Some(change), ..EvalAction::default() }));
    }
    for ((job, id), change) in statuses_undone(deployments) {
        actions.push(Action::Deployment(JobPart::of(id, job), DeploymentAction::Restored(change)));
    }
    actions
}

/// The index of the last change and the status of each row of a table.
type Statuses<'s, K> = BTreeMap<K, (Index, &'s Word)>;

/// Lists the rows that differ between a table before and after a restore.
fn statuses_undone<K: Ord + Copy>([before, after]: [Statuses<'_, K>; 2]) -> Vec<(K, StatusRollback)> {
    let change = |key: &K| {
        let how = rollback([before.get(key), after.get(key)])?;
        Some((*key, StatusRollback { how, status: after.get(key).map(|(_, status)| Word::clone(status)) }))
    };
    before.keys().chain(after.keys()).collect::<BTreeSet<_>>().into_iter().filter_map(change).collect()
}

/// Compares an object before and after a restore, by a value that changes whenever the object does.
fn rollback<T: PartialEq>([before, after]: [Option<T>; 2]) -> Option<Rollback> {
    match (&before, &after) {
        _ if before == after => None,
        (None, _) => Some(Rollback::BroughtBack),
        (_, None) => Some(Rollback::Removed),
        _ => Some(Rollback::RolledBack),
    }
}

/// Finds a rollback that the indexes hide: two clusters can have written different objects under one name and index. It
/// compares only the fields that distinguish writes, because a snapshot and a replay can differ in the defaults of
/// other fields.
fn rollback_across_clusters([before, after]: [&State; 2], rows: impl FnOnce() -> [Option<Row>; 2]) -> Option<Rollback> {
    if before.cluster_id() == after.cluster_id() {
        return None;
    }
    let [Some(old), Some(new)] = rows() else { return None };
    let differs = |field| old.get(field).zip(new.get(field)).is_some_and(|(old, new)| old != new);
    ["SubmitTime", "ModifyTime", "Hash"].into_iter().any(differs).then_some(Rollback::RolledBack)
}

/// Returns the item that the restore's own act lists for an action. That list leaves out what merely follows from a job
/// or a node, such as children, allocations, services and plugins, because they would crowd out the rest.
fn summary_item(action: &Action) -> Option<Undone> {
    match action {
        Action::Job(JobTarget { key, parent: None }, JobAction::Restored { how, .. }) => {
            Some(Undone { what: UndoneItem::Job(key.clone()), how: *how })
        }
        Action::Node(node, NodeAction::Restored(change)) => {
            Some(Undone { what: UndoneItem::Node(node.clone()), how: change.how })
        }
        Action::Object(object, ObjectAction::Restored(how))
            if !matches!(object.kind, ObjectKind::Service | ObjectKind::CsiPlugin) =>
        {
            Some(Undone { what: UndoneItem::Object(object.clone()), how: *how })
        }
        _ => None,
    }
}
