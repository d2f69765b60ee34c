//! A server has the state of another cluster, or an ID that its cluster does not know.

use std::fs;

use tempfile::tempdir;

use crate::support::commands::{fixture, run, run_to};
use crate::support::shown::{answer_in_fixtures, messages_of};
use crate::support::synth::history::{Entry, LogType};
use crate::support::synth::requests::configuration;
use crate::support::synth::server::{Backend, StandInServer};
use crate::support::transcript::snapshot;

const MOVED: &str = "reports/state-of-another-cluster/raft.tar.xz";
const OTHER_CLUSTER: &str = "the state of another cluster";
const GAP: &str = "a gap between the two could hide one";

fn entry(index: u64, kind: LogType) -> Entry {
    Entry { index, term: 1, kind, data: Vec::new(), appended_at: None }
}

#[test]
fn the_snapshot_of_another_cluster_gets_a_warning_that_changes_no_exit_code() {
    for (command, code) in [("doctor", 1), ("audit", 0), ("info", 3)] {
        let warnings = run_to(code, &[command, &fixture(MOVED)]).stderr;
        assert_eq!(warnings.matches(OTHER_CLUSTER).count(), 1, "{warnings}");
        assert!(warnings.contains(GAP), "{warnings}");
    }
}

#[test]
fn after_a_gap_the_servers_are_compared_with_those_of_the_snapshot() {
    snapshot!(run(&["why", "147", &fixture(MOVED)]));
}

/// Returns the warnings for a log of two entries and the `later` ones, with snapshots at 2 and 3.
fn warnings_of_clusters(ids: [u8; 2], later: &[Entry]) -> String {
    let dir = tempdir().unwrap();
    let mut server = StandInServer::new(dir.path(), Backend::Bolt);
    server.append(&[entry(1, LogType::Noop), entry(2, LogType::Barrier)]);
    server.append(later);
    for (index, id) in (2..).zip(ids) {
        let mut state = [&b"\x80\x0e\x82\xa9ClusterID\xa1"[..], &[id], b"\xaaCreateTime\x01"].concat();
        // This record puts the ID's record across the border between two steps of the search.
        let padding: u32 = (256 << 10) - 26;
        state.extend(b"\x41\x81\xa1k\xdb".iter().copied().chain(padding.to_be_bytes()));
        state.resize(state.len() + padding as usize, b'.');
        server.snapshot(index, 1, &state);
    }
    run_to(0, &["info", dir.path().to_str().unwrap()]).stderr
}

#[test]
fn only_a_restore_explains_another_cluster_id() {
    let unbroken = [entry(3, LogType::Barrier)];
    let warnings = warnings_of_clusters(*b"ab", &unbroken);
    assert!(warnings.contains(OTHER_CLUSTER) && !warnings.contains(GAP), "{warnings}");
    assert!(!warnings_of_clusters(*b"aa", &unbroken).contains(OTHER_CLUSTER));
    let restore = [entry(4, LogType::Noop)];
    assert!(!warnings_of_clusters(*b"ab", &restore).contains(OTHER_CLUSTER));
}

#[test]
fn a_server_with_a_new_node_id_gets_a_warning() {
    snapshot!(messages_of(answer_in_fixtures(0, "doctor reports/server-is-not-its-voter/server.tar.xz")));
}

#[test]
fn a_server_that_an_entry_removed_is_reported_with_that_entry() {
    snapshot!(messages_of(answer_in_fixtures(1, "doctor reports/servers-left-in-turn/raft.tar.xz")));
}

#[test]
#[ignore = "runs in CI"]
fn a_node_id_is_compared_only_with_a_newest_configuration_of_uuids() {
    const OWN: &str = "0eb2faaa-0000-0000-0000-000000000001";
    const OTHER: &str = "6d4af0f1-0000-0000-0000-000000000002";
    const ADDRESS: &str = "192.0.2.1:4647";
    let listing = |index, ids: &[&str]| {
        let servers: Vec<_> = ids.iter().map(|id| (ADDRESS, *id)).collect();
        Entry { data: configuration(&servers), ..entry(index, LogType::Configuration) }
    };
    let mut non_voter = listing(1, &[OWN, OTHER]);
    let suffrage = non_voter.data.windows(8).position(|key| key == b"Suffrage").unwrap() + 8;
    non_voter.data[suffrage] = 1;
    for (case, node_id, entries, is_unlisted) in [
        ("removed", format!("{OWN}\n"), vec![listing(1, &[OWN]), listing(2, &[OTHER])], true),
        ("added", OWN.to_uppercase(), vec![listing(1, &[OTHER]), listing(2, &[OTHER, OWN])], false),
        ("a non-voter", OWN.into(), vec![non_voter], false),
        ("raft protocol 2", OWN.into(), vec![listing(1, &[OTHER, ADDRESS])], false),
        ("a later gap", OWN.into(), vec![listing(1, &[OTHER]), entry(3, LogType::Barrier)], false),
        ("an empty file", String::new(), vec![listing(1, &[OTHER])], false),
    ] {
        let dir = tempdir().unwrap();
        let raft = dir.path().join("server/raft");
        fs::create_dir_all(&raft).unwrap();
        fs::write(dir.path().join("server/node-id"), node_id).unwrap();
        StandInServer::new(&raft, Backend::Bolt).append(&entries);
        for path in [dir.path().to_owned(), raft.join("raft.db"), raft] {
            let warnings = run(&["doctor", path.to_str().unwrap()]).stderr;
            assert_eq!(warnings.contains("its node-id"), is_unlisted, "{case}: {warnings}");
        }
    }
}
