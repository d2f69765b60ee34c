//! A run with `--db` that is killed leaves the ledger as it was, and the next run completes it.

use std::path::Path;
use std::process::{Command, Stdio};

use crate::support::commands::run_to;
use crate::support::run::{kill_at_file_size, runs_until};
use crate::support::sampling::every_nth;
use crate::support::synth::bolt::{Db, Layout, Transaction};
use crate::support::synth::history::{History, Plot};
use crate::support::synth::{put, write_bolt};
use rusqlite::Connection;

const FIRST: u64 = 1_500;
const SECOND: u64 = 4_000;

fn arguments<'a>(db: &'a Path, log: &'a Path) -> [&'a str; 6] {
    ["audit", "--exit-zero", "--quiet", "--db", db.to_str().unwrap(), log.to_str().unwrap()]
}

fn size(file: &Path) -> u64 {
    file.metadata().unwrap().len()
}

/// Sizes between `from` and `to`, at which to kill a run.
fn sizes_between(from: u64, to: u64) -> impl Iterator<Item = u64> {
    every_nth(6, 1..=9).map(move |tenths| from + (to - from) * tenths / 10)
}

/// The last entry in a ledger, and how many rows its tables have; checks that the file is whole.
fn looked_at(db: &Path) -> (u64, Vec<i64>) {
    let conn = Connection::open(db).unwrap();
    let number = |sql: &str| conn.query_row(sql, [], |row| row.get::<_, i64>(0)).unwrap();
    let whole: String = conn.query_row("PRAGMA integrity_check", [], |row| row.get(0)).unwrap();
    assert_eq!(whole, "ok");
    let tables = ["entry", "count_row", "job_row", "finding", "snapshot"];
    let counts = tables.map(|table| number(&format!("SELECT count(*) FROM {table}")));
    (number("SELECT max(idx) FROM entry").unsigned_abs(), counts.to_vec())
}

#[test]
#[ignore = "slow"]
fn a_run_that_is_killed_at_any_moment_costs_nothing_but_itself() {
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("raft.db");
    let db = dir.path().join("ledger.db");
    let whole = dir.path().join("whole.db");
    let fault = Some("register_with_status@2500".parse().unwrap());
    let mut history = History::new(Plot { seed: 11, fault, ..Plot::default() });
    write_bolt(&log, Layout::default(), &mut history, FIRST).unwrap();
    run_to(0, &arguments(&db, &log));
    let before = looked_at(&db);
    assert_eq!(before.0, FIRST);

    let mut transaction = Transaction::default();
    for entry in history.take((SECOND - FIRST) as usize) {
        put(&mut transaction, &entry);
    }
    Db::open(&log).unwrap().commit(transaction).unwrap();
    run_to(0, &arguments(&whole, &log));
    let after = looked_at(&whole);

    // The file grows during the commit, so these runs end with a part of their pages written.
    for limit in sizes_between(size(&db), size(&whole)) {
        kill_at_file_size(limit, &arguments(&db, &log));
        assert_eq!(looked_at(&db), before, "killed at {limit} bytes");
    }
    // The journal appears with the first change. This run can reach its commit before the signal reaches it.
    let mut program = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    let mut child = program.args(arguments(&db, &log)).stdout(Stdio::null()).spawn().unwrap();
    runs_until(&mut child, || dir.path().join("ledger.db-journal").exists());
    child.kill().unwrap();
    child.wait().unwrap();
    let now = looked_at(&db);
    assert!(now == before || now == after, "{now:?}");

    let db = db.to_str().unwrap();
    let log = log.to_str().unwrap();
    let kept = run_to(0, &["audit", "--all", "--json", "--exit-zero", "--db", db, log]).stdout;
    assert_eq!(kept, run_to(0, &["audit", "--all", "--json", "--exit-zero", log]).stdout);
    assert_eq!(looked_at(db.as_ref()), after);
    let beside: Vec<_> = std::fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
    assert_eq!(beside.len(), 3, "{beside:?}");
}

#[test]
#[ignore = "slow"]
fn a_first_run_that_is_killed_leaves_no_ledger() {
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("raft.db");
    let db = dir.path().join("ledger.db");
    let whole = dir.path().join("whole.db");
    write_bolt(&log, Layout::default(), &mut History::new(Plot { seed: 12, ..Plot::default() }), SECOND).unwrap();
    run_to(0, &arguments(&whole, &log));
    let after = looked_at(&whole);
    for limit in sizes_between(0, size(&whole)) {
        kill_at_file_size(limit, &arguments(&db, &log));
        assert!(!db.exists(), "killed at {limit} bytes");
    }
    run_to(0, &arguments(&db, &log));
    assert_eq!(looked_at(&db), after);
    let beside: Vec<_> = std::fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
    assert_eq!(beside.len(), 3, "{beside:?}");
}
