//! Distinguishes `nomad operator snapshot restore` from other causes of a gap in a log (`docs/nomad/storage.md` 7, 2).
//!
//! A restore skips at least one index, and the leader then appends an empty entry without starting a new term. A server
//! that starts on an outdated log store leaves nearly the same trace, because it has forgotten its term and its
//! election repeats one. Unlike a restore, however, an election is followed at once by a barrier.

use std::ops::{ControlFlow, RangeInclusive};

use jiff::{SignedDuration, Timestamp};

use super::snapshot::{Snapshot, SnapshotInfo};
use super::{Damage, DamageKind, Evidence, EvidenceError, Log, LogLayer, LogSink, LogType, Scanned, at_or_after};
use crate::types::{Index, IndexSpan, Position, Term};

/// Up to this many requests that waited during a restore can precede its empty entry.
const MAX_WAITING: u64 = 256;

/// A barrier within this time of an empty entry shows an election. A new leader writes one at once, and otherwise a
/// leader writes one a minute.
const BARRIER_DELAY: SignedDuration = SignedDuration::from_secs(1);

/// The first empty entry after a gap.
struct EmptyEntry {
    index: Index,
    term: Term,
    appended_at: Option<Timestamp>,
}

struct Restore {
    /// The entries just before the restore that this log lacks.
    missed: IndexSpan,
}

impl Evidence {
    /// Returns true if a restore skipped the indexes of this gap, so that no entry is lost.
    pub fn is_restore(&self, gap: &Damage) -> bool {
        let is_clean_gap = gap.kind == DamageKind::Gap && gap.offset.is_none();
        is_clean_gap && gap.last.is_some_and(|last| self.restore_explains_gap(last))
    }

    /// Returns true if a backup was restored as the state at `index`.
    pub fn restored_at(&self, index: Index) -> bool {
        self.restore(index).is_some()
    }

    /// Returns true if a restore skipped all of the gap that ends at `last`.
    #[doc(hidden)]
    pub fn restore_explains_gap(&self, last: Index) -> bool {
        self.restore(last).is_some_and(|restore| restore.missed.is_none())
    }

    /// Returns the entries that the log lacks just before a restore at `index`, as on a follower that lagged behind.
    #[doc(hidden)]
    pub fn missed_before_restore(&self, index: Index) -> IndexSpan {
        self.restore(index)?.missed
    }

    /// Returns true if the empty entry at `index` comes from a restore, and not from an election.
    #[doc(hidden)]
    pub fn ends_restore(&self, index: Index) -> bool {
        // Find the start of the run of consecutive entries that leads up to `index`.
        let mut run_start = index;
        let mut expected = None;
        let _ = self.log.entries(Index(index.0.saturating_sub(MAX_WAITING))..=index, &mut |record| {
            if expected != Some(record.index) {
                run_start = record.index;
            }
            expected = Some(record.index.next());
        });
        let skipped = run_start.prev();
        self.empty_entry_after(skipped).is_some_and(|empty| empty.index == index) && self.restored_at(skipped)
    }

    /// Returns true if the log begins right after a restore at `index`, given that `term` had begun before the log. The
    /// log alone cannot show that once the server has deleted the snapshot of the restore.
    pub(crate) fn begins_after_restore(&self, index: Index, term: Term) -> bool {
        let is_before_log = self.log.bounds().is_some_and(|(first, _)| first == index.next());
        is_before_log
            && self.empty_entry_after(index).is_some_and(|empty| empty.term == term && !self.is_election(&empty))
    }

    /// Returns the restore at `index`, if there was one. `index` is the last index of a gap.
    fn restore(&self, index: Index) -> Option<Restore> {
        // Any gap of an excerpt can come before an empty entry.
        if self.log.facts().excerpt.is_some() {
            return None;
        }
        let empty = self.empty_entry_after(index)?;
        let entry_before = entry_before(&*self.log, index);
        let infos = || self.snapshots.iter().map(Snapshot::info);
        let earlier_snapshots = infos().filter(|info| info.index <= index && info.term > Term(0));
        // This is the term at the highest index up to `index` that a snapshot or an entry has.
        let (_, term_before) = earlier_snapshots.map(|info| (info.index, info.term)).chain(entry_before).max()?;
        let snapshot_at_index = self.snapshots.iter().find(|snapshot| snapshot.info().index == index);
        let last_write = snapshot_at_index.map(Snapshot::last_write).filter(|last_write| *last_write > Index(0));
        // A restore begins no new term, and a backup is older than the index at which it is restored.
        if term_before != empty.term || last_write == Some(index) {
            return None;
        }
        let Some((before, term)) = entry_before else {
            return if self.is_election(&empty) { None } else { Some(Restore { missed: None }) };
        };
        // A restore skips neither an election nor an index at which a snapshot was taken, so such a gap had entries.
        let had_entries = term != empty.term || infos().any(|info| before < info.index && info.index < index);
        if had_entries && (snapshot_at_index.is_none() || self.is_election(&empty)) {
            return None;
        }
        // A restore skips several indexes only to get past those of the backup. If the log was already past them, the
        // other indexes of the gap had entries too.
        let has_missed = had_entries || last_write.is_some_and(|last_write| last_write <= before);
        let missed = if has_missed && before < index.prev() { Some((before.next(), index.prev())) } else { None };
        Some(Restore { missed })
    }

    /// Returns the first empty entry after a gap that ends at `index`. Returns `None` if `index` has an entry, or if
    /// another gap or another term comes before an empty entry.
    fn empty_entry_after(&self, index: Index) -> Option<EmptyEntry> {
        let range = index..=Index(index.0.saturating_add(MAX_WAITING));
        if !self.log.facts().may_have_noop_in(&range) {
            return None;
        }
        let mut expected = index.next();
        let mut first_term = None;
        let mut empty = None;
        // A log that cannot be read proves no restore, and the next scan reports the error.
        let _ = self.log.scan(range, &mut |scanned| {
            let Scanned::Entry(record) = scanned else { return ControlFlow::Continue(()) };
            let first_term = *first_term.get_or_insert(record.term);
            if record.index != expected || record.term != first_term {
                return ControlFlow::Break(());
            }
            if record.kind == LogType::Noop {
                empty = Some(EmptyEntry { index: record.index, term: record.term, appended_at: record.appended_at });
                return ControlFlow::Break(());
            }
            expected = expected.next();
            ControlFlow::Continue(())
        });
        empty
    }

    /// Returns true if a barrier follows the empty entry at once, as it does after an election.
    fn is_election(&self, empty: &EmptyEntry) -> bool {
        let next = empty.index.next();
        let mut has_barrier = false;
        let _ = self.log.entries(next..=next, &mut |record| {
            let delay = record.appended_at.zip(empty.appended_at).map(|(later, first)| later.duration_since(first));
            has_barrier = record.kind == LogType::Barrier && delay.is_none_or(|delay| delay < BARRIER_DELAY);
        });
        has_barrier
    }

    /// Marks each gap that an outdated log store has left as damage. Unlike the gap of a follower that installed a
    /// snapshot, such a gap stands for entries that this server once had, and the entries before it were applied.
    pub(super) fn with_lost_entries(mut self) -> Self {
        let Some((first, last)) = self.log.bounds() else { return self };
        let inside = self.snapshots.iter().map(Snapshot::info).filter(|info| first < info.index && info.index < last);
        let lost: Vec<_> = inside.filter_map(|info| self.entries_lost_before(info)).collect();
        if !lost.is_empty() {
            self.wrap_log(LostEntries { lost });
        }
        self
    }

    /// Returns the gap that ends at this snapshot, if the server then restarted on an outdated log store.
    fn entries_lost_before(&self, snapshot: &SnapshotInfo) -> Option<RangeInclusive<Index>> {
        let empty = self.empty_entry_after(snapshot.index)?;
        let repeats_term = empty.index == snapshot.index.next() && empty.term <= snapshot.term;
        if !repeats_term {
            return None;
        }
        let (before, _) = entry_before(&*self.log, snapshot.index)?;
        if self.restored_at(snapshot.index) {
            return None;
        }
        Some(before.next()..=snapshot.index)
    }
}

/// Returns the last entry before the gap that contains `index`, by a binary search.
fn entry_before(log: &dyn Log, index: Index) -> Option<Position> {
    let first_from = |from: Index| at_or_after(log, from).filter(|(entry_index, _)| *entry_index < index);
    // Most restores skip only one index.
    let (mut low, mut term) = first_from(index.prev()).or_else(|| first_from(Index(0)))?;
    let mut high = index;
    while low.next() < high {
        let middle = Index(low.0.midpoint(high.0));
        match first_from(middle) {
            Some((later, later_term)) if later >= middle => {
                low = later;
                term = later_term;
            }
            _ => high = middle,
        }
    }
    Some((low, term))
}

/// A layer that reports the entries which an outdated log store lacks as damage, and not as a plain gap.
struct LostEntries {
    lost: Vec<RangeInclusive<Index>>,
}

impl LogLayer for LostEntries {
    fn scan(&self, log: &dyn Log, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        let is_lost = |gap: &Damage| gap.first.is_some_and(|first| self.lost.iter().any(|lost| lost.contains(&first)));
        log.scan(range, &mut |scanned| match scanned {
            Scanned::Damaged(gap) if gap.offset.is_none() && is_lost(&gap) => {
                let detail = format!("{}: the server restarted on a log store that lacks them", gap.detail);
                // Any offset marks a gap as damage.
                sink(Scanned::Damaged(Damage { offset: Some(0), detail, ..gap }))
            }
            scanned => sink(scanned),
        })
    }
}
