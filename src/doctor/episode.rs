//! One open problem: what it is like now, and what it was like at its worst.

use std::collections::BTreeSet;

use super::results::Description;
use super::supply::Supply;
use super::targets::CheckTarget;
use super::{LowestCapacity, Mark, Problem, ProblemCause, ProblemSeverity};
use crate::types::Index;
use crate::words::{Tense, counted};

#[derive(Clone)]
pub(super) struct Episode {
    pub id: String,
    pub since: Mark,
    pub cause: Option<ProblemCause>,
    pub latest: Description,
    worst: Description,
    /// How much of the job runs now, and ran at its worst.
    supply: Option<Supply>,
    least: Option<Supply>,
    pub lowest: Option<LowestCapacity>,
    was_outage: bool,
    /// The children of a job share an episode, and so do the instances of a service.
    pub targets: BTreeSet<CheckTarget>,
    /// The one that `latest` describes; `None` if that has recovered.
    pub example: Option<CheckTarget>,
    first_subject: String,
    /// The garbage collection that removed its symptom.
    pub collected: Option<Index>,
    /// The entry since which its own symptom has been gone, although the job still lacks allocations.
    pub outlasted: Option<Index>,
}

impl Episode {
    pub fn new(target: &CheckTarget, description: Description) -> Self {
        Episode {
            id: description.problem.own_id(),
            since: description.problem.since,
            cause: description.problem.cause.clone(),
            was_outage: description.problem.outage,
            first_subject: description.subject.clone(),
            worst: description.clone(),
            latest: description,
            supply: None,
            least: None,
            lowest: None,
            targets: BTreeSet::from([target.clone()]),
            example: Some(target.clone()),
            collected: None,
            outlasted: None,
        }
    }

    pub fn was_error(&self) -> bool {
        self.worst.problem.severity == ProblemSeverity::Error
    }

    pub fn update(&mut self, mut description: Description) {
        self.was_outage |= description.problem.outage;
        let rank = |one: &Description| (one.problem.is_open_error(), one.extent);
        if self.outlasted.is_some() {
            // It is still the same problem, and no less severe while the job waits.
            description.problem.check.clone_from(&self.latest.problem.check);
            description.problem.severity = description.problem.severity.min(self.latest.problem.severity);
            description.problem.links.error.clone_from(&self.worst.problem.links.error);
            self.worst.problem.severity = self.worst.problem.severity.min(description.problem.severity);
        } else if rank(&description) > rank(&self.worst) {
            self.worst = description.clone();
        }
        self.latest = description;
    }

    pub fn count(&mut self, supply: Option<Supply>) {
        if let Some(supply) =
            supply.as_ref().filter(|now| self.least.as_ref().is_none_or(|least| now.is_worse_than(least)))
        {
            self.least = Some(supply.clone());
        }
        self.supply = supply;
    }

    /// The problem with this description of one of its targets.
    pub fn open_problem(&self, description: &Description) -> Problem {
        let (mut text, since) = (description.subject.clone(), description.problem.since);
        let is_run = !description.problem.evidence.jobs.is_empty();
        if is_run && description.subject != self.first_subject && since.index > self.since.index {
            text += &format!(" (since entry {}, and other runs before it)", since.index);
        }
        text += &format!(" {}", description.present);
        if self.collected.is_none() {
            text += &description.scope;
        }
        if let Some(supply) = self.supply.as_ref().filter(|supply| supply.is_short() || description.wants_counts) {
            text += &format!("; {}", supply.words(Tense::Present));
        }
        if let others @ 1.. = self.targets.len().saturating_sub(1) {
            text += &format!("; the same goes for {}", counted(others, if is_run { "other run" } else { "other" }));
        }
        self.problem(description, text)
    }

    pub fn ended_problem(&self, until: Mark) -> Problem {
        let mut text = format!("{} {}", self.worst.subject, self.worst.past);
        if let Some(least) = self.least.as_ref().filter(|least| least.is_short() || self.worst.wants_counts) {
            text += &format!("; {}{}", if least.is_short() { "at worst " } else { "" }, least.words(Tense::Past));
        }
        let mut problem =
            Problem { open: false, until: Some(until), outage: self.was_outage, ..self.problem(&self.worst, text) };
        problem.links.is_in_past_tense = true;
        problem.links.lowest = self.lowest.map(|lowest| lowest.ended(until));
        problem
    }

    fn problem(&self, description: &Description, text: String) -> Problem {
        let (id, cause) = (self.id.clone(), self.cause.clone());
        let mut problem = Problem { id, since: self.since, cause, text, ..description.problem.clone() };
        problem.links.lowest = self.lowest;
        problem
    }
}
