//! Saves the specifications of jobs for `--keep-specs`. Children are left out, because nobody submitted them.

use std::sync::Arc;

use rusqlite::Result as Sqlite;

use super::plan::RowAction;
use super::run::Run;
use crate::evidence::Record;
use crate::fsm::outcome::Outcome;
use crate::fsm::row::Job;
use crate::fsm::state::State;
use crate::ledger::store;
use crate::ledger::store::spec::SpecRow;
use crate::ledger::unrecorded::Unrecorded;
use crate::query::questions::spec::{JobVersionHistory, SpecCaveat, SpecKeeper};
use crate::replay::Replayed;
use crate::types::Index;

#[derive(Default)]
pub(super) struct SpecWriter {
    pub is_enabled: bool,
    /// The specifications in the entries without a state.
    unreplayed: JobVersionHistory,
}

impl SpecWriter {
    pub fn note_unreplayed(&mut self, run: &Run<'_>, record: &Record<'_>) {
        if self.is_enabled && !run.ranges.is_undone(record.index) {
            self.unreplayed.unreplayed(record);
        }
    }

    /// Saves the versions that an entry has made. Unless the `action` is to keep them, they replace the ledger's.
    pub fn write_entry(&self, run: &Run<'_>, entry: &Replayed<'_>, action: RowAction) -> Sqlite<()> {
        let conn = run.conn();
        let at = entry.record.index;
        let jobs = entry.net.jobs.iter().filter_map(|row| row.after).filter(|job| job.job_modify_index == at);
        if action != RowAction::Keep && !run.ranges.is_past_ledger(at) {
            // Without a state, an earlier run may have taken a refused request for a version, or known less of one.
            if matches!(entry.step.outcome, Outcome::Refused(_)) {
                store::spec::delete_all_at(conn, at)?;
            }
            if self.is_enabled {
                for job in jobs.clone() {
                    store::spec::delete(conn, &job.key, at)?;
                }
            }
        }
        self.write_specs(run, jobs, entry.state, None)
    }

    /// Saves the remaining specifications before a commit.
    pub fn finish(&mut self, run: &Run<'_>) -> Sqlite<()> {
        if !self.is_enabled {
            return Ok(());
        }
        self.write_unreplayed(run)?;
        if !run.has_committed {
            // An older copy can add a version that a restore undid before one of the ledger's later snapshots.
            store::spec::repeat_restored_versions(run.conn(), run.ranges.end)?;
        }
        Unrecorded::Specs.mark_recorded(run.conn(), run.ranges.before_log, run.ranges.end)
    }

    /// Saves each job under `index`, by default under that of the entry that made its version.
    fn write_specs<'j>(
        &self,
        run: &Run<'_>,
        jobs: impl Iterator<Item = &'j Arc<Job>>,
        state: &State,
        index: Option<Index>,
    ) -> Sqlite<()> {
        if !self.is_enabled {
            return Ok(());
        }
        let Some(bodies) = run.copy.bodies else { return Ok(()) };
        for job in jobs.filter(|job| job.parent_id.is_empty()) {
            // A job whose entry cannot be read has no specification.
            if let Ok(Some(spec)) = SpecKeeper::new(job.key.clone()).spec(Some(job.version), state, bodies) {
                let index = index.unwrap_or(job.job_modify_index);
                store::spec::add(
                    run.conn(),
                    &SpecRow { index, job: &job.key, version: Some(job.version), spec: &spec },
                )?;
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
        self.unreplayed.snapshot(state, index);
        self.write_unreplayed(run)?;
        // After a restore, the current version of a job is not the last one that was submitted, so it gets another row.
        for job in state.jobs().filter(|job| job.parent_id.is_empty()) {
            let newest = store::spec::last_index(run.conn(), &job.key, index)?;
            if newest.is_some_and(|newest| job.job_modify_index < newest && newest < index) {
                self.write_specs(run, [job].into_iter(), state, Some(index))?;
            }
        }
        Ok(())
    }

    fn write_unreplayed(&mut self, run: &Run<'_>) -> Sqlite<()> {
        let Some(bodies) = run.copy.bodies else { return Ok(()) };
        for (job, past) in std::mem::take(&mut self.unreplayed).into_specs(bodies) {
            // A request that preserves the job's counts does not show the whole version.
            if !past.caveats.contains(&SpecCaveat::PreservedUnknown) && !run.ranges.stale.contains(past.index) {
                store::spec::add(
                    run.conn(),
                    &SpecRow { index: past.index, job: &job, version: past.version, spec: &past.spec },
                )?;
            }
        }
        Ok(())
    }
}
