//! Reads the acts of each entry of a replay.
//!
//! `ActReader` is the subscriber. It passes each request to `requests.rs`, which turns it into acts with the help of
//! the files for jobs, nodes, deployments and other objects. `cluster.rs` handles elections, restores and gaps, and
//! `before_log.rs` recovers acts that only a snapshot still shows.
//!
//! An act must be readable from its entry alone, because a server keeps thousands of entries that are older than any of
//! its snapshots. If the entry has a state, the state adds detail. Otherwise `inferred.rs` stands in for it.

mod answers;
mod before_log;
mod carried_lives;
mod cluster;
mod context;
mod deployments;
mod inferred;
mod jobs;
mod launches;
mod links;
mod lives;
mod losses;
mod names;
mod nodes;
mod object_acts;
mod outcomes;
mod pools;
mod removals;
mod requests;
mod restore;
mod storage;
mod task_steps;

use std::collections::{HashMap, HashSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use super::hidden_values::RecentValues;
use super::job_secrets::JobSecretsCache;
use super::object::ObjectId;
use super::senders::{Sender, Senders};
use super::{Act, ActValidity, Action, ClusterAction, Effect, Scope, Stamp};
use crate::cluster::acts::revealed_values::SecretValues;
use crate::entry::message::Message;
use crate::entry::redact::CredentialVariables;
use crate::evidence::configuration::Server;
use crate::evidence::{Evidence, LogType, NoLog, Record};
use crate::fsm::id::Id;
use crate::fsm::job_copies::JobCopies;
use crate::fsm::row::{Origin, Source};
use crate::fsm::state::State;
use crate::fsm::table::TableRow;
use crate::replay::base::Hole;
use crate::replay::clock::EntryTime;
use crate::replay::{Rebased, Replay, Replayed, Subscriber, committed};
use crate::rows::{self, Bodies, LogBodies, Row, StateRow};
use crate::types::{Index, JobKey, Term};
use answers::OpenRequests;
pub(crate) use carried_lives::{carried_evals, is_placement};
use context::StopOrders;
use inferred::InferredState;
pub(crate) use jobs::is_launch;
use links::Links;
use losses::NodeLosses;
use pools::PoolMember;
use requests::Request;
use restore::RestoreStates;
use task_steps::VariableWrites;

pub(crate) struct ActReader<'b> {
    /// The acts that were read and not yet taken, in order of index.
    pub acts: Vec<Act>,
    /// Acts of a more detailed scope than this can be missing, since they take time to read.
    pub scope: Scope,
    pub senders: Senders<'b>,
    /// The time of the current entry, or of the latest entry before it that has a time.
    pub time: Option<EntryTime>,
    /// The current entry.
    pub at: Stamp,
    /// The effect of the current entry.
    effect: Effect,
    bodies: &'b dyn Bodies,
    pub variables: CredentialVariables,
    pub secret_values: SecretValues,
    job_copies: JobCopies,
    job_secrets: JobSecretsCache,
    /// If this is `None`, the reader ignores unreplayed entries.
    evidence: Option<Arc<Evidence>>,
    /// This is true if the state machine, and not the leader, checks the index that a `JobRegister` enforces.
    checks_job_index: bool,
    /// Only a snapshot shows what happened before this entry.
    first_entry: Index,
    holes: Vec<Hole>,
    /// The acts that the snapshot shows in the holes. Each waits here until the reader reaches its hole.
    in_gaps: Vec<Act>,
    /// Entries before gaps that a later leader may have replaced.
    unproven: Vec<RangeInclusive<Index>>,
    /// The last entry of the range that was asked for.
    last_entry: Index,
    /// The name of each node.
    nodes: HashMap<Id, String>,
    pool_members: HashMap<Id, PoolMember>,
    /// Nodes that went down or were disconnected, and have not been ready since.
    lost_nodes: HashSet<Id>,
    /// This is true if a node has registered under another name since the caller last reset it.
    pub(crate) has_renamed_node: bool,
    links: Links,
    losses: NodeLosses,
    stops: StopOrders,
    open_requests: OpenRequests,
    variable_writes: VariableWrites,
    recent_values: RecentValues,
    /// The acts that come last in the current entry, so that the IDs of the others do not depend on them.
    closing_acts: Vec<Act>,
    /// The evidence is a snapshot without a log.
    is_backup: bool,
    /// The last election or restore.
    leader_since: Option<Stamp>,
    /// The second of the last launch of each periodic job before the last restore.
    launches_before_restore: foldhash::HashMap<JobKey, i64>,
    servers: Option<Vec<Server>>,
    /// Jobs that were registered without an evaluation, which then has an entry of its own.
    without_eval: HashSet<JobKey>,
    inferred: InferredState,
}

impl<'b> ActReader<'b> {
    /// Returns a reader for the entries after the replay's base snapshot. `bodies` are those of the replayed log.
    pub fn new(bodies: &'b dyn Bodies, scope: Scope) -> Self {
        ActReader {
            acts: Vec::new(),
            scope,
            senders: Senders::out_of(bodies),
            time: None,
            at: Stamp::default(),
            effect: Effect::Applied,
            bodies,
            variables: CredentialVariables::default(),
            secret_values: SecretValues::Hidden,
            job_copies: JobCopies::default(),
            job_secrets: JobSecretsCache::default(),
            evidence: None,
            checks_job_index: false,
            first_entry: Index(0),
            holes: Vec::new(),
            in_gaps: Vec::new(),
            unproven: Vec::new(),
            last_entry: Index(u64::MAX),
            nodes: HashMap::new(),
            pool_members: HashMap::new(),
            lost_nodes: HashSet::new(),
            has_renamed_node: false,
            links: Links::default(),
            losses: NodeLosses::default(),
            stops: StopOrders::default(),
            open_requests: OpenRequests::default(),
            variable_writes: VariableWrites::default(),
            recent_values: RecentValues::default(),
            closing_acts: Vec::new(),
            is_backup: false,
            leader_since: None,
            launches_before_restore: Default::default(),
            servers: None,
            without_eval: HashSet::new(),
            inferred: InferredState::default(),
        }
    }

    /// Returns a reader for every entry in the log of `replay`, which must not have run yet.
    pub fn of_log(replay: &Replay, bodies: &'b dyn Bodies, scope: Scope) -> Self {
        let after_base = replay.base.index().next();
        let mut reader = ActReader {
            evidence: Some(replay.evidence.clone()),
            checks_job_index: replay.chosen.rules.enforce_index_in_fsm,
            first_entry: replay.holdings.bounds.map_or(after_base, |(first, _)| first.min(after_base)),
            holes: replay.holdings.holes.clone(),
            unproven: committed::unproven_before_gaps(&replay.evidence),
            last_entry: replay.range.1,
            is_backup: replay.holdings.bounds.is_none(),
            ..ActReader::new(bodies, scope)
        };
        if reader.first_entry < after_base {
            let holes = replay.holdings.holes.iter().filter(|hole| hole.first < after_base);
            let unbroken_from = holes.map(|hole| hole.last.next()).max().unwrap_or_default();
            reader.inferred = InferredState::before(replay.state(), &*replay.evidence.log, unbroken_from..after_base);
            reader.senders.up_to_base(replay);
        }
        reader.variables.follow_state(replay.state(), bodies);
        reader.job_copies = replay.state().job_copies.clone();
        reader.learn_names(replay.state());
        reader.learn_links(replay.state());
        reader.learn_first_servers(&replay.evidence);
        reader
    }

    /// Returns the sender of the entry that was just read. If its type and its token name none, its first act does.
    pub fn sender_of_entry(&self, record: &Record<'_>) -> Sender {
        let sender = self.senders.of_entry(decode(record).as_ref(), record.data);
        match self.acts.iter().find(|act| act.at.index == record.index) {
            // A client's report can make the server write an evaluation, whose act comes first, so a client stays the
            // sender.
            Some(act) if matches!(sender, Sender::Unnamed | Sender::Server) => act.sender.clone(),
            _ => sender,
        }
    }

    /// Returns the sender as far as the entry alone shows it, without a state and without the ACL tokens.
    pub fn sender_without_context(record: &Record<'_>) -> Sender {
        let bodies = LogBodies::new(&NoLog);
        let mut reader = ActReader::new(&bodies, Scope::Object);
        reader.at.index = record.index.prev();
        reader.read_without_state(record);
        reader.sender_of_entry(record)
    }

    fn read_without_state(&mut self, record: &Record<'_>) {
        self.advance(record, EntryTime::of_record(record));
        self.inferred.began = self.inferred.began.or(self.time.map(|at| at.time.as_nanosecond()));
        if let Some(message) = &decode(record) {
            self.variables.learn_entry(record.data);
            self.senders.request(message, record);
            self.read_request(&Request { record, message, replayed: None });
        }
    }

    /// Returns true if the state at `index` is within the range that was asked for.
    pub fn reaches(&self, index: Index) -> bool {
        index <= self.last_entry
    }

    /// Bounds the memory of a reader that follows a log. `state` is the replay's state after the entry `replayed`.
    pub fn forget_unused(&mut self, state: &State, replayed: Index, is_node_needed: impl Fn(&Id) -> bool) {
        self.nodes.retain(|id, _| state.node(id).is_some() || is_node_needed(id));
        self.without_eval.retain(|key| state.job(key).is_some());
        if replayed == self.at.index {
            self.losses.forget_unused(state);
            self.stops.forget_unused(state);
            self.open_requests.forget_unused(state);
            self.variable_writes.forget_unused(state, self.time.map(|at| at.time.as_nanosecond()));
            self.inferred = InferredState::default();
        }
    }

    /// Learns names, links and lost nodes from `state`, to which the next entries are applied.
    fn resume(&mut self, state: &State) {
        self.variables.follow_state(state, self.bodies);
        self.learn_names(state);
        self.learn_links(state);
        self.learn_lost_nodes(state);
        self.losses.learn(state);
    }

    /// Adds an act of the current entry.
    fn add(&mut self, sender: Sender, action: Action) {
        self.add_with(self.effect, sender, action);
    }

    fn add_with(&mut self, effect: Effect, sender: Sender, action: Action) {
        self.push(Act { effect, ..Act::new(self.at, sender, action) });
    }

    fn push(&mut self, mut act: Act) {
        if act.effect.has_entry() && self.unproven.iter().any(|range| range.contains(&act.at.index)) {
            act.validity = ActValidity::Unproven;
        }
        match &act.action {
            Action::Object(object, action) => {
                if self.scope >= Scope::Job {
                    self.variable_writes.note(object, action, &act);
                }
                act.related.extend(self.links.leading_to(object, act.at.index));
            }
            Action::Node(node, action) => act.related.extend(self.losses.awaiting(&node.id, action)),
            // The plan that answered a request can be among the missing or undone entries.
            Action::Cluster(ClusterAction::Missing { .. } | ClusterAction::Restored { .. }) => {
                self.open_requests = OpenRequests::default();
            }
            _ => {}
        }
        self.acts.push(act);
    }

    /// Builds a row with all its fields. It returns `None` if the evidence cannot be read again; the act then has less
    /// detail.
    fn build_row(&self, row: &StateRow) -> Option<Row> {
        let built = row.build(self.bodies).ok()?;
        Some(if matches!(row, StateRow::Job(_)) { self.variables.attach(built) } else { built })
    }

    /// Reads the value at `origin` as the Nomad struct with this name.
    fn struct_row(&self, name: &str, origin: Origin) -> Option<Row> {
        rows::bodies::object(self.bodies, name, Some(origin)).ok()
    }

    /// Returns the origin of the value at `offset` in the current entry.
    fn origin_in_entry(&self, offset: u64) -> Origin {
        Origin { source: Source::Entry(self.at.index), offset }
    }

    fn object_row(&self, id: &ObjectId, row: &Arc<TableRow>) -> Option<Row> {
        self.build_row(&StateRow::Other(id.kind.table(), id.key.clone(), row.clone()))
    }
}

/// Decodes the message of an entry. It returns `None` for raft's own entries, and for one that cannot be decoded.
pub(crate) fn decode<'a>(record: &Record<'a>) -> Option<Message<'a>> {
    if record.kind != LogType::Command {
        return None;
    }
    Message::read(record.data)?.ok()
}

impl Subscriber for ActReader<'_> {
    fn wants_unreplayed(&self) -> bool {
        self.evidence.is_some()
    }

    fn refreshed(&mut self, evidence: &Arc<Evidence>) {
        if let Some(current) = &mut self.evidence {
            current.clone_from(evidence);
        }
    }

    fn unreplayed(&mut self, record: &Record<'_>) {
        if !self.wants_unreplayed() {
            return;
        }
        self.read_without_state(record);
    }

    fn base(&mut self, state: &State, index: Index, term: Term) {
        if !self.reaches(index) {
            return;
        }
        self.resume(state);
        if self.evidence.is_none() && self.at.index < index {
            self.first_entry = index.next();
            self.before_log(state, None);
        }
        self.skip_to(index, term, Some(state));
        self.servers = self.servers_in_snapshot(index).or(self.servers.take());
        self.at.term = term;
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.resume(rebased.state);
        self.skip_to(rebased.index, rebased.term, Some(rebased.state));
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        self.resume(restored.state);
        let states = RestoreStates { before: Some(restored.before), after: Some(restored.state) };
        self.read_restore(restored.index, restored.term, states);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        self.advance(entry.record, EntryTime::of(&entry));
        self.senders.entry(&entry);
        self.job_copies.clone_from(&entry.state.job_copies);
        if let Some(Ok(message)) = entry.message {
            self.variables.learn_entry(entry.record.data);
            self.read_request(&Request { record: entry.record, message, replayed: Some(&entry) });
        }
    }
}
