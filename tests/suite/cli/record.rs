//! `record` is the recorder under its own name, and mistakes in its operands harm nothing.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::follow::program::Following;
use crate::support::commands::{copy_tree, fixture, run_to};
use crate::support::run::{raftscope_in, split};
use crate::support::transcript::snapshot;

/// A folder with a server's log in `log`.
fn scene(log: &str) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    copy_tree(Path::new(&fixture("oracles/real-2.0.5/s1")), &dir.path().join(log));
    dir
}

/// Returns the exit code and all that the command printed.
fn result_in(dir: &TempDir, line: &str) -> (i32, String) {
    let output = raftscope_in(dir.path(), split(line));
    (output.code, output.stdout + &output.stderr)
}

/// Everything below a folder. Only files have contents.
fn contents(dir: &Path) -> BTreeMap<PathBuf, Option<Vec<u8>>> {
    let mut found = BTreeMap::new();
    for path in fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            found.extend(contents(&path));
        }
        found.insert(path.clone(), fs::read(path).ok());
    }
    found
}

#[test]
#[ignore = "runs in CI"]
fn record_prints_and_saves_what_audit_follow_db_does() {
    let dir = scene("raft");
    let options: [&[&str]; 2] =
        [&["--keep-specs", "--metrics-listen", "127.0.0.1:0"], &["--retention", "1min", "--committed-only"]];
    let answers = [0, 1].map(|number| {
        let [new, old] = [&["record"][..], &["audit", "--follow", "--db"]].map(|command| {
            let ledger = dir.path().join(format!("{}-{number}.db", command[0]));
            let ledger = ledger.to_str().unwrap();
            let findings = Following::with(&[command, &[ledger], options[number]].concat(), &dir.path().join("raft"));
            let findings = findings.terminate();
            let info = run_to(0, &["info", "--jq", "del(.path, .size)", ledger]).json();
            (info, findings, run_to(0, &["history", "--format", "ndjson", ledger]).ndjson())
        });
        assert_eq!(new, old);
        new.0
    });
    assert!(answers[0]["specs"].as_u64() > Some(0) && answers[0]["expired_through"].is_null(), "{}", answers[0]);
    assert!(answers[1]["specs"] == 0 && answers[1]["expired_through"].is_u64(), "{}", answers[1]);
    assert!(answers[1]["last_index"].as_u64() < answers[0]["last_index"].as_u64());
}

#[test]
#[ignore = "runs in CI"]
fn mistaken_operands_are_explained_and_change_no_file() {
    let dir = scene("raft");
    assert_eq!(result_in(&dir, "audit --exit-zero --db ledger.db raft").0, 0);
    fs::write(dir.path().join("notes.txt"), "not a ledger").unwrap();
    let before = contents(dir.path());
    let mut errors = String::new();
    for line in [
        "record",
        "record new.db",
        "record raft",
        "record raft ledger.db",
        "record raft new.db",
        "record new/ raft",
        "record raft/raft.db ledger.db",
        "record raft/snapshots/raft.db raft",
        "record notes.txt raft",
        "record - raft",
        "record mistyped/raft ledger.db",
        "record new.db mistyped",
        "record new.db -",
        "record new.db raft raft",
        "record --format csv new.db raft",
    ] {
        errors += &raftscope_in(dir.path(), split(line)).expect_code(2).to_string();
        assert!(contents(dir.path()) == before, "{line}");
    }
    snapshot!(errors);
}

#[test]
#[ignore = "runs in CI"]
fn a_log_named_record_is_still_a_path() {
    let dir = scene("record");
    for line in ["record", "-q record --until 200 --json", "info record", "history etl record"] {
        let (code, text) = result_in(&dir, line);
        assert!(matches!(code, 0 | 1), "{line}: {text}");
        let (expected_code, expected) = result_in(&dir, &line.replace("record", "./record"));
        assert_eq!((code, text), (expected_code, expected.replace("./record", "record")), "{line}");
    }
    snapshot!(raftscope_in(dir.path(), ["record", "new.db"]).expect_code(2));
}
