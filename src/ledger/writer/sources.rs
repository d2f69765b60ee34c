//! Keeps track of the *sources* in a run's copy of the log, which are its unbroken ranges of entries. The ledger stores
//! each source that has contributed something. From those of earlier copies, this file makes the run's plan.

use std::ops::RangeInclusive;

use rusqlite::Result as Sqlite;

use super::plan::{CopyRange, CopyRank, RangeActions, RangePlan, StoredRanges, StoredSource};
use super::run::Run;
use crate::ledger::store::source::SourceRow;
use crate::ledger::store::{self, NEVER};
use crate::ledger::unrecorded::Unrecorded;
use crate::replay::committed;
use crate::types::Index;

#[derive(Default)]
pub(super) struct SourceWriter {
    /// The sources so far, in order. The last one is the current source.
    sources: Vec<CopySource>,
    /// The latest plan, with the range for which it was made.
    plan: Option<(CopyRange, RangePlan)>,
    /// True if a source has begun since the last commit, so that the gaps can have changed.
    pub has_new_source: bool,
    /// True for an excerpt, whose entries make one source in spite of their gaps.
    ignores_gaps: bool,
}

struct CopySource {
    /// The row's base is `None` until the entries have come to a state, or to their end.
    row: SourceRow,
    /// The replay has a state for the entries after this index.
    state: Index,
    /// True if its entries have added something since it was last saved.
    is_dirty: bool,
}

impl SourceWriter {
    pub fn new(ignores_gaps: bool) -> Self {
        SourceWriter { ignores_gaps, ..SourceWriter::default() }
    }

    /// Moves on to an entry. If it does not follow the last one, it begins a source that has its state at `base`.
    pub fn reach_entry(&mut self, entry: Index, base: Option<Index>) {
        match self.sources.last_mut() {
            Some(CopySource { row, .. }) if row.last.next() == entry || self.ignores_gaps => row.last = entry,
            _ => self.begin(entry..=entry, base),
        }
    }

    /// Moves on to the snapshot at the run's end, which proves the entries that lead to it.
    pub fn reach_snapshot(&mut self, run: &Run<'_>) {
        let snapshot = run.ranges.end;
        if let Some(evidence) = &run.copy.evidence
            && self.sources.iter().any(|source| source.row.last < snapshot)
        {
            self.prove_earlier_sources(snapshot, &committed::unproven_before_gaps(evidence));
        }
        match self.sources.last_mut() {
            Some(source) if source.row.last == snapshot => source.state = source.state.min(snapshot),
            _ => self.begin(snapshot.next()..=snapshot, Some(snapshot)),
        }
        self.prove(snapshot);
    }

    fn begin(&mut self, entries: RangeInclusive<Index>, base: Option<Index>) {
        let (first, last) = entries.into_inner();
        let row = SourceRow { id: None, first, last, base, proven: Index(0) };
        self.sources.push(CopySource { row, state: base.unwrap_or(NEVER), is_dirty: false });
        self.has_new_source = true;
    }

    /// Gives the state at `base` to the sources that began before it was known.
    pub fn lead_to(&mut self, base: Index) {
        for source in &mut self.sources {
            source.row.base.get_or_insert(base);
        }
    }

    /// Returns what to do with the entry that was reached last. The plan is made again whenever the copy has changed.
    pub fn planned_actions(&mut self, run: &Run<'_>) -> Sqlite<RangeActions> {
        let Some(&CopySource { row, state, .. }) = self.sources.last() else { return Ok(RangeActions::KEEP) };
        let copy = CopyRange {
            rank: CopyRank { base: row.base.unwrap_or(NEVER), first: row.first },
            state,
            is_trusted: run.is_trusted() || run.ledger.is_migrating,
        };
        let plan = match self.plan.take() {
            Some((planned, plan)) if planned == copy => plan,
            _ => RangePlan::new(&stored_ranges(run, row.first)?, copy),
        };
        let actions = plan.at(row.last);
        self.plan = Some((copy, plan));
        Ok(actions)
    }

    /// Notes that an entry is committed. The proof holds for the current source only, because a new leader may have
    /// overwritten the end of an earlier one.
    pub fn prove(&mut self, entry: Index) {
        if let Some(CopySource { row, .. }) = self.sources.last_mut() {
            row.proven = row.proven.max(entry.min(row.last));
        }
    }

    /// The sources that end before a snapshot are committed, except for their `unproven` entries.
    fn prove_earlier_sources(&mut self, snapshot: Index, unproven: &[RangeInclusive<Index>]) {
        let rows = self.sources.iter_mut().map(|source| &mut source.row);
        // The log may have lost the entries of a row that is already saved, and then says nothing about them.
        for row in rows.filter(|row| row.last < snapshot && row.id.is_none()) {
            let doubtful = unproven.iter().find(|entries| entries.contains(&row.last));
            row.proven = row.proven.max(doubtful.map_or(row.last, |entries| entries.start().prev()));
        }
    }

    /// Notes that the current source has added something, so that it must be saved.
    pub fn contribute(&mut self) {
        if let Some(source) = self.sources.last_mut() {
            source.is_dirty = true;
        }
    }

    /// Returns this copy's last entry up to `index`.
    pub fn entry_up_to(&self, index: Index) -> Option<Index> {
        self.sources.iter().rfind(|source| source.row.first <= index).map(|source| source.row.last.min(index))
    }

    pub fn save(&mut self, run: &Run<'_>) -> Sqlite<()> {
        let conn = run.conn();
        // A later snapshot can prove a stored source to which this copy adds no entry.
        let ended = self.sources.iter().rev().skip(1);
        for source in ended.filter(|source| !source.is_dirty && source.row.id.is_none()) {
            store::source::raise_proof(conn, &source.row)?;
        }
        for source in self.sources.iter_mut().filter(|source| source.is_dirty) {
            store::source::save(conn, &mut source.row, run.copy.path.as_deref())?;
            source.is_dirty = false;
        }
        Ok(())
    }
}

/// Reads what the ledger has of the entries from `first` on.
fn stored_ranges(run: &Run<'_>, first: Index) -> Sqlite<StoredRanges> {
    let conn = run.conn();
    let first_migrated_act = Unrecorded::Events.through(conn)?.map_or(Index(0), Index::next);
    let sources =
        store::source::reaching(conn, first)?.into_iter().map(|row| ranked(row, first_migrated_act)).collect();
    let oldest = store::source::first_index(conn)?.unwrap_or(NEVER);
    let entries = oldest..=run.ranges.ledger_last.unwrap_or_default();
    Ok(StoredRanges { entries, count_gaps: store::states::count_gaps(conn)?, sources })
}

/// A source of an older schema has no rank, and has acts only from `first_migrated_act` on.
fn ranked(SourceRow { first, last, base, .. }: SourceRow, first_migrated_act: Index) -> StoredSource {
    let Some(base) = base else { return StoredSource { entries: first.max(first_migrated_act)..=last, rank: None } };
    // Retention moves the start of a row, which must not cost it its rank.
    let rank = CopyRank { base, first: if first > base.next() { Index(0) } else { first } };
    StoredSource { entries: first..=last, rank: Some(rank) }
}
