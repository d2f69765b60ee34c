//! Answers "what is wrong?" from a log or a ledger, in one call and in one form.

mod claims;
mod selection;

use std::path::Path;
use std::sync::Arc;

use crate::cluster::acts::Subject;
use crate::cluster::acts::revealed_values::SecretValues;
use crate::cluster::words::counted;
use crate::doctor::{
    Doctor, DoctorQuestion, DoctorReport, IdPrefix, LiveChecks, ProblemObject, StatusSummary, StopLog, page_id,
};
use crate::error::Error;
use crate::fsm::id::Id;
use crate::fsm::table::TableName;
use crate::ledger::{LedgerFile, LedgerSpan};
use crate::query::filter::Filter;
use crate::query::history::subject::{self, Haystack};
use crate::render::metrics::Observation;
use crate::replay::notes::Notes;
use crate::replay::{Replay, Subscriber};
use crate::rows::{self, LogBodies};
use crate::run::auditor::{self, AuditAnswer, AuditRequest};
use crate::types::{Index, JobKey};
#[doc(hidden)]
pub use selection::ProblemSource;

pub enum DiagnosisSource<'s> {
    /// A replay that has not run yet. It is audited too, since wrong counts are problems. `companion` sees the same
    /// entries.
    Log { replay: &'s mut Replay, request: AuditRequest<'s>, companion: Option<&'s mut dyn Subscriber> },
    /// A range of a ledger. If `has_ended_too` is false, only the open problems need to be complete.
    Ledger { ledger: &'s LedgerFile, span: &'s LedgerSpan, has_ended_too: bool },
}

pub struct DiagnosisQuestion<'q> {
    /// The filter chooses the problems, and can name the one object that gets a status summary.
    pub filter: &'q Filter,
    /// The path of the log or ledger, for suggested commands.
    pub path: &'q Path,
    /// True if the one job or node that the filter names is to get a status summary.
    pub wants_summary: bool,
    pub wants_metrics: bool,
    /// True if the report is to list the times in which jobs were stopped.
    pub wants_stops: bool,
    /// Says whether secret values are shown. They stay hidden if metrics are wanted, and a ledger has none.
    pub secret_values: SecretValues,
    /// Chooses the problems of a page or an incident, or one problem.
    pub id: Option<&'q IdPrefix>,
    /// True if the ID of a page also selects the object's earlier incidents.
    pub wants_earlier_pages: bool,
    /// The results of health checks, if the evidence is that of a running cluster.
    pub checks: Option<&'q Arc<LiveChecks>>,
}

pub struct ClusterDiagnosis {
    /// The problems that pass the filter, with the status summary.
    pub report: DoctorReport,
    /// How many open problems the filter left out. It is 0 if a running cluster was asked about one object.
    pub unlisted: usize,
    /// The first entry of the range that was asked for.
    pub since: Option<Index>,
    /// A sentence for each thing that a ledger lacks, apart from its gaps.
    pub doubts: Vec<String>,
    /// Only a log has an audit.
    pub audit: Option<AuditAnswer>,
    pub metrics: Option<Observation>,
    /// Set if no problem in the evidence has the ID that was asked for.
    pub unmatched_id: Option<UnmatchedId>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum UnmatchedId {
    Unknown,
    /// The ID is that of a page about this job or node, and the report has that object's status summary.
    PageOf(Subject),
}

pub fn diagnose(
    source: DiagnosisSource<'_>,
    question: &DiagnosisQuestion<'_>,
    notes: impl Notes,
) -> Result<ClusterDiagnosis, Error> {
    match source {
        DiagnosisSource::Log { replay, request, companion } => {
            diagnose_log(replay, &request, companion, question, notes)
        }
        DiagnosisSource::Ledger { ledger, span, has_ended_too } => {
            diagnose_ledger(ledger, span, has_ended_too, question, notes)
        }
    }
}

fn diagnose_log(
    replay: &mut Replay,
    request: &AuditRequest<'_>,
    companion: Option<&mut dyn Subscriber>,
    question: &DiagnosisQuestion<'_>,
    mut notes: impl Notes,
) -> Result<ClusterDiagnosis, Error> {
    let evidence = replay.evidence.clone();
    let bodies = LogBodies::of(&evidence);
    let mut doctor = Doctor::new(replay, &bodies);
    doctor.know_checks(question.checks.cloned());
    if !question.wants_metrics {
        doctor.set_secret_values(question.secret_values);
    }
    doctor.stops = question.wants_stops.then(StopLog::default);
    let subject = question.subject(|name, namespace| subject::find_job(name, namespace, Haystack::Log(replay)));
    let paged = question.paged_object(|| jobs_and_nodes(replay, &bodies))?;
    let subject = subject.or(paged.clone());
    if let Some(subject) = &subject {
        doctor.watch(subject);
    }
    let mut companions: Vec<&mut dyn Subscriber> = vec![&mut doctor];
    if let Some(companion) = companion {
        companions.push(companion);
    }
    // The doctor gets the whole audit, because a filter that matches no count leaves the evidence complete.
    let whole_audit = auditor::audit_all_jobs(replay, request, &mut companions, &mut notes)?;
    for note in doctor.notes_on_files() {
        notes.note(note);
    }
    let asked = DoctorQuestion { scope: question.filter.scope(), subject: subject.as_ref() };
    let mut report = doctor.report(replay, &whole_audit.draft, asked, question.path);
    let mut audit = whole_audit.into_answer(request, replay)?;
    doctor.forget_resolved();
    report.stops = doctor.stops.take().map(StopLog::finish).unwrap_or_default();
    let summary = subject.and_then(|subject| doctor.summary(subject, replay.state()));
    let answer = question.answer(report, summary, paged, ProblemSource::Log(replay))?;
    // The diagnosis needs more tables than the audit.
    audit.scope.coverage.clone_from(&answer.report.coverage);
    let metrics =
        question.wants_metrics.then(|| Observation::of_replay(answer.report.clone(), &doctor, replay, question.filter));
    Ok(ClusterDiagnosis { since: replay.since(), audit: Some(audit), metrics, ..answer })
}

fn diagnose_ledger(
    ledger: &LedgerFile,
    span: &LedgerSpan,
    has_ended_too: bool,
    question: &DiagnosisQuestion<'_>,
    mut notes: impl Notes,
) -> Result<ClusterDiagnosis, Error> {
    let (first, last) = span.entries.unwrap_or_default();
    // What is open depends on the last state alone.
    let unexamined = ledger.unexamined(if has_ended_too { first } else { last }, last)?;
    let complete = span.entries.is_some() && span.is_sure() && unexamined.is_none();
    let mut doubts: Vec<_> = unexamined.or(ledger.unrecorded_revisions(last)?).into_iter().collect();
    for doubt in &doubts {
        notes.warn(doubt.clone());
    }
    // The caller warns of these entries, as it does of the gaps.
    doubts.extend(span.unreadable.reasons());
    let mut report =
        DoctorReport::of_records(ledger.problem_records(last)?, ledger.mark(last)?, complete, question.path);
    for job in report.jobs_with_repeats() {
        if ledger.status(&Subject::Job(job.clone()), last)?.is_some_and(|status| status.is_taken_down()) {
            report.taken_down.insert(job);
        }
    }
    if question.wants_stops {
        report.stops = ledger.stops(last)?;
    }
    let paged = question.paged_object(|| Ok([ledger.jobs()?, ledger.nodes()?].concat()))?;
    let summary = match question.subject(|name, namespace| ledger.find_job(name, namespace)).or(paged.clone()) {
        Some(subject) => StatusSummary::new(subject.clone(), ledger.status(&subject, last)?),
        None => None,
    };
    let answer = question.answer(report, summary, paged, ProblemSource::Ledger(ledger))?;
    let metrics = if question.wants_metrics {
        Some(Observation::of_ledger(answer.report.clone(), ledger)?.with_unreadable(&span.unreadable))
    } else {
        None
    };
    Ok(ClusterDiagnosis { since: span.entries.map(|_| first), doubts, metrics, ..answer })
}

/// Counts the problems that an answer leaves out, as in `2 open problems and 1 that ended`.
pub fn open_and_ended(open: usize, ended: usize) -> Option<String> {
    match (open, ended) {
        (0, 0) => None,
        (_, 0) => Some(counted(open, "open problem")),
        (0, _) => Some(format!("{} that ended", counted(ended, "problem"))),
        _ => Some(format!("{} and {ended} that ended", counted(open, "open problem"))),
    }
}

/// Returns the jobs and nodes in the state of a replay.
fn jobs_and_nodes(replay: &Replay, bodies: &LogBodies<'_>) -> Result<Vec<Subject>, Error> {
    let mut objects: Vec<_> = replay.state().jobs().map(|job| Subject::Job(job.key.clone())).collect();
    for (id, row) in rows::all(TableName::Nodes, replay.state()) {
        objects.push(Subject::Node(Id::new(&id.key.id), row.build(bodies)?.text("Name").to_owned()));
    }
    Ok(objects)
}

impl<'q> DiagnosisQuestion<'q> {
    /// Asks for the problems alone, without a status summary or metrics.
    pub fn about_problems(filter: &'q Filter, path: &'q Path) -> Self {
        DiagnosisQuestion {
            filter,
            path,
            wants_summary: false,
            wants_metrics: false,
            wants_stops: false,
            secret_values: SecretValues::Hidden,
            id: None,
            wants_earlier_pages: false,
            checks: None,
        }
    }

    /// Asks for the problems and the stops. A report says when jobs were stopped, if it is about them or their stop
    /// caused a problem.
    pub fn for_report(filter: &'q Filter, path: &'q Path) -> Self {
        DiagnosisQuestion { wants_stops: true, ..Self::about_problems(filter, path) }
    }

    /// Returns the object that the name or the filter asks about, if it is to get a status summary.
    fn subject(&self, find_job: impl FnOnce(&str, Option<&str>) -> Result<JobKey, Error>) -> Option<Subject> {
        if !self.wants_summary {
            return None;
        }
        if let Some(subject) = self.filter.subject() {
            return Some(subject.clone());
        }
        find_job(self.filter.one_job()?, self.filter.one_namespace()).ok().map(Subject::Job)
    }

    /// Returns the job or node that the question's ID stands for, if that is the ID of a page. A page is an alert,
    /// which is named after an object.
    fn paged_object(&self, objects: impl FnOnce() -> Result<Vec<Subject>, Error>) -> Result<Option<Subject>, Error> {
        let Some(prefix) = self.id else { return Ok(None) };
        let with_page = |object: Subject| match &object {
            Subject::Job(key) => Some((page_id(ProblemObject::Job, &key.namespace, &key.id), object)),
            Subject::Node(_, name) => Some((page_id(ProblemObject::Node, "", name), object)),
            _ => None,
        };
        let mut pages: Vec<_> = objects()?.into_iter().filter_map(with_page).collect();
        pages.retain(|(page, _)| prefix.matches(page));
        prefix.check_unique(pages.iter().map(|(page, _)| page))?;
        Ok(pages.pop().map(|(_, object)| object))
    }

    /// Selects the problems that were asked for. If the evidence lacks the incident of a page, the answer is the status
    /// summary of the `paged` object.
    fn answer(
        &self,
        mut report: DoctorReport,
        mut summary: Option<StatusSummary>,
        paged: Option<Subject>,
        source: ProblemSource<'_>,
    ) -> Result<ClusterDiagnosis, Error> {
        let open = |report: &DoctorReport| report.problems.iter().filter(|problem| problem.open).count();
        let all_open = open(&report);
        let mut unmatched_id = None;
        if let Some(prefix) = self.id {
            if report.keep_identified(prefix, self.wants_earlier_pages)? {
                summary = None;
            } else {
                report.problems.clear();
                unmatched_id = Some(paged.map_or(UnmatchedId::Unknown, UnmatchedId::PageOf));
            }
        }
        source.select(&mut report, self.filter)?;
        if let Some(summary) = summary {
            summary.add_to(&mut report, self.filter.has_only_names());
        }
        if self.filter.subject().is_some() {
            report.limit_to_named_object();
        }
        let unlisted = if report.is_for_one_object() { 0 } else { all_open - open(&report) };
        Ok(ClusterDiagnosis {
            report,
            unlisted,
            since: None,
            doubts: Vec::new(),
            audit: None,
            metrics: None,
            unmatched_id,
        })
    }
}
