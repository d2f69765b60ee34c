//! A ledger keeps doctor's problems and the results of runs.

use jiff::ToSpan;
use serde_json::{Value, json};

use super::{PROBLEMS, TestLedger};
use crate::follow::recordings::Playback;
use crate::history::command::history;
use crate::ledger::file::released;
use crate::support::commands::{fixture, run, run_to};
use crate::support::shown::messages_of;
use crate::support::story::{Story, service};
use crate::support::transcript::snapshot;

const NIGHT: &str = "night-1/server.tar.gz";

fn ledger_of(runs: &[&[&str]]) -> TestLedger {
    let ledger = TestLedger::new();
    for args in runs {
        ledger.add(args);
    }
    ledger
}

fn problems(path: &str) -> Vec<Value> {
    run(&["doctor", "--all", "--jq", ".problems[] | del(.next)", path]).expect_code(1).ndjson()
}

#[test]
#[ignore = "slow"]
fn a_ledger_that_grew_has_the_problems_of_the_log() {
    let ledger = TestLedger::new();
    let log = fixture(NIGHT);
    for last in ["240", "330", "-1", "300"] {
        ledger.add(&["--until", last, &log]);
    }
    let kept = problems(&ledger.path);
    let expected = problems(&log);
    for (kept, expected) in kept.iter().zip(&expected) {
        assert_eq!(kept, expected);
    }
    assert!(kept.len() == expected.len() && kept.len() > 13);
    let payments = |until| run(&["doctor", "--json", "--until", until, &ledger.path]).stdout.contains("payments");
    assert!(!payments("200") && payments("330"));
    for parent in ledger.query("SELECT DISTINCT namespace || '/' || parent FROM job_row WHERE parent NOT NULL").lines()
    {
        assert_eq!(history(&[parent, &ledger.path]), history(&[parent, &log]));
    }
}

#[test]
#[ignore = "slow"]
fn a_problem_keeps_its_start_and_cause_when_the_log_has_lost_them() {
    let log = fixture(NIGHT);
    let backup = fixture("night-1/backup.snap");
    let [early, late] = [&["--until", "420", &log][..], &[&backup]];
    let whole = TestLedger::of_fixture(&log);
    let payments = "crash_loop|payments|228||206|contractor";
    assert!(whole.query(PROBLEMS).contains(payments) && !ledger_of(&[late]).query(PROBLEMS).contains(payments));
    for runs in [[early, late], [late, early]] {
        ledger_of(&runs).assert_like(&whole, &[PROBLEMS]);
    }
}

#[test]
#[ignore = "runs in CI"]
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
    snapshot!(messages_of(run_to(3, &["doctor", &released(8, "real-2.0.5-s1").1])));
}

#[test]
fn a_problem_has_ended_at_the_entry_that_closes_it() {
    let mut story = Story::new();
    story.make_ineligible("ash").wait(1.hour()).make_eligible("ash");
    let ledger = TestLedger::new();
    story.answer_to(&["audit", "--db", &ledger.path]).expect_code(0);
    let problems = ledger.answer(0, &["doctor", "--all", "--jq", "[.problems[] | [.object, .open]]"]).json();
    assert_eq!(problems, json!([["ash", false]]));
}

/// The two stages of this problem end at the entries 59 and 65.
#[test]
fn a_row_without_revisions_has_only_the_ends_of_stages_up_to_the_moment() {
    let ledger = TestLedger::of_fixture(&fixture("reports/unhealthy-time-at-count/raft.tar.xz"));
    ledger.query("INSERT INTO meta SELECT 'no_revisions_through', max(idx) FROM entry");
    for (until, ends) in [("58", json!([null, null])), ("59", json!([59, null]))] {
        let problem = ledger.answer(0, &["doctor", "--until", until, "--jq", ".problems[] | [.stages[].until.index]"]);
        assert_eq!(problem.json(), ends, "at entry {until}");
    }
}

#[test]
fn an_ended_problem_no_longer_blames_its_update_once_another_job_has_the_same_error() {
    const ERROR: &str = "failed to launch command with executor: cannot allocate a cgroup";
    let mut story = Story::new();
    let web = story.start_job(&service("web"));
    let api = story.start_job(&service("api"));
    let update = story.next_index();
    let web = story.deploy(web, &service("web").command("/bin/new"));
    story.fail_to_start(web, ERROR).stop_job(web).shut_down(web).wait(5.seconds());
    let record = |story: &Story, ledger: &TestLedger| {
        story.answer_to(&["audit", "--db", &ledger.path]).expect_code(0);
        ledger.query("SELECT lasts, cause_idx FROM problem WHERE object = 'web'")
    };
    let ledger = TestLedger::new();
    assert_eq!(record(&story, &ledger), format!("0|{update}\n"));
    let api = story.stop(api).shut_down(api).replace(api, "ash");
    story.fail_to_start(api, ERROR);
    assert_eq!(record(&story, &TestLedger::new()), "0|\n");
    assert_eq!(record(&story, &ledger), "0|\n");
}

fn ledger_of_failing_runs(copies: &[&str]) -> TestLedger {
    let ledger = TestLedger::new();
    for copy in copies {
        ledger.add(&[&fixture(&format!("reports/launch-ends-failing-runs/{copy}.tar.xz"))]);
    }
    ledger
}

#[track_caller]
fn assert_runs_have_failed(runs: &str, copies: &[&str]) {
    let ledger = ledger_of_failing_runs(copies);
    assert_eq!(
        ledger.query("SELECT severity, idx, until_idx, text FROM problem WHERE object = 'backup'"),
        format!("error|20||backup failed in {runs}: task t ended with exit code 3\n"),
        "{copies:?}"
    );
    ledger.answer(1, &["doctor", "backup"]);
}

#[test]
fn a_launch_in_a_later_copy_does_not_end_failing_runs() {
    assert_runs_have_failed("its last 5 runs", &["third", "second", "first"]);
    assert_runs_have_failed("at least 5 runs", &["third", "first", "second"]);
}

#[test]
fn a_gap_does_not_end_failing_runs_in_either_order() {
    assert_runs_have_failed("its last 5 runs", &["first", "third"]);
    assert_runs_have_failed("at least 5 runs", &["third", "first"]);
}

#[test]
fn an_outage_that_the_later_copy_shows_to_be_repaired_ends_at_the_gap() {
    let playback = Playback::of(&["servers/copies/s1.tar.xz"]);
    let ledger = TestLedger::new();
    for (base, last) in [(433, 450), (159, 182)] {
        ledger.add(&[playback.compacted(base, 1, last).path().to_str().unwrap()]);
    }
    assert_eq!(ledger.query("SELECT idx, until_idx FROM problem WHERE object = 'picky'"), "172|433\n");
}

#[test]
fn only_good_news_in_a_later_copy_ends_a_problem_in_either_order() {
    let playback = Playback::of(&["reports/ends-between-copies/raft.tar.xz"]);
    let earlier = playback.compacted(0, 0, 54);
    let later = playback.compacted(63, 20, 75);
    for copies in [[&earlier, &later], [&later, &earlier]] {
        let ledger = TestLedger::new();
        for copy in copies {
            ledger.add(&[copy.path().to_str().unwrap()]);
        }
        assert_eq!(
            ledger.query("SELECT object, lasts FROM problem ORDER BY object"),
            "broken|1\ncollected|1\nmended|0\npay|0\npurged|0\n"
        );
    }
}
