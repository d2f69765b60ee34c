//! A ledger knows what it lacks.

use std::fs;

use serde_json::json;

use super::{ACTS, GAPS, TestLedger, copy};
use crate::ledger::file::released;
use crate::support::commands::{check_schema, fixture, run_to};
use crate::support::shown::{joined, messages_of};
use crate::support::transcript::snapshot;

const LACKS: &str = "warning: the ledger lacks entries 766 to 942";

#[test]
#[ignore = "slow"]
fn the_run_that_leaves_a_gap_warns_even_if_quiet() {
    for [first, second] in [["run-1", "run-4"], ["run-4", "run-1"]] {
        let ledger = TestLedger::of(&[first]);
        assert!(ledger.add(&["--quiet", &copy(second)]).stderr.starts_with(LACKS));
        assert_eq!(ledger.add(&["--quiet", &copy(second)]).stderr, "");
    }
}

#[test]
#[ignore = "slow"]
fn only_answers_that_touch_a_gap_exit_with_3() {
    let ledger = TestLedger::of(&["run-1", "run-4"]);
    for (code, line) in [
        (3, "history"),
        (3, "history --since 766 --until 1038"),
        (3, "history job1 --since 800 --until 810"),
        (3, "history --by bob --since 942"),
        (3, "history --since 00:36:40 --until 00:36:45"),
        (3, "history --since 00:36:45"),
        (3, "history made-and-purged-in-the-gap"),
        (3, "history --filter job=made-and-purged-in-the-gap"),
        (3, "spec job1 --until 900"),
        (0, "history --until 765"),
        (0, "history --since 943"),
        (0, "spec job1 --until 765"),
        (0, "spec job1"),
        (0, "spec ancient"),
        (2, "history nobody --since 943"),
    ] {
        let ran = ledger.answer(code, &line.split(' ').collect::<Vec<_>>());
        assert_eq!(ran.stderr.contains(LACKS), code == 3, "{line}: {}", ran.stderr);
    }
    assert!(ledger.answer(0, &["history", "--allow-incomplete"]).stdout.contains("lacks entries 766 to 942"));
    assert!(ledger.answer(0, &["spec", "job1", "--until", "1006"]).stdout.contains("mark-376"));
    let info =
        ledger.answer(3, &["info", "--jq", "[.first_index, .last_index, .entries, .complete, .gaps[].last_index]"]);
    assert_eq!(info.json(), json!([635, 1052, 241, false, 942]));
    check_schema("info-ledger", &ledger.answer(3, &["info", "--json"]).json());
}

#[test]
#[ignore = "slow"]
fn older_copies_fill_a_gap() {
    let ledger = TestLedger::of(&["run-1", "run-4"]);
    let mut shown = vec![ledger.add(&[&copy("run-2-missed")]).stderr, ledger.add(&[&copy("run-3")]).stderr];
    shown.push(
        ledger
            .answer(0, &["info"])
            .stdout
            .lines()
            .find(|line| line.trim_start().starts_with("Gaps:"))
            .unwrap()
            .to_owned(),
    );
    let before = fs::read(&ledger.path).unwrap();
    shown.push(ledger.add(&[&copy("run-3")]).stderr);
    assert!(fs::read(&ledger.path).unwrap() == before);
    snapshot!(joined(shown));
}

#[test]
#[ignore = "slow"]
fn another_servers_log_fills_a_gap() {
    let [ledger, whole] = [TestLedger::new(), TestLedger::new()];
    ledger.add(&["--until", "100", &fixture("oracles/real-2.0.5/s1")]);
    ledger.add(&[&fixture("oracles/real-2.0.5/s2.tar.gz")]);
    assert_eq!(ledger.query(GAPS), "101|252\n");
    ledger.add(&[&fixture("oracles/real-2.0.5/s3.tar.gz")]);
    whole.add(&[&fixture("oracles/real-2.0.5/s1")]);
    ledger.assert_like(&whole, &[GAPS, ACTS, super::FAULTS, super::TIMELINE]);
}

#[test]
fn a_snapshot_from_the_leader_leaves_a_gap_and_a_restore_does_not() {
    let ledger = TestLedger::new();
    snapshot!(ledger.add(&[&fixture("servers/three_servers/lagged.tar.xz")]).stderr);
    ledger.add(&[&fixture("servers/three_servers/restore-deleted.tar.xz")]);
    assert_eq!(ledger.query(GAPS), "16|112\n");
}

#[test]
#[ignore = "slow"]
fn a_run_without_keep_specs_does_not_leave_an_outdated_file_unremarked() {
    let ledger = TestLedger::of(&["run-3"]);
    run_to(0, &["audit", "--db", &ledger.path, &copy("run-4")]);
    snapshot!(messages_of(ledger.answer(3, &["spec", "job1"])));
    ledger.answer(0, &["spec", "ancient"]);
    ledger.add(&[&copy("run-4")]);
    assert_eq!(ledger.answer(0, &["spec", "job1"]).stdout, run_to(0, &["spec", "job1", &copy("run-4")]).stdout);
}

#[test]
#[ignore = "runs in CI"]
fn older_schemas_know_their_gaps_and_can_be_filled() {
    let whole = TestLedger::of(&["run-1", "run-2-missed", "run-3", "run-4"]);
    for (schema, gap) in [(7, "766 to 1038"), (8, "766 to 942")] {
        let (dir, path) = released(schema, "run-1-and-4");
        let before = fs::read(&path).unwrap();
        let ledger = TestLedger { dir, path };
        assert!(
            ledger.answer(3, &["history"]).stderr.contains(gap) && ledger.answer(3, &["info"]).stdout.contains(gap)
        );
        assert!(fs::read(&ledger.path).unwrap() == before);
        ledger.add(&[&copy("run-1")]);
        assert!(ledger.answer(3, &["info"]).stdout.contains(gap));
        for name in &["run-4", "run-3", "run-2-missed"] {
            ledger.add(&[&copy(name)]);
        }
        assert_eq!(ledger.answer(0, &["history"]).stdout, whole.answer(0, &["history"]).stdout);
    }
    run_to(0, &["info", &released(8, "restore").1]);

    let (dir, path) = released(4, "real-2.0.5-s1");
    let ledger = TestLedger { dir, path };
    ledger.answer(0, &["info"]);
    ledger.query("DELETE FROM entry WHERE idx BETWEEN 40 AND 49");
    assert!(ledger.answer(3, &["info"]).stdout.contains("entries 40 to 49"));
}
