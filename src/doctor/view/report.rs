//! The problems that somebody asked for, in the order in which to read them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::{Serialize, Serializer};

use super::command_source::{CommandEvidence, CommandSource};
use super::gate_verdict::GateVerdict;
use super::next::operation_history;
use super::summary::JobCondition;
use crate::audit::fault::Fault;
use crate::cluster::acts::Subject;
use crate::cluster::acts::object::ObjectKind;
use crate::cluster::coverage::CoverageLimits;
use crate::cluster::health::Mark;
use crate::doctor::advice::final_pass;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::checks::CheckId;
use crate::doctor::incidents::{self, Incident, IncidentSummary};
use crate::doctor::problems::identity::assign_ids;
use crate::doctor::problems::operations::complete_operations;
use crate::doctor::problems::output::RolledBackOutput;
use crate::doctor::problems::problem::Problem;
use crate::doctor::problems::record::ProblemRecord;
use crate::doctor::problems::wrong_count;
use crate::doctor::status::stops::JobStop;
use crate::doctor::types::terms::ProblemObject;
use crate::evidence::EvidenceError;
use crate::evidence::coverage::PartialSource;
use crate::query::filter::{EntryType, Facts, Filter, JobFact, carried};
use crate::replay::Replay;
use crate::types::{Index, JobKey, Term};

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct DoctorReport {
    /// No problem can hide in missing or unreadable entries, or in missing tables.
    pub complete: bool,
    /// What a printed state has left unchecked.
    #[doc(hidden)]
    pub coverage: Option<CoverageLimits>,
    /// The moment that was diagnosed.
    pub at: Mark,
    /// Open ones first: outages, other errors, errors of jobs that have never worked, and warnings. Within each of these
    /// classes, the problems are in the order of their incidents.
    pub problems: Vec<Problem>,
    #[doc(hidden)]
    pub answer: SubjectAnswer,
    /// False if no check looks at the object that was asked about, so that the lack of problems says nothing.
    #[doc(hidden)]
    pub is_examined: bool,
    /// The stops of all jobs. It is empty unless somebody has asked for them.
    pub(crate) stops: Vec<JobStop>,
    /// The jobs with repeated problems that somebody has since stopped, purged or scaled to 0.
    pub(crate) taken_down: BTreeSet<JobKey>,
    /// Those of all problems, also of the ones that were removed since.
    incidents: Vec<IncidentSummary>,
    evidence: CommandEvidence,
}

/// What a report says about the object that was asked about, apart from its problems.
#[derive(Clone, Debug, Default, Serialize)]
pub struct SubjectAnswer {
    /// What is true of the job or node that was asked about, if it has no open problem.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// Sentences about the tasks and allocations of the job that was asked about, if no rule explains its state.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub facts: Vec<String>,
    /// The one of `facts` that only says why Nomad stopped an allocation of a job that is healthy.
    #[serde(skip)]
    pub routine_fact: Option<String>,
    /// The question has named a job.
    #[serde(skip)]
    pub(super) is_about_job: bool,
    /// The facts show what the job waits for.
    #[serde(skip)]
    pub(super) do_facts_answer: bool,
    /// The state of the job that was asked about.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub condition: Option<JobCondition>,
    /// The state that the job would have without its open problems and its recent failures.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub standing: Option<JobCondition>,
    /// Since when the job or node that was asked about has been healthy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub healthy_since: Option<Mark>,
    /// How the wait for a deploy has ended, if one came before this diagnosis.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gate: Option<GateVerdict>,
    /// What the named job's previous version printed, if it was rolled back and somebody has asked a cluster for that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rolled_back: Option<RolledBackOutput>,
}

impl Serialize for DoctorReport {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct Document<'r, I> {
            complete: bool,
            #[serde(skip_serializing_if = "Option::is_none")]
            coverage: Option<&'r CoverageLimits>,
            at: Mark,
            #[serde(flatten)]
            answer: &'r SubjectAnswer,
            problems: &'r [Problem],
            incidents: I,
        }
        let DoctorReport { complete, at, ref answer, ref problems, .. } = *self;
        let incidents = self.listed_incidents();
        Document { complete, coverage: self.coverage.as_ref(), at, answer, problems, incidents }.serialize(serializer)
    }
}

impl DoctorReport {
    /// `faults` are those of the audit. Suggested commands get `path`.
    pub fn new(problems: Vec<Problem>, faults: &[Fault], at: Mark, complete: bool, path: &Path) -> Self {
        let records = problems.into_iter().map(Problem::into_record).chain(faults.iter().map(wrong_count::problem));
        DoctorReport::of_records(records.collect(), at, complete, path)
    }

    /// Weighs the problems against each other, and renders them. Suggested commands get `path`.
    pub(crate) fn of_records(mut records: Vec<ProblemRecord>, at: Mark, complete: bool, path: &Path) -> Self {
        assign_ids(&mut records);
        final_pass(&mut records);
        complete_operations(&mut records);
        let mut problems: Vec<_> = records.into_iter().map(|record| record.render(at)).collect();
        let incidents = incidents::find(&mut problems);
        let mut report = DoctorReport {
            complete,
            coverage: None,
            at,
            problems,
            answer: SubjectAnswer::default(),
            is_examined: true,
            stops: Vec::new(),
            taken_down: BTreeSet::new(),
            incidents,
            evidence: CommandEvidence::at(path),
        };
        report.suggest(CommandSource::Files);
        report
    }

    /// Fills in the command lines of the problems and the incidents.
    pub(crate) fn suggest(&mut self, source: CommandSource<'_>) {
        for problem in &mut self.problems {
            problem.suggest(source, &self.evidence);
        }
        for incident in &mut self.incidents {
            let command = incident.cause.as_ref().and_then(operation_history);
            incident.operation_history = command.and_then(|command| source.line(&command, &self.evidence));
        }
    }

    pub(crate) fn is_live(&self) -> bool {
        self.coverage.as_ref().is_some_and(|limits| limits.source == PartialSource::Live)
    }

    /// Returns true if the lack of an error answers the question, even if other objects could not be checked.
    #[doc(hidden)]
    pub fn is_answered(&self) -> bool {
        self.coverage.as_ref().map_or(self.complete, |limits| limits.answered)
    }

    /// Suggests the commands that need this log, and adds the options that they need to replay it.
    #[doc(hidden)]
    pub fn suggesting_log(mut self, replay: &Replay) -> Self {
        self.evidence.add_log(replay);
        self.suggest(if self.is_live() { CommandSource::Cluster { has_output: false } } else { CommandSource::Files });
        self
    }

    /// Puts `PATH` in place of the evidence and its backups in the suggested commands, for readers on other machines.
    pub(crate) fn hide_local_paths(&mut self) {
        if !self.is_live() {
            self.evidence.hide_paths();
            self.suggest(CommandSource::Files);
        }
    }

    /// The open problems, or the resolved ones, by incident. Open incidents are ranked by loss.
    pub fn incidents(&self, open: bool) -> Vec<Incident<'_>> {
        let mut members = by_incident(self.problems.iter().filter(|problem| problem.open == open));
        let mut incidents: Vec<_> =
            self.incidents.iter().filter_map(|one| Some(one.with(members.remove(&*one.id)?))).collect();
        incidents.extend(members.into_values().flatten().map(Incident::alone));
        self.drop_repeated_problems(&mut incidents);
        if !open {
            incidents.sort_by_cached_key(|incident| incident.problems.iter().map(|problem| problem.since.index).min());
        }
        incidents
    }

    /// Each incident once, with all its listed problems: the open incidents by rank, then the others by start.
    pub(crate) fn whole_incidents(&self) -> Vec<Incident<'_>> {
        let mut members = by_incident(self.problems.iter());
        let whole = self.incidents.iter().filter_map(|summary| {
            let mut incident = summary.with(members.remove(&*summary.id)?);
            incident.problems.sort_by_key(|problem| !problem.open);
            Some(incident)
        });
        let mut incidents: Vec<_> = whole.into_iter().collect();
        self.drop_repeated_problems(&mut incidents);
        incidents
    }

    /// The `incidents` of the JSON document: each that has a listed problem.
    #[doc(hidden)]
    pub fn listed_incidents(&self) -> impl Serialize {
        #[derive(Serialize)]
        struct ListedIncident<'r> {
            #[serde(flatten)]
            summary: &'r IncidentSummary,
            problems: Vec<&'r str>,
        }
        let members = by_incident(self.problems.iter());
        let ids = |id: &str| Some(members.get(id)?.iter().map(|problem| &*problem.id).collect());
        self.incidents
            .iter()
            .filter_map(|summary| Some(ListedIncident { summary, problems: ids(&summary.id)? }))
            .collect::<Vec<_>>()
    }

    /// Returns the problems that a person reads. A failure of a run appears once, with its parent if that is listed.
    pub(super) fn distinct_problems(&self) -> impl Iterator<Item = &Problem> {
        self.problems.iter().filter(self.distinct_filter())
    }

    fn distinct_filter(&self) -> impl Fn(&&Problem) -> bool {
        let of_parents = self.problems.iter().filter(|problem| problem.check == CheckId::RunsFailing.name());
        let by_start: BTreeMap<_, _> =
            of_parents.map(|own| ((&own.namespace, &own.object, own.since.index), own)).collect();
        move |problem| {
            let Some(until) = problem.until else { return true };
            let [first, last] = [Index(0), until.index].map(|entry| (&problem.namespace, &problem.object, entry));
            by_start.range(first..=last).next_back().is_none_or(|(_, parent)| !problem.is_continued_by(parent))
        }
    }

    /// Leaves only the distinct problems in each incident. This comes last, so that no incident looks filtered.
    fn drop_repeated_problems(&self, incidents: &mut Vec<Incident<'_>>) {
        let is_distinct = self.distinct_filter();
        incidents.retain_mut(|incident| {
            incident.problems.retain(&is_distinct);
            !incident.problems.is_empty()
        });
    }

    /// Keeps the problems that match. `index`, `term` and `type` are those of a problem's first entry, and `by` is the
    /// sender of its cause. Without a replay, terms, types and statuses are unknown.
    pub fn filter(&mut self, filter: &Filter, replay: Option<&Replay>) -> Result<(), EvidenceError> {
        if filter.is_empty() {
            return Ok(());
        }
        for problem in std::mem::take(&mut self.problems) {
            if let Some(ProblemCause { by: Some(name), accessor, .. }) = &problem.cause {
                filter.learn_sender(name, accessor.as_deref());
            }
            let facts = facts(&problem, replay)?;
            let last = replay.map_or(self.at.index, Replay::last);
            let is_subject = filter.subject().is_some_and(|subject| is_about(&problem, subject));
            if filter.matches(&facts, last) || is_subject {
                self.problems.push(problem);
            }
        }
        Ok(())
    }
}

fn by_incident<'p>(problems: impl Iterator<Item = &'p Problem>) -> BTreeMap<&'p str, Vec<&'p Problem>> {
    let mut members: BTreeMap<&str, Vec<&Problem>> = BTreeMap::new();
    for problem in problems {
        members.entry(&problem.incident).or_default().push(problem);
    }
    members
}

/// The kind of the problems that an object of this kind can have.
fn problem_kind(kind: ObjectKind) -> Option<ProblemObject> {
    Some(match kind {
        ObjectKind::CsiVolume | ObjectKind::HostVolume => ProblemObject::Volume,
        ObjectKind::CsiPlugin => ProblemObject::Plugin,
        ObjectKind::Service => ProblemObject::Service,
        ObjectKind::Variable => ProblemObject::Variable,
        ObjectKind::Token => ProblemObject::Token,
        ObjectKind::SchedulerConfig => ProblemObject::Scheduler,
        _ => return None,
    })
}

/// Whether a check looks at objects of this kind, or at what they contain.
pub(crate) fn is_examined(kind: ObjectKind) -> bool {
    kind == ObjectKind::Namespace || problem_kind(kind).is_some()
}

/// Whether it is a problem of this token, volume or the like. A filter knows those of jobs and nodes.
fn is_about(problem: &Problem, subject: &Subject) -> bool {
    match subject {
        Subject::Token(accessor, name) => {
            problem.object_kind == ProblemObject::Token && [accessor, name].contains(&&problem.object)
        }
        Subject::Object(object) if object.kind == ObjectKind::Namespace => {
            problem.namespace.as_deref() == Some(&*object.key.id)
        }
        Subject::Object(object) if object.kind == ObjectKind::SchedulerConfig => {
            problem.object_kind == ProblemObject::Scheduler
        }
        Subject::Object(object) => {
            Some(problem.object_kind) == problem_kind(object.kind)
                && problem.namespace.as_deref().unwrap_or_default() == &*object.key.namespace
                && [&*object.name, &*object.key.id].contains(&&*problem.object)
        }
        _ => false,
    }
}

fn facts<'p>(problem: &'p Problem, replay: Option<&'p Replay>) -> Result<Facts<'p>, EvidenceError> {
    let index = problem.since.index;
    let mut facts = Facts::of(index, Term(0), EntryType::Snapshot);
    if let Some(replay) = replay.filter(|replay| replay.evidence.log.bounds().is_some_and(|log| log.0 <= index)) {
        replay.evidence.log.entries(index..=index, &mut |record| {
            (facts.term, facts.kind) = (record.term, carried::facts(&record).0.kind);
        })?;
    }
    let ids = |ids: &'p [String]| ids.iter().map(Into::into).collect();
    let evidence = &problem.evidence;
    facts.allocs = ids(&evidence.allocations);
    facts.evals = ids(&evidence.evaluations);
    facts.nodes = ids(&evidence.nodes);
    facts.deployments = ids(&evidence.deployments);
    facts.sender =
        problem.cause.as_ref().and_then(|cause| cause.accessor.as_ref().or(cause.by.as_ref())).map(Into::into);
    for job in problem.providing_jobs() {
        let namespace = Some((*job.namespace).into());
        facts.add_job(JobFact {
            namespace,
            job: Some((*job.id).into()),
            parent: Some("".into()),
            ..JobFact::default()
        });
    }
    let Some(namespace) = problem.namespace.as_deref() else { return Ok(facts) };
    let in_namespace = JobFact { namespace: Some(namespace.into()), ..JobFact::default() };
    if problem.object_kind != ProblemObject::Job {
        facts.add_job(in_namespace);
        return Ok(facts);
    }
    let is_about_children = !evidence.jobs.is_empty() || problem.check == Problem::WRONG_COUNT;
    let parent = if is_about_children { &*problem.object } else { "" };
    for id in evidence.jobs.iter().chain([&problem.object]) {
        let job = replay.and_then(|replay| replay.state().job(&JobKey::new(namespace, &**id)));
        let status = job.map(|job| job.status.as_str().into());
        facts.add_job(JobFact { job: Some(id.into()), parent: Some(parent.into()), status, ..in_namespace.clone() });
    }
    Ok(facts)
}
