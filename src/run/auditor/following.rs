//! What an audit in progress does after each read of a growing log. It passes on only the faults that have changed.

use super::unfiltered::UnfilteredAudit;
use super::{AuditAnswer, Auditor};
use crate::audit::fault::Fault;
use crate::audit::remedy::RemedyTrial;
use crate::audit::report::FailOn;
use crate::audit::verdict::AuditDoubt;
use crate::audit::{AuditResults, ChangedFindings};
use crate::error::Error;
use crate::fsm::state::State;
use crate::ledger::FindingBatch;
use crate::replay::Replay;
use crate::replay::notes::Notes;
use crate::types::Index;

impl Auditor<'_> {
    /// Saves the entries since the last call. If they brought a new finding, it returns the findings that have changed.
    pub(super) fn commit(&mut self, replay: &Replay, notes: impl Notes) -> Result<Option<AuditResults>, Error> {
        let state = replay.state();
        self.audit.proven = self.audit.proven.max(replay.proven);
        let changed = self.audit.take_changes();
        let saved = self.save(&changed, state, notes)?;
        let news = if changed.has_new {
            Some(saved.unwrap_or_else(|| self.audit.changed_results(&changed, state)))
        } else {
            None
        };
        self.audit.forget_settled(state);
        self.audit.forget_old_guilty_entries();
        Ok(news)
    }

    /// Commits to the ledger, if there is one. Returns the findings that it has saved, with what only the ledger knew.
    fn save(
        &mut self,
        changed: &ChangedFindings,
        state: &State,
        notes: impl Notes,
    ) -> Result<Option<AuditResults>, Error> {
        let Some(recorder) = &mut self.recorder else { return Ok(None) };
        let changed = if recorder.needs_all_findings() { None } else { Some(changed) };
        let mut results = match changed {
            Some(changed) if changed.is_empty() => {
                recorder.commit_batch(state, None, notes)?;
                return Ok(None);
            }
            Some(changed) => self.audit.changed_results(changed, state),
            None => self.audit.results_so_far(state),
        };
        let complete_from = self.audit.forgotten().before;
        if self.request.plan.fail_on == FailOn::New {
            recorder.mark_known_from(&mut results.audited, complete_from);
        }
        let batch =
            FindingBatch { complete_from, changed, ..FindingBatch::whole(&mut results.audited, &results.children) };
        recorder.commit_batch(state, Some(batch), notes)?;
        self.audit.await_commitment(&results.audited);
        Ok(Some(results))
    }

    /// Returns an answer with only these results. The reader knows the faults that began before the entry `reported`.
    pub(super) fn news(
        &self,
        mut results: AuditResults,
        reported: Index,
        replay: &mut Replay,
    ) -> Result<AuditAnswer, Error> {
        // The trial copies the state, and only the explanation of a new fault shows its result.
        let is_new = |fault: &Fault| fault.findings.first().is_some_and(|first| first.at.index >= reported);
        if results.audited.faults.iter().any(is_new)
            && let Some(trial) = RemedyTrial::run(&self.audit.all_outlines(replay.state()), replay)
        {
            trial.advise(&mut results.audited.faults);
        }
        self.renew_filter(replay);
        UnfilteredAudit::new(results, &self.request, replay, ()).into_brief_answer(&self.request, replay)
    }

    /// Returns the answer up to now. Its totals include the faults that have been forgotten.
    pub(super) fn so_far(&self, replay: &Replay) -> Result<AuditAnswer, Error> {
        let Auditor { request, audit, .. } = self;
        self.renew_filter(replay);
        let mut whole = UnfilteredAudit::new(audit.results_so_far(replay.state()), request, replay, ());
        if audit.forgotten().has_damage {
            whole.draft.doubts.push(AuditDoubt::MissingEntries);
        }
        if request.plan.filter.is_empty() && replay.since().is_none() {
            whole.draft.forgotten_faults = audit.forgotten().healed;
        }
        whole.into_answer(request, replay)
    }

    /// Checks the filter again, so that it finds new tokens. An error is ignored, because compaction can remove a name
    /// that was valid.
    fn renew_filter(&self, replay: &Replay) {
        let _ = self.request.plan.filter.check(&replay.evidence);
    }

    /// Updates `faults`, so that it has the open faults and at least those that have healed since the last call.
    pub fn renew_faults(&mut self, faults: &mut Vec<Fault>, state: &State) {
        let changed = self.audit.take_changes();
        faults.retain(|fault| fault.wrong_now && !changed.jobs.contains(&fault.key()));
        faults.extend(self.audit.changed_outlines(&changed, state));
        self.audit.forget_settled(state);
        self.audit.forget_old_guilty_entries();
    }
}
