//! Tests the periods, the numbers and the details of merged findings.

use super::*;
use crate::replay::committed::Committed;

#[test]
fn a_finding_across_a_gap_has_its_first_value_its_lowest_value_and_its_exact_end() {
    let rows = [negative(entry(5), -1).until(state(30)).stored_as(1), negative(state(15), -4).until(entry(18))];
    let merged = merged_findings(RUN_INSIDE_GAP, &rows);
    assert_eq!(finding_periods(&merged), ["5..18"]);
    assert_eq!([merged[0].id, merged[0].finding.value, merged[0].finding.min_value], [Some(1), Some(-1), Some(-4)]);
}

#[test]
fn each_part_of_a_split_finding_has_only_its_own_facts() {
    let stored = drift("Running", entry(5), -1).caused_by(Rule::LostParent, 5).described_as("of entry 5").stored_as(1);
    let merged = merged_findings(RUN_INSIDE_GAP, &[stored]);
    assert_eq!(finding_periods(&merged), ["5..~15", "~30.."]);
    let parts = [&merged[0].finding, &merged[1].finding];
    assert_eq!(parts.map(|part| part.value), [Some(-1), None]);
    assert_eq!(parts.map(|part| part.final_value), [None, Some(-1)]);
    assert_eq!(parts.map(|part| part.detail.as_deref()), [Some("of entry 5"), None]);
    assert_eq!(parts.map(|part| part.cause.as_ref().unwrap().rule), [Rule::LostParent, Rule::Base]);
}

#[test]
fn a_finding_whose_start_is_refuted_loses_its_first_value() {
    let merged = merged_findings(RUN_BEFORE_GAP, &[drift("Running", entry(5), -1).stored_as(1)]);
    assert_eq!(finding_periods(&merged), ["~30.."]);
    assert_eq!(merged[0].finding.value, None);
}

#[test]
fn a_drift_begins_again_with_its_split_fault_but_a_negative_count_only_where_it_was_seen() {
    let faults = [fault(entry(5)).caused_by(Rule::LostParent, &[5, 25]).stored_as(1)];
    for (finding, later) in [(drift("Running", entry(5), -1), "~25.."), (negative(entry(5), -1), "~30..")] {
        let merged = merge(&rows(&faults, &[finding.stored_as(1)]), &[Index(20)], &authority(GAP_REMAINS));
        assert_eq!(finding_periods(&merged.findings), ["5..~20", later]);
    }
}

#[test]
fn the_row_that_knows_more_describes_the_beginning() {
    let bound = || negative(state(20), -1);
    let with_children = FindingRow { children: Some("[]".to_owned()), ..bound() };
    for better in [negative(entry(20), -1), with_children, bound().described_as("a child ended")] {
        for rows in [[bound().stored_as(1), better.clone()], [better.clone().stored_as(1), bound()]] {
            let merged = merged_findings(GAP_REMAINS, &rows);
            assert_eq!(merged[0].finding, better.finding);
            assert_eq!(merged[0].children, better.children);
        }
    }
}

#[test]
fn a_negative_count_with_known_children_does_not_continue_an_earlier_one() {
    let later = FindingRow { children: Some("[]".to_owned()), ..negative(state(20), -1) };
    let merged = merged_findings(RUN_AFTER_GAP, &[negative(entry(5), -1).stored_as(1), later]);
    assert_eq!(finding_periods(&merged), ["5..~19", "~20.."]);
}

#[test]
fn an_entry_that_either_side_proves_to_be_committed_stays_so() {
    let mut rows = [negative(entry(5), -1).stored_as(1), negative(entry(5), -1)];
    rows[0].finding.committed = Some(Committed::Unknown);
    rows[1].finding.committed = Some(Committed::Proven);
    assert_eq!(merged_findings(LEDGER_DECIDES, &rows)[0].finding.committed, Some(Committed::Proven));
}

#[test]
fn the_side_that_has_replayed_an_entry_decides_its_findings() {
    let rejected =
        FindingRow { id: None, finding: Finding::new(FindingKind::RejectedEntry, entry(20)), children: None };
    let both = [rejected.clone().described_as("stored").stored_as(1), rejected.described_as("found")];
    for (states, rows, expected) in [
        (RUN_DECIDES, &both[..], Some("found")),
        (RUN_DECIDES, &both[..1], None),
        (LEDGER_DECIDES, &both[..], Some("stored")),
        (LEDGER_DECIDES, &both[1..], None),
        (GAP_REMAINS, &both[..], Some("found")),
        (GAP_REMAINS, &both[..1], Some("stored")),
    ] {
        let merged = merged_findings(states, rows);
        let details: Vec<_> = merged.iter().filter_map(|row| row.finding.detail.as_deref()).collect();
        assert_eq!(details, expected.as_slice(), "{states:?}");
        assert!(merged.iter().all(|row| row.id == Some(1)));
    }
}

#[test]
fn neither_part_of_a_split_finding_keeps_the_lowest_value() {
    let mut stored = negative(entry(5), -1).stored_as(1);
    stored.finding.min_value = Some(-9);
    let merged = merged_findings(RUN_INSIDE_GAP, &[stored]);
    assert_eq!(merged.iter().map(|row| row.finding.min_value).collect::<Vec<_>>(), [Some(-1), None]);
}

#[test]
fn an_end_at_the_first_new_entry_is_exact() {
    let rows = [negative(entry(5), -1).stored_as(1), negative(entry(5), -1).until(entry(11))];
    assert_eq!(finding_periods(&merged_findings(&[(Ledger, 0, 10), (Run, 11, 40)], &rows)), ["5..11"]);
}
