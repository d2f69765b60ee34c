//! Saves the counts that were reconstructed for entries without a state.
//!
//! Such rows go into the same tables as all others. They belong to entries whose outcome is `unknown`, so a later run
//! that can replay those entries replaces them.

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::{Connection, Result as Sqlite, Row};

use super::entries::shares_entry;
use super::rules::RulesFit;
use super::run::Run;
use super::states::insert_count;
use crate::fsm::id::Word;
use crate::fsm::outcome::CountMove;
use crate::fsm::row::Children;
use crate::ledger::reader::gaps::state_before;
use crate::ledger::sql::{CachedQueries, indexes, insert, int};
use crate::questions::timeline::JobView;
use crate::replay::Replay;
use crate::replay::reconstruct::{AnchoredJob, CountAnchor, CountedEntry, CountedStretch};
use crate::types::{Index, JobKey};

/// Returns the ledger's last state before the replay's base, if the log continues from it.
pub(super) fn count_anchor(run: &Run<'_>, replay: &Replay) -> Sqlite<Option<CountAnchor>> {
    let conn = run.conn();
    let base = replay.base.index();
    if run.rules.fit == RulesFit::Other || conn.knows_state(base)? {
        return Ok(None);
    }
    let index = state_before(conn, base)?;
    if !shares_entry(conn, index, replay)? && !is_continued_by(conn, index, replay)? {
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
fn is_continued_by(conn: &Connection, last: Index, replay: &Replay) -> Sqlite<bool> {
    let first = replay.evidence.window.terms.first().filter(|span| span.first_index == last.next());
    let Some(first) = first else { return Ok(false) };
    conn.has("SELECT 1 FROM entry WHERE idx = ? AND term = ?", [int(last.0), int(first.term.0)])
}

/// Writes the part of a stretch that comes after `known`, which is the ledger's last state before the stretch ends.
pub(super) fn write(conn: &Connection, stretch: &CountedStretch, known: Index) -> Sqlite<()> {
    let first = known.next().max(stretch.start.index);
    for table in ["count_row", "job_row"] {
        conn.run(&format!("DELETE FROM {table} WHERE idx BETWEEN ? AND ?"), indexes([first, stretch.end.index]))?;
    }
    // The views end every count at the last state, so even a count that continues needs a new row.
    for (parent, balance) in stretch.balances_after(known.max(stretch.start.index)) {
        insert_count(conn, first, parent, None, balance.known_counts())?;
    }
    let follows_gap = known < stretch.start.index;
    let mut written_jobs = BTreeSet::new();
    for (&index, entry) in stretch.entries.range(first..) {
        insert_counts(conn, entry)?;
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

/// Ends the known counts of a stretch at the hole that follows it.
pub(super) fn end_counts(conn: &Connection, stretch: &CountedStretch) -> Sqlite<()> {
    for (parent, balance) in stretch.balances_after(stretch.end.index) {
        if balance.known_counts().is_some() {
            insert_count(conn, stretch.end.index.next(), parent, None, None)?;
        }
    }
    Ok(())
}

/// A row without numbers ends the one before it, so `v_children` has nothing for the counts that are unknown.
fn insert_counts(conn: &Connection, entry: &CountedEntry) -> Sqlite<()> {
    let at = entry.at.index;
    for (parent, step) in &entry.parents {
        for CountMove { child, old, new, after, .. } in &step.moves {
            insert_count(conn, at, parent, Some((&child.id, old, new)), Some(*after))?;
        }
        if step.moves.is_empty() && step.after.known_counts() != step.before.known_counts() {
            insert_count(conn, at, parent, None, step.after.known_counts())?;
        }
    }
    Ok(())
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
