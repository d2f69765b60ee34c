//! `--retention` bounds the file, and keeps what still holds.

use jiff::ToSpan;

use super::{FAULTS, TestLedger, copy};
use crate::support::commands::fixture;
use crate::support::shown::{joined, refusal};
use crate::support::story::Story;
use crate::support::transcript::snapshot;

#[test]
#[ignore = "slow"]
fn answers_within_the_period_stay_the_same() {
    let names = ["run-1", "run-2-missed", "run-3", "run-4"];
    let whole = TestLedger::of(&names);
    let ledger = TestLedger::new();
    for name in names {
        assert!(!ledger.add(&["--retention", "20s", &copy(name)]).stderr.contains("gap"));
    }
    let first = "SELECT min(idx) FROM entry
                  WHERE unixepoch(appended_at, 'subsec') >= (SELECT unixepoch(max(appended_at), 'subsec') - 20 FROM entry)";
    let first = whole.query(first).trim().to_owned();
    assert_eq!(ledger.answer(0, &["info", "--jq", ".first_index"]).stdout.trim(), first);
    for args in
        [&["history", "--json", "--since", &first][..], &["spec", "ancient"], &["spec", "job1", "--until", &first]]
    {
        assert_eq!(ledger.answer(0, args).stdout, whole.answer(0, args).stdout, "{args:?}");
    }
    ledger.answer(3, &["history", "--until", "700"]);
    let then = format!(
        "SELECT job, version, status FROM job_change WHERE idx <= {first} AND coalesce(until_idx > {first}, 1) ORDER BY 1"
    );
    ledger.assert_like(&whole, &[&then]);
    for table in ["entry", "event", "job_row", "spec"] {
        let rows =
            |ledger: &TestLedger| ledger.query(&format!("SELECT count(*) FROM {table}")).trim().parse::<u64>().unwrap();
        assert!(rows(&ledger) * 3 < rows(&whole) * 2, "{table}");
    }
}

#[test]
#[ignore = "slow"]
fn a_fault_that_lasts_outlives_the_period() {
    let ledger = TestLedger::new();
    for _ in 0..2 {
        ledger.add(&["--retention", "10min", &fixture("horizontal_hey")]);
        assert_eq!(ledger.query("SELECT min(idx) > 1609, max(idx) FROM entry"), "1|3045\n");
        assert_eq!(ledger.query(FAULTS), "default|horizontal_hey|1609||1|register_with_status|1609\n");
        assert_eq!(
            ledger.query("SELECT running FROM v_children WHERE parent = 'horizontal_hey' AND until_idx IS NULL"),
            "-18\n"
        );
    }
}

#[test]
#[ignore = "slow"]
fn each_object_keeps_the_health_that_it_had_at_the_start_unless_it_was_idle() {
    let ledger = TestLedger::of_fixture(&fixture("horizontal_hey"));
    ledger.query(
        "INSERT INTO health (idx, object_kind, namespace, object, condition, facts)
         SELECT column1, column2, '', column3, column4, '{}'
           FROM (VALUES (1, 'job', 'mine-1', 'starting'), (2, 'job', 'mine-1', 'healthy'),
                        (3, 'node', 'mine-1', 'degraded'), (4, 'job', 'mine-2', 'healthy'), (5, 'job', 'mine-2', 'idle'),
                        (3045, 'job', 'mine-1', 'idle'))",
    );
    ledger.add(&["--retention", "10min", &fixture("horizontal_hey")]);
    let kept = ledger.query("SELECT idx, condition FROM health WHERE object GLOB 'mine-*' ORDER BY id");
    assert_eq!(kept, "2|healthy\n3|degraded\n3045|idle\n");
}

#[test]
fn an_unclear_period_is_refused() {
    let refusal_of =
        |period| refusal(&["audit", "--db", &TestLedger::new().path, "--retention", period, &copy("small")]);
    snapshot!(joined(["6m", "0s", "90", "5d ago"].map(refusal_of)));
}

#[test]
fn a_problem_is_kept_if_it_ended_within_the_period() {
    let mut story = Story::new();
    story.make_ineligible("ash").make_ineligible("birch").wait(1.hour()).make_eligible("ash");
    story.wait(3.hours()).make_eligible("birch").wait(1.hour());
    let ledger = TestLedger::new();
    story.answer_to(&["audit", "--db", &ledger.path, "--retention", "2h"]).expect_code(0);
    assert_eq!(ledger.query("SELECT object FROM problem"), "birch\n");
}
