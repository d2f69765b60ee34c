//! Saves a run's faults and findings. `authority.rs` decides where they count, and `ledger/findings/` merges them.

use std::collections::BTreeMap;

use rusqlite::Result as Sqlite;

use super::authority::merge_scope;
use super::run::Run;
use super::wrong_counts;
use crate::audit::Audited;
use crate::audit::fault::Fault;
use crate::audit::fault::negative::NegativeChildren;
use crate::audit::words::job_name;
use crate::doctor::{ProblemRecord, wrong_count};
use crate::fsm::state::State;
use crate::ledger::alarms::{self, OpenAlarms};
use crate::ledger::findings::{self, FindingBatch, MergedJob, Side};
use crate::ledger::handover::CountHandover;
use crate::ledger::store;
use crate::ledger::store::fault::FaultRow;
use crate::ledger::store::job_ids::JobIds;
use crate::types::{Index, JobKey, Version};

#[derive(Default)]
pub(super) struct FindingWriter {
    /// This compares the run's first state with the ledger's last one before it. It serves only the first findings of a
    /// run, because the ledger then has what it shows.
    handover: CountHandover,
    /// True if the ledger ends with the findings of this run, so that the next commit needs only their changes.
    pub is_up_to_date: bool,
    /// The next commit gives these warnings.
    pub warnings: Vec<String>,
    /// The problem of each fault that was open at the last commit.
    open_problems: BTreeMap<JobKey, ProblemRecord>,
}

impl FindingWriter {
    /// Takes the run's first state.
    pub fn prepare_handover(&mut self, run: &Run<'_>, state: &State) -> Sqlite<()> {
        let base = run.ranges.base;
        let last_state = store::states::before(run.conn(), base)?;
        self.handover = CountHandover::new(last_state, base, state, run.copy.reconstruction.between(last_state, base));
        Ok(())
    }

    /// Marks what an earlier run has saved and reported. `audited` can lack the findings that do not reach the entry
    /// `complete_from`.
    pub fn mark_known(&self, run: &Run<'_>, audited: &mut Audited, complete_from: Index) -> Sqlite<()> {
        let last = run.ranges.ledger_last.unwrap_or_default();
        // Only the merging shows whether a fault without a beginning continues a stored one.
        let may_continue =
            audited.faults.iter().filter(|fault| fault.since.at.is_state() && fault.since.at.index > last);
        let jobs: Vec<_> = may_continue.map(|fault| fault.parent.clone()).collect();
        let mut merged = Vec::new();
        if !jobs.is_empty() {
            let children = NegativeChildren::default();
            let batch = FindingBatch { complete_from, ..FindingBatch::whole(audited, &children) };
            let scope = merge_scope(run, &batch, &self.handover)?;
            merged = findings::merge(run.conn(), &batch, &JobIds::of(jobs.into_iter()), &scope)?;
        }
        alarms::mark_known(run.conn(), audited, last, |fault| is_stored(fault, &merged))
    }

    /// Merges a batch with the ledger's rows, and gives its faults what only the ledger knows. With the `version` of
    /// Nomad, this also saves the problems that `doctor` makes of the faults.
    pub fn write(&mut self, run: &Run<'_>, batch: &mut FindingBatch<'_>, version: Option<Version>) -> Sqlite<()> {
        if !run.ranges.has_base {
            return Ok(());
        }
        self.merge_and_write(run, batch, version)?;
        self.handover = CountHandover::default();
        // The older copies come last, because the ledger can have seen the entries between them and the run.
        if let Some(older) = &mut batch.older
            && older.apply(&mut batch.audited.faults)
        {
            self.merge_and_write(run, batch, version)?;
        }
        Ok(())
    }

    pub fn open_problems(&self) -> impl Iterator<Item = &ProblemRecord> {
        self.open_problems.values()
    }

    /// Renews the problems of the open faults after a batch was written, and returns those of the healed ones.
    pub fn renew_problems(&mut self, batch: &mut FindingBatch<'_>, version: Version) -> Vec<ProblemRecord> {
        self.open_problems.retain(|job, _| batch.changed.is_some_and(|changed| !changed.jobs.contains(job)));
        let mut healed = Vec::new();
        for fault in &mut batch.audited.faults {
            fault.reconsider_upgrade(version);
            if fault.wrong_now {
                self.open_problems.insert(fault.key(), wrong_count::problem(fault));
            } else {
                healed.push(wrong_count::problem(fault));
            }
        }
        healed
    }

    fn merge_and_write(&mut self, run: &Run<'_>, batch: &mut FindingBatch<'_>, version: Option<Version>) -> Sqlite<()> {
        let conn = run.conn();
        let jobs = batch.job_ids();
        let scope = merge_scope(run, batch, &self.handover)?;
        let mut merged = findings::merge(conn, batch, &jobs, &scope)?;
        self.is_up_to_date =
            scope.authority.side_at(run.ranges.end) == Some(Side::Run) && run.ledger_resumes()?.is_none();
        // A run that continues the ledger from a new snapshot checks whether the errors have changed in between.
        if self.is_up_to_date && run.ranges.first_state == Some(run.ranges.base) && !run.has_committed {
            for fault in batch.audited.faults.iter().filter(|fault| is_stored(fault, &merged)) {
                self.warnings.extend(self.handover.unexplained_changes(conn, fault)?);
            }
        }
        let refuted = merged.iter().flat_map(MergedJob::refuted_faults);
        self.warnings
            .extend(refuted.filter(|fault| run.ranges.replaced.contains(fault.since.at.index)).map(removal_warning));

        let earlier_alarms = OpenAlarms::read(conn, &jobs)?;
        findings::write(conn, &mut merged, &scope)?;
        earlier_alarms.list_newer_as_unreported(conn, &jobs)?;
        if let Some(version) = version {
            for job in merged.iter().filter(|job| job.has_changed || scope.authority.has_states_of(Side::Run)) {
                wrong_counts::write(run, job, scope.first, version)?;
            }
        }
        findings::complete(conn, &mut batch.audited.faults, batch.complete_from)
    }
}

fn removal_warning(fault: &FaultRow) -> String {
    format!(
        "removed a fault from the ledger: an earlier copy showed a wrong count of {} since entry {}, and this log \
         does not",
        job_name(&fault.job),
        fault.since.at.index
    )
}

/// Returns true if the merging has joined a fault of the run to a stored one. `merged` must be in order of job.
fn is_stored(fault: &Fault, merged: &[MergedJob]) -> bool {
    let Ok(position) = merged.binary_search_by_key(&Some(&fault.key()), |job| job.job.as_ref()) else { return false };
    merged[position].merged.faults.iter().any(|row| row.id.is_some() && row.contains(fault.since.at.index))
}
