//! Reduces a fault or a finding to the period in which it says that something was wrong.
//!
//! A row that has an ID is stored, and so speaks for the ledger. Any other row speaks for the run that has found it.

use super::authority::Side;
use super::periods::{Period, PeriodEnd, PeriodEndKind};
use crate::audit::finding::{Finding, UNKNOWN_RESULT};
use crate::audit::restore;
use crate::ledger::store::fault::{FaultRow, STATE_AS_ENTRY};
use crate::ledger::store::finding::FindingRow;
use crate::replay::clock::EntryRef;
use crate::types::Index;

impl FaultRow {
    pub(super) fn side(&self) -> Side {
        side_of(self.id)
    }

    pub(super) fn period(&self) -> Period {
        Period {
            side: self.side(),
            start: self.start(),
            absent_at: index_before_exact(&self.since.at).or(self.right_at),
            end: self.until.as_ref().map(|until| period_end(until.index, &until.entry)),
            seen_at: Vec::new(),
            has_numbers: !self.counters.is_empty() || !self.groups.is_empty(),
        }
    }
}

impl FindingRow {
    pub(super) fn side(&self) -> Side {
        side_of(self.id)
    }

    pub(super) fn period(&self) -> Period {
        let Finding { at, until_entry, final_value, .. } = &self.finding;
        // A negative count that need not be its fault's first is marked like one found in a snapshot. If its children
        // are known, it did begin at that entry.
        let absent_at = if self.children.is_some() { Some(at.index.prev()) } else { index_before_exact(at) };
        let end = self.finding.end().map(|end| period_end(end, until_entry.as_deref().unwrap_or_default()));
        Period {
            side: self.side(),
            start: at.index,
            absent_at,
            end,
            seen_at: Vec::new(),
            has_numbers: final_value.is_some(),
        }
    }
}

fn side_of(id: Option<i64>) -> Side {
    if id.is_some() { Side::Ledger } else { Side::Run }
}

/// Returns the index before an entry that made a count wrong, at which that count was still right. It returns `None`
/// for a restore, which can replace one wrong count with another.
fn index_before_exact(start: &EntryRef) -> Option<Index> {
    if start.is_state() || restore::is_at(start) { None } else { Some(start.index.prev()) }
}

/// `entry` is the type of the entry at the end, or a name that stands in place of it.
fn period_end(index: Index, entry: &str) -> PeriodEnd {
    let kind = match entry {
        STATE_AS_ENTRY => PeriodEndKind::AtTheLatest,
        UNKNOWN_RESULT => PeriodEndKind::UnknownResult,
        _ => PeriodEndKind::Exact,
    };
    PeriodEnd { index, kind }
}
