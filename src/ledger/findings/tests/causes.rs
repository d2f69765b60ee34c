//! Tests which causes the merged faults and findings have.

use super::*;
use crate::audit::finding::Rule::{Base, LostParent, ParentRecreated};

/// Returns the rules and the guilty entries of each fault.
fn causes(faults: &[FaultRow]) -> Vec<String> {
    let text = |cause: &FaultCause| {
        format!("{} {:?}", cause.first.rule.name(), cause.entries.iter().map(|entry| entry.0).collect::<Vec<_>>())
    };
    faults.iter().map(|fault| fault.causes.iter().map(text).collect::<Vec<_>>().join(", ")).collect()
}

fn cause_of(row: &FindingRow) -> String {
    let cause = row.finding.cause.as_ref().unwrap();
    format!("{} {}", cause.rule.name(), cause.at.index)
}

#[test]
fn a_cause_has_the_entries_of_both_copies_and_the_description_of_its_first() {
    let earlier = || fault(entry(5)).caused_by(LostParent, &[5, 8]);
    let later = || fault(state(30)).caused_by(Base, &[30]).caused_by(LostParent, &[35]);
    for (states, rows) in
        [(RUN_AFTER_GAP, [earlier().stored_as(1), later()]), (RUN_BEFORE_GAP, [later().stored_as(1), earlier()])]
    {
        let merged = merged_faults(states, &rows);
        assert_eq!(causes(&merged), ["lost_parent [5, 8, 35]"]);
        assert_eq!(merged[0].causes[0].times, 3);
        assert_eq!(merged[0].causes[0].explanation, "This describes entry 5.");
    }
}

#[test]
fn guilty_entries_that_were_not_read_count_once() {
    let mut stored = fault(entry(5)).caused_by(LostParent, &[5, 35]).stored_as(1);
    stored.causes[0].times = 2000;
    let merged =
        merged_faults(RUN_INSIDE_GAP, &[stored, fault(state(15)).until(entry(18)).caused_by(LostParent, &[16])]);
    assert_eq!(merged.iter().map(|fault| fault.causes.last().unwrap().times).collect::<Vec<_>>(), [2000, 1]);
}

#[test]
fn each_part_of_a_split_fault_has_its_own_guilty_entries() {
    let merged = merged_faults(RUN_INSIDE_GAP, &[fault(entry(5)).caused_by(LostParent, &[5, 35]).stored_as(1)]);
    assert_eq!(causes(&merged), ["lost_parent [5]", "base [30], lost_parent [35]"]);
    let later = &merged[1].causes[1];
    assert_eq!(later.first.at.index, Index(35));
    assert_eq!(later.first.job, None, "the stored child is that of entry 5");
    assert!(later.explanation.starts_with("Entry 35 made the count wrong."), "{}", later.explanation);
}

#[test]
fn a_part_that_begins_with_a_guilty_entry_has_no_unknown_cause() {
    let merged = merged_faults(RUN_INSIDE_GAP, &[fault(entry(5)).caused_by(LostParent, &[5, 25]).stored_as(1)]);
    assert_eq!(causes(&merged), ["lost_parent [5]", "lost_parent [25]"]);
}

#[test]
fn a_beginning_stays_unexplained_until_a_copy_shows_an_earlier_cause() {
    let stored = || fault(state(30)).caused_by(Base, &[30]).stored_as(1);
    for (guilty, expected) in [(25, "lost_parent [25]"), (35, "base [30], lost_parent [35]")] {
        let found = fault(state(30)).caused_by(LostParent, &[guilty]);
        assert_eq!(causes(&merged_faults(&[(Ledger, 30, 30), (Run, 31, 40)], &[stored(), found])), [expected]);
    }
}

#[test]
fn a_replay_refutes_a_purge_only_if_it_has_seen_the_job_come_back() {
    let stored = || fault(entry(20)).caused_by(ParentRecreated, &[8]).stored_as(1);
    assert_eq!(causes(&merged_faults(RUN_BEFORE_GAP, &[stored()])), ["parent_recreated [8]"]);
    let replayed = fault(entry(20)).caused_by(LostParent, &[20]);
    assert_eq!(causes(&merged_faults(RUN_DECIDES, &[stored(), replayed])), ["lost_parent [20]"]);
}

#[test]
fn a_sender_that_only_one_side_knows_is_kept() {
    let fault = fault(entry(5)).caused_by(ParentRecreated, &[4]);
    let finding = drift("Running", entry(5), -1).caused_by(ParentRecreated, 4).described_as("by nobody");
    let mut rows =
        rows(&[fault.clone().stored_as(1), fault], &[finding.clone().stored_as(1), finding.described_as("by ci")]);
    rows.faults[1].causes[0].first.by = Some("ci".into());
    rows.findings[1].finding.cause.as_mut().unwrap().by = Some("ci".into());
    let merged = merge(&rows, &[], &authority(LEDGER_DECIDES));
    assert_eq!(merged.faults[0].causes[0].first.by.as_deref(), Some("ci"));
    assert_eq!(merged.findings[0].finding, rows.findings[1].finding);
}

#[test]
fn a_finding_gains_a_cause_only_if_it_has_none_and_no_replay_refutes_it() {
    for (states, stored_rule, expected) in [
        (GAP_REMAINS, Base, "parent_recreated 15"),
        (GAP_REMAINS, LostParent, "lost_parent 20"),
        (LEDGER_DECIDES, Base, "base 20"),
    ] {
        let finding = || drift("Running", entry(20), -1);
        let rows = [finding().caused_by(stored_rule, 20).stored_as(1), finding().caused_by(ParentRecreated, 15)];
        assert_eq!(cause_of(&merged_findings(states, &rows)[0]), expected);
    }
}

#[test]
fn a_negative_count_takes_its_cause_from_the_drift_that_explains_it() {
    let too_low = || drift("Running", entry(5), -1);
    let mut unknown_error = too_low();
    unknown_error.finding.value = None;
    for (drift, rule, guilty, expected) in [
        (too_low(), Base, 30, "parent_recreated 4"),
        (too_low(), LostParent, 2, "parent_recreated 4"),
        (too_low(), LostParent, 33, "lost_parent 33"),
        (too_low().until(entry(35)), Base, 30, "base 30"),
        (drift("Running", entry(5), 1), Base, 30, "base 30"),
        (drift("Pending", entry(5), -1), Base, 30, "base 30"),
        (unknown_error.clone(), Base, 30, "base 30"),
        (unknown_error, LostParent, 2, "parent_recreated 4"),
    ] {
        let rows = [drift.caused_by(ParentRecreated, 4), negative(entry(35), -1).caused_by(rule, guilty)];
        assert_eq!(cause_of(&merged_findings(RUN_DECIDES, &rows)[1]), expected, "{:?}", rows[0].finding);
    }
}
