//! Saves job restarts and shortfalls. Each sums up several entries, so later entries and other copies can revise it.

use std::collections::HashMap;

use rusqlite::{Result as Sqlite, params};

use super::LedgerWriter;
use crate::acts::Act;
use crate::history::SummedUp;
use crate::history::revisions::{SummaryRevision, SummaryRevisions};
use crate::ledger::act_row::{self, ActTable};
use crate::ledger::sql::{CachedQueries, int};
use crate::types::Index;
use crate::words::Event;

#[derive(Default)]
pub(super) struct SavedStretches {
    /// Those of earlier runs that reach past the base; `None` until they are read.
    earlier: Option<Vec<StretchRow>>,
    /// Those of this run that can still change, by their first index.
    open: HashMap<i64, Vec<OpenStretch>>,
    /// Those that have become final since the last commit. Which of the ledger's rows they replace shows only then.
    settled: Vec<FoundStretch>,
}

struct FoundStretch {
    stretch: SummedUp,
    /// The entry since which it has had these facts.
    known: Option<Index>,
    lasts: bool,
}

struct OpenStretch {
    id: i64,
    stretch: SummedUp,
}

struct StretchRow {
    id: i64,
    first: i64,
    last: i64,
    kind: String,
    namespace: String,
    job: String,
    lasts: bool,
}

impl StretchRow {
    /// A stretch that begins with the entry that ends another does not overlap it.
    fn overlaps(&self, act: &Act, last: i64) -> bool {
        let is_of_job =
            || Some(act.target()).is_some_and(|target| self.job == target.job && self.namespace == target.namespace);
        let first = int(act.at.index.0);
        (self.first == first || (self.first < last && first < self.last)) && is_of_job()
    }
}

impl LedgerWriter<'_> {
    /// Takes the stretches that have become final, each once, and saves and removes the superseded `revisions`.
    pub(crate) fn settle_stretches(&mut self, settled: Vec<SummedUp>, revisions: &mut SummaryRevisions) {
        for stretch in settled {
            let known = revisions.known_since(&stretch.act);
            revisions.forget(&stretch.act);
            self.stretches.settled.push(FoundStretch { stretch, known, lasts: false });
        }
        let mut superseded = std::mem::take(&mut revisions.superseded);
        superseded.retain(|revision| self.sources.has_won(int(revision.superseded.0)));
        if !superseded.is_empty() {
            self.attempt(|writer| Ok(writer.insert_superseded(&superseded)?));
        }
    }

    /// Saves the stretches before a commit. `open` replace those of the last call.
    pub(crate) fn write_stretches(&mut self, open: Vec<SummedUp>, revisions: &SummaryRevisions) {
        let mut all = std::mem::take(&mut self.stretches.settled);
        for stretch in open {
            all.push(FoundStretch { known: revisions.known_since(&stretch.act), stretch, lasts: true });
        }
        all.retain(|found| int(found.stretch.last.0) <= self.end && !self.is_undone(int(found.stretch.last.0)));
        // The IDs of the rows must not depend on when each stretch was settled.
        all.sort_by_cached_key(|FoundStretch { stretch, .. }| {
            let target = stretch.act.target();
            (stretch.act.at.index, stretch.last, target.namespace, target.job)
        });
        if self.has_changes() {
            self.attempt(|writer| Ok(writer.merge_stretches(&all)?));
        }
    }

    fn merge_stretches(&mut self, all: &[FoundStretch]) -> Sqlite<()> {
        let SavedStretches { earlier, open: mut before, .. } = std::mem::take(&mut self.stretches);
        let mut earlier = earlier.map_or_else(|| self.earlier_stretches(), Ok)?;
        let old = Vec::from_iter(all.iter().filter(|found| int(found.stretch.act.at.index.0) <= self.last));
        // Only a run that saw all of a stretch can revise it.
        let is_revised = |row: &mut StretchRow| {
            let overlapping = || old.iter().filter(|found| row.overlaps(&found.stretch.act, int(found.stretch.last.0)));
            let is_unchanged = |found: &&FoundStretch| {
                found.lasts && int(found.stretch.last.0) == row.last && Event::from(&found.stretch.act).kind == row.kind
            };
            let is_outdated = || row.lasts && overlapping().next().is_some() && !overlapping().any(is_unchanged);
            let is_corrected = || overlapping().any(|found| found.known.is_some_and(|known| int(known.0) > self.last));
            row.first > self.base
                && row.last <= self.end
                && (self.sources.has_won(row.first) || is_outdated() || is_corrected())
        };
        for row in earlier.extract_if(.., is_revised) {
            self.delete_stretch(row.id, row.first)?;
        }
        for &FoundStretch { ref stretch, known, lasts } in all {
            let (act, first) = (&stretch.act, int(stretch.act.at.index.0));
            if earlier
                .iter()
                .any(|row| row.overlaps(&stretch.act, int(stretch.last.0)) && row.kind == Event::from(act).kind)
            {
                continue;
            }
            let saved = before.get_mut(&first).and_then(|saved| saved.extract_if(.., |s| s.stretch.act == *act).next());
            let id = saved.as_ref().map_or_else(|| self.insert_act(act), |saved| Ok(saved.id))?;
            if !lasts || saved.is_none_or(|saved| saved.stretch.last != stretch.last) {
                let sql = "UPDATE event SET until_idx = ? + 1, lasts = ?, known_idx = ? WHERE id = ? AND idx = ?";
                let known = known.map(|known| int(known.0));
                self.ledger.conn.run(sql, params![int(stretch.last.0), lasts, known, id, first])?;
            }
            if lasts {
                self.stretches.open.entry(first).or_default().push(OpenStretch { id, stretch: stretch.clone() });
            }
        }
        for (first, revised) in before {
            revised.iter().try_for_each(|saved| self.delete_stretch(saved.id, first))?;
        }
        self.stretches.earlier = Some(earlier);
        Ok(())
    }

    fn insert_superseded(&self, revisions: &[SummaryRevision]) -> Sqlite<()> {
        // The rest of this run can still remove rows, so they are not kept in memory before the first commit.
        let earlier = match &self.stretches.earlier {
            Some(earlier) => earlier,
            None => &self.earlier_stretches()?,
        };
        for revision in revisions {
            let (act, superseded) = (&revision.act, int(revision.superseded.0));
            let is_known_longer = |row: &StretchRow| row.first <= self.base && row.overlaps(act, superseded);
            if !earlier.iter().any(is_known_longer) {
                let id = act_row::insert(&self.ledger.conn, ActTable::Revisions, act)?;
                let sql = "UPDATE event_revision SET known_idx = ?, until_idx = ? WHERE rowid = ?";
                self.ledger.conn.run(sql, [int(revision.known.0), superseded, id])?;
            }
        }
        Ok(())
    }

    fn earlier_stretches(&self) -> Sqlite<Vec<StretchRow>> {
        let sql = "SELECT id, idx, until_idx - 1, kind, coalesce(namespace, ''), coalesce(job, ''), lasts
                     FROM event WHERE until_idx > ?";
        self.ledger.conn.rows(sql, [self.base], |row| {
            let (id, first, last, kind, namespace, job, lasts) = row.try_into()?;
            Ok(StretchRow { id, first, last, kind, namespace, job, lasts })
        })
    }

    /// Retention may have removed the row, and SQLite reuses IDs.
    fn delete_stretch(&self, id: i64, first: i64) -> Sqlite<()> {
        self.ledger.conn.run("DELETE FROM event WHERE id = ? AND idx = ? AND until_idx NOT NULL", [id, first]).map(drop)
    }
}
