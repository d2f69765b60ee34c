//! Writing. Each `put` replaces or deletes a row, keeps the indexes right and notes the old row in the journal.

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

    fn drop_empty(&mut self, key: &JobKey) {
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
                self.drop_empty(&old);
            }
            if let Some(new) = after.as_ref().and_then(|job| job.parent()) {
                self.slot_mut(&new).children.insert(key.clone());
            }
        }
        for (job, exists) in [(&before, false), (&after, true)] {
            if let Some(job) = job.as_ref().filter(|job| job.dispatch_token != Digest::default()) {
                link(&mut self.jobs_of_tokens, &job.dispatch_token, key, exists);
            }
        }
        if after.is_none() {
            self.rescheduling.unlimited.remove(key);
            self.drop_empty(key);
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
            self.drop_empty(key);
        }
        self.journal.push(RowChange::Summary { key: key.clone(), before });
    }

    pub(in crate::fsm) fn put_eval(&mut self, id: &Id, row: Option<Arc<Eval>>) {
        let before = replace(&mut self.evals, id, row.clone());
        for (row, exists) in [(&before, false), (&row, true)] {
            if let Some(row) = row.as_ref().filter(|row| row.status == "blocked") {
                link(&mut self.blocked, &fold(&row.job), id, exists);
            }
        }
        let jobs = [&before, &row].map(|row| row.as_ref().map(|row| (&row.job, !row.is_terminal())));
        self.refer(|slot| &mut slot.evals, id, jobs);
        self.journal.push(RowChange::Eval { id: id.clone(), before });
    }

    pub(in crate::fsm) fn put_alloc(&mut self, id: &Id, row: Option<Arc<Alloc>>) {
        let before = replace(&mut self.allocs, id, row.clone());
        if row.is_none() {
            self.rescheduling.allocs.remove(id);
        }
        let jobs = [&before, &row].map(|row| row.as_ref().map(|row| (&row.job_key, !row.is_terminal())));
        self.refer(|slot| &mut slot.allocs, id, jobs);
        self.journal.push(RowChange::Alloc { id: id.clone(), before });
    }

    pub(in crate::fsm) fn put_deployment(&mut self, id: &Id, row: Option<Arc<Deployment>>) {
        let before = replace(&mut self.deployments, id, row.clone());
        let jobs = [&before, &row].map(|row| row.as_ref().map(|row| (&row.job, !row.is_terminal())));
        self.refer(|slot| &mut slot.deployments, id, jobs);
        self.journal.push(RowChange::Deployment { id: id.clone(), before });
    }

    /// Notes in the slots of jobs that a row refers to them: before and after a write, its job and whether it is live.
    fn refer(
        &mut self,
        rows: fn(&mut JobSlot) -> &mut Referrers,
        id: &Id,
        [before, after]: [Option<(&JobKey, bool)>; 2],
    ) {
        // Nearly every write.
        if before == after {
            return;
        }
        if let Some((job, live)) = before {
            let rows = rows(self.slot_mut(job));
            rows.ids.remove(id);
            rows.live -= usize::from(live);
        }
        if let Some((job, live)) = after {
            let rows = rows(self.slot_mut(job));
            rows.ids.insert(id.clone());
            rows.live += usize::from(live);
        }
        if let Some((job, _)) = before {
            self.drop_empty(job);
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
        for (row, exists) in [(&before, false), (&after, true)] {
            match row.as_ref().map(|row| &row.detail) {
                Some(Detail::Service(service)) => link(&mut self.services_of_allocs, &service.alloc_id, key, exists),
                Some(Detail::ScalingPolicy(policy)) => link(&mut self.policies_of_jobs, &policy.job, key, exists),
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

    /// A point in the journal that [`State::undo_to`] can go back to.
    pub(in crate::fsm) fn mark(&self) -> (usize, usize) {
        (self.journal.len(), self.moves.len())
    }

    pub(in crate::fsm) fn undo_to(&mut self, (mark, moves): (usize, usize)) {
        self.moves.truncate(moves);
        let undone = self.journal.split_off(mark);
        for change in undone.into_iter().rev() {
            self.restore(change);
        }
        self.journal.truncate(mark);
    }

    /// A copy in which the latest `changes` are undone.
    pub(in crate::fsm) fn before(&self, changes: &[RowChange]) -> State {
        let mut state = State { journal: changes.to_vec(), ..self.clone() };
        state.undo_to((0, 0));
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

    /// What was written since the last call.
    pub(in crate::fsm) fn take_journal(&mut self) -> (Vec<RowChange>, Vec<CountMove>) {
        // The journal keeps its capacity, so that it need not grow again for each entry.
        (self.journal.drain(..).collect::<Vec<_>>(), std::mem::take(&mut self.moves))
    }
}

/// Adds a key to those of `of`, which are sorted and few, or removes it.
fn link<K: Clone + Eq + Hash, V: Clone + Ord>(index: &mut Map<K, Vec<V>>, of: &K, key: &V, exists: bool) {
    let keys = index.entry(of.clone()).or_default();
    match keys.binary_search(key) {
        Ok(at) if !exists => drop(keys.remove(at)),
        Err(at) if exists => keys.insert(at, key.clone()),
        _ => {}
    }
    if keys.is_empty() {
        index.remove(of);
    }
}

fn replace<K: Clone + Eq + Hash, V>(map: &mut Map<K, V>, key: &K, row: Option<V>) -> Option<V> {
    match row {
        Some(row) => map.insert(key.clone(), row),
        None => map.remove(key),
    }
}
