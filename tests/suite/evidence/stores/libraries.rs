//! What raft-wal and bbolt write is no damage, and damage that looks like it still is.

use std::fs;

use serde_json::json;

use super::{Migrating, info, recording, unpacked};
use crate::support::shown::{joined, refusal};
use crate::support::transcript::snapshot;

const EXTENT: &str = "[.first_index, .last_index, .gaps, .damage]";

#[test]
#[ignore = "runs in CI"]
fn an_empty_newest_segment_and_a_copied_database_are_whole() {
    assert_eq!(info(0, recording("wal-just-rotated"), EXTENT), json!([1, 129, [], []]));
    assert_eq!(info(0, recording("bolt-copy-odd-txid"), EXTENT), json!([1, 129, [], []]));
    let emptied = info(0, recording("wal-emptied"), "[.entries, .damage, .window.base.index]");
    assert_eq!(emptied, json!([0, [], 129]));
}

#[test]
fn zeros_are_damage_in_a_segment_that_had_entries() {
    let dir = unpacked("wal-just-rotated");
    let newest = dir.path().join("wrot2/wal/00000000000000000130-0000000000000001.wal");
    let mut bytes = vec![0; 3 << 20];
    bytes[(3 << 20) - 1] = 1;
    fs::write(newest, bytes).unwrap();
    let damage = info(3, dir.path(), ".damage");

    let mut compacted = Migrating::new();
    compacted.migrate();
    compacted.store().compact(2);
    fs::write(compacted.raft.join("wal/00000000000000000001-0000000000000000.wal"), vec![0; 1 << 20]).unwrap();
    snapshot!(joined([format!("{damage:#}"), refusal(&["info", compacted.raft.to_str().unwrap()]).to_string()]));
}

#[test]
fn a_meta_page_in_the_wrong_place_is_damage_in_a_copy_too() {
    let dir = unpacked("bolt-copy-odd-txid");
    let path = dir.path().join("odd/raft.db");
    let mut bytes = fs::read(&path).unwrap();
    bytes.copy_within(4096..8192, 0);
    fs::write(&path, bytes).unwrap();
    snapshot!(format!("{:#}", info(3, &path, ".damage")));
}
