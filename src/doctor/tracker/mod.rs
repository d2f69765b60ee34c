//! What the checks need and the state does not keep: task events, when things began, and who sent what.
//!
//! Requests fill the tracker, so entries that are older than every snapshot count too. A snapshot adds what is missing.

pub mod acts;
pub mod allocs;
pub mod counts;
pub mod elections;
pub mod evals;
pub mod jobs;
pub mod nodes;
pub mod rollouts;
pub mod runs;
pub mod scheduler;
pub mod services;
pub mod storage;
mod supply;
pub mod tasks;
pub mod tokens;

use std::sync::Arc;

use foldhash::{HashMap, HashSet};

use super::Mark;
use super::stored::{StoredValues, read_at};
use super::targets::CheckTarget;
use crate::acts::object::ObjectKind;
use crate::acts::senders::{Sender, Senders};
use crate::acts::{Act, Action, ClusterAction, Effect, ObjectAction};
use crate::entry::body::details::UpsertedTokens;
use crate::entry::message::Message;
use crate::fsm::id::Id;
use crate::fsm::outcome::RowChange;
use crate::fsm::row::Node;
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, TableName};
use crate::replay::Replayed;
use crate::types::{Index, JobKey};
use acts::RecentActs;
use allocs::TrackedAlloc;
use elections::{Elections, RecentElections};
use jobs::TrackedJob;
use nodes::TrackedNode;
use scheduler::TrackedScheduler;
use services::Provider;
use storage::TrackedStorage;
use tokens::TrackedTokens;

#[derive(Default)]
pub(super) struct Tracker {
    allocs: HashMap<Id, TrackedAlloc>,
    jobs: HashMap<JobKey, Box<TrackedJob>>,
    /// Those that are not stopped.
    system_jobs: HashSet<JobKey>,
    pub nodes: HashMap<Id, TrackedNode>,
    /// The allocations of each node that its client has not ended.
    on_node: HashMap<Id, HashSet<Id>>,
    /// How many nodes have each trait.
    pub traits: HashMap<Arc<str>, usize>,
    /// The last entry that changed those numbers.
    pub traits_changed: Index,
    /// By the namespace and name of the service.
    pub providers: HashMap<RowKey, Vec<Provider>>,
    pub storage: TrackedStorage,
    pub tokens: TrackedTokens,
    pub elections: Option<Elections>,
    pub recent_elections: RecentElections,
    pub scheduler: TrackedScheduler,
    pub acts: RecentActs,
    /// The last entry that deleted a volume claim. Only the server knows which claim that was.
    pub claim_deleted: Index,
    /// Every change of the state after this entry was seen.
    pub replayed_from: Mark,
    /// The last restore of a backup.
    pub restored: Option<Mark>,
    /// The nodes that the cluster did not have before that restore.
    pub restored_nodes: HashSet<Id>,
    /// What the current entry affects, apart from the owners of its rows.
    pub touched: Vec<CheckTarget>,
    now: Mark,
    blank_alloc: TrackedAlloc,
    blank_job: TrackedJob,
}

/// A command in the log.
#[derive(Clone, Copy)]
pub(super) struct TrackedRequest<'r> {
    pub message: &'r Message<'r>,
    pub data: &'r [u8],
    /// The state after it; `None` if there was none to apply it to.
    pub state: Option<&'r State>,
    pub stored: &'r StoredValues<'r>,
    pub senders: &'r Senders<'r>,
}

impl Tracker {
    pub fn alloc(&self, id: &Id) -> &TrackedAlloc {
        self.allocs.get(id).unwrap_or(&self.blank_alloc)
    }

    pub fn job(&self, key: &JobKey) -> &TrackedJob {
        self.jobs.get(key).map_or(&self.blank_job, |tracked| tracked)
    }

    pub fn last_entry(&self) -> Mark {
        self.now
    }

    pub fn allocs_on(&self, node: &Id) -> impl Iterator<Item = &Id> + use<'_> {
        self.on_node.get(node).into_iter().flatten()
    }

    /// Moves on to an entry without a state. What came before a gap or a restore says nothing of the time after it.
    pub fn advance(&mut self, entry: Mark) {
        if entry.index != self.now.index.next() {
            self.start_over();
        }
        self.now = entry;
        self.touched.clear();
    }

    /// A token expires when it does, whatever happened in between.
    fn start_over(&mut self) {
        *self = Tracker { tokens: std::mem::take(&mut self.tokens), ..Tracker::default() };
    }

    /// Takes the acts of the current entry. `is_timed` says that the entry has a time of its own.
    pub fn note_acts(&mut self, acts: impl Iterator<Item = Act>, is_timed: bool) {
        /// A new cluster elects its first leader right after its configuration.
        const FIRST_ELECTION: Index = Index(2);
        let now = self.now;
        for act in acts.filter(|act| act.effect != Effect::Nothing && act.at.index == now.index) {
            match &act.action {
                Action::Cluster(ClusterAction::Elected) if is_timed && now.index > FIRST_ELECTION => {
                    self.elections = Some(Elections::with(self.elections, now));
                    self.recent_elections.add(now);
                    self.touched.push(CheckTarget::Servers);
                }
                Action::Object(token, ObjectAction::Deleted)
                    if token.kind == ObjectKind::Token && act.sender.is_user() =>
                {
                    self.replace_token(&token.key.id);
                }
                _ => {}
            }
            let accessor = act.sender.accessor().to_owned();
            let target = self.acts.note(act, now);
            if !accessor.is_empty() {
                self.token_used(&accessor, target);
            }
        }
    }

    pub fn request(&mut self, request: TrackedRequest<'_>) {
        match request.message {
            Message::ApplyPlanResults(plan) => self.plan(plan, request),
            Message::AllocClientUpdate(update) => update.allocs.iter().for_each(|alloc| self.report(alloc, request)),
            Message::EvalUpdate(update) => update.evals.iter().for_each(|eval| self.evaluated(eval)),
            Message::SchedulerConfig(set) if request.state.is_some() || !set.cas => {
                let by = Some(request.senders.of_token(request.data)).filter(Sender::is_user);
                self.scheduler.configure(&read_at(request.data, set.config.at), self.now, by);
            }
            Message::VolumeClaimDelete(_) => self.claim_deleted = self.now.index,
            Message::CsiVolumeClaim(claim) => self.claim_requested(claim),
            Message::CsiVolumeClaimBatch(batch) => batch.claims.iter().for_each(|claim| self.claim_requested(claim)),
            Message::AclTokenUpsert(_) => {
                let is_login = request.senders.of_entry(Some(request.message), request.data) == Sender::Server;
                let upserted: UpsertedTokens<'_> = read_at(request.data, 1);
                upserted.tokens.iter().for_each(|token| self.token_written(token, is_login));
            }
            _ => {}
        }
    }

    pub fn entry(&mut self, entry: &Replayed<'_>, now: Mark, stored: &StoredValues<'_>, senders: &Senders<'_>) {
        self.now = now;
        let (state, data) = (entry.state, entry.record.data);
        let Some(Ok(message)) = entry.message.filter(|_| !entry.step.changes.is_empty()) else { return };
        self.request(TrackedRequest { message, data, state: Some(state), stored, senders });
        for change in &entry.step.changes {
            match change {
                RowChange::Node { id, before } if is_changed(before.as_deref(), state.node(id).map(|node| &**node)) => {
                    self.set_node(id, state.node(id).map(|node| TrackedNode::read(node, stored)));
                    self.node_changed(id, state);
                    self.touched.push(CheckTarget::Node(id.clone()));
                }
                RowChange::Row { table: TableName::CsiVolumes, key, .. } => self.volume_changed(key, state, now),
                RowChange::Row { table: TableName::CsiPlugins, key, .. } => self.plugin_changed(key, state, now),
                _ => {}
            }
        }
        self.scheduler.count(entry.net);
        self.job_changes(entry, stored);
        for row in &entry.net.allocs {
            let [was_on, is_on] =
                [row.before, row.after].map(|alloc| alloc.filter(|alloc| !alloc.is_client_terminal()));
            match (was_on, is_on) {
                (None, Some(alloc)) => {
                    _ = self.on_node.entry(alloc.node_id.clone()).or_default().insert(alloc.id.clone())
                }
                (Some(alloc), None) => self.left_node(&alloc.id, &alloc.node_id, state),
                _ => {}
            }
            if row.after.is_none() {
                self.allocs.remove(row.key);
            }
        }
    }

    fn left_node(&mut self, alloc: &Id, node: &Id, state: &State) {
        if self.on_node.get_mut(node).is_some_and(|allocs| allocs.remove(alloc) && allocs.is_empty()) {
            self.on_node.remove(node);
        }
        self.holder_ended(alloc, state);
        if state.node(node).is_some_and(|node| node.drain.is_some()) {
            self.touched.push(CheckTarget::Node(node.clone()));
        }
    }

    fn set_node(&mut self, id: &Id, node: Option<TrackedNode>) {
        let old = self.nodes.remove(id).map(|old| old.traits).unwrap_or_default();
        let new = node.as_ref().map(|node| &node.traits[..]).unwrap_or_default();
        if old != new {
            self.traits_changed = self.now.index;
            new.iter().for_each(|added| *self.traits.entry(added.clone()).or_default() += 1);
            for removed in old {
                match self.traits.get_mut(&removed) {
                    Some(count @ 2..) => *count -= 1,
                    _ => _ = self.traits.remove(&removed),
                }
            }
        }
        self.nodes.extend(node.map(|node| (id.clone(), node)));
    }

    /// Bounds the memory of a doctor that follows a log.
    pub fn forget_old(&mut self) {
        self.forget_withdrawn_services();
        self.forget_expired_tokens();
    }

    /// Makes the tracker fit the state of a snapshot.
    pub fn load(&mut self, state: &State, stored: &StoredValues<'_>, now: Mark) {
        if now.index != self.now.index {
            self.start_over();
        }
        (self.now, self.replayed_from) = (now, now);
        (self.nodes, self.traits, self.on_node) = Default::default();
        state.nodes().for_each(|node| self.set_node(&node.id, Some(TrackedNode::read(node, stored))));
        for alloc in state.allocs().filter(|alloc| !alloc.is_client_terminal()) {
            self.on_node.entry(alloc.node_id.clone()).or_default().insert(alloc.id.clone());
        }
        self.scheduler.load(state, stored);
        self.load_allocs(state, stored);
        self.load_jobs(state, stored);
        self.load_storage(state);
        self.load_tokens(state, stored);
        self.touched.clear();
    }
}

/// Every report of a client rewrites its node, mostly without news.
fn is_changed(before: Option<&Node>, after: Option<&Node>) -> bool {
    let Some((a, b)) = before.zip(after) else { return true };
    (&a.status, &a.eligibility, a.drain, a.origin, &a.events, &a.host_volumes)
        != (&b.status, &b.eligibility, b.drain, b.origin, &b.events, &b.host_volumes)
}
