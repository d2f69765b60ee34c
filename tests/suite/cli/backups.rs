//! `--backup`: which backups a replay uses, skips or refuses, and what the commands say about it.

use std::fs;
use std::path::Path;

use crate::support::commands::{copy_tree, fixture, refused, run, run_to};
use crate::support::run::stamps;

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
    for command in [&["state", "--until", "160"][..], &["doctor", "--until", "11:41:53"], &["diff", "160", "176"]] {
        let error = run_to(3, &[command, &[&log]].concat()).stderr;
        has(&error, "entry 160 is in the log, but its state is not: the log begins at entry 77");
        has(&error, "--backup FILE");
    }
    has(&run_to(3, &["state", "--until", "50", &log]).stderr, "only reaches from entry 77 to 176");
    has(&run(&["timeline", "--since", "160", &log]).stderr, "--backup FILE");
}

#[test]
#[ignore = "runs in CI"]
fn every_replaying_command_starts_from_the_backup() {
    let (log, backups) = (hidden("raft.tar.gz"), hidden("backups"));
    for line in
        ["doctor", "audit", "history", "why 160", "spec cart", "timeline", "diff 150 160", "restarts", "report -o -"]
    {
        let ran = run(&[&Vec::from_iter(line.split(' '))[..], &["--backup", &backups, &log]].concat());
        has(&ran.stderr, "noon.snap at index 148");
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
    for (backup, log, reason) in [
        (backup("other-cluster-7"), log("before"), "of another cluster: its cluster ID is"),
        (fixture("post-mortem/during.snap"), hidden("raft.tar.gz"), "of another cluster"),
        // These have the cluster ID, the index and the term of the log.
        (backup("rebuilt-66"), log("before"), "of another history"),
        (backup("66"), log("rebuilt"), "of another history"),
        (backup("76"), log("rebuilt"), "of another history"),
        (backup("61"), log("rebuilt"), "before the restore at index 62"),
        (fixture("reports/not-nomad/consul.snap"), log("before"), "Consul's snapshot"),
        (fixture("README.md"), log("before"), "this is not a backup"),
        (backup("missing"), log("before"), "no such file"),
    ] {
        refused(&["state", "--backup", &backup, &log], &["--backup", reason]);
    }
}

#[test]
fn a_backup_that_the_log_does_not_reach_is_not_used() {
    let old = run_to(3, &["state", "--until", "62", "--backup", &backup("9"), &log("before")]);
    has(&old.stderr, "is not used: it is at entry 9, and the log's next entry is 15");
    let new = run_to(0, &["state", "--backup", &backup("76"), &log("before")]);
    has(&new.stderr, "is not used: it is at entry 76, and the log ends at entry 74");
    assert_eq!(new.stdout, run(&["state", &log("before")]).stdout);
}

#[test]
#[ignore = "runs in CI"]
fn a_backup_serves_its_own_side_of_a_restore() {
    let (log, before) = (log("restored"), backup("61"));
    assert_eq!(versions_at("67", &before, &log), "api 0, web 3");
    assert_eq!(versions_at("82", &backup("restored-81"), &log), "api 0, web 4");
    assert_eq!(run_to(0, &["doctor", "--json", "--until", "70", "--backup", &before, &log]).json()["at"]["index"], 70);
    has(&run_to(3, &["state", "--until", "80", "--backup", &before, &log]).stderr, "resumes after a gap at entry 78");
    has(&run_to(0, &["doctor", "--backup", &before, &log]).stderr, "61.snap at index 61");
}

#[test]
fn a_folder_can_hold_other_files_and_bad_backups() {
    let dir = tempfile::tempdir().unwrap();
    let (folder, log) = (text(dir.path()), log("before"));
    refused(&["state", "--backup", &folder, &log], &["there is no backup in it"]);
    let whole = fs::read(backup("66")).unwrap();
    fs::write(dir.path().join("cut.snap"), &whole[..whole.len() / 2]).unwrap();
    refused(&["state", "--backup", &folder, &log], &["cut.snap"]);
    fs::write(dir.path().join("empty.snap"), "").unwrap();
    fs::write(dir.path().join("61.snap.sha256"), "0").unwrap();
    copy_tree(Path::new(&fixture("reports/backups-and-restores/backups")), &dir.path().join("2026"));
    let ran = run_to(0, &["audit", "--backup", &folder, &log]);
    for part in
        ["61.snap at index 61", "cut.snap", "empty.snap", "61.snap.sha256", "another history", "skipping 4 backups"]
    {
        has(&ran.stderr, part);
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_ledger_gains_from_a_backup_but_takes_none_itself() {
    let dir = tempfile::tempdir().unwrap();
    let (ledger, log, backups) = (text(&dir.path().join("ledger.db")), hidden("raft.tar.gz"), hidden("backups"));
    run_to(0, &["audit", "--db", &ledger, &log]);
    run_to(0, &["audit", "--db", &ledger, "--backup", &backups, &log]);
    has(&run_to(1, &["doctor", "--until", "160", &ledger]).stdout, "exit code 7");
    for command in [&["doctor"][..], &["why", "160"], &["history"], &[]] {
        refused(&[command, &[&ledger, "--backup", &backups]].concat(), &["is a ledger"]);
    }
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
