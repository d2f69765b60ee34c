//! Saves job restarts and shortfalls. Each sums up several entries, so later entries and other copies can revise it.

use std::collections::HashMap;

use rusqlite::{Result as Sqlite, params};

use super::LedgerWriter;
use crate::history::{Event, Scope, Stretch};
use crate::ledger::sql::{CachedQueries, int};

#[derive(Default)]
pub(super) struct SavedStretches {
    /// Those of earlier runs that reach past the base; `None` until they are read.
    earlier: Option<Vec<StretchRow>>,
    /// Those of this run that can still change, by their first index.
    open: HashMap<i64, Vec<OpenStretch>>,
}

struct OpenStretch {
    id: i64,
    stretch: Stretch,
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
    fn overlaps(&self, Stretch { event, last }: &Stretch) -> bool {
        self.first <= int(last.0)
            && int(event.index.0) <= self.last
            && self.job == event.job
            && self.namespace == event.namespace
    }
}

impl LedgerWriter<'_> {
    /// `settled` are final and come once. `open` replace those of the last call.
    pub(crate) fn write_stretches(&mut self, settled: &[Stretch], open: &[Stretch]) {
        if self.has_changes() {
            self.attempt(|writer| Ok(writer.merge_stretches(settled, open)?));
        }
    }

    fn merge_stretches(&mut self, settled: &[Stretch], open: &[Stretch]) -> Sqlite<()> {
        let SavedStretches { earlier, open: mut before } = std::mem::take(&mut self.stretches);
        let mut earlier = earlier.map_or_else(|| self.earlier_stretches(), Ok)?;
        let all = settled.iter().map(|stretch| (stretch, false)).chain(open.iter().map(|stretch| (stretch, true)));
        let all = all.filter(|(stretch, _)| int(stretch.last.0) <= self.end);
        let old: Vec<&Stretch> =
            all.clone().map(|(stretch, _)| stretch).filter(|s| int(s.event.index.0) <= self.last).collect();
        // Only a run that saw all of a stretch can revise it.
        let is_revised = |row: &mut StretchRow| {
            let is_outdated = || row.lasts && old.iter().any(|stretch| row.overlaps(stretch));
            row.first > self.base && row.last <= self.end && (self.sources.has_won(row.first) || is_outdated())
        };
        for row in earlier.extract_if(.., is_revised) {
            self.delete_stretch(row.id, row.first)?;
        }
        for (stretch, lasts) in all {
            let (event @ Event { kind, .. }, first) = (&stretch.event, int(stretch.event.index.0));
            if earlier.iter().any(|row| row.overlaps(stretch) && row.kind == *kind) {
                continue;
            }
            let saved =
                before.get_mut(&first).and_then(|saved| saved.extract_if(.., |s| s.stretch.event == *event).next());
            let id = saved.as_ref().map_or_else(|| self.insert_event(event, Scope::Job), |saved| Ok(saved.id))?;
            if !lasts || saved.is_none_or(|saved| saved.stretch.last != stretch.last) {
                let sql = "UPDATE event SET until_idx = ? + 1, lasts = ? WHERE id = ? AND idx = ?";
                self.ledger.conn.run(sql, params![int(stretch.last.0), lasts, id, first])?;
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
