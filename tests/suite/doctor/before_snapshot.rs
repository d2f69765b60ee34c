//! The entries before the oldest snapshot count, even for jobs that the snapshot no longer has.

use jiff::ToSpan;
use serde_json::{Value, json};

use super::{all_problems, list, names, problem, sentences, still_open};
use crate::support::commands::{fixture, run};
use crate::support::parts::RecordedLog;
use crate::support::story::{Alloc, Story, periodic, service};
use crate::support::transcript::snapshot;

const FAILED_RUNS: &str = "reports/failed-runs-collected";
const MASS_PURGE: &str = "reports/mass-purge-before-snapshot";
const PURGED_PROVIDER: &str = "reports/provider-gone-before-snapshot";
const DOCTOR: &[&str] = &["doctor", "--json"];
const YEARLY: &str = "0 0 1 6 *";
const SERVICES: [&str; 4] = ["cart", "mail", "search", "shop"];

fn open_problems(evidence: &str) -> Vec<Value> {
    list(&run(&["doctor", "--json", evidence]).json()["problems"]).to_vec()
}

fn verdicts(problems: &[Value]) -> Vec<Value> {
    let verdict = |own: &Value| json!([own["check"], own["object"], own["severity"], own["cause"]["index"]]);
    problems.iter().map(verdict).collect()
}

/// Checks that the compacted log of a case, and its ledger, have the open problems and the causes of the whole log.
#[track_caller]
fn assert_like_whole_log(case: &str) {
    let compacted = format!("{case}/raft.tar.xz");
    let found = still_open(all_problems(&compacted));
    assert_eq!(verdicts(&found), verdicts(&still_open(all_problems(&format!("{case}/whole.tar.xz")))));

    let folder = tempfile::tempdir().unwrap();
    let ledger = folder.path().join("ledger.db").display().to_string();
    run(&["audit", "--db", &ledger, &fixture(&compacted)]);
    let identities = |all: &[Value]| all.iter().map(|own| json!([own["id"], own["text"]])).collect::<Vec<_>>();
    assert_eq!(identities(&open_problems(&ledger)), identities(&found));
}

#[test]
fn runs_that_failed_and_were_collected_still_count() {
    assert_like_whole_log(FAILED_RUNS);
    let failing = problem(&format!("{FAILED_RUNS}/raft.tar.xz"), "runs_failing db-dump");
    snapshot!(sentences(&failing));
}

#[test]
fn a_collected_success_makes_the_count_exact() {
    let mut log = RecordedLog::open(&format!("{FAILED_RUNS}/raft.tar.xz"));
    log.entries = RecordedLog::open(&format!("{FAILED_RUNS}/whole.tar.xz")).entries;
    let copy = log.part(|index| index > 16, &[61]);
    snapshot!(sentences(&open_problems(copy.path().to_str().unwrap())[0]));
}

/// The count is exact unless a failure lies between the copies.
#[test]
fn a_later_copy_continues_the_count_of_an_earlier_one() {
    let whole = RecordedLog::open(&format!("{FAILED_RUNS}/whole.tar.xz"));
    let compacted = RecordedLog::open(&format!("{FAILED_RUNS}/raft.tar.xz"));
    // The runs fail at the entries 33, 39, 45 and 50.
    let mut text = String::new();
    for first in [24, 40, 46] {
        let folder = tempfile::tempdir().unwrap();
        let ledger = folder.path().join("ledger.db").display().to_string();
        for copy in [whole.part(|index| index < 40, &[]), compacted.part(|index| index >= first, &[61])] {
            run(&["audit", "--db", &ledger, copy.path().to_str().unwrap()]);
        }
        let problems = open_problems(&ledger);
        assert_eq!(verdicts(&problems), [json!(["runs_failing", "db-dump", "error", 27])], "from entry {first}");
        text += &format!("# The later copy begins at entry {first}.\n{}", sentences(&problems[0]));
    }
    snapshot!(text);
}

#[test]
fn a_mass_purge_is_a_burst_of_stops() {
    assert_like_whole_log(MASS_PURGE);
    snapshot!(sentences(&problem(&format!("{MASS_PURGE}/raft.tar.xz"), "stopped_in_bulk ledger")));
}

#[test]
fn a_purged_provider_is_the_cause() {
    assert_like_whole_log(PURGED_PROVIDER);
}

/// Returns the problems of a story whose log begins at `first`, and ends just after a snapshot with these jobs.
fn problems_after_compaction(story: &mut Story, first: u64, jobs: &[&str]) -> Vec<Value> {
    let snapshot = story.snapshot(jobs);
    list(&story.wait(1.second()).ask_compacted(first, &snapshot, DOCTOR).json()["problems"]).to_vec()
}

/// Launches `backup`, lets `end` end the run, and purges the run.
fn run_backup(story: &mut Story, end: fn(&mut Story, Alloc) -> &mut Story) {
    let run = story.wait(1.minute()).launch("backup");
    let alloc = story.place(&run, "ash");
    end(story.start(alloc), alloc).purge(&run);
}

#[test]
fn a_later_success_or_a_new_parent_ends_the_failures() {
    let mut story = Story::new();
    let first = story.submit(&periodic("backup", YEARLY)).next_index();
    run_backup(&mut story, Story::fail);
    run_backup(&mut story, Story::fail);
    snapshot!(sentences(&problems_after_compaction(&mut story, first, &["backup"])[0]));

    let mut replaced = story.clone();
    replaced.purge("backup").submit(&periodic("backup", YEARLY));
    assert_eq!(names(&problems_after_compaction(&mut replaced, first, &["backup"])), [""; 0]);

    run_backup(&mut story, Story::succeed);
    assert_eq!(names(&problems_after_compaction(&mut story, first, &["backup"])), [""; 0]);
}

#[test]
fn the_update_of_a_parent_explains_a_run_that_cannot_be_placed() {
    let mut story = Story::new();
    let first = story.submit(&periodic("backup", YEARLY)).next_index();
    run_backup(&mut story, Story::succeed);
    let update = story.next_index();
    let snapshot = story.submit(&periodic("backup", YEARLY).memory(99_000)).wait(1.minute()).snapshot(&["backup"]);
    let run = story.launch("backup");
    story.find_no_memory(&run).wait(10.minutes());
    for answer in [story.answer_to(DOCTOR), story.ask_compacted(first, &snapshot, DOCTOR)] {
        assert_eq!(verdicts(list(&answer.json()["problems"])), [json!(["unplaceable", "backup", "error", update])]);
    }
}

/// Starts the services, each with a deployment, and returns their allocations.
fn healthy_services(story: &mut Story) -> [Alloc; 4] {
    SERVICES.map(|name| story.start_job(&service(name).update(json!({}))))
}

#[test]
fn a_job_that_was_registered_again_leaves_the_burst() {
    let mut story = Story::new();
    let first = story.next_index();
    for (name, alloc) in SERVICES.into_iter().zip(healthy_services(&mut story)) {
        story.purge(name).shut_down(alloc);
    }
    // These jobs are purged again before they work.
    for name in ["cart", "mail"] {
        story.wait(10.minutes()).submit(&service(name)).purge(name);
    }
    let expected = ["stopped_in_bulk search", "stopped_in_bulk shop"];
    assert_eq!(names(list(&story.answer_to(DOCTOR).json()["problems"])), expected);
    assert_eq!(names(&problems_after_compaction(&mut story, first, &[])), expected);
}

#[test]
fn allocations_without_a_known_job_confirm_only_a_purge_that_stands_alone() {
    let mut text = String::new();
    for pause in [3000, 0] {
        let mut story = Story::new();
        let allocs = healthy_services(&mut story);
        let first = story.next_index();
        for (name, alloc) in SERVICES.into_iter().zip(allocs) {
            story.wait(pause.milliseconds()).purge(name).shut_down(alloc);
        }
        let problems = problems_after_compaction(&mut story, first, &[]);
        assert_eq!(names(&problems), SERVICES.map(|name| format!("stopped_in_bulk {name}")));
        text += &format!("# The purges are {pause} ms apart.\n{}", sentences(&problems[3]));
    }
    snapshot!(text);
}

/// Only `search` is known to have been working.
#[test]
fn a_kill_long_after_a_purge_does_not_confirm_that_the_purged_job_was_working() {
    let mut story = Story::new();
    let [cart, mail, search, shop] = healthy_services(&mut story);
    story.stop_job(shop).shut_down(shop);
    let slow = story.start_job(&service("slow").update(json!({})));
    let first = story.purge("slow").next_index();
    for (name, alloc) in SERVICES.into_iter().zip([cart, mail, search]) {
        story.purge(name).shut_down(alloc).wait(3.seconds());
    }
    story.purge("shop").wait(30.seconds()).shut_down(slow);
    let problems = problems_after_compaction(&mut story, first, &[]);
    snapshot!(sentences(&problems[2]) + &sentences(&problems[3]));
}

#[test]
fn purging_jobs_that_were_stopped_before_the_log_is_no_problem() {
    let mut story = Story::new();
    let allocs = healthy_services(&mut story);
    for alloc in allocs {
        story.wait(10.minutes()).stop_job(alloc).shut_down(alloc);
    }
    let first = story.wait(1.hour()).next_index();
    for (name, alloc) in SERVICES.into_iter().zip(allocs) {
        // A client reports an allocation once more when the servers have deleted it.
        story.purge(name).report(alloc, "complete");
    }
    assert_eq!(names(&problems_after_compaction(&mut story, first, &[])), [""; 0]);
}

/// One entry has changed several allocations of j64, and their tasks ended at different times.
#[test]
fn the_start_of_a_status_is_the_same_in_every_run() {
    // Each run has its own order of hash maps.
    for _ in 0..3 {
        let folder = tempfile::tempdir().unwrap();
        let ledger = folder.path().join("ledger.db").display().to_string();
        run(&["audit", "--db", &ledger, &fixture("replay/tables/eval-filter/779.snap")]);
        let sql = "SELECT facts ->> '$.degraded.since.time' FROM health WHERE object = 'j64'";
        let since: String = rusqlite::Connection::open(&ledger).unwrap().query_row(sql, [], |row| row.get(0)).unwrap();
        assert_eq!(since, "2026-12-25T22:11:21.001323433Z");
    }
}
