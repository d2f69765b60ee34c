//! Changes the rows of the state, and undoes changes.
//!
//! Each `put_` function replaces a row, or deletes it if given `None`. It also updates the maps that find rows by other
//! keys, and notes the old row in the journal.

use std::borrow::Cow;
use std::hash::Hash;
use std::sync::Arc;

use super::{JobSlot, Map, Referrers, State, fold};
use crate::entry::content::Digest;
use crate::fsm::id::Id;
use crate::fsm::outcome::{CountMove, RowChange};
use crate::fsm::row::{Alloc, Deployment, Eval, Job, Node, Summary};
use crate::fsm::table::{Detail, RowKey, TableName, TableRow};
use crate::types::{Index, JobKey};

/// A point in the journal to which [`State::undo_to`] can go back.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::fsm) struct JournalMark {
    changes: usize,
    moves: usize,
}

/// A reference from an evaluation, an allocation or a deployment to its job.
#[derive(Clone, Copy, PartialEq, Eq)]
struct JobReference<'r> {
    job: &'r JobKey,
    /// True if the referring row is not terminal.
    is_live: bool,
}

impl State {
    fn slot_mut(&mut self, key: &JobKey) -> &mut JobSlot {
        self.jobs.entry(key.clone()).or_insert_with(|| {
            if let Some(names) = self.names.get_mut() {
                names.insert((fold(key), key.clone()));
            }
            self.last_namespace = Some(key.namespace.clone());
            Box::default()
        })
    }

    fn remove_slot_if_empty(&mut self, key: &JobKey) {
        if self.jobs.get(key).is_some_and(|slot| slot.is_empty()) {
            self.jobs.remove(key);
            if let Some(names) = self.names.get_mut() {
                names.remove(&(fold(key), key.clone()));
            }
        }
    }

    /// Forgets the changes so far, and keeps the journal's memory for the next ones.
    pub(in crate::fsm) fn clear_journal(&mut self) {
        self.journal.clear();
        self.moves.clear();
    }

    pub(in crate::fsm) fn put_job(&mut self, key: &JobKey, row: Option<Arc<Job>>) {
        let after = row.clone();
        let before = std::mem::replace(&mut self.slot_mut(key).job, row);
        let parent_id = |job: &Option<Arc<Job>>| job.as_ref().map(|job| job.parent_id.clone());
        if parent_id(&before) != parent_id(&after) {
            if let Some(old) = before.as_ref().and_then(|job| job.parent()) {
                self.slot_mut(&old).children.remove(key);
                self.remove_slot_if_empty(&old);
            }
            if let Some(new) = after.as_ref().and_then(|job| job.parent()) {
                self.slot_mut(&new).children.insert(key.clone());
            }
        }
        for (job, is_member) in [(&before, false), (&after, true)] {
            if let Some(job) = job.as_ref().filter(|job| job.dispatch_token != Digest::default()) {
                set_member(&mut self.jobs_of_tokens, &job.dispatch_token, key, is_member);
            }
        }
        if after.is_none() {
            self.rescheduling.unlimited.remove(key);
            self.remove_slot_if_empty(key);
        }
        self.journal.push(RowChange::Job { key: key.clone(), before });
    }

    pub(in crate::fsm) fn put_version(&mut self, folded: &JobKey, version: u64, row: Option<Arc<Job>>) {
        let rows = self.versions.entry(folded.clone()).or_default();
        let before = match (rows.binary_search_by_key(&version, |row| row.version), row) {
            (Ok(at), Some(row)) => Some(std::mem::replace(&mut rows[at], row)),
            (Ok(at), None) => Some(rows.remove(at)),
            (Err(at), Some(row)) => {
                rows.insert(at, row);
                None
            }
            (Err(_), None) => None,
        };
        if rows.is_empty() {
            self.versions.remove(folded);
        }
        self.journal.push(RowChange::Version { key: folded.clone(), version, before });
    }

    pub(in crate::fsm) fn put_summary(&mut self, key: &JobKey, row: Option<Arc<Summary>>) {
        let is_gone = row.is_none();
        let before = std::mem::replace(&mut self.slot_mut(key).summary, row);
        if is_gone {
            self.remove_slot_if_empty(key);
        }
        self.journal.push(RowChange::Summary { key: key.clone(), before });
    }

    pub(in crate::fsm) fn put_eval(&mut self, id: &Id, row: Option<Arc<Eval>>) {
        let before = replace(&mut self.evals, id, row.clone());
        for (row, is_member) in [(&before, false), (&row, true)] {
            if let Some(row) = row.as_ref().filter(|row| row.status == "blocked") {
                set_member(&mut self.blocked, &fold(&row.job), id, is_member);
            }
        }
        let [old, new] = [&before, &row]
            .map(|row| row.as_ref().map(|row| JobReference { job: &row.job, is_live: !row.is_terminal() }));
        self.update_referrers(|slot| &mut slot.evals, id, old, new);
        self.journal.push(RowChange::Eval { id: id.clone(), before });
    }

    pub(in crate::fsm) fn put_alloc(&mut self, id: &Id, row: Option<Arc<Alloc>>) {
        let before = replace(&mut self.allocs, id, row.clone());
        if row.is_none() {
            self.rescheduling.allocs.remove(id);
        }
        let [old, new] = [&before, &row]
            .map(|row| row.as_ref().map(|row| JobReference { job: &row.job_key, is_live: !row.is_terminal() }));
        self.update_referrers(|slot| &mut slot.allocs, id, old, new);
        self.journal.push(RowChange::Alloc { id: id.clone(), before });
    }

    pub(in crate::fsm) fn put_deployment(&mut self, id: &Id, row: Option<Arc<Deployment>>) {
        let before = replace(&mut self.deployments, id, row.clone());
        let [old, new] = [&before, &row]
            .map(|row| row.as_ref().map(|row| JobReference { job: &row.job, is_live: !row.is_terminal() }));
        self.update_referrers(|slot| &mut slot.deployments, id, old, new);
        self.journal.push(RowChange::Deployment { id: id.clone(), before });
    }

    /// Replaces a row's `old` reference to a job with its `new` one. `referrers_in` selects the row's table in a slot.
    fn update_referrers(
        &mut self,
        referrers_in: fn(&mut JobSlot) -> &mut Referrers,
        id: &Id,
        old: Option<JobReference<'_>>,
        new: Option<JobReference<'_>>,
    ) {
        // Nearly every write leaves the reference as it is.
        if old == new {
            return;
        }
        if let Some(old) = old {
            let referrers = referrers_in(self.slot_mut(old.job));
            referrers.ids.remove(id);
            referrers.live -= usize::from(old.is_live);
        }
        if let Some(new) = new {
            let referrers = referrers_in(self.slot_mut(new.job));
            referrers.ids.insert(id.clone());
            referrers.live += usize::from(new.is_live);
        }
        if let Some(old) = old {
            self.remove_slot_if_empty(old.job);
        }
    }

    pub(in crate::fsm) fn put_node(&mut self, id: &Id, row: Option<Arc<Node>>) {
        let before = replace(&mut self.nodes, id, row);
        self.journal.push(RowChange::Node { id: id.clone(), before });
    }

    pub(in crate::fsm) fn put_row(&mut self, table: TableName, key: &RowKey, row: Option<Arc<TableRow>>) {
        let after = row.clone();
        let rows = self.rows.entry(table).or_default();
        let before = match row {
            Some(row) => rows.insert(key.clone(), row),
            None => rows.remove(key),
        };
        for (row, is_member) in [(&before, false), (&after, true)] {
            match row.as_ref().map(|row| &row.detail) {
                Some(Detail::Service(service)) => {
                    set_member(&mut self.services_of_allocs, &service.alloc_id, key, is_member);
                }
                Some(Detail::ScalingPolicy(policy)) => {
                    set_member(&mut self.policies_of_jobs, &policy.job, key, is_member);
                }
                _ => {}
            }
        }
        self.journal.push(RowChange::Row { table, key: key.clone(), before });
    }

    pub(in crate::fsm) fn put_table_index(&mut self, table: Cow<'static, str>, index: Option<Index>) {
        let before = replace(&mut self.table_indexes, &table, index);
        if before != index {
            self.journal.push(RowChange::TableIndex { table, before });
        }
    }

    pub(in crate::fsm) fn mark(&self) -> JournalMark {
        JournalMark { changes: self.journal.len(), moves: self.moves.len() }
    }

    pub(in crate::fsm) fn undo_to(&mut self, mark: JournalMark) {
        self.moves.truncate(mark.moves);
        let undone = self.journal.split_off(mark.changes);
        for change in undone.into_iter().rev() {
            self.restore(change);
        }
        // Restoring the old rows has added those writes to the journal too.
        self.journal.truncate(mark.changes);
    }

    /// Returns a copy of the state in which `changes`, which must be the latest ones, are undone.
    pub(in crate::fsm) fn before(&self, changes: &[RowChange]) -> State {
        let mut state = State { journal: changes.to_vec(), ..self.clone() };
        state.undo_to(JournalMark::default());
        state
    }

    fn restore(&mut self, change: RowChange) {
        match change {
            RowChange::Job { key, before } => self.put_job(&key, before),
            RowChange::Version { key, version, before } => self.put_version(&key, version, before),
            RowChange::Summary { key, before } => self.put_summary(&key, before),
            RowChange::Eval { id, before } => self.put_eval(&id, before),
            RowChange::Alloc { id, before } => self.put_alloc(&id, before),
            RowChange::Deployment { id, before } => self.put_deployment(&id, before),
            RowChange::Node { id, before } => self.put_node(&id, before),
            RowChange::Row { table, key, before } => self.put_row(table, &key, before),
            RowChange::TableIndex { table, before } => self.put_table_index(table, before),
        }
    }

    /// Returns and forgets what was written since the last call.
    pub(in crate::fsm) fn take_journal(&mut self) -> (Vec<RowChange>, Vec<CountMove>) {
        // The journal keeps its capacity, so that it need not grow again for each entry.
        (self.journal.drain(..).collect::<Vec<_>>(), std::mem::take(&mut self.moves))
    }
}

/// Adds `member` to the list under `key`, or removes it if `is_member` is false. Each list is short, sorted and never
/// empty.
fn set_member<K: Clone + Eq + Hash, V: Clone + Ord>(lists: &mut Map<K, Vec<V>>, key: &K, member: &V, is_member: bool) {
    let members = lists.entry(key.clone()).or_default();
    match members.binary_search(member) {
        Ok(at) if !is_member => {
            members.remove(at);
        }
        Err(at) if is_member => members.insert(at, member.clone()),
        _ => {}
    }
    if members.is_empty() {
        lists.remove(key);
    }
}

/// Inserts or removes a row, and returns the old one.
fn replace<K: Clone + Eq + Hash, V>(map: &mut Map<K, V>, key: &K, row: Option<V>) -> Option<V> {
    match row {
        Some(row) => map.insert(key.clone(), row),
        None => map.remove(key),
    }
}
