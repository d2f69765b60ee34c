//! A ledger says nothing about the counts at entries that no run has replayed.

use raftscope::ledger::SCHEMA_VERSION;
use rusqlite::Connection;

use super::file::released;
use super::migration::migrate;
use super::queries::rows;
use crate::support::commands::run_to;

#[test]
fn info_lists_the_entries_without_counts() {
    let (_dir, db) = released(14, "born-in-a-gap");
    let gaps = run_to(3, &["info", "--jq", "[.count_gaps[] | [.first_index, .last_index, .coverage]]", &db]);
    assert_eq!(gaps.stdout.trim(), r#"[[1343,1538,"missing"],[1539,1637,"entries_only"]]"#);
}

#[test]
fn a_migrated_view_carries_no_count_across_them() {
    let (_dir, db) = released(14, "born-in-a-gap");
    let ask = |sql: &str| rows(&Connection::open(&db).unwrap(), sql);
    let dead_at = |entry: u64| {
        ask(&format!(
            "SELECT dead FROM v_children
              WHERE parent = 'work' AND from_idx <= {entry} AND (until_idx IS NULL OR until_idx > {entry})"
        ))
    };
    let (gaps, after) = (ask("SELECT * FROM gap"), dead_at(1637));
    assert_eq!(dead_at(1620), "38\n", "Nomad had 51");
    migrate(&db);
    assert_eq!(ask("PRAGMA user_version"), format!("{SCHEMA_VERSION}\n"));
    assert_eq!([1342, 1343, 1620, 1637].map(dead_at), ["38\n", "", "", &after]);
    assert_eq!(ask("SELECT * FROM gap"), gaps);
}

#[test]
fn a_job_that_was_registered_in_a_gap_is_found_by_name() {
    let (_dir, db) = released(14, "born-in-a-gap");
    assert!(run_to(1, &["doctor", "ingap", &db]).stdout.contains("Running is -1"));
    let audit = run_to(1, &["audit", "ingap", &db]).stdout;
    assert!(audit.contains("entry 1637 or earlier (no later than 2027-01-01 12:22:26 UTC)"), "{audit}");
}

#[test]
fn an_unknown_entry_before_the_range_makes_a_history_incomplete() {
    let (_dir, db) = released(14, "unknown-entry");
    assert!(run_to(3, &["history", "--since", "40", &db]).stderr.contains("18"));
}
