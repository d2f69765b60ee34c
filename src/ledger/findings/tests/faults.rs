//! Tests the periods, the IDs and the numbers of merged faults.

use jiff::Timestamp;

use super::*;
use crate::audit::restore;
use crate::replay::clock::EntryTime;

fn ids(faults: &[FaultRow]) -> Vec<Option<i64>> {
    faults.iter().map(|fault| fault.id).collect()
}

fn last_counts(faults: &[FaultRow]) -> Vec<Option<i64>> {
    faults.iter().map(|fault| Some(fault.counters.get("Running")?.now)).collect()
}

#[test]
fn two_stored_faults_that_become_one_keep_the_older_id() {
    for [first, second] in [[3, 7], [7, 3]] {
        let earlier = fault(entry(5)).until(state(29)).stored_as(first);
        let merged = merged_faults(RUN_FILLS_GAP, &[earlier, fault(state(30)).stored_as(second), fault(state(10))]);
        assert_eq!(fault_periods(&merged), ["5.."]);
        assert_eq!(ids(&merged), [Some(3)]);
    }
}

#[test]
fn a_split_fault_leaves_its_id_to_the_first_part_and_its_numbers_to_the_last() {
    let merged = merged_faults(RUN_INSIDE_GAP, &[fault(entry(5)).running(-3).stored_as(1)]);
    assert_eq!(fault_periods(&merged), ["5..~15", "~30.."]);
    assert_eq!(ids(&merged), [Some(1), None]);
    assert_eq!(last_counts(&merged), [None, Some(-3)]);
}

#[test]
fn a_copy_inside_a_gap_supplies_the_exact_end_and_the_numbers_before_it() {
    let stored = fault(entry(5)).until(state(30)).running(-3).stored_as(1);
    let merged = merged_faults(RUN_INSIDE_GAP, &[stored, fault(state(15)).until(entry(18)).running(-1)]);
    assert_eq!(fault_periods(&merged), ["5..18"]);
    assert_eq!(last_counts(&merged), [Some(-1)]);
}

#[test]
fn an_older_copy_supplies_the_start_and_its_election() {
    let election = Some(DatedEntry::from(&entry(3)));
    let older = FaultRow { leader_change: election.clone(), ..fault(entry(5)).running(-1) };
    let merged = merged_faults(RUN_BEFORE_GAP, &[fault(state(30)).running(-3).stored_as(1), older]);
    assert_eq!(fault_periods(&merged), ["5.."]);
    assert_eq!(merged[0].leader_change, election);
    assert_eq!(ids(&merged), [Some(1)]);
    assert_eq!(last_counts(&merged), [Some(-3)]);
}

#[test]
fn a_refuted_fault_does_not_pass_its_id_to_a_later_one() {
    let merged = merged_faults(RUN_DECIDES, &[fault(entry(5)).until(entry(8)).stored_as(1), fault(entry(20))]);
    assert_eq!(fault_periods(&merged), ["20.."]);
    assert_eq!(ids(&merged), [None]);
}

#[test]
fn a_guilty_entry_or_a_finding_in_a_gap_shows_that_the_fault_was_there() {
    let stored = || fault(entry(5)).stored_as(1);
    for (rows, later) in [
        (rows(&[stored()], &[]), "~30.."),
        (rows(&[stored().caused_by(Rule::LostParent, &[5, 25])], &[]), "~25.."),
        (rows(&[stored()], &[negative(entry(24), -1).stored_as(1)]), "~24.."),
        (rows(&[stored()], &[negative(entry(6), -1).until(entry(24)).stored_as(1)]), "~23.."),
    ] {
        assert_eq!(fault_periods(&merge(&rows, &[Index(20)], &authority(GAP_REMAINS)).faults), ["5..~20", later]);
    }
}

#[test]
fn a_right_count_in_a_gap_is_remembered_until_an_older_copy_arrives() {
    let first_run = merge(&rows(&[fault(state(30))], &[]), &[Index(20)], &authority(&[(Run, 30, 40)]));
    let merged = merged_faults(RUN_BEFORE_GAP, &[first_run.faults[0].clone().stored_as(1), fault(entry(5))]);
    assert_eq!(fault_periods(&merged), ["5..~20", "~30.."]);
}

#[test]
fn a_wrong_count_in_a_gap_does_not_end_a_fault() {
    let rows = rows(&[fault(entry(5)).stored_as(1), fault(state(15))], &[]);
    assert_eq!(fault_periods(&merge(&rows, &[Index(20)], &authority(RUN_AFTER_GAP)).faults), ["5.."]);
}

#[test]
fn an_exact_start_proves_a_right_count_before_it_unless_it_is_a_restore() {
    let periods = |start| fault_periods(&merged_faults(RUN_AFTER_GAP, &[fault(entry(5)).stored_as(1), fault(start)]));
    assert_eq!(periods(entry(30)), ["5..~29", "30.."]);
    assert_eq!(periods(EntryRef { entry: restore::NAME.into(), ..entry(30) }), ["5.."]);
}

#[test]
fn overwritten_entries_neither_begin_nor_end_a_fault() {
    let mut authority = authority(GAP_REMAINS);
    authority.withdrawn.push(SideRange { side: Run, indexes: Index(15)..=Index(25) });
    let periods = |faults: &[FaultRow]| fault_periods(&merge(&rows(faults, &[]), &[], &authority).faults);
    assert!(periods(&[fault(entry(20))]).is_empty());
    for found in [fault(entry(20)), fault(state(12)).until(entry(20))] {
        assert_eq!(periods(&[fault(entry(5)).stored_as(1), found]), ["5.."]);
    }
}

#[test]
fn a_fault_can_end_at_the_index_where_the_next_is_found() {
    let stored = fault(entry(5)).until(entry(30)).stored_as(1);
    assert_eq!(fault_periods(&merged_faults(RUN_AFTER_GAP, &[stored, fault(state(30))])), ["5..30", "~30.."]);
}

#[test]
fn a_bound_does_not_end_a_later_fault() {
    let stored = fault(entry(5)).until(state(30)).stored_as(1);
    assert_eq!(fault_periods(&merged_faults(RUN_AFTER_GAP, &[stored, fault(entry(20))])), ["5..~19", "20.."]);
}

#[test]
fn a_lasting_fault_has_the_numbers_of_the_last_entry_even_if_they_are_unknown() {
    let authority = Authority { latest: &[Run], last: Index(50), ..authority(LEDGER_DECIDES) };
    for (found, count) in [(fault(entry(5)).running(-4), Some(-4)), (fault(entry(5)), None)] {
        let rows = rows(&[fault(entry(5)).running(-1).stored_as(1), found], &[]);
        assert_eq!(last_counts(&merge(&rows, &[], &authority).faults), [count]);
    }
}

#[test]
fn known_numbers_beat_unknown_ones_only_if_they_are_as_recent() {
    let lasting = || fault(entry(5));
    let ended = |end| fault(entry(5)).until(entry(end));
    let both: &[Side] = &[Ledger, Run];
    let only_ledger: &[Side] = &[Ledger];
    for (stored, found, latest, count) in [
        (lasting(), lasting(), both, Some(-2)),
        (lasting(), fault(state(20)), both, Some(-2)),
        (lasting().running(-1), lasting(), both, Some(-1)),
        (lasting(), lasting(), only_ledger, None),
        (ended(20), ended(20), only_ledger, Some(-2)),
        (ended(20), ended(15), both, None),
        (ended(20), lasting(), both, None),
    ] {
        let rows = rows(&[stored.stored_as(1), found.running(-2)], &[]);
        let merged = merge(&rows, &[], &Authority { latest, ..authority(LEDGER_DECIDES) });
        assert_eq!(last_counts(&merged.faults), [count], "{:?} {latest:?}", fault_periods(&rows.faults));
    }
}

#[test]
fn a_start_gains_its_time_only_from_a_row_with_the_same_start() {
    let time = Some(EntryTime { time: Timestamp::UNIX_EPOCH, time_from: None });
    for (start, expected) in [(entry(5), time), (state(20), None)] {
        let merged = merged_faults(LEDGER_DECIDES, &[fault(entry(5)).stored_as(1), fault(EntryRef { time, ..start })]);
        assert_eq!(merged[0].since.time, expected);
    }
}

#[test]
fn the_worst_count_can_come_from_any_copy() {
    for sign in [-1, 1] {
        let worst = |start| fault(start).running(9 * sign);
        let last = |start| fault(start).running(2 * sign);
        for (states, mut rows) in [
            (RUN_AFTER_GAP, [worst(entry(5)).stored_as(1), last(state(30))]),
            (RUN_BEFORE_GAP, [last(state(30)).stored_as(1), worst(entry(5))]),
            (RUN_INSIDE_GAP, [last(entry(5)).stored_as(1), worst(state(15))]),
        ] {
            for row in &mut rows {
                row.groups.insert("web".into(), row.counters.clone());
            }
            let merged = merged_faults(states, &rows);
            let expected = WrongCount { now: 2 * sign, should_be: 0, worst: 9 * sign };
            assert_eq!(
                [merged[0].counters["Running"], merged[0].groups["web"]["Running"]],
                [expected; 2],
                "{states:?}"
            );
        }
    }
}

#[test]
fn a_run_that_has_seen_the_whole_fault_corrects_its_worst_count() {
    let rows = [fault(entry(5)).running(-9).stored_as(1), fault(entry(5)).running(-2)];
    assert_eq!(merged_faults(&[(Ledger, 0, 10), (Run, 11, 40)], &rows)[0].counters["Running"].worst, -2);
}

#[test]
fn a_repaired_fault_does_not_get_the_worst_count_of_a_later_one() {
    let rows = [fault(state(15)).running(-9).stored_as(1), fault(entry(5)).until(entry(22)).running(-1)];
    let merged = merged_faults(&[(Run, 0, 14), (Ledger, 15, 16), (Run, 17, 25), (Ledger, 30, 40)], &rows);
    assert_eq!(fault_periods(&merged), ["5..22", "~30.."]);
    assert_eq!(merged.iter().map(|fault| fault.counters["Running"].worst).collect::<Vec<_>>(), [-1, -9]);
}

#[test]
fn the_last_numbers_of_a_group_stay_with_the_later_part_of_a_split_fault() {
    let mut stored = fault(entry(5)).running(-9).stored_as(1);
    stored.groups.insert("web".into(), std::mem::take(&mut stored.counters));
    let merged = merged_faults(RUN_INSIDE_GAP, &[stored]);
    assert_eq!(merged.iter().map(|fault| fault.groups.len()).collect::<Vec<_>>(), [0, 1]);
}

#[test]
fn the_later_part_of_a_split_fault_does_not_inherit_the_worst_count() {
    let mut stored = fault(entry(5)).stored_as(1);
    stored.counters.insert("Running", WrongCount { now: -2, should_be: 0, worst: -9 });
    stored.groups.insert("web".into(), stored.counters.clone());
    let later = &merged_faults(RUN_INSIDE_GAP, &[stored])[1];
    assert_eq!([later.counters["Running"].worst, later.groups["web"]["Running"].worst], [-2; 2]);
}

#[test]
fn a_fault_keeps_its_worst_count_when_its_start_is_corrected() {
    let mut stored = fault(entry(5)).stored_as(1);
    stored.counters.insert("Running", WrongCount { now: -2, should_be: 0, worst: -9 });
    let merged = merged_faults(RUN_BEFORE_GAP, &[stored, fault(entry(7)).running(-1)]);
    assert_eq!(fault_periods(&merged), ["7.."]);
    assert_eq!(merged[0].counters["Running"].worst, -9);
}
