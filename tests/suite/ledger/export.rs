//! `export`, as far as it does not need the feature `parquet`; `parquet.rs` has the rest.

use std::fs;

use crate::support::commands::{fixture, run_to};
use crate::support::shown::{joined, refusal};
use crate::support::transcript::snapshot;
use crate::support::typed_log::{RULES, TypedLog, cluster_id, launch, parent};

#[test]
fn a_file_is_not_taken_for_the_folder_to_write_to() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("raft.db");
    fs::copy(fixture("oracles/healthy/raft.db"), &file).unwrap();
    let before = fs::read(&file).unwrap();
    snapshot!(refusal(&["export", "-o", file.to_str().unwrap(), &fixture("oracles/healthy")]));
    assert!(fs::read(&file).unwrap() == before);
}

#[test]
#[ignore = "slow"]
fn tables_are_exported_as_text_and_replace_only_earlier_exports() {
    let dir = tempfile::tempdir().unwrap();
    let log = fixture("oracles/real-2.0.5/s1");
    let args = |format| ["export", "--format", format, "-o", dir.path().to_str().unwrap(), &log];
    let read = |name| fs::read_to_string(dir.path().join(name)).unwrap();
    for format in ["csv", "ndjson", "csv", "ndjson"] {
        run_to(0, &args(format));
    }
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 18);
    assert_eq!(read("term_span.csv"), "first_idx,last_idx,term,entries\n1,1,1,1\n2,111,2,110\n112,303,3,192\n");
    let entries = read("entry.ndjson");
    assert_eq!(entries.lines().count(), 303);
    assert!(entries.starts_with(r#"{"idx":1,"term":1,"log_type":"LogConfiguration","bytes":"#));
    fs::write(dir.path().join("entry.csv"), "mine").unwrap();
    snapshot!(refusal(&args("csv")));
    assert_eq!(read("entry.csv"), "mine");
}

#[test]
fn a_sqlite_export_replaces_an_export_but_not_a_kept_ledger() {
    let dir = tempfile::tempdir().unwrap();
    let log = TypedLog::new([cluster_id(), parent("cron"), launch("cron", 3)]);
    let db = dir.path().join("ledger.db");
    let db = db.to_str().unwrap();
    let last = || -> i64 {
        rusqlite::Connection::open(db).unwrap().query_row("SELECT max(idx) FROM entry", [], |row| row.get(0)).unwrap()
    };
    run_to(0, &["export", "--skip", "3", "-o", db, RULES, &log.path]);
    assert_eq!(last(), 3);
    let altered = refusal(&["audit", "-q", "--db", db, RULES, &log.path]);
    run_to(0, &["export", "--until", "2", "-o", db, RULES, &log.path]);
    assert_eq!(last(), 2);
    run_to(0, &["audit", "--db", db, RULES, &log.path]);
    let kept = refusal(&["export", "-q", "--format", "sqlite", "--until", "2", "-o", db, RULES, &log.path]);
    assert_eq!(last(), 3);
    snapshot!(joined([altered, kept]));
}

#[cfg(not(feature = "parquet"))]
#[test]
fn a_program_without_parquet_says_how_to_build_one_with_it() {
    let dir = tempfile::tempdir().unwrap();
    let output = dir.path().to_str().unwrap();
    let words = ["built without Parquet", "cargo install --path . --features parquet"];
    crate::support::commands::refused(
        &["export", "--cluster", "global", "-o", output, &fixture("oracles/healthy")],
        &words,
    );
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
}
