//! Saves the specifications of jobs. Children are left out: nobody submitted them.

use std::sync::Arc;

use rusqlite::{Connection, Result as Sqlite, params};

use super::plan::RowAction;
use super::run::Run;
use crate::evidence::Record;
use crate::fsm::outcome::Outcome;
use crate::fsm::row::Job;
use crate::fsm::state::State;
use crate::ledger::sql::{CachedQueries, indexes, int, stored};
use crate::ledger::unrecorded::Unrecorded;
use crate::query::questions::spec::{JobSpec, JobVersionHistory, SpecCaveat, SpecKeeper};
use crate::replay::Replayed;
use crate::types::{Index, JobKey};

/// In `spec.version`, if nothing shows the number.
const UNKNOWN_VERSION: i64 = -1;

#[derive(Default)]
pub(super) struct SpecWriter {
    pub is_enabled: bool,
    /// The specifications in the entries without a state.
    pasts: JobVersionHistory,
}

impl SpecWriter {
    pub fn note_unreplayed(&mut self, run: &Run<'_>, record: &Record<'_>) {
        if self.is_enabled && !run.ranges.is_undone(record.index) {
            self.pasts.unreplayed(record);
        }
    }

    /// `action` is what the run does with the entry itself.
    pub fn write_entry(&self, run: &Run<'_>, entry: &Replayed<'_>, action: RowAction) -> Sqlite<()> {
        let conn = run.conn();
        let at = entry.record.index;
        let jobs = entry.net.jobs.iter().filter_map(|row| row.after).filter(|job| job.job_modify_index == at);
        if action != RowAction::Keep && !run.ranges.is_past_ledger(at) {
            // The request alone may have passed for a version, or shown less of one.
            if matches!(entry.step.outcome, Outcome::Refused(_)) {
                conn.run("DELETE FROM spec WHERE idx = ?", indexes([at]))?;
            }
            for Job { key, .. } in jobs.clone().map(|job| &**job).filter(|_| self.is_enabled) {
                conn.run(
                    "DELETE FROM spec WHERE namespace = ? AND job = ? AND idx = ?",
                    params![key.namespace, key.id, stored(at)],
                )?;
            }
        }
        self.write_specs(run, jobs, entry.state, None)
    }

    pub fn finish(&mut self, run: &Run<'_>) -> Sqlite<()> {
        if !self.is_enabled {
            return Ok(());
        }
        self.write_past_specs(run)?;
        if !run.has_committed {
            // An older copy can add a version that a restore undid before one of the ledger's later snapshots.
            let sql = "INSERT OR IGNORE INTO spec
                              (idx, namespace, job, version, json, file, format, is_own, has_variables, has_secrets)
                       SELECT j.idx, s.namespace, s.job, s.version, json, file, format, is_own, has_variables, has_secrets
                         FROM job_row j JOIN spec s ON (s.namespace, s.job, s.idx) = (j.namespace, j.job, j.version_idx)
                        WHERE j.idx = (SELECT min(idx) FROM snapshot WHERE idx > ?) AND EXISTS (
                            SELECT 1 FROM spec WHERE namespace = j.namespace AND job = j.job AND idx > s.idx AND idx < j.idx)";
            run.conn().run(sql, indexes([run.ranges.end]))?;
        }
        Unrecorded::Specs.filled(run.conn(), run.ranges.before_log, run.ranges.end)
    }

    /// Saves each job under `index`, by default under that of the entry that made its version.
    fn write_specs<'j>(
        &self,
        run: &Run<'_>,
        jobs: impl Iterator<Item = &'j Arc<Job>>,
        state: &State,
        index: Option<Index>,
    ) -> Sqlite<()> {
        let (true, Some(bodies)) = (self.is_enabled, run.copy.bodies) else { return Ok(()) };
        for job in jobs.filter(|job| job.parent_id.is_empty()) {
            // A job whose entry cannot be read has none.
            if let Ok(Some(spec)) = SpecKeeper::new(job.key.clone()).spec(Some(job.version), state, bodies) {
                insert_spec(run.conn(), index.unwrap_or(job.job_modify_index), &job.key, int(job.version), &spec)?;
            }
        }
        Ok(())
    }

    /// Saves the versions in a snapshot, and those that the entries without a state registered before it.
    pub fn write_snapshot(&mut self, run: &Run<'_>, state: &State) -> Sqlite<()> {
        if !self.is_enabled {
            return Ok(());
        }
        self.write_specs(run, state.all_versions().map(|(_, job)| job), state, None)?;
        let index = run.ranges.end;
        self.pasts.snapshot(state, index);
        self.write_past_specs(run)?;
        // After a restore, the current version of a job is not the last one that was submitted.
        let sql = "SELECT max(idx) > ?3 AND max(idx) < ?4 FROM spec WHERE namespace = ?1 AND job = ?2 AND idx <= ?4";
        let mut is_superseded = run.conn().prepare(sql)?;
        for job in state.jobs().filter(|job| job.parent_id.is_empty()) {
            let values = params![job.key.namespace, job.key.id, int(job.job_modify_index.0), stored(index)];
            if is_superseded.query_row(values, |row| row.get::<_, Option<bool>>(0))? == Some(true) {
                self.write_specs(run, [job].into_iter(), state, Some(index))?;
            }
        }
        Ok(())
    }

    fn write_past_specs(&mut self, run: &Run<'_>) -> Sqlite<()> {
        let Some(bodies) = run.copy.bodies else { return Ok(()) };
        for (key, found) in std::mem::take(&mut self.pasts).into_specs(bodies) {
            if !found.caveats.contains(&SpecCaveat::PreservedUnknown) && !run.ranges.stale.contains(found.index) {
                insert_spec(run.conn(), found.index, &key, found.version.map_or(UNKNOWN_VERSION, int), &found.spec)?;
            }
        }
        Ok(())
    }
}

fn insert_spec(conn: &Connection, index: Index, key: &JobKey, version: i64, spec: &JobSpec) -> Sqlite<()> {
    let file = spec.file.as_ref();
    conn.run(
        "INSERT INTO spec (idx, namespace, job, version, json, file, format, is_own, has_variables, has_secrets)
         VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10)
         ON CONFLICT DO UPDATE SET version = max(version, ?4), file = coalesce(file, ?6), format = coalesce(format, ?7),
                                   is_own = coalesce(is_own, ?8), has_variables = coalesce(has_variables, ?9)
          WHERE (version < 0 AND ?4 >= 0) OR (file IS NULL AND ?6 NOT NULL)",
        params![
            stored(index),
            key.namespace,
            key.id,
            version,
            String::from_utf8_lossy(&spec.json),
            file.map(|file| &file.source),
            file.map(|file| &file.format),
            file.map(|file| file.is_own),
            file.map(|file| file.has_variables),
            spec.has_secrets,
        ],
    )?;
    Ok(())
}
