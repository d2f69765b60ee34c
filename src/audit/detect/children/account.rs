//! Keeps the *account* of one parent job, which decides when each of its counters of children is wrong, and why.
//!
//! A counter can have two *symptoms*: it has drifted from the children that exist, or it is negative.
//!
//! A counter's error is the stored count minus the children that exist. An entry that moves the error away from zero,
//! or across it, gives the counter at most one cause: its first event in that direction. A counter can only be negative
//! while its error is, so the event that took the error below zero also caused the negative count, however much later
//! that shows.
//!
//! In a compacted log, a number can be unknown for a while. A symptom then stays as it was until the evidence decides.

use std::cmp::Ordering;
use std::sync::Arc;

use crate::audit::finding::{Counter, Severity};
use crate::cluster::acts::senders::TokenOwner;
use crate::replay::clock::EntryRef;
use crate::replay::counts::{Balance, Bounds, ChildCounts, CountEvent, Miscount};
use crate::types::{Index, JobKey};

#[derive(Clone, Debug, Default)]
pub(in crate::audit) struct ParentAccount {
    balance: Balance,
    /// The removal of the parent, for as long as it is gone and has children.
    removal: Option<ParentRemoval>,
    /// The number of dead children that are older than the counters, which need never have counted them.
    older_dead: i64,
    pending: CounterHistory,
    running: CounterHistory,
    dead: CounterHistory,
}

/// An entry, with the owner of the token that sent it if that is known.
#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::audit) struct SentEntry {
    pub at: EntryRef,
    pub sender: Option<TokenOwner>,
}

/// What the evidence shows of the purge or garbage collection of a parent.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::audit) enum ParentRemoval {
    Entry {
        entry: SentEntry,
        stopped_at: Option<Index>,
    },
    /// This snapshot has the children, but not the parent.
    BeforeSnapshot(EntryRef),
    /// The parent was already gone when the log began, or resumed after a gap.
    BeforeEntries(EntryRef),
}

/// How an entry moved the error of a counter.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::audit) enum CountCause {
    /// Nomad miscounted a change of this child.
    Child {
        child: JobKey,
        miscount: Miscount,
    },
    /// The parent was registered again after a removal, so its counters started at zero.
    Recreated {
        removal: ParentRemoval,
        had_live_children: bool,
    },
    /// A reconcile also counted the children of a job with the same ID in this namespace.
    ForeignChildren {
        namespace: Arc<str>,
    },
    Unknown,
}

/// What an entry meant for a counter that is wrong, or was wrong before the entry.
#[derive(Debug, PartialEq)]
pub(in crate::audit) struct CounterChange {
    pub counter: Counter,
    pub drift: SymptomChange,
    pub negative: SymptomChange,
    pub cause: CountCause,
    /// True if the entry moved the error further from zero, or changed its sign.
    pub is_worse: bool,
    /// True if the counter is now too low, and was not known to be so before.
    pub became_too_low: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::audit) enum SymptomChange {
    Absent,
    Began,
    /// The symptom is there now, but this entry need not be the first with it.
    BeganOrEarlier,
    Continues,
    Ended,
    /// The symptom is gone now, and was last known to be there after this earlier entry.
    EndedAfter(Index),
    /// The count that was wrong after this earlier entry has been replaced, and nothing shows whether the new one is
    /// right.
    ReplacedAfter(Index),
}

impl ParentAccount {
    pub fn balance(&self) -> Balance {
        self.balance
    }

    pub fn is_parent_removed(&self) -> bool {
        self.removal.is_some()
    }

    /// Returns true if the parent has no children and counts none, so that a new account would do as well.
    pub fn is_empty(&self) -> bool {
        self.balance.stored == ChildCounts::ZERO && self.balance.actual == ChildCounts::ZERO
    }

    /// Sets the number of dead children that are older than the parent, which no event shows.
    pub fn excuse_dead_children(&mut self, count: i64) {
        self.older_dead = count;
    }

    /// Notes that the parent is gone. A removal that the account has already seen takes precedence.
    pub fn note_removal(&mut self, removal: ParentRemoval) {
        self.removal.get_or_insert(removal);
    }

    /// Notes that the entries after `last` are missing.
    pub fn lose_track(&mut self, last: Index) {
        let first_missing = SentEntry { at: EntryRef { index: last.next(), ..EntryRef::default() }, sender: None };
        self.record(&first_missing, &[CountEvent::Observed(Balance::UNKNOWN)]);
    }

    /// Notes that an entry replaces the counts, and that no state will show whether the earlier symptoms have ended.
    /// The caller records the entry's events afterwards. A counter whose error has finite bounds is left alone: all its
    /// children are known, so those events decide.
    pub fn replace_counts(&mut self, index: Index) -> Vec<CounterChange> {
        let mut changes = Vec::new();
        let histories = [&mut self.pending, &mut self.running, &mut self.dead];
        for (&counter, history) in Counter::ALL.iter().zip(histories) {
            if !self.balance.error[counter].is_limited() {
                changes.push(history.reset(counter, index));
            }
        }
        changes
    }

    /// Returns true if an error has changed its sign unseen, so that its earlier causes cannot explain it. `observed`
    /// is the balance at the entry `index`.
    pub fn has_changed_sign_unseen(&self, index: Index, observed: &Balance) -> bool {
        let has_changed_sign = |history: &CounterHistory, counter: Counter| {
            let opposite = 0.cmp(&history.known_error);
            history.drift.is_presumed_before(index)
                && opposite.is_ne()
                && observed.error[counter].sign() == Some(opposite)
        };
        has_changed_sign(&self.pending, Counter::Pending) || has_changed_sign(&self.running, Counter::Running)
    }

    /// Applies the events of one entry.
    pub fn record(&mut self, entry: &SentEntry, events: &[CountEvent]) -> Vec<CounterChange> {
        let before = self.balance;
        self.balance = events.iter().fold(before, Balance::after);
        let change = BalanceChange { before, after: self.balance, events, removal: self.removal.as_ref() };
        let mut changes = Vec::new();
        changes.extend(self.pending.judge(Counter::Pending, entry.at.index, &change));
        changes.extend(self.running.judge(Counter::Running, entry.at.index, &change));
        changes.extend(self.dead.judge(Counter::Dead, entry.at.index, &change));
        self.follow_removal(entry, events, before);
        changes
    }

    fn follow_removal(&mut self, entry: &SentEntry, events: &[CountEvent], before: Balance) {
        for event in events {
            match event {
                CountEvent::ParentRemoved { stopped_at } => {
                    self.removal = Some(ParentRemoval::Entry { entry: entry.clone(), stopped_at: *stopped_at });
                }
                CountEvent::ParentCreated if self.removal.is_some() => self.older_dead = before.actual.dead.max,
                // A removal explains only the children that it left behind.
                CountEvent::ChildMoved(moved) if moved.may_add_child() && before.actual.can_be_zero() => {
                    self.removal = None;
                }
                _ => {}
            }
        }
        if self.balance.has_counters != Some(false) || self.balance.actual == ChildCounts::ZERO {
            self.removal = None;
        }
    }

    /// Returns a warning if the only error is that Dead lacks children from before the parent's removal. That is
    /// harmless, because Nomad subtracts nothing when it collects a dead child.
    pub fn severity(&self) -> Severity {
        let miscounts_live_children = self.pending.drift.is_present || self.running.drift.is_present;
        let lacks_newer_dead = self.balance.error.dead.max < -self.older_dead || self.dead.negative.is_present;
        if miscounts_live_children || lacks_newer_dead { Severity::Error } else { Severity::Warning }
    }
}

/// All that one entry did to a parent.
struct BalanceChange<'e> {
    before: Balance,
    after: Balance,
    events: &'e [CountEvent],
    removal: Option<&'e ParentRemoval>,
}

impl BalanceChange<'_> {
    /// Returns the direction in which the error moved. The moves of children can show it even if the error is unknown.
    fn direction(&self, counter: Counter) -> Option<Ordering> {
        let difference = self.after.error[counter] - self.before.error[counter];
        if difference.sign().is_some() || self.after.has_counters != Some(true) {
            return difference.sign();
        }
        let moves = self.events.iter().filter_map(CountEvent::child_move);
        moves.map(|moved| moved.error).sum::<ChildCounts>()[counter].sign()
    }

    /// Returns the cause of the first event that moved the error in the same direction as the whole entry, if it is
    /// known.
    fn cause(&self, counter: Counter) -> Option<CountCause> {
        let direction = self.direction(counter)?;
        if direction.is_eq() {
            return None;
        }
        let fits = |shift: ChildCounts| shift[counter].sign() == Some(direction);
        for event in self.events {
            match event {
                CountEvent::ParentCreated if fits(-self.before.actual) => {
                    let had_live_children = self.before.actual.live().max > 0;
                    return Some(CountCause::Recreated { removal: self.removal?.clone(), had_live_children });
                }
                CountEvent::Reconciled { foreign_namespace, .. } if fits(self.after.error) => {
                    return Some(CountCause::ForeignChildren { namespace: foreign_namespace.clone()? });
                }
                CountEvent::ChildMoved(moved) if fits(moved.error) => {
                    return Some(CountCause::Child { child: moved.child.clone(), miscount: moved.miscount.clone()? });
                }
                _ => {}
            }
        }
        None
    }
}

/// What the account remembers of one counter.
#[derive(Clone, Debug, Default)]
struct CounterHistory {
    drift: CountSymptom,
    negative: CountSymptom,
    is_too_low: bool,
    /// The error when it was last certain that the counter was right or wrong, taken at its bound nearest to zero, plus
    /// the known miscounts since then.
    known_error: i64,
    /// True if the counter may have been negative unseen, at some time since it was last right.
    may_have_been_negative: bool,
    /// True if the counter has been seen below zero since it was last right.
    has_been_negative: bool,
}

impl CounterHistory {
    /// Updates both symptoms after an entry. Returns `None` if the counter has neither of them, and had neither before.
    fn judge(&mut self, counter: Counter, index: Index, change: &BalanceChange<'_>) -> Option<CounterChange> {
        let before = change.before.error[counter];
        let error = change.after.error[counter];
        let cause = change.cause(counter);
        let direction = change.direction(counter);

        let is_wrong = is_wrong(counter, error);
        let is_negative = change.after.stored[counter].is_negative();
        if is_wrong.is_some() {
            self.known_error = error.nearest_to_zero();
        }
        let is_proven_by_cause = is_wrong.is_none() && self.is_proven_by(cause.as_ref(), counter, change);
        let drift = if is_proven_by_cause { self.drift.presume(index) } else { self.drift.update(index, is_wrong) };
        let negative = self.judge_negative(index, is_negative, is_wrong);

        let was_too_low = self.is_too_low;
        self.is_too_low = error.is_negative().unwrap_or(was_too_low);
        if drift == SymptomChange::Absent && negative == SymptomChange::Absent {
            return None;
        }
        let is_worse = is_proven_by_cause || adds_to_error(before, error, direction);
        let is_to_blame = is_worse || before.exact().is_some();
        Some(CounterChange {
            counter,
            drift,
            negative,
            cause: if is_to_blame { cause.unwrap_or(CountCause::Unknown) } else { CountCause::Unknown },
            is_worse,
            became_too_low: self.is_too_low && !was_too_low,
        })
    }

    /// Forgets all that was known of a counter that an entry has replaced.
    fn reset(&mut self, counter: Counter, index: Index) -> CounterChange {
        let drift = self.drift.replace(index);
        let negative = self.negative.replace(index);
        *self = CounterHistory {
            drift: self.drift,
            negative: self.negative,
            may_have_been_negative: true,
            ..CounterHistory::default()
        };
        CounterChange { counter, drift, negative, cause: CountCause::Unknown, is_worse: false, became_too_low: false }
    }

    /// Returns true if a miscounted child proves that the counter is wrong, although its error is unknown. This also
    /// adds the miscount to `known_error`. A count cannot be right both before and after a miscount, but the miscount
    /// can have cancelled an earlier one, even from before a hole.
    fn is_proven_by(&mut self, cause: Option<&CountCause>, counter: Counter, change: &BalanceChange<'_>) -> bool {
        let (Some(CountCause::Child { miscount, .. }), Some(direction)) = (cause, change.direction(counter)) else {
            return false;
        };
        self.known_error += direction as i64;
        // A bug in the launch repeats itself. A single act is only blamed if no snapshot will show its result.
        let is_in_launch = matches!(miscount, Miscount::ArrivedWithStatus { .. } | Miscount::PendingTwice { .. });
        let lacks_snapshot = !change.after.actual[counter].is_limited();
        counter != Counter::Dead && self.known_error.cmp(&0) == direction && (is_in_launch || lacks_snapshot)
    }

    /// Updates the symptom of being negative. A negative count is certain to be the first of its fault only if the
    /// counter has been known since the fault began.
    fn judge_negative(&mut self, index: Index, is_negative: Option<bool>, is_wrong: Option<bool>) -> SymptomChange {
        let mut change = self.negative.update(index, is_negative);
        if change == SymptomChange::Began && self.may_have_been_negative && !self.has_been_negative {
            change = SymptomChange::BeganOrEarlier;
        }
        let is_right = is_wrong == Some(false);
        self.may_have_been_negative = !is_right && (self.may_have_been_negative || is_negative.is_none());
        self.has_been_negative = !is_right && (self.has_been_negative || self.negative.is_present);
        change
    }
}

/// Returns whether the counter is wrong, or `None` if the bounds of its error do not decide that.
pub(in crate::audit) fn is_wrong(counter: Counter, error: Bounds) -> Option<bool> {
    match counter {
        // Without a snapshot, nothing shows when Nomad has collected the last child that Dead lacks.
        Counter::Dead if error.min < 0 && !error.is_limited() => None,
        // Dead also counts the children that Nomad has removed, so it can only be too low (docs/nomad/fsm.md 2.7).
        Counter::Dead => error.is_negative(),
        Counter::Pending | Counter::Running => error.sign().map(Ordering::is_ne),
    }
}

/// Returns true if the error has moved in the direction in which the counter is now wrong.
fn adds_to_error(before: Bounds, after: Bounds, direction: Option<Ordering>) -> bool {
    match direction {
        Some(Ordering::Less) => before.max <= 0 || after.max < 0,
        Some(Ordering::Greater) => before.min >= 0 || after.min > 0,
        Some(Ordering::Equal) | None => false,
    }
}

/// Something that is wrong with a counter for a while.
#[derive(Clone, Copy, Debug, Default)]
struct CountSymptom {
    is_present: bool,
    /// The last entry after which `is_present` was certain. It is `None` while `is_present` is still certain.
    certain_until: Option<Index>,
}

impl CountSymptom {
    /// Records whether the symptom is present after an entry. `None` means that the evidence does not show it.
    fn update(&mut self, index: Index, is_present: Option<bool>) -> SymptomChange {
        let Some(is_present) = is_present else {
            self.certain_until.get_or_insert(index.prev());
            return if self.is_present { SymptomChange::Continues } else { SymptomChange::Absent };
        };
        let earlier = std::mem::replace(self, CountSymptom { is_present, certain_until: None });
        match (earlier.is_present, is_present, earlier.certain_until) {
            (false, false, _) => SymptomChange::Absent,
            (false, true, None) => SymptomChange::Began,
            (false, true, Some(_)) => SymptomChange::BeganOrEarlier,
            (true, true, _) => SymptomChange::Continues,
            (true, false, None) => SymptomChange::Ended,
            (true, false, Some(last)) => SymptomChange::EndedAfter(last),
        }
    }

    /// Returns true if the symptom was presumed, but not certain, just before this entry.
    fn is_presumed_before(&self, index: Index) -> bool {
        self.is_present && self.certain_until.is_some_and(|last| last < index.prev())
    }

    /// Stops presuming the symptom, because an entry has replaced the count. Its absence is not certain either.
    fn replace(&mut self, index: Index) -> SymptomChange {
        let last = self.certain_until.unwrap_or(index.prev());
        let earlier = std::mem::replace(self, CountSymptom { is_present: false, certain_until: Some(last) });
        if earlier.is_present { SymptomChange::ReplacedAfter(last) } else { SymptomChange::Absent }
    }

    /// Records that the symptom is present after this entry, and is only presumed from then on.
    fn presume(&mut self, index: Index) -> SymptomChange {
        let change = self.update(index, Some(true));
        self.certain_until = Some(index);
        change
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fsm::id::Word;
    use crate::replay::counts::{ChildMove, KnownStatus};

    fn child_moves(before: KnownStatus, after: Word) -> CountEvent {
        let after = KnownStatus::Is(after);
        let actual = after.count() - before.count();
        let child = JobKey::new("default", "etl/dispatch-1");
        let error = ChildCounts::ZERO;
        CountEvent::ChildMoved(ChildMove { child, before, after, stored: actual, actual, error, miscount: None })
    }

    /// Purges a parent with a running child, registers it again, and returns the changes that this and the later events
    /// make.
    fn after_purge(later: &[CountEvent]) -> Vec<CounterChange> {
        let purge = [
            CountEvent::ParentCreated,
            child_moves(KnownStatus::Absent, Word::RUNNING),
            CountEvent::ParentRemoved { stopped_at: None },
            CountEvent::ParentCreated,
        ];
        let mut account = ParentAccount::default();
        let mut changes = Vec::new();
        for (event, index) in purge.iter().chain(later).zip(1..) {
            let entry = SentEntry { at: EntryRef { index: Index(index), ..EntryRef::default() }, sender: None };
            changes.extend(account.record(&entry, std::slice::from_ref(event)));
        }
        changes
    }

    #[test]
    fn a_purge_makes_the_count_wrong_before_it_is_negative() {
        let changes = after_purge(&[child_moves(KnownStatus::Is(Word::RUNNING), Word::DEAD)]);
        assert!(matches!(changes[0].cause, CountCause::Recreated { had_live_children: true, .. }));
        assert_eq!((changes[0].drift, changes[0].negative), (SymptomChange::Began, SymptomChange::Absent));
        assert_eq!((changes[1].drift, changes[1].negative), (SymptomChange::Continues, SymptomChange::Began));
    }

    #[test]
    fn a_negative_count_after_unknown_ones_need_not_be_the_first() {
        let one_running = Balance::new(Some(Default::default()), ChildCounts::one(&Word::RUNNING));
        let changes = after_purge(&[
            CountEvent::UnknownMoves,
            CountEvent::Observed(one_running),
            child_moves(KnownStatus::Is(Word::RUNNING), Word::DEAD),
        ]);
        assert_eq!(changes[3].negative, SymptomChange::BeganOrEarlier);
    }

    #[test]
    fn a_reconcile_with_an_unknown_result_ends_no_fault() {
        let foreign_children = ChildCounts::each(Bounds { min: 0, max: 1 });
        let changes = after_purge(&[CountEvent::Reconciled { foreign_children, foreign_namespace: None }]);
        assert_eq!(changes[1].drift, SymptomChange::Continues);
    }

    #[test]
    fn a_fault_that_ends_unseen_has_no_exact_end() {
        let changes = after_purge(&[CountEvent::Unknown, CountEvent::ParentRemoved { stopped_at: None }]);
        assert_eq!(
            [changes[1].drift, changes[2].drift],
            [SymptomChange::Continues, SymptomChange::EndedAfter(Index(4))]
        );
    }
}
