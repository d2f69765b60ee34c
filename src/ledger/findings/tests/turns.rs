//! Tests when a count that is wrong on both sides of a gap belongs to two faults.

use super::*;
use crate::audit::finding::UNKNOWN_RESULT;

const ONE_FAULT: &[&str] = &["5.."];
const TWO_FAULTS: &[&str] = &["5..~29", "~30.."];

fn periods(states: States, faults: &[FaultRow], findings: &[FindingRow]) -> Vec<String> {
    fault_periods(&merge(&rows(faults, findings), &[], &authority(states)).faults)
}

#[test]
fn another_sign_or_another_counter_after_a_gap_begins_a_new_fault() {
    let faults = [fault(entry(5)).stored_as(1), fault(state(30))];
    let pending = || drift("Pending", state(30), -1);
    for (mut findings, expected) in [
        (vec![drift("Running", state(30), -4)], ONE_FAULT),
        (vec![drift("Running", state(30), 1)], TWO_FAULTS),
        (vec![drift("Dead", state(30), -1)], ONE_FAULT),
        (vec![pending()], TWO_FAULTS),
        (vec![pending(), drift("Running", state(33), -1)], ONE_FAULT),
        (vec![pending(), drift("Running", entry(33), -1)], TWO_FAULTS),
    ] {
        findings.push(drift("Running", entry(5), -1).stored_as(1));
        assert_eq!(periods(RUN_AFTER_GAP, &faults, &findings), expected, "{:?}", findings[0].finding);
    }
}

#[test]
fn the_sign_can_change_within_one_fault_where_no_gap_lies() {
    let faults = [fault(entry(5)).stored_as(1), fault(state(11))];
    let findings = [drift("Running", entry(5), -1).stored_as(1), drift("Running", state(11), 1)];
    assert_eq!(periods(&[(Ledger, 0, 10), (Run, 11, 40)], &faults, &findings), ONE_FAULT);
}

#[test]
fn only_the_last_sighting_before_a_gap_is_compared() {
    let faults = [fault(entry(5)).stored_as(1), fault(state(30))];
    let findings = [drift("Running", entry(5), -1).stored_as(1), drift("Running", state(30), 1)];
    assert_eq!(periods(&[(Ledger, 0, 10), (Run, 30, 32), (Run, 38, 40)], &faults, &findings), TWO_FAULTS);
}

#[test]
fn opposite_errors_around_a_reconcile_stay_apart_when_a_later_state_arrives() {
    let reconcile = EntryRef { entry: UNKNOWN_RESULT.into(), ..entry(15) };
    let faults =
        [fault(entry(5)).until(reconcile.clone()).stored_as(1), fault(state(20)).stored_as(2), fault(state(30))];
    let findings = [
        drift("Running", entry(5), -1).until(reconcile).stored_as(1),
        drift("Running", state(20), 1).stored_as(2),
        drift("Running", state(30), 1),
    ];
    assert_eq!(periods(RUN_AFTER_GAP, &faults, &findings), ["5..~19", "~20.."]);
}
