//! Saves the specifications of jobs. Children are left out: nobody submitted them.

use std::sync::Arc;

use rusqlite::params;

use super::{LedgerWriter, Written, sources};
use crate::fsm::outcome::Outcome;
use crate::fsm::row::Job;
use crate::fsm::state::State;
use crate::ledger::sql::{CachedQueries, index, int};
use crate::ledger::unrecorded::Unrecorded;
use crate::questions::spec::{JobSpec, SpecCaveat, SpecKeeper};
use crate::replay::Replayed;
use crate::types::{Index, JobKey};

/// In `spec.version`, if nothing shows the number.
const UNKNOWN_VERSION: i64 = -1;

impl LedgerWriter<'_> {
    /// `is_news` says that no earlier run had the state for this entry.
    pub(super) fn write_entry_specs(&self, entry: &Replayed<'_>, is_news: bool) -> Written {
        let (conn, at) = (&self.ledger.conn, entry.record.index);
        let jobs = entry.net.jobs.iter().filter_map(|row| row.after).filter(|job| job.job_modify_index == at);
        if is_news && self.end <= self.last {
            // The request alone may have passed for a version, or shown less of one.
            if matches!(entry.step.outcome, Outcome::Refused(_)) {
                conn.run("DELETE FROM spec WHERE idx = ?", [self.end])?;
            }
            for Job { key, .. } in jobs.clone().map(|job| &**job).filter(|_| self.keeps_specs) {
                conn.run(
                    "DELETE FROM spec WHERE namespace = ? AND job = ? AND idx = ?",
                    params![key.namespace, key.id, self.end],
                )?;
            }
        }
        self.write_specs(jobs, entry.state, None)
    }

    pub(super) fn finish_specs(&mut self) -> Written {
        if !self.keeps_specs {
            return Ok(());
        }
        self.write_past_specs()?;
        if !self.has_committed {
            // An older copy can add a version that a restore undid before one of the ledger's later snapshots.
            let sql = "INSERT OR IGNORE INTO spec
                              (idx, namespace, job, version, json, file, format, is_own, has_variables, has_secrets)
                       SELECT j.idx, s.namespace, s.job, s.version, json, file, format, is_own, has_variables, has_secrets
                         FROM job_row j JOIN spec s ON (s.namespace, s.job, s.idx) = (j.namespace, j.job, j.version_idx)
                        WHERE j.idx = (SELECT min(idx) FROM snapshot WHERE idx > ?) AND EXISTS (
                            SELECT 1 FROM spec WHERE namespace = j.namespace AND job = j.job AND idx > s.idx AND idx < j.idx)";
            self.ledger.conn.run(sql, [self.end])?;
        }
        Ok(Unrecorded::Specs.filled(&self.ledger.conn, index(self.before_log), index(self.end))?)
    }

    /// Saves each job under `index`, by default under that of the entry that made its version.
    fn write_specs<'j>(
        &self,
        jobs: impl Iterator<Item = &'j Arc<Job>>,
        state: &State,
        index: Option<Index>,
    ) -> Written {
        let Some(bodies) = self.bodies.filter(|_| self.keeps_specs) else { return Ok(()) };
        for job in jobs.filter(|job| job.parent_id.is_empty()) {
            // A job whose entry cannot be read has none.
            if let Ok(Some(spec)) = SpecKeeper::new(job.key.clone()).spec(Some(job.version), state, bodies) {
                self.insert_spec(index.unwrap_or(job.job_modify_index), &job.key, int(job.version), &spec)?;
            }
        }
        Ok(())
    }

    /// Saves the versions in a snapshot, and those that the entries without a state registered before it.
    pub(super) fn write_snapshot_specs(&mut self, state: &State, index: Index) -> Written {
        if !self.keeps_specs {
            return Ok(());
        }
        self.write_specs(state.all_versions().map(|(_, job)| job), state, None)?;
        self.pasts.snapshot(state, index);
        self.write_past_specs()?;
        // After a restore, the current version of a job is not the last one that was submitted.
        let sql = "SELECT max(idx) > ?3 AND max(idx) < ?4 FROM spec WHERE namespace = ?1 AND job = ?2 AND idx <= ?4";
        let mut is_superseded = self.ledger.conn.prepare(sql)?;
        for job in state.jobs().filter(|job| job.parent_id.is_empty()) {
            let values = params![job.key.namespace, job.key.id, int(job.job_modify_index.0), int(index.0)];
            if is_superseded.query_row(values, |row| row.get::<_, Option<bool>>(0))? == Some(true) {
                self.write_specs([job].into_iter(), state, Some(index))?;
            }
        }
        Ok(())
    }

    fn write_past_specs(&mut self) -> Written {
        let Some(bodies) = self.bodies.filter(|_| self.keeps_specs) else { return Ok(()) };
        for (key, found) in std::mem::take(&mut self.pasts).into_specs(bodies) {
            if !found.caveats.contains(&SpecCaveat::PreservedUnknown)
                && !sources::covers(&self.stale, int(found.index.0))
            {
                self.insert_spec(found.index, &key, found.version.map_or(UNKNOWN_VERSION, int), &found.spec)?;
            }
        }
        Ok(())
    }

    fn insert_spec(&self, index: Index, key: &JobKey, version: i64, spec: &JobSpec) -> Written {
        let file = spec.file.as_ref();
        self.ledger.conn.run(
            "INSERT INTO spec (idx, namespace, job, version, json, file, format, is_own, has_variables, has_secrets)
             VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10)
             ON CONFLICT DO UPDATE SET version = max(version, ?4), file = coalesce(file, ?6), format = coalesce(format, ?7),
                                       is_own = coalesce(is_own, ?8), has_variables = coalesce(has_variables, ?9)
              WHERE (version < 0 AND ?4 >= 0) OR (file IS NULL AND ?6 NOT NULL)",
            params![
                int(index.0),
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
}
