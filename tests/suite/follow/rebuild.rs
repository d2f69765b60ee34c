//! `history --follow` when all servers are lost and a new cluster restores a backup, and after a torn line.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use serde_json::Value;

use super::program::Following;
use super::{BACKENDS, server};
use crate::support::archives::unpack_into;
use crate::support::commands::{check_schema, fixture, refused};
use crate::support::synth::dispatches::Dispatches;
use crate::support::synth::history::{Entry, LogType};
use crate::support::synth::server::{Backend, StandInServer};

const HOUR: i64 = 3_600_000_000_000;

fn follow(since: &str, path: &Path) -> Following {
    Following::with(&["history", "--follow", "--since", since], path)
}

fn id(line: &Value) -> &str {
    line["id"].as_str().unwrap()
}

fn stand_in(dir: &Path, backend: Backend) -> StandInServer {
    fs::create_dir(dir).unwrap();
    StandInServer::new(dir, backend)
}

/// Restores a backup of entry 5 at index 6, and dispatches at 8 and 9.
fn rebuild(dir: &Path, backend: Backend, mut backup: Dispatches, term: u64) {
    let mut server = stand_in(dir, backend);
    server.snapshot(6, term, &backup.state());
    backup.index = 7;
    backup.term = term;
    let mut entries = backup.take(2);
    entries.insert(0, Entry { index: 7, kind: LogType::Noop, data: Vec::new(), ..entries[0].clone() });
    for entry in &mut entries {
        entry.appended_at = entry.appended_at.map(|at| at + HOUR);
    }
    server.append(&entries);
}

fn run_through(backend: Backend, term: u64) {
    let dir = tempfile::tempdir().unwrap();
    let mut log = Dispatches::new(100);
    let [raft, new, lost] = ["raft", "new", "lost"].map(|name| dir.path().join(name));
    let mut server = stand_in(&raft, backend);
    log.term = 3;
    server.append(&log.take(4));
    rebuild(&new, backend, log.clone(), term);
    server.append(&log.take(5));
    let following = Following::with(&["history", "--follow"], &raft);
    let old = following.take(10);
    fs::rename(&raft, lost).and_then(|()| fs::rename(new, &raft)).unwrap();
    let streamed = following.terminate();
    let alone = Following::with(&["history", "--follow"], &raft).terminate();
    assert_eq!(alone.iter().filter(|line| line["kind"] == "dispatched").count(), 2);

    let suffix = |line: &Value| if term == 3 && line["kind"] == "dispatched" { "-r1" } else { "" };
    let expected: Vec<_> = alone.iter().map(|line| format!("{}{}", id(line), suffix(line))).collect();
    assert_eq!(streamed.iter().map(id).collect::<Vec<_>>(), expected, "term {term}");
    assert_eq!(old.iter().chain(&streamed).map(id).collect::<BTreeSet<_>>().len(), old.len() + streamed.len());
    for line in &streamed {
        check_schema("history-follow", line);
    }

    // The new log has passed the one entry, and has not reached the other.
    for last in [&old[6], &old[9]] {
        let resumed = follow(id(last), &raft).terminate();
        assert_eq!(resumed, alone, "term {term}, after {}", id(last));
    }
    assert_eq!(follow(id(&streamed[streamed.len() - 2]), &raft).terminate(), alone[alone.len() - 1..]);
}

#[test]
#[ignore = "runs in CI"]
fn each_act_of_both_clusters_is_printed_once_whatever_the_new_term() {
    std::thread::scope(|scope| {
        for (backend, term) in BACKENDS.into_iter().flat_map(|backend| [2, 3, 4].map(|term| (backend, term))) {
            scope.spawn(move || run_through(backend, term));
        }
    });
}

#[test]
#[ignore = "slow"]
fn an_id_of_the_lost_cluster_resumes_at_the_start_of_a_real_rebuilt_log() {
    let dir = tempfile::tempdir().unwrap();
    unpack_into(fixture("servers/disasters/rebuild-deletes.tar.xz"), dir.path());
    let raft = dir.path().join("deletes/raft");
    let all = Following::with(&["history", "--follow"], &raft).terminate();
    assert_eq!(all[0]["index"], 2297);
    for term in 2..=4 {
        assert_eq!(follow(&format!("2365-{term}-0123456789ab"), &raft).terminate(), all, "term {term}");
    }
    assert_eq!(follow(id(&all[20]), &raft).terminate(), all[21..]);
}

#[test]
fn acts_wait_until_the_log_shows_whether_the_id_is_its_own() {
    let (dir, mut server) = server(Backend::Bolt);
    let mut log = Dispatches::new(100);
    server.append(&log.take(1));
    let following = follow("4-2-0123456789ab", dir.path());
    server.append(&log.take(2));
    assert_eq!(following.terminate().iter().map(|line| line["index"].clone()).collect::<Vec<_>>(), [1, 2, 3, 4]);
}

#[test]
fn an_election_in_a_young_cluster_does_not_retract_a_far_later_act() {
    let (dir, mut server) = server(Backend::Bolt);
    let mut log = Dispatches::new(100);
    server.append(&log.take(1));
    log.term = 3;
    server.append(&log.take(1));
    let lines = follow("2365-2-0123456789ab", dir.path()).terminate();
    assert_eq!(lines.iter().map(|line| &line["kind"]).collect::<Vec<_>>(), ["registered", "dispatched", "dispatched"]);
}

#[test]
fn an_empty_id_begins_with_the_log() {
    let (dir, mut server) = server(Backend::Bolt);
    server.append(&Dispatches::new(100).take(2));
    assert_eq!(follow("", dir.path()).terminate().len(), 3);
    refused(&["history", "--since", "", dir.path().to_str().unwrap()], &["--since is empty"]);
}
