//! An audit whose replay has run, and the last steps from there to its answer.

use super::request::AuditRequest;
use crate::audit::AuditResults;
use crate::audit::answer::AuditAnswer;
use crate::audit::answer::json_log::JsonLogScope;
use crate::audit::answer::last_run::LastRun;
use crate::audit::answer::summary::ExplainedSummary;
use crate::audit::draft::DraftReport;
use crate::audit::fault::negative::NegativeChildren;
use crate::audit::fault::steps::FaultSteps;
use crate::error::Error;
use crate::ledger::Ledger;
use crate::replay::Replay;
use crate::replay::notes::Notes;

/// What an audit has found about all jobs. It has no verdict yet.
pub(crate) struct UnfilteredAudit {
    pub draft: DraftReport,
    children: NegativeChildren,
    steps: FaultSteps,
    /// A clause for each thing that the older copies of the log cannot show.
    pub(super) omissions: Vec<String>,
    pub(super) job_summary: Option<ExplainedSummary>,
    pub(super) last_run: Option<LastRun>,
    /// The ledger that the audit has written. It has the past of the faults that are older than the log.
    pub(super) ledger: Option<Ledger>,
}

impl UnfilteredAudit {
    pub(super) fn new(results: AuditResults, request: &AuditRequest<'_>, replay: &Replay, notes: impl Notes) -> Self {
        let mut draft = DraftReport::of_replay(results.audited, replay, request.plan.filter, notes);
        if !results.has_seen_job {
            draft.note_lack_of_jobs();
        }
        UnfilteredAudit {
            draft,
            children: results.children,
            steps: results.steps,
            omissions: Vec::new(),
            job_summary: None,
            last_run: None,
            ledger: None,
        }
    }

    /// Applies the filter, gives the verdict, and records what was checked.
    pub fn into_answer(mut self, request: &AuditRequest<'_>, replay: &Replay) -> Result<AuditAnswer, Error> {
        let filter = request.plan.filter;
        let json_log = JsonLogScope::after_replay(replay);
        if let Some(doubt) = json_log.doubt(filter) {
            self.draft.doubts.push(doubt);
        }
        let ledger = self.ledger.take();
        let mut answer = self.into_brief_answer(request, replay)?;
        if let Some(ledger) = ledger
            && (request.describes_faults)(answer.report.verdict)
        {
            let older = answer.report.faults.iter().filter(|fault| fault.lacks_steps(&answer.steps)).cloned().collect();
            answer.steps.extend(ledger.fault_steps(older, answer.reached)?);
        }

        let AuditAnswer { report, scope, .. } = &mut answer;
        scope.json_log = json_log;
        scope.add_replay(replay, report, filter);
        let mut causes = report.faults.iter().flat_map(|fault| &fault.causes);
        if request.options.prove && causes.any(|cause| scope.reconstructed.contains(cause.first.at.index)) {
            let omission = "--prove can test a cause among those entries only with an older backup in --backup";
            scope.omissions.insert(0, omission.to_owned());
        }
        Ok(answer)
    }

    /// Applies the filter and gives the verdict, but does not go through every job to record what was checked.
    pub(super) fn into_brief_answer(
        mut self,
        request: &AuditRequest<'_>,
        replay: &Replay,
    ) -> Result<AuditAnswer, Error> {
        request.plan.narrow_replayed(&mut self.draft, replay)?;
        let mut answer = AuditAnswer {
            children: self.children,
            steps: self.steps,
            job_summary: self.job_summary,
            last_run: self.last_run,
            reached: replay.reached.index,
            last: replay.last(),
            ..AuditAnswer::judge(self.draft, request.plan.fail_on, request.baseline)
        };
        answer.scope.omissions = self.omissions;
        Ok(answer)
    }
}
