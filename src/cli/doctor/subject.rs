//! `doctor NAME` always answers. A job without a problem was stopped, purged or scaled to 0, or it is healthy.

use raftscope::doctor::{DoctorReport, Health, JobCondition};
use raftscope::error::Error;
use raftscope::history::subject::{self, Haystack, Subject};
use raftscope::history::{ActHistory, IdleJob, IdleWatch, Wanted};
use raftscope::ledger::LedgerFile;
use raftscope::replay::Replay;
use raftscope::replay::range::Range;
use raftscope::rows::LogBodies;
use raftscope::types::JobKey;

use super::DoctorCommand;
use crate::cli::ledger::StoredDiagnosis;

/// What is true of the object that was asked about, apart from its problems.
pub(super) enum SubjectState {
    Idle(Box<IdleJob>),
    Health(Health),
}

impl SubjectState {
    /// `report` has the problems of this object alone.
    pub fn sentence(&self, report: &DoctorReport) -> Option<String> {
        match self {
            SubjectState::Idle(idle) => Some(idle.to_string()),
            SubjectState::Health(health) => health.sentence(report),
        }
    }

    pub fn condition(&self, report: &DoctorReport) -> Option<JobCondition> {
        match self {
            SubjectState::Idle(_) => Some(JobCondition::Idle),
            SubjectState::Health(health) => health.condition(report),
        }
    }
}

/// The subscribers that find out why a job runs nothing.
pub(super) fn watch_job<'b>(
    subject: Option<&Subject>,
    replay: &Replay,
    bodies: &'b LogBodies<'_>,
) -> Option<(IdleWatch, ActHistory<'b>)> {
    let Some(Subject::Job(job)) = subject else { return None };
    let wanted = Wanted { subject: subject.cloned(), ..Wanted::default() };
    Some((IdleWatch::new(job.clone()), ActHistory::answering(&wanted, replay, bodies)))
}

impl DoctorCommand {
    /// What the name or the filter asks about.
    fn subject(&self, find_job: impl FnOnce(&str, Option<&str>) -> Result<JobKey, Error>) -> Option<Subject> {
        let filter = &self.query.rows.filter;
        filter.subject().cloned().or_else(|| find_job(filter.one_job()?, filter.one_namespace()).ok().map(Subject::Job))
    }

    pub(super) fn subject_in_log(&self, replay: &Replay) -> Option<Subject> {
        self.subject(|name, namespace| subject::find_job(name, namespace, Haystack::Log(replay)))
    }

    pub(super) fn state_in_ledger(
        &self,
        ledger: &LedgerFile,
        stored: &StoredDiagnosis,
    ) -> Result<Option<SubjectState>, Error> {
        let Some(subject) = self.subject(|name, namespace| ledger.find_job(name, namespace)) else { return Ok(None) };
        let range = Range { since: None, ..self.query.range.get() };
        let wanted = Wanted { subject: Some(subject.clone()), ..Wanted::default() };
        let mut acts = Vec::new();
        ledger.acts(&wanted, &ledger.event_span(&range, ())?, &mut |page| {
            acts.extend(page.into_iter().filter(|act| wanted.takes_act(act)));
            Ok(())
        })?;
        if let Subject::Job(job) = &subject
            && let Some(idle) = IdleJob::of_acts(job, &acts)
        {
            return Ok(Some(SubjectState::Idle(Box::new(idle))));
        }
        Ok(Health::of_acts(&subject, &acts, ledger.first_examined()?, stored.report.at).map(SubjectState::Health))
    }
}
