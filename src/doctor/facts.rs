//! The facts of a problem, and the sentences that are made from them. Ledgers store the facts.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::checks::{CheckId, Symptom};
use super::{Mark, Problem, ProblemCause, ProblemStage};
use crate::health::supply::Supply;
use crate::types::Index;
use crate::words::{Tense, counted};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ProblemFacts {
    /// `web`, `node birch`.
    pub(super) subject: String,
    /// The symptoms are those of a job's own allocations.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_outage: bool,
    /// In the order in which they first appeared.
    pub(super) stages: Vec<StageFacts>,
    /// The positions of the stages that the sentence describes, the most telling first.
    pub(super) described: Vec<usize>,
    /// How much of the job runs, or ran at its worst.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) supply: Option<Supply>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) others: Option<OtherTargets>,
    /// Garbage collection has removed the allocations that showed the symptom.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_collected: bool,
    /// The check under which an older release recorded the problem, if one did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) older_check: Option<CheckId>,
    /// The garbage collection that removed the job itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) job_collected: Option<Mark>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct StageFacts {
    pub symptom: Symptom,
    pub since: Mark,
    pub until: Option<Mark>,
    pub cause: Option<ProblemCause>,
}

/// The other runs of a parent, or the other instances of a service, that have or had the same symptom.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct OtherTargets {
    pub count: usize,
    pub are_runs: bool,
    /// The entry since which the subject has had the symptom, if other runs had it before.
    pub own_start: Option<Index>,
}

impl ProblemFacts {
    fn stage_words(&self, stage: &StageFacts) -> String {
        let tense = if stage.until.is_some() { Tense::Past } else { Tense::Present };
        let scope = stage.symptom.scope().filter(|_| !self.is_collected).map(|scope| scope.words(tense));
        stage.symptom.words(tense) + &scope.unwrap_or_default()
    }

    /// The rest of the sentence that begins with the subject.
    fn predicate(&self, is_open: bool) -> String {
        let described = Vec::from_iter(self.described.iter().filter_map(|position| self.stages.get(*position)));
        let symptoms = Vec::from_iter(described.iter().map(|stage| self.stage_words(stage))).join("; it ");
        let mut text = String::new();
        if let Some(start) = self.others.as_ref().and_then(|others| others.own_start) {
            text += &format!(" (since entry {start}, and other runs before it)");
        }
        text += &match is_open && described.iter().all(|stage| stage.until.is_some()) {
            true => format!(" runs again, but not yet steadily: it {symptoms}"),
            false => format!(" {symptoms}"),
        };
        match &self.supply {
            Some(supply) if is_open => text += &format!("; {}", supply.words(Tense::Present)),
            Some(supply) if supply.is_short() => text += &format!("; at worst {}", supply.words(Tense::Past)),
            Some(supply) => text += &format!("; {}", supply.words(Tense::Past)),
            None => {}
        }
        if let Some(OtherTargets { count: count @ 1.., are_runs, .. }) = self.others {
            text += &format!("; the same goes for {}", counted(count, if are_runs { "other run" } else { "other" }));
        }
        if self.job_collected.is_some() {
            text += "; garbage collection has removed the job";
        }
        text
    }
}

impl Problem {
    /// The facts of each stage. A wrong count has none, and neither has a problem that an older release stored.
    pub(super) fn stage_facts(&self) -> impl Iterator<Item = &StageFacts> {
        self.links.facts.iter().flat_map(|facts| &facts.stages)
    }

    /// Returns the facts of the problem. Those of an older release's problem are made from its sentence.
    pub(super) fn facts_or_older(&self) -> Option<Arc<ProblemFacts>> {
        self.links.facts.clone().or_else(|| ProblemFacts::of_sentence(self).map(Arc::new))
    }

    /// Returns the two parts of `text`, if the problem has facts.
    pub(crate) fn subject_and_predicate(&self) -> Option<(&str, String)> {
        self.links.facts.as_ref().map(|facts| (&*facts.subject, facts.predicate(self.open)))
    }

    /// Makes the problem's sentences from its facts. A problem that an older release stored keeps its text.
    pub(crate) fn worded(mut self) -> Self {
        if let Some(facts) = &self.links.facts {
            self.text = facts.subject.clone() + &facts.predicate(self.open);
            self.stages = Vec::from_iter(facts.stages.iter().map(|stage| ProblemStage {
                check: stage.symptom.check().name().to_owned(),
                since: stage.since,
                until: stage.until,
                text: format!("{} {}", facts.subject, facts.stage_words(stage)),
                cause: stage.cause.clone(),
            }));
        }
        self
    }
}
