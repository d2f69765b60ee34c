//! The data of a post-mortem: the doctor's problems, and what people did around them.
//!
//! An *act* is one event of `raftscope history`, and an *operation* is a series of acts that belong together. A *stop*
//! is a time in which a job was stopped, purged or scaled to 0. The timeline has a *lane* for each affected object.

use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use jiff::Timestamp;

use super::acts::PersonActs;
use super::basis::{ReportBasis, checks_in_words};
use super::faults::DescribedFault;
use super::review::PeriodReview;
use super::stops::{ReportStop, StopEnd};
use super::unexamined::{ExaminedPeriod, UnexaminedTime};
use crate::audit::report::{AuditReport, NothingChecked};
use crate::cluster::acts::object::ObjectKind;
use crate::cluster::acts::{Act, Subject, Target, TargetKind};
use crate::cluster::words::Event;
use crate::cluster::words::times::{self, TimeStyle};
use crate::doctor::{DoctorReport, LiveChecks, Mark, Problem, ProblemObject};
use crate::query::filter::Filter;
use crate::types::{Index, JobKey};

#[derive(Debug)]
pub struct PostMortem {
    pub(super) doctor: DoctorReport,
    /// The number of open problems that a filter left out.
    pub(super) unlisted: usize,
    /// The report describes at most this many incidents, and as many wrong counts.
    pub(super) limit: usize,
    pub(super) subject: ReportSubject,
    /// False if the report is about a node or the like, which has no counts.
    expects_counts: bool,
    /// The faults are in the order of the audit's report. A ledger has its wrong counts only among the problems.
    pub(super) faults: Vec<DescribedFault>,
    /// The acts are in order of index.
    pub(super) acts: Vec<PersonAct>,
    /// Maps the entry of a cause to the first entry of its operation, if it is part of one.
    operations_of_causes: HashMap<Index, Index>,
    /// The start of the report's period. It is `None` if the evidence has no log.
    pub(super) start: Option<Mark>,
    /// The stops that the summary and the table of the impact list, the oldest first.
    pub(super) stops: Vec<ReportStop>,
    /// True if the period has further stops that the reader could expect in the table of the impact.
    pub(super) omits_stops: bool,
    pub(super) unexamined: UnexaminedTime,
    /// Only a report on a ledger has a review.
    pub(super) review: Option<PeriodReview>,
    /// Only a report on a running cluster says which health checks it has read.
    pub(super) checks_read: Option<String>,
}

/// What the reader asked about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ReportSubject {
    /// The report is about the cluster, or about whatever a filter leaves of it.
    Cluster,
    Job(JobKey),
    Sender(String),
}

/// What a person or a tool did.
#[derive(Debug)]
pub(super) struct PersonAct {
    pub at: Mark,
    /// The sender's name, which is empty if the entry does not give one.
    pub by: Arc<str>,
    /// The sentence that describes the act, including its sender.
    pub text: Box<str>,
    /// The `kind` that `history` gives the act, such as `scaled`. It is empty for an operation, and if it is unknown.
    pub verb: Cow<'static, str>,
    /// The act registered a job that did not exist.
    pub is_registration: bool,
    /// The report has a filter, and the act passes it.
    pub is_asked: bool,
    pub target: Arc<LaneKey>,
    pub role: ActRole,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ActRole {
    Single,
    /// The line stands for all acts of an operation, which ends at this entry.
    Operation {
        last: Index,
    },
    /// The act is part of the operation that begins at this entry. Only the lane of its own object lists it.
    Step(Index),
}

/// The object that a problem and an act can have in common.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum LaneKey {
    Job(JobKey),
    Scheduler,
    /// The objects of an operation.
    Several,
    Other {
        namespace: String,
        id: String,
    },
}

impl PersonAct {
    pub fn is_step(&self) -> bool {
        matches!(self.role, ActRole::Step(_))
    }

    pub fn last_entry(&self) -> Index {
        if let ActRole::Operation { last } = self.role { last } else { self.at.index }
    }
}

impl LaneKey {
    pub fn of(problem: &Problem) -> Self {
        let namespace = problem.namespace.clone().unwrap_or_default();
        match (problem.object_kind, problem.evidence.nodes.first()) {
            (ProblemObject::Job, _) => LaneKey::Job(JobKey::new(namespace, &*problem.object)),
            (ProblemObject::Scheduler, _) => LaneKey::Scheduler,
            (ProblemObject::Node, Some(id)) => LaneKey::Other { namespace, id: id.clone() },
            _ => LaneKey::Other { namespace, id: problem.object.clone() },
        }
    }

    pub fn of_target(Target { kind, namespace, job, object, .. }: Target) -> Self {
        match kind {
            TargetKind::Object(ObjectKind::SchedulerConfig) => LaneKey::Scheduler,
            _ if job.is_empty() || kind == TargetKind::Object(ObjectKind::Service) => {
                LaneKey::Other { namespace, id: object }
            }
            _ => LaneKey::Job(JobKey::new(namespace, job)),
        }
    }
}

impl PostMortem {
    /// `unlisted` counts the open problems that were removed from `doctor`. `events` are the cluster's history, and
    /// `start` is the first entry of the log or of the range that was asked for.
    pub fn new(doctor: DoctorReport, unlisted: usize, events: Vec<Event>, start: Option<Mark>) -> Self {
        PostMortem::of_acts(doctor, unlisted, &events.into_iter().map(Act::of_event).collect::<Vec<_>>(), start)
    }

    #[doc(hidden)]
    pub fn of_acts(doctor: DoctorReport, unlisted: usize, history: &[Act], start: Option<Mark>) -> Self {
        let mut acts = PersonActs::default();
        for act in history {
            acts.operations.note(act);
            acts.add(act);
        }
        PostMortem::of_person_acts(doctor, unlisted, acts, start)
    }

    #[doc(hidden)]
    pub fn of_person_acts(
        mut doctor: DoctorReport,
        unlisted: usize,
        mut person_acts: PersonActs,
        start: Option<Mark>,
    ) -> Self {
        doctor.hide_local_paths();
        // Find the operations that caused an incident of several objects.
        let shared = doctor.whole_incidents().into_iter().filter(|incident| incident.objects > 1);
        let shared =
            shared.filter_map(|incident| Some(person_acts.operations.of_entry(incident.cause?.index)?.id())).collect();
        let mut acts = person_acts.finish(doctor.at.index, &shared);
        let causes = doctor.problems.iter().flat_map(Problem::all_causes);
        let operations_of_causes: HashMap<_, _> = causes
            .filter_map(|cause| Some((cause.index, person_acts.operations.of_entry(cause.index)?.id())))
            .collect();
        // A snapshot can show a cause that the history lacks.
        let mut listed_entries: HashSet<Index> = acts.iter().map(|act| act.at.index).collect();
        listed_entries.extend(operations_of_causes.keys());
        for problem in &doctor.problems {
            if let Some(cause) = &problem.cause
                && let Some(by) = cause.by.clone()
                && listed_entries.insert(cause.index)
            {
                acts.push(PersonAct {
                    at: cause.at(),
                    by: by.into(),
                    text: cause.text.as_str().into(),
                    verb: Cow::default(),
                    is_registration: false,
                    is_asked: false,
                    target: Arc::new(LaneKey::of(problem)),
                    role: ActRole::Single,
                });
            }
        }
        acts.sort_by_key(|act| act.at.index);
        let stops = std::mem::take(&mut doctor.stops).into_iter().map(ReportStop::from).collect();
        PostMortem {
            doctor,
            unlisted,
            limit: usize::MAX,
            subject: ReportSubject::Cluster,
            expects_counts: true,
            faults: Vec::new(),
            acts,
            operations_of_causes,
            start,
            stops,
            omits_stops: false,
            unexamined: UnexaminedTime::default(),
            review: None,
            checks_read: None,
        }
    }

    #[doc(hidden)]
    #[must_use]
    pub fn with_review(self, review: Option<PeriodReview>) -> Self {
        PostMortem { review, ..self }
    }

    #[doc(hidden)]
    #[must_use]
    pub fn with_checks(self, checks: Option<&Arc<LiveChecks>>) -> Self {
        PostMortem { checks_read: checks.map(|checks| checks_in_words(checks)), ..self }
    }

    /// Adds the stops that only entries show. The doctor knows those that a later state still has.
    pub(super) fn add_stops(&mut self, mut from_entries: Vec<ReportStop>) {
        let start = |stop: &ReportStop| (stop.job.clone(), stop.method, stop.at.index);
        let end = |stop: &ReportStop| (stop.job.clone(), stop.method, stop.until().map(|until| until.index));
        let starts: BTreeSet<_> = self.stops.iter().map(start).collect();
        let ends: BTreeSet<_> = self.stops.iter().map(end).collect();
        from_entries.retain(|stop| !starts.contains(&start(stop)) && !ends.contains(&end(stop)));
        for stop in &mut from_entries {
            // The report knows the cluster only up to its last state.
            if stop.end == StopEnd::Open && stop.at.index > self.doctor.at.index {
                stop.end = StopEnd::Unknown;
            }
        }
        self.stops.append(&mut from_entries);
        self.stops.sort_by_cached_key(|stop| (stop.at.index, stop.job.clone()));
    }

    pub(super) fn basis(&self) -> ReportBasis {
        ReportBasis::of(&self.doctor)
    }

    /// Makes the report one about the job or the sender that `filter` names, and sets its limit.
    #[doc(hidden)]
    #[must_use]
    pub fn about(mut self, filter: &Filter, limit: Option<usize>) -> Self {
        self.limit = limit.unwrap_or(usize::MAX);
        self.expects_counts = filter.expects_counts();
        self.subject = match (filter.subject(), filter.only_sender()) {
            (Some(Subject::Job(job)), _) if filter.has_only_names() => ReportSubject::Job(job.clone()),
            (_, Some(sender)) => ReportSubject::Sender(sender.to_owned()),
            _ => ReportSubject::Cluster,
        };
        self.select_stops(filter);
        self
    }

    /// Keeps the stops that the reader asked about. A report on the whole cluster keeps those that did harm, and lists
    /// those that were not examined apart from them, because they may have done harm too.
    fn select_stops(&mut self, filter: &Filter) {
        let is_on_everything = self.subject == ReportSubject::Cluster && filter.is_empty();
        let asked: HashSet<Index> = self.acts.iter().filter(|act| act.is_asked).map(|act| act.at.index).collect();
        let first = self.start.unwrap_or_default().index;
        let causes = self.doctor.problems.iter().flat_map(Problem::all_causes);
        let indirect_causes = causes.filter(|cause| cause.is_proven() && cause.through.is_some());
        let harmful: HashSet<Index> = indirect_causes.map(|cause| cause.index).collect();
        let starts_of_problems: HashSet<Index> =
            self.doctor.problems.iter().map(|problem| problem.since.index).collect();
        for stop in std::mem::take(&mut self.stops) {
            let index = stop.at.index;
            let is_in_period = stop.until().is_none_or(|until| until.index >= first);
            let is_kept = if is_on_everything {
                harmful.contains(&index)
            } else if let ReportSubject::Job(job) = &self.subject {
                stop.job == *job && is_in_period
            } else {
                index >= first && asked.contains(&index)
            };
            if is_kept {
                self.stops.push(stop);
                continue;
            }
            self.omits_stops |= is_in_period && !matches!(self.subject, ReportSubject::Job(_));
            if is_on_everything && self.unexamined.contains(index) && !starts_of_problems.contains(&index) {
                self.unexamined.stops.push(stop);
            }
        }
    }

    /// True if the audit has checked nothing, although the question is also about counts.
    pub(super) fn lacks_counts(&self, audit: &AuditReport) -> bool {
        match audit.nothing_checked {
            Some(NothingChecked::NoEntries) => true,
            Some(NothingChecked::NoMatch) => self.expects_counts,
            None => false,
        }
    }

    pub fn diagnosis(&self) -> &DoctorReport {
        &self.doctor
    }

    /// Returns the entries at which problems began, and those of their causes and repairs, the most urgent first.
    pub fn entries(&self) -> impl Iterator<Item = Index> {
        let problems = self.doctor.problems.iter().filter(|problem| !problem.is_wrong_count());
        let marks = problems.flat_map(|problem| {
            let repair = problem.ending.as_ref().and_then(|ending| ending.repair());
            [problem.cause.as_ref().map(|cause| cause.at()), Some(problem.since), repair.map(|act| act.at)]
        });
        marks.flatten().filter(|mark| !mark.or_earlier).map(|mark| mark.index)
    }

    /// The words that follow "This report": `covers 2026-11-30 15:30:00 to 15:40:00 UTC, entries 1 to 90`.
    pub(super) fn coverage_words(&self) -> String {
        let Some(asked) = self.start else { return self.coverage_words_since(None) };
        let last = self.doctor.at.index;
        match self.unexamined.examined(asked, last) {
            ExaminedPeriod::Nothing => format!("has only the acts of entries {} to {last}", asked.index),
            ExaminedPeriod::Since { start, has_gaps: false } => self.coverage_words_since(Some(start)),
            ExaminedPeriod::Since { start, has_gaps: true } => {
                self.coverage_words_since(Some(start)) + ", apart from the time that was not examined"
            }
        }
    }

    /// Returns true if the report has a period, and has examined all of it. A backup has only one moment.
    pub(super) fn has_examined_period(&self) -> bool {
        self.unexamined.is_empty() && self.start.is_some_and(|start| start.index < self.doctor.at.index)
    }

    fn coverage_words_since(&self, start: Option<Mark>) -> String {
        let end = self.doctor.at;
        match (start.filter(|start| start.index < end.index), end.time) {
            (Some(Mark { index, time: Some(from), .. }), Some(to)) => {
                format!("covers {}, entries {index} to {}", times::span(from, to), end.index)
            }
            (Some(start), Some(to)) => {
                format!("covers entries {} to {}, up to {}", start.index, end.index, TimeStyle::Full.of(to))
            }
            (Some(start), None) => format!("covers entries {} to {}", start.index, end.index),
            (None, Some(time)) => format!("shows the cluster at {}, entry {}", TimeStyle::Full.of(time), end.index),
            (None, None) => format!("shows the cluster at entry {}", end.index),
        }
    }

    /// Returns the days of the period, as in `2026-11-23 to 2026-11-30`, or `None` if the log has no times.
    pub(super) fn days(&self) -> Option<String> {
        let ends = self.start.iter().chain([&self.doctor.at]);
        let mut days: Vec<_> = ends.filter_map(|end| Some(TimeStyle::Date.of(end.time?))).collect();
        days.dedup();
        (!days.is_empty()).then(|| days.join(" to "))
    }

    /// Returns true if the review comes first. A report on one job begins with what happened to that job.
    pub(super) fn begins_with_review(&self) -> bool {
        self.subject == ReportSubject::Cluster && self.review.as_ref().is_some_and(PeriodReview::covers_time)
    }

    pub(super) fn has_no_entries(&self) -> bool {
        self.doctor.at.index == Index(0) && self.doctor.problems.is_empty()
    }

    pub(super) fn open(&self) -> impl Iterator<Item = &Problem> {
        self.doctor.problems.iter().filter(|problem| problem.open)
    }

    /// Returns true if wrong counts are the only open problems. The audit's charts then come first on the page.
    pub(super) fn is_about_counts(&self) -> bool {
        self.open().next().is_some() && self.open().all(|problem| problem.is_wrong_count())
    }

    /// Returns the entry at which the timeline lists the cause at `index`. A step is listed where its operation begins.
    pub(super) fn line_of_cause(&self, index: Index) -> Index {
        self.operations_of_causes.get(&index).copied().unwrap_or(index)
    }

    /// Returns the act of this entry, even if it is a step of an operation.
    pub(super) fn act_of_entry(&self, index: Index) -> Option<&PersonAct> {
        self.acts.get(self.acts.partition_point(|act| act.at.index < index)).filter(|act| act.at.index == index)
    }

    /// Returns the single act or the operation that is listed at this entry.
    pub(super) fn listed_act_at(&self, index: Index) -> Option<&PersonAct> {
        let later = self.acts.get(self.acts.partition_point(|act| act.at.index < index)..)?;
        later.iter().take_while(|act| act.at.index == index).find(|act| !act.is_step())
    }
}

pub(super) fn mark(index: Index, time: Option<Timestamp>) -> Mark {
    Mark { index, time, ..Mark::default() }
}

/// Returns the start of a report. The first entry of a cluster has no time, so it gets that of the second.
#[doc(hidden)]
pub fn start_at<E>(index: Index, time_of: impl Fn(Index) -> Result<Option<Timestamp>, E>) -> Result<Mark, E> {
    match time_of(index)? {
        None if index == Index(1) => Ok(mark(index, time_of(index.next())?)),
        time => Ok(mark(index, time)),
    }
}
