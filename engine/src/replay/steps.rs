//! The loop that applies the entries of a log to the state machine, and passes each of them to the subscribers.
//!
//! The loop also compares its state with the *checkpoints*, which are the snapshots along the log. It continues from a
//! checkpoint after a hole, and wherever the two disagree.

use std::ops::ControlFlow;
use std::sync::Arc;

use crate::entry::message::Message;
use crate::entry::message_type::is_enterprise;
use crate::entry::split;
use crate::evidence::msgpack::Result as Decoded;
use crate::evidence::server_files::ServerFiles;
use crate::evidence::snapshot::Snapshot;
use crate::evidence::{Damage, DamageKind, Evidence, EvidenceError, Log, Record, Scanned};
use crate::fsm::Fsm;
use crate::fsm::doubt::ReplayDoubt;
use crate::fsm::outcome::{FsmStep, Outcome};
use crate::fsm::rules::Rules;
use crate::fsm::state::{State, StateMismatch, differences};
use crate::replay::lookup::LogLookup;
use crate::replay::net::Net;
use crate::replay::reconstruct::Reconstruction;
use crate::replay::{ahead, excerpt, unreplayed};
use crate::types::{Index, Position, Term};

/// One replayed entry, with the state right after it.
#[derive(Clone, Copy)]
pub struct Replayed<'a> {
    pub record: &'a Record<'a>,
    /// The decoded message. It is `None` for raft's own entries and for an empty command.
    pub message: Option<&'a Decoded<Message<'a>>>,
    pub step: &'a FsmStep,
    pub net: &'a Net<'a>,
    pub state: &'a State,
    pub rules: &'a Rules,
}

impl Replayed<'_> {
    /// Returns what the replay could not decide about this entry.
    #[doc(hidden)]
    pub fn doubt(&self) -> Option<&ReplayDoubt> {
        self.state.doubt_about(self.record.index)
    }

    /// The reason for the outcome. Unlike [`Outcome::detail`], it recognises entries of Nomad Enterprise, and says what
    /// the replay could not decide.
    pub fn detail(&self) -> Option<String> {
        if let Some((index, text)) = &self.state.explained_error
            && *index == self.record.index
        {
            return Some(text.clone());
        }
        match (&self.step.outcome, enterprise_type(self.record)) {
            (Outcome::UnknownType { ignored }, Some(number)) => {
                let reaction = if *ignored { "ignores" } else { "crashes on" };
                Some(format!(
                    "a Nomad Enterprise entry (type {number}), which raftscope cannot replay; \
                     a community server {reaction} it"
                ))
            }
            (Outcome::Applied, _) => self.doubt().map(ToString::to_string),
            (outcome, _) => outcome.detail(self.rules),
        }
    }
}

fn enterprise_type(command: &Record<'_>) -> Option<u8> {
    split(command.data).map(|command| command.kind).filter(|number| is_enterprise(*number))
}

/// A snapshot that the replay continues from, because the two disagree or because entries before it are lost.
#[derive(Clone, Copy)]
pub struct Rebased<'a> {
    /// The state that the replay had come to.
    pub before: &'a State,
    /// The snapshot's state.
    pub state: &'a State,
    pub index: Index,
    pub term: Term,
    /// The differences between the two states that no stated doubt explains. It is empty after a hole or an upgrade.
    pub differences: &'a [String],
}

/// A subscriber receives every entry of a replay, in order of index.
pub trait Subscriber {
    /// Receives the state that the replay starts from. Its index and term are 0 for a server before its first entry.
    fn base(&mut self, _state: &State, _index: Index, _term: Term) {}

    fn entry(&mut self, entry: Replayed<'_>);

    /// The replay goes on from the state of a snapshot, which is what the server had.
    fn rebase(&mut self, _rebased: Rebased<'_>) {}

    /// Somebody restored a backup, which replaces the state. No entry is lost.
    fn restore(&mut self, restored: Rebased<'_>) {
        self.rebase(restored);
    }

    /// Returns true to receive [`Subscriber::unreplayed`] entries, which costs an extra pass over them.
    fn wants_unreplayed(&self) -> bool {
        false
    }

    /// Receives an entry that has no state to be applied to. The entries up to the base come before
    /// [`Subscriber::base`], and the entries after a hole come before [`Subscriber::rebase`].
    fn unreplayed(&mut self, _record: &Record<'_>) {}

    /// Reports an entry that cannot be decoded, or a hole. At a hole, the replay ends or continues from a later
    /// snapshot.
    fn damage(&mut self, _damage: &Damage) {}

    /// A followed log has changed. Older evidence lacks the new terms and snapshots, and holds deleted files open.
    fn refreshed(&mut self, _evidence: &Arc<Evidence>) {}

    /// The replay has reached the server's last entry, and these are the files beside the log. For a followed log,
    /// this is called again after new entries, and whenever the files have changed.
    #[doc(hidden)]
    fn server_files(&mut self, _files: &ServerFiles, _state: &State) {}

    /// A followed log has a new hole. These counts of the entries after it replace the replay's earlier reconstruction.
    #[doc(hidden)]
    fn reconstructed(&mut self, _reconstruction: &Arc<Reconstruction>) {}

    /// True when this subscriber needs no more entries. The replay then ends, for the other subscribers as well.
    fn is_done(&self) -> bool {
        false
    }
}

/// Snapshots along the log, to compare the replay with.
pub trait Checkpoints {
    /// Returns the index of the next snapshot that has not been loaded.
    fn next(&self) -> Option<Index> {
        None
    }

    /// Loads the next snapshot and its term. Returns `None` if it cannot be read, or if the rules refuse it and it is
    /// not `needed`.
    fn load(&mut self, _needed: bool) -> Option<(State, Term)> {
        None
    }

    /// Returns true if a restore left this hole.
    fn is_restore(&self, _hole: &Damage) -> bool {
        false
    }

    /// Returns true if the answer needs no state from before this hole, so that the hole does not make it unsure.
    #[doc(hidden)]
    fn is_harmless(&self, _hole: &Damage) -> bool {
        false
    }

    /// Returns true if the server changed its version since the snapshot before this one. The log does not show exactly
    /// when, so the replay need not reproduce this snapshot.
    fn spans_upgrade(&self, _snapshot: Index) -> bool {
        false
    }

    /// If this is the first entry after an upgrade, the state that the server loaded: its newest snapshot, with the
    /// later entries applied again under the new rules.
    fn upgraded_state(&mut self, _entry: Index) -> Option<State> {
        None
    }

    /// The snapshot that was loaded last disagrees with the replay.
    #[doc(hidden)]
    fn note_mismatch(&mut self, _mismatch: StateMismatch) {}

    /// The snapshot that was loaded last agrees with the replay.
    #[doc(hidden)]
    fn note_match(&mut self) {}

    /// Passes the next snapshot and returns true, if it has agreed with an earlier run of this replay.
    #[doc(hidden)]
    fn pass_if_matched(&mut self) -> bool {
        false
    }

    /// Returns all snapshots of the evidence. A few entries depend on fields that rows leave there.
    #[doc(hidden)]
    fn snapshots(&self) -> &[Snapshot] {
        &[]
    }
}

impl Checkpoints for () {}

/// Lets a replay read rows from these snapshots, without being compared with them.
#[doc(hidden)]
pub struct UncomparedSnapshots<'e>(pub &'e [Snapshot]);

impl Checkpoints for UncomparedSnapshots<'_> {
    fn snapshots(&self) -> &[Snapshot] {
        self.0
    }
}

/// How far a replay came, and what makes its answers unsure.
#[derive(Clone, Debug, Default)]
pub struct Reached {
    /// The last entry that was replayed, or the base's index before the first one.
    pub index: Index,
    pub term: Term,
    /// The hole that ended the replay early.
    pub stopped_by: Option<Damage>,
    /// The holes after which the replay continued from a snapshot, and the damaged snapshots.
    pub passed: Vec<Damage>,
    /// The entries whose body cannot be decoded, and the empty commands.
    pub undecodable: Vec<Index>,
    /// Entries of a type that the rules do not know and that has no ignore flag.
    pub unknown_type: Vec<Index>,
    /// The entries in `unknown_type` whose type belongs to Nomad Enterprise.
    pub enterprise: Vec<Index>,
}

impl Reached {
    /// True when the effect of every entry is known.
    pub fn is_sure(&self) -> bool {
        self.reasons().is_empty()
    }

    pub(super) fn add_entry(&mut self, record: &Record<'_>, outcome: &Outcome) {
        self.index = record.index;
        self.term = record.term;
        match outcome {
            Outcome::Undecodable(_) | Outcome::Empty => self.undecodable.push(record.index),
            Outcome::UnknownType { ignored: false } => {
                self.unknown_type.push(record.index);
                if enterprise_type(record).is_some() {
                    self.enterprise.push(record.index);
                }
            }
            _ => {}
        }
    }

    /// Adds the result of a further run.
    pub(super) fn go_on_to(&mut self, next: Reached) {
        let Reached { index, term, stopped_by, passed, undecodable, unknown_type, enterprise } = next;
        self.index = index;
        self.term = term;
        self.stopped_by = stopped_by;
        self.passed.extend(passed);
        self.undecodable.extend(undecodable);
        self.unknown_type.extend(unknown_type);
        self.enterprise.extend(enterprise);
    }

    /// Returns a sentence for each reason why the answer is not sure.
    pub fn reasons(&self) -> Vec<String> {
        let is_community = |index: &Index| self.enterprise.binary_search(index).is_err();
        let unknown: Vec<Index> = self.unknown_type.iter().copied().filter(is_community).collect();
        let mut reasons = Vec::new();
        for (indexes, what) in [
            (&self.undecodable, "that cannot be decoded"),
            (&self.enterprise, "of Nomad Enterprise"),
            (&unknown, "of a type that these rules do not know"),
        ] {
            if !indexes.is_empty() {
                reasons.push(describe_unreadable(indexes, what));
            }
        }
        reasons.extend(self.passed.iter().map(|hole| hole.detail.clone()));
        if let Some(hole) = &self.stopped_by {
            reasons.push(format!("the replay ends at index {}: {}", self.index, hole.detail));
        }
        reasons
    }
}

fn describe_unreadable(indexes: &[Index], what: &str) -> String {
    const SHOWN: usize = 5;
    let shown = indexes.iter().take(SHOWN).map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let more = indexes.len().saturating_sub(SHOWN);
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    format!("entries {what}, at index {shown}{more}: what they did is not in the answer")
}

/// Replays the entries after `base`, up to and including `last`, and passes each to the subscribers.
///
/// `base` is the index and term of the state in `fsm`. Entries after a hole would be applied to a state that never
/// existed, so at a hole the replay continues from the next of the `checkpoints`, or ends. It is also compared with
/// each checkpoint that it reaches, and continues from that checkpoint if the two disagree.
pub fn replay(
    log: &dyn Log,
    fsm: &mut Fsm,
    base: Position,
    last: Index,
    checkpoints: &mut dyn Checkpoints,
    subscribers: &mut [&mut dyn Subscriber],
) -> Result<Reached, EvidenceError> {
    let (index, term) = base;
    for subscriber in subscribers.iter_mut() {
        subscriber.base(fsm.state(), index, term);
    }
    resume(log, fsm, base, last, checkpoints, subscribers)
}

/// Continues a replay up to and including `last`. The subscribers already know the state in `fsm`, so it is not sent to
/// them as a base.
pub(super) fn resume(
    log: &dyn Log,
    fsm: &mut Fsm,
    (index, term): Position,
    last: Index,
    checkpoints: &mut dyn Checkpoints,
    subscribers: &mut [&mut dyn Subscriber],
) -> Result<Reached, EvidenceError> {
    let mut reached = Reached { index, term, ..Reached::default() };
    while reached.index < last {
        reached.stopped_by = missing_front(log, reached.index, last);
        if reached.stopped_by.is_none() {
            run_to_next_hole(log, fsm, last, checkpoints, subscribers, &mut reached)?;
        }
        let Some(mut hole) = reached.stopped_by.take() else { return Ok(reached) };
        let is_restore = checkpoints.is_restore(&hole);
        let snapshot = match checkpoint_after(&hole, last, checkpoints) {
            Some((state, index, term)) if is_restore && hole.last == Some(index) => {
                let before = fsm.continue_from(state);
                let restored = Rebased { before: &before, state: fsm.state(), index, term, differences: &[] };
                for subscriber in subscribers.iter_mut() {
                    subscriber.restore(restored);
                }
                reached.index = index;
                reached.term = term;
                continue;
            }
            Some((state, index, term)) if checkpoints.is_harmless(&hole) => {
                reached.passed.extend(unreplayed::scan(log, reached.index.next()..=index, subscribers)?);
                rebase_onto((state, index, term), &[], fsm, subscribers);
                reached.index = index;
                reached.term = term;
                continue;
            }
            snapshot => snapshot,
        };
        if is_restore && let Some(index) = hole.last {
            hole.detail = format!("a backup was restored at index {index}, and its snapshot is not in the evidence");
        }
        if let Some((_, index, _)) = snapshot {
            let first = reached.index.next();
            let lost = if first == index { format!("entry {index}") } else { format!("entries {first} to {index}") };
            hole.detail +=
                &format!("; what {lost} did is unknown, and the replay goes on from the snapshot at {index}");
        }
        for subscriber in subscribers.iter_mut() {
            subscriber.damage(&hole);
        }
        let end = snapshot.as_ref().map_or(last, |(_, index, _)| *index);
        unreplayed::scan(log, reached.index.next()..=end, subscribers)?;
        let Some((state, index, term)) = snapshot else {
            reached.stopped_by = Some(hole);
            return Ok(reached);
        };
        rebase_onto((state, index, term), &[], fsm, subscribers);
        reached.index = index;
        reached.term = term;
        reached.passed.push(hole);
    }
    Ok(reached)
}

/// Returns the gap between a state and a log that begins later. A scan of the log does not report that gap.
pub(super) fn missing_front(log: &dyn Log, state: Index, last: Index) -> Option<Damage> {
    let from = state.next();
    let (first, _) = log.bounds()?;
    if first <= from || last < from || log.facts().excerpt.is_some() {
        return None;
    }
    let gap = Damage::missing(Some(from), Some(first.prev()));
    Some(Damage { detail: format!("{}: the log begins at {first}", gap.detail), ..gap })
}

/// Replays up to the next hole, which it leaves in `reached.stopped_by`, or up to `last`.
fn run_to_next_hole(
    log: &dyn Log,
    fsm: &mut Fsm,
    last: Index,
    checkpoints: &mut dyn Checkpoints,
    subscribers: &mut [&mut dyn Subscriber],
    reached: &mut Reached,
) -> Result<(), EvidenceError> {
    let range = reached.index.next()..=last;
    let rules = fsm.rules().clone();
    let mut on_scanned = |scanned: Scanned<'_>, message: Option<&Decoded<Message<'_>>>| match scanned {
        Scanned::Entry(record) => {
            if let Some(state) = checkpoints.upgraded_state(record.index) {
                fsm.reload(state);
            }
            let step = excerpt::apply(fsm, &record, message, &LogLookup::new(log, checkpoints.snapshots()));
            publish(fsm, &record, message, &step, subscribers);
            reached.add_entry(&record, &step.outcome);
            compare_with_checkpoints(fsm, record.index, checkpoints, subscribers);
            stop_if_done(subscribers)
        }
        // The entry exists, so this is not a hole. The replay continues, but its answer is unsure.
        Scanned::Damaged(damage) if damage.kind == DamageKind::UndecodableEntry => {
            for subscriber in subscribers.iter_mut() {
                subscriber.damage(&damage);
            }
            if let Some(index) = damage.first {
                reached.undecodable.push(index);
            }
            ControlFlow::Continue(())
        }
        Scanned::Damaged(damage) => {
            reached.stopped_by = Some(damage);
            ControlFlow::Break(())
        }
    };
    ahead::scan(log, range, &rules, &mut on_scanned)
}

/// Loads the first checkpoint up to `last` that includes all entries of the hole.
fn checkpoint_after(hole: &Damage, last: Index, checkpoints: &mut dyn Checkpoints) -> Option<(State, Index, Term)> {
    while let Some(index) = checkpoints.next().filter(|index| *index <= last) {
        if let Some((state, term)) = checkpoints.load(true)
            && hole.last.is_none_or(|lost| lost <= index)
        {
            return Some((state, index, term));
        }
    }
    None
}

/// Applies one entry that belongs to no log, and passes it to the subscribers.
pub fn apply<'a>(
    fsm: &mut Fsm,
    record: &Record<'a>,
    message: Option<&Decoded<Message<'a>>>,
    subscribers: &mut [&mut dyn Subscriber],
) -> Outcome {
    let step = fsm.apply(record, message);
    publish(fsm, record, message, &step, subscribers);
    step.outcome
}

/// Passes the subscribers the entry that `fsm` has just applied.
pub(super) fn publish<'a>(
    fsm: &Fsm,
    record: &Record<'a>,
    message: Option<&Decoded<Message<'a>>>,
    step: &FsmStep,
    subscribers: &mut [&mut dyn Subscriber],
) {
    let net = Net::of(step, fsm.state());
    let entry = Replayed { record, message, step, net: &net, state: fsm.state(), rules: fsm.rules() };
    for subscriber in subscribers.iter_mut() {
        subscriber.entry(entry);
    }
}

pub(super) fn stop_if_done(subscribers: &[&mut dyn Subscriber]) -> ControlFlow<()> {
    if subscribers.iter().any(|subscriber| subscriber.is_done()) {
        ControlFlow::Break(())
    } else {
        ControlFlow::Continue(())
    }
}

/// Returns one list of subscribers, with `first` before the `others`.
#[doc(hidden)]
pub fn preceded_by<'s>(
    first: &'s mut dyn Subscriber,
    others: &'s mut [&mut dyn Subscriber],
) -> Vec<&'s mut dyn Subscriber> {
    let mut all = vec![first];
    all.extend(others.iter_mut().map(|subscriber| &mut **subscriber as &mut dyn Subscriber));
    all
}

/// Compares the state after an entry with the checkpoint at its index. A checkpoint whose index has no entry is
/// skipped, such as that of a restored backup (`docs/nomad/storage.md` 7, 2).
fn compare_with_checkpoints(
    fsm: &mut Fsm,
    index: Index,
    checkpoints: &mut dyn Checkpoints,
    subscribers: &mut [&mut dyn Subscriber],
) {
    while checkpoints.next().is_some_and(|next| next <= index) {
        let is_at_index = checkpoints.next() == Some(index);
        if is_at_index && checkpoints.pass_if_matched() {
            fsm.settle_doubts();
            continue;
        }
        let Some((mut state, term)) = checkpoints.load(false) else { continue };
        if !is_at_index {
            continue;
        }
        let Some(mismatch) = fsm.state().mismatch(&state, index, fsm.rules()) else {
            checkpoints.note_match();
            fsm.settle_doubts();
            continue;
        };
        let is_expected = checkpoints.spans_upgrade(index);
        if !is_expected {
            checkpoints.note_mismatch(mismatch);
        }
        state.keep_unsaved_tables(fsm.state(), fsm.rules());
        if differences(fsm.state(), &state).is_empty() {
            // Statuses and counts agree, so subscribers have nothing to correct.
            fsm.continue_from(state);
        } else {
            let unexplained = if is_expected { Vec::new() } else { fsm.state().unexplained_differences(&state) };
            rebase_onto((state, index, term), &unexplained, fsm, subscribers);
        }
    }
}

fn rebase_onto(
    (state, index, term): (State, Index, Term),
    differences: &[String],
    fsm: &mut Fsm,
    subscribers: &mut [&mut dyn Subscriber],
) {
    let before = fsm.continue_from(state);
    let rebased = Rebased { before: &before, state: fsm.state(), index, term, differences };
    for subscriber in subscribers.iter_mut() {
        subscriber.rebase(rebased);
    }
}
