//! `history --follow` as a log shipper sees it.

use serde_json::{Value, json};

use super::program::Following;
use super::{BACKENDS, server};
use crate::support::commands::{check_schema, fixture, refused};
use crate::support::synth::dispatches::Dispatches;
use crate::support::synth::server::{Backend, StandInServer};

fn brief(lines: &[Value]) -> Vec<String> {
    for line in lines {
        check_schema("history-follow", line);
    }
    lines.iter().map(|line| format!("{}/{} {}", line["index"], line["term"], line["kind"].as_str().unwrap())).collect()
}

fn since(moment: &Value, path: &std::path::Path) -> Following {
    Following::with(&["history", "--follow", "--since", moment.as_str().unwrap()], path)
}

#[test]
fn it_waits_for_a_server_and_prints_the_last_entries_before_sigterm_ends_it() {
    for backend in BACKENDS {
        let dir = tempfile::tempdir().unwrap();
        let mut log = Dispatches::new(100);
        let following = Following::with(&["history", "--follow"], dir.path());
        let mut server = StandInServer::new(dir.path(), backend);
        server.append(&log.take(1));
        let lines = following.take(2);
        assert_eq!(brief(&lines), ["1/2 registered", "2/2 dispatched"]);
        // Shippers store IDs, so no release may change them.
        assert_eq!(lines[0]["id"], "1-2-0ade43e61560");
        server.append(&log.take(1));
        assert_eq!(brief(&following.terminate()), ["3/2 dispatched"]);
    }
}

#[test]
#[ignore = "runs in CI"]
fn overwritten_acts_are_retracted_also_after_a_pause() {
    for backend in BACKENDS {
        let (dir, mut server) = server(backend);
        let mut log = Dispatches::new(100);
        server.append(&log.take(2));
        server.append(&log.clone().take(2));
        let following = Following::with(&["history", "--follow"], dir.path());
        let old = following.take(5);
        log.term = 3;
        server.append(&log.take(1));
        let new = following.terminate();
        assert_eq!(brief(&new), ["4/2 retracted", "5/2 retracted", "4/3 dispatched"]);
        assert_eq!([&new[0]["retracts"], &new[1]["retracts"]], [&old[3]["id"], &old[4]["id"]]);

        let resumed = since(&old[4]["id"], dir.path()).terminate();
        assert_eq!(brief(&resumed), ["5/2 retracted", "4/3 dispatched"]);
        assert_eq!((&resumed[0]["overwritten_from"], &resumed[1]), (&json!(4), &new[2]));
    }
}

#[test]
#[ignore = "runs in CI"]
fn since_resumes_after_an_id_at_an_index_or_with_a_gap() {
    let (dir, mut server) = server(Backend::Bolt);
    let mut log = Dispatches::new(100);
    server.append(&log.take(5));
    let all = Following::with(&["history", "--follow"], dir.path()).terminate();
    assert_eq!(since(&all[2]["id"], dir.path()).terminate(), all[3..]);
    assert_eq!(since(&json!("3"), dir.path()).terminate(), all[2..]);

    let early = since(&json!("8"), dir.path());
    server.append(&log.take(2));
    assert_eq!(brief(&early.terminate()), ["8/2 dispatched"]);

    server.snapshot(8, 2, &log.state());
    server.compact(3);
    let late = since(&all[1]["id"], dir.path()).terminate();
    assert_eq!(brief(&late), ["5/0 gap", "6/2 dispatched", "7/2 dispatched", "8/2 dispatched"]);
    assert_eq!((&late[0]["text"], &late[1]["id"]), (&json!("entries 3 to 5 are not in this log"), &all[5]["id"]));
}

#[test]
fn a_directory_that_is_away_for_a_while_is_followed_on() {
    let (dir, mut server) = server(Backend::Bolt);
    let mut log = Dispatches::new(100);
    server.append(&log.take(1));
    let following = since(&json!("3"), dir.path());
    let away = dir.path().with_extension("away");
    std::fs::rename(dir.path(), &away).unwrap();
    following.waits_for("it is tried again");
    server.append(&log.take(1));
    std::fs::rename(away, dir.path()).unwrap();
    assert_eq!(brief(&following.terminate()), ["3/2 dispatched"]);
}

#[test]
#[ignore = "runs in CI"]
fn what_cannot_be_followed_is_refused() {
    let log = fixture("oracles/healthy");
    for command in ["history", "logs", "restarts"] {
        refused(&[command, "--follow", "--json", &log], &["table or ndjson"]);
        refused(&[command, "--follow", "--until", "5", &log], &["leave out --until"]);
        refused(&[command, "--follow", "-"], &["standard input"]);
        refused(&[command, "--follow", &fixture("README.md")], &["README.md"]);
    }
}
