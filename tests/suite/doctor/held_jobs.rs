//! Jobs that have ended, and that an evaluation or a restore keeps from being dead.

use std::fs;

use jiff::ToSpan;
use serde_json::json;

use super::{DOCKER, printed};
use crate::support::parts::RecordedLog;
use crate::support::run::raftscope;
use crate::support::story::{Alloc, Story, periodic};
use crate::support::synth::history::{Entry, LogType};
use crate::support::synth::server::{Backend, StandInServer};
use crate::support::transcript::{snapshot, transcript};

#[test]
fn a_stopped_job_names_the_evaluation_that_keeps_it_pending() {
    snapshot!(transcript(&["doctor cache reports/stopped-job-stays-pending/raft.tar.xz"]));
}

/// The parent has no run under way, although Nomad calls the run pending.
#[test]
fn a_finished_run_and_its_parent_name_that_evaluation() {
    let log = "reports/finished-run-called-starting/raft.tar.xz";
    snapshot!(printed("doctor sync", log) + &printed("doctor sync/dispatch-1798804830-97320d1f", log));
}

/// Starts the first run of an hourly job that prohibits overlap. The run has an evaluation that waits for five hours.
fn run_with_delayed_eval() -> (Story, String, Alloc) {
    let mut story = Story::new();
    story.submit(&periodic("backup", "0 * * * *").schedule(json!({"ProhibitOverlap": true}))).wait(1.hour());
    let run = story.launch("backup");
    let alloc = story.place(&run, "ash");
    story.start(alloc).delay_eval(&run, "max-disconnect-timeout", 5.hours());
    (story, run, alloc)
}

#[test]
fn the_evaluation_is_the_cause_of_the_launches_that_its_run_blocks() {
    let (mut story, run, alloc) = run_with_delayed_eval();
    let open = story.succeed(alloc).wait(61.minutes()).printed("doctor");
    let ended = story.wait(4.hours()).complete_evals(&run).printed("doctor --all");
    snapshot!(open + &ended);
}

#[test]
fn the_evaluation_is_not_blamed_for_launches_that_were_due_while_its_run_worked() {
    let (mut story, _, alloc) = run_with_delayed_eval();
    let without_cause = story.wait(61.minutes()).succeed(alloc).wait(1.minute()).printed("doctor");
    let with_cause = story.wait(1.hour()).printed("doctor");
    snapshot!(without_cause + &with_cause);
}

#[test]
#[ignore = "runs in CI"]
fn a_restore_is_the_cause_of_the_launches_that_a_revived_run_blocks() {
    const MINUTE: i64 = 60_000_000_000;
    let log = RecordedLog::open(DOCKER);
    let last = log.entries.last().unwrap();
    let restore = last.index + 1;
    let time = last.appended_at.unwrap();
    let folder = tempfile::tempdir().unwrap();
    let mut server = StandInServer::new(folder.path(), Backend::Bolt);
    server.append(&log.entries);
    let backup = fs::read(log.snapshots[&1067].join("state.bin")).unwrap();
    server.snapshot_with_id(format!("{}-{restore}-{}", last.term, time / 1_000_000), restore, last.term, &backup);
    // The leader writes a no-op right after a restore.
    for (index, kind, minutes) in [(restore + 1, LogType::Noop, 0), (restore + 2, LogType::Barrier, 3)] {
        let appended_at = Some(time + minutes * MINUTE);
        server.append(&[Entry { index, term: last.term, kind, data: Vec::new(), appended_at }]);
    }
    let query = r#".problems[] | select(.check == "launches_blocked") | .cause.text"#;
    snapshot!(raftscope(["doctor", "--jq", query, "dump", folder.path().to_str().unwrap()]).stdout);
}
