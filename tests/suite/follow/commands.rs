//! Other commands beside a server that compacts its log.

use std::fs;
use std::process::Command;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::json;

use super::program::Following;
use super::recordings::Playback;
use super::{BACKENDS, server};
use crate::support::commands::{fixture, run_to};
use crate::support::restart_log::RestartLog;
use crate::support::synth::dispatches::Dispatches;
use crate::support::synth::history::Entry;
use crate::support::synth::msgpack::Encode;
use crate::support::synth::server::Backend;

#[test]
fn logs_prints_each_entry_once_and_warns_of_overwritten_ones() {
    for backend in BACKENDS {
        let (dir, mut server) = server(backend);
        let mut log = Dispatches::new(100);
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
#[ignore = "runs in CI"]
fn restarts_prints_the_steps_of_every_restart_once() {
    let name = "oracles/real-2.0.5/s1";
    let (dir, mut server) = server(Backend::Bolt);
    let mut playback = Playback::of(&[name]);
    let restarts = run_to(0, &["restarts", "--format", "ndjson", &fixture(name)]).ndjson();
    playback.play(restarts[0]["last_index"].as_u64().unwrap() as usize - 1, &mut server, u64::MAX);
    let following = Following::with(&["restarts", "--follow"], dir.path());
    playback.play(usize::MAX, &mut server, u64::MAX);
    let printed = following.terminate();
    for id in restarts.iter().map(|restart| restart["id"].as_str().unwrap()) {
        let mut steps = run_to(0, &["restarts", "--id", id, "--format", "ndjson", &fixture(name)]).ndjson();
        for step in &mut steps {
            step["restart"] = id.into();
        }
        assert_eq!(printed.iter().filter(|step| step["restart"] == id).cloned().collect::<Vec<_>>(), steps);
    }
}

/// The reader of the output stalls, as a pager does, while the server replaces its whole log.
#[cfg(target_os = "linux")]
#[test]
#[ignore = "runs in CI"]
fn a_listing_outlasts_a_compaction() {
    use std::io::{BufRead, BufReader};
    use std::process::Stdio;

    let (dir, mut server) = server(Backend::Bolt);
    let mut log = Dispatches::new(2000);
    server.append(&log.take(999));
    // `flock` holds the lock that a server would.
    let mut command = Command::new("flock");
    command.arg(dir.path().join("raft.db")).args([env!("CARGO_BIN_EXE_raftscope"), "logs", "--format", "ndjson"]);
    let mut child = command.arg(dir.path()).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().peekable();
    lines.peek();
    server.compact(1);
    for _ in 0..5 {
        server.append(&log.take(100));
    }
    let indexes = lines.map(|line| serde_json::from_str::<serde_json::Value>(&line.unwrap()).unwrap()["Index"].clone());
    assert_eq!(indexes.into_iter().collect::<Vec<_>>(), (1..=1000).collect::<Vec<_>>());
    assert!(child.wait().unwrap().success());
}

/// `--append` of a named pipe holds the command between opening the log and reading it.
#[test]
fn a_command_that_a_compaction_overtakes_runs_again() {
    let (dir, mut server) = server(Backend::Bolt);
    let mut log = Dispatches::new(100);
    server.append(&log.take(9));
    let path = dir.path().to_str().unwrap();
    let pipe = dir.path().join("pipe");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let printed = std::thread::scope(|scope| {
        let command =
            scope.spawn(|| run_to(0, &["history", "--format", "ndjson", "--append", pipe.to_str().unwrap(), path]));
        let writer = fs::File::create(&pipe).unwrap();
        server.snapshot(10, 2, &log.state());
        server.compact(2);
        server.append(&log.take(1));
        fs::remove_file(&pipe).and_then(|()| fs::write(&pipe, "")).unwrap();
        drop(writer);
        command.join().unwrap()
    });
    assert_eq!(printed.ndjson().last().unwrap()["index"], 11);
    assert_eq!(printed.stdout, run_to(0, &["history", "--format", "ndjson", path]).stdout);
}

#[test]
fn a_restart_by_a_workload_names_the_workload() {
    let mut log = RestartLog::new("web", 2, 2);
    let claims = json!({"nomad_namespace": "default", "nomad_job_id": "cron", "nomad_task": "run", "nomad_allocation_id": "1a2b3c4d"});
    let write = json!({
        "Op": "set", "Var": {"Namespace": "default", "Path": "nomad-restart/web"},
        "AuthToken": format!("e30.{}.x", URL_SAFE_NO_PAD.encode(claims.to_string())),
        "IdempotencyToken": "nomad-restart:1:running:0:web",
    });
    log.command("VarApplyStateRequestType", write);
    log.request_move(0, "alloc-stop");
    let restarts = run_to(0, &["restarts", "--format", "ndjson", &log.path()]).ndjson();
    assert_eq!(restarts[0]["by"], "job cron, task run, allocation 1a2b3c4d");
}

#[test]
fn an_autopilot_change_after_a_snapshot_is_not_called_ineffective() {
    let (dir, mut server) = server(Backend::Bolt);
    let mut log = Dispatches::new(100);
    let last = log.take(1).remove(1);
    server.snapshot(2, 2, &log.state());
    let mut data = vec![24];
    json!({"CAS": true, "Region": "global", "Config": {"ModifyIndex": 1}}).encode(&mut data);
    server.append(&[Entry { index: 3, data, ..last }]);
    let lines = Following::with(&["history", "--follow"], dir.path()).terminate();
    assert!(lines[0]["text"].as_str().unwrap().ends_with("(requested; the outcome is unknown)"), "{lines:?}");
}
