//! The statuses and counts of jobs: all of them at a snapshot, and then what each entry changes.

use std::collections::BTreeMap;
use std::sync::Arc;

use foldhash::HashMap;
use rusqlite::{Connection, Result as Sqlite};

use super::count_rows::MovedChild;
use super::reconstructed::DisplacedCounts;
use super::rules::RulesFit;
use super::run::Run;
use super::{names, reconstructed, sources};
use crate::fsm::row::{Children, GroupSummary, Job, Summary};
use crate::fsm::state::State;
use crate::ledger::sql::{CachedQueries, index, indexes, insert, int, non_empty, stored};
use crate::replay::{Rebased, Replayed};
use crate::types::{Index, JobKey, Position};

/// A table in which each row holds until the next one of the same job.
struct ChangeTable {
    name: &'static str,
    job: &'static str,
    /// NULL in the row that says that the job is gone.
    value: &'static str,
    /// Inserts such a row.
    insert: &'static str,
}

const CHANGE_TABLES: [ChangeTable; 2] = [
    ChangeTable {
        name: "job_row",
        job: "job",
        value: "status",
        insert: "(idx, namespace, job, from_snapshot) SELECT ?1, namespace, job, 1",
    },
    ChangeTable {
        name: "count_row",
        job: "parent",
        value: "pending",
        insert: "(idx, namespace, parent) SELECT ?1, namespace, parent",
    },
];

#[derive(Default)]
pub(super) struct StateWriter {
    /// True if the next rows in the ledger came from a state that this run has corrected.
    pub is_correcting: bool,
    /// The first index that has got rows since the last commit.
    first_uncommitted: Option<Index>,
    /// The end of the last reconstructed range that has been saved.
    counted_through: Index,
    displaced: Option<DisplacedCounts>,
}

impl StateWriter {
    /// Writes a state that the ledger's rows do not lead to.
    pub fn write_after_gap(&mut self, run: &mut Run<'_>, (at, term): Position, state: &State) -> Sqlite<()> {
        self.write_state(run, "gap", (at, term), state, None)
    }

    /// Saves what was reconstructed before a snapshot, which must not have been written yet.
    pub fn lead_to_snapshot(&mut self, run: &Run<'_>, at: Index) -> Sqlite<()> {
        self.prepare_state(run, at)?;
        self.write_reconstructed(run, Some(at))
    }

    /// Adds the counts that the run has reconstructed before its next `state`, or before the ledger's end.
    fn write_reconstructed(&mut self, run: &Run<'_>, state: Option<Index>) -> Sqlite<()> {
        if run.copy.reconstruction.after(self.counted_through).is_empty() {
            return Ok(());
        }
        let conn = run.conn();
        let last = match state {
            Some(state) => state,
            None => index(conn.last_idx()?.unwrap_or_default()),
        };
        let ranges = run.copy.reconstruction.between(self.counted_through, last);
        self.counted_through = ranges.last().map_or(self.counted_through, |range| range.end.index);
        // What was counted under other rules must not be mixed with the ledger's account of the same entries.
        if run.rules.fit == RulesFit::Other && conn.knows_state(last)? {
            return Ok(());
        }
        let current: Vec<_> = ranges.iter().filter(|range| run.ranges.is_current(range.end.index)).collect();
        if let Some(first) = reconstructed::write(conn, &current, state.unwrap_or(last.next()))? {
            self.note_rows(first);
        }
        Ok(())
    }

    /// Keeps the counts that another copy has reconstructed around an index that is about to get a state.
    pub fn prepare_state(&mut self, run: &Run<'_>, at: Index) -> Sqlite<()> {
        let is_prepared = self.displaced.as_ref().is_some_and(|displaced| displaced.range.contains(&at));
        if is_prepared || run.ranges.is_past_ledger(at) || run.conn().knows_state(at)? {
            return Ok(());
        }
        self.put_back_displaced(run)?;
        self.displaced = Some(DisplacedCounts::around(run, at)?);
        Ok(())
    }

    fn put_back_displaced(&mut self, run: &Run<'_>) -> Sqlite<()> {
        let Some(displaced) = self.displaced.take() else { return Ok(()) };
        let first = *displaced.range.start();
        if displaced.put_back(run.conn())? {
            self.note_rows(first);
        }
        Ok(())
    }

    fn note_rows(&mut self, first: Index) {
        self.first_uncommitted = Some(self.first_uncommitted.map_or(first, |earlier| earlier.min(first)));
    }

    /// The replay came to another state than the server's snapshot.
    pub fn write_correction(&mut self, run: &mut Run<'_>, rebased: Rebased<'_>) -> Sqlite<()> {
        let is_known =
            run.conn().has("SELECT 1 FROM snapshot WHERE idx = ? AND role != 'rules'", indexes([rebased.index]))?;
        if !is_known && (run.replays_alike() || run.ranges.supplied.contains(rebased.index)) {
            let differences = Some(int(rebased.differences.len() as u64)).filter(|differences| *differences > 0);
            let role = if differences.is_some() { "differs" } else { "gap" };
            self.write_state(run, role, (rebased.index, rebased.term), rebased.state, differences)?;
            self.is_correcting = true;
        }
        Ok(())
    }

    pub fn write_restore(&mut self, run: &mut Run<'_>, restored: Rebased<'_>) -> Sqlite<()> {
        let conn = run.conn();
        let at = restored.index;
        self.lead_to_snapshot(run, at)?;
        // A restore skips several indexes only to get past the backup's. Otherwise this server missed entries before it.
        let is_ahead = restored.state.table_indexes().values().any(|index| *index > run.ranges.end);
        sources::add_restore(conn, if is_ahead { run.ranges.end.next() } else { at }, at)?;
        conn.run("UPDATE snapshot SET role = 'restored' WHERE idx = ? AND role != 'restored'", indexes([at]))?;
        self.is_correcting = false;
        if !conn.knows_state(at)? {
            self.write_state(run, "restored", (restored.index, restored.term), restored.state, None)?;
        }
        Ok(())
    }

    /// Writes every job of a state from which the history continues, and ends those that are gone.
    fn write_state(
        &mut self,
        run: &mut Run<'_>,
        role: &str,
        (at, term): Position,
        state: &State,
        differences: Option<i64>,
    ) -> Sqlite<()> {
        run.ranges.first_state.get_or_insert(at);
        self.note_rows(at);
        let conn = run.conn();
        insert!(conn, "INSERT INTO snapshot", {
            idx: stored(at),
            term: int(term.0),
            role: role,
            rules: run.rules.name,
            differences: differences,
        })?;
        names::write_snapshot_names(run, state)?;
        let last_ids = CHANGE_TABLES.map(|table| conn.value(&format!("SELECT max(id) FROM {}", table.name), []));
        let mut keys: Vec<&JobKey> = state.jobs().map(|job| &job.key).collect();
        // A summary can outlive its job.
        keys.extend(state.summaries().map(|(key, _)| key));
        keys.sort();
        keys.dedup();
        for key in keys {
            let job = JobPair::now(key, state);
            if let Some(children) = job.counted() {
                insert_count(conn, at, key, None, Some(children))?;
            }
            if job.job.is_some() {
                insert_job(conn, at, key, &job, true)?;
            }
        }
        for (table, last_id) in CHANGE_TABLES.iter().zip(last_ids) {
            end_missing(conn, table, at, last_id?.unwrap_or(0))?;
        }
        Ok(())
    }

    /// Fits the rows that were added before the ledger's end to the later ones. Other jobs can now be missing from the
    /// next snapshot.
    pub fn join_later_rows(&mut self, run: &Run<'_>) -> Sqlite<()> {
        self.put_back_displaced(run)?;
        self.write_reconstructed(run, None)?;
        let Some(first) = self.first_uncommitted.take().filter(|first| !run.ranges.is_past_ledger(*first)) else {
            return Ok(());
        };
        let conn = run.conn();
        // The rows after the last entry end reconstructed counts, and must not end the replayed ones that replace them.
        let last = index(conn.last_idx()?.unwrap_or_default());
        if conn.knows_state(last)? {
            conn.run("DELETE FROM count_row WHERE idx > ?", indexes([last]))?;
        }
        let sql = "SELECT idx FROM snapshot
                    WHERE idx > ?1 AND idx <= coalesce((SELECT min(idx) FROM snapshot WHERE idx > ?2), ?2)
                      AND NOT EXISTS (SELECT 1 FROM entry WHERE entry.idx = snapshot.idx AND outcome != 'unknown')
                    ORDER BY idx";
        for at in conn.rows(sql, indexes([first, run.ranges.end]), |row| row.get(0).map(index))? {
            for table @ ChangeTable { name, value, .. } in &CHANGE_TABLES {
                conn.run(&format!("DELETE FROM {name} WHERE idx = ? AND {value} IS NULL"), indexes([at]))?;
                end_missing(conn, table, at, 0)?;
            }
        }
        // Queries order these rows by their IDs.
        for table in ["job_row", "count_row", "health", "snapshot"] {
            conn.execute_batch(&format!(
                "CREATE TEMP TABLE later AS SELECT * FROM {table} WHERE idx >= {first} ORDER BY idx, id;
                 DELETE FROM {table} WHERE idx >= {first};
                 UPDATE temp.later SET id = NULL;
                 INSERT INTO {table} SELECT * FROM temp.later ORDER BY rowid;
                 DROP TABLE temp.later"
            ))?;
        }
        Ok(())
    }

    /// Replaces the rows at the index of an entry, and any snapshot that stood in for them.
    pub fn write_changes(&mut self, run: &mut Run<'_>, entry: &Replayed<'_>) -> Sqlite<()> {
        let at = entry.record.index;
        run.ranges.first_state.get_or_insert(at);
        self.note_rows(at);
        let conn = run.conn();
        // The rows that end reconstructed counts can lie just after the ledger's last entry.
        if !run.ranges.is_past_ledger(at.prev()) {
            conn.run("DELETE FROM count_row WHERE idx = ?", indexes([at]))?;
        }
        let begins_section = if !run.ranges.is_past_ledger(at) {
            conn.run("DELETE FROM job_row WHERE idx = ?", indexes([at]))?;
            conn.run("DELETE FROM health WHERE idx = ?", indexes([at]))?;
            let roles = conn.rows("DELETE FROM snapshot WHERE idx = ? RETURNING role", indexes([at]), |row| {
                row.get::<_, String>(0)
            })?;
            self.is_correcting = roles.is_empty();
            roles.iter().any(|role| role == "rules")
        } else {
            run.rules.fit == RulesFit::Other && !std::mem::replace(&mut run.rules.has_section, true)
        };
        insert_changes(run.conn(), at, entry)?;
        if begins_section {
            self.write_state(run, "rules", (entry.record.index, entry.record.term), entry.state, None)?;
        }
        Ok(())
    }
}

/// Ends the jobs that the snapshot at `at` lacks. Its own rows have IDs above `last_id`.
fn end_missing(conn: &Connection, table: &ChangeTable, at: Index, last_id: i64) -> Sqlite<usize> {
    let ChangeTable { name, job, value, insert } = table;
    let sql = format!(
        "INSERT INTO {name} {insert}
           FROM (SELECT *, row_number() OVER (PARTITION BY namespace, {job} ORDER BY idx DESC, id DESC) AS age FROM {name}
                  WHERE idx <= ?1 AND idx >= (SELECT coalesce(max(idx), 0) FROM snapshot WHERE idx < ?1 AND role != 'agrees'))
          WHERE age = 1 AND {value} NOT NULL AND (idx < ?1 OR id <= ?2)"
    );
    conn.run(&sql, [stored(at), last_id])
}

fn insert_changes(conn: &Connection, at: Index, entry: &Replayed<'_>) -> Sqlite<()> {
    let net = entry.net;
    let state = entry.state;
    if net.jobs.is_empty() && net.summaries.is_empty() {
        return Ok(());
    }
    let mut moved: HashMap<&JobKey, Children> = HashMap::default();
    for step in &entry.step.moves {
        insert_count(conn, at, &step.parent, Some(&step.into()), Some(step.after))?;
        moved.insert(&step.parent, step.after);
    }
    let mut before: BTreeMap<&JobKey, JobPair<'_>> = BTreeMap::new();
    for row in &net.jobs {
        before.entry(row.key).or_insert_with(|| JobPair::now(row.key, state)).job = row.before.map(|job| &**job);
    }
    for row in &net.summaries {
        let pair = before.entry(row.key).or_insert_with(|| JobPair::now(row.key, state));
        pair.summary = row.before.map(|summary| &**summary);
    }
    for (key, before) in before {
        let after = JobPair::now(key, state);
        let (known, children) = match moved.get(key) {
            Some(moved) => (Some(*moved), after.summary.and_then(|summary| summary.children)),
            None => (before.counted(), after.counted()),
        };
        if known != children {
            insert_count(conn, at, key, None, children)?;
        }
        if before.shown() != after.shown() {
            insert_job(conn, at, key, &after, false)?;
        }
    }
    Ok(())
}

pub(super) fn insert_count(
    conn: &Connection,
    at: Index,
    parent: &JobKey,
    moved: Option<&MovedChild>,
    children: Option<Children>,
) -> Sqlite<usize> {
    let [pending, running, dead] = counters(children);
    insert!(conn, "INSERT INTO count_row", {
        idx: stored(at),
        namespace: parent.namespace,
        parent: parent.id,
        child: moved.map(|moved| &moved.id),
        old_status: moved.and_then(|moved| non_empty(moved.old.as_str())),
        new_status: moved.map(|moved| moved.new.as_str()),
        pending: pending,
        running: running,
        dead: dead,
    })
}

fn insert_job(conn: &Connection, at: Index, key: &JobKey, job: &JobPair<'_>, from_snapshot: bool) -> Sqlite<usize> {
    let summary = job.summary.filter(|_| job.job.is_some());
    let [pending, running, dead] = counters(summary.and_then(|summary| summary.children));
    let job = job.job;
    insert!(conn, "INSERT INTO job_row", {
        idx: stored(at),
        namespace: key.namespace,
        job: key.id,
        parent: job.and_then(|job| non_empty(&job.parent_id)),
        type: job.map(|job| job.kind.as_str()),
        version: job.map(|job| int(job.version)),
        stop: job.map(|job| job.stop),
        status: job.map(|job| job.status.as_str()),
        pending: pending,
        running: running,
        dead: dead,
        groups: summary.map(|summary| group_numbers(&summary.groups)),
        from_snapshot: from_snapshot,
        version_idx: job.filter(|_| from_snapshot).map(|job| int(job.job_modify_index.0)),
    })
}

/// A job and its summary; either can be missing.
#[derive(Clone, Copy)]
struct JobPair<'a> {
    job: Option<&'a Job>,
    summary: Option<&'a Summary>,
}

impl<'a> JobPair<'a> {
    fn now(key: &JobKey, state: &'a State) -> Self {
        JobPair { job: state.job(key).map(|job| &**job), summary: state.summary(key).map(|summary| &**summary) }
    }

    /// All that `job_row` has of it.
    fn shown(&self) -> impl PartialEq + use<'a> {
        let summary = self.summary.map(|summary| (summary.children, &summary.groups));
        self.job.map(|job| (&job.parent_id, &job.kind, job.version, job.stop, &job.status, summary))
    }

    /// The children of a parent. Every other job has three zeros, which say nothing.
    fn counted(&self) -> Option<Children> {
        let is_parent = self.job.is_some_and(Job::is_parent);
        self.summary?.children.filter(|children| is_parent || *children != Children::default())
    }
}

fn counters(children: Option<Children>) -> [Option<i64>; 3] {
    children.map_or([None; 3], |children| children.as_array().map(Some))
}

/// The numbers of a job's task groups, as `groups` has them: by name, in alphabetical order.
fn group_numbers(groups: &[(Arc<str>, GroupSummary)]) -> String {
    let mut groups: Vec<_> = groups.iter().collect();
    groups.sort_by_key(|(name, _)| &**name);
    let numbers = groups.into_iter().map(|(name, group)| {
        let GroupSummary { queued, complete, failed, running, starting, lost, unknown } = *group;
        (&**name, (queued, complete, failed, running, starting, lost, unknown))
    });
    let mut json = Vec::with_capacity(128);
    // Texts and numbers always become JSON.
    let _ = serde::Serializer::collect_map(&mut serde_json::Serializer::new(&mut json), numbers);
    String::from_utf8(json).unwrap_or_default()
}
