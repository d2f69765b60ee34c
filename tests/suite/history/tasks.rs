//! `history` and `why` say why a task restarted, how batch work ended, and why an allocation still runs.

use serde_json::Value;

use crate::history::command::history;
use crate::support::commands::{fixture, run, run_to};
use crate::support::memo::Memo;
use crate::support::restart_log::RestartLog;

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

/// The texts of the events of one kind in a history.
fn texts(name: &str, kind: &str, case: &str) -> Vec<String> {
    let events = events_of(name, case);
    events.iter().filter(|event| event["kind"].as_str().unwrap().starts_with(kind)).map(text).collect()
}

/// The table of `why` for the only allocation of a job.
fn why(job: &str, case: &str) -> String {
    let events = history(&[job, "--all", &fixture(case)]);
    let placed = events.iter().find(|event| event["kind"] == "placed").unwrap();
    run_to(0, &["why", placed["object"].as_str().unwrap(), &fixture(case)]).stdout
}

#[track_caller]
fn assert_all(texts: &[String], count: usize, part: &str) {
    assert!(texts.len() == count && texts.iter().all(|text| text.contains(part)), "{count} of {part}: {texts:#?}");
}

#[test]
#[ignore = "slow"]
fn each_restart_has_the_reason_of_the_client() {
    let expected = [
        ("shop", 3, "restarts because a template changed, after rotator wrote variable nomad/jobs/shop at entry"),
        ("probed", 2, "restarts because a health check failed: check \"ready\" unhealthy"),
        ("crasher", 4, "ended with exit code 7; it restarts"),
        ("retried", 1, "ended with exit code 5; it restarts"),
    ];
    for case in [WHOLE, COMPACTED] {
        for (job, count, reason) in expected {
            assert_all(&texts(job, "task_restart", case), count, reason);
            assert!(why(job, case).contains(reason), "{job} in {case}");
        }
        assert_eq!(why("asked", case).matches("restarts because somebody asked for it").count(), 1);
    }
    assert_eq!(why("shop", WHOLE).matches("a template changed").count(), 3);
}

#[test]
fn a_table_folds_the_restarts_of_all_allocations() {
    let mut log = RestartLog::new("web", 2, 1);
    let mut last = 0;
    for _ in 0..3 {
        log.tick(600.0);
        log.restart(0, "Vault: new Vault token acquired");
        log.restart(1, "Vault: new Vault token acquired");
        last = log.report(&[0, 1]);
    }
    let table = run_to(0, &["history", "web", &log.path()]).stdout;
    let line = format!("the task got a new token (6 times in 20 min, in 2 allocations, the last at entry {last})");
    assert!(table.contains(&line) && table.matches("new token").count() == 1, "{table}");
    let crashes = run_to(0, &["history", "crasher", &fixture(COMPACTED)]).stdout;
    assert_eq!(crashes.matches("exit code 7").count(), 2, "{crashes}");
    assert!(crashes.contains("it restarts (4 times") && crashes.contains("it is not restarted again"), "{crashes}");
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
#[ignore = "slow"]
fn a_failed_deployment_has_the_reason_of_the_client() {
    for case in [WHOLE, COMPACTED] {
        let events = events_of("sick", case);
        let failed = events.iter().find(|event| event["kind"] == "deployment").unwrap();
        for name in ["sick", failed["object"].as_str().unwrap()] {
            assert_all(&texts(name, "task_unhealthy", case), 1, "by healthy_deadline of 8s");
        }
        assert!(why("sick", case).contains("by healthy_deadline of 8s"));
    }
}

#[test]
#[ignore = "slow"]
fn batch_work_succeeds_fails_or_is_killed() {
    let expected = [
        // The client stops a sidecar of `good`, and the follower of the leader task of `led`.
        ("good", "run_succeeded", "exit code 0"),
        ("led", "run_succeeded", "exit code 0"),
        ("retried", "run_succeeded", "exit code 0"),
        ("bad", "run_failed", "task app ended with exit code 4"),
        // Its task exits with 0 when it is interrupted.
        ("halted", "run_stopped", "by the stop of its job"),
        ("evicted", "run_stopped", "by preemption, to make room for allocation"),
        ("drained", "run_stopped", "s by the drain of node alder"),
    ];
    for case in [WHOLE, COMPACTED] {
        for (job, kind, words) in expected {
            assert_all(&texts(job, "run_", case), 1, words);
            assert_all(&texts(job, kind, case), 1, words);
            assert!(why(job, case).contains(words), "{job} in {case}");
        }
        assert!(texts("shop", "run_", case).is_empty());
    }
}

#[test]
fn a_killed_run_is_in_the_answers_for_its_parent_and_its_allocation() {
    let runs = texts("export", "run_", WHOLE);
    assert_all(&runs, 2, "was killed after");
    assert!(runs[0].ends_with("by the stop of its job") && runs[1].ends_with("by the drain of node alder"), "{runs:?}");
    let why = run_to(0, &["why", "78b33e07", &fixture(WHOLE)]).stdout;
    assert!(why.contains(&runs[1]) && !why.contains(&runs[0]), "{why}");
    assert!(why.find("is being stopped").unwrap() < why.find("78b33e07 complete").unwrap(), "{why}");
}

#[test]
fn a_backup_says_no_more_than_its_rows_prove() {
    let events = |job| history(&[job, &fixture(BACKUP)]).iter().map(text).collect::<Vec<_>>().join("\n");
    assert!(events("drained").ends_with("was killed after 61 s by a drain or a request to stop the allocation"));
    assert!(events("good").contains("succeeded"));
    assert_eq!(events("renew").matches("exit code 3").count(), 3);
    // The exit before the first remaining restart was requested, but the signal has dropped out of the list.
    let shop = events("shop");
    assert!(shop.contains("the event with the reason is gone") && !shop.contains("signal 2"), "{shop}");
    assert!(shop.contains("because a template changed") && !shop.contains("rotator"), "{shop}");
}

#[test]
#[ignore = "slow"]
fn an_allocation_that_ignores_its_stop_still_runs() {
    for case in [WHOLE, COMPACTED] {
        let stubborn = why("stubborn", case);
        assert!(stubborn.contains("task app is being stopped: Sent interrupt. Waiting 29s before force killing"));
        assert!(stubborn.lines().last().unwrap().contains("was told to stop, but still runs"), "{stubborn}");
        assert!(!why("halted", case).contains("still runs") && !why("good", case).contains("is being stopped"));
    }
}

#[test]
fn a_parent_has_the_launches_of_its_dispatched_schedules() {
    for case in [WHOLE, COMPACTED] {
        assert_all(&texts("renew", "launched", case), 3, "launched dispatch-");
        assert_all(&texts("renew", "run_failed", case), 3, "exit code 3");
    }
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
    let why = run(&["why", "e9d3cafc", "--patch", &patch, &fixture(WHOLE)]).stdout;
    assert!(why.contains("is being stopped: [args#1] at https://[Credential#2]@host"), "{why}");
}
