//! A node's silences and returns, where its own ten events do not show them.

use jiff::ToSpan;
use serde_json::json;

use super::{all_of, all_problems, open_of, report, sentences};
use crate::support::story::Story;
use crate::support::transcript::{snapshot, transcript};

const LOG: &str = "reports/second-disconnect-dated-by-first/raft.tar.xz";
const BACKUP: &str = "reports/second-disconnect-dated-by-first/backup.snap";

#[test]
fn a_second_disconnect_has_its_own_start() {
    for evidence in [LOG, BACKUP] {
        assert_eq!(open_of("c1", all_problems(evidence))[0]["since"]["index"], 64, "{evidence}");
        assert_eq!(open_of("mailer", all_problems(evidence))[0]["cause"]["index"], 64, "{evidence}");
    }
}

#[test]
fn a_return_without_an_event_ends_the_first_disconnect() {
    let ended = all_of("c1", all_problems(LOG)).pop().unwrap();
    snapshot!(sentences(&ended));
    assert_eq!([&ended["since"]["index"], &ended["until"]["index"]], [25, 31]);
    assert_eq!(report(LOG, &["--until", "60", "c1"])["healthy_since"]["index"], 31);
}

#[test]
fn flaps_are_counted_beyond_the_events_of_a_node() {
    let mut story = Story::new();
    for _ in 0..23 {
        story.go_down("ash").wait(30.seconds()).come_back("ash").wait(30.seconds());
    }
    snapshot!(story.printed("doctor"));
}

#[test]
fn a_count_of_flaps_is_a_bound_unless_the_log_shows_the_calm_before_them() {
    let mut text = String::new();
    for calm in [1.minute(), 20.minutes()] {
        let mut story = Story::new();
        // These events have pushed every missed heartbeat out of the node's row in the snapshot.
        let events = vec![json!({"Subsystem": "Driver", "Message": "Healthy"}); 10];
        let first = story.change_node("ash", json!({"Events": events})).next_index();
        story.make_eligible("birch").wait(calm);
        for _ in 0..4 {
            story.go_down("ash").wait(30.seconds()).come_back("ash").wait(10.seconds());
        }
        let snapshot = story.snapshot(&[]);
        let answer = story.wait(1.second()).ask_compacted(first, &snapshot, &["doctor"]);
        text += &format!("# The log shows a calm of {calm:#}.\n{answer}");
    }
    snapshot!(text);
}

#[test]
fn disconnects_are_flaps_although_no_event_shows_a_return() {
    let mut story = Story::new();
    for _ in 0..4 {
        story.disconnect("ash").wait(30.seconds()).disconnect("ash").reconnect("ash").wait(30.seconds());
    }
    snapshot!(story.printed("doctor"));
}

/// The problem begins with the first miss, and the node is not flapping.
#[test]
fn the_further_misses_of_a_disconnected_node_are_one_silence() {
    let mut story = Story::new();
    for _ in 0..15 {
        story.disconnect("ash").wait(30.seconds());
    }
    snapshot!(story.printed("doctor"));
}

#[test]
fn a_snapshot_does_not_show_that_a_node_or_a_job_has_been_healthy_before_it() {
    snapshot!(transcript(&[
        "doctor ash reports/count-dated-by-the-read/backup.snap",
        "doctor web reports/outlives-its-replacement/backup.snap",
    ]));
}
