//! Ledgers that are damaged, or in a folder where SQLite cannot write.

use std::fs;

use rusqlite::Connection;

use crate::ledger::file::released;
use crate::support::commands::{fixture, run_to};
use crate::support::shown::{joined, refusal};
use crate::support::transcript::snapshot;
use crate::support::typed_log::{RULES, TypedLog, cluster_id, parent};

#[test]
fn a_flipped_bit_in_an_index_is_named_and_nothing_is_added() {
    let (_dir, db) = released(9, "one-bit");
    let before = fs::read(&db).unwrap();
    let mut refusals = Vec::new();
    for args in [&["history", &db][..], &["info", &db], &["audit", "--db", &db, &fixture("oracles/healthy")]] {
        refusals.push(refusal(args));
    }
    assert!(fs::read(&db).unwrap() == before);
    snapshot!(joined(refusals));
}

#[test]
fn info_checks_a_large_ledger_too() {
    let (_dir, db) = released(9, "one-bit");
    let padding = "CREATE TABLE padding AS SELECT zeroblob(17 << 20)";
    Connection::open(&db).unwrap().execute_batch(padding).unwrap();
    snapshot!(refusal(&["info", &db]));
}

#[test]
fn a_ledger_that_was_cut_short_is_damaged() {
    let (_dir, db) = released(9, "real-2.0.5-s1");
    let file = fs::OpenOptions::new().write(true).open(&db).unwrap();
    file.set_len(file.metadata().unwrap().len() / 2).unwrap();
    snapshot!(refusal(&["history", &db]));
}

#[cfg(unix)]
#[test]
fn the_backup_of_a_recorders_ledger_is_read_where_no_file_can_be_created_beside_it() {
    use std::os::unix::fs::{PermissionsExt, symlink};

    let (dir, db) = released(9, "dot-backup");
    let folder = dir.path().join("100% read-only?");
    let copy = folder.join("ledger.db");
    fs::create_dir(&folder).unwrap();
    fs::copy(&db, &copy).unwrap();
    // Permissions do not stop root, but SQLite follows no link.
    symlink("nowhere", folder.join("ledger.db-wal")).unwrap();
    fs::set_permissions(&folder, fs::Permissions::from_mode(0o555)).unwrap();
    let read = run_to(0, &["history", copy.to_str().unwrap()]);
    fs::set_permissions(&folder, fs::Permissions::from_mode(0o755)).unwrap();
    assert!(read.stdout.contains("ACL policy lister created"));
    assert_eq!(read.stdout, run_to(0, &["history", &db]).stdout);
}

#[cfg(unix)]
#[test]
fn a_write_ahead_log_that_cannot_be_used_is_not_ignored() {
    let (_dir, db) = released(9, "dot-backup");
    fs::write(format!("{db}-wal"), "pages").unwrap();
    // Permissions do not stop root, but SQLite follows no link.
    std::os::unix::fs::symlink("nowhere", format!("{db}-shm")).unwrap();
    snapshot!(refusal(&["history", &db]));
}

#[test]
fn a_dropped_table_is_not_blamed_on_a_trigger() {
    let log = TypedLog::new([cluster_id(), parent("cron")]);
    let db = format!("{}.db", log.path);
    run_to(0, &["audit", RULES, "--until=1", "--db", &db, &log.path]);
    Connection::open(&db).unwrap().execute_batch("DROP TABLE count_row").unwrap();
    let error = run_to(2, &["audit", RULES, "--db", &db, &log.path]).stderr;
    assert_eq!(error, format!("error: {db}: no such table: count_row\n"));
}
