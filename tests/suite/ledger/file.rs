//! The file of a kept ledger: made where there is none, never anything else's, nothing beside it.

use std::fs;
use std::path::Path;

use raftscope::audit::Audited;
use raftscope::entry::message_type::MessageTypes;
use raftscope::fsm::state::State;
use raftscope::ledger::{Ledger, LedgerProblem, SCHEMA_VERSION};
use rusqlite::Connection;
use tempfile::tempdir;

use super::queries::rows;
use crate::support::commands::{fixture, run_to};

/// Unpacks a ledger that an earlier release wrote.
pub fn released(schema: i64, name: &str) -> (tempfile::TempDir, String) {
    let dir = tempdir().unwrap();
    let db = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    let packed =
        fs::File::open(crate::support::commands::fixture(&format!("ledgers/schema-{schema}-{name}.db.xz"))).unwrap();
    std::io::copy(&mut lzma_rust2::XzReader::new(packed, true), &mut fs::File::create(&db).unwrap()).unwrap();
    (dir, db)
}

fn names(dir: &Path) -> Vec<String> {
    let mut names: Vec<_> = fs::read_dir(dir).unwrap().map(|e| e.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

fn create(path: &Path) {
    let writer = Ledger::open(path).unwrap().writer("2.0.5".into(), MessageTypes::new()).unwrap();
    writer.finish(&State::new(true), &mut Audited::default()).unwrap();
}

#[test]
fn a_missing_or_empty_file_becomes_a_ledger_and_nothing_stays_beside_it() {
    let dir = tempdir().unwrap();
    fs::write(dir.path().join("empty.db"), "").unwrap();
    for name in ["new.db", "empty.db"] {
        let path = dir.path().join(name);
        create(&path);
        let again = Ledger::open(&path).unwrap();
        let version: i64 = again.connection().pragma_query_value(None, "user_version", |r| r.get(0)).unwrap();
        assert_eq!(version, SCHEMA_VERSION);
    }
    assert_eq!(names(dir.path()), ["empty.db", "new.db"]);
}

#[test]
fn what_is_no_ledger_is_refused_and_left_as_it_is() {
    let dir = tempdir().unwrap();
    let other = dir.path().join("other.db");
    Connection::open(&other).unwrap().execute_batch("CREATE TABLE t (x); INSERT INTO t VALUES (1)").unwrap();
    fs::write(dir.path().join("text"), "hello, this is a text file\n").unwrap();
    fs::write(dir.path().join("short"), "SQL").unwrap();
    fs::create_dir(dir.path().join("dir")).unwrap();
    for name in ["other.db", "text", "short", "dir"] {
        let path = dir.path().join(name);
        let before = fs::read(&path).ok();
        let error = Ledger::open(&path).unwrap_err();
        assert!(matches!(error.problem, LedgerProblem::NotALedger(_)), "{name}: {error}");
        assert!(error.to_string().contains(name) && error.to_string().contains("name another file"), "{error}");
        assert_eq!(fs::read(&path).ok(), before, "{name}");
    }
    assert_eq!(names(dir.path()), ["dir", "other.db", "short", "text"]);
}

#[test]
fn a_run_that_fails_leaves_no_empty_file() {
    let dir = tempdir().unwrap();
    drop(Ledger::open(&dir.path().join("ledger.db")).unwrap());
    assert!(names(dir.path()).is_empty());
}

#[test]
fn a_ledger_of_another_schema_is_refused() {
    let dir = tempdir().unwrap();
    let path = dir.path().join("ledger.db");
    create(&path);
    let opened_as = |version: i64| {
        Connection::open(&path).unwrap().pragma_update(None, "user_version", version).unwrap();
        Ledger::open(&path).unwrap_err()
    };
    for version in [SCHEMA_VERSION + 1, 6] {
        let error = opened_as(version);
        assert!(matches!(error.problem, LedgerProblem::OtherVersion(found) if found == version), "{error}");
    }
}

#[test]
fn two_runs_do_not_write_at_once() {
    let dir = tempdir().unwrap();
    let path = dir.path().join("ledger.db");
    create(&path);
    let _first = Ledger::open(&path).unwrap();
    let error = Ledger::open(&path).unwrap_err();
    assert!(matches!(error.problem, LedgerProblem::Busy), "{error}");
}

#[test]
fn a_run_that_was_killed_leaves_the_ledger_as_it_was() {
    let dir = tempdir().unwrap();
    let path = dir.path().join("ledger.db");
    let killed = dir.path().join("killed");
    create(&path);
    let ledger = Ledger::open(&path).unwrap();
    let conn = ledger.connection();
    // So little memory that pages are written before the end.
    conn.execute_batch("PRAGMA cache_size = 5; PRAGMA cache_spill = 5").unwrap();
    conn.execute_batch(
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000)
         INSERT INTO entry (idx, term, log_type, bytes, outcome, hash)
         SELECT i, 1, 'LogCommand', 0, 'applied', hex(randomblob(40)) FROM n",
    )
    .unwrap();
    fs::create_dir(&killed).unwrap();
    for name in names(dir.path()).iter().filter(|name| name.starts_with("ledger.db")) {
        fs::copy(dir.path().join(name), killed.join(name)).unwrap();
    }
    assert_eq!(names(&killed), ["ledger.db", "ledger.db-journal"]);
    assert!(fs::metadata(killed.join("ledger.db")).unwrap().len() > 100_000);
    drop(ledger);
    let again = Ledger::open(&killed.join("ledger.db")).unwrap();
    let ask =
        |table| again.connection().query_row(&format!("SELECT count(*) FROM {table}"), [], |r| r.get::<_, i64>(0));
    assert!(ask("entry").unwrap() == 0 && ask("meta").unwrap() > 0);
}

/// Leaves the files of a database that was killed in a journal mode, and then removed. Returns their names and bytes.
fn leave_companions(dir: &Path, journal_mode: &str) -> Vec<(String, Vec<u8>)> {
    let elsewhere = tempdir().unwrap();
    let conn = Connection::open(elsewhere.path().join("ledger.db")).unwrap();
    conn.execute_batch(&format!(
        "PRAGMA journal_mode = {journal_mode}; PRAGMA synchronous = OFF; CREATE TABLE t AS SELECT zeroblob(20000) AS x;
         BEGIN; DELETE FROM t"
    ))
    .unwrap();
    let mut left = Vec::new();
    for name in names(elsewhere.path()).into_iter().filter(|name| name != "ledger.db") {
        let bytes = fs::read(elsewhere.path().join(&name)).unwrap();
        fs::write(dir.join(&name), &bytes).unwrap();
        left.push((name, bytes));
    }
    assert!(!left.is_empty());
    left
}

#[test]
fn the_files_of_a_removed_ledger_are_moved_aside_without_overwriting_any() {
    let log = fixture("oracles/healthy");
    let audit = ["audit", "--db"];
    let export = ["export", "-o"];
    for (command, journal_mode, is_empty) in [(audit, "wal", false), (audit, "delete", true), (export, "wal", true)] {
        let dir = tempdir().unwrap();
        let path = dir.path().join("ledger.db");
        let left = leave_companions(dir.path(), journal_mode);
        for (name, _) in &left {
            fs::write(dir.path().join(format!("{name}.old")), "taken").unwrap();
        }
        if is_empty {
            fs::write(&path, "").unwrap();
        }
        let db = path.to_str().unwrap();
        let warnings = run_to(0, &[&command[..], &[db, "--quiet", &log]].concat()).stderr;
        for (name, bytes) in &left {
            assert!(warnings.contains(&format!("{name}.old-2")), "{warnings}");
            assert!(fs::read(dir.path().join(format!("{name}.old-2"))).unwrap() == *bytes);
            assert_eq!(fs::read(dir.path().join(format!("{name}.old"))).unwrap(), b"taken");
        }
        assert_eq!(names(dir.path()).len(), 1 + 2 * left.len());
        run_to(0, &["audit", db]);
    }
}

#[test]
fn a_recorder_begins_a_sound_ledger_beside_the_files_of_a_removed_one() {
    let dir = tempdir().unwrap();
    let path = dir.path().join("ledger.db");
    leave_companions(dir.path(), "wal");
    let writer = Ledger::open_to_record(&path).unwrap().writer("2.0.5".into(), MessageTypes::new()).unwrap();
    writer.finish(&State::new(true), &mut Audited::default()).unwrap();
    Ledger::open(&path).unwrap();
    assert_eq!(names(dir.path()), ["ledger.db", "ledger.db-shm.old", "ledger.db-wal.old"]);
}

#[cfg(target_os = "linux")]
#[test]
fn a_second_name_cannot_be_written_while_a_recorder_runs() {
    let dir = tempdir().unwrap();
    let path = dir.path().join("ledger.db");
    let link = dir.path().join("link.db");
    let writer = Ledger::open_to_record(&path).unwrap().writer("2.0.5".into(), MessageTypes::new()).unwrap();
    let (recorder, _) = writer.finish(&State::new(true), &mut Audited::default()).unwrap();
    fs::hard_link(&path, &link).unwrap();
    let audit = ["audit", "--db", link.to_str().unwrap(), &fixture("oracles/real-2.0.5/s1"), "--exit-zero"];
    assert!(run_to(2, &audit).stderr.contains("another name"));
    drop(recorder);
    run_to(0, &audit);
}

#[test]
fn a_single_run_syncs_in_full_and_a_recorder_only_as_its_write_ahead_log_needs() {
    let dir = tempdir().unwrap();
    let path = dir.path().join("ledger.db");
    create(&path);
    let synchronous = |ledger: &Ledger| rows(ledger.connection(), "PRAGMA synchronous");
    assert_eq!(synchronous(&Ledger::open(&path).unwrap()), "2\n");
    let writer = Ledger::open_to_record(&path).unwrap().writer("2.0.5".into(), MessageTypes::new()).unwrap();
    assert_eq!(synchronous(&writer.finish(&State::new(true), &mut Audited::default()).unwrap().0), "1\n");
}

#[test]
fn a_ledger_with_the_largest_index_can_be_read() {
    let dir = tempdir().unwrap();
    let entry = |index: i64, id: &str| {
        let job = serde_json::json!({"Namespace": "default", "ID": id, "Type": "batch"});
        serde_json::json!({"Index": index, "Term": 2, "CommandType": "JobRegisterRequestType", "Body": {"Job": job}})
    };
    let [log, db] = ["log.ndjson", "ledger.db"].map(|name| dir.path().join(name).to_str().unwrap().to_owned());
    fs::write(&log, format!("{}\n{}\n", entry(1, "first"), entry(i64::MAX, "last"))).unwrap();
    run_to(3, &["audit", "--rules", "1.0.4", "--db", &db, &log]);
    for command in ["audit", "history", "doctor", "timeline"] {
        run_to(3, &[command, &db]);
    }
    assert_eq!(run_to(3, &["info", "--json", &db]).json()["count_gaps"][1]["last_index"], i64::MAX);
}

#[test]
fn a_run_that_fails_moves_nothing_aside() {
    let dir = tempdir().unwrap();
    let path = dir.path().join("ledger.db");
    leave_companions(dir.path(), "wal");
    drop(Ledger::open(&path).unwrap());
    assert_eq!(names(dir.path()), ["ledger.db-shm", "ledger.db-wal"]);

    // Another run takes the empty file first, so the files beside it are that run's.
    fs::write(&path, "").unwrap();
    let writer = Ledger::open(&path).unwrap().writer("2.0.5".into(), MessageTypes::new()).unwrap();
    fs::write(&path, "another ledger").unwrap();
    let error = writer.finish(&State::new(true), &mut Audited::default()).unwrap_err();
    assert!(matches!(error.problem, LedgerProblem::Busy), "{error}");
    assert_eq!(names(dir.path()), ["ledger.db", "ledger.db-shm", "ledger.db-wal"]);
}

#[cfg(unix)]
#[test]
fn the_audit_script_puts_no_ledger_beside_the_files_of_another() {
    let dir = tempdir().unwrap();
    leave_companions(dir.path(), "wal");
    let mut script = std::process::Command::new("sh");
    script
        .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/ci/audit.sh"))
        .arg(fixture("oracles/healthy"))
        .arg(dir.path());
    let output = script.env("RAFTSCOPE", env!("CARGO_BIN_EXE_raftscope")).output().unwrap();
    assert!(output.status.success() && String::from_utf8_lossy(&output.stderr).contains("ledger.db-wal.old"));
    run_to(0, &["audit", dir.path().join("ledger.db").to_str().unwrap()]);
}
