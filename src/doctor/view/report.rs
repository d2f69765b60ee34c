//! The report of a diagnosis. It has the problems that somebody asked for, in the order in which to read them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::{Serialize, Serializer};

use super::command_source::{CommandEvidence, CommandSource};
use super::gate_verdict::GateVerdict;
use super::next::operation_history;
use super::summary::{JobCondition, StatusWords};
use crate::audit::fault::Fault;
use crate::cluster::coverage::CoverageLimits;
use crate::cluster::health::Mark;
use crate::doctor::advice::final_pass;
use crate::doctor::checks::CheckFamily;
use crate::doctor::incidents::{self, Incident, IncidentSummary};
use crate::doctor::problems::identity::assign_ids;
use crate::doctor::problems::operations::complete_operations;
use crate::doctor::problems::output::RolledBackOutput;
use crate::doctor::problems::problem::Problem;
use crate::doctor::problems::record::ProblemRecord;
use crate::doctor::problems::wrong_count;
use crate::doctor::status::stops::JobStop;
use crate::evidence::coverage::PartialSource;
use crate::replay::Replay;
use crate::types::{Index, JobKey};

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct DoctorReport {
    /// True if no problem can hide in missing or unreadable entries, or in missing tables.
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
    /// The incidents of all problems, including the problems that a filter has since removed.
    incidents: Vec<IncidentSummary>,
    evidence: CommandEvidence,
}

/// What a report says about the object that was asked about, apart from its problems.
#[derive(Clone, Debug, Default, Serialize)]
pub struct SubjectAnswer {
    /// What is true of the job or node that was asked about, if it has no open problem.
    #[serde(skip)]
    pub status: Option<StatusWords>,
    /// The words of `status` as one sentence, without a full stop.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// Sentences about the tasks and allocations of the job that was asked about, if no rule explains its state.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub facts: Vec<String>,
    /// The one of `facts` that only says why Nomad stopped an allocation of a job that is healthy.
    #[serde(skip)]
    pub routine_fact: Option<String>,
    /// True if the question has named a job.
    #[serde(skip)]
    pub(super) is_about_job: bool,
    /// True if the facts show what the job waits for.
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

impl SubjectAnswer {
    pub(super) fn set_status(&mut self, status: StatusWords) {
        self.summary = Some(status.to_string());
        self.status = Some(status);
    }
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
    /// Builds a report of the problems and of the audit's `faults`. Its suggested commands name `path`.
    pub fn new(problems: Vec<Problem>, faults: &[Fault], at: Mark, complete: bool, path: &Path) -> Self {
        let records = problems.into_iter().map(Problem::into_record).chain(faults.iter().map(wrong_count::problem));
        DoctorReport::of_records(records.collect(), at, complete, path)
    }

    /// Weighs the problems against each other, and renders them. Suggested commands name `path`.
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

    /// Groups the open problems, or else the resolved ones, by incident. Open incidents are ranked by loss.
    pub fn incidents(&self, open: bool) -> Vec<Incident<'_>> {
        let mut members = by_incident(self.problems.iter().filter(|problem| problem.open == open));
        let mut incidents: Vec<_> =
            self.incidents.iter().filter_map(|summary| Some(summary.with(members.remove(&*summary.id)?))).collect();
        incidents.extend(members.into_values().flatten().map(Incident::alone));
        self.drop_repeated_problems(&mut incidents);
        if !open {
            incidents.sort_by_cached_key(|incident| incident.problems.iter().map(|problem| problem.since.index).min());
        }
        incidents
    }

    /// Returns each incident with all its listed problems: the open incidents by rank, then the others by start.
    pub(crate) fn whole_incidents(&self) -> Vec<Incident<'_>> {
        let mut members = by_incident(self.problems.iter());
        let whole = self.incidents.iter().filter_map(|summary| {
            let mut incident = summary.with(members.remove(&*summary.id)?);
            incident.problems.sort_by_key(|problem| !problem.open);
            Some(incident)
        });
        let mut incidents: Vec<_> = whole.collect();
        self.drop_repeated_problems(&mut incidents);
        incidents
    }

    /// Returns the incidents that have a listed problem, for the key `incidents` of the JSON document.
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

    /// Returns a test that rejects the ended problem of a run if a problem of its parent continues it.
    fn distinct_filter(&self) -> impl Fn(&&Problem) -> bool {
        let of_parents = self.problems.iter().filter(|problem| problem.record.check.is_of(CheckFamily::FailedRuns));
        let by_start: BTreeMap<_, _> =
            of_parents.map(|parent| ((&parent.namespace, &parent.object, parent.since.index), parent)).collect();
        move |problem| {
            let Some(until) = problem.until else { return true };
            let [first, last] = [Index(0), until.index].map(|entry| (&problem.namespace, &problem.object, entry));
            by_start
                .range(first..=last)
                .next_back()
                .is_none_or(|(_, parent)| !problem.record.is_continued_by(&parent.record))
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
}

fn by_incident<'p>(problems: impl Iterator<Item = &'p Problem>) -> BTreeMap<&'p str, Vec<&'p Problem>> {
    let mut members: BTreeMap<&str, Vec<&Problem>> = BTreeMap::new();
    for problem in problems {
        members.entry(&problem.incident).or_default().push(problem);
    }
    members
}
