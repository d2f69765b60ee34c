//! Saves the statuses and counts of jobs. It writes all of them at a snapshot, and then what each entry changes.
//!
//! Where no run has a state, the ledger can have *reconstructed* counts, which `reconstructed.rs` saves. A run that
//! puts states into such a range displaces them, and they go on from the run's last state.

use std::collections::BTreeMap;

use foldhash::HashMap;
use rusqlite::{Connection, Result as Sqlite};

use super::names;
use super::reconstructed::{self, DisplacedCounts};
use super::rules::RulesFit;
use super::run::Run;
use crate::fsm::row::{Children, Job, Summary};
use crate::fsm::state::State;
use crate::ledger::store::count_row::CountRow;
use crate::ledger::store::job_row::{JobRow, JobValues};
use crate::ledger::store::snapshot::{SnapshotRole, SnapshotRow};
use crate::ledger::store::{self, NEVER};
use crate::replay::{Rebased, Replayed};
use crate::types::{Index, JobKey, Position};

#[derive(Default)]
pub(super) struct StateWriter {
    /// True if the next rows in the ledger came from a state that this run has corrected, so that it must replace them.
    pub is_correcting: bool,
    /// The first index that has got rows since the last commit.
    first_uncommitted: Option<Index>,
    /// The end of the last reconstructed range that has been saved.
    counted_through: Index,
    /// The reconstructed counts of the range that the run is putting states into.
    displaced: Option<DisplacedCounts>,
}

impl StateWriter {
    /// Writes a state that the ledger's rows do not lead to.
    pub fn write_after_gap(&mut self, run: &mut Run<'_>, (at, term): Position, state: &State) -> Sqlite<()> {
        self.write_state(run, SnapshotRole::Gap, (at, term), state, None)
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
            None => store::states::last_index(conn)?.unwrap_or_default(),
        };
        let ranges = run.copy.reconstruction.between(self.counted_through, last);
        self.counted_through = ranges.last().map_or(self.counted_through, |range| range.end.index);
        // What was counted under other rules must not be mixed with the ledger's account of the same entries.
        if run.rules.fit == RulesFit::Other && store::states::is_known(conn, last)? {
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
        if is_prepared || run.ranges.is_past_ledger(at) || store::states::is_known(run.conn(), at)? {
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

    /// Saves a server's snapshot that the replay has switched to, because it came to another state.
    pub fn write_correction(&mut self, run: &mut Run<'_>, rebased: Rebased<'_>) -> Sqlite<()> {
        let at = rebased.index;
        let is_stored = store::states::last_server_snapshot(run.conn(), at..=at)?.is_some();
        if !is_stored && (run.replays_alike() || run.ranges.supplied.contains(at)) {
            let differences = (!rebased.differences.is_empty()).then_some(rebased.differences.len());
            let role = if differences.is_some() { SnapshotRole::Differs } else { SnapshotRole::Gap };
            self.write_state(run, role, (at, rebased.term), rebased.state, differences)?;
            self.is_correcting = true;
        }
        Ok(())
    }

    pub fn write_restore(&mut self, run: &mut Run<'_>, restored: Rebased<'_>) -> Sqlite<()> {
        let conn = run.conn();
        let at = restored.index;
        self.lead_to_snapshot(run, at)?;
        // A restore skips several indexes only to get past the backup's. Otherwise this server missed entries before
        // it.
        let is_ahead = restored.state.table_indexes().values().any(|index| *index > run.ranges.end);
        store::source::add_restore(conn, if is_ahead { run.ranges.end.next() } else { at }, at)?;
        store::snapshot::mark_as_restore(conn, at)?;
        self.is_correcting = false;
        if !store::states::is_known(conn, at)? {
            self.write_state(run, SnapshotRole::Restored, (at, restored.term), restored.state, None)?;
        }
        Ok(())
    }

    /// Writes every job of a state from which the history continues, and ends those that are gone.
    fn write_state(
        &mut self,
        run: &mut Run<'_>,
        role: SnapshotRole,
        (at, term): Position,
        state: &State,
        differences: Option<usize>,
    ) -> Sqlite<()> {
        run.ranges.first_state.get_or_insert(at);
        self.note_rows(at);
        let conn = run.conn();
        store::snapshot::insert(conn, &SnapshotRow { index: at, term, role, rules: &run.rules.name, differences })?;
        names::write_snapshot_names(run, state)?;
        store::state_rows::write_snapshot(conn, at, || insert_all_jobs(conn, at, state))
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
        let last = store::states::last_index(conn)?.unwrap_or_default();
        if store::states::is_known(conn, last)? {
            store::count_row::delete(conn, last.next()..=NEVER)?;
        }
        for snapshot in store::states::unreplayed_snapshots(conn, first, run.ranges.end)? {
            store::state_rows::renew_ending_rows(conn, snapshot)?;
        }
        store::state_rows::renumber_from(conn, first)
    }

    /// Replaces the rows at the index of an entry, and any snapshot that stood in for them.
    pub fn write_changes(&mut self, run: &mut Run<'_>, entry: &Replayed<'_>) -> Sqlite<()> {
        let at = entry.record.index;
        run.ranges.first_state.get_or_insert(at);
        self.note_rows(at);
        let conn = run.conn();
        // The rows that end reconstructed counts can lie just after the ledger's last entry.
        if !run.ranges.is_past_ledger(at.prev()) {
            store::count_row::delete(conn, at..=at)?;
        }
        let begins_rules;
        if run.ranges.is_past_ledger(at) {
            // Other rules apply from the first entry that this run adds to the ledger's end.
            begins_rules = run.rules.fit == RulesFit::Other && !run.rules.has_marked_start;
            run.rules.has_marked_start |= begins_rules;
        } else {
            store::job_row::delete_at(conn, at)?;
            store::health::delete(conn, at..=at)?;
            let deleted = store::snapshot::delete_at(conn, at)?;
            // The ledger's next rows rest on the replaced ones, unless a snapshot gave them a fresh start.
            self.is_correcting = !deleted.has_any;
            begins_rules = deleted.has_changed_rules;
        }
        insert_changes(run.conn(), at, entry)?;
        if begins_rules {
            self.write_state(run, SnapshotRole::Rules, (at, entry.record.term), entry.state, None)?;
        }
        Ok(())
    }
}

fn insert_all_jobs(conn: &Connection, at: Index, state: &State) -> Sqlite<()> {
    let mut keys: Vec<&JobKey> = state.jobs().map(|job| &job.key).collect();
    // A summary can outlive its job.
    keys.extend(state.summaries().map(|(key, _)| key));
    keys.sort();
    keys.dedup();
    for key in keys {
        let pair = JobPair::in_state(key, state);
        if let Some(counts) = pair.counted() {
            store::count_row::insert(conn, key, &CountRow { index: at, moved: None, counts: Some(counts) })?;
        }
        if let Some(job) = pair.job {
            let version_index = Some(job.job_modify_index);
            store::job_row::insert(
                conn,
                &JobRow { index: at, job: key.clone(), is_from_snapshot: true, version_index, values: pair.values() },
            )?;
        }
    }
    Ok(())
}

fn insert_changes(conn: &Connection, at: Index, entry: &Replayed<'_>) -> Sqlite<()> {
    if entry.net.jobs.is_empty() && entry.net.summaries.is_empty() {
        return Ok(());
    }
    let mut counts_after_moves: HashMap<&JobKey, Children> = HashMap::default();
    for step in &entry.step.moves {
        store::count_row::insert(
            conn,
            &step.parent,
            &CountRow { index: at, moved: Some(step.into()), counts: Some(step.after) },
        )?;
        counts_after_moves.insert(&step.parent, step.after);
    }
    for (key, before) in jobs_before(entry) {
        let after = JobPair::in_state(key, entry.state);
        // Counts can also change without a move, as at a reconcile or a purge.
        let (last_written, counts) = match counts_after_moves.get(key) {
            Some(counts) => (Some(*counts), after.summary.and_then(|summary| summary.children)),
            None => (before.counted(), after.counted()),
        };
        if last_written != counts {
            store::count_row::insert(conn, key, &CountRow { index: at, moved: None, counts })?;
        }
        if before.stored_fields() != after.stored_fields() {
            store::job_row::insert(
                conn,
                &JobRow {
                    index: at,
                    job: key.clone(),
                    is_from_snapshot: false,
                    version_index: None,
                    values: after.values(),
                },
            )?;
        }
    }
    Ok(())
}

/// Returns each job whose row or summary an entry has written, as it was before that entry.
pub(super) fn jobs_before<'e>(entry: &Replayed<'e>) -> BTreeMap<&'e JobKey, JobPair<'e>> {
    let state = entry.state;
    let mut before = BTreeMap::new();
    for row in &entry.net.jobs {
        let pair = before.entry(row.key).or_insert_with(|| JobPair::in_state(row.key, state));
        pair.job = row.before.map(|job| &**job);
    }
    for row in &entry.net.summaries {
        let pair = before.entry(row.key).or_insert_with(|| JobPair::in_state(row.key, state));
        pair.summary = row.before.map(|summary| &**summary);
    }
    before
}

/// A job and its summary. Either can be missing.
#[derive(Clone, Copy)]
pub(super) struct JobPair<'a> {
    job: Option<&'a Job>,
    summary: Option<&'a Summary>,
}

impl<'a> JobPair<'a> {
    pub fn in_state(key: &JobKey, state: &'a State) -> Self {
        JobPair { job: state.job(key).map(|job| &**job), summary: state.summary(key).map(|summary| &**summary) }
    }

    /// Returns what the table `job_row` has of the job, or `None` if it does not exist.
    pub fn values(&self) -> Option<JobValues> {
        self.job.map(|job| JobValues::of(job, self.summary))
    }

    /// Returns the same fields as [`JobPair::values`] without copying them, because most entries change none.
    fn stored_fields(&self) -> impl PartialEq + use<'a> {
        let summary = self.summary.map(|summary| (summary.children, &summary.groups));
        self.job.map(|job| (&job.parent_id, &job.kind, job.version, job.stop, &job.status, summary))
    }

    /// Returns the counts of a parent's children. Every other job has three zeros, which say nothing.
    fn counted(&self) -> Option<Children> {
        let is_parent = self.job.is_some_and(Job::is_parent);
        self.summary?.children.filter(|children| is_parent || *children != Children::default())
    }
}
