//! Tests which candidate is chosen as the cause, and when it counts as proven.

use super::*;
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::evidence::CauseEvidence::*;
use crate::doctor::cluster::acts::{ActChange, CauseAct, ChangedObject, KnownAct};
use crate::types::Index;

/// Returns an act at this entry, with a sender of its own.
pub fn candidate(index: u64, evidence: &[CauseEvidence]) -> Candidate {
    let what = Arc::new(CauseAct { object: ChangedObject::Cluster, change: ActChange::Changed });
    let by = Some(format!("token-{index}"));
    let act =
        KnownAct { index: Index(index), time: None, accessor: by.clone(), by, label: None, what, operation: None };
    evidence.iter().fold(act.into(), |candidate: Candidate, evidence| candidate.with(*evidence))
}

/// Decides among acts at the entries 1, 2 and so on, and checks that the order of the list does not matter.
fn outcome(acts: &[&[CauseEvidence]]) -> String {
    let mut candidates: Vec<_> = acts.iter().zip(1..).map(|(evidence, index)| candidate(index, evidence)).collect();
    let cause = decide(&mut candidates);
    candidates.reverse();
    assert_eq!(decide(&mut candidates), cause);
    let Some(cause) = cause else { return "none".to_owned() };
    let second = cause.alternative.map(|second| format!(" or {}", second.index)).unwrap_or_default();
    format!("{:?} {}{second}", cause.basis, cause.index)
}

#[test]
fn proof_needs_a_link_and_nothing_against_it() {
    let table: &[(&[CauseEvidence], &str)] = &[
        (&[], "none"),
        (&[StartedAgain], "none"),
        (&[NotWorkedSince], "Suspected 1"),
        (&[NotWorkedSince, ServiceDown, ReadByTask], "Suspected 1"),
        (&[NamedInError], "Proven 1"),
        (&[NamedInError, StartedAgain], "Proven 1"),
        (&[NamedInError, UnseenActs], "Suspected 1"),
        (&[NamedInError, WorksOnOtherNodes], "Suspected 1"),
        (&[NamedInError, Undone], "none"),
        (&[NotWorkedSince, OldVersionStarts], "Proven 1"),
        (&[OldVersionStarts, NeighboursFail], "Suspected 1"),
        (&[NotWorkedSince, WorksOnOtherNodes, NeighboursFail], "none"),
        (&[NotWorkedSince, FaultOfNode], "none"),
        (&[FailedSoonAfter, FailedBefore], "none"),
    ];
    for (evidence, expected) in table {
        assert_eq!(outcome(&[evidence]), *expected, "{evidence:?}");
    }
}

#[test]
fn the_strongest_evidence_wins_and_then_the_latest_act() {
    let table: &[([&[CauseEvidence]; 2], &str)] = &[
        ([&[NamedInError], &[NotWorkedSince]], "Proven 1"),
        ([&[TookPort], &[NamedInError]], "Proven 2"),
        ([&[ReadByTask], &[NotWorkedSince]], "Suspected 2 or 1"),
        ([&[ReadByTask], &[FailedSoonAfter]], "Suspected 1"),
        ([&[ServiceDown], &[NotWorkedSince]], "Suspected 1"),
        ([&[TemplateRestart], &[ReadByTask]], "Suspected 1 or 2"),
        ([&[TemplateRestart], &[FailedSoonAfter]], "Proven 1"),
        ([&[NewOnNode], &[NotWorkedSince, WorksOnOtherNodes]], "Suspected 1"),
        ([&[ReadByTask], &[NotWorkedSince, OldVersionFails]], "Suspected 1"),
    ];
    for (acts, expected) in table {
        assert_eq!(outcome(acts), *expected, "{acts:?}");
    }
}

#[test]
fn an_update_is_not_named_alone_if_its_node_has_changed() {
    let update = Candidate { version: Some(1), ..candidate(2, &[NotWorkedSince]) };
    let cause = decide(&mut [candidate(1, &[NewOnNode]), update]).unwrap();
    assert_eq!([cause.index, cause.alternative.unwrap().index], [Index(2), Index(1)]);
}

#[test]
fn only_an_innocent_act_that_came_before_the_failures_has_exposed_them() {
    let has_exposed = |evidence| candidate(1, &[StartedAgain, evidence]).has_exposed();
    assert_eq!([FaultOfNode, NotWorkedSince, FailedBefore].map(has_exposed), [true, false, false]);
}
