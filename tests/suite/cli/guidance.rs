//! Messages and help lead a new user to the next step.

use std::process::Command;

use super::terminal::shown;
use crate::support::commands::{fixture, refused, run_to};

const PROGRAM: &str = env!("CARGO_BIN_EXE_raftscope");

#[test]
fn the_introduction_fits_one_screen() {
    let empty = tempfile::tempdir().unwrap();
    let text = String::from_utf8(Command::new(PROGRAM).current_dir(&empty).output().unwrap().stderr).unwrap();
    assert!(text.lines().count() <= 22 && text.lines().all(|line| line.len() <= 80), "{text}");
    assert!(["doctor", "export", "--help"].iter().all(|word| text.contains(word)), "{text}");
}

#[test]
#[ignore = "needs script from util-linux"]
fn help_and_manual_are_paged_as_plain_text() {
    for arguments in [&["--help"][..], &["man", "doctor"]] {
        let text = shown(80, 24, &[("PAGER", "sed s/^/paged:/")], arguments);
        assert!(text.contains("paged:Usage:") && !text.contains(".TH"), "{text}");
    }
}

#[test]
#[ignore = "needs script from util-linux"]
fn a_piped_table_of_entries_suggests_json() {
    for (rest, has_note) in [("| cat", true), ("--format table | cat", false), ("--no-pager", false)] {
        let line = format!("'{PROGRAM}' logs '{}' {rest}", fixture("oracles/healthy"));
        let output = Command::new("script").args(["-qec", &line, "/dev/null"]).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout).contains("add --json"), has_note, "{rest}");
    }
}

#[test]
fn diff_takes_the_job_before_or_after_the_moments() {
    let log = fixture("post-mortem/acl.tar.xz");
    let first = run_to(1, &["diff", "search", "345", "346", &log]);
    assert_eq!(first.stdout, run_to(1, &["diff", "345", "346", "search", &log]).stdout);
}

#[test]
fn a_command_that_cannot_read_a_ledger_asks_for_a_log() {
    let folder = tempfile::tempdir().unwrap();
    let ledger = folder.path().join("ledger.db").display().to_string();
    run_to(0, &["audit", "--db", &ledger, &fixture("oracles/healthy")]);
    for command in ["audit", "logs", "state"] {
        refused(&[command, &ledger], &["this is a ledger, but this command needs a raft log"]);
    }
}

#[test]
fn a_search_that_stops_names_its_depth() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir_all(folder.path().join("a/".repeat(10))).unwrap();
    refused(&["doctor", folder.path().to_str().unwrap()], &["8 levels"]);
}
