//! An audit in progress, with the recorder that saves it.

use super::older;
use super::request::AuditRequest;
use super::unfiltered::UnfilteredAudit;
use crate::audit::answer::broken::BrokenCount;
use crate::audit::answer::last_run::LastRun;
use crate::audit::answer::summary::SummaryTracker;
use crate::audit::report::FailOn;
use crate::audit::{Audit, AuditResults, remedy};
use crate::cluster::acts::Subject;
use crate::error::Error;
use crate::fsm::state::State;
use crate::ledger::record::{self, Recorder};
use crate::ledger::{FindingBatch, Ledger};
use crate::replay::clock::EntryTime;
use crate::replay::notes::Notes;
use crate::replay::{Replay, Subscriber, TrialReader};
use crate::rows::Bodies;
use crate::types::Index;

pub struct Auditor<'a> {
    pub(super) request: AuditRequest<'a>,
    pub(super) audit: Audit<'a>,
    pub(super) recorder: Option<Recorder<'a>>,
    summary: Option<SummaryTracker>,
    bodies: &'a dyn Bodies,
}

impl<'a> Auditor<'a> {
    /// The replay must be at its base. If there is a `ledger`, it records the replay.
    pub fn start(
        request: AuditRequest<'a>,
        replay: &Replay,
        bodies: &'a dyn Bodies,
        ledger: Option<Ledger>,
    ) -> Result<Self, Error> {
        let AuditRequest { plan, options, delivery, .. } = request;
        // The recorder comes first, because it anchors the reconstructed counts in the ledger's.
        let recorder = match ledger {
            Some(ledger) => {
                Some(Recorder::new(ledger, replay, bodies, plan.types, options.ledger)?.with_delivery(delivery))
            }
            None => None,
        };
        let audit = Audit::of_log(replay, bodies, plan.types.clone(), options.min_running);
        let summary = match plan.filter.subject() {
            Some(Subject::Job(job)) if request.explains_summary => Some(SummaryTracker::new(job.clone())),
            _ => None,
        };
        Ok(Auditor { request, audit, recorder, summary, bodies })
    }

    /// Returns what the replay has to call: the auditor's own subscribers, and then the caller's `companions`.
    pub fn subscribers<'s>(&'s mut self, companions: &'s mut [&mut dyn Subscriber]) -> Vec<&'s mut dyn Subscriber> {
        let mut all = record::subscribers(&mut self.audit, self.recorder.as_mut());
        if let Some(summary) = &mut self.summary {
            all.push(summary);
        }
        for companion in companions {
            all.push(&mut **companion);
        }
        all
    }

    /// Completes the ledger after the replay has run, and returns the results about all jobs.
    pub(crate) fn finish(self, replay: &mut Replay, mut notes: impl Notes) -> Result<UnfilteredAudit, Error> {
        let Auditor { request, audit, recorder, summary, .. } = self;
        let last_replayed_time = audit.time;
        let mut results = audit.into_results(replay.state());
        if request.options.prove {
            results.audited.prove(replay)?;
        }
        let mut older = older::find(&mut results, &request, replay)?;
        let mut last_run = None;
        let mut ledger = None;
        if let Some(mut recorder) = recorder {
            if request.plan.fail_on == FailOn::New {
                recorder.mark_known(&mut results.audited);
                let log_end_time = time_of_log_end(replay, last_replayed_time)?;
                last_run = recorder.earlier_end().map(|ledger_end| LastRun { ledger_end, log_end_time });
            }
            let batch = FindingBatch {
                older: Some(&mut older),
                ..FindingBatch::whole(&mut results.audited, &results.children)
            };
            ledger = Some(recorder.finish_batch(replay.state(), batch, &mut notes)?);
        }
        // A ledger that took these findings has applied the copies already.
        older.apply(&mut results.audited.faults);
        remedy::find(&mut results.audited.faults, replay);
        let mut whole = UnfilteredAudit::new(results, &request, replay, notes);
        whole.omissions = older.omissions;
        whole.job_summary = summary.and_then(|summary| summary.finish(replay));
        whole.last_run = last_run;
        whole.ledger = ledger;
        Ok(whole)
    }

    /// Ends an audit whose caller wants only the ledger.
    pub fn into_ledger(self, state: &State) -> Result<Ledger, Error> {
        let recorder = self.recorder.ok_or_else(|| Error::Internal("the audit has no ledger".into()))?;
        let AuditResults { mut audited, children, .. } = self.audit.into_results(state);
        recorder.finish_batch(state, FindingBatch::whole(&mut audited, &children), ())
    }

    /// Ends an audit whose caller asks about one entry.
    pub fn counts_broken_by(self, entry: Index, state: &State) -> Vec<BrokenCount> {
        let results = self.audit.into_results(state);
        BrokenCount::by_entry(entry, results.audited.all_findings(), &results.children)
    }
}

impl TrialReader for Auditor<'_> {
    type Error = Error;

    fn trial_subscribers(&mut self) -> Vec<&mut dyn Subscriber> {
        self.subscribers(&mut [])
    }

    fn start_over(&mut self, replay: &Replay) -> Result<(), Error> {
        *self = Auditor::start(self.request, replay, self.bodies, self.request.open_ledger(replay)?)?;
        Ok(())
    }
}

/// An entry without a time has that of the last one before it, which only a replay that has reached it knows.
fn time_of_log_end(replay: &Replay, last_replayed_time: Option<EntryTime>) -> Result<Option<EntryTime>, Error> {
    if replay.reached.index == replay.last() {
        return Ok(last_replayed_time);
    }
    Ok(EntryTime::at(&*replay.evidence.log, replay.last())?)
}
