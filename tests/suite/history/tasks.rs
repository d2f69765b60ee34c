//! `history` and `why` say why a task restarted, how batch work ended, and why an allocation still runs.

use serde_json::Value;

use crate::history::command::{history, listing};
use crate::support::commands::{fixture, run, run_to};
use crate::support::memo::Memo;
use crate::support::restart_log::RestartLog;
use crate::support::transcript::{snapshot, transcript_to};

const WHOLE: &str = "reports/task-outcomes/1.11.3.tar.xz";
/// All of its task events are in entries that are older than its snapshot.
const COMPACTED: &str = "reports/task-outcomes/1.7.7-compacted.tar.xz";
const BACKUP: &str = "reports/task-outcomes/1.11.3.snap";

fn text(event: &Value) -> String {
    event["text"].as_str().unwrap().to_owned()
}

/// The history of an object in a recording.
fn events_of(name: &str, case: &str) -> Vec<Value> {
    static HISTORIES: Memo<Vec<Value>> = Memo::new();
    HISTORIES.get(&format!("{name} {case}"), || history(&[name, &fixture(case)]))
}

/// Returns a heading, and under it the kind and the text of each event whose kind begins with `kind`.
fn texts(name: &str, kind: &str, case: &str) -> String {
    let mut texts = format!("{name} in {case}:\n");
    for event in events_of(name, case) {
        let own_kind = event["kind"].as_str().unwrap();
        if own_kind.starts_with(kind) {
            texts += &format!("  {own_kind}: {}\n", text(&event));
        }
    }
    texts
}

/// Fails unless `why` on the job's only allocation has the text of the first event of this kind.
#[track_caller]
fn assert_why_repeats(job: &str, kind: &str, case: &str) {
    let table = why(job, case);
    let events = events_of(job, case);
    let first = events.iter().find(|event| event["kind"].as_str().unwrap().starts_with(kind)).unwrap();
    assert!(table.contains(&text(first)), "{first} is not in\n{table}");
}

/// The table of `why` for the only allocation of a job.
fn why(job: &str, case: &str) -> String {
    let events = history(&[job, "--all", &fixture(case)]);
    let placed = events.iter().find(|event| event["kind"] == "placed").unwrap();
    run_to(0, &["why", placed["object"].as_str().unwrap(), &fixture(case)]).stdout
}

#[test]
#[ignore = "slow"]
fn each_restart_has_the_reason_of_the_client() {
    let mut restarts = String::new();
    for case in [WHOLE, COMPACTED] {
        for job in ["shop", "probed", "crasher", "retried"] {
            restarts += &texts(job, "task_restart", case);
            assert_why_repeats(job, "task_restart", case);
        }
    }
    snapshot!(restarts);
    // Each restart has one line.
    snapshot!([why("asked", WHOLE), why("asked", COMPACTED), why("shop", WHOLE)].join("\n"));
}

#[test]
fn a_table_folds_the_restarts_of_all_allocations() {
    let mut log = RestartLog::new("web", 2, 1);
    for _ in 0..3 {
        log.tick(600.0);
        log.restart(0, "Vault: new Vault token acquired");
        log.restart(1, "Vault: new Vault token acquired");
        log.report(&[0, 1]);
    }
    snapshot!(transcript_to(0, &[&format!("history web {}", log.path()), &format!("history crasher {COMPACTED}")]));
}

#[test]
fn a_restart_names_no_write_that_came_before_the_previous_restart() {
    // Entry 112 is the write before the second restart.
    let patch = "112: .Var.Path = \"other/path\"";
    let ran = run(&["history", "shop", "--patch", patch, "--format", "ndjson", &fixture(WHOLE)]);
    let restarts = ran.ndjson().into_iter().filter(|event| event["kind"] == "task_restart");
    assert_eq!(restarts.map(|event| text(&event).contains("rotator")).collect::<Vec<_>>(), [true, false, true]);
}

#[test]
#[ignore = "runs in CI"]
fn a_failed_deployment_has_the_reason_of_the_client() {
    let mut reasons = String::new();
    for case in [WHOLE, COMPACTED] {
        let events = events_of("sick", case);
        let failed = events.iter().find(|event| event["kind"] == "deployment").unwrap();
        for name in ["sick", failed["object"].as_str().unwrap()] {
            reasons += &texts(name, "task_unhealthy", case);
        }
        assert_why_repeats("sick", "task_unhealthy", case);
    }
    snapshot!(reasons);
}

#[test]
#[ignore = "slow"]
fn batch_work_succeeds_fails_or_is_killed() {
    let expected = [
        // The client stops a sidecar of `good`, and the follower of the leader task of `led`.
        ("good", "run_succeeded"),
        ("led", "run_succeeded"),
        ("retried", "run_succeeded"),
        ("bad", "run_failed"),
        // Its task exits with 0 when it is interrupted.
        ("halted", "run_stopped"),
        ("evicted", "run_stopped"),
        ("drained", "run_stopped"),
    ];
    let mut endings = String::new();
    for case in [WHOLE, COMPACTED] {
        for (job, kind) in expected {
            endings += &texts(job, "run_", case);
            assert_why_repeats(job, kind, case);
        }
        // A service has no runs.
        endings += &texts("shop", "run_", case);
    }
    snapshot!(endings);
}

/// The allocation belongs to the second run, so `why` must lack the first.
#[test]
fn a_killed_run_is_in_the_answers_for_its_parent_and_its_allocation() {
    snapshot!(texts("export", "run_", WHOLE) + &transcript_to(0, &[&format!("why 78b33e07 {WHOLE}")]));
}

/// The signal for the first remaining restart of `shop` has dropped out of the list, so it must have no reason.
/// No row shows that `rotator` changed the template.
#[test]
fn a_backup_says_no_more_than_its_rows_prove() {
    snapshot!(["drained", "good", "renew", "shop"].map(|job| listing(&format!("{job} {BACKUP}"))).concat());
}

/// `halted` has ended and so must not be said to run, and nobody stopped `good`.
#[test]
#[ignore = "runs in CI"]
fn an_allocation_that_ignores_its_stop_still_runs() {
    for case in [WHOLE, COMPACTED] {
        snapshot!(["stubborn", "halted", "good"].map(|job| why(job, case)).join("\n"));
    }
}

#[test]
fn a_parent_has_the_launches_of_its_dispatched_schedules() {
    snapshot!(
        [WHOLE, COMPACTED].map(|case| texts("renew", "launched", case) + &texts("renew", "run_failed", case)).concat()
    );
}

#[test]
#[ignore = "slow"]
fn a_ledger_has_the_same_histories() {
    for case in [WHOLE, COMPACTED] {
        let dir = tempfile::tempdir().unwrap();
        let ledger = dir.path().join("ledger.db").to_str().unwrap().to_owned();
        run_to(0, &["audit", "--exit-zero", "--db", &ledger, &fixture(case)]);
        for job in ["shop", "probed", "crasher", "sick", "bad", "evicted", "drained", "export", "renew"] {
            assert_eq!(history(&[job, &ledger]), events_of(job, case), "{job} in {case}");
        }
    }
}

#[test]
fn the_message_of_a_kill_loses_the_secrets_of_its_job() {
    let message = "trap '' INT TERM; while :; do sleep 5; done at https://me:hunter2@host";
    let patch = format!("152: .Alloc[0].TaskStates.app.Events[-1].DisplayMessage = \"{message}\"");
    let why = run(&["why", "e9d3cafc", "--patch", &patch, &fixture(WHOLE)]);
    assert!(!why.stdout.contains("hunter2") && !why.stdout.contains("trap"), "{}", why.stdout);
    snapshot!(why.grep("@host").stdout);
}
