//! Saves the specifications of jobs. Children are left out: nobody submitted them.

use std::sync::Arc;

use rusqlite::params;

use super::{LedgerWriter, Written, int};
use crate::fsm::row::Job;
use crate::fsm::state::State;
use crate::questions::spec::{JobSpec, SpecCaveat, SpecKeeper};
use crate::types::{Index, JobKey};

/// In `spec.version`, if nothing shows the number.
const UNKNOWN_VERSION: i64 = -1;

impl LedgerWriter<'_> {
    /// Saves each job under `index`, by default under that of the entry that made its version.
    pub(super) fn write_specs<'j>(
        &self,
        jobs: impl Iterator<Item = &'j Arc<Job>>,
        state: &State,
        index: Option<Index>,
    ) -> Written {
        let Some(bodies) = self.specs else { return Ok(()) };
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
        if self.specs.is_none() {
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

    pub(super) fn write_past_specs(&mut self) -> Written {
        let Some(bodies) = self.specs else { return Ok(()) };
        for (key, found) in std::mem::take(&mut self.pasts).into_specs(bodies) {
            if !found.caveats.contains(&SpecCaveat::PreservedUnknown) {
                self.insert_spec(found.index, &key, found.version.map_or(UNKNOWN_VERSION, int), &found.spec)?;
            }
        }
        Ok(())
    }

    fn insert_spec(&self, index: Index, key: &JobKey, version: i64, spec: &JobSpec) -> Written {
        let file = spec.file.as_ref();
        Ok(self.insert(
            "INSERT OR IGNORE INTO spec VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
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
        )?)
    }
}
