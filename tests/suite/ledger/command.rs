//! `--db`: the ledger that a command keeps, asked with SQLite.

use crate::ledger::queries::query;
use crate::support::commands::{fixture, run_to};
use crate::support::shown::{joined, refusal};
use crate::support::transcript::snapshot;
use tempfile::tempdir;

#[test]
#[ignore = "runs in CI"]
fn an_audit_keeps_entries_counts_and_findings_and_a_second_run_adds_nothing() {
    let dir = tempdir().unwrap();
    let db = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    let hey = fixture("horizontal_hey");
    let first = run_to(1, &["audit", "--db", &db, &hey]).stdout;
    let all = "SELECT (SELECT count(*) FROM entry) || ' ' || (SELECT count(*) FROM count_change) || ' ' ||
               (SELECT count(*) FROM finding)";
    let before = query(&db, all);
    assert!(before.starts_with("3045 ") && before.ends_with(" 3\n"), "{before:?}");
    assert_eq!(run_to(1, &["audit", "--db", &db, &hey]).stdout, first);
    assert_eq!(query(&db, all), before);
    let negative = "SELECT parent || ' ' || counter || ' ' || idx FROM v_first_negative";
    assert_eq!(query(&db, negative), "horizontal_hey Running 1609\n");
}

#[test]
fn a_ledger_of_another_log_or_of_a_history_that_did_not_happen_is_refused() {
    let dir = tempdir().unwrap();
    let db = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    run_to(0, &["audit", "--rules", "2.0.5", "--db", &db, &fixture("oracles/healthy")]);
    let other_log = refusal(&["audit", "--rules", "2.0.5", "--db", &db, &fixture("oracles/last_index")]);
    // A question about other rules changes nothing that is known.
    run_to(1, &["audit", "--rules", "1.0.3", "--db", &db, &fixture("oracles/healthy")]);
    assert_eq!(
        query(&db, "SELECT count(*) || ' ' || (SELECT value FROM meta WHERE key = 'rules') FROM finding"),
        "0 2.0.5\n"
    );
    snapshot!(joined([other_log, refusal(&["audit", "--skip", "9", "--db", &db, &fixture("oracles/healthy")])]));
}

#[test]
#[ignore = "slow"]
fn what_is_printed_does_not_depend_on_what_the_ledger_knows() {
    let dir = tempdir().unwrap();
    let db = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    let hey = fixture("horizontal_hey");
    for last in ["1500", "1612", "2000", "1700", "3045", "1609"] {
        let plain = ["audit", "--all", "--exit-zero", "--json", "--rules", "1.0.4", "--last-index", last, &hey];
        let kept = [&plain[..], &["--db", &db]].concat();
        assert_eq!(run_to(0, &kept).stdout, run_to(0, &plain).stdout, "up to {last}");
    }
    assert_eq!(query(&db, "SELECT max(idx) FROM entry"), "3045\n");
}

#[test]
#[ignore = "runs in CI"]
fn state_timeline_and_report_save_the_whole_log_and_answer_as_without_a_ledger() {
    let log = fixture("oracles/real-2.0.5/s1");
    for command in [&["state"][..], &["timeline", "--limit", "2"], &["report", "-o", "-"]] {
        let dir = tempfile::tempdir().unwrap();
        let db = dir.path().join("ledger.db");
        let args = [command, &["--filter", "job=web", &log]].concat();
        let saving = run_to(0, &[&args[..], &["--db", db.to_str().unwrap()]].concat());
        assert_eq!(saving.stdout, run_to(0, &args).stdout);
        let sql = "SELECT (SELECT count(*) FROM entry), (SELECT count(*) FROM finding)";
        assert_eq!(query(db, sql), "303|6\n", "{command:?}");
    }
}
