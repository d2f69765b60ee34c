//! This module holds the state: the tables, their indexes, and the journal that records every write.
//!
//! Rows are immutable values behind `Arc`. A write replaces a row and records the old row in the journal. The journal
//! is used to undo refused transactions, and to tell subscribers what an entry changed.
//!
//! `write` has the functions that change rows. `differences` and `mismatch` compare two states, and `rescheduling`
//! keeps the facts about rescheduling that lie outside the journal. `references` finds out which tables of partial
//! evidence were filtered.

mod differences;
mod mismatch;
mod references;
mod rescheduling;
mod write;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::{Arc, OnceLock};

use foldhash::fast::RandomState;

use super::doubt::DoubtfulEntry;
use super::id::Id;
use super::job_copies::JobCopies;
use super::outcome::{CountMove, RowChange};
use super::row::{Alloc, Deployment, Eval, Indexes, Job, Node, Scaling, Summary};
use super::table::{RowKey, TableName, TableRow, global};
use super::versions::VersionPruning;
use crate::entry::content::Digest;
use crate::evidence::coverage::StateCoverage;
use crate::types::{Index, JobKey};

pub use differences::differences;
#[doc(hidden)]
pub use mismatch::StateMismatch;

type Map<K, V> = HashMap<K, V, RandomState>;
type Set<K> = HashSet<K, RandomState>;

/// Everything that the state has under one job name: the job, its summary, and the rows that refer to it. A slot can
/// exist without its job.
#[derive(Clone, Debug, Default)]
pub(super) struct JobSlot {
    job: Option<Arc<Job>>,
    summary: Option<Arc<Summary>>,
    pub(super) allocs: Referrers,
    pub(super) evals: Referrers,
    pub(super) deployments: Referrers,
    /// The jobs in the same namespace whose ParentID is this one.
    children: Set<JobKey>,
}

impl JobSlot {
    fn is_empty(&self) -> bool {
        self.job.is_none()
            && self.summary.is_none()
            && self.children.is_empty()
            && [&self.allocs, &self.evals, &self.deployments].iter().all(|rows| rows.ids.is_empty())
    }
}

/// The rows of one table that refer to a job.
#[derive(Clone, Debug, Default)]
pub(super) struct Referrers {
    pub(super) ids: Set<Id>,
    /// The number of these rows that are not terminal.
    pub(super) live: usize,
}

/// The state of a server after an entry. Iterators over a `Map` have no order.
///
/// A "folded" job name has the ID in lower case: Nomad's indexes of versions and evaluations ignore case, so the
/// versions of jobs `A` and `a` share one table (docs/nomad/fsm.md 2.0).
#[derive(Clone, Debug, Default)]
pub struct State {
    /// The slots are boxed, because a hash table moves its items when it grows, and about half of it is empty.
    jobs: Map<JobKey, Box<JobSlot>>,
    /// The folded name and the real name of each slot. The first lookup by prefix builds the set, because few rules
    /// need it.
    names: OnceLock<BTreeSet<(JobKey, JobKey)>>,
    /// The namespace of the newest slot.
    last_namespace: Option<Arc<str>>,
    /// The versions of each job by its folded name, sorted by their numbers.
    versions: Map<JobKey, Vec<Arc<Job>>>,
    evals: Map<Id, Arc<Eval>>,
    /// The IDs of each job's blocked evaluations, by the job's folded name.
    blocked: Map<JobKey, Vec<Id>>,
    allocs: Map<Id, Arc<Alloc>>,
    deployments: Map<Id, Arc<Deployment>>,
    nodes: Map<Id, Arc<Node>>,
    rows: BTreeMap<TableName, BTreeMap<RowKey, Arc<TableRow>>>,
    services_of_allocs: Map<Id, Vec<RowKey>>,
    policies_of_jobs: Map<JobKey, Vec<RowKey>>,
    /// The jobs that were dispatched with each idempotency token.
    pub(super) jobs_of_tokens: Map<Digest, Vec<JobKey>>,
    #[doc(hidden)]
    pub job_copies: JobCopies,
    /// The nodes that last registered with `GCVolumesOnNodeGC`. The set is outside the journal, so a deleted node stays
    /// in it, in case its deletion is undone.
    pub(super) nodes_with_volume_gc: Set<Id>,
    rescheduling: rescheduling::Rescheduling,
    pub(super) pruning: VersionPruning,
    /// For each entry of the last `eval delete` with a filter, how many fewer evaluations it deleted than the leader
    /// had counted. It is outside the journal, and decides only doubts.
    pub(super) evals_left_by_page: BTreeMap<Index, i64>,
    /// True if the server may have claims on sticky volumes from before the snapshot.
    pub(super) may_lack_claims: bool,
    /// Whether the log may come from Nomad Enterprise. It is `None` until an entry depends on that, or shows it.
    pub(super) may_be_enterprise: Option<bool>,
    /// The entries so far whose effect the replay could not decide, in order.
    pub(crate) doubts: Vec<DoubtfulEntry>,
    /// The last entry that could not be decoded, with the place of the mistake if the log is in JSON.
    pub(crate) explained_error: Option<(Index, String)>,
    table_indexes: Map<Cow<'static, str>, Index>,
    /// What partial evidence holds of each table. It is `None` if every table is whole.
    coverage: Option<Arc<StateCoverage>>,
    journal: Vec<RowChange>,
    pub(super) moves: Vec<CountMove>,
}

/// Returns a job's name with the ID in lower case. It shares the text with `key` if that has no upper case.
pub fn fold(key: &JobKey) -> JobKey {
    // Without an early exit, the compiler tests many bytes at once.
    let is_lower_ascii = key.id.bytes().fold(true, |all, byte| all & byte.is_ascii() & !byte.is_ascii_uppercase());
    if !is_lower_ascii && key.id.chars().any(char::is_uppercase) {
        JobKey::new(key.namespace.clone(), key.id.to_lowercase())
    } else {
        key.clone()
    }
}

/// The rows that refer to one job. Its iterators borrow only the state, and not the job's key.
#[doc(hidden)]
#[derive(Clone, Copy)]
pub struct JobRows<'s> {
    state: &'s State,
    slot: Option<&'s JobSlot>,
}

impl<'s> JobRows<'s> {
    /// Returns the evaluations that are pending or blocked. That takes no time if all have ended.
    pub fn unfinished_evals(self) -> impl Iterator<Item = &'s Arc<Eval>> {
        let unfinished = self.slot.map_or(0, |slot| slot.evals.live);
        self.evals_of().filter(|eval| !eval.is_terminal()).take(unfinished)
    }

    pub fn children(self) -> impl Iterator<Item = &'s Arc<Job>> {
        let keys = self.slot.map(|slot| slot.children.iter()).unwrap_or_default();
        keys.filter_map(|key| self.state.job(key))
    }
}

/// Declares the lookups for each table whose rows have IDs: of one row, of all rows, and of the rows that refer to a
/// job.
macro_rules! rows_with_ids {
    ($($by_id:ident $all:ident $($of_job:ident)?: $Row:ty,)*) => {
        impl State {$(
            pub fn $by_id(&self, id: &Id) -> Option<&Arc<$Row>> {
                self.$all.get(id)
            }

            pub fn $all(&self) -> impl Iterator<Item = &Arc<$Row>> {
                self.$all.values()
            }

            $(pub fn $of_job(&self, key: &JobKey) -> impl Iterator<Item = &Arc<$Row>> {
                self.rows_of_job(key).$of_job()
            })?
        )*}

        impl<'s> JobRows<'s> {$($(
            pub fn $of_job(self) -> impl Iterator<Item = &'s Arc<$Row>> {
                // Flattening the `Option` would compile several copies of each caller's loop.
                let ids = self.slot.map(|slot| slot.$all.ids.iter()).unwrap_or_default();
                ids.filter_map(|id| self.state.$all.get(id))
            }
        )?)*}
    };
}

rows_with_ids! {
    eval evals evals_of: Eval,
    alloc allocs allocs_of: Alloc,
    deployment deployments deployments_of: Deployment,
    node nodes: Node,
}

impl State {
    /// Returns the state before the first entry. It has the namespace `default` and, with `node_pools` (since 1.6), the
    /// pools `default` and `all`.
    pub fn new(node_pools: bool) -> Self {
        let mut state = State::default();
        state.add_built_ins(node_pools);
        state
    }

    pub(super) fn add_built_ins(&mut self, node_pools: bool) {
        if node_pools {
            self.add_built_in(TableName::NodePools, "node_pools", "default");
            self.add_built_in(TableName::NodePools, "node_pools", "all");
        }
        self.add_built_in(TableName::Namespaces, "namespaces", "default");
    }

    /// Adds a row and its table's index, both with the index 1, unless they exist.
    fn add_built_in(&mut self, table: TableName, table_index: &'static str, name: &str) {
        let row = TableRow { indexes: Indexes { create: Index(1), modify: Index(1) }, ..TableRow::default() };
        self.rows.entry(table).or_default().entry(global(name)).or_insert(Arc::new(row));
        self.table_indexes.entry(table_index.into()).or_insert(Index(1));
    }

    /// Returns the key of a job. It shares its text with the state's key if there is one, so that the two compare fast.
    pub(super) fn job_key(&self, namespace: &str, id: &str) -> JobKey {
        // Keys that share the text of their namespace take less memory, and compare faster.
        let namespace = match self.last_namespace.as_ref() {
            Some(last) if **last == *namespace => last.clone(),
            _ => namespace.into(),
        };
        let key = JobKey::new(namespace, id);
        self.jobs.get_key_value(&key).map_or(key, |(stored, _)| stored.clone())
    }

    pub fn job(&self, key: &JobKey) -> Option<&Arc<Job>> {
        self.jobs.get(key)?.job.as_ref()
    }

    pub fn jobs(&self) -> impl Iterator<Item = &Arc<Job>> {
        self.jobs.values().filter_map(|slot| slot.job.as_ref())
    }

    pub fn summary(&self, key: &JobKey) -> Option<&Arc<Summary>> {
        self.jobs.get(key)?.summary.as_ref()
    }

    pub fn summaries(&self) -> impl Iterator<Item = (&JobKey, &Arc<Summary>)> {
        self.jobs.iter().filter_map(|(key, slot)| Some((key, slot.summary.as_ref()?)))
    }

    /// Returns the existing jobs in the same namespace whose ParentID is this job.
    pub fn children(&self, parent: &JobKey) -> impl Iterator<Item = &Arc<Job>> {
        self.rows_of_job(parent).children()
    }

    #[doc(hidden)]
    pub fn rows_of_job(&self, key: &JobKey) -> JobRows<'_> {
        JobRows { state: self, slot: self.jobs.get(key).map(|slot| &**slot) }
    }

    /// Returns the versions under a folded name, sorted by their numbers.
    pub fn versions(&self, folded: &JobKey) -> &[Arc<Job>] {
        self.versions.get(folded).map(Vec::as_slice).unwrap_or_default()
    }

    pub fn version(&self, folded: &JobKey, version: u64) -> Option<&Arc<Job>> {
        self.versions(folded).iter().find(|row| row.version == version)
    }

    /// Returns the versions of all jobs, each with its folded name.
    pub fn all_versions(&self) -> impl Iterator<Item = (&JobKey, &Arc<Job>)> {
        self.versions.iter().flat_map(|(key, rows)| rows.iter().map(move |job| (key, job)))
    }

    /// Returns the sorted IDs of the blocked evaluations under a folded name.
    pub(crate) fn blocked_evals(&self, folded: &JobKey) -> Vec<Id> {
        self.blocked.get(folded).into_iter().flatten().cloned().collect()
    }

    /// Returns what a state from a print or a debug bundle holds of each table, or `None` if every table is whole.
    #[doc(hidden)]
    pub fn coverage(&self) -> Option<&StateCoverage> {
        self.coverage.as_deref()
    }

    pub fn table_indexes(&self) -> &Map<Cow<'static, str>, Index> {
        &self.table_indexes
    }

    pub(crate) fn pause_eval_broker(&self) -> bool {
        let row = self.row(TableName::SchedulerConfig, &global(""));
        row.and_then(|row| row.pause_eval_broker()) == Some(&true)
    }

    /// Returns the ID that the cluster gave itself, which never changes.
    pub fn cluster_id(&self) -> Option<&Arc<str>> {
        self.row(TableName::ClusterMetadata, &global(""))?.cluster()
    }

    pub fn row(&self, table: TableName, key: &RowKey) -> Option<&Arc<TableRow>> {
        self.rows.get(&table)?.get(key)
    }

    /// Returns the rows of a table, sorted by key.
    pub fn rows(&self, table: TableName) -> impl Iterator<Item = (&RowKey, &Arc<TableRow>)> {
        self.rows.get(&table).map(BTreeMap::iter).unwrap_or_default()
    }

    /// Returns the keys of the allocation's service registrations.
    pub fn services_of(&self, alloc: &Id) -> impl Iterator<Item = &RowKey> {
        self.services_of_allocs.get(alloc).into_iter().flatten()
    }

    pub(crate) fn policies_of(&self, job: &JobKey) -> impl Iterator<Item = &Arc<Scaling>> {
        let keys = self.policies_of_jobs.get(job).into_iter().flatten();
        keys.filter_map(|key| self.row(TableName::ScalingPolicies, key)?.scaling_policy())
    }

    pub(super) fn slot(&self, key: &JobKey) -> Option<&JobSlot> {
        self.jobs.get(key).map(Box::as_ref)
    }

    /// Returns the job names whose ID begins with that of `key`, ignoring case, as Nomad's `job_prefix` index does.
    pub(super) fn names_by_prefix(&self, key: &JobKey) -> impl Iterator<Item = &JobKey> {
        let prefix = fold(key);
        let names = self.names.get_or_init(|| self.jobs.keys().map(|key| (fold(key), key.clone())).collect());
        names
            .range((prefix.clone(), global(""))..)
            .take_while(move |(folded, _)| folded.namespace == prefix.namespace && folded.id.starts_with(&*prefix.id))
            .map(|(_, name)| name)
    }
}
