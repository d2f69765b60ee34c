//! The first half of the page: the doctor's problems, and what people did around them.

use std::collections::HashSet;

use jiff::Timestamp;

use crate::acts::senders::Namesakes;
use crate::doctor::{DoctorReport, Mark, Problem, ProblemObject};
use crate::types::{Index, JobKey};
use crate::words::{Event, kind};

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
    pub by: String,
    /// With the sender.
    pub text: String,
    pub target: LaneKey,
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

    fn of_event(event: Event) -> Self {
        if !event.job.is_empty() && event.kind != "service" {
            LaneKey::Job(JobKey::new(event.namespace, event.job))
        } else if event.object.is_empty() && event.text.starts_with("scheduler configuration") {
            LaneKey::Scheduler
        } else {
            LaneKey::Other { namespace: event.namespace, id: event.object }
        }
    }
}

impl PostMortem {
    /// `unlisted` counts the open problems that were removed from `doctor`. `events` are the cluster's history, and
    /// `start` is the first entry of the log or of the range that was asked for.
    pub fn new(doctor: DoctorReport, unlisted: usize, events: Vec<Event>, start: Option<Mark>) -> Self {
        let namesakes = Namesakes::among(&events);
        let is_by_nomad = |event: &Event| event.accessor.is_empty() && matches!(&*event.by, "server" | "client");
        let act = |event: Event| {
            let by = namesakes.distinct(&event.by, &event.accessor);
            let text = format!("{}: {}", if by.is_empty() { "sender unknown" } else { &by }, event.sentence());
            PersonAct {
                at: mark(event.index, event.time.map(|at| at.time)),
                by,
                text,
                target: LaneKey::of_event(event),
            }
        };
        let events = events.into_iter().filter(|event| !is_by_nomad(event) && event.kind != kind::GAP);
        let mut acts: Vec<PersonAct> = events.filter(|event| event.index <= doctor.at.index).map(act).collect();
        // A snapshot can show a cause that the history lacks.
        let mut known: HashSet<Index> = acts.iter().map(|act| act.at.index).collect();
        for problem in &doctor.problems {
            if let Some(cause) = &problem.cause
                && let Some(by) = cause.by.clone()
                && known.insert(cause.index)
            {
                acts.push(PersonAct { at: cause.at(), by, text: cause.text.clone(), target: LaneKey::of(problem) });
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
