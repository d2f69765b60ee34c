//! Recognises `nomad operator snapshot restore` in a log (`docs/nomad/storage.md` 7, 2).
//!
//! A restore skips at least one index, and the leader then appends an empty entry without starting a new term. Nothing
//! else writes such an entry: after an election it is the first of its term.

use std::ops::ControlFlow;

use super::{Damage, DamageKind, Evidence, LogType, Scanned};
use crate::types::{Index, Term};

/// Requests that waited during the restore can precede its empty entry.
const MOST_WAITING: u64 = 256;

impl Evidence {
    /// Whether a restore skipped these indexes, so that no entry is lost.
    pub fn is_restore(&self, gap: &Damage) -> bool {
        let is_clean_gap = gap.kind == DamageKind::Gap && gap.offset.is_none();
        is_clean_gap && gap.last.is_some_and(|last| self.restored_at(last))
    }

    /// Whether a backup was restored as the state at `index`.
    pub fn restored_at(&self, index: Index) -> bool {
        let mut term = self.term_before(index.next());
        let (mut expected, mut found) = (index.next(), false);
        // A log that cannot be read proves no restore, and the next scan reports the error.
        let _ = self.log.scan(index..=Index(index.0.saturating_add(MOST_WAITING)), &mut |scanned| {
            let Scanned::Entry(record) = scanned else { return ControlFlow::Continue(()) };
            if record.index != expected {
                return ControlFlow::Break(());
            }
            if record.kind == LogType::Noop {
                found = term == Some(record.term);
                return ControlFlow::Break(());
            }
            (expected, term) = (expected.next(), Some(record.term));
            ControlFlow::Continue(())
        });
        found
    }

    /// The highest term that an entry or a snapshot shows below `index`.
    fn term_before(&self, index: Index) -> Option<Term> {
        let entries = self.window.terms.iter().filter(|span| span.first_index < index).map(|span| span.term);
        let snapshots = self.snapshots.iter().map(|snapshot| snapshot.info()).filter(|info| info.index < index);
        entries.chain(snapshots.map(|info| info.term)).max()
    }
}
