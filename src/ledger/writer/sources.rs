//! Tracks which entries this copy of the log covers, and where its account of them is the best so far.
//!
//! The copy that starts from the older state knows more, then the one with the older first entry. This ranking does not
//! depend on the order in which copies arrive, so the ledger's events do not either.

use std::ops::RangeInclusive;

use rusqlite::{Connection, Result, params};

use crate::ledger::sql::{CachedQueries, index, int};
use crate::types::Index;

#[derive(Default)]
pub(super) struct RunSources {
    /// The unbroken runs of entries in this copy.
    runs: Vec<Run>,
    /// What other copies know at least as well as the last run does.
    rivals: Vec<RangeInclusive<i64>>,
    /// What an older schema recorded.
    migrated: Vec<RangeInclusive<i64>>,
    /// The entries whose events this copy supplies.
    won: Vec<RangeInclusive<i64>>,
    /// The gaps can have changed since the last commit.
    pub has_new_run: bool,
}

struct Run {
    /// Of its row, once it has one.
    id: Option<i64>,
    first: i64,
    last: i64,
    /// `None` until the run has come to a state, or to its end.
    base: Option<i64>,
    /// The last entry that is proven to be committed.
    proven: i64,
    /// It has added something since it was last saved.
    is_dirty: bool,
}

impl RunSources {
    /// Moves on to an entry. If it does not follow the last one, it begins a run whose state is known from `base` on.
    pub fn reach(&mut self, conn: &Connection, idx: i64, base: Option<i64>) -> Result<()> {
        match self.runs.last_mut() {
            Some(run) if run.last == idx - 1 => {
                run.last = idx;
                Ok(())
            }
            _ => self.begin(conn, Run { id: None, first: idx, last: idx, base, proven: 0, is_dirty: false }),
        }
    }

    /// Gives the state at `base` to the runs that began before it was known.
    pub fn lead_to(&mut self, base: i64) {
        for run in self.runs.iter_mut().filter(|run| run.base.is_none()) {
            run.base = Some(base);
        }
    }

    pub fn reach_state(&mut self, conn: &Connection, idx: i64) -> Result<()> {
        match self.runs.last() {
            Some(run) if run.last == idx => Ok(()),
            _ => self.begin(
                conn,
                Run { id: None, first: idx.saturating_add(1), last: idx, base: Some(idx), proven: 0, is_dirty: false },
            ),
        }
    }

    fn begin(&mut self, conn: &Connection, run: Run) -> Result<()> {
        let entries = |row: &rusqlite::Row<'_>| Ok(row.get(0)?..=row.get(1)?);
        // Retention moves the start of a row, which must not cost it its rank.
        let better = "SELECT first_idx, last_idx FROM source
                       WHERE last_idx >= ?1 AND (base_idx < ?2 OR (base_idx = ?2 AND (first_idx <= ?1 OR first_idx > ?2 + 1)))";
        self.rivals = conn.rows(better, params![run.first, run.base], entries)?;
        let migrated =
            "SELECT max(first_idx, coalesce((SELECT value + 1 FROM meta WHERE key = 'no_events_through'), 0)),
                               last_idx
                          FROM source WHERE kind = 'migrated' AND last_idx >= ?";
        self.migrated = conn.rows(migrated, [run.first], entries)?;
        self.runs.push(run);
        self.has_new_run = true;
        Ok(())
    }

    /// Whether this copy knows more of an entry than those that the ledger has it from.
    pub fn knows_better(&self, idx: i64, is_replayed: bool) -> bool {
        !covers(&self.rivals, idx) && (is_replayed || !covers(&self.migrated, idx))
    }

    pub fn win(&mut self, idx: i64) {
        let first = self.won.pop_if(|won| *won.end() == idx - 1).map_or(idx, |won| *won.start());
        self.won.push(first..=idx);
        self.contribute();
    }

    /// A proof holds for the current run only: a new leader may have overwritten the end of an earlier one.
    pub fn prove(&mut self, idx: i64) {
        self.runs.last_mut().into_iter().for_each(|run| run.proven = run.proven.max(idx.min(run.last)));
    }

    pub fn has_gap_before(&self, idx: i64) -> bool {
        self.runs.iter().any(|run| run.last < idx)
    }

    /// The runs that end before the snapshot at `idx` are proven, except for their `unproven` entries.
    pub fn prove_earlier_runs(&mut self, idx: i64, unproven: &[RangeInclusive<Index>]) {
        // The log may have lost a run that is already saved, and then says nothing about it.
        for run in self.runs.iter_mut().filter(|run| run.last < idx && run.id.is_none()) {
            let doubtful = unproven.iter().find(|entries| entries.contains(&index(run.last)));
            run.proven = run.proven.max(doubtful.map_or(run.last, |entries| int(entries.start().0) - 1));
        }
    }

    pub fn contribute(&mut self) {
        self.runs.last_mut().into_iter().for_each(|run| run.is_dirty = true);
    }

    pub fn has_won(&self, idx: i64) -> bool {
        covers(&self.won, idx)
    }

    pub fn first_won_after(&self, idx: i64) -> Option<i64> {
        self.won.iter().find(|won| *won.end() > idx).map(|won| (idx + 1).max(*won.start()))
    }

    /// This copy's last entry up to `idx`.
    pub fn entry_up_to(&self, idx: i64) -> Option<i64> {
        self.runs.iter().rfind(|run| run.first <= idx).map(|run| run.last.min(idx))
    }

    pub fn save(&mut self, conn: &Connection) -> Result<()> {
        // A later snapshot can prove a run to which this copy adds no entry.
        for run in self.runs.iter().rev().skip(1).filter(|run| !run.is_dirty && run.id.is_none()) {
            let sql = "UPDATE source SET proven_idx = ?4
                        WHERE first_idx = ?1 AND last_idx = ?2 AND base_idx IS ?3 AND kind = 'log' AND proven_idx < ?4";
            conn.run(sql, params![run.first, run.last, run.base, run.proven])?;
        }
        for run in self.runs.iter_mut().filter(|run| run.is_dirty) {
            let sql = "INSERT INTO source (id, first_idx, last_idx, base_idx, kind, proven_idx)
                       VALUES (?1, ?2, ?3, ?4, 'log', ?5)
                       ON CONFLICT DO UPDATE SET last_idx = ?3, proven_idx = ?5 RETURNING id";
            run.id = conn.value(sql, params![run.id, run.first, run.last, run.base, run.proven])?;
            // An earlier run over the beginning of the same copy adds nothing to this row.
            let covered = "DELETE FROM source WHERE id < ?1 AND first_idx = ?2 AND last_idx <= ?3 AND base_idx IS ?4
                              AND kind = 'log' AND proven_idx <= ?5";
            conn.run(covered, params![run.id, run.first, run.last, run.base, run.proven])?;
            run.is_dirty = false;
        }
        Ok(())
    }
}

pub(super) fn covers(ranges: &[RangeInclusive<i64>], idx: i64) -> bool {
    ranges.iter().rev().any(|range| range.contains(&idx))
}

/// Notes the indexes that a restore skipped: they are no gap.
pub(super) fn add_restore(conn: &Connection, first: i64, last: i64) -> Result<()> {
    let sql = "INSERT INTO source (first_idx, last_idx, kind) SELECT ?1, ?2, 'restore'
                WHERE NOT EXISTS (SELECT 1 FROM source WHERE kind = 'restore' AND first_idx <= ?1 AND last_idx = ?2)";
    conn.run(sql, [first, last]).map(drop)
}

pub(super) fn remove(conn: &Connection, first: i64, last: i64) -> Result<()> {
    let steps = [
        "INSERT INTO source (first_idx, last_idx, base_idx, kind, proven_idx)
         SELECT ?2 + 1, last_idx, base_idx, kind, proven_idx FROM source
          WHERE first_idx <= ?2 AND last_idx > ?2",
        "DELETE FROM source WHERE first_idx > ?1 AND first_idx <= ?2",
        "UPDATE source SET last_idx = ?1 - 1 WHERE first_idx <= ?2 AND last_idx >= ?1",
    ];
    steps.into_iter().try_for_each(|sql| conn.execute(sql, [first, last]).map(drop))
}
