//! The statuses and counts of jobs: all of them at a snapshot, and then what each entry changes.

use std::collections::BTreeMap;
use std::sync::Arc;

use foldhash::HashMap;
use rusqlite::Result as Sqlite;

use super::rules::RulesFit;
use super::{LedgerWriter, Written, sources};
use crate::fsm::id::Word;
use crate::fsm::row::{Children, GroupSummary, Job, Summary};
use crate::fsm::state::State;
use crate::ledger::handover::CountHandover;
use crate::ledger::reader::gaps::state_before;
use crate::ledger::sql::{CachedQueries, insert, int, non_empty};
use crate::replay::{Rebased, Replayed};
use crate::types::{JobKey, Position};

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

impl LedgerWriter<'_> {
    /// Writes a snapshot that the replay starts or continues from, unless the ledger's own rows lead there.
    pub(super) fn write_unknown_state(&mut self, at: Position, state: &State) -> Written {
        self.is_rewriting = false;
        if !self.ledger.conn.knows_state(self.end)? {
            self.sources.contribute();
            let reconstruction = self.reconstruction.clone();
            let stretch = reconstruction.leading_to(at.0);
            if self.end == self.base {
                self.handover = CountHandover::new(state_before(&self.ledger.conn, self.end)?, at.0, state, stretch);
            }
            if let Some(stretch) = stretch {
                self.write_reconstructed(stretch)?;
            }
            self.write_state("gap", at, state, None)?;
        }
        Ok(())
    }

    /// The replay came to another state than the server's snapshot.
    pub(super) fn write_correction(&mut self, rebased: Rebased<'_>) -> Written {
        let is_known = self.ledger.conn.has("SELECT 1 FROM snapshot WHERE idx = ? AND role != 'rules'", [self.end])?;
        let is_trusted = self.rules.fit == RulesFit::Same && !self.is_damaged;
        if !is_known && (is_trusted || self.sources.has_won(self.end)) {
            let differences = Some(int(rebased.differences.len() as u64)).filter(|differences| *differences > 0);
            let role = if differences.is_some() { "differs" } else { "gap" };
            self.write_state(role, (rebased.index, rebased.term), rebased.state, differences)?;
            self.is_rewriting = true;
        }
        Ok(())
    }

    pub(super) fn write_restore(&mut self, restored: Rebased<'_>) -> Written {
        let (conn, idx) = (&self.ledger.conn, int(restored.index.0));
        // A restore skips several indexes only to get past the backup's. Otherwise this server missed entries before it.
        let is_ahead = restored.state.table_indexes().values().any(|index| int(index.0) > self.end);
        sources::add_restore(conn, if is_ahead { self.end + 1 } else { idx }, idx)?;
        conn.run("UPDATE snapshot SET role = 'restored' WHERE idx = ? AND role != 'restored'", [idx])?;
        self.is_rewriting = false;
        if !conn.knows_state(idx)? {
            self.write_state("restored", (restored.index, restored.term), restored.state, None)?;
        }
        Ok(())
    }

    /// Writes every job of a state from which the history continues, and ends those that are gone.
    fn write_state(&mut self, role: &str, (index, term): Position, state: &State, differences: Option<i64>) -> Written {
        let (conn, idx) = (&self.ledger.conn, int(index.0));
        self.first_written.get_or_insert(idx);
        self.first_uncommitted.get_or_insert(idx);
        insert!(conn, "INSERT INTO snapshot", {
            idx: idx,
            term: int(term.0),
            role: role,
            rules: self.rules.name,
            differences: differences,
        })?;
        self.write_snapshot_names(state)?;
        let last_ids = CHANGE_TABLES.map(|table| conn.value(&format!("SELECT max(id) FROM {}", table.name), []));
        let mut keys: Vec<&JobKey> = state.jobs().map(|job| &job.key).collect();
        // A summary can outlive its job.
        keys.extend(state.summaries().map(|(key, _)| key));
        keys.sort();
        keys.dedup();
        for key in keys {
            let job = JobPair::now(key, state);
            if let Some(children) = job.counted() {
                self.insert_count(idx, key, None, Some(children))?;
            }
            if job.job.is_some() {
                self.insert_job(idx, key, &job, true)?;
            }
        }
        for (table, last_id) in CHANGE_TABLES.iter().zip(last_ids) {
            self.end_missing(table, idx, last_id?.unwrap_or(0))?;
        }
        Ok(())
    }

    /// Ends the jobs that the snapshot at `idx` lacks. Its own rows have IDs above `last_id`.
    fn end_missing(&self, table: &ChangeTable, idx: i64, last_id: i64) -> Sqlite<usize> {
        let ChangeTable { name, job, value, insert } = table;
        let sql = format!(
            "INSERT INTO {name} {insert}
               FROM (SELECT *, row_number() OVER (PARTITION BY namespace, {job} ORDER BY idx DESC, id DESC) AS age FROM {name}
                      WHERE idx <= ?1 AND idx >= (SELECT coalesce(max(idx), 0) FROM snapshot WHERE idx < ?1 AND role != 'agrees'))
              WHERE age = 1 AND {value} NOT NULL AND (idx < ?1 OR id <= ?2)"
        );
        self.ledger.conn.run(&sql, [idx, last_id])
    }

    /// Fits the rows that were added before the ledger's end to the later ones. Other jobs can now be missing from the
    /// next snapshot.
    pub(super) fn join_later_states(&mut self) -> Sqlite<()> {
        let Some(first) = self.first_uncommitted.take().filter(|first| *first <= self.last) else { return Ok(()) };
        self.end_counts_before_reconstructed()?;
        let sql = "SELECT idx FROM snapshot
                    WHERE idx > ?1 AND idx <= coalesce((SELECT min(idx) FROM snapshot WHERE idx > ?2), ?2)
                      AND NOT EXISTS (SELECT 1 FROM entry WHERE entry.idx = snapshot.idx AND outcome != 'unknown')
                    ORDER BY idx";
        for idx in self.ledger.conn.rows(sql, [first, self.end], |row| row.get(0))? {
            for table @ ChangeTable { name, value, .. } in &CHANGE_TABLES {
                self.ledger.conn.run(&format!("DELETE FROM {name} WHERE idx = ? AND {value} IS NULL"), [idx])?;
                self.end_missing(table, idx, 0)?;
            }
        }
        // Queries order these rows by their IDs.
        for table in ["job_row", "count_row", "health", "snapshot"] {
            self.ledger.conn.execute_batch(&format!(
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
    pub(super) fn write_changes(&mut self, idx: i64, entry: &Replayed<'_>) -> Written {
        let conn = &self.ledger.conn;
        self.first_written.get_or_insert(idx);
        self.first_uncommitted.get_or_insert(idx);
        let begins_section = if idx <= self.last {
            conn.run("DELETE FROM job_row WHERE idx = ?", [idx])?;
            conn.run("DELETE FROM count_row WHERE idx = ?", [idx])?;
            conn.run("DELETE FROM health WHERE idx = ?", [idx])?;
            let roles =
                conn.rows("DELETE FROM snapshot WHERE idx = ? RETURNING role", [idx], |row| row.get::<_, String>(0))?;
            self.is_rewriting = roles.is_empty();
            roles.iter().any(|role| role == "rules")
        } else {
            self.rules.fit == RulesFit::Other && !std::mem::replace(&mut self.rules.has_section, true)
        };
        self.insert_changes(idx, entry)?;
        if begins_section {
            self.write_state("rules", (entry.record.index, entry.record.term), entry.state, None)?;
        }
        Ok(())
    }

    fn insert_changes(&self, idx: i64, entry: &Replayed<'_>) -> Sqlite<()> {
        let (net, state) = (entry.net, entry.state);
        if net.jobs.is_empty() && net.summaries.is_empty() {
            return Ok(());
        }
        let mut moved: HashMap<&JobKey, Children> = HashMap::default();
        for step in &entry.step.moves {
            self.insert_count(idx, &step.parent, Some((&step.child.id, &step.old, &step.new)), Some(step.after))?;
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
                self.insert_count(idx, key, None, children)?;
            }
            if before.shown() != after.shown() {
                self.insert_job(idx, key, &after, false)?;
            }
        }
        Ok(())
    }

    pub(super) fn insert_count(
        &self,
        idx: i64,
        parent: &JobKey,
        moved: Option<(&str, &Word, &Word)>,
        children: Option<Children>,
    ) -> Sqlite<usize> {
        let [pending, running, dead] = counters(children);
        insert!(&self.ledger.conn, "INSERT INTO count_row", {
            idx: idx,
            namespace: parent.namespace,
            parent: parent.id,
            child: moved.map(|(child, ..)| child),
            old_status: moved.and_then(|(_, old, _)| non_empty(old.as_str())),
            new_status: moved.map(|(.., new)| new.as_str()),
            pending: pending,
            running: running,
            dead: dead,
        })
    }

    fn insert_job(&self, idx: i64, key: &JobKey, job: &JobPair<'_>, from_snapshot: bool) -> Sqlite<usize> {
        let summary = job.summary.filter(|_| job.job.is_some());
        let [pending, running, dead] = counters(summary.and_then(|summary| summary.children));
        let job = job.job;
        insert!(&self.ledger.conn, "INSERT INTO job_row", {
            idx: idx,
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
    let mut groups = Vec::from_iter(groups);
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
