//! The first half of the page: the doctor's problems, and what people did around them.

use std::collections::HashSet;
use std::sync::Arc;

use jiff::Timestamp;

use super::acts::PersonActs;
use crate::acts::object::ObjectKind;
use crate::acts::{Act, Target, TargetKind};
use crate::doctor::{DoctorReport, Mark, Problem, ProblemObject};
use crate::types::{Index, JobKey};
use crate::words::Event;

#[derive(Debug)]
pub struct PostMortem {
    pub(super) doctor: DoctorReport,
    /// Open problems that a filter or a limit left out.
    pub(super) unlisted: usize,
    /// In order of index.
    pub(super) acts: Vec<PersonAct>,
    /// The timeline begins no earlier.
    pub(super) start: Option<Mark>,
}

/// What a person or a tool did.
#[derive(Debug)]
pub(super) struct PersonAct {
    pub at: Mark,
    /// Empty if the entry does not say.
    pub by: Arc<str>,
    /// With the sender.
    pub text: Box<str>,
    pub target: Arc<LaneKey>,
}

/// The object that a problem and an act can have in common.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum LaneKey {
    Job(JobKey),
    Scheduler,
    Other { namespace: String, id: String },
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
        PostMortem::of_acts(doctor, unlisted, &Vec::from_iter(events.into_iter().map(Act::of_event)), start)
    }

    #[doc(hidden)]
    pub fn of_acts(doctor: DoctorReport, unlisted: usize, history: &[Act], start: Option<Mark>) -> Self {
        let mut acts = PersonActs::default();
        history.iter().for_each(|act| acts.add(act));
        PostMortem::of_person_acts(doctor, unlisted, acts, start)
    }

    #[doc(hidden)]
    pub fn of_person_acts(doctor: DoctorReport, unlisted: usize, acts: PersonActs, start: Option<Mark>) -> Self {
        let mut acts = acts.finish(doctor.at.index);
        // A snapshot can show a cause that the history lacks.
        let mut known: HashSet<Index> = acts.iter().map(|act| act.at.index).collect();
        for problem in &doctor.problems {
            if let Some(cause) = &problem.cause
                && let Some(by) = cause.by.clone()
                && known.insert(cause.index)
            {
                acts.push(PersonAct {
                    at: cause.at(),
                    by: by.into(),
                    text: cause.text.as_str().into(),
                    target: Arc::new(LaneKey::of(problem)),
                });
            }
        }
        acts.sort_by_key(|act| act.at.index);
        PostMortem { doctor, unlisted, acts, start }
    }

    pub fn diagnosis(&self) -> &DoctorReport {
        &self.doctor
    }

    /// The entries at which problems began, and their causes; the most urgent first.
    pub fn entries(&self) -> impl Iterator<Item = Index> {
        let problems = self.doctor.problems.iter().filter(|problem| problem.check != Problem::WRONG_COUNT);
        let marks = problems.flat_map(|problem| [problem.cause.as_ref().map(|cause| cause.at()), Some(problem.since)]);
        marks.flatten().filter(|mark| !mark.or_earlier).map(|mark| mark.index)
    }

    pub(super) fn open(&self) -> impl Iterator<Item = &Problem> {
        self.doctor.problems.iter().filter(|problem| problem.open)
    }

    /// Wrong counts are the only open problems. The audit's charts say more about those, so they lead the page.
    pub(super) fn is_about_counts(&self) -> bool {
        self.open().next().is_some() && self.open().all(|problem| problem.check == Problem::WRONG_COUNT)
    }

    pub(super) fn act_at(&self, index: Index) -> Option<&PersonAct> {
        self.acts.get(self.acts.partition_point(|act| act.at.index < index)).filter(|act| act.at.index == index)
    }
}

pub(super) fn mark(index: Index, time: Option<Timestamp>) -> Mark {
    Mark { index, time, ..Mark::default() }
}
