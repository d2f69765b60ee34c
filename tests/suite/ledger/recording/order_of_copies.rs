//! Tests what the ledger promises if an older copy comes after a newer one.

use super::{CHILDREN, TestLedger};
use crate::support::commands::fixture;

fn copies(report: &str) -> [String; 2] {
    ["older", "newer"].map(|copy| fixture(&format!("reports/{report}/{copy}.tar.xz")))
}

#[test]
fn a_success_that_was_never_replayed_ends_failing_runs_in_either_order() {
    let [older, newer] = copies("older-copy-reopens-a-problem");
    for order in [[&older, &newer], [&newer, &older]] {
        let ledger = TestLedger::new();
        for copy in order {
            ledger.add(&[copy]);
        }
        let sql = "SELECT idx, until_idx FROM problem WHERE check_name = 'runs_failing' AND object = 'export/x'";
        assert_eq!(ledger.query(sql), "372|444\n", "{order:?}");
    }
}

#[test]
fn an_older_copy_names_the_stored_one_that_can_now_fill_in_counts() {
    let [older, newer] = copies("newer-copy-first-loses-a-negative");
    let in_order = TestLedger::new();
    in_order.add(&[&older]);
    assert!(!in_order.add(&[&newer]).stderr.contains(&older));

    let reversed = TestLedger::new();
    reversed.add(&[&newer]);
    assert!(reversed.add(&[&older]).stderr.contains(&newer));
    assert!(!reversed.add(&[&newer]).stderr.contains(&newer));
    reversed.assert_like(&in_order, &[CHILDREN]);
    assert!(!reversed.add(&[&older]).stderr.contains(&newer));
}

#[test]
fn a_copy_that_an_older_schema_recorded_is_named_by_its_entries() {
    let [older, newer] = copies("newer-copy-first-loses-a-negative");
    let ledger = TestLedger::new();
    ledger.add(&[&newer]);
    ledger.query("UPDATE source SET path = NULL");
    assert!(ledger.add(&[&older]).stderr.contains("437 to 565"));
}
