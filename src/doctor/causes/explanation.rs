//! The candidates of one symptom, and the cause that was chosen among them. Ledgers store it.
//!
//! A *candidate* is an act that may explain the symptom, with the evidence for and against it. The candidates are kept
//! so that the choice can be made again when more evidence arrives.

use std::borrow::Cow;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::candidate::Candidate;
use super::cause::ProblemCause;
use super::decision::decide;
use super::evidence::CauseEvidence;
use super::room::FreeRoom;
use super::{finders, hindsight};
use crate::cluster::acts::operations::Operation;
use crate::cluster::coverage::{TableSet, Traced};
use crate::cluster::health::Mark;
use crate::doctor::cluster::acts::KnownAct;
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::types::cause_query::{CauseQuery, JobCauseQuery};
use crate::types::Index;

const MAX_CANDIDATES: usize = 6;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CauseExplanation {
    cause: Option<ProblemCause>,
    /// The best candidate is first. 0.4.0 and earlier stored only the cause.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(in crate::doctor) candidates: Vec<Candidate>,
    /// How full the nodes were, if the symptom is a lack of room.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub room: Option<FreeRoom>,
    /// The tables that the search needed, and that the evidence does not have whole. No ledger is made of such
    /// evidence.
    #[serde(skip)]
    pub(crate) gaps: TableSet,
}

impl CauseExplanation {
    pub fn of(mut candidates: Vec<Candidate>) -> Self {
        let cause = decide(&mut candidates);
        candidates.truncate(MAX_CANDIDATES);
        CauseExplanation { cause, candidates, ..CauseExplanation::default() }
    }

    /// Wraps a cause that an earlier release stored without candidates.
    pub fn stored(cause: Option<ProblemCause>) -> Self {
        CauseExplanation { cause, ..CauseExplanation::default() }
    }

    /// Looks for the cause of a symptom that began at `since`.
    pub fn find<'e>(cause_query: CauseQuery<'e>, since: Mark, cluster: &'e ClusterView<'e>) -> Self {
        let room = match cause_query {
            CauseQuery::Job(job, JobCauseQuery::Placement) => FreeRoom::of(job),
            _ => None,
        };
        CauseExplanation {
            room,
            ..CauseExplanation::search(cluster, || finders::candidates(cause_query, since, cluster))
        }
    }

    /// Decides among the candidates that `propose` returns. None is proven if an unknown row could add a rival.
    fn search(cluster: &ClusterView<'_>, propose: impl FnOnce() -> Vec<Candidate>) -> Self {
        let Traced { value: mut candidates, gaps } = cluster.state.trace(propose);
        if !gaps.is_empty() {
            for candidate in &mut candidates {
                candidate.add(CauseEvidence::UnseenRows);
            }
        }
        CauseExplanation { gaps, ..CauseExplanation::of(candidates) }
    }

    /// Adds what the job has shown since the search: how its other allocations fare, whether undoing the cause has
    /// helped, and how full the nodes are now. It returns `None` if that changes nothing.
    pub fn with_hindsight(&self, cause_query: &CauseQuery<'_>) -> Option<Self> {
        match cause_query {
            CauseQuery::Job(job, JobCauseQuery::TaskFailure(failing)) if self.cause.is_some() => {
                self.revised(|candidates| hindsight::of_failure(job, *failing, candidates))
            }
            CauseQuery::Job(job, JobCauseQuery::Placement)
                if self.cause().is_some_and(|cause| hindsight::is_undone(job, cause)) =>
            {
                let undone = self.candidates().first()?.clone().with(CauseEvidence::Undone);
                let revised = CauseExplanation::search(job.cluster, || {
                    let mut candidates = finders::placement::as_of_now(job);
                    candidates.retain(|other| !other.act.is_same(&undone.act));
                    candidates.push(undone);
                    candidates
                });
                Some(CauseExplanation { room: FreeRoom::of(job), ..revised })
            }
            CauseQuery::Job(job, JobCauseQuery::Placement) if self.room.as_ref()?.is_outdated(job) => {
                Some(CauseExplanation { room: FreeRoom::of(job), ..self.clone() })
            }
            _ => None,
        }
    }

    pub fn cause(&self) -> Option<&ProblemCause> {
        self.cause.as_ref()
    }

    /// Returns true if release 0.4.0 or an earlier one stored the cause, which therefore has no candidates.
    pub fn is_from_earlier_release(&self) -> bool {
        self.cause.is_some() && self.candidates.is_empty()
    }

    /// Returns the candidates. Those of an earlier release are its cause and its second suspect.
    pub fn candidates(&self) -> Cow<'_, [Candidate]> {
        let Some(cause) = &self.cause else { return Cow::Borrowed(&self.candidates) };
        if !self.candidates.is_empty() {
            return Cow::Borrowed(&self.candidates);
        }
        let evidence = if cause.is_proven() { CauseEvidence::StoredAsProven } else { CauseEvidence::StoredAsSuspect };
        let second =
            cause.alternative.as_ref().and_then(|second| Candidate::of_cause(second, CauseEvidence::CameBefore));
        Candidate::of_cause(cause, evidence).into_iter().chain(second).collect()
    }

    /// Returns the act that brought the fault to light without being to blame for it.
    pub fn exposure(&self) -> Option<&KnownAct> {
        self.candidates.iter().find(|candidate| candidate.has_exposed()).map(|candidate| &candidate.act)
    }

    /// Changes the candidates, and decides again. It returns `None` if they are still the same.
    pub fn revised(&self, change: impl FnOnce(&mut Vec<Candidate>)) -> Option<Self> {
        let before = self.candidates();
        let mut candidates = before.to_vec();
        change(&mut candidates);
        if candidates == *before {
            return None;
        }
        Some(CauseExplanation { room: self.room.clone(), gaps: self.gaps, ..CauseExplanation::of(candidates) })
    }

    /// Adds the acts that a later search has found for a symptom that began at `since`. For the acts that both searches
    /// have, the first one counts, because garbage collection and newer task events remove evidence.
    pub fn with_later(&self, later: &CauseExplanation, since: Mark) -> Self {
        let merged = self.revised(|candidates| {
            for new in &later.candidates {
                if !candidates.iter().any(|earlier| earlier.act.is_same(&new.act)) {
                    let is_too_late = new.act.at().is_after(since) && !new.has(CauseEvidence::BrokeDriver);
                    candidates.push(new.clone().with_if(is_too_late, CauseEvidence::FailedBefore));
                }
            }
        });
        CauseExplanation {
            room: self.room.clone().or_else(|| later.room.clone()),
            ..merged.unwrap_or_else(|| self.clone())
        }
    }

    /// Gives the acts that are part of an operation the latest record of it. It returns `None` if that changes nothing.
    pub fn with_operation(&self, operation: &Arc<Operation>, is_member: impl Fn(Index) -> bool) -> Option<Self> {
        if !self.candidates().iter().any(|candidate| is_member(candidate.act.index)) {
            return None;
        }
        self.revised(|candidates| {
            for member in candidates.iter_mut().filter(|candidate| is_member(candidate.act.index)) {
                member.act.operation = Some(operation.clone());
            }
        })
    }
}
