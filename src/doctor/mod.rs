//! What is wrong with jobs, nodes and the cluster, since when, and what led to it.
//!
//! [`Doctor`] subscribes to a replay. It notes in `tracker/` what the state forgets. After each entry it runs the
//! `checks/` on what the entry touched, and `episodes.rs` opens and closes problems by their answers.

mod causes;
mod checks;
mod constraints;
mod episodes;
mod job_view;
mod problem;
mod report;
mod results;
mod stored;
mod targets;
mod tracker;
mod view;

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::acts::{ActReader, Scope, decode};
use crate::entry::message::Message;
use crate::evidence::{Evidence, Record};
use crate::fsm::state::State;
use crate::replay::clock::{self, EntryTime};
use crate::replay::{Rebased, Replay, Replayed, Subscriber};
use crate::rows::Bodies;
use crate::types::{Index, Term};
pub(crate) use checks::wrong_count;
use episodes::Episodes;
pub(crate) use episodes::ProblemRevision;
pub use problem::{Mark, Problem, ProblemCause, ProblemEvidence, ProblemObject, ProblemSeverity};
pub use report::{DoctorReport, Incident};
use stored::StoredValues;
use targets::CheckTarget;
use tracker::{TrackedRequest, Tracker};
use view::{ClusterView, Occasion};

/// The reader of acts forgets deleted jobs and nodes once in so many entries.
const SWEEP_ENTRIES: u64 = 4096;

/// Finds the problems in a replay. Its memory follows what is alive, apart from the resolved problems.
pub struct Doctor<'b> {
    stored: StoredValues<'b>,
    reader: ActReader<'b>,
    tracker: Tracker,
    episodes: Episodes,
    now: Mark,
    /// When each snapshot of the evidence was taken.
    snapshots: Vec<Mark>,
    /// Who to examine again when the log's time has passed so many unix nanoseconds.
    rechecks: BTreeSet<(i64, CheckTarget)>,
    has_base: bool,
}

impl<'b> Doctor<'b> {
    /// For a replay that has not run yet.
    pub fn new(replay: &Replay, bodies: &'b dyn Bodies) -> Self {
        let snapshots = replay.evidence.snapshots.iter().map(|snapshot| snapshot.info()).map(|info| Mark {
            index: info.index,
            time: clock::taken_at(info).map(|at| at.time),
            or_earlier: false,
        });
        Doctor {
            stored: StoredValues::new(bodies),
            reader: ActReader::of_log(replay, bodies, Scope::Cluster),
            tracker: Tracker::default(),
            episodes: Episodes::default(),
            now: Mark::default(),
            snapshots: snapshots.collect(),
            rechecks: BTreeSet::new(),
            has_base: false,
        }
    }

    /// The last entry or snapshot that was examined.
    pub fn now(&self) -> Mark {
        self.now
    }

    /// The resolved problems and the open ones. `state` is that of the replay.
    pub fn problems(&self, state: &State) -> Vec<Problem> {
        let cluster =
            ClusterView::new(state, &self.tracker, &self.stored, &self.reader.senders, self.now, Occasion::Entry);
        self.episodes.problems(&cluster)
    }

    /// From now on, notes each change in the description of a problem.
    pub(crate) fn keep_revisions(&mut self) {
        self.episodes.keep_revisions();
    }

    pub(crate) fn take_revisions(&mut self) -> Vec<ProblemRevision> {
        self.episodes.take_revisions()
    }

    pub fn forget_resolved(&mut self) {
        self.episodes.forget_resolved();
    }

    /// False if the body of a row could not be read, so that a check may have missed something.
    pub fn is_complete(&self) -> bool {
        self.stored.was_all_readable()
    }

    fn advance(&mut self, index: Index, time: Option<EntryTime>) {
        self.now = Mark { index, time: time.map(|at| at.time).or(self.now.time), or_earlier: false };
    }

    fn examine(&mut self, targets: Vec<CheckTarget>, state: &State, occasion: Occasion) {
        let cluster = ClusterView::new(state, &self.tracker, &self.stored, &self.reader.senders, self.now, occasion);
        for target in &targets {
            self.episodes.examine(target, &cluster);
            self.rechecks.extend(cluster.take_recheck().map(|time| (time, target.clone())));
        }
        self.episodes.release_nodes(self.now);
        self.episodes.revise(&ClusterView { occasion: Occasion::Entry, ..cluster }, &targets);
    }

    fn examine_all(&mut self, state: &State, index: Index, occasion: Occasion) {
        let heard = self.tracker.last_entry();
        let taken = self.snapshots.iter().find(|taken| taken.index == index).and_then(|taken| taken.time);
        let time = heard.time.filter(|_| heard.index == index).or(taken).or(self.now.time);
        let time = time.or_else(|| Mark::at(index, state.allocs().map(|alloc| alloc.modify_time).max()?).time);
        self.now = Mark { index, time, or_earlier: false };
        self.tracker.load(state, &self.stored, self.now);
        let mut targets = targets::all(state);
        targets.extend(self.episodes.targets());
        self.examine(targets, state, occasion);
    }
}

/// The doctor needs what people did, and the failures of deployments. Other acts of a job's scope are slow to read.
fn scope_for(message: Option<&Message<'_>>) -> Scope {
    match message {
        Some(Message::DeploymentStatusUpdate(_) | Message::DeploymentAllocHealth(_)) => Scope::Job,
        _ => Scope::Cluster,
    }
}

impl Subscriber for Doctor<'_> {
    fn refreshed(&mut self, evidence: &Arc<Evidence>) {
        self.reader.refreshed(evidence);
    }

    fn wants_unreplayed(&self) -> bool {
        true
    }

    fn unreplayed(&mut self, record: &Record<'_>) {
        // No state may follow a hole, and the tracker must go on fitting the last one.
        if self.has_base && self.snapshots.iter().all(|taken| taken.index < record.index) {
            return;
        }
        let time = EntryTime::of_record(record).map(|at| at.time).or(self.tracker.last_entry().time);
        self.tracker.advance(Mark { index: record.index, time, or_earlier: false });
        let message = decode(record);
        self.reader.scope = scope_for(message.as_ref());
        self.reader.unreplayed(record);
        self.tracker.note_acts(self.reader.acts.drain(..));
        if let Some(message) = &message {
            let (stored, senders) = (&self.stored, &self.reader.senders);
            self.tracker.request(TrackedRequest { message, data: record.data, state: None, stored, senders });
        }
    }

    fn base(&mut self, state: &State, index: Index, term: Term) {
        self.reader.base(state, index, term);
        if !std::mem::replace(&mut self.has_base, true) {
            self.examine_all(state, index, Occasion::Snapshot);
        }
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.reader.rebase(rebased);
        self.examine_all(rebased.state, rebased.index, Occasion::Snapshot);
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        self.reader.restore(restored);
        self.examine_all(restored.state, restored.index, Occasion::Restore);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        self.advance(entry.record.index, EntryTime::of(&entry));
        self.reader.scope = scope_for(entry.message.and_then(|message| message.as_ref().ok()));
        self.reader.entry(entry);
        self.tracker.entry(&entry, self.now, &self.stored, &self.reader.senders);
        self.tracker.note_acts(self.reader.acts.drain(..));
        if self.now.index.0.is_multiple_of(SWEEP_ENTRIES) {
            self.reader.forget_unused(entry.state, self.now.index, |_| false);
        }
        let mut targets = targets::touched(&entry, &self.tracker, &self.episodes);
        while self.rechecks.first().is_some_and(|(time, _)| Some(*time) <= self.now.nanos()) {
            targets.extend(self.rechecks.pop_first().map(|(_, target)| target));
        }
        targets.sort_unstable();
        targets.dedup();
        let occasion = match entry.message {
            Some(Ok(Message::EvalDelete(delete))) if !delete.user_initiated => Occasion::Collection,
            Some(Ok(Message::DeploymentDelete(_) | Message::NodeBatchDeregister(_))) => Occasion::Collection,
            _ => Occasion::Entry,
        };
        self.examine(targets, entry.state, occasion);
    }
}
