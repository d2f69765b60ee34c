//! Other commands beside a server that compacts its log.

use super::program::Following;
use super::recordings::Playback;
use super::{BACKENDS, server};
use crate::common::{fixture, run_to};
use crate::support::synth::dispatches::Dispatches;
use crate::support::synth::server::Backend;

#[test]
fn logs_prints_each_entry_once_and_warns_of_overwritten_ones() {
    for backend in BACKENDS {
        let ((dir, mut server), mut log) = (server(backend), Dispatches::new(100));
        server.append(&log.take(3));
        let following = Following::with(&["logs", "--follow", "--since", "-2"], dir.path());
        server.compact(2);
        server.append(&log.clone().take(1));
        let mut rows = following.take(3);
        log.term = 3;
        server.append(&log.take(2));
        following.waits_for("a new leader overwrote entry 5 ");
        rows.extend(following.terminate());
        let places: Vec<String> = rows.iter().map(|row| format!("{}/{}", row["Index"], row["Term"])).collect();
        assert_eq!(places, ["3/2", "4/2", "5/2", "5/3", "6/3"]);
    }
}

#[test]
fn restarts_prints_the_steps_of_every_restart_once() {
    let name = "real-2.0.5/s1";
    let ((dir, mut server), mut playback) = (server(Backend::Bolt), Playback::of(&[name]));
    let restarts = run_to(0, &["restarts", "--format", "ndjson", &fixture(name)]).ndjson();
    playback.play(restarts[0]["last_index"].as_u64().unwrap() as usize - 1, &mut server, u64::MAX);
    let following = Following::with(&["restarts", "--follow"], dir.path());
    playback.play(usize::MAX, &mut server, u64::MAX);
    let printed = following.terminate();
    for id in restarts.iter().map(|restart| restart["id"].as_str().unwrap()) {
        let mut steps = run_to(0, &["restarts", "--id", id, "--format", "ndjson", &fixture(name)]).ndjson();
        steps.iter_mut().for_each(|step| step["restart"] = id.into());
        assert_eq!(Vec::from_iter(printed.iter().filter(|step| step["restart"] == id).cloned()), steps);
    }
}

/// The reader of the output stalls, as a pager does, while the server replaces its whole log.
#[cfg(target_os = "linux")]
#[test]
fn a_listing_outlasts_a_compaction() {
    use std::io::{BufRead, BufReader};
    use std::process::{Command, Stdio};

    let ((dir, mut server), mut log) = (server(Backend::Bolt), Dispatches::new(2000));
    server.append(&log.take(999));
    // `flock` holds the lock that a server would.
    let mut command = Command::new("flock");
    command.arg(dir.path().join("raft.db")).args([env!("CARGO_BIN_EXE_raftscope"), "logs", "--format", "ndjson"]);
    let mut child = command.arg(dir.path()).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().peekable();
    lines.peek();
    server.compact(1);
    (0..5).for_each(|_| server.append(&log.take(100)));
    let indexes = lines.map(|line| serde_json::from_str::<serde_json::Value>(&line.unwrap()).unwrap()["Index"].clone());
    assert_eq!(Vec::from_iter(indexes), Vec::from_iter(1..=1000));
    assert!(child.wait().unwrap().success());
}
