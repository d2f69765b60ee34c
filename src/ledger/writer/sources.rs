//! Writes the table `source`, which has the unbroken runs of entries in each copy, and makes the plan from it.

use std::ops::RangeInclusive;

use rusqlite::{Connection, Result as Sqlite, params};

use super::plan::{CopyRange, CopyRank, RangeActions, RangePlan, StoredRanges, StoredSource};
use super::run::{NEVER, Run};
use crate::ledger::CountGap;
use crate::ledger::sql::{CachedQueries, index, indexes, stored};
use crate::ledger::unrecorded::Unrecorded;
use crate::replay::committed;
use crate::types::Index;

#[derive(Default)]
pub(super) struct SourceWriter {
    rows: Vec<SourceRow>,
    /// The latest plan, with the range for which it was made.
    plan: Option<(CopyRange, RangePlan)>,
    /// True if a row has begun since the last commit, so that the gaps can have changed.
    pub has_new_row: bool,
    /// True for an excerpt, whose entries make one row.
    ignores_gaps: bool,
}

struct SourceRow {
    /// This is `None` until the row is saved.
    id: Option<i64>,
    first: Index,
    last: Index,
    /// This is `None` until the entries have come to a state, or to their end.
    base: Option<Index>,
    /// The replay has a state for the entries after this index.
    state: Index,
    /// The last entry that is proven to be committed.
    proven: Index,
    /// True if its entries have added something since it was last saved.
    is_dirty: bool,
}

impl SourceWriter {
    pub fn new(ignores_gaps: bool) -> Self {
        SourceWriter { ignores_gaps, ..SourceWriter::default() }
    }

    /// Moves on to an entry. If it does not follow the last one, it begins a row that has its state at `base`.
    pub fn reach_entry(&mut self, entry: Index, base: Option<Index>) {
        match self.rows.last_mut() {
            Some(row) if row.last.next() == entry || self.ignores_gaps => row.last = entry,
            _ => self.begin(entry..=entry, base),
        }
    }

    /// Moves on to the snapshot at the run's end, which proves the entries that lead to it.
    pub fn reach_snapshot(&mut self, run: &Run<'_>) {
        let snapshot = run.ranges.end;
        if let Some(evidence) = &run.copy.evidence
            && self.rows.iter().any(|row| row.last < snapshot)
        {
            self.prove_earlier_rows(snapshot, &committed::unproven_before_gaps(evidence));
        }
        match self.rows.last_mut() {
            Some(row) if row.last == snapshot => row.state = row.state.min(snapshot),
            _ => self.begin(snapshot.next()..=snapshot, Some(snapshot)),
        }
        self.prove(snapshot);
    }

    fn begin(&mut self, entries: RangeInclusive<Index>, base: Option<Index>) {
        let (first, last) = entries.into_inner();
        let state = base.unwrap_or(NEVER);
        self.rows.push(SourceRow { id: None, first, last, base, state, proven: Index(0), is_dirty: false });
        self.has_new_row = true;
    }

    /// Gives the state at `base` to the rows that began before it was known.
    pub fn lead_to(&mut self, base: Index) {
        for row in &mut self.rows {
            row.base.get_or_insert(base);
        }
    }

    /// Returns what to do with the entry that was reached last. The plan is made again whenever the copy has changed.
    pub fn planned_actions(&mut self, run: &Run<'_>) -> Sqlite<RangeActions> {
        let Some(row) = self.rows.last() else { return Ok(RangeActions::KEEP) };
        let copy = CopyRange {
            rank: CopyRank { base: row.base.unwrap_or(NEVER), first: row.first },
            state: row.state,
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

    /// A proof holds for the current row only: a new leader may have overwritten the end of an earlier one.
    pub fn prove(&mut self, entry: Index) {
        if let Some(row) = self.rows.last_mut() {
            row.proven = row.proven.max(entry.min(row.last));
        }
    }

    /// The rows that end before a snapshot are proven, except for their `unproven` entries.
    fn prove_earlier_rows(&mut self, snapshot: Index, unproven: &[RangeInclusive<Index>]) {
        // The log may have lost the entries of a row that is already saved, and then says nothing about them.
        for row in self.rows.iter_mut().filter(|row| row.last < snapshot && row.id.is_none()) {
            let doubtful = unproven.iter().find(|entries| entries.contains(&row.last));
            row.proven = row.proven.max(doubtful.map_or(row.last, |entries| entries.start().prev()));
        }
    }

    /// Notes that the current row has added something, so that it must be saved.
    pub fn contribute(&mut self) {
        if let Some(row) = self.rows.last_mut() {
            row.is_dirty = true;
        }
    }

    /// Returns this copy's last entry up to `index`.
    pub fn entry_up_to(&self, index: Index) -> Option<Index> {
        self.rows.iter().rfind(|row| row.first <= index).map(|row| row.last.min(index))
    }

    pub fn save(&mut self, conn: &Connection) -> Sqlite<()> {
        // A later snapshot can prove a row to which this copy adds no entry.
        let prove = "UPDATE source SET proven_idx = ?5
                      WHERE first_idx = ?2 AND last_idx = ?3 AND base_idx IS ?4 AND kind = 'log' AND proven_idx < ?5";
        let upsert = "INSERT INTO source (id, first_idx, last_idx, base_idx, kind, proven_idx)
                      VALUES (?1, ?2, ?3, ?4, 'log', ?5)
                      ON CONFLICT DO UPDATE SET last_idx = ?3, proven_idx = ?5 RETURNING id";
        // An earlier run over the beginning of the same copy adds nothing to this row.
        let remove_covered = "DELETE FROM source WHERE id < ?1 AND first_idx = ?2 AND last_idx <= ?3 AND base_idx IS ?4
                                 AND kind = 'log' AND proven_idx <= ?5";
        for row in self.rows.iter().rev().skip(1).filter(|row| !row.is_dirty && row.id.is_none()) {
            conn.run(prove, row.values())?;
        }
        for row in self.rows.iter_mut().filter(|row| row.is_dirty) {
            row.id = conn.value(upsert, row.values())?;
            conn.run(remove_covered, row.values())?;
            row.is_dirty = false;
        }
        Ok(())
    }
}

impl SourceRow {
    fn values(&self) -> impl rusqlite::Params + use<> {
        (self.id, stored(self.first), stored(self.last), self.base.map(stored), stored(self.proven))
    }
}

/// Reads what the ledger has of the entries that begin with `first`.
fn stored_ranges(run: &Run<'_>, first: Index) -> Sqlite<StoredRanges> {
    let conn = run.conn();
    let first_migrated_act = Unrecorded::Events.through(conn)?.map_or(Index(0), Index::next);
    let sql = "SELECT first_idx, last_idx, base_idx FROM source WHERE last_idx >= ? AND kind != 'restore'";
    let sources = conn.rows(sql, params![stored(first)], |row| {
        let first = index(row.get(0)?);
        let last = index(row.get(1)?);
        let Some(base) = row.get::<_, Option<i64>>(2)?.map(index) else {
            return Ok(StoredSource { entries: first.max(first_migrated_act)..=last, rank: None });
        };
        // Retention moves the start of a row, which must not cost it its rank.
        let rank = CopyRank { base, first: if first > base.next() { Index(0) } else { first } };
        Ok(StoredSource { entries: first..=last, rank: Some(rank) })
    })?;
    let oldest = conn.find_index("SELECT min(first_idx) FROM source", [])?.unwrap_or(NEVER);
    let entries = oldest..=run.ranges.ledger_last.unwrap_or_default();
    Ok(StoredRanges { entries, count_gaps: CountGap::read_all(conn)?, sources })
}

/// Notes the indexes that a restore skipped, so that they are not taken for a gap.
pub(super) fn add_restore(conn: &Connection, first: Index, last: Index) -> Sqlite<()> {
    let sql = "INSERT INTO source (first_idx, last_idx, kind) SELECT ?1, ?2, 'restore'
                WHERE NOT EXISTS (SELECT 1 FROM source WHERE kind = 'restore' AND first_idx <= ?1 AND last_idx = ?2)";
    conn.run(sql, indexes([first, last])).map(drop)
}
