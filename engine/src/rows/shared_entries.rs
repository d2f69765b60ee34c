//! Reads an entry only once if many rows of a table point into it.
//!
//! A plan can hold thousands of allocations, and rows are not printed in the order of their entries. So the first row
//! that needs such an entry also copies out the values of all the other rows. The values are kept until the last of
//! those rows is done.

use std::sync::{Arc, OnceLock};

use foldhash::HashMap;

use super::bodies::Body;
use super::{Bodies, KeyedRow, LogBodies, RowError, StateRow};
use crate::evidence::Evidence;
use crate::evidence::msgpack::length_of;
use crate::fsm::row::{Origin, Source};
use crate::types::Index;

/// An entry with at most this many values is read again for each, which takes no memory in between.
const FEW_VALUES: usize = 4;

pub(super) struct SharedEntries<'e> {
    evidence: &'e Evidence,
    entries: HashMap<Index, SharedEntry>,
}

struct SharedEntry {
    /// The offsets of the values that rows point to, in order.
    offsets: Vec<u64>,
    /// The position of the last row that points into the entry.
    last_row: usize,
    /// The value at each of the offsets. It is `None` if one of them cannot be read.
    values: OnceLock<Option<Vec<Arc<[u8]>>>>,
}

/// Records that the row at the position `row` needs the value at `offset` of `entry`.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ValueUse {
    entry: Index,
    offset: u64,
    row: usize,
}

impl<'e> SharedEntries<'e> {
    pub fn of(rows: &[KeyedRow], evidence: &'e Evidence) -> Self {
        let mut uses = Vec::new();
        for (position, (_, row)) in rows.iter().enumerate() {
            for Origin { source, offset } in origins(row).into_iter().flatten() {
                if let Source::Entry(entry) = source {
                    uses.push(ValueUse { entry, offset, row: position });
                }
            }
        }
        uses.sort_unstable();
        let mut entries = HashMap::default();
        for uses_of_entry in uses.chunk_by(|a, b| a.entry == b.entry) {
            let Some(last_use) = uses_of_entry.iter().max_by_key(|value_use| value_use.row) else { continue };
            let mut offsets: Vec<_> = uses_of_entry.iter().map(|value_use| value_use.offset).collect();
            offsets.dedup();
            if offsets.len() > FEW_VALUES {
                entries
                    .insert(last_use.entry, SharedEntry { offsets, last_row: last_use.row, values: OnceLock::new() });
            }
        }
        SharedEntries { evidence, entries }
    }

    /// Frees the values that only the rows before this position need.
    pub fn forget_before(&mut self, row: usize) {
        self.entries.retain(|_, entry| entry.last_row >= row);
    }

    /// Returns the bodies for one thread.
    pub fn bodies(&self) -> impl Bodies {
        SharedBodies { shared: self, fallback: LogBodies::of(self.evidence) }
    }

    fn value(&self, origin: Origin) -> Option<Arc<[u8]>> {
        let Source::Entry(index) = origin.source else { return None };
        let entry = self.entries.get(&index)?;
        let position = entry.offsets.binary_search(&origin.offset).ok()?;
        let values = entry.values.get_or_init(|| self.read(index, &entry.offsets)).as_ref()?;
        values.get(position).cloned()
    }

    fn read(&self, index: Index, offsets: &[u64]) -> Option<Vec<Arc<[u8]>>> {
        let payload = self.evidence.log.data(index).ok()??;
        let values = offsets.iter().map(|offset| {
            let rest = payload.get(usize::try_from(*offset).ok()?..)?;
            rest.get(..length_of(rest).ok()?).map(Arc::from)
        });
        values.collect()
    }
}

/// Returns the origins of a row that can be in the same entry as those of many other rows.
fn origins(row: &StateRow) -> Vec<Option<Origin>> {
    match row {
        StateRow::Alloc(alloc) => {
            let job = alloc.job.as_ref().map(|job| job.origin);
            vec![Some(alloc.origin), job, alloc.task_states, alloc.states, Some(alloc.network_status)]
        }
        StateRow::Eval(eval) => vec![Some(eval.origin)],
        StateRow::Other(_, _, row) => vec![row.origin, row.first],
        _ => Vec::new(),
    }
}

struct SharedBodies<'s> {
    shared: &'s SharedEntries<'s>,
    /// Reads all other values. It also reads a shared entry that has failed, so that the caller gets the error.
    fallback: LogBodies<'s>,
}

impl Bodies for SharedBodies<'_> {
    fn body(&self, origin: Origin) -> Result<Body, RowError> {
        match self.shared.value(origin) {
            Some(bytes) => Ok(Body { bytes, offset: 0 }),
            None => self.fallback.body(origin),
        }
    }
}
