//! `compare` recognises servers that ran as separate clusters, and calls an entry corrupted only on evidence.

use std::path::Path;

use raftscope::types::Index;
use serde_json::{Value, json};
use tempfile::tempdir;

use super::servers::{compare, told, write};
use crate::support::commands::{fixture, run_line, run_to};
use crate::support::synth::history::{Entry, LogType};
use crate::support::transcript::snapshot;

fn server(name: &str) -> String {
    fixture(&format!("reports/servers-merged/{name}.tar.gz"))
}

/// Reads the entries of a real log, so that a test can write an altered copy.
pub fn entries_of(path: &str) -> Vec<Entry> {
    let evidence = raftscope::replay::open(Path::new(path)).unwrap();
    let mut entries = Vec::new();
    let read = evidence.log.entries(Index(1)..=Index(u64::MAX), &mut |record| {
        let appended_at = record.appended_at.map(|time| i64::try_from(time.as_nanosecond()).unwrap());
        let (index, term) = (record.index.0, record.term.0);
        let kinds = [LogType::Command, LogType::Noop, LogType::Barrier, LogType::Configuration];
        let kind = kinds.into_iter().find(|kind| format!("Log{kind:?}") == record.kind.name()).unwrap();
        entries.push(Entry { index, term, kind, data: record.data.to_vec(), appended_at });
    });
    read.unwrap();
    entries
}

/// Compares altered copies of two real logs.
fn compare_altered(names: [&str; 2], alter: impl Fn(&mut Vec<Entry>, bool)) -> Value {
    let dir = tempdir().unwrap();
    let [a, b] = [false, true].map(|is_second| {
        let mut entries = entries_of(&server(names[usize::from(is_second)]));
        alter(&mut entries, is_second);
        write(dir.path(), &format!("{is_second}.db"), &entries, 4)
    });
    compare(1, &[&a, &b])
}

/// Returns the sentence about each difference, one on each line.
pub(super) fn details(document: &Value) -> String {
    let differences = document["differences"].as_array().unwrap();
    differences.iter().map(|difference| format!("{}\n", difference["detail"].as_str().unwrap())).collect()
}

fn remove_times(entries: &mut [Entry]) {
    entries.iter_mut().for_each(|entry| entry.appended_at = None);
}

/// The answer must not call anything corrupted.
#[test]
fn joined_servers_are_reported_once_with_their_own_jobs() {
    let (alder, birch) = (server("alder"), server("birch"));
    let document = compare(1, &[&alder, &birch]);
    assert_eq!(document["verdict"], "differ");
    let expected = [("different_clusters".into(), 6, 11), ("state".into(), 33, 33), ("state".into(), 33, 33)];
    assert_eq!(told(&document), expected);
    snapshot!(run_line(1, "compare reports/servers-merged/alder.tar.gz reports/servers-merged/birch.tar.gz"));
}

#[test]
fn snapshots_show_the_separation_of_three_servers_whose_logs_are_equal() {
    let [oak, elm, ash] = ["compacted-oak", "compacted-elm", "compacted-ash"].map(server);
    let document = compare(1, &[&oak, &elm, &ash]);
    assert_eq!(document["shared"]["equal"], document["shared"]["entries"]);
    let groups = &document["differences"][0]["groups"];
    assert_eq!((&groups[0]["servers"], &groups[1]["servers"]), (&json!([oak, ash]), &json!([elm])));
    snapshot!(details(&document));
    assert_eq!(compare(0, &[&oak, &ash])["verdict"], "same");
}

#[test]
fn new_clusters_are_not_taken_for_one_because_their_default_settings_are_equal() {
    for has_times in [true, false] {
        let document = compare_altered(["idle-oak", "idle-elm"], |entries, _| {
            if !has_times {
                remove_times(entries);
            }
        });
        assert_eq!((&document["verdict"], told(&document).len()), (&json!("different_clusters"), 1));
        // It must not say that the servers were joined.
        snapshot!(details(&document));
    }
}

#[test]
fn without_cluster_ids_and_times_the_first_entries_show_the_separation() {
    let document = compare_altered(["alder", "birch"], |entries, _| {
        remove_times(entries);
        entries[5].data = entries[4].data.clone();
    });
    assert_eq!(told(&document)[0], ("different_clusters".into(), 7, 11));
    snapshot!(details(&document));
}

#[test]
fn without_the_beginning_of_the_logs_only_times_show_the_separation() {
    let document = compare_altered(["alder", "birch"], |entries, _| drop(entries.drain(..7)));
    assert_eq!(told(&document), [("different_clusters".into(), 8, 11)]);
    snapshot!(details(&document));

    let document = compare_altered(["alder", "birch"], |entries, _| {
        entries.drain(..7);
        remove_times(entries);
    });
    snapshot!(details(&document));
}

#[test]
fn damage_after_the_servers_were_joined_is_still_found() {
    let document = compare_altered(["alder", "birch"], |entries, is_second| {
        *entries[29].data.last_mut().unwrap() ^= u8::from(is_second);
    });
    assert_eq!(told(&document)[..2], [("different_clusters".into(), 6, 11), ("corruption".into(), 30, 30)]);
    snapshot!(details(&document));
}

#[test]
fn a_damaged_cluster_id_is_not_a_second_cluster() {
    let document = compare_altered(["alder", "alder"], |entries, is_second| {
        let id = entries[5].data.windows(8).position(|bytes| bytes == b"083f19fc").unwrap();
        if is_second {
            entries[5].data[id..id + 8].fill(b'a');
        }
    });
    assert_eq!(told(&document), [("corruption".into(), 6, 6)]);
}

#[test]
fn an_audit_of_joined_servers_warns_once_that_it_covers_only_one() {
    let notes = run_to(0, &["audit", &server("alder"), &server("birch")]).stderr;
    assert_eq!(notes.lines().filter(|line| line.starts_with("warning: ")).count(), 1, "{notes}");
    snapshot!(notes);
}
