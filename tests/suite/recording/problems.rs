//! A ledger keeps doctor's problems and the results of runs.

use serde_json::Value;

use super::any_order::{Cut, ledger_of};
use super::{PROBLEMS, TestLedger};
use crate::cli_history::history;
use crate::common::{fixture, run, run_to};
use crate::ledger_file::released;

const NIGHT: &str = "night-1/server.tar.gz";

fn problems(path: &str) -> Vec<Value> {
    run(&["doctor", "--all", "--jq", ".problems[] | del(.next)", path]).expect_code(1).ndjson()
}

#[test]
fn a_ledger_that_grew_has_the_problems_of_the_log() {
    let (ledger, log) = (TestLedger::new(), fixture(NIGHT));
    for last in ["240", "330", "-1", "300"] {
        ledger.add(&["--until", last, &log]);
    }
    let (kept, expected) = (problems(&ledger.path), problems(&log));
    kept.iter().zip(&expected).for_each(|(kept, expected)| assert_eq!(kept, expected));
    assert!(kept.len() == expected.len() && kept.len() > 13);
    let payments = |until| run(&["doctor", "--json", "--until", until, &ledger.path]).stdout.contains("payments");
    assert!(!payments("200") && payments("330"));
    for parent in ledger.ask("SELECT DISTINCT namespace || '/' || parent FROM job_row WHERE parent NOT NULL").lines() {
        assert_eq!(history(&[parent, &ledger.path]), history(&[parent, &log]));
    }
}

#[test]
fn a_problem_keeps_its_start_and_cause_when_the_log_has_lost_them() {
    let last = run_to(0, &["info", "--jq", ".last_index", &fixture(NIGHT)]).json().as_u64().unwrap();
    let [early, late] = [Cut { first: 1, base: 0, last: last - 20 }, Cut { first: last - 30, base: last - 25, last }];
    let whole = ledger_of(NIGHT, &[Cut { first: 1, base: 0, last }]);
    assert!(whole.ask(PROBLEMS).contains("|206|contractor"));
    assert!(!ledger_of(NIGHT, &[late]).ask(PROBLEMS).contains("contractor"));
    for cuts in [[early, late], [late, early]] {
        ledger_of(NIGHT, &cuts).assert_like(&whole, &[PROBLEMS]);
    }
}

#[test]
fn what_no_run_examined_is_no_all_clear() {
    let ledger = TestLedger::of(&["run-1", "run-4"]);
    for (args, is_complete) in [
        (&["--since", "1040"][..], true),
        (&["--all"], false),
        (&["--until", "800"], false),
        (&["--since", "990", "--until", "1000"], false),
    ] {
        let ran = run(&[&["doctor", "--jq", ".complete", &ledger.path], args].concat());
        assert!(ran.json() == is_complete && (is_complete || ran.code != 0), "{args:?}: {}", ran.stderr);
    }
    assert!(run_to(3, &["doctor", &released(8, "real-2.0.5-s1").1]).stderr.contains("not recorded"));
}
