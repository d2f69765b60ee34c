//! A majority is counted among the voters of each entry's own moment.

use std::fs;

use serde_json::Value;
use tempfile::tempdir;

use super::servers::compare;
use crate::support::archives::unpack_into;
use crate::support::commands::{fixture, run};
use crate::support::synth::history::{Entry, LogType};
use crate::support::synth::requests::configuration;
use crate::support::synth::server::{Backend, StandInServer};

#[test]
fn servers_that_left_in_turn_count_while_they_were_voters() {
    let archives = ["raft", "s2", "s3"].map(|name| fixture(&format!("reports/servers-left-in-turn/{name}.tar.xz")));
    let [first, second, last] = archives.each_ref().map(String::as_str);
    assert_eq!(compare(0, &[first, second, last])["committed"]["proven_to"], 17);
    // Entry 14 has two voters, and only one of these logs is a voter's.
    assert_eq!(compare(0, &[first, second])["committed"]["majority_to"], 13);

    let dirs = archives.each_ref().map(|archive| {
        let dir = tempdir().unwrap();
        unpack_into(archive, dir.path());
        fs::remove_file(dir.path().join("server/node-id")).unwrap();
        dir
    });
    let without_ids = dirs.each_ref().map(|dir| dir.path().to_str().unwrap());
    assert_eq!(compare(0, &without_ids)["committed"]["proven_to"], 17);
}

#[test]
fn a_recovered_server_and_its_old_peer_make_no_majority() {
    let [recovered, old] =
        ["recovered", "old-peer"].map(|name| fixture(&format!("reports/peers-recovery/{name}.tar.gz")));
    assert_eq!(run(&["compare", "--json", &recovered, &old]).json()["committed"]["by"], "snapshot");
}

/// Returns the last entry on a majority. Each log has the `node-id` and the number of entries that are given. Entry 1
/// lists the servers a, b and c, and entry 4 adds d.
fn last_on_majority(logs: &[(Option<&str>, usize)]) -> Option<u64> {
    let entries = [Some(&["a", "b", "c"][..]), None, None, Some(&["a", "b", "c", "d"]), None];
    committed(&entries, logs)["majority_to"].as_u64()
}

/// Returns what `compare` says is committed. An entry with IDs is a configuration, and no log has a current term.
fn committed(entries: &[Option<&[&str]>], logs: &[(Option<&str>, usize)]) -> Value {
    let entry = |(index, ids): (u64, Option<&[&str]>)| {
        let servers = ids.map(|ids| ids.iter().map(|id| ("192.0.2.1:4647", *id)).collect::<Vec<_>>());
        let kind = if servers.is_some() { LogType::Configuration } else { LogType::Barrier };
        let data = servers.map(|servers| configuration(&servers)).unwrap_or_default();
        Entry { index, term: 1, kind, data, appended_at: None }
    };
    let entries: Vec<_> = (1..).zip(entries.iter().copied()).map(entry).collect();
    let dir = tempdir().unwrap();
    let mut paths = Vec::new();
    for (number, (node_id, len)) in logs.iter().enumerate() {
        let server = dir.path().join(number.to_string());
        fs::create_dir_all(server.join("raft")).unwrap();
        StandInServer::new(&server.join("raft"), Backend::Bolt).append(&entries[..*len]);
        if let Some(id) = node_id {
            fs::write(server.join("node-id"), id).unwrap();
        }
        paths.push(server.to_str().unwrap().to_owned());
    }
    let arguments: Vec<_> = ["compare", "--json"].into_iter().chain(paths.iter().map(String::as_str)).collect();
    run(&arguments).json()["committed"].clone()
}

#[test]
fn only_the_logs_of_an_entrys_voters_make_its_majority() {
    assert_eq!(last_on_majority(&[(Some("a"), 5), (Some("b"), 5)]), Some(3));
    assert_eq!(last_on_majority(&[(Some("a"), 5), (Some("b"), 5), (Some("d"), 5)]), Some(5));
    assert_eq!(last_on_majority(&[(Some("a"), 5), (Some("d"), 5)]), None, "d had no vote before entry 4");
    assert_eq!(last_on_majority(&[(None, 5), (None, 5)]), None, "one of the logs may be that of d");
    assert_eq!(last_on_majority(&[(Some("a"), 3), (Some("a"), 3)]), None, "two copies of a count once");
}

#[test]
fn the_logs_of_servers_that_left_do_not_replace_that_of_a_voter() {
    let entries = [Some(&["a", "b", "c", "d", "e"][..]), Some(&["a", "b", "c"]), None];
    let without_c = committed(&entries, &[(None, 3), (None, 3), (None, 2), (None, 2)]);
    assert_eq!(without_c["majority_to"], 3);
    assert_ne!(without_c["by"], "majority");
    assert_eq!(committed(&entries, &[(None, 3), (None, 3), (None, 3), (None, 2), (None, 2)])["by"], "majority");
}
