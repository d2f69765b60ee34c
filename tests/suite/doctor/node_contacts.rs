//! A node's silences and returns, where its own ten events do not show them.

use jiff::ToSpan;
use serde_json::json;

use super::{all_of, all_problems, assert_prints, open_of, report, says};
use crate::support::story::Story;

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
    says(&ended, "was disconnected");
    assert_eq!([&ended["since"]["index"], &ended["until"]["index"]], [25, 31]);
    assert_eq!(report(LOG, &["--until", "60", "c1"])["healthy_since"]["index"], 31);
}

#[test]
fn flaps_are_counted_beyond_the_events_of_a_node() {
    let mut story = Story::new();
    for _ in 0..23 {
        story.go_down("ash").wait(30.seconds()).come_back("ash").wait(30.seconds());
    }
    let text = story.ask(&["doctor"]).stdout;
    assert!(text.contains("it went down 23 times in 22 min"), "{text}");
}

#[test]
fn a_count_of_flaps_is_a_bound_unless_the_log_shows_the_calm_before_them() {
    for (calm, words) in [(1.minute(), "it went down at least 4 times"), (20.minutes(), "it went down 4 times")] {
        let mut story = Story::new();
        // These events have pushed every missed heartbeat out of the node's row in the snapshot.
        let events = vec![json!({"Subsystem": "Driver", "Message": "Healthy"}); 10];
        let first = story.change_node("ash", json!({"Events": events})).next_index();
        story.make_eligible("birch").wait(calm);
        for _ in 0..4 {
            story.go_down("ash").wait(30.seconds()).come_back("ash").wait(10.seconds());
        }
        let snapshot = story.snapshot(&[]);
        let text = story.wait(1.second()).ask_compacted(first, &snapshot, &["doctor"]).stdout;
        assert!(text.contains(words), "{text}");
    }
}

#[test]
fn disconnects_are_flaps_although_no_event_shows_a_return() {
    let mut story = Story::new();
    for _ in 0..4 {
        story.disconnect("ash").wait(30.seconds()).disconnect("ash").reconnect("ash").wait(30.seconds());
    }
    let text = story.ask(&["doctor"]).stdout;
    assert!(text.contains("it went down 4 times"), "{text}");
}

#[test]
fn the_further_misses_of_a_disconnected_node_are_one_silence() {
    let mut story = Story::new();
    for _ in 0..15 {
        story.disconnect("ash").wait(30.seconds());
    }
    let text = story.ask(&["doctor"]).stdout;
    assert!(text.contains("since 00:00:00") && !text.contains("flapping"), "{text}");
}

#[test]
fn a_snapshot_does_not_show_that_a_node_or_a_job_has_been_healthy_before_it() {
    assert_prints(
        "doctor ash",
        "reports/count-dated-by-the-read/backup.snap",
        &["is healthy, and has been ready since"],
    );
    assert_prints(
        "doctor web",
        "reports/outlives-its-replacement/backup.snap",
        &["is healthy, and has been running since"],
    );
}
