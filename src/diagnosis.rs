//! Answers "what is wrong?" from a log or a ledger, in one call and in one form.

use std::path::Path;

use crate::acts::Subject;
use crate::audit::report::{AuditPlan, AuditReport};
use crate::doctor::{Doctor, DoctorReport, Verdict};
use crate::error::Error;
use crate::filter::Filter;
use crate::history::subject::{self, Haystack};
use crate::ledger::{LedgerFile, LedgerSpan};
use crate::metrics::Observation;
use crate::record::{self, AuditOptions};
use crate::replay::notes::Notes;
use crate::replay::{Replay, Subscriber};
use crate::rows::LogBodies;
use crate::types::{Index, JobKey};

/// Runs a replay with the given subscribers, and with any of the caller's own.
pub type ReplayRunner<'r> = dyn FnMut(&mut Replay, &mut [&mut dyn Subscriber]) -> Result<(), Error> + 'r;

pub enum DiagnosisSource<'s> {
    /// A replay that has not run yet. It is audited too, since wrong counts are problems.
    Log { replay: &'s mut Replay, plan: &'s AuditPlan<'s>, prove: bool, run: &'s mut ReplayRunner<'s> },
    /// A range of a ledger. If `has_ended_too` is false, only the open problems need to be complete.
    Ledger { ledger: &'s LedgerFile, span: &'s LedgerSpan, has_ended_too: bool },
}

pub struct DiagnosisQuestion<'q> {
    /// Chooses the problems, and can name the one object that gets a verdict.
    pub filter: &'q Filter,
    /// The path of the log or ledger, for suggested commands.
    pub path: &'q Path,
    pub wants_verdict: bool,
    pub wants_metrics: bool,
}

pub struct ClusterDiagnosis {
    /// The problems that pass the filter, with the verdict.
    pub report: DoctorReport,
    /// How many open problems the filter left out.
    pub unlisted: usize,
    /// The first entry of the range that was asked for.
    pub since: Option<Index>,
    /// What a ledger lacks apart from its gaps, a sentence each.
    pub doubts: Vec<String>,
    /// Only a log has an audit.
    pub audit: Option<AuditReport>,
    pub metrics: Option<Observation>,
}

pub fn diagnose(
    source: DiagnosisSource<'_>,
    question: &DiagnosisQuestion<'_>,
    mut notes: impl Notes,
) -> Result<ClusterDiagnosis, Error> {
    match source {
        DiagnosisSource::Log { replay, plan, prove, run } => {
            let evidence = replay.evidence.clone();
            let bodies = LogBodies::of(&evidence);
            let mut doctor = Doctor::new(replay, &bodies);
            let subject = question.subject(|name, namespace| subject::find_job(name, namespace, Haystack::Log(replay)));
            if let Some(subject) = &subject {
                doctor.watch(subject);
            }
            let with_doctor = |replay: &mut Replay, own: &mut [&mut dyn Subscriber]| {
                let mut all = Vec::from_iter(own.iter_mut().map(|subscriber| &mut **subscriber as &mut dyn Subscriber));
                all.push(&mut doctor);
                run(replay, &mut all)
            };
            let audit = record::audit(plan, replay, AuditOptions { prove, ..Default::default() }, with_doctor, notes)?;
            let (problems, complete) = (doctor.problems(replay.state()), audit.complete && doctor.is_complete());
            doctor.forget_resolved();
            let report = DoctorReport::new(problems, &audit.faults, doctor.now(), complete, question.path);
            let verdict = subject.and_then(|subject| doctor.verdict(subject, replay.state()));
            let answer = question.answer(report.suggesting_backups(&evidence), verdict, Some(replay))?;
            let observe = || Observation::of_replay(answer.report.clone(), &doctor, replay, question.filter);
            let metrics = question.wants_metrics.then(observe);
            Ok(ClusterDiagnosis { since: replay.since(), audit: Some(audit), metrics, ..answer })
        }
        DiagnosisSource::Ledger { ledger, span, has_ended_too } => {
            let (first, last) = span.entries.unwrap_or_default();
            // What is open depends on the last state alone.
            let unexamined = ledger.unexamined(if has_ended_too { first } else { last }, last)?;
            let complete = span.entries.is_some() && span.gaps.is_empty() && unexamined.is_none();
            let doubts = Vec::from_iter(unexamined.or(ledger.unrecorded_revisions(last)?));
            doubts.iter().for_each(|doubt| notes.warn(doubt.clone()));
            let report = DoctorReport::new(ledger.problems(last)?, &[], ledger.mark(last)?, complete, question.path);
            let verdict = match question.subject(|name, namespace| ledger.find_job(name, namespace)) {
                Some(subject) => Verdict::new(subject.clone(), ledger.standing(&subject, last)?),
                None => None,
            };
            let answer = question.answer(report, verdict, None)?;
            let observe = || Observation::of_ledger(answer.report.clone(), ledger);
            let metrics = question.wants_metrics.then(observe).transpose()?;
            Ok(ClusterDiagnosis { since: span.entries.map(|_| first), doubts, metrics, ..answer })
        }
    }
}

impl<'q> DiagnosisQuestion<'q> {
    /// Asks for the problems alone, without a verdict or metrics.
    pub fn about_problems(filter: &'q Filter, path: &'q Path) -> Self {
        DiagnosisQuestion { filter, path, wants_verdict: false, wants_metrics: false }
    }

    /// The object that the name or the filter asks about, if it is to get a verdict.
    fn subject(&self, find_job: impl FnOnce(&str, Option<&str>) -> Result<JobKey, Error>) -> Option<Subject> {
        let filter = Some(self.filter).filter(|_| self.wants_verdict)?;
        filter.subject().cloned().or_else(|| find_job(filter.one_job()?, filter.one_namespace()).ok().map(Subject::Job))
    }

    fn answer(
        &self,
        mut report: DoctorReport,
        verdict: Option<Verdict>,
        replay: Option<&Replay>,
    ) -> Result<ClusterDiagnosis, Error> {
        let open = |report: &DoctorReport| report.problems.iter().filter(|problem| problem.open).count();
        let all_open = open(&report);
        report.filter(self.filter, replay)?;
        if let Some(verdict) = verdict {
            verdict.add_to(&mut report, self.filter.has_only_names());
        }
        let unlisted = all_open - open(&report);
        Ok(ClusterDiagnosis { report, unlisted, since: None, doubts: Vec::new(), audit: None, metrics: None })
    }
}
