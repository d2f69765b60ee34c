//! Decides which entries of a parent the table of its fault may need, while the log is still being read.
//!
//! These are the entries that `Fault::entries_to_mark` names once the fault is complete: its start and its end, the first
//! two entries of each cause, and the first negative count of each counter.

use std::collections::{BTreeMap, BTreeSet};

use crate::audit::finding::{Cause, Counter, Finding};
use crate::audit::mechanism::Mechanism;
use crate::types::Index;

const MARKED_ENTRIES_OF_CAUSE: usize = 2;

/// What the open fault of one parent has had so far.
#[derive(Default)]
pub(super) struct EntryMarks {
    guilty_entries: BTreeMap<Mechanism, BTreeSet<Index>>,
    /// The counters that a known entry has taken below zero.
    negative_counters: BTreeSet<Counter>,
    /// True if the present entry is marked.
    is_marked: bool,
}

impl EntryMarks {
    pub fn note_cause(&mut self, cause: &Cause, index: Index) {
        let entries = self.guilty_entries.entry(cause.mechanism()).or_default();
        if entries.len() < MARKED_ENTRIES_OF_CAUSE {
            entries.insert(index);
            self.is_marked = true;
        }
    }

    pub fn note_negative(&mut self, counter: Counter, finding: &Finding) {
        if finding.has_known_entry() && self.negative_counters.insert(counter) {
            self.is_marked = true;
        }
    }

    /// Returns true if the present entry is marked. The arguments say whether the parent has a fault before and after it.
    pub fn finish_entry(&mut self, had_fault: bool, has_fault: bool) -> bool {
        let is_marked = std::mem::take(&mut self.is_marked) || had_fault != has_fault;
        if had_fault && !has_fault {
            *self = EntryMarks::default();
        }
        is_marked
    }
}
