//! The record of each job's health: what the job wants, what works, and what became of its tasks and runs.
//!
//! [`HealthRecord`] follows a replay. Everything that raftscope says about a job's health is derived from it: the
//! doctor's problems and status summaries, the shortfalls in a history, the impact in a report, and the metrics.
//!
//! - `tasks.rs` and `allocs.rs` follow each task and allocation through the reports of its client.
//!   `live_checks.rs` adds the results of health checks, if a running cluster has given them.
//! - `stops.rs` records why an allocation was told to stop.
//! - `track_record.rs` decides whether they have worked.
//! - `counts.rs` counts them for each group, and `recount.rs` keeps those counts up to date.
//! - `timeline/` keeps the counts over time, and derives outages from them. `outages.rs` gives it its steps,
//!   `losses.rs` says what took an allocation away, and `hindsight.rs` what a later report corrects.
//! - `runs.rs` says how the runs of batch jobs ended. `parent_runs.rs` sums them up for each parent, and `run_tally.rs`
//!   says how often they fail. `restores.rs` keeps the ends that a restore has undone.
//! - `traces.rs` says what the rows that garbage collection has left prove about a job's past.
//! - `nodes.rs` reads a node, and `node_contacts.rs` says when it was silent.
//! - `cluster/placement/` compares what a group needs with what a node has.
//! - `graph.rs` says which jobs provide each service and CSI plugin.
//!
//! Requests fill the record, so entries that are older than every snapshot count too. `unreplayed/` keeps what they
//! show of jobs that are gone by the snapshot, and `backdating.rs` adds what a snapshot shows of the past. A ledger
//! stores the record in its checkpoints, within the limits of `checkpoint.rs`.
//!
//! A [`Mark`] is a moment: an entry with its time. With `or_earlier`, it is only an upper bound.

pub mod acts;
pub mod allocs;
mod backdating;
mod checkpoint;
mod clean_exits;
mod client_clock;
pub mod counts;
pub mod evals;
pub mod graph;
mod hindsight;
pub mod jobs;
pub mod joint_exits;
pub mod live_checks;
pub mod losses;
mod lost_events;
mod node_contacts;
mod node_pool;
pub mod nodes;
pub mod outages;
pub mod parent_runs;
pub mod recount;
pub mod restart_history;
pub mod restores;
pub mod rollouts;
pub mod run_tally;
pub mod runs;
pub mod series;
pub mod stops;
pub mod stored;
pub mod tasks;
pub mod thresholds;
pub mod timeline;
pub mod traces;
pub mod track_record;
mod unreplayed;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use foldhash::{HashMap, HashSet};

pub use crate::cluster::acts::mark::Mark;
use serde::{Deserialize, Serialize};

use crate::cluster::placement::classes::NodeClasses;
use crate::cluster::placement::differences::NodeDifferences;
use crate::entry::message::Message;
use crate::fsm::id::Id;
use crate::fsm::outcome::RowChange;
use crate::fsm::row::{Alloc, Node};
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::types::{Index, JobKey};
use acts::RecentActs;
use allocs::TrackedAlloc;
use graph::DependencyGraph;
use jobs::TrackedJob;
use live_checks::LiveChecks;
use nodes::{RemovedNode, TrackedNode};
use outages::ShortfallQueue;
use stored::StoredValues;
use thresholds::{RECENT_CHANGE, WITHDRAWN_SERVICE_MEMORY};
use unreplayed::{UnreplayedRecord, WorkingTakedown};

/// The timelines settle their old steps at every entry whose index is a multiple of this.
const SETTLE_ENTRIES: u64 = 1024;

#[derive(Default, Serialize, Deserialize)]
pub struct HealthRecord {
    allocs: HashMap<Id, TrackedAlloc>,
    #[serde(with = "crate::cluster::acts::pairs")]
    jobs: HashMap<JobKey, Box<TrackedJob>>,
    /// The system jobs that are not stopped.
    system_jobs: HashSet<JobKey>,
    /// The jobs with steps in their timeline that have yet to be settled, or with doubts.
    timelines_to_settle: HashSet<JobKey>,
    /// The allocations of each job that were told to stop, and that their clients still call running.
    #[serde(with = "crate::cluster::acts::pairs")]
    stopping: HashMap<JobKey, BTreeSet<Id>>,
    pub nodes: HashMap<Id, TrackedNode>,
    pub node_contacts: node_contacts::NodeContacts,
    /// The IDs of the nodes with each name.
    pub node_ids: HashMap<String, BTreeSet<Id>>,
    /// The jobs that have lost an allocation with each node. Some of them may have recovered.
    hurt_jobs: HashMap<Id, HashSet<JobKey>>,
    /// The nodes that were purged or collected a short time ago.
    pub removed_nodes: HashMap<Id, RemovedNode>,
    /// The allocations of each node that its client has not ended.
    on_node: HashMap<Id, HashSet<Id>>,
    /// The last tasks that ended unexpectedly on each node.
    pub joint_exits: HashMap<Id, joint_exits::JointExit>,
    /// How many nodes have each trait, such as `meta.rack = r7`.
    pub traits: HashMap<Arc<str>, usize>,
    /// The last entry that changed how many nodes have a trait.
    pub traits_changed: Index,
    pub graph: DependencyGraph,
    pub acts: RecentActs,
    /// Every change of the state after this entry was seen.
    pub replayed_from: Mark,
    pub restore: Option<restores::LastRestore>,
    #[serde(skip)]
    pub changes: HealthChanges,
    #[serde(skip)]
    pub node_classes: NodeClasses,
    /// The queue that gets each shortfall whenever it begins, deepens or ends.
    #[serde(skip)]
    pub listener: Option<ShortfallQueue>,
    /// The results of health checks. They are known only if the state is that of a running cluster.
    #[serde(skip)]
    pub live_checks: Option<Arc<LiveChecks>>,
    /// The only job to follow, if any. Reading the reports about the others would take time for nothing.
    #[serde(skip)]
    only_job: Option<JobKey>,
    now: Mark,
    #[serde(skip)]
    unreplayed: UnreplayedRecord,
    /// The empty records that [`Self::alloc`] and [`Self::job`] return for an unknown ID.
    #[serde(skip)]
    blank_alloc: TrackedAlloc,
    #[serde(skip)]
    blank_job: TrackedJob,
}

/// What the current entry has changed, apart from the jobs and nodes that its rows belong to.
#[derive(Default)]
pub struct HealthChanges {
    pub jobs: Vec<JobKey>,
    pub nodes: Vec<Id>,
    pub node_differences: NodeDifferences,
    /// After a snapshot, these are the takedowns in the entries without a state that led to it.
    pub takedowns: Vec<WorkingTakedown>,
    /// After a snapshot, these are the failed batch jobs that none of its allocations shows.
    pub(crate) collected_runs: BTreeMap<JobKey, traces::CollectedRun>,
}

/// A command in the log.
#[derive(Clone, Copy)]
pub struct TrackedRequest<'r> {
    pub message: &'r Message<'r>,
    pub data: &'r [u8],
    /// The state after the command; `None` if there was no state to apply it to.
    pub state: Option<&'r State>,
    pub stored: &'r StoredValues<'r>,
}

impl HealthRecord {
    pub fn new(only_job: Option<JobKey>, listener: Option<ShortfallQueue>) -> Self {
        HealthRecord { only_job, listener, ..HealthRecord::default() }
    }

    pub fn alloc(&self, id: &Id) -> &TrackedAlloc {
        self.allocs.get(id).unwrap_or(&self.blank_alloc)
    }

    pub fn job(&self, key: &JobKey) -> &TrackedJob {
        self.jobs.get(key).map_or(&self.blank_job, |tracked| tracked)
    }

    /// Returns the last entry or snapshot that the record has seen.
    pub fn now(&self) -> Mark {
        self.now
    }

    pub fn allocs_on(&self, node: &Id) -> impl Iterator<Item = &Id> + use<'_> {
        self.on_node.get(node).map(|allocs| allocs.iter()).unwrap_or_default()
    }

    /// Returns the allocations of a job that still run although they were told to stop.
    pub fn stopping(&self, job: &JobKey) -> impl Iterator<Item = &Id> + use<'_> {
        self.stopping.get(job).into_iter().flatten()
    }

    fn tracks_job(&self, job: &JobKey) -> bool {
        self.only_job.as_ref().is_none_or(|only| only == job)
    }

    /// Returns true if this is the last entry that the record has seen.
    pub fn has_reached(&self, index: Index) -> bool {
        self.now.index == index
    }

    /// Empties the record, because what came before a gap or a restore says nothing of the time after it.
    fn start_over(&mut self) {
        for job in self.jobs.keys().cloned().collect::<Vec<_>>() {
            self.abandon_shortfall(&job);
        }
        let live_checks = self.live_checks.take();
        *self = HealthRecord { live_checks, ..HealthRecord::new(self.only_job.take(), self.listener.take()) };
    }

    /// Moves on to an entry without a state.
    pub fn advance(&mut self, entry: Mark) {
        if !self.has_reached(entry.index.prev()) {
            self.start_over();
        }
        self.unreplayed.began_after.get_or_insert(entry.index.prev());
        self.now = entry;
    }

    /// Takes what a command itself shows, whether or not it has a state.
    pub fn request(&mut self, request: TrackedRequest<'_>) {
        self.node_contacts.request(request, self.now);
        match request.message {
            Message::ApplyPlanResults(plan) => self.note_plan(plan, request),
            Message::AllocClientUpdate(update) => {
                for alloc in &update.allocs {
                    self.note_report(alloc, request);
                }
            }
            Message::AllocUpdateDesiredTransition(transitions) => self.note_transitions(transitions),
            Message::EvalUpdate(update) => {
                for eval in &update.evals {
                    self.note_eval_update(eval);
                }
            }
            _ => {}
        }
        if request.state.is_none() {
            self.note_unreplayed(request);
        }
    }

    /// Takes an entry that has been applied to a state.
    pub fn entry(&mut self, entry: &Replayed<'_>, now: Mark, stored: &StoredValues<'_>) {
        self.now = now;
        self.changes = HealthChanges::default();
        let state = entry.state;
        let data = entry.record.data;
        if now.index.0.is_multiple_of(SETTLE_ENTRIES) {
            self.settle_timelines(state);
        }
        if entry.step.changes.is_empty() {
            return;
        }
        let Some(Ok(message)) = entry.message else { return };
        self.request(TrackedRequest { message, data, state: Some(state), stored });
        for change in &entry.step.changes {
            if let RowChange::Node { id, before } = change
                && is_changed(before.as_deref(), state.node(id).map(|node| &**node))
            {
                let node = self.read_node(id, state, stored);
                self.set_node(id, node);
                self.node_changed(id, state);
                self.changes.nodes.push(id.clone());
            }
        }
        self.note_job_changes(entry, stored);
        for row in &entry.net.allocs {
            self.index_alloc(row.before.map(|alloc| &**alloc), row.after.map(|alloc| &**alloc));
            if row.after.is_none() {
                self.allocs.remove(row.key);
            }
        }
    }

    /// Updates the indexes of allocations by node, and of those that run on after they were told to stop.
    fn index_alloc(&mut self, before: Option<&Alloc>, after: Option<&Alloc>) {
        if let Some(alloc) = after.or(before)
            && let Some(node) = self.nodes.get_mut(&alloc.node_id)
        {
            node.usage.note_change(&alloc.id);
            self.node_classes.note_change(&alloc.node_id, self.nodes.len());
        }
        let is_on_node = |alloc: &&Alloc| !alloc.is_client_terminal();
        match (before.filter(is_on_node), after.filter(is_on_node)) {
            (None, Some(alloc)) => {
                self.on_node.entry(alloc.node_id.clone()).or_default().insert(alloc.id.clone());
            }
            (Some(alloc), None) => {
                if let Some(allocs) = self.on_node.get_mut(&alloc.node_id) {
                    allocs.remove(&alloc.id);
                    if allocs.is_empty() {
                        self.on_node.remove(&alloc.node_id);
                    }
                }
            }
            _ => {}
        }
        let is_stopping = |alloc: &&Alloc| counts::AllocPhase::of_row(alloc) == counts::AllocPhase::Stopping;
        match (before.filter(is_stopping), after.filter(is_stopping)) {
            (None, Some(alloc)) => {
                self.stopping.entry(alloc.job_key.clone()).or_default().insert(alloc.id.clone());
            }
            (Some(alloc), None) => {
                if let Some(allocs) = self.stopping.get_mut(&alloc.job_key) {
                    allocs.remove(&alloc.id);
                    if allocs.is_empty() {
                        self.stopping.remove(&alloc.job_key);
                    }
                }
            }
            _ => {}
        }
    }

    /// Replaces the record of a node, or removes it for `None`, and updates the indexes of nodes.
    fn set_node(&mut self, id: &Id, mut node: Option<TrackedNode>) {
        self.node_classes.note_change(id, self.nodes.len());
        let before = self.nodes.remove(id);
        self.changes.node_differences.add(before.as_ref(), node.as_ref());
        if let Some(before) = &before
            && let Some(ids) = self.node_ids.get_mut(&before.name)
        {
            ids.remove(id);
            if ids.is_empty() {
                self.node_ids.remove(&before.name);
            }
        }
        if let Some(node) = &node {
            self.node_ids.entry(node.name.clone()).or_default().insert(id.clone());
        }
        if let (Some(before), Some(node)) = (&before, &mut node) {
            node.contact_regained =
                if before.is_down && !node.is_down { Some(self.now) } else { before.contact_regained };
        }
        self.recount_traits(before.as_ref(), node.as_ref());
        match before {
            Some(removed) if node.is_none() => {
                self.removed_nodes.insert(id.clone(), RemovedNode::new(removed, self.now))
            }
            _ => self.removed_nodes.remove(id),
        };
        if let Some(node) = node {
            self.nodes.insert(id.clone(), node);
        }
    }

    fn recount_traits(&mut self, before: Option<&TrackedNode>, after: Option<&TrackedNode>) {
        let [old, new] = [before, after].map(|node| node.map(|node| &node.traits[..]).unwrap_or_default());
        if old == new {
            return;
        }
        self.traits_changed = self.now.index;
        for added in new {
            *self.traits.entry(added.clone()).or_default() += 1;
        }
        for removed in old {
            match self.traits.get_mut(removed) {
                Some(count) if *count > 1 => *count -= 1,
                _ => _ = self.traits.remove(removed),
            }
        }
    }

    /// Forgets the withdrawn services, removed nodes and exits that are too old to explain a new problem, and the
    /// losses that jobs have recovered from.
    pub fn forget_old(&mut self) {
        let now = self.now;
        self.graph.retain(|withdrawn| withdrawn.is_none_or(|at| now.is_within(WITHDRAWN_SERVICE_MEMORY, at)));
        self.removed_nodes.retain(|_, node| now.is_within(RECENT_CHANGE, node.at));
        self.hurt_jobs.retain(|node, jobs| {
            jobs.retain(|key| self.jobs.get(key).is_some_and(|job| job.allocs.lost_on.contains(node)));
            !jobs.is_empty()
        });
        self.joint_exits.retain(|_, exit| now.is_within(RECENT_CHANGE, exit.last));
    }

    /// Makes the record fit the state of a snapshot.
    pub fn load(&mut self, state: &State, stored: &StoredValues<'_>, now: Mark) {
        if !self.has_reached(now.index) {
            self.start_over();
            self.unreplayed.began_after = Some(now.index);
        }
        self.now = now;
        self.replayed_from = now;
        self.node_classes = NodeClasses::default();
        self.nodes = HashMap::default();
        self.node_ids = HashMap::default();
        self.traits = HashMap::default();
        self.on_node = HashMap::default();
        self.stopping = HashMap::default();
        self.load_nodes(state, stored);
        for alloc in state.allocs() {
            self.index_alloc(None, Some(alloc));
        }
        self.load_allocs(state, stored);
        self.judge_live_checks(state, stored);
        self.note_unreplayed_collections(state);
        let failed_jobs = self.take_failed_jobs(state);
        self.load_jobs(state, stored);
        let collected_runs = self.collected_runs(failed_jobs, state);
        let takedowns = self.judge_takedowns(state, stored);
        self.allocs.retain(|id, _| state.alloc(id).is_some());
        self.unreplayed = UnreplayedRecord::default();
        self.changes = HealthChanges {
            node_differences: NodeDifferences::ANY,
            takedowns,
            collected_runs,
            ..HealthChanges::default()
        };
    }
}

/// Returns true if a node has changed in a way that matters. Every report of a client rewrites its node's row.
fn is_changed(before: Option<&Node>, after: Option<&Node>) -> bool {
    let (Some(a), Some(b)) = (before, after) else { return true };
    (&a.status, &a.eligibility, a.drain, a.origin, &a.events, &a.host_volumes)
        != (&b.status, &b.eligibility, b.drain, b.origin, &b.events, &b.host_volumes)
}
