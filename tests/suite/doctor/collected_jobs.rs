//! Garbage collection removes a failed batch job, but does not repair it.

use jiff::ToSpan;
use serde_json::{Value, json};

use super::{all_problems, list, names, printed, problem, sentences};
use crate::follow::recordings::Playback;
use crate::support::commands::{fixture, run_to};
use crate::support::story::{Story, batch};
use crate::support::synth::history::{Entry, LogType};
use crate::support::synth::server::{Backend, StandInServer};
use crate::support::transcript::snapshot;

/// Entry 36 purges `scratch`, entry 40 collects the other jobs, and entry 49 shows that `migrate` runs again.
const LOG: &str = "reports/collected-batch-jobs/raft.tar.gz";

#[test]
fn a_purge_or_a_new_run_ends_the_problem_and_garbage_collection_does_not() {
    assert_eq!(problem(LOG, "task_failed scratch")["until"]["index"], 36);
    assert_eq!(problem(LOG, "task_failed migrate")["until"]["index"], 49);
    let backfill = problem(LOG, "task_failed backfill");
    assert_eq!(backfill["open"], true);
    snapshot!(sentences(&backfill));
}

#[test]
fn the_problem_ends_a_day_after_the_job_was_collected() {
    let collected: jiff::Timestamp = "2026-12-27T00:22:51Z".parse().unwrap();
    let dir = tempfile::tempdir().unwrap();
    let mut server = StandInServer::new(dir.path(), Backend::Bolt);
    Playback::of(&[LOG]).play(usize::MAX, &mut server, u64::MAX);
    for (index, minutes, code) in [(51, 24 * 60 - 1, 1), (52, 24 * 60 + 1, 0)] {
        let appended_at = Some((collected + jiff::SignedDuration::from_mins(minutes)).as_nanosecond() as i64);
        server.append(&[Entry { index, term: 2, kind: LogType::Barrier, data: Vec::new(), appended_at }]);
        run_to(code, &["doctor", "backfill", dir.path().to_str().unwrap()]);
    }
}

/// The answer must not say that the job succeeded.
#[test]
fn the_failure_of_a_sysbatch_job_outlasts_its_allocation() {
    let log = "reports/collected-sysbatch-failure/raft.tar.xz";
    assert_eq!(problem(log, "task_failed patch")["open"], true);
    snapshot!(printed("doctor patch", log));
}

#[test]
fn a_backup_shows_failures_by_the_traces_that_a_collection_has_left() {
    let backup = "reports/collected-failures/backup.snap";
    let mut found = names(&all_problems(backup));
    found.sort();
    assert_eq!(found, ["deployment_failed shop", "run_unfinished patch"]);
    snapshot!(printed("doctor upgrade", backup));
}

#[test]
fn a_state_without_summaries_gives_no_all_clear_for_a_batch_job() {
    let backup = fixture("reports/collected-failures/backup.snap");
    let mut print = run_to(0, &["state", "--json", &backup]).json();
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("state.json");
    let ask = |code, print: &Value| {
        std::fs::write(&path, print.to_string()).unwrap();
        run_to(code, &["doctor", "--json", "patch", path.to_str().unwrap()]).json()
    };
    assert_eq!(ask(1, &print)["problems"][0]["check"], "run_unfinished");
    print.as_object_mut().unwrap().remove("JobSummaries");
    assert_eq!(ask(3, &print)["coverage"]["answered"], false);
}

#[test]
fn a_sysbatch_job_succeeds_if_it_runs_again_where_it_had_failed() {
    let mut story = Story::new();
    let failed = story.submit(&batch("patch").job(json!({"Type": "sysbatch"}))).place("patch", "ash");
    let slow = story.place("patch", "birch");
    story.start(failed).start(slow).fail(failed).wait(1.hour()).collect(&[failed]);
    assert_eq!(names(list(&story.answer_to(&["doctor", "--json"]).json()["problems"])), ["task_failed patch"]);

    let again = story.evaluate("patch").place("patch", "ash");
    story.start(again).succeed(again).wait(1.hour()).collect(&[again]).succeed(slow).complete_evals("patch");
    snapshot!(story.printed("doctor patch"));
}

/// Returns the open problems of a story whose log begins at `first`, and goes on for some hours after a snapshot.
fn problems_after_snapshot(story: &Story, first: u64, hours: i64) -> Vec<Value> {
    let snapshot = story.snapshot(&[]);
    list(&story.clone().wait(hours.hours()).ask_compacted(first, &snapshot, &["doctor", "--json"]).json()["problems"])
        .to_vec()
}

#[test]
fn a_failed_job_that_was_collected_before_the_oldest_snapshot_is_listed() {
    let mut story = Story::new();
    let first = story.next_index();
    let failed = story.start_job(&batch("backfill"));
    let succeeded = story.start_job(&batch("migrate"));
    let purged = story.start_job(&batch("scratch"));
    story.fail(failed).succeed(succeeded).fail(purged).purge("scratch").wait(4.hours());
    story.collect(&[failed, succeeded]).collect_job("backfill").collect_job("migrate");

    let problems = problems_after_snapshot(&story, first, 23);
    assert_eq!(names(&problems), ["task_failed backfill"]);
    snapshot!(sentences(&problems[0]));
    assert_eq!(problems[0]["severity"], "error");
    assert_eq!(names(&problems_after_snapshot(&story, first, 25)), [""; 0]);

    let again = story.start_job(&batch("backfill"));
    story.succeed(again).collect(&[again]).collect_job("backfill");
    assert_eq!(names(&problems_after_snapshot(&story, first, 1)), [""; 0]);
}

#[test]
fn an_allocation_that_was_updated_in_place_fails_for_the_new_version() {
    let mut story = Story::new();
    let first = story.next_index();
    let updated = story.start_job(&batch("backfill"));
    let added = story.submit(&batch("backfill").count(2)).update_in_place(updated).place_number("backfill", 1, "ash");
    story.start(added).succeed(added).fail(updated).wait(4.hours());
    story.collect(&[updated, added]).collect_job("backfill");
    assert_eq!(names(&problems_after_snapshot(&story, first, 1)), ["task_failed backfill"]);
}
