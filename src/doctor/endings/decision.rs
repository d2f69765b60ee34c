//! Chooses how a problem ended. Nothing else in raftscope calls an act the repair.
//!
//! The other files of this folder propose the acts that may have ended the problem, each with its evidence.
//! The act with the strongest evidence is chosen, and among equals the latest. An act after which the symptom went on
//! is not the repair. A recovery has no act only if the evidence shows every act of that time.

use std::sync::Arc;

use jiff::SignedDuration;

use crate::cluster::health::thresholds::{REPORT_DELAY, STEADY_RUN};
use crate::doctor::cluster::acts::{ActChange, ChangedObject, KnownAct};
use crate::doctor::problems::ending::{EndingAct, EndingKind, ProblemEnding};

/// What speaks for an act as the end of a problem. The strongest evidence sorts last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EndingEvidence {
    /// The act only made Nomad try again.
    Retried,
    /// The act changed something that bears on the symptom.
    BearsOnSymptom,
    /// The act changed the same object or field as the cause.
    ChangedCause,
    /// The act gave the job the room or the value for which it was waiting.
    MetNeed,
    /// The act's own entry ended the state that was the problem.
    SetState,
    /// The act stopped or removed the object, or lowered the count to what was working.
    WantsLess,
}

pub struct EndingCandidate {
    pub act: KnownAct,
    pub evidence: EndingEvidence,
    /// How long after the act the job still failed, or still found no room.
    pub symptom_outlasted_by: SignedDuration,
}

/// Everything that the decision depends on.
#[derive(Default)]
pub struct EndingSituation {
    pub candidates: Vec<EndingCandidate>,
    /// What had failed works now. A problem can also end without that, as when Nomad gives up a canary.
    pub has_recovered: bool,
    /// The problem ended when a client returned, and its tasks still ran.
    pub has_kept_running: bool,
    /// The job only lost allocations, and nothing kept Nomad from starting them again.
    pub was_only_interrupted: bool,
    /// The evidence shows every act from the start of the problem to its end.
    pub are_all_acts_known: bool,
}

impl EndingCandidate {
    pub fn new(act: KnownAct, evidence: EndingEvidence) -> Self {
        EndingCandidate { act, evidence, symptom_outlasted_by: SignedDuration::ZERO }
    }

    /// Returns the evidence that is left if the symptom outlasted the act, or `None` if the act did not help.
    fn remaining_evidence(&self) -> Option<EndingEvidence> {
        match self.evidence {
            EndingEvidence::Retried if self.symptom_outlasted_by.is_positive() => None,
            evidence if self.symptom_outlasted_by < STEADY_RUN => Some(evidence),
            EndingEvidence::BearsOnSymptom if self.symptom_outlasted_by >= REPORT_DELAY => None,
            // A provider can be slow to start, but a node helps at once or not at all.
            _ if self.symptom_outlasted_by >= REPORT_DELAY
                && matches!(self.act.what.object, ChangedObject::Node { .. }) =>
            {
                None
            }
            _ => Some(EndingEvidence::BearsOnSymptom),
        }
    }
}

/// Returns `None` if the evidence does not show how the problem ended.
pub fn decide(situation: EndingSituation) -> Option<ProblemEnding> {
    let EndingSituation { candidates, has_recovered, has_kept_running, was_only_interrupted, are_all_acts_known } =
        situation;
    let is_retry = |candidate: &&EndingCandidate| candidate.remaining_evidence() == Some(EndingEvidence::Retried);
    let retry = candidates.iter().filter(is_retry).map(|candidate| candidate.act.clone()).max_by_key(|act| act.index);
    let judged = candidates.into_iter().filter_map(|candidate| Some((candidate.remaining_evidence()?, candidate.act)));
    let (kind, act) = match judged.max_by_key(|(evidence, act)| (*evidence, act.index)) {
        Some((EndingEvidence::WantsLess, act)) => (EndingKind::GivenUp, Some(act)),
        _ if has_recovered && has_kept_running => (EndingKind::Reconnected, None),
        Some((evidence, act)) if evidence >= EndingEvidence::ChangedCause => {
            let is_untested =
                !has_recovered && matches!(act.what.change, ActChange::Updated { .. } | ActChange::Scaled { .. });
            (if is_untested { EndingKind::Superseded } else { EndingKind::Repaired }, Some(act))
        }
        _ if !has_recovered => return None,
        Some((_, act)) => (EndingKind::AfterAct, Some(act)),
        None if !are_all_acts_known => return None,
        None if was_only_interrupted => (EndingKind::ByItself, None),
        None => (EndingKind::NoAct, None),
    };
    let recovered = has_recovered && kind != EndingKind::GivenUp;
    // A retry is named too if it came after the repair, because the repair needed it.
    let retry = retry.filter(|retry| recovered && act.as_ref().is_some_and(|act| act.index < retry.index));
    Some(ProblemEnding { kind, recovered, act: act.map(worded), retry: retry.map(worded) })
}

fn worded(mut act: KnownAct) -> EndingAct {
    // The changes of a revert would only repeat those of the cause.
    if let ActChange::Reverted { changes, .. } = &mut Arc::make_mut(&mut act.what).change {
        changes.clear();
    }
    let text = act.what.words(act.label.as_deref().or(act.by.as_deref()));
    EndingAct { at: act.at(), by: act.by, accessor: act.accessor, text }
}

#[cfg(test)]
mod tests {
    use super::EndingEvidence::{BearsOnSymptom, ChangedCause, Retried, WantsLess};
    use super::*;
    use crate::doctor::cluster::acts::CauseAct;
    use crate::types::Index;

    /// Each act has its evidence and the seconds for which the symptom went on. The first is at entry 1.
    fn recovery(acts: &[(EndingEvidence, i64)]) -> EndingSituation {
        let what = Arc::new(CauseAct { object: ChangedObject::SchedulerConfig, change: ActChange::Changed });
        let act =
            KnownAct { index: Index(0), time: None, by: None, accessor: None, label: None, what, operation: None };
        let candidates = acts.iter().zip(1..).map(|(&(evidence, seconds), index)| EndingCandidate {
            act: KnownAct { index: Index(index), ..act.clone() },
            evidence,
            symptom_outlasted_by: SignedDuration::from_secs(seconds),
        });
        EndingSituation {
            candidates: candidates.collect(),
            has_recovered: true,
            has_kept_running: false,
            was_only_interrupted: false,
            are_all_acts_known: true,
        }
    }

    fn outcome(situation: EndingSituation) -> Option<(EndingKind, Option<u64>)> {
        decide(situation).map(|ending| (ending.kind, ending.act.map(|act| act.at.index.0)))
    }

    #[test]
    fn the_retry_that_a_repair_needed_is_named_too() {
        let ending = decide(recovery(&[(ChangedCause, 0), (Retried, 0)])).unwrap();
        assert_eq!([ending.act, ending.retry].map(|act| act.unwrap().at.index.0), [1, 2]);
    }

    #[test]
    fn a_linked_act_wins_over_a_later_one_without_a_link() {
        let acts = [(ChangedCause, 0), (BearsOnSymptom, 0), (Retried, 0)];
        assert_eq!(outcome(recovery(&acts)), Some((EndingKind::Repaired, Some(1))));
        assert_eq!(outcome(recovery(&acts[1..])), Some((EndingKind::AfterAct, Some(1))));
    }

    #[test]
    fn an_act_that_the_symptom_outlasted_is_not_the_repair() {
        assert_eq!(outcome(recovery(&[(ChangedCause, 40)])), Some((EndingKind::AfterAct, Some(1))));
        assert_eq!(outcome(recovery(&[(BearsOnSymptom, 90), (Retried, 1)])), Some((EndingKind::NoAct, None)));
    }

    #[test]
    fn only_complete_evidence_of_a_recovery_rules_out_an_act() {
        assert_eq!(outcome(EndingSituation { are_all_acts_known: false, ..recovery(&[]) }), None);
        assert_eq!(outcome(EndingSituation { has_recovered: false, ..recovery(&[(Retried, 0)]) }), None);
    }

    #[test]
    fn scaling_down_is_not_a_recovery() {
        let ending = decide(recovery(&[(ChangedCause, 0), (WantsLess, 0)])).unwrap();
        assert_eq!((ending.kind, ending.recovered), (EndingKind::GivenUp, false));
    }
}
