//! `--backup`: which backups a replay uses, skips or refuses, and what the commands say about it.

use std::fs;
use std::path::Path;

use crate::support::commands::{copy_tree, fixture, run, run_line, run_to};
use crate::support::run::stamps;
use crate::support::transcript::snapshot;

const VERSIONS: &str = r#"[.Jobs[] | "\(.ID) \(.Version)"] | join(", ")"#;

/// A file of the log with the entries 77 to 176, whose own snapshots are at 175 and 176.
fn hidden(name: &str) -> String {
    fixture(&format!("reports/backups-hide-the-past/{name}"))
}

fn log(name: &str) -> String {
    fixture(&format!("reports/backups-and-restores/{name}.tar.gz"))
}

fn backup(name: &str) -> String {
    fixture(&format!("reports/backups-and-restores/backups/{name}.snap"))
}

fn text(path: &Path) -> String {
    path.to_str().unwrap().to_owned()
}

#[track_caller]
fn has(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in:\n{text}");
}

#[track_caller]
fn versions_at(entry: &str, backup: &str, log: &str) -> String {
    run_to(0, &["state", "-r", "--jq", VERSIONS, "--until", entry, "--backup", backup, log]).stdout.trim().to_owned()
}

#[test]
fn a_moment_without_a_state_names_the_reason_and_the_option() {
    let log = hidden("raft.tar.gz");
    let mut answers = String::new();
    for line in ["state --until 160", "doctor --until 11:41:53", "diff 160 176", "state --until 50"] {
        answers += &run_line(3, &format!("{line} reports/backups-hide-the-past/raft.tar.gz")).messages().to_string();
    }
    snapshot!(answers + &run(&["timeline", "--since", "160", &log]).messages().to_string());
}

#[test]
#[ignore = "runs in CI"]
fn every_replaying_command_starts_from_the_backup() {
    let (log, backups) = (hidden("raft.tar.gz"), hidden("backups"));
    for line in
        ["doctor", "audit", "history", "why 160", "spec cart", "timeline", "diff 150 160", "restarts", "report -o -"]
    {
        let ran = run(&[&Vec::from_iter(line.split(' '))[..], &["--backup", &backups, &log]].concat());
        has(&ran.stderr, "noon.snap");
        has(&ran.stderr, " 148");
        assert!(ran.code < 2 && !ran.stderr.contains("warning"), "{line}: {}", ran.stderr);
    }
    has(&versions_at("160", &backups, &log), "cart 1");
    has(&run_to(0, &["doctor", "--all", "--backup", &backups, "cart", &log]).stdout, "exit code 7");
}

#[test]
#[ignore = "runs in CI"]
fn suggested_commands_carry_the_option_and_run() {
    let (log, backups) = (hidden("raft.tar.gz"), hidden("backups"));
    let of_problems = ["doctor", "--all", "--raw-output", "--jq", r#".problems[] | " " + .next"#, &log];
    for command in [&of_problems[..], &[&log, "--until", "160"]] {
        let page = run(&[command, &["--backup", &backups]].concat()).stdout;
        let next = page.lines().filter(|line| line.contains(&log)).filter_map(|line| line.split_once(" raftscope "));
        let next: Vec<_> = next.map(|(_, line)| shlex::split(line).unwrap()).collect();
        assert!(!next.is_empty() && next.iter().all(|words| words.contains(&backups)), "{page}");
        run_to(0, &Vec::from_iter(next[0].iter().map(String::as_str)));
    }
}

#[test]
fn a_backup_of_another_cluster_or_history_is_refused_with_the_reason() {
    let pairs = [
        (backup("other-cluster-7"), log("before")),
        (fixture("post-mortem/during.snap"), hidden("raft.tar.gz")),
        // These have the cluster ID, the index and the term of the log, but another history.
        (backup("rebuilt-66"), log("before")),
        (backup("66"), log("rebuilt")),
        (backup("76"), log("rebuilt")),
        (backup("61"), log("rebuilt")),
        (fixture("reports/not-nomad/consul.snap"), log("before")),
        (fixture("README.md"), log("before")),
        (backup("missing"), log("before")),
    ];
    snapshot!(
        pairs.map(|(backup, log)| run(&["state", "--backup", &backup, &log]).expect_refusal().to_string()).concat()
    );
}

#[test]
fn a_backup_that_the_log_does_not_reach_is_not_used() {
    let old = run_to(3, &["state", "--until", "62", "--backup", &backup("9"), &log("before")]);
    let new = run_to(0, &["state", "--backup", &backup("76"), &log("before")]);
    assert_eq!(new.stdout, run(&["state", &log("before")]).stdout);
    snapshot!(format!("{}{}", old.messages(), new.messages()));
}

#[test]
#[ignore = "runs in CI"]
fn a_backup_serves_its_own_side_of_a_restore() {
    let (log, before) = (log("restored"), backup("61"));
    assert_eq!(versions_at("67", &before, &log), "api 0, web 3");
    assert_eq!(versions_at("82", &backup("restored-81"), &log), "api 0, web 4");
    assert_eq!(run_to(0, &["doctor", "--json", "--until", "70", "--backup", &before, &log]).json()["at"]["index"], 70);
    let in_gap = run_to(3, &["state", "--until", "80", "--backup", &before, &log]).messages();
    snapshot!(format!("{in_gap}{}", run_to(0, &["doctor", "--backup", &before, &log]).messages()));
}

#[test]
fn a_folder_can_hold_other_files_and_bad_backups() {
    let dir = tempfile::tempdir().unwrap();
    let (folder, log) = (text(dir.path()), log("before"));
    let mut answers = run(&["state", "--backup", &folder, &log]).expect_refusal().to_string();
    let whole = fs::read(backup("66")).unwrap();
    fs::write(dir.path().join("cut.snap"), &whole[..whole.len() / 2]).unwrap();
    answers += &run(&["state", "--backup", &folder, &log]).expect_refusal().to_string();
    fs::write(dir.path().join("empty.snap"), "").unwrap();
    fs::write(dir.path().join("61.snap.sha256"), "0").unwrap();
    copy_tree(Path::new(&fixture("reports/backups-and-restores/backups")), &dir.path().join("2026"));
    snapshot!(answers + &run_to(0, &["audit", "--backup", &folder, &log]).messages().to_string());
}

#[test]
#[ignore = "runs in CI"]
fn a_ledger_gains_from_a_backup_but_takes_none_itself() {
    let dir = tempfile::tempdir().unwrap();
    let (ledger, log, backups) = (text(&dir.path().join("ledger.db")), hidden("raft.tar.gz"), hidden("backups"));
    run_to(0, &["audit", "--db", &ledger, &log]);
    run_to(0, &["audit", "--db", &ledger, "--backup", &backups, &log]);
    has(&run_to(1, &["doctor", "--until", "160", &ledger]).stdout, "exit code 7");
    let commands = [&["doctor"][..], &["why", "160"], &["history"], &[]];
    let error =
        |command: &[&str]| run(&[command, &[&ledger, "--backup", &backups]].concat()).expect_refusal().to_string();
    snapshot!(commands.map(error).concat());
}

#[test]
fn no_output_replaces_a_backup() {
    let dir = tempfile::tempdir().unwrap();
    copy_tree(Path::new(&hidden("backups")), dir.path());
    let (noon, before) = (text(&dir.path().join("noon.snap")), stamps(dir.path()));
    for line in
        ["report -o", "audit --db", "audit --write-baseline", "export --format sqlite -o", "export -o", "spec --all -o"]
    {
        run_to(
            2,
            &[&Vec::from_iter(line.split(' '))[..], &[&noon, "--backup", &noon, &hidden("raft.tar.gz")]].concat(),
        );
    }
    assert!(stamps(dir.path()) == before);
}

#[cfg(unix)]
#[test]
fn following_starts_from_the_backup() {
    let command = ["doctor", "--follow", "--all", "--backup", &hidden("backups")];
    let following = crate::follow::program::Following::with(&command, Path::new(&hidden("raft.tar.gz")));
    let lines = serde_json::Value::from(following.terminate()).to_string();
    has(&lines, "exit code 7");
    has(&lines, " --backup ");
}
