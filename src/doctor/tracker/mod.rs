//! What the checks need and the state does not keep: task events, when things began, and who sent what.
//!
//! Requests fill the tracker, so entries that are older than every snapshot count too. A snapshot adds what is missing.

pub mod acts;
pub mod allocs;
pub mod jobs;
pub mod nodes;
pub mod scheduler;

use foldhash::HashMap;

use super::Mark;
use super::stored::{StoredValues, read_at};
use super::targets::is_node_changed;
use crate::acts::Act;
use crate::acts::senders::{Sender, Senders};
use crate::entry::message::Message;
use crate::fsm::id::Id;
use crate::fsm::outcome::RowChange;
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::types::{Index, JobKey};
use acts::RecentActs;
use allocs::TrackedAlloc;
use jobs::TrackedJob;
use nodes::TrackedNode;
use scheduler::TrackedScheduler;

#[derive(Default)]
pub(super) struct Tracker {
    allocs: HashMap<Id, TrackedAlloc>,
    jobs: HashMap<JobKey, Box<TrackedJob>>,
    pub nodes: HashMap<Id, TrackedNode>,
    pub scheduler: TrackedScheduler,
    pub acts: RecentActs,
    /// The last entry that deleted a volume claim. Only the server knows which claim that was.
    pub claim_deleted: Index,
    /// Every change of the state after this entry was seen.
    pub replayed_from: Index,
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

    /// Moves on to an entry without a state. What came before a gap or a restore says nothing of the time after it.
    pub fn advance(&mut self, entry: Mark) {
        if entry.index != self.now.index.next() {
            *self = Tracker::default();
        }
        self.now = entry;
    }

    /// Takes the acts of the current entry.
    pub fn note_acts(&mut self, acts: impl Iterator<Item = Act>) {
        acts.for_each(|act| self.acts.note(act, self.now));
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
                RowChange::Alloc { id, .. } if state.alloc(id).is_none() => _ = self.allocs.remove(id),
                RowChange::Node { id, before } => match state.node(id) {
                    Some(node) if is_node_changed(before.as_deref(), Some(node)) => {
                        self.nodes.insert(id.clone(), TrackedNode::read(node, stored));
                    }
                    Some(_) => {}
                    None => _ = self.nodes.remove(id),
                },
                _ => {}
            }
        }
        self.scheduler.count(entry.net);
        self.job_changes(entry);
    }

    /// Makes the tracker fit the state of a snapshot.
    pub fn load(&mut self, state: &State, stored: &StoredValues<'_>, now: Mark) {
        if now.index != self.now.index {
            *self = Tracker::default();
        }
        (self.now, self.replayed_from) = (now, now.index);
        self.nodes = state.nodes().map(|node| (node.id.clone(), TrackedNode::read(node, stored))).collect();
        self.scheduler.load(state, stored);
        self.load_allocs(state, stored);
        self.load_jobs(state, stored);
    }
}
