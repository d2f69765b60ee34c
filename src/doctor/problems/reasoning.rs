//! The acts that were considered as the cause of a problem, as outputs have them: each act, and why it was chosen or
//! cleared.

use serde::Serialize;

use super::problem::Problem;
use crate::cluster::health::Mark;
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::causes::evidence::Weight;
use crate::doctor::cluster::acts::KnownAct;

/// An act that made a job start again, and so brought to light a fault for which it is not to blame.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Exposure {
    #[serde(flatten)]
    pub at: Mark,
    /// The act without its sender, such as `a drain of node birch`.
    pub text: String,
}

impl Exposure {
    pub fn of(act: &KnownAct) -> Self {
        Exposure { at: act.at(), text: act.what.noun() }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct JudgedCandidate {
    #[serde(flatten)]
    pub at: Mark,
    pub text: String,
    outcome: CandidateOutcome,
    /// The clauses that speak for the act as the cause.
    pub evidence_for: Vec<&'static str>,
    pub evidence_against: Vec<&'static str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
enum CandidateOutcome {
    Proven,
    Suspected,
    /// The act is a suspect, but another ranks higher.
    Outranked,
    Cleared,
}

impl JudgedCandidate {
    fn of(candidate: &Candidate, cause: Option<&ProblemCause>) -> Self {
        let outcome = match cause {
            Some(cause) if cause.is_proven() => CandidateOutcome::Proven,
            Some(_) => CandidateOutcome::Suspected,
            None if candidate.is_suspect() => CandidateOutcome::Outranked,
            None => CandidateOutcome::Cleared,
        };
        let mut evidence_for = Vec::new();
        let mut evidence_against = Vec::new();
        for evidence in candidate.evidence.iter().filter(|evidence| evidence.weight() != Weight::Neutral) {
            let side = if evidence.weight() < Weight::Neutral { &mut evidence_against } else { &mut evidence_for };
            side.push(evidence.words());
        }
        if evidence_against.is_empty() {
            evidence_against.extend(match outcome {
                CandidateOutcome::Proven => None,
                CandidateOutcome::Suspected => Some("the evidence does not rule out other causes"),
                CandidateOutcome::Outranked => {
                    Some("another act has stronger evidence, or has the same and came later")
                }
                CandidateOutcome::Cleared => Some("it only made the job start a new allocation"),
            });
        }
        JudgedCandidate { at: candidate.act.at(), text: candidate.words(), outcome, evidence_for, evidence_against }
    }

    pub fn label(&self) -> &'static str {
        match self.outcome {
            CandidateOutcome::Proven => "Proven",
            CandidateOutcome::Suspected => "Suspect",
            CandidateOutcome::Outranked => "Less likely",
            CandidateOutcome::Cleared => "Cleared",
        }
    }
}

impl Problem {
    /// Lists the candidates in each of the problem's stages, and shows the comparison with the nodes.
    #[doc(hidden)]
    pub fn add_reasoning(&mut self) {
        self.node_tables.clone_from(&self.record.links.node_tables);
        let Some(facts) = &self.record.links.facts else { return };
        for (stage, facts) in self.stages.iter_mut().zip(&facts.stages) {
            stage.candidates.clear();
            // Only the first candidate can be the cause.
            for (position, candidate) in facts.explanation.candidates().iter().enumerate() {
                let cause = if position == 0 { facts.cause() } else { None };
                stage.candidates.push(JudgedCandidate::of(candidate, cause));
            }
        }
    }
}
