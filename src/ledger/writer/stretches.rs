//! Saves job restarts and shortfalls. Each sums up several entries, so later entries and other copies can revise it.

use std::collections::HashMap;

use rusqlite::{Result as Sqlite, params};

use super::events::insert_act;
use super::run::Run;
use crate::acts::Act;
use crate::history::SummedUp;
use crate::history::revisions::{SummaryRevision, SummaryRevisions};
use crate::ledger::act_row::{self, ActTable};
use crate::ledger::sql::{CachedQueries, index, stored};
use crate::types::Index;
use crate::words::Event;

#[derive(Default)]
pub(super) struct StretchWriter {
    /// Those of earlier runs that reach past the base; `None` until they are read.
    earlier: Option<Vec<StretchRow>>,
    /// Those of this run that can still change, by their first index.
    open: HashMap<Index, Vec<OpenStretch>>,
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
    first: Index,
    last: Index,
    kind: String,
    namespace: String,
    job: String,
    lasts: bool,
}

impl StretchRow {
    /// A stretch that begins with the entry that ends another does not overlap it.
    fn overlaps(&self, act: &Act, last: Index) -> bool {
        let is_of_job =
            || Some(act.target()).is_some_and(|target| self.job == target.job && self.namespace == target.namespace);
        let first = act.at.index;
        (self.first == first || (self.first < last && first < self.last)) && is_of_job()
    }
}

impl StretchWriter {
    /// Takes the stretches that have become final, each once, and saves and removes the superseded `revisions`.
    pub fn settle(&mut self, run: &Run<'_>, settled: Vec<SummedUp>, revisions: &mut SummaryRevisions) -> Sqlite<()> {
        for stretch in settled {
            let known = revisions.known_since(&stretch.act);
            revisions.forget(&stretch.act);
            self.settled.push(FoundStretch { stretch, known, lasts: false });
        }
        let mut superseded = std::mem::take(&mut revisions.superseded);
        superseded.retain(|revision| run.ranges.supplied.contains(revision.superseded));
        if !superseded.is_empty() {
            self.insert_superseded(run, &superseded)?;
        }
        Ok(())
    }

    /// Saves the stretches before a commit. `open` replace those of the last call.
    pub fn write(&mut self, run: &Run<'_>, open: Vec<SummedUp>, revisions: &SummaryRevisions) -> Sqlite<()> {
        let mut all = std::mem::take(&mut self.settled);
        for stretch in open {
            all.push(FoundStretch { known: revisions.known_since(&stretch.act), stretch, lasts: true });
        }
        all.retain(|found| found.stretch.last <= run.ranges.end && !run.ranges.is_undone(found.stretch.last));
        // The IDs of the rows must not depend on when each stretch was settled.
        all.sort_by_cached_key(|FoundStretch { stretch, .. }| {
            let target = stretch.act.target();
            (stretch.act.at.index, stretch.last, target.namespace, target.job)
        });
        if run.has_changes() {
            self.merge(run, &all)?;
        }
        Ok(())
    }

    fn merge(&mut self, run: &Run<'_>, all: &[FoundStretch]) -> Sqlite<()> {
        let StretchWriter { earlier, open: mut before, .. } = std::mem::take(self);
        let mut earlier = earlier.map_or_else(|| Self::earlier_stretches(run), Ok)?;
        let old = Vec::from_iter(all.iter().filter(|found| !run.ranges.is_past_ledger(found.stretch.act.at.index)));
        // Only a run that saw all of a stretch can revise it.
        let is_revised = |row: &mut StretchRow| {
            let overlapping = || old.iter().filter(|found| row.overlaps(&found.stretch.act, found.stretch.last));
            let is_unchanged = |found: &&FoundStretch| {
                found.lasts && found.stretch.last == row.last && Event::from(&found.stretch.act).kind == row.kind
            };
            let is_outdated = || row.lasts && overlapping().next().is_some() && !overlapping().any(is_unchanged);
            let is_corrected =
                || overlapping().any(|found| found.known.is_some_and(|known| run.ranges.is_past_ledger(known)));
            row.first > run.ranges.base
                && row.last <= run.ranges.end
                && (run.ranges.supplied.contains(row.first) || is_outdated() || is_corrected())
        };
        for row in earlier.extract_if(.., is_revised) {
            Self::delete_stretch(run, row.id, row.first)?;
        }
        for &FoundStretch { ref stretch, known, lasts } in all {
            let (act, first) = (&stretch.act, stretch.act.at.index);
            if earlier.iter().any(|row| row.overlaps(&stretch.act, stretch.last) && row.kind == Event::from(act).kind) {
                continue;
            }
            let saved = before.get_mut(&first).and_then(|saved| saved.extract_if(.., |s| s.stretch.act == *act).next());
            let id = saved.as_ref().map_or_else(|| insert_act(run, act), |saved| Ok(saved.id))?;
            if !lasts || saved.is_none_or(|saved| saved.stretch.last != stretch.last) {
                let sql = "UPDATE event SET until_idx = ? + 1, lasts = ?, known_idx = ? WHERE id = ? AND idx = ?";
                let known = known.map(stored);
                run.conn().run(sql, params![stored(stretch.last), lasts, known, id, stored(first)])?;
            }
            if lasts {
                self.open.entry(first).or_default().push(OpenStretch { id, stretch: stretch.clone() });
            }
        }
        for (first, revised) in before {
            revised.iter().try_for_each(|saved| Self::delete_stretch(run, saved.id, first))?;
        }
        self.earlier = Some(earlier);
        Ok(())
    }

    fn insert_superseded(&self, run: &Run<'_>, revisions: &[SummaryRevision]) -> Sqlite<()> {
        // The rest of this run can still remove rows, so they are not kept in memory before the first commit.
        let earlier = match &self.earlier {
            Some(earlier) => earlier,
            None => &Self::earlier_stretches(run)?,
        };
        for revision in revisions {
            let (act, superseded) = (&revision.act, revision.superseded);
            let is_known_longer = |row: &StretchRow| row.first <= run.ranges.base && row.overlaps(act, superseded);
            if !earlier.iter().any(is_known_longer) {
                let id = act_row::insert(run.conn(), ActTable::Revisions, act)?;
                let sql = "UPDATE event_revision SET known_idx = ?, until_idx = ? WHERE rowid = ?";
                run.conn().run(sql, [stored(revision.known), stored(superseded), id])?;
            }
        }
        Ok(())
    }

    fn earlier_stretches(run: &Run<'_>) -> Sqlite<Vec<StretchRow>> {
        let sql = "SELECT id, idx, until_idx - 1, kind, coalesce(namespace, ''), coalesce(job, ''), lasts
                     FROM event WHERE until_idx > ?";
        run.conn().rows(sql, [stored(run.ranges.base)], |row| {
            let (id, first, last, kind, namespace, job, lasts) = row.try_into()?;
            Ok(StretchRow { id, first: index(first), last: index(last), kind, namespace, job, lasts })
        })
    }

    /// Retention may have removed the row, and SQLite reuses IDs.
    fn delete_stretch(run: &Run<'_>, id: i64, first: Index) -> Sqlite<()> {
        run.conn()
            .run("DELETE FROM event WHERE id = ? AND idx = ? AND until_idx NOT NULL", [id, stored(first)])
            .map(drop)
    }
}
