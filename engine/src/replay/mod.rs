//! This module is the library's entry point. It replays the log of a Nomad server and passes every entry to
//! subscribers.
//!
//! `ReplaySource` opens the evidence, `backups` adds further states to it, and `whatif` alters the log if the user asks
//! "what if". `range` finds the entries that were asked for, and `moments` says what they lack. `rules` and `infer`
//! choose the rules of a Nomad version, and `base` chooses the state to start from. `setup` makes those choices in
//! order, and `steps` has the loop that applies the entries and calls the subscribers. `states` says which entry
//! the resulting state belongs to.
//!
//! `committed` says how certain it is that an entry was committed, and `follow` continues a replay beside a running
//! server. `counts` describes what an entry does to the children of a parent, and `reconstruct` works that out for the
//! entries that have no state. `excerpt` lets a replay pass deliberate gaps, and `unused` notes the entries of a JSON
//! log that had no effect.
//!
//! The module does not know what subscribers are looking for, and prints nothing: remarks go to [`notes::Notes`].
//!
//! ```text
//! let source = ReplaySource::open(path, ())?;
//! if let Some(mut replay) = source.replay(&ReplayPlan::default(), ())? {
//!     replay.run(&mut [&mut subscriber])?;
//!     println!("{} jobs after entry {}", replay.state().jobs().count(), replay.reached.index);
//! }
//! ```

use std::borrow::Cow;
use std::mem;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use crate::entry::message_type::{MessageTypes, number_of};
use crate::error::Error;
use crate::evidence::server_files::ServerFiles;
use crate::evidence::{self, Damage, DamageKind, Evidence, EvidenceError, NoLog, Record};
use crate::fsm::Fsm;
use crate::fsm::state::{State, StateMismatch};
use crate::types::{Index, Position};

mod ahead;
mod backups;
pub mod base;
pub mod clock;
pub mod committed;
#[doc(hidden)]
pub mod counts;
mod doubts;
mod excerpt;
pub mod follow;
mod infer;
pub mod job_view;
mod lookup;
mod moments;
pub mod net;
pub mod notes;
pub mod range;
#[doc(hidden)]
pub mod reconstruct;
pub mod rules;
mod setup;
pub mod snapshots;
pub mod start;
mod states;
mod steps;
mod submissions;
mod unreplayed;
mod unused;
pub mod whatif;

use base::{Base, Holdings};
use infer::trial::Trial;
use notes::Notes;
use range::Range;
use reconstruct::Reconstruction;
use rules::{Chosen, RulesName};
use snapshots::SnapshotCache;
use start::Later;
use submissions::SubmissionTrail;
use whatif::Altered;

#[doc(hidden)]
pub use infer::trial::TrialReader;
#[doc(hidden)]
pub use setup::JsonLogWithoutBase;
#[doc(hidden)]
pub use states::OlderState;
#[doc(hidden)]
pub use steps::UncomparedSnapshots;
pub use steps::apply;
#[doc(hidden)]
pub use steps::preceded_by;
pub use steps::{Checkpoints, Reached, Rebased, Replayed, Subscriber, replay};
#[doc(hidden)]
pub use unused::UnusedEntries;

/// Opens the evidence that `path` names, as [`evidence::open`] does.
pub fn open(path: &Path) -> Result<Evidence, EvidenceError> {
    evidence::open(path, number_of)
}

/// Evidence that can still be altered before it is replayed.
pub struct ReplaySource {
    pub evidence: Evidence,
    /// The last entry that other evidence than the log proves to be committed.
    pub proven: Index,
    /// A phrase for each alteration of the log. If there is any, the answers describe a history that did not happen.
    pub altered: Vec<String>,
}

/// What a replay is for, which decides where it starts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Purpose {
    /// The replay is to show as much of the past as possible, so it starts from the oldest base.
    #[default]
    History,
    /// Only the state at the end of the range is wanted, so the replay starts from the newest base that reaches it.
    State,
}

/// How far back in the log the range of a replay may begin.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Lookback {
    /// To the oldest state.
    #[default]
    States,
    /// To the oldest entry, for the counts that can be reconstructed. Unlike `Entries`, this needs a state somewhere.
    Counts,
    /// To the oldest entry.
    Entries,
}

/// Says how to replay a log. The default is to replay all of it.
#[derive(Clone, Debug, Default)]
pub struct ReplayPlan {
    pub purpose: Purpose,
    pub range: Range,
    pub rules: RulesName,
    /// If true, the replay starts from an empty state when the evidence has no state to start from.
    pub from_nothing: bool,
    /// The names of the message types. The type named `JobRestartRequestType` is replayed as a job restart.
    pub types: MessageTypes,
}

/// Says how to start a replay, beyond what its plan says.
#[doc(hidden)]
#[derive(Default)]
pub struct StartOptions<'o> {
    pub lookback: Lookback,
    /// True if the caller will call [`Replay::settle_rules`] before it runs the replay. The inference can then wait for
    /// that call. For [`Purpose::State`], it can also settle on any version that gives the right state.
    pub infers_lazily: bool,
    /// This gets every entry of the log before the replay starts, in the same pass as the inference.
    pub preview: Option<EntryPreview<'o>>,
}

type EntryPreview<'o> = &'o mut dyn FnMut(&Record<'_>);

impl ReplaySource {
    pub fn open(path: &Path, notes: impl Notes) -> Result<Self, EvidenceError> {
        let source = ReplaySource::open_unverified(path, notes)?;
        Ok(ReplaySource { proven: committed::by_snapshots(&source.evidence), ..source })
    }

    /// Leaves the checksums of the snapshots to the replay, which reads them anyway. Until then, `proven` is 0.
    #[doc(hidden)]
    pub fn open_unverified(path: &Path, mut notes: impl Notes) -> Result<Self, EvidenceError> {
        let evidence = open(path)?;
        for note in &evidence.window.notes {
            notes.note(note.as_str());
        }
        Ok(ReplaySource { proven: Index(0), evidence, altered: Vec::new() })
    }

    /// Ends the log at the last entry that is proven to be committed, and leaves out unproven entries before gaps.
    pub fn leave_out_uncommitted(&mut self, mut notes: impl Notes) -> Result<(), Error> {
        let evidence = &mut self.evidence;
        let proven = committed::proven(evidence, self.proven.max(committed::by_snapshots(evidence)))?;
        let unproven = committed::unproven_before_gaps(evidence);
        for range in &unproven {
            notes.note(committed::left_out(&evidence.window.path, range));
        }
        evidence.omit(unproven);
        let Some((first, last)) = evidence.log.bounds() else { return Ok(()) };
        let path = &evidence.window.path;
        let has_base =
            evidence.snapshots.iter().any(|snapshot| snapshot.info().index <= proven && snapshot.is_usable());
        if proven < first && !has_base {
            return Err(Error::OutOfEvidence(format!(
                "{path}: no entry of the log is proven to be committed; leave --committed-only out, or give the \
                 directories of the other servers to audit"
            )));
        }
        if proven < last {
            notes.note(committed::left_out(path, &(proven.next()..=last)));
            let log = mem::replace(&mut evidence.log, Box::new(NoLog));
            evidence.log = Box::new(Altered::up_to(log, proven));
        }
        Ok(())
    }

    /// Brings a replay to its base. Returns `None` if the range is empty, which the notes explain.
    pub fn replay(self, plan: &ReplayPlan, notes: impl Notes) -> Result<Option<Replay>, Error> {
        self.start(plan, StartOptions::default(), notes).map_err(JsonLogWithoutBase::into_public)
    }

    /// Brings a replay to its base, for subscribers that also read [`Subscriber::unreplayed`] entries. The range can
    /// begin and end before the base; [`Replay::state`] is then later than the range.
    pub fn replay_whole_log(self, plan: &ReplayPlan, notes: impl Notes) -> Result<Option<Replay>, Error> {
        let options = StartOptions { lookback: Lookback::Entries, ..StartOptions::default() };
        self.start(plan, options, notes).map_err(JsonLogWithoutBase::into_public)
    }
}

/// A state machine with its position in the evidence. It starts at its *base*, which is a snapshot or an empty state.
pub struct Replay {
    pub evidence: Arc<Evidence>,
    /// The last entry that other evidence than the log proves to be committed.
    pub proven: Index,
    /// A phrase for each alteration of the log, as in [`ReplaySource::altered`].
    pub altered: Vec<String>,
    /// True if a run that ends at damage is to say that `--salvage` can help.
    #[doc(hidden)]
    pub suggests_salvage: bool,
    pub chosen: Chosen,
    /// This is set until [`Replay::settle_rules`] has finished a lazy inference.
    trial: Option<Box<Trial>>,
    /// True if the subscribers of the next run know its first state from the trial.
    continues_trial: bool,
    pub holdings: Holdings,
    pub base: Base,
    /// The oldest state on which the end of the range depends. An earlier base only adds history.
    #[doc(hidden)]
    pub required_base: Index,
    /// The first entry that is asked for, and the last that is replayed.
    pub range: (Index, Index),
    /// The range as the user gave it, before it was resolved to indexes.
    asked: Range,
    /// The missing entries in which the time that ends the range can lie.
    missing_at_end: Option<Damage>,
    lookback: Lookback,
    /// How far the replay has come, and what makes its answers unsure.
    pub reached: Reached,
    fsm: Fsm,
    snapshots: SnapshotCache,
    /// The state at the base, if it was kept for the next rewind.
    base_state: Option<State>,
    submissions: SubmissionTrail,
    unused: UnusedEntries,
    reconstruction: OnceLock<Arc<Reconstruction>>,
    /// The disagreements with snapshots that [`Replay::warn_of_mismatches`] has not seen yet.
    mismatches: Vec<StateMismatch>,
    /// The last snapshot whose mismatch has been reported.
    warned_up_to: Index,
    /// The last entry whose doubt has been reported.
    doubts_stated_up_to: Index,
}

impl Replay {
    /// The last index that the evidence knows of.
    pub fn last(&self) -> Index {
        self.holdings.last().unwrap_or_default()
    }

    /// Returns the first entry of the range, if the user has given a start.
    pub fn since(&self) -> Option<Index> {
        self.asked.since.map(|_| self.range.0)
    }

    /// True if the range was asked to begin before the base, or before a gap that the replay passes without a doubt. The
    /// evidence does not show all that happened there.
    pub fn begins_before_base(&self) -> bool {
        let base = self.base.index().max(self.required_base);
        base > Index(0) && self.since().is_some_and(|since| since <= base)
    }

    /// Fails if the range ends before the base, so that the replay has no state for its end.
    #[doc(hidden)]
    pub fn check_last_state(&self) -> Result<(), Error> {
        if self.range.1 < self.base.index() {
            return Err(self.holdings.before_base(self.range.1, self.base.index()));
        }
        Ok(())
    }

    /// Returns the files beside the log, if the replay has the state that they describe. That is the real state after
    /// the server's last entry.
    #[doc(hidden)]
    pub fn server_files(&self) -> Option<&ServerFiles> {
        let listing = self.evidence.log.facts().server_files?;
        let is_at_last_entry = self.reached.index == listing.last_entry && self.range.1 == listing.last_entry;
        (is_at_last_entry && self.altered.is_empty()).then_some(&listing.files)
    }

    fn pass_server_files(&self, subscribers: &mut [&mut dyn Subscriber]) {
        if let Some(files) = self.server_files() {
            for subscriber in subscribers {
                subscriber.server_files(files, self.fsm.state());
            }
        }
    }

    /// Replays up to the end of the range.
    pub fn run(&mut self, subscribers: &mut [&mut dyn Subscriber]) -> Result<(), EvidenceError> {
        self.run_to(self.range.1, subscribers)?;
        self.pass_server_files(subscribers);
        for damage in self.snapshots.damage().cloned().map(Damage::somewhere) {
            for subscriber in subscribers.iter_mut() {
                subscriber.damage(&damage);
            }
        }
        for why in self.evidence.snapshots.iter().filter_map(|snapshot| snapshot.damage()) {
            let damage = Damage::somewhere(format!("a snapshot cannot be compared with the replay: {why}"));
            for subscriber in subscribers.iter_mut() {
                subscriber.damage(&damage);
            }
            self.reached.passed.push(damage);
        }
        let log = &*self.evidence.log;
        let at_end = log.bounds().is_none_or(|(_, last)| last <= self.reached.index);
        if !at_end || !self.asked.is_open(self.last()) || self.reached.stopped_by.is_some() {
            return Ok(());
        }
        for damage in evidence::damage_outside(log, self.base.index().next())? {
            for subscriber in subscribers.iter_mut() {
                subscriber.damage(&damage);
            }
            match (damage.kind, damage.first) {
                // No replayed state depends on damage before the base.
                (_, Some(index)) if index <= self.base.index() => {}
                (DamageKind::UndecodableEntry, Some(index)) => self.reached.undecodable.push(index),
                _ if self.reached.stopped_by.is_none() => self.reached.stopped_by = Some(damage),
                _ => {}
            }
        }
        Ok(())
    }

    /// Replays up to and including the entry `to`. A further run continues from there.
    pub fn run_to(&mut self, to: Index, subscribers: &mut [&mut dyn Subscriber]) -> Result<(), EvidenceError> {
        let Reached { index, term, .. } = self.reached;
        if !mem::take(&mut self.continues_trial) {
            self.begin_run(to, subscribers)?;
        }
        let mut later = Later::new(index, &self.evidence, Cow::Borrowed(&self.chosen), mem::take(&mut self.snapshots));
        later.required_base = self.required_base;
        let mut all = steps::preceded_by(&mut self.submissions, subscribers);
        all.push(&mut self.unused);
        let reached = steps::resume(&*self.evidence.log, &mut self.fsm, (index, term), to, &mut later, &mut all)?;
        self.snapshots = later.cache;
        self.mismatches.extend(later.mismatches);
        self.fsm.upgrade_to(reached.index);
        self.reached.go_on_to(reached);
        self.note_damaged_snapshots();
        Ok(())
    }

    /// Warns once of each doubt so far, and of each snapshot that disagrees with the replay, also after a rewind.
    #[doc(hidden)]
    pub fn warn_of_mismatches(&mut self, mut notes: impl Notes) {
        self.warn_of_doubts(&mut notes);
        for mismatch in self.mismatches.drain(..) {
            if mismatch.snapshot > self.warned_up_to {
                self.warned_up_to = mismatch.snapshot;
                match backups::backup_at(&self.evidence, mismatch.snapshot) {
                    Some(path) => notes.warn(format!("{path}: {mismatch}")),
                    None => notes.warn(mismatch.to_string()),
                }
            }
        }
    }

    fn note_damaged_snapshots(&mut self) {
        for detail in self.snapshots.damage() {
            if self.reached.passed.iter().all(|damage| damage.detail != *detail) {
                self.reached.passed.push(Damage::somewhere(detail.clone()));
            }
        }
    }

    /// Passes the subscribers what comes before the next entry.
    fn begin_run(&mut self, to: Index, subscribers: &mut [&mut dyn Subscriber]) -> Result<(), EvidenceError> {
        if self.reached.index == self.base.index() {
            self.read_up_to_base(to, subscribers)?;
        }
        for subscriber in subscribers {
            subscriber.base(self.fsm.state(), self.reached.index, self.reached.term);
        }
        Ok(())
    }

    fn read_up_to_base(&mut self, to: Index, subscribers: &mut [&mut dyn Subscriber]) -> Result<(), EvidenceError> {
        let unreadable = unreplayed::scan(&*self.evidence.log, Index(1)..=to.min(self.base.index()), subscribers)?;
        if self.lookback == Lookback::Entries {
            let since = self.since().unwrap_or_default();
            let is_asked_for = |damage: &Damage| damage.last.is_none_or(|last| last >= since);
            self.reached.passed.extend(unreadable.into_iter().filter(is_asked_for));
            if matches!(self.base, Base::Nothing(_)) {
                let detail = "there is no state to start from, so entries show less detail; copy the snapshots as \
                              well, or give a backup with --backup FILE";
                self.reached.passed.push(Damage::somewhere(detail.into()));
            }
        }
        Ok(())
    }

    /// Prepares a replay at its base to run twice in the same way. The second run then reads only the snapshots that
    /// disagree with it.
    #[doc(hidden)]
    pub fn prepare_rewind(&mut self) {
        if self.reached.index == self.base.index() {
            self.base_state = Some(self.state().clone());
            self.snapshots.reproduced.get_or_insert_default();
        }
    }

    /// Goes back to the base: the next run begins there.
    pub fn rewind(&mut self) -> Result<(), EvidenceError> {
        let index = self.base.index();
        let term = self.base.term(&self.evidence);
        self.continues_trial = false;
        self.fsm = match self.base_state.take() {
            Some(state) => start::with_state(&self.chosen, self.base, state, index),
            None => {
                let (fsm, _) = self.again(None)?;
                fsm
            }
        };
        self.reached =
            Reached { index, term, passed: self.missing_at_end.clone().into_iter().collect(), ..Reached::default() };
        Ok(())
    }

    /// Goes to a state of the same log that was saved earlier: the next run begins there.
    #[doc(hidden)]
    pub fn go_to(&mut self, state: State, (index, term): Position) {
        self.fsm = start::with_state(&self.chosen, self.base, state, index);
        self.reached = Reached { index, term, ..Reached::default() };
    }

    /// Returns a second replay at the same entry. The two share the evidence, and the rows that neither changes.
    #[doc(hidden)]
    pub fn fork(&self) -> Replay {
        Replay {
            evidence: self.evidence.clone(),
            altered: self.altered.clone(),
            chosen: self.chosen.clone(),
            trial: None,
            continues_trial: false,
            holdings: self.holdings.clone(),
            missing_at_end: self.missing_at_end.clone(),
            reached: self.reached.clone(),
            fsm: start::with_state(&self.chosen, self.base, self.state().clone(), self.reached.index),
            snapshots: SnapshotCache::default(),
            base_state: None,
            submissions: self.submissions.clone(),
            unused: self.unused.clone(),
            reconstruction: self.reconstruction.clone(),
            mismatches: Vec::new(),
            ..*self
        }
    }

    /// Returns a new state machine at this snapshot, or at the base for `None`, together with its index and term.
    pub fn again(&self, snapshot: Option<Index>) -> Result<(Fsm, Position), EvidenceError> {
        let base = snapshot.map_or(self.base, Base::Snapshot);
        // The notes about the snapshot were given when it was first read.
        start::under(&self.chosen, &self.evidence, base, &mut SnapshotCache::default(), ())
    }

    /// The state after the entry `reached.index`. After a hole, that entry can be long before the end of the range.
    pub fn state(&self) -> &State {
        self.fsm.state()
    }

    /// The state machine as the replay left it, to try further entries.
    pub fn fsm(&mut self) -> &mut Fsm {
        &mut self.fsm
    }
}
