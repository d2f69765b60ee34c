//! A ledger gives the answer of its log, even if that depends on rows of other entries than those in question.

use jiff::ToSpan;
use serde_json::{Value, json};

use super::TestLedger;
use crate::support::printed::assert_has;
use crate::support::shown::refusal;
use crate::support::story::{Story, service};
use crate::support::transcript::snapshot;
use crate::support::typed_log::{RULES, TypedLog, barrier, cluster_id, command, launch, parent, purge, register};

const EVAL: &str = "e0000001-0000-4000-8000-000000000000";

fn ledger_of(entries: impl IntoIterator<Item = Value>) -> TestLedger {
    let ledger = TestLedger::new();
    ledger.add(&[RULES, &TypedLog::new(entries).path]);
    ledger
}

#[test]
fn an_audit_that_ends_before_an_upgrade_names_the_earlier_version() {
    let ledger = ledger_of([cluster_id(), parent("cron")]);
    ledger.add(&["--rules=1.9.5", &TypedLog::new([cluster_id(), parent("cron"), launch("cron", 3)]).path]);
    let audit = |until| ledger.answer(0, &["audit", "--until", until]).stdout;
    assert_eq!(audit("2"), "Every count is right. 2 entries, replayed as Nomad 1.0.4.\n");
    assert_eq!(audit("3"), "Every count is right. 3 entries, replayed as Nomad 1.9.5.\n");
}

#[test]
fn a_harmless_count_stays_harmless_after_its_purge_has_expired() {
    let eval = json!({"ID": EVAL, "Namespace": "default", "JobID": "cron/periodic-2", "Status": "complete"});
    let finish = command("EvalUpdate", json!({"Evals": [eval]}));
    let entries = [vec![parent("cron"), launch("cron", 2), finish, purge("cron"), parent("cron")], vec![barrier(); 4]];
    let ledger = TestLedger::new();
    ledger.add(&[RULES, "--retention=150s", &TypedLog::new(entries.concat()).path]);
    let audit = ledger.answer(0, &["audit", "--until=8"]).stdout;
    assert_has(&audit, "! cron: Dead is 0, should be at least 1");
    assert_has(&audit, "Since: 2026-01-01 00:05:00 UTC, entry 5");
    assert_has(&audit, "1 job is counted wrong now, which is harmless.");
}

/// Each of the last two entries removes an allocation that the group of `web` still counts.
fn growing_error_of_a_group() -> [Value; 4] {
    let job = json!({"ID": "web", "Namespace": "default", "CreateIndex": 1, "TaskGroups": [{"Name": "g", "Count": 3}]});
    let ids = [1, 2, 3].map(|number| format!("a000000{number}-0000-4000-8000-000000000000"));
    let allocs = ids.each_ref().map(|id| {
        json!({"ID": id, "Namespace": "default", "JobID": "web", "EvalID": EVAL, "TaskGroup": "g",
               "DesiredStatus": "run", "ClientStatus": "pending"})
    });
    [
        register(job.clone()),
        command("ApplyPlanResults", json!({"Job": job, "AllocsUpdated": allocs})),
        command("EvalDelete", json!({"Allocs": [ids[0]]})),
        command("EvalDelete", json!({"Allocs": [ids[1]]})),
    ]
}

#[test]
fn a_group_whose_error_has_grown_has_its_last_numbers() {
    let ledger = ledger_of(growing_error_of_a_group());
    assert_has(&ledger.answer(1, &["audit"]).stdout, "web: Starting in group g is 3, should be 1");
}

#[test]
fn a_group_whose_numbers_are_unknown_is_described_by_its_error() {
    let ledger = ledger_of(growing_error_of_a_group());
    let mut fault = raftscope::auditor::audit_path(&ledger.path).unwrap().report().faults[0].clone();
    fault.groups.clear();
    assert_has(&raftscope::audit::words::summary(&fault), "Starting in group g is 2 too high");
    fault.findings.clear();
    assert_has(&raftscope::audit::words::summary(&fault), "a count is wrong");
}

#[test]
fn the_short_name_of_a_child_is_not_taken_for_another_job() {
    let ledger = ledger_of([parent("cron"), launch("cron", 2), parent("periodic-24h")]);
    snapshot!(refusal(&["history", "periodic-2", &ledger.path]));
}

#[test]
fn a_review_counts_the_time_before_a_late_verdict_on_health_as_down() {
    let check = json!({"Name": "alive", "Type": "http", "Path": "/"});
    let web = service("web").update(json!({})).group(json!({"Services": [{"Name": "web", "Checks": [check]}]}));
    let mut story = Story::new();
    let old = story.start_job(&web);
    let new = story.wait(10.minutes()).deploy(old, &web.command("broken"));
    story.start(new).miss_healthy_deadline(new);
    let ledger = TestLedger::new();
    story.answer_to(&["audit", "--db", &ledger.path]).expect_code(0);
    let report = ledger.answer(0, &["report", "--format=md", "-o", "-"]).stdout;
    let row = report.lines().find(|line| line.starts_with("| web |")).unwrap();
    assert_eq!(row.split(" | ").nth(2), Some("5 min"), "{report}");
}
