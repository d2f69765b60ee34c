//! Saves the counts that were reconstructed for entries without a state.
//!
//! Such rows go into the same tables as all others. They belong to entries whose outcome is `unknown`, so a later run
//! that can replay those entries replaces them.

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::{Connection, Result as Sqlite, Row};

use super::LedgerWriter;
use super::rules::RulesFit;
use crate::fsm::id::Word;
use crate::fsm::outcome::CountMove;
use crate::fsm::row::Children;
use crate::ledger::reader::gaps::state_before;
use crate::ledger::sql::{CachedQueries, index, insert, int};
use crate::questions::timeline::JobView;
use crate::replay::Replay;
use crate::replay::counts::Balance;
use crate::replay::reconstruct::{AnchoredJob, CountAnchor, CountedEntry, CountedStretch};
use crate::types::{Index, JobKey};

impl LedgerWriter<'_> {
    /// Returns the ledger's last state before the replay's base, if the log continues from it.
    pub(super) fn count_anchor(&self, replay: &Replay) -> Sqlite<Option<CountAnchor>> {
        let conn = &self.ledger.conn;
        let base = int(replay.base.index().0);
        if self.rules.fit == RulesFit::Other || conn.knows_state(base)? {
            return Ok(None);
        }
        let index = state_before(conn, base)?;
        if !self.shares_entry(index, replay)? && !self.is_continued_by(index, replay)? {
            return Ok(None);
        }
        let sql = "SELECT * FROM (
                       SELECT namespace, job, parent, status, pending, running, dead, max(id) FROM job_row
                        WHERE idx <= ?1 AND idx >= (SELECT max(idx) FROM snapshot WHERE idx <= ?1 AND role != 'agrees')
                        GROUP BY namespace, job)
                    WHERE status NOT NULL";
        let jobs = conn.rows(sql, [int(index.0)], anchored_job)?;
        Ok(Some(CountAnchor { index, jobs: BTreeMap::from_iter(jobs) }))
    }

    /// Returns true if the leader that wrote the ledger's entry at `last` also wrote the next one in the log.
    fn is_continued_by(&self, last: Index, replay: &Replay) -> Sqlite<bool> {
        let first = replay.evidence.window.terms.first().filter(|span| span.first_index == last.next());
        let Some(first) = first else { return Ok(false) };
        self.ledger.conn.has("SELECT 1 FROM entry WHERE idx = ? AND term = ?", [int(last.0), int(first.term.0)])
    }

    /// Ends the counts that hold after the entry `last`, unless they are `continued` or the next entry replaces them.
    fn end_counts(&self, last: Index, continued: &BTreeMap<&JobKey, Balance>) -> Sqlite<()> {
        let sql = "SELECT namespace, parent FROM (
                       SELECT *, row_number() OVER (PARTITION BY namespace, parent ORDER BY idx DESC, id DESC) AS age
                         FROM count_row
                        WHERE idx <= ?1 + 1 AND idx >= (SELECT max(idx) FROM snapshot WHERE idx <= ?1 AND role != 'agrees'))
                    WHERE age = 1 AND idx <= ?1 AND pending NOT NULL";
        let key = |row: &Row<'_>| Ok(JobKey::new(row.get_ref(0)?.as_str()?, row.get_ref(1)?.as_str()?));
        for parent in self.ledger.conn.rows(sql, [int(last.0)], key)? {
            if continued.get(&parent).and_then(Balance::known_counts).is_none() {
                self.insert_count(int(last.next().0), &parent, None, None)?;
            }
        }
        Ok(())
    }

    /// If this run ends among the entries that a newer copy has reconstructed, that copy's next row can be much later.
    pub(super) fn end_counts_before_reconstructed(&self) -> Sqlite<()> {
        let Some(resumes) = self.ledger_resumes()? else { return Ok(()) };
        if self.ledger.conn.has("SELECT 1 FROM count_row WHERE idx > ? AND idx < ?", [self.end, resumes])? {
            self.end_counts(index(self.end), &BTreeMap::new())?;
        }
        Ok(())
    }

    /// Writes the part of a stretch that comes after the ledger's last state before its end.
    pub(super) fn write_reconstructed(&mut self, stretch: &CountedStretch) -> Sqlite<()> {
        let conn = &self.ledger.conn;
        let known = state_before(conn, int(stretch.end.index.0))?;
        let first = known.next().max(stretch.start.index);
        self.first_uncommitted.get_or_insert(int(known.next().0));
        for table in ["count_row", "job_row"] {
            let range = [int(first.0), int(stretch.end.index.0)];
            conn.run(&format!("DELETE FROM {table} WHERE idx BETWEEN ? AND ?"), range)?;
        }
        let follows_gap = known < stretch.start.index;
        self.end_counts(known, &stretch.balances_after(known))?;
        if follows_gap {
            for (parent, balance) in &stretch.opening {
                self.insert_count(int(first.0), parent, None, balance.known_counts())?;
            }
        }
        let mut written_jobs = BTreeSet::new();
        for (&index, entry) in stretch.entries.range(first..) {
            self.insert_reconstructed_counts(entry)?;
            for (key, job) in entry.changed_jobs() {
                let row = ReconstructedRow { index, key, parent: job.parent, view: job.view, is_from_entry: true };
                // The view v_negative takes a child without an earlier row for a new one.
                if written_jobs.insert(key)
                    && follows_gap
                    && takes_count_below_zero(key, entry)
                    && let Some(status) = job.status_before.word()
                {
                    let view = Some(JobView { status: status.clone(), children: None, groups: Some(Vec::new()) });
                    ReconstructedRow { index: index.prev(), view, is_from_entry: false, ..row }.insert(conn)?;
                }
                row.insert(conn)?;
            }
        }
        Ok(())
    }

    /// A row without numbers ends the one before it, so `v_children` has nothing for the counts that are unknown.
    fn insert_reconstructed_counts(&self, entry: &CountedEntry) -> Sqlite<()> {
        let idx = int(entry.at.index.0);
        for (parent, step) in &entry.parents {
            for CountMove { child, old, new, after, .. } in &step.moves {
                self.insert_count(idx, parent, Some((&child.id, old, new)), Some(*after))?;
            }
            if step.moves.is_empty() && step.after.known_counts() != step.before.known_counts() {
                self.insert_count(idx, parent, None, step.after.known_counts())?;
            }
        }
        Ok(())
    }
}

fn anchored_job(row: &Row<'_>) -> Sqlite<(JobKey, AnchoredJob)> {
    let namespace = row.get_ref("namespace")?.as_str()?;
    let parent = row.get_ref("parent")?.as_str_or_null()?.map(|parent| JobKey::new(namespace, parent));
    let children = match row.get("pending")? {
        Some(pending) => Some(Children { pending, running: row.get("running")?, dead: row.get("dead")? }),
        None => None,
    };
    let job = AnchoredJob { parent, status: Word::new(row.get_ref("status")?.as_str()?), children };
    Ok((JobKey::new(namespace, row.get_ref("job")?.as_str()?), job))
}

fn takes_count_below_zero(child: &JobKey, entry: &CountedEntry) -> bool {
    let mut negative = entry.parents.values().filter(|step| step.moves.iter().any(CountMove::is_below_zero));
    negative.any(|step| step.moves.iter().any(|moved| moved.child == *child))
}

/// A row of `job_row` without the type, the version and the groups, which are unknown.
struct ReconstructedRow<'r> {
    index: Index,
    key: &'r JobKey,
    parent: Option<&'r JobKey>,
    view: Option<JobView>,
    is_from_entry: bool,
}

impl ReconstructedRow<'_> {
    fn insert(&self, conn: &Connection) -> Sqlite<usize> {
        let view = self.view.as_ref();
        let children = view.and_then(|view| view.children);
        insert!(conn, "INSERT INTO job_row", {
            idx: int(self.index.0),
            namespace: self.key.namespace,
            job: self.key.id,
            parent: view.and(self.parent).map(|parent| &parent.id),
            status: view.map(|view| view.status.as_str()),
            pending: children.map(|children| children.pending),
            running: children.map(|children| children.running),
            dead: children.map(|children| children.dead),
            groups: view.and(Some("{}")),
            from_snapshot: !self.is_from_entry,
        })
    }
}
