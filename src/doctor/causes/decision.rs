//! Chooses the cause among the candidates, and derives its *basis*: proven or only suspected. Nothing else in raftscope
//! sets a basis.
//!
//! A *candidate* is an act with the evidence for and against it, and `evidence.rs` gives each kind of evidence a
//! weight.
//!
//! 1. A candidate is a *suspect* if something speaks for it and nothing clears it.
//! 2. The suspect with the strongest evidence is chosen. Among equals the latest is chosen, because the job could still
//!    work until that act.
//! 3. An act on the job itself usually goes before an act on a *provider*, which is a job whose service it reads.
//! 4. The chosen act is proven only if the evidence links it to the symptom, and nothing speaks against it.
//! 5. One other suspect, a *rival*, can be named as the alternative.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::candidate::Candidate;
use super::cause::{CauseBasis, ProblemCause};
use super::evidence::{CauseEvidence, Weight};
use crate::doctor::cluster::acts::KnownAct;

/// Sorts the candidates with the chosen one first, and returns it as the cause.
pub fn decide(candidates: &mut [Candidate]) -> Option<ProblemCause> {
    candidates.sort_by_cached_key(|candidate| {
        let strength = (candidate.is_suspect(), !candidate.is_weakened(), candidate.support());
        Reverse((strength, candidate.act.index, candidate.act.what.object.clone()))
    });
    let best = candidates.first()?;
    if let Some(position) = candidates.iter().position(|candidate| goes_before_provider(candidate, best)) {
        // This moves that candidate to the front, and keeps the order of the others.
        candidates[..=position].rotate_right(1);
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
        let second = rivals.into_iter().find(|rival| chosen.is_proven_eviction() && rival.is_proven_eviction());
        cause.alternative = second.map(|second| Arc::new(as_cause(second, CauseBasis::Proven)));
    } else {
        let second = rivals.into_iter().find(|rival| is_worth_naming(rival, chosen));
        cause.alternative = second.map(|second| Arc::new(as_cause(second, CauseBasis::default())));
    }
    Some(cause)
}

/// Returns true if an act on the job itself goes before the `best` candidate, which is an act on a provider.
///
/// A job keeps a suspect of its own, even if a job that it needs is down. The exception is an act with which the job
/// went on working until its provider failed.
fn goes_before_provider(direct: &Candidate, best: &Candidate) -> bool {
    let is_later = direct.support() == Weight::Plausible && direct.act.index > best.act.index;
    best.through.is_some()
        && best.support() < Weight::Proves
        && direct.through.is_none()
        && direct.is_suspect()
        && !direct.is_weakened()
        && (is_later || direct.support() >= best.support().min(Weight::Likely))
}

fn basis(evidence: &BTreeSet<CauseEvidence>, has_likely_rival: bool) -> CauseBasis {
    let weights: BTreeSet<_> = evidence.iter().map(|evidence| evidence.weight()).collect();
    let is_linked = weights.contains(&Weight::Proves) || (weights.contains(&Weight::Corroborates) && !has_likely_rival);
    let is_disputed = weights.iter().any(|weight| *weight < Weight::Neutral);
    if is_linked && !is_disputed { CauseBasis::Proven } else { CauseBasis::Suspected }
}

/// Returns true if a rival should be named beside a chosen act that is only suspected.
fn is_worth_naming(rival: &Candidate, chosen: &Candidate) -> bool {
    // An act on a provider is named only if the act on the job itself did not come after it. The mere update of a
    // provider is not named beside an update of the job.
    if rival.through.is_some() && chosen.through.is_none() {
        let is_provider_update = rival.has(CauseEvidence::ProviderUpdated) && chosen.version.is_none();
        return !chosen.act.at().is_after(rival.act.at()) && (rival.support() > Weight::Possible || is_provider_update);
    }
    // An update is not named alone if a node or another act may be at fault, because people would revert it.
    if chosen.version.is_some() && rival.version.is_none() {
        return true;
    }
    // A plausible act on the job itself is named beside an act on a provider.
    if rival.support() >= Weight::Plausible && chosen.through.is_some() != rival.through.is_some() {
        return true;
    }
    // Any other rival must be likely, about as strong as the chosen act, and the act of another person.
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
    /// Returns the weight of the strongest evidence for the candidate, or `Neutral` if nothing speaks for it.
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
