//! Lets findings refer to `nomad operator snapshot restore`, which has an index but no entry.

use std::collections::BTreeMap;

use super::fault::FaultEnd;
use super::finding::Finding;
use crate::replay::clock::{EntryRef, EntryTime};
use crate::replay::{Rebased, Replay};
use crate::types::Index;

/// A reference to a restore has this in place of an entry's type.
pub(crate) const NAME: &str = "restore";

pub fn entry(restored: &Rebased<'_>) -> EntryRef {
    EntryRef { index: restored.index, term: restored.term, entry: NAME.into(), time: None }
}

pub(crate) fn is_at(at: &EntryRef) -> bool {
    *at.entry == *NAME
}

/// Returns the indexes at which a backup was restored.
pub(super) fn indexes(replay: &Replay) -> impl Iterator<Item = Index> {
    replay.holdings.holes.iter().map(|hole| hole.last).filter(|index| replay.evidence.restored_at(*index))
}

/// Returns every restore, with its time if a readable entry already follows it.
pub(super) fn times(replay: &Replay) -> BTreeMap<Index, Option<EntryTime>> {
    let evidence = &replay.evidence;
    indexes(replay).map(|index| (index, EntryTime::at(&*evidence.log, index.next()).ok().flatten())).collect()
}

/// Sets the time of the restore at `index` wherever a finding refers to it. `time` is that of the entry which the
/// leader appends right after a restore, because the entry before it can be much older.
pub(super) fn date<'f>(findings: impl Iterator<Item = &'f mut Finding>, index: Index, time: Option<EntryTime>) {
    for finding in findings {
        if let Some(cause) = &mut finding.cause
            && cause.at.index == index
        {
            cause.at.time = time;
        }
        if finding.at.index == index {
            finding.at.time = time;
        }
        if let Some(FaultEnd::Entry(end)) = &mut finding.ended
            && end.at.index == index
        {
            end.time = time;
        }
    }
}
