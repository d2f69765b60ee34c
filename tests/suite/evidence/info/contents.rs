//! `info --types` on snapshots. The sizes of tables are those of `nomad operator snapshot inspect`.

use std::fs;

use serde_json::{Value, json};

use crate::support::commands::{check_schema, fixture, run_to};
use crate::support::shown::answer_in_fixtures;
use crate::support::transcript::snapshot;

const BACKUP: &str = "reports/snapshot-size/backup.snap";

fn contents(code: i32, path: &str) -> Value {
    let mut document = run_to(code, &["info", "--types", "--json", path]).json();
    check_schema("info", &document);
    document["contents"].take()
}

#[test]
fn tables_have_the_sizes_that_nomad_reports() {
    let found = contents(0, &fixture(BACKUP));
    let tables = found["tables"].as_array().unwrap();
    let rows: Value = tables.iter().take(4).map(|row| json!([row["table"], row["records"], row["bytes"]])).collect();
    assert_eq!(
        rows,
        json!([
            ["Job", 152, 1_629_206],
            ["JobVersion", 152, 1_629_206],
            ["Eval", 302, 224_180],
            ["JobSummary", 152, 30_092]
        ])
    );
    assert_eq!(json!([found["records"], found["bytes"], tables.len()]), json!([777, 3_517_046, 12]));
    assert_eq!(&run_to(0, &["info", "--types", "--format", "ndjson", &fixture(BACKUP)]).ndjson(), tables);
}

#[test]
fn children_count_for_their_parent() {
    snapshot!(answer_in_fixtures(0, &format!("info --types {BACKUP}")));
}

#[test]
fn beside_a_log_the_newest_snapshot_is_counted() {
    assert_eq!(contents(0, &fixture("oracles/real-2.0.5/s2.tar.gz"))["index"], 292);
}

#[test]
fn a_cut_off_state_is_not_counted_as_whole() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("state.bin");
    fs::write(&path, b"\x80\x02\x81\xa3Key\xa1x\x01\x82\xa1a").unwrap();
    assert_ne!(contents(3, path.to_str().unwrap())["complete"], true);
}
