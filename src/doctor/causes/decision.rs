//! Chooses the cause among the candidates, and derives its basis. Nothing else in raftscope sets a basis.
//!
//! A candidate is a suspect if something speaks for it and nothing clears it. The suspect with the strongest evidence
//! is chosen. Among equals the latest is chosen, because the job could still work until that act. It is only suspected,
//! unless the evidence links it to the symptom and nothing speaks against it. A suspect of the job itself usually
//! goes before one that a provider passes on.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::candidate::Candidate;
use super::cause::{CauseBasis, ProblemCause};
use super::evidence::{CauseEvidence, Weight};
use crate::doctor::cluster::acts::KnownAct;

/// Sorts the candidates with the chosen one first, and returns it as the cause.
pub fn decide(candidates: &mut [Candidate]) -> Option<ProblemCause> {
    candidates.sort_by_cached_key(|one| {
        Reverse((one.is_suspect(), !one.is_weakened(), one.support(), one.act.index, one.act.what.object.clone()))
    });
    let own = candidates.iter().position(|own| candidates.first().is_some_and(|best| goes_before_provider(own, best)));
    if let Some(leading) = own.and_then(|position| candidates.get_mut(..=position)) {
        leading.rotate_right(1);
    }
    let (chosen, others) = candidates.split_first()?;
    if !chosen.is_suspect() {
        return None;
    }
    let rivals: Vec<_> = others.iter().filter(|other| other.is_suspect() && !other.is_weakened()).collect();
    // A restart can expose the outage of a provider, so that outage still counts as a rival.
    let passed_over = others.iter().filter(|other| other.has(CauseEvidence::OwnEventNearer));
    let has_likely_rival = passed_over.chain(rivals.iter().copied()).any(|rival| rival.support() >= Weight::Likely);
    let mut cause = as_cause(chosen, basis(&chosen.evidence, has_likely_rival));
    if cause.is_proven() {
        // Each of two drains can take one allocation, and then both are causes.
        let second = rivals.into_iter().find(|rival| [chosen, rival].iter().all(|one| one.is_proven_eviction()));
        cause.alternative = second.map(|second| Arc::new(as_cause(second, CauseBasis::Proven)));
    } else {
        let second = rivals.into_iter().find(|rival| is_worth_naming(rival, chosen));
        cause.alternative = second.map(|second| Arc::new(as_cause(second, CauseBasis::default())));
    }
    Some(cause)
}

/// A job keeps a suspect of its own, even if a job that it needs is down. The exception is an act with which the job
/// went on working until its provider failed.
fn goes_before_provider(own: &Candidate, passed_on: &Candidate) -> bool {
    let is_later = own.support() == Weight::Plausible && own.act.index > passed_on.act.index;
    passed_on.through.is_some()
        && passed_on.support() < Weight::Proves
        && own.through.is_none()
        && own.is_suspect()
        && !own.is_weakened()
        && (is_later || own.support() >= passed_on.support().min(Weight::Likely))
}

fn basis(evidence: &BTreeSet<CauseEvidence>, has_likely_rival: bool) -> CauseBasis {
    let weights: BTreeSet<_> = evidence.iter().map(|evidence| evidence.weight()).collect();
    let is_linked = weights.contains(&Weight::Proves) || (weights.contains(&Weight::Corroborates) && !has_likely_rival);
    let is_disputed = weights.iter().any(|weight| *weight < Weight::Neutral);
    if is_linked && !is_disputed { CauseBasis::Proven } else { CauseBasis::Suspected }
}

/// An update is not named alone if a node or another act may be at fault, because people would revert it. Any further
/// suspect must be likely, and point to another person.
fn is_worth_naming(rival: &Candidate, chosen: &Candidate) -> bool {
    // A provider yields to a nearer act on the job itself. One that may work yields to the job's deploy in any case.
    if rival.through.is_some() && chosen.through.is_none() {
        let is_update = rival.has(CauseEvidence::ProviderUpdated) && chosen.version.is_none();
        return !chosen.act.at().is_after(rival.act.at()) && (rival.support() > Weight::Possible || is_update);
    }
    if chosen.version.is_some() && rival.version.is_none() {
        return true;
    }
    if rival.support() >= Weight::Plausible && chosen.through.is_some() != rival.through.is_some() {
        return true;
    }
    let is_comparable = rival.support() == chosen.support() || chosen.support() == Weight::Corroborates;
    is_comparable && rival.support() >= Weight::Likely && rival.act.accessor != chosen.act.accessor
}

fn as_cause(candidate: &Candidate, basis: CauseBasis) -> ProblemCause {
    let bare = ProblemCause::of_text(candidate.act.at(), candidate.words());
    let Candidate { act, version, through, links, .. } = candidate.clone();
    let KnownAct { by, accessor, what, operation, .. } = act;
    ProblemCause { by, accessor, basis, version, through, act: Some(what), links, operation, ..bare }
}

impl Candidate {
    fn support(&self) -> Weight {
        self.evidence.iter().map(|evidence| evidence.weight()).fold(Weight::Neutral, Weight::max)
    }

    fn is_weakened(&self) -> bool {
        self.evidence.iter().any(|evidence| evidence.weight() == Weight::Weakens)
    }

    fn is_proven_eviction(&self) -> bool {
        self.has(CauseEvidence::TookAllocation) && basis(&self.evidence, false) == CauseBasis::Proven
    }

    pub fn is_cleared(&self) -> bool {
        let are_nodes_at_fault = self.has(CauseEvidence::WorksOnOtherNodes) && self.has(CauseEvidence::NeighboursFail);
        are_nodes_at_fault || self.evidence.iter().any(|evidence| evidence.weight() == Weight::Clears)
    }

    pub fn is_suspect(&self) -> bool {
        self.support() > Weight::Neutral && !self.is_cleared()
    }

    /// Returns true if the act only brought to light a fault that was already there.
    pub fn has_exposed(&self) -> bool {
        self.has(CauseEvidence::StartedAgain)
            && !self.is_suspect()
            && !self.has(CauseEvidence::FailedBefore)
            && !self.has(CauseEvidence::WorkedSince)
    }
}

impl ProblemCause {
    /// Derives the basis of a cause that has no rivals: that of a wrong count, or of a whole incident.
    pub(crate) fn judged_by(self, evidence: CauseEvidence) -> Self {
        ProblemCause { basis: basis(&[evidence].into(), false), ..self }
    }
}

#[cfg(test)]
pub(crate) mod tests;
