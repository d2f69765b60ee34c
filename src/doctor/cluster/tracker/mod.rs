//! Keeps what the checks need to remember from one entry to the next: the record of each job's health, and elections,
//! voters, claims, tokens and settings. A ledger stores the tracker in its checkpoints.
//!
//! Requests fill the tracker, so entries that are older than every snapshot count too. A snapshot adds what is missing.

mod policies;
pub mod registrations;
pub mod scheduler;
pub mod stops;
pub mod storage;
pub mod tokens;
pub mod voters;

use foldhash::{HashMap, HashSet};
use serde::{Deserialize, Serialize};

use super::errors::ParsedErrors;
use super::targets::CheckTarget;
use crate::cluster::acts::object::ObjectKind;
use crate::cluster::acts::operations::OperationFinder;
use crate::cluster::acts::senders::{Sender, Senders};
use crate::cluster::acts::{Act, Action, ClusterAction, Effect, ObjectAction};
use crate::cluster::health::series::EventSeries;
use crate::cluster::health::stored::{StoredValues, read_at};
use crate::cluster::health::thresholds::{ELECTIONS, RECENT_ELECTIONS};
use crate::cluster::health::{HealthRecord, Mark, TrackedRequest};
use crate::cluster::model::statuses::{HasStatus, NodeStatus};
use crate::entry::body::details::UpsertedTokens;
use crate::entry::message::Message;
use crate::evidence::Record;
use crate::evidence::server_files::ServerFiles;
use crate::fsm::id::Id;
use crate::fsm::outcome::RowChange;
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, TableName};
use crate::query::restarts::RestartDrivers;
use crate::replay::Replayed;
use crate::types::Index;
use policies::TrackedPolicies;
use registrations::TrackedRegistrations;
use scheduler::TrackedScheduler;
use stops::TrackedStops;
use storage::TrackedStorage;
use tokens::TrackedTokens;
use voters::TrackedVoters;

/// The files beside the log, with the entry that they describe.
pub(crate) struct ListedFiles {
    pub entry: Index,
    pub files: ServerFiles,
    /// True unless the files were the same at the earlier entry that they last described.
    pub has_changed: bool,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Tracker {
    pub health: HealthRecord,
    /// Finds the series of similar acts by one sender, such as a wave of drains.
    pub operations: OperationFinder,
    pub policies: TrackedPolicies,
    /// The services that running allocations should have registered, and have not.
    #[serde(with = "crate::cluster::acts::pairs")]
    pub registrations: TrackedRegistrations,
    /// When each registration was made whose allocation had already ended. The rows have no times.
    #[serde(with = "crate::cluster::acts::pairs")]
    pub late_registrations: HashMap<RowKey, Mark>,
    #[serde(default)]
    pub restart_drivers: RestartDrivers,
    pub stops: TrackedStops,
    pub storage: TrackedStorage,
    pub tokens: TrackedTokens,
    pub voters: TrackedVoters,
    /// Each replay lists the files anew, so no checkpoint has them.
    #[serde(skip)]
    pub server_files: Option<ListedFiles>,
    /// The latest series of elections that followed each other closely.
    pub elections: Option<EventSeries>,
    /// The elections of the last hour.
    pub recent_elections: Vec<Mark>,
    pub scheduler: TrackedScheduler,
    /// The last entry that deleted a volume claim. Only the server knows which claim that was.
    pub claim_deleted: Index,
    /// The tracker has seen every entry after this one, with or without a state.
    pub heard_after: Index,
    /// The last restore of a backup.
    pub restored: Option<Mark>,
    /// The nodes that the cluster did not have before that restore.
    pub restored_nodes: HashSet<Id>,
    /// The last entry that gave up a node on which a job provided a service or a plugin.
    pub provider_lost: Option<Mark>,
    /// What the current entry affects, apart from the owners of its rows.
    #[serde(skip)]
    pub touched: Vec<CheckTarget>,
    #[serde(skip)]
    pub errors: ParsedErrors,
}

impl Tracker {
    /// Moves on to an entry without a state.
    pub fn advance(&mut self, entry: Mark) {
        self.start_over_unless_at(entry.index.prev());
        self.health.advance(entry);
        self.touched.clear();
    }

    /// Forgets everything but the tokens and the voters, unless `index` is the last entry that the tracker has seen.
    /// What came before a gap or a restore says nothing of the time after it.
    fn start_over_unless_at(&mut self, index: Index) {
        if !self.health.has_reached(index) {
            let Tracker { health, tokens, voters, .. } = std::mem::take(self);
            *self = Tracker { health, tokens, voters, heard_after: index, ..Tracker::default() };
        }
    }

    /// Takes the acts of the current entry. `is_timed` says that the entry has a time of its own.
    pub fn note_acts(&mut self, acts: impl Iterator<Item = Act>, is_timed: bool) {
        /// A new cluster elects its first leader right after its configuration.
        const FIRST_ELECTION: Index = Index(2);
        let now = self.health.now();
        for act in acts.filter(|act| act.effect != Effect::Nothing && act.at.index == now.index) {
            match &act.action {
                Action::Cluster(ClusterAction::Elected) if is_timed && now.index > FIRST_ELECTION => {
                    self.elections = Some(EventSeries::with(self.elections, now, ELECTIONS));
                    self.recent_elections.retain(|earlier| now.is_within(RECENT_ELECTIONS, *earlier));
                    self.recent_elections.push(now);
                    self.touched.push(CheckTarget::Servers);
                }
                Action::Object(token, ObjectAction::Deleted)
                    if token.kind == ObjectKind::Token && act.sender.is_user() =>
                {
                    self.replace_token(&token.key.id);
                }
                _ => {}
            }
            self.operations.note(&act);
            self.note_stop(&act);
            self.restart_drivers.note_request(&act.action, now.index);
            self.health.note_job_act(&act);
            let accessor = act.sender.accessor().to_owned();
            let target = self.health.acts.note(act, now);
            if !accessor.is_empty() {
                self.token_used(&accessor, target);
            }
        }
    }

    /// Takes an entry without a state. `request` is `None` for raft's own entries.
    pub fn unreplayed(&mut self, record: &Record<'_>, request: Option<TrackedRequest<'_>>, senders: &Senders<'_>) {
        self.voters.read(record, self.health.now());
        if let Some(request) = request {
            self.health.request(request);
            self.request(request, senders);
        }
    }

    /// Takes what a command itself shows, whether or not it has a state.
    fn request(&mut self, request: TrackedRequest<'_>, senders: &Senders<'_>) {
        let now = self.health.now();
        match request.message {
            // Without a state, nothing shows whether a check-and-set took effect.
            Message::SchedulerConfig(set) if request.state.is_some() || !set.cas => {
                let by = user_of(request.data, senders);
                self.scheduler.configure(&read_at(request.data, set.config.at), now, by);
            }
            Message::VarApplyState(write) if request.state.is_some() => {
                self.restart_drivers.note(write, request.data, now, || user_of(request.data, senders));
            }
            Message::VolumeClaimDelete(_) => self.claim_deleted = now.index,
            Message::CsiVolumeClaim(claim) => self.claim_requested(claim),
            Message::CsiVolumeClaimBatch(batch) => {
                for claim in &batch.claims {
                    self.claim_requested(claim);
                }
            }
            Message::AclTokenUpsert(_) => {
                let is_login = senders.of_entry(Some(request.message), request.data) == Sender::Server;
                let upserted: UpsertedTokens<'_> = read_at(request.data, 1);
                for token in &upserted.tokens {
                    self.token_written(token, is_login);
                }
            }
            _ => {}
        }
    }

    /// Takes an entry that has been applied to a state.
    pub fn entry(&mut self, entry: &Replayed<'_>, now: Mark, stored: &StoredValues<'_>, senders: &Senders<'_>) {
        self.compare_jobs(entry, now);
        self.health.entry(entry, now, stored);
        if self.voters.read(entry.record, now) {
            self.touched.push(CheckTarget::Servers);
        }
        let state = entry.state;
        let data = entry.record.data;
        let Some(Ok(message)) = entry.message else { return };
        if entry.step.changes.is_empty() {
            return;
        }
        self.request(TrackedRequest { message, data, state: Some(state), stored }, senders);
        for change in &entry.step.changes {
            match change {
                RowChange::Node { id, before: Some(before) }
                    if before.status() == NodeStatus::Ready
                        && state.node(id).is_some_and(|node| node.status() != NodeStatus::Ready) =>
                {
                    self.node_lost(id, state, now);
                }
                RowChange::Row { table: TableName::CsiVolumes, key, .. } => self.volume_changed(key, state, now),
                RowChange::Row { table: TableName::CsiPlugins, key, .. } => self.plugin_changed(key, state, now),
                RowChange::Row { table: table @ TableName::ServiceRegistrations, key, before } => {
                    self.date_registration(key, state, now);
                    let row = state.row(*table, key).or(before.as_ref());
                    if let Some(alloc) = row.and_then(|row| state.alloc(&row.service()?.alloc_id)) {
                        let is_deletion = matches!(message, Message::ServiceDeleteById(_));
                        let by = if is_deletion { user_of(data, senders) } else { None };
                        self.compare_registrations(alloc, now, by.as_ref(), state, stored);
                    }
                }
                RowChange::Row { table: TableName::AclPolicies, key, before: Some(before) } => {
                    let by = user_of(data, senders);
                    self.policy_changed(key, before, by, state, stored);
                }
                _ => {}
            }
        }
        for alloc in entry.net.allocs.iter().filter_map(|row| row.after.or(row.before)) {
            self.compare_registrations(alloc, now, None, state, stored);
        }
        self.scheduler.count(entry.net, now);
        let changes = &mut self.health.changes;
        self.touched.extend(changes.jobs.drain(..).map(CheckTarget::Job));
        self.touched.extend(changes.nodes.drain(..).map(CheckTarget::Node));
        // An allocation that has just ended may hold a volume, or may be the last that a drain or a dead node waited
        // for.
        let ended = entry.net.allocs.iter().filter(|row| row.after.is_none_or(|alloc| alloc.is_client_terminal()));
        for alloc in ended.filter_map(|row| row.before).filter(|alloc| !alloc.is_client_terminal()) {
            self.holder_ended(&alloc.id, state);
            if state.node(&alloc.node_id).is_some_and(|row| row.drain.is_some() || row.status() == NodeStatus::Down) {
                self.touched.push(CheckTarget::Node(alloc.node_id.clone()));
            }
        }
    }

    /// The jobs that have just begun to fail may have lost a provider with this node, so they are examined again.
    fn node_lost(&mut self, node: &Id, state: &State, now: Mark) {
        let mut allocs = self.health.allocs_on(node).filter_map(|id| state.alloc(id));
        if allocs.any(|alloc| self.health.graph.offered_by(&alloc.job_key).next().is_some()) {
            self.provider_lost = Some(now);
            self.touched.extend(self.health.newly_failing().cloned().map(CheckTarget::Job));
        }
    }

    /// Bounds the memory of a doctor that follows a log.
    pub fn forget_old(&mut self) {
        self.health.forget_old();
        self.forget_expired_tokens();
        self.forget_old_stops();
        self.restart_drivers.forget_old(self.health.now());
    }

    /// Makes the tracker fit the state of a snapshot.
    pub fn load(&mut self, state: &State, stored: &StoredValues<'_>, now: Mark) {
        self.start_over_unless_at(now.index);
        self.health.load(state, stored, now);
        self.scheduler.load(state, stored);
        self.load_stops(state);
        self.load_storage(state);
        self.load_registrations(state, stored);
        self.load_tokens(state, stored);
        self.touched.clear();
    }
}

/// Returns the sender of a command, unless that is Nomad itself or unknown.
fn user_of(data: &[u8], senders: &Senders<'_>) -> Option<Sender> {
    let sender = senders.of_token(data);
    sender.is_user().then_some(sender)
}
