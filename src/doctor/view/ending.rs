//! What every output says of how a problem or an incident ended.

use jiff::Timestamp;

use crate::cluster::words::{capitalized, time_span};
use crate::doctor::incidents::Incident;
use crate::doctor::problems::ending::{EndingAct, EndingKind, ProblemEnding};
use crate::doctor::problems::problem::Problem;
use crate::doctor::types::terms::ProblemObject;

/// The end of one problem, which can also stand for the end of its incident.
#[derive(Clone, Copy, Debug)]
pub struct EndingView<'p> {
    problem: &'p Problem,
    pub(crate) ending: &'p ProblemEnding,
    /// The other objects of the incident ended later or in other ways, so the sentence must name this one.
    names_object: bool,
}

impl<'p> EndingView<'p> {
    pub(crate) fn of(problem: &'p Problem) -> Option<Self> {
        Some(EndingView { problem, ending: problem.ending.as_deref()?, names_object: false })
    }

    /// An incident ends as its last outage did, or else as its last problem did. Jobs count before other objects.
    pub(super) fn of_incident(incident: &Incident<'p>) -> Option<Self> {
        if incident.problems.iter().any(|problem| problem.open) {
            return None;
        }
        let weight = |problem: &Problem| (problem.record.is_outage(), problem.object_kind == ProblemObject::Job);
        let last = *incident
            .problems
            .iter()
            .max_by_key(|problem| (weight(problem), problem.until.map(|until| until.index)))?;
        let view = EndingView::of(last)?;
        let others = || incident.problems.iter().filter(|other| other.record.object_key() != last.record.object_key());
        let peers: Vec<_> = others().filter(|other| weight(other) == weight(last)).collect();
        let names_object = if peers.is_empty() {
            others().any(|other| ends_after(other, last))
        } else {
            peers.iter().any(|other| !view.holds_for(other))
        };
        Some(EndingView { names_object, ..view })
    }

    /// Returns true if the other problem ended in the same way, and through the same acts.
    fn holds_for(self, other: &Problem) -> bool {
        let entries = |ending: &ProblemEnding| {
            [ending.act.as_ref().map(|act| act.at.index), ending.retry.as_ref().map(|act| act.at.index)]
        };
        let Some(ending) = &other.ending else { return false };
        ending.kind == self.ending.kind && entries(ending) == entries(self.ending)
    }

    /// Returns true if the end of the other problem needs no sentence beside this one.
    pub(super) fn speaks_for(self, other: &Problem) -> bool {
        // The loss of one node can end in the usual way for dozens of jobs.
        let is_usual = self.ending.kind == EndingKind::ByItself;
        self.holds_for(other)
            && (!self.names_object || is_usual || other.record.object_key() == self.problem.record.object_key())
    }

    /// Returns the statement with the moment of its act, and without a full stop. Times of `today` need no date.
    pub fn sentence(self, today: Option<Timestamp>) -> String {
        self.as_sentence(self.clause(today))
    }

    /// Returns the statement with the moment of its act, to follow a label. Times of `today` need no date.
    pub fn clause(self, today: Option<Timestamp>) -> String {
        self.words(|act| format!("{} ({})", act.text, act.at.words(today)))
    }

    /// Returns the statement without the moment of its act, and without a full stop.
    pub(crate) fn short_sentence(self) -> String {
        self.as_sentence(self.words(|act| act.text.clone()))
    }

    /// Capitalizes a clause, unless it begins with the name of the object.
    fn as_sentence(self, clause: String) -> String {
        if self.names_object && self.ending.recovered { clause } else { capitalized(&clause) }
    }

    fn words(self, describe: impl Fn(&EndingAct) -> String) -> String {
        let ProblemEnding { kind, recovered, act, retry } = self.ending;
        let mut act = act.as_ref().map(|act| format!("{} {}", self.delay(act), describe(act))).unwrap_or_default();
        if let Some(retry) = retry {
            act += &format!(", and {} {}", self.delay(retry), describe(retry));
        }
        let verb = if *recovered { "recovered" } else { "ended" };
        let predicate = match kind {
            EndingKind::Repaired | EndingKind::Superseded => format!("{verb} {act}"),
            EndingKind::AfterAct => format!("{verb} {act}; the log does not show whether that fixed the failure"),
            EndingKind::GivenUp => format!("ended without a recovery {act}"),
            EndingKind::ByItself => "recovered once Nomad had started its tasks again".to_owned(),
            EndingKind::Reconnected => {
                "was back in contact, and its tasks had kept running; whether users could reach them is unknown"
                    .to_owned()
            }
            EndingKind::NoAct => "recovered for an unknown reason".to_owned(),
        };
        match (self.names_object, recovered) {
            (false, _) if *kind == EndingKind::Reconnected => format!("it {predicate}"),
            (false, _) => predicate,
            (true, true) => format!("{} {predicate}", self.problem.object_name()),
            (true, false) => format!("the problem of {} {predicate}", self.problem.object_name()),
        }
    }

    /// Returns the words that relate the end to an act: `when`, or `2 s after`.
    fn delay(self, act: &EndingAct) -> String {
        let Some(until) = self.problem.until.filter(|until| until.index > act.at.index) else {
            return "when".to_owned();
        };
        until.since(act.at).map_or_else(|| "after".to_owned(), |nanos| format!("{} after", time_span(nanos)))
    }
}

fn ends_after(problem: &Problem, other: &Problem) -> bool {
    matches!((problem.until, other.until), (Some(end), Some(other_end)) if end.is_after(other_end))
}
