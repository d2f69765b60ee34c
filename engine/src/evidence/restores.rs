//! Tells `nomad operator snapshot restore` from other causes of a gap in a log (`docs/nomad/storage.md` 7, 2).
//!
//! A restore skips at least one index, and the leader then appends an empty entry without starting a new term. A server
//! that starts on an outdated log store leaves nearly the same: it has forgotten its term, so its election repeats one.

use std::ops::{ControlFlow, RangeInclusive};

use jiff::{SignedDuration, Timestamp};

use super::snapshot::Snapshot;
use super::{Damage, DamageKind, Evidence, EvidenceError, Log, LogLayer, LogSink, LogType, Scanned, at_or_after};
use crate::types::{Index, IndexSpan, Position, Term};

/// Requests that waited during the restore can precede its empty entry.
const MOST_WAITING: u64 = 256;

/// A new leader writes a barrier at once. Otherwise it writes one a minute.
const BARRIER_DELAY: SignedDuration = SignedDuration::from_secs(1);

/// The first empty entry after a gap.
struct EmptyEntry {
    index: Index,
    term: Term,
    appended_at: Option<Timestamp>,
}

struct Restore {
    /// The entries before it that this log lacks.
    missed: IndexSpan,
}

impl Evidence {
    /// Whether a restore skipped these indexes, so that no entry is lost.
    pub fn is_restore(&self, gap: &Damage) -> bool {
        let is_clean_gap = gap.kind == DamageKind::Gap && gap.offset.is_none();
        is_clean_gap && gap.last.is_some_and(|last| self.restore_explains_gap(last))
    }

    /// Whether a backup was restored as the state at `index`.
    pub fn restored_at(&self, index: Index) -> bool {
        self.restore(index).is_some()
    }

    /// Whether a restore skipped all of the gap that ends at `last`.
    #[doc(hidden)]
    pub fn restore_explains_gap(&self, last: Index) -> bool {
        self.restore(last).is_some_and(|restore| restore.missed.is_none())
    }

    /// The entries that the log lacks right before a restore at `index`, as on a follower that lagged behind.
    #[doc(hidden)]
    pub fn missed_before_restore(&self, index: Index) -> IndexSpan {
        self.restore(index)?.missed
    }

    /// Whether the empty entry at `index` is that of a restore, rather than that of an election.
    #[doc(hidden)]
    pub fn ends_restore(&self, index: Index) -> bool {
        let mut run_start = index;
        let mut expected = None;
        let _ = self.log.entries(Index(index.0.saturating_sub(MOST_WAITING))..=index, &mut |record| {
            if expected.replace(record.index.next()) != Some(record.index) {
                run_start = record.index;
            }
        });
        let skipped = run_start.prev();
        self.empty_entry_after(skipped).is_some_and(|empty| empty.index == index) && self.restored_at(skipped)
    }

    /// Whether the log begins right after a restore at `index`, given that `term` had begun before the log. The log
    /// alone cannot show that once the server has deleted the snapshot of the restore.
    pub(crate) fn begins_after_restore(&self, index: Index, term: Term) -> bool {
        let is_before_log = self.log.bounds().is_some_and(|(first, _)| first == index.next());
        is_before_log
            && self.empty_entry_after(index).is_some_and(|empty| empty.term == term && !self.is_election(&empty))
    }

    fn restore(&self, index: Index) -> Option<Restore> {
        // Any gap of an excerpt can come before an empty entry.
        if self.log.facts().excerpt.is_some() {
            return None;
        }
        let empty = self.empty_entry_after(index)?;
        let entry_before = entry_before(&*self.log, index);
        let infos = || self.snapshots.iter().map(Snapshot::info);
        let known = infos().filter(|info| info.index <= index && info.term > Term(0));
        let (_, term_before) = known.map(|info| (info.index, info.term)).chain(entry_before).max()?;
        let own = self.snapshots.iter().find(|snapshot| snapshot.info().index == index);
        let last_write = own.map(Snapshot::last_write).filter(|last_write| *last_write > Index(0));
        // A backup is older than the index that it is restored at.
        if term_before != empty.term || last_write == Some(index) {
            return None;
        }
        let Some((before, term)) = entry_before else {
            return (!self.is_election(&empty)).then_some(Restore { missed: None });
        };
        // A restore skips neither an election nor an index at which a snapshot was taken.
        let had_entries = term != empty.term || infos().any(|info| before < info.index && info.index < index);
        if had_entries && (own.is_none() || self.is_election(&empty)) {
            return None;
        }
        // It skips several indexes only to get past those of the backup.
        let has_missed = had_entries || last_write.is_some_and(|last_write| last_write <= before);
        Some(Restore { missed: (has_missed && before < index.prev()).then(|| (before.next(), index.prev())) })
    }

    /// `None` if `index` has an entry, or if a gap or another term comes first.
    fn empty_entry_after(&self, index: Index) -> Option<EmptyEntry> {
        let range = index..=Index(index.0.saturating_add(MOST_WAITING));
        if !self.log.facts().may_have_noop_in(&range) {
            return None;
        }
        let mut expected = index.next();
        let mut first_term = None;
        let mut found = None;
        // A log that cannot be read proves no restore, and the next scan reports the error.
        let _ = self.log.scan(range, &mut |scanned| {
            let Scanned::Entry(record) = scanned else { return ControlFlow::Continue(()) };
            if record.index != expected || *first_term.get_or_insert(record.term) != record.term {
                return ControlFlow::Break(());
            }
            if record.kind == LogType::Noop {
                found = Some(EmptyEntry { index: record.index, term: record.term, appended_at: record.appended_at });
                return ControlFlow::Break(());
            }
            expected = expected.next();
            ControlFlow::Continue(())
        });
        found
    }

    fn is_election(&self, empty: &EmptyEntry) -> bool {
        let next = empty.index.next();
        let mut found = false;
        let _ = self.log.entries(next..=next, &mut |record| {
            let delay = record.appended_at.zip(empty.appended_at).map(|(later, first)| later.duration_since(first));
            found = record.kind == LogType::Barrier && delay.is_none_or(|delay| delay < BARRIER_DELAY);
        });
        found
    }

    /// Reports as damage each gap that an outdated log store has left. Unlike the gap of a follower that installed a
    /// snapshot, it stands for entries that this server had, and the entries before it were applied.
    pub(super) fn with_lost_entries(mut self) -> Self {
        let Some((first, last)) = self.log.bounds() else { return self };
        let inside = self.snapshots.iter().map(Snapshot::info).filter(|info| first < info.index && info.index < last);
        let lost: Vec<_> = inside
            .filter_map(|info| {
                let empty = self.empty_entry_after(info.index)?;
                let repeats_term = empty.index == info.index.next() && empty.term <= info.term;
                let (before, _) = entry_before(&*self.log, info.index).filter(|_| repeats_term)?;
                (!self.restored_at(info.index)).then(|| before.next()..=info.index)
            })
            .collect();
        if !lost.is_empty() {
            self.wrap_log(LostEntries { lost });
        }
        self
    }
}

/// The last entry before the gap that `index` is in.
fn entry_before(log: &dyn Log, index: Index) -> Option<Position> {
    let at_or_after = |from: Index| at_or_after(log, from).filter(|(found, _)| *found < index);
    // Most restores skip one index.
    let mut found = at_or_after(index.prev()).or_else(|| at_or_after(Index(0)))?;
    let mut end = index;
    while found.0.next() < end {
        let middle = Index(found.0.0.midpoint(end.0));
        match at_or_after(middle) {
            Some(later) if later.0 >= middle => found = later,
            _ => end = middle,
        }
    }
    Some(found)
}

/// The entries that an outdated log store lacks.
struct LostEntries {
    lost: Vec<RangeInclusive<Index>>,
}

impl LogLayer for LostEntries {
    fn scan(&self, log: &dyn Log, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        let is_lost = |gap: &Damage| gap.first.is_some_and(|first| self.lost.iter().any(|lost| lost.contains(&first)));
        log.scan(range, &mut |scanned| match scanned {
            Scanned::Damaged(gap) if gap.offset.is_none() && is_lost(&gap) => {
                let detail = format!("{}: the server restarted on a log store that lacks them", gap.detail);
                sink(Scanned::Damaged(Damage { offset: Some(0), detail, ..gap }))
            }
            scanned => sink(scanned),
        })
    }
}
