//! A ledger keeps every act of the copies that it was given.

use std::fs;

use rusqlite::Connection;
use tempfile::TempDir;

use crate::history::command::{history, lines};
use crate::ledger::file::released;
use crate::support::commands::{fixture, run_to};

fn copy(name: &str) -> String {
    fixture(&format!("servers/production/{name}.tar.xz"))
}

fn ledger_of(copies: &[&str]) -> (TempDir, String) {
    let dir = tempfile::tempdir().unwrap();
    let db = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    for name in copies {
        run_to(0, &["audit", "--keep-specs", "--db", &db, &copy(name)]);
    }
    (dir, db)
}

#[test]
#[ignore = "slow"]
fn overlapping_copies_lose_no_act_and_keep_the_better_detail() {
    let (_dir, db) = ledger_of(&["run-3", "run-4", "run-4"]);
    let mut older = history(&[&copy("run-3")]);
    older.retain(|event| event["index"].as_u64() < Some(1021));
    assert_eq!(history(&[&db]), [older, history(&["--since", "1021", &copy("run-4")])].concat());
    assert!(lines(&["job1", &db]).contains(&"1021 | job1 | purged | bob".to_owned()));
    assert!(run_to(0, &["spec", "ancient", &db]).stdout.contains("job \"ancient\""));
}

#[test]
#[ignore = "runs in CI"]
fn a_specification_before_the_base_is_kept() {
    let (_dir, db) = ledger_of(&["run-1", "run-4"]);
    let spec = |path: &str| run_to(0, &["spec", "job1", "--until", "1020", path]).stdout;
    assert_eq!(spec(&db), spec(&copy("run-3")));
}

#[test]
fn tokens_keep_their_accessors() {
    let (_dir, db) = ledger_of(&["small"]);
    assert_eq!(lines(&["--by", "9eb97794", &db]), ["18 | one | registered: g ×1 | ci"]);
    let by_name = history(&["--by", "ci", &db]);
    assert_eq!(by_name, history(&["--by", "ci", &copy("small")]));
    assert!(by_name.iter().any(|event| event["accessor"] != by_name[0]["accessor"]));
}

#[test]
#[ignore = "runs in CI"]
fn a_restore_brings_a_job_back() {
    let (_dir, db) = ledger_of(&["before-restore", "after-restore", "after-restore"]);
    assert_eq!(lines(&["one", &db]).last().unwrap(), "92 | one | brought back by a snapshot restore: version 0");
    assert_eq!(history(&[&db]), history(&[&copy("after-restore")]));
    for (job, is_removed) in [("one", false), ("default/web", false), ("late", true)] {
        let spec = run_to(0, &["spec", job, &db]);
        assert_eq!(spec.stdout, run_to(0, &["spec", job, &copy("after-restore")]).stdout);
        assert_eq!(spec.stderr.contains("was removed"), is_removed, "{job}: {}", spec.stderr);
    }
}

#[test]
#[ignore = "runs in CI"]
fn schema_7_is_read_unchanged_and_migrated_by_a_writer() {
    let (_dir, db) = released(7, "real-2.0.5-s1");
    let number = |sql: &str| Connection::open(&db).unwrap().query_row(sql, [], |row| row.get::<_, i64>(0)).unwrap();
    let rows = || {
        ["entry", "event WHERE kind != 'run_succeeded'", "count_row", "job_row", "fault"]
            .map(|t| number(&format!("SELECT count(*) FROM {t}")))
    };
    let bytes = fs::read(&db).unwrap();
    let counts = rows();
    let events = history(&["--by", "Bootstrap Token", "--until", "292", &db]);
    assert!(events.len() > 10 && events.iter().all(|event| event["accessor"] == "" && event["term"] != 0));
    // A run that fails migrates nothing.
    run_to(2, &["audit", "--db", &db, &copy("run-4")]);
    assert!(fs::read(&db).unwrap() == bytes);

    run_to(0, &["audit", "--exit-zero", "--db", &db, &fixture("oracles/real-2.0.5/s2.tar.gz")]);
    assert_eq!((number("PRAGMA user_version"), rows()), (raftscope::ledger::SCHEMA_VERSION, counts));
    assert_eq!(history(&["--by", "Bootstrap Token", "--until", "292", &db]), events);
}

#[test]
#[ignore = "runs in CI"]
fn a_ledger_follows_the_restore_of_another_clusters_backup() {
    let (_dir, db) = ledger_of(&[]);
    for name in ["restore-deleted", "other-backup", "other-backup"] {
        run_to(0, &["audit", "--db", &db, &fixture(&format!("servers/three_servers/{name}.tar.xz"))]);
    }
    assert_eq!(lines(&["e", &db]), lines(&["e", &fixture("servers/three_servers/other-backup.tar.xz")]));
    assert_eq!(lines(&["e", &db]).last().unwrap(), "438 | e | removed by a snapshot restore");
}
