//! `record` is the recorder under its own name, and mistakes in its operands harm nothing.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use crate::follow::program::Following;
use crate::support::commands::{copy_tree, fixture, run_to};

/// A folder with a server's log in `log`.
fn scene(log: &str) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    copy_tree(Path::new(&fixture("oracles/real-2.0.5/s1")), &dir.path().join(log));
    dir
}

/// Returns the exit code and all that the command printed.
fn run_in(dir: &TempDir, line: &str) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    let output = command.args(line.split(' ')).current_dir(dir.path()).output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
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
    assert_eq!(run_in(&dir, "audit --exit-zero --db ledger.db raft").0, Some(0));
    fs::write(dir.path().join("notes.txt"), "not a ledger").unwrap();
    let before = contents(dir.path());
    for (line, explanation) in [
        ("record", "<LEDGER> and <PATH> are missing"),
        ("record new.db", "<PATH> is missing"),
        ("record raft", "raft is a directory; the ledger file comes first"),
        ("record raft ledger.db", "raft is a directory; the ledger file comes first"),
        ("record raft new.db", "raft is a directory"),
        ("record new/ raft", "new/ is a directory"),
        ("record raft/raft.db ledger.db", "has the name of a raft log"),
        ("record raft/snapshots/raft.db raft", "has the name of a raft log"),
        ("record notes.txt raft", "notes.txt exists and is not a ledger"),
        ("record - raft", "- is not a regular file"),
        ("record mistyped/raft ledger.db", "ledger.db is a ledger, but PATH is"),
        ("record new.db mistyped", "mistyped: no such file or directory"),
        ("record new.db -", "cannot follow a pipe"),
        ("record new.db raft raft", "follows one server"),
        ("record --format csv new.db raft", "it can be table, ndjson"),
    ] {
        let (code, text) = run_in(&dir, line);
        assert!(code == Some(2) && text.contains(explanation), "{line}: {text}");
        assert!(contents(dir.path()) == before, "{line}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_log_named_record_is_still_a_path() {
    let dir = scene("record");
    for line in ["record", "-q record --until 200 --json", "info record", "history etl record"] {
        let (code, text) = run_in(&dir, line);
        assert!(matches!(code, Some(0 | 1)), "{line}: {text}");
        let (expected_code, expected) = run_in(&dir, &line.replace("record", "./record"));
        assert_eq!((code, text), (expected_code, expected.replace("./record", "record")), "{line}");
    }
    assert!(run_in(&dir, "record new.db").1.contains("<PATH> is missing"));
}
