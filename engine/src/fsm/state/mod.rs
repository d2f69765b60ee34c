//! This module holds the state: the tables, their indexes, and the journal that records every write.
//!
//! Rows are immutable values behind `Arc`. A write replaces a row and records the old row in the journal. The journal
//! is used to undo refused transactions, and to tell subscribers what an entry changed.
//!
//! `write` has the functions that change rows. `differences` and `mismatch` compare two states, and `rescheduling`
//! keeps the facts about rescheduling that lie outside the journal. `references` finds the tables of a print that were
//! filtered.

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

/// What the state has under one job name, even if there is no such job: also the rows that refer to it.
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
    /// How many of them are not terminal.
    pub(super) live: usize,
}

/// The state of a server after an entry. Iterators over a `Map` have no order.
///
/// A "folded" job name has the ID in lower case: Nomad's indexes of versions and evaluations ignore case, so the
/// versions of jobs `A` and `a` share one table (docs/nomad/fsm.md 2.0).
#[derive(Clone, Debug, Default)]
pub struct State {
    /// Boxed, since a table moves what it holds when it grows, and half of it is empty.
    jobs: Map<JobKey, Box<JobSlot>>,
    /// The name of each slot, after its folded name. The first look-up by prefix builds it, as few rules need one.
    names: OnceLock<BTreeSet<(JobKey, JobKey)>>,
    /// The namespace of the newest slot.
    last_namespace: Option<Arc<str>>,
    /// By folded name; the versions of each are sorted by number.
    versions: Map<JobKey, Vec<Arc<Job>>>,
    evals: Map<Id, Arc<Eval>>,
    /// By folded name.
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
    /// The nodes that last registered with `GCVolumesOnNodeGC`. It is outside the journal, so a deleted node stays: its
    /// deletion can be undone.
    pub(super) nodes_with_volume_gc: Set<Id>,
    rescheduling: rescheduling::Rescheduling,
    pub(super) pruning: VersionPruning,
    /// For each entry of the last `eval delete` with a filter, how many fewer evaluations it deleted than the leader
    /// had counted. It is outside the journal, and decides only doubts.
    pub(super) evals_left_by_page: BTreeMap<Index, i64>,
    /// True if the server may have claims on sticky volumes from before the snapshot.
    pub(super) may_lack_claims: bool,
    /// It is `None` until an entry depends on Nomad's edition, or shows it.
    pub(super) may_be_enterprise: Option<bool>,
    /// The entries so far whose effect the replay could not decide, in order.
    pub(crate) doubts: Vec<DoubtfulEntry>,
    /// The last entry that could not be decoded, with the place of the mistake if the log is in JSON.
    pub(crate) explained_error: Option<(Index, String)>,
    table_indexes: Map<Cow<'static, str>, Index>,
    /// `None` if every table is whole.
    coverage: Option<Arc<StateCoverage>>,
    journal: Vec<RowChange>,
    pub(super) moves: Vec<CountMove>,
}

/// The folded name; it shares the text if that is lower case already.
pub fn fold(key: &JobKey) -> JobKey {
    // Without an early exit, the compiler tests many bytes at once.
    let is_plain = key.id.bytes().fold(true, |is_plain, byte| is_plain & byte.is_ascii() & !byte.is_ascii_uppercase());
    if !is_plain && key.id.chars().any(char::is_uppercase) {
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
        self.evals_of().filter(|eval| !eval.is_terminal()).take(self.slot.map_or(0, |slot| slot.evals.live))
    }

    pub fn children(self) -> impl Iterator<Item = &'s Arc<Job>> {
        let keys = self.slot.map(|slot| slot.children.iter()).unwrap_or_default();
        keys.filter_map(|key| self.state.job(key))
    }
}

/// The look-ups of a table whose rows have IDs: one row, all rows, and those that refer to a job.
macro_rules! rows_with_ids {
    ($($one:ident $all:ident $($of_job:ident)?: $Row:ty,)*) => {
        impl State {$(
            pub fn $one(&self, id: &Id) -> Option<&Arc<$Row>> {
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
    /// The state before the first entry: a namespace `default` and, since 1.6, the node pools `default` and `all`.
    pub fn new(node_pools: bool) -> Self {
        let mut state = State::default();
        state.add_built_ins(node_pools);
        state
    }

    pub(super) fn add_built_ins(&mut self, node_pools: bool) {
        let pools = [(TableName::NodePools, "node_pools", "default"), (TableName::NodePools, "node_pools", "all")];
        let pools = pools.into_iter().filter(|_| node_pools);
        for (table, index, name) in pools.chain([(TableName::Namespaces, "namespaces", "default")]) {
            let row = TableRow { indexes: Indexes { create: Index(1), modify: Index(1) }, ..TableRow::default() };
            self.rows.entry(table).or_default().entry(global(name)).or_insert(Arc::new(row));
            self.table_indexes.entry(index.into()).or_insert(Index(1));
        }
    }

    /// The name of a job, in the texts that the state has of it already: those are seen to be equal at once.
    pub(super) fn job_key(&self, namespace: &str, id: &str) -> JobKey {
        // Keys that share the text of their namespace take less memory, and compare faster.
        let namespace = match self.last_namespace.as_ref() {
            Some(last) if **last == *namespace => last.clone(),
            _ => namespace.into(),
        };
        let key = JobKey::new(namespace, id);
        self.jobs.get_key_value(&key).map_or(key, |(known, _)| known.clone())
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

    /// The existing jobs in the same namespace whose ParentID is this job.
    pub fn children(&self, parent: &JobKey) -> impl Iterator<Item = &Arc<Job>> {
        self.rows_of_job(parent).children()
    }

    #[doc(hidden)]
    pub fn rows_of_job(&self, key: &JobKey) -> JobRows<'_> {
        JobRows { state: self, slot: self.jobs.get(key).map(|slot| &**slot) }
    }

    /// Sorted by version number.
    pub fn versions(&self, folded: &JobKey) -> &[Arc<Job>] {
        self.versions.get(folded).map(Vec::as_slice).unwrap_or_default()
    }

    pub fn version(&self, folded: &JobKey, version: u64) -> Option<&Arc<Job>> {
        self.versions(folded).iter().find(|row| row.version == version)
    }

    /// With the folded name of each.
    pub fn all_versions(&self) -> impl Iterator<Item = (&JobKey, &Arc<Job>)> {
        self.versions.iter().flat_map(|(key, rows)| rows.iter().map(move |job| (key, job)))
    }

    /// Sorted.
    pub(crate) fn blocked_evals(&self, folded: &JobKey) -> Vec<Id> {
        self.blocked.get(folded).into_iter().flatten().cloned().collect()
    }

    /// What a state from a print or a debug bundle holds of each table. It is `None` if every table is whole.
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

    /// The ID that the cluster gave itself, which it keeps for life.
    pub fn cluster_id(&self) -> Option<&Arc<str>> {
        self.row(TableName::ClusterMetadata, &global(""))?.cluster()
    }

    pub fn row(&self, table: TableName, key: &RowKey) -> Option<&Arc<TableRow>> {
        self.rows.get(&table)?.get(key)
    }

    /// Sorted by key.
    pub fn rows(&self, table: TableName) -> impl Iterator<Item = (&RowKey, &Arc<TableRow>)> {
        self.rows.get(&table).map(BTreeMap::iter).unwrap_or_default()
    }

    /// The keys of the allocation's service registrations.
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

    /// The names whose ID begins with that of `key`, whatever the case, as Nomad's `job_prefix` index finds them.
    pub(super) fn names_by_prefix(&self, key: &JobKey) -> impl Iterator<Item = &JobKey> {
        let prefix = fold(key);
        let names = self.names.get_or_init(|| self.jobs.keys().map(|key| (fold(key), key.clone())).collect());
        names
            .range((prefix.clone(), global(""))..)
            .take_while(move |(folded, _)| folded.namespace == prefix.namespace && folded.id.starts_with(&*prefix.id))
            .map(|(_, name)| name)
    }
}
