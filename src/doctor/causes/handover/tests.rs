//! Tests whether a stored cause or that of a later replay is kept.

use super::*;
use crate::doctor::causes::decision::tests::candidate;
use crate::doctor::causes::evidence::CauseEvidence::{NamedInError, NotWorkedSince};
use crate::doctor::problems::samples::moment;

fn blaming(entry: u64, evidence: CauseEvidence) -> CauseExplanation {
    CauseExplanation::of(vec![candidate(entry, &[evidence])])
}

/// Returns the entry of the cause for a symptom that began at entry 100.
fn chosen(stored: &CauseExplanation, found: &CauseExplanation, is_same_symptom: bool) -> Option<u64> {
    let since = moment(100);
    let handover =
        CauseHandover { stored, found, since, is_same_symptom, names_outside_system: false, replayed_from: None };
    handover.choose().cause().map(|cause| cause.index.0)
}

#[test]
fn a_stored_cause_stays_for_as_long_as_its_symptom() {
    let stored = blaming(90, NotWorkedSince);
    let found = blaming(95, NamedInError);
    assert_eq!(chosen(&stored, &CauseExplanation::default(), true), Some(90));
    assert_eq!(chosen(&stored, &found, true), Some(90));
    assert_eq!(chosen(&stored, &found, false), Some(95));
}

#[test]
fn a_later_replay_adds_only_an_act_that_came_before_the_symptom() {
    let none = CauseExplanation::default();
    assert_eq!(chosen(&none, &blaming(95, NamedInError), true), Some(95));
    assert_eq!(chosen(&none, &blaming(105, NamedInError), true), None);
}

#[test]
fn the_guess_of_an_earlier_release_gives_way_to_an_answer() {
    let guess = blaming(90, NotWorkedSince).cause().map(|cause| ProblemCause { act: None, ..cause.clone() });
    let stored = CauseExplanation::stored(guess);
    assert_eq!(chosen(&stored, &CauseExplanation::default(), true), Some(90));
    assert_eq!(chosen(&stored, &blaming(95, NamedInError), true), Some(95));
    assert_eq!(chosen(&stored, &blaming(105, NamedInError), true), Some(90));
}
