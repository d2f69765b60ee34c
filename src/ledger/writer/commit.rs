//! Saves what a replay has shown since the last commit, and ends the transaction.
//!
//! The rows of entries and snapshots are written during the replay. All else comes in one [`Commit`], because only at
//! its end does a run know which of the ledger's rows it replaces. [`LedgerWriter::commit`] has the order of the steps.

use std::mem::take;
use std::time::{Duration, Instant};

use rusqlite::Result as Sqlite;

use super::rules::RulesFit;
use super::run::Run;
use super::{Written, later_copies};
use crate::audit::Audited;
use crate::audit::fault::negative::NegativeChildren;
use crate::cluster::acts::Act;
use crate::doctor::{DescriptionSource, Doctor, ProblemRecord, ProblemRevision, StatusChange};
use crate::fsm::state::State;
use crate::ledger::store::checkpoint::CheckpointRow;
use crate::ledger::store::meta::MetaKey;
use crate::ledger::unrecorded::Unrecorded;
use crate::ledger::{
    Durability, FindingBatch, Ledger, LedgerError, LedgerProblem, LedgerWriter, ReportedFindings, store,
};
use crate::query::history::StretchAct;
use crate::query::history::revisions::SummaryRevisions;
use crate::replay::notes::Notes;
use crate::types::{Index, IndexSpan, Version};

/// All that the recorder hands over for one commit.
pub(crate) struct Commit<'c, 'b, 'd> {
    /// The replay's latest state.
    pub state: &'c State,
    /// The acts that have not been handed over before.
    pub acts: Vec<Act>,
    pub observations: Observations,
    /// This is `None` if the history keeps no restarts and shortfalls.
    pub stretches: Option<FoundStretches<'c>>,
    /// This is `None` if no finding has changed.
    pub findings: Option<FoundFaults<'c, 'b>>,
    /// The doctor's open problems, and at least those that have ended since the last commit.
    pub problems: Vec<ProblemRecord>,
    /// The doctor is asked how its problems would go on, and for its checkpoint.
    pub doctor: &'c mut Doctor<'d>,
    pub wants_checkpoint: bool,
    pub durability: Durability,
}

/// What the doctor notes after single entries.
#[derive(Default)]
pub(crate) struct Observations {
    /// Each change in the description of a problem.
    pub revisions: Vec<ProblemRevision>,
    /// Each change in the status of a job or a node.
    pub health: Vec<StatusChange>,
}

/// The job restarts and shortfalls that the history has found.
pub(crate) struct FoundStretches<'c> {
    /// These have become final, and come only once.
    pub settled: Vec<StretchAct>,
    /// These can still change, and replace those of the last commit.
    pub open: Vec<StretchAct>,
    /// The writer removes the revisions that it has saved.
    pub revisions: &'c mut SummaryRevisions,
}

/// What the audit has found.
pub(crate) struct FoundFaults<'c, 'b> {
    pub batch: &'c mut FindingBatch<'b>,
    /// The advice for a wrong count depends on this version of Nomad.
    pub version: Version,
    /// True if the findings count as reported once they are saved, because the caller gets them as a value.
    pub is_reported: bool,
}

/// What only the commit has shown.
#[derive(Default)]
pub(crate) struct CommitResult {
    /// The problems of the faults that have healed, with the beginnings that the ledger knows.
    pub healed_counts: Vec<ProblemRecord>,
    /// If a checkpoint was saved, this is the time that it took.
    pub checkpoint_time: Option<Duration>,
}

impl LedgerWriter<'_> {
    /// Keeps everything since the last commit, or returns the first error since then.
    pub(crate) fn commit(
        &mut self,
        commit: Commit<'_, '_, '_>,
        notes: impl Notes,
    ) -> Result<CommitResult, LedgerError> {
        self.unless_failed(|writer| {
            let Commit {
                state,
                acts,
                observations,
                stretches,
                findings,
                mut problems,
                doctor,
                wants_checkpoint,
                durability,
            } = commit;
            let mut result = CommitResult::default();
            writer.write_last_acts(acts)?;
            writer.problems.write_observations(&writer.run, observations)?;
            // A restart that spans copies takes its senders from the acts, and its lowest count from the health.
            if let Some(FoundStretches { settled, open, revisions }) = stretches {
                writer.stretches.settle(&writer.run, settled, revisions)?;
                writer.stretches.write(&writer.run, open, revisions)?;
            }
            // The wrong counts can explain other problems, so they come first.
            if let Some(findings) = findings {
                result.healed_counts = writer.write_faults(findings)?;
            }
            problems.extend(result.healed_counts.iter().chain(writer.findings.open_problems()).cloned());
            // A gap can end a problem, and the gaps follow from the sources.
            writer.sources.save(&writer.run)?;
            let forecast = |quiet| doctor.problems_after(quiet, state, DescriptionSource::Revisions);
            writer.problems.write(&writer.run, problems, &forecast)?;
            // A checkpoint is valid only together with the problems of the same entry.
            if wants_checkpoint {
                result.checkpoint_time = writer.write_checkpoint(doctor, state)?;
            }
            writer.end_transaction(state, durability, notes)?;
            Ok(result)
        })
    }

    /// Ends a run that has followed a log, if the last commit has all its entries. It flushes that commit, and first
    /// adds the checkpoint of a `doctor`.
    pub(crate) fn commit_end(&mut self, state: &State, doctor: Option<&mut Doctor<'_>>) -> Result<(), LedgerError> {
        let has_problems = self.problems.saved_through() == Some(self.run.ranges.end);
        if self.error.is_some() || self.run.has_changes() || !has_problems {
            return Ok(());
        }
        self.unless_failed(|writer| {
            if let Some(doctor) = doctor {
                writer.write_checkpoint(doctor, state)?;
            }
            writer.end_transaction(state, Durability::Flushed, ())
        })
    }

    /// Saves what an audit of the same replay found, adds to it what only the ledger knows, and ends the transaction.
    /// `state` is where the replay ended. Also returns the first and last entry that the log has replaced since the
    /// last run.
    pub fn finish(mut self, state: &State, audited: &mut Audited) -> Result<(Ledger, IndexSpan), LedgerError> {
        let overwritten = self.unless_failed(|writer| {
            writer.write_waiting(None)?;
            writer.findings.write(
                &writer.run,
                &mut FindingBatch::whole(audited, &NegativeChildren::default()),
                None,
            )?;
            writer.take_as_reported(audited)?;
            let overwritten = writer.run.removed.overwritten;
            writer.end_transaction(state, Durability::Flushed, ())?;
            Ok(overwritten)
        })?;
        Ok((self.run.ledger, overwritten))
    }

    /// Says why [`LedgerWriter::finish`] will leave the ledger as it was, after a replay without an error.
    pub fn unsaved(&self) -> Option<String> {
        let Run { ranges, copy, rules, .. } = &self.run;
        match ranges.stale.first_after(Index(0)) {
            _ if self.error.is_some() || self.run.has_changes() => None,
            Some(stale) => Some(format!("the cluster has overwritten this log from entry {stale} on")),
            None if copy.is_damaged => Some("this log has lost entries that the ledger has".into()),
            None if !ranges.reaches_ledger_end(ranges.end) => {
                Some(format!("it already has this log, which ends at entry {}", ranges.end))
            }
            None if rules.fit == RulesFit::Other => Some("it has these entries under other rules".into()),
            None => None,
        }
    }

    /// Saves that these findings were reported. The replay must not be ahead of the last commit.
    pub(crate) fn mark_reported(&mut self, reported: &ReportedFindings<'_>) -> Result<(), LedgerError> {
        self.run.ledger.checked(reported.remove_from_unreported(self.run.conn()))?;
        let committed = self.run.commit(Durability::Deferred);
        self.run.ledger.checked(committed)
    }

    /// Returns the ledger for the writer of the next replay. What was not committed is dropped.
    pub(crate) fn into_ledger(mut self) -> Result<Ledger, LedgerError> {
        self.run.ledger.checked(self.run.ledger.discard())?;
        self.flush()?;
        Ok(self.run.ledger)
    }

    /// Writes the deferred commits to the file. The replay must not be ahead of the last of them.
    pub(crate) fn flush(&mut self) -> Result<(), LedgerError> {
        let flushed = self.run.ledger.flush();
        self.run.ledger.checked(flushed)
    }

    /// Fails if one of the ledger's files was removed or replaced.
    pub(crate) fn check_files(&self) -> Result<(), LedgerError> {
        self.run.ledger.checked(self.run.ledger.check_files())
    }

    /// Returns the error that has waited since the last commit, or else the result of `write`.
    fn unless_failed<T>(
        &mut self,
        write: impl FnOnce(&mut Self) -> Result<T, LedgerProblem>,
    ) -> Result<T, LedgerError> {
        let result = match self.error.take() {
            Some(problem) => Err(problem),
            None => write(self),
        };
        self.run.ledger.checked(result)
    }

    /// Saves the last acts before a commit, and the entries that still wait for a state.
    pub(super) fn write_last_acts(&mut self, acts: Vec<Act>) -> Written {
        self.write_waiting(None)?;
        self.merge_acts(acts)?;
        let run = &self.run;
        Unrecorded::Events.mark_recorded(run.conn(), run.ranges.before_log, run.ranges.end)?;
        Ok(Unrecorded::Accessors.mark_recorded(run.conn(), run.ranges.base, run.ranges.end)?)
    }

    /// Returns the problems of the healed faults.
    fn write_faults(
        &mut self,
        FoundFaults { batch, version, is_reported }: FoundFaults<'_, '_>,
    ) -> Sqlite<Vec<ProblemRecord>> {
        self.findings.write(&self.run, batch, Some(version))?;
        if is_reported {
            self.take_as_reported(batch.audited)?;
        }
        Ok(self.findings.renew_problems(batch, version))
    }

    fn take_as_reported(&self, audited: &Audited) -> Sqlite<()> {
        ReportedFindings { findings: audited.all_findings(), last: self.run.ranges.end }
            .remove_from_unreported(self.run.conn())
    }

    /// Saves the doctor's memory, if the ledger has this run's problems at the same entry. Returns the time that it
    /// took.
    fn write_checkpoint(&self, doctor: &mut Doctor<'_>, state: &State) -> Sqlite<Option<Duration>> {
        let index = self.run.ranges.end;
        if self.problems.saved_through().is_none() || doctor.now().index != index {
            return Ok(None);
        }
        let began = Instant::now();
        let row = CheckpointRow { index, base: doctor.replayed_from() };
        store::checkpoint::save(self.run.conn(), row, &doctor.checkpoint(state))?;
        Ok(Some(began.elapsed()))
    }

    /// Checks that the log belongs to the ledger, completes the rows, commits, and says what has changed.
    fn end_transaction(&mut self, state: &State, durability: Durability, mut notes: impl Notes) -> Written {
        self.cluster.check(&self.run, state)?;
        self.complete_rows()?;
        let run = &self.run;
        match self.unsaved() {
            Some(_) if run.ledger.is_recording => {}
            Some(reason) => notes.note(format!("nothing was saved to the ledger: {reason}")),
            None => {
                self.cluster.save_ids(run)?;
                save_meta(run)?;
            }
        }
        let may_change_gaps = take(&mut self.sources.has_new_source)
            || !run.removed.is_empty()
            || !run.ranges.is_past_ledger(run.ranges.end);
        let is_first_commit = !run.has_committed;
        let committed = self.run.commit(durability);
        // A recorder's first commit can fail after it has created the file.
        take(&mut self.run.ledger.old_companions).report(&mut notes);
        committed?;
        self.disagreement.report(&self.run, is_first_commit, &mut notes)?;
        for warning in self.findings.warnings.drain(..) {
            notes.warn(warning);
        }
        take(&mut self.run.removed).report(&mut notes);
        if may_change_gaps {
            self.upkeep.report_gaps(self.run.conn(), &mut notes)?;
        }
        if is_first_commit {
            later_copies::report(&self.run, notes)?;
        }
        Ok(())
    }

    /// Writes what depends on all rows of the transaction, and applies the retention.
    fn complete_rows(&mut self) -> Sqlite<()> {
        self.run.details.complete_rows(&self.run.ledger.conn)?;
        let run = &self.run;
        self.disagreement.save(run)?;
        self.upkeep.indexes.build(run.conn())?;
        self.specs.finish(run)?;
        self.sources.save(run)?;
        self.states.join_later_rows(run)?;
        if let Some(pruner) = &mut self.upkeep.pruner {
            pruner.prune(run.conn())?;
        }
        Ok(())
    }
}

/// Saves the rules and the release, and the keys that repeat where the ledger begins and ends.
fn save_meta(run: &Run<'_>) -> Sqlite<()> {
    let conn = run.conn();
    if run.ranges.is_past_ledger(run.ranges.end) && run.rules.fit != RulesFit::Vaguer {
        store::meta::put(conn, MetaKey::Rules, &run.rules.name)?;
    }
    if let Some(rivals) = &run.rules.rivals_of_guess
        && run.ranges.first_state.is_some()
    {
        store::meta::put(conn, MetaKey::RivalsOfGuess, rivals)?;
    }
    store::meta::put(conn, MetaKey::Release, env!("CARGO_PKG_VERSION"))?;
    store::snapshot::choose_base(conn)?;
    store::meta::update_bounds(conn)
}
