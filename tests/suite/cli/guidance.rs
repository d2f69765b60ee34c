//! Messages and help lead a new user to the next step.

use std::process::Command;

use super::terminal::shown;
use crate::support::commands::{fixture, refused, run, run_to};

const PROGRAM: &str = env!("CARGO_BIN_EXE_raftscope");

#[test]
fn the_introduction_fits_one_screen() {
    let empty = tempfile::tempdir().unwrap();
    let text = String::from_utf8(Command::new(PROGRAM).current_dir(&empty).output().unwrap().stderr).unwrap();
    assert!(text.lines().count() <= 22 && text.lines().all(|line| line.len() <= 80), "{text}");
    assert!(["raftscope audit", "raftscope doctor --live", "--help"].iter().all(|word| text.contains(word)), "{text}");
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
fn a_piped_table_of_entries_suggests_json() {
    let log = fixture("oracles/healthy");
    assert!(run_to(0, &["logs", &log]).stderr.contains("add --json"));
    for option in ["--format=table", "--json", "--quiet"] {
        assert!(!run_to(0, &["logs", option, &log]).stderr.contains("add --json"), "{option}");
    }
}

#[test]
#[ignore = "slow"]
fn a_key_of_the_filter_as_an_option_gets_the_command_that_works() {
    let log = fixture("horizontal_hey");
    for (typed, working) in [
        ("doctor --job horizontal_hey", "doctor horizontal_hey"),
        ("restarts --job=horizontal_hey", "restarts horizontal_hey"),
        ("spec --json --job horizontal_hey", "spec horizontal_hey --json"),
        ("logs --parent horizontal_hey --limit 1", "logs --filter parent=horizontal_hey --limit 1"),
        ("diff 1608 1609 --job horizontal_hey", "diff 1608 1609 --filter job=horizontal_hey"),
    ] {
        refused(&Vec::from_iter(typed.split(' ').chain([&*log])), &[&format!("run `raftscope {working} ")]);
        assert!(run(&Vec::from_iter(working.split(' ').chain([&*log]))).code < 2, "{working}");
    }
}

#[test]
fn first_mistakes_lead_to_doctor_and_name_the_log() {
    refused(&["status"], &["did you mean `doctor`?"]);
    let error_in = |folder: &std::path::Path, name: &str| {
        let output = Command::new(PROGRAM).args(["doctor", name]).current_dir(folder).env_remove("NOMAD_ADDR").output();
        String::from_utf8(output.unwrap().stderr).unwrap()
    };
    let empty = tempfile::tempdir().unwrap();
    assert!(error_in(empty.path(), "web").contains("run `raftscope doctor --live web`"));
    assert!(!error_in(empty.path(), "backup.snp").contains("--live"));
    let error = error_in(fixture("oracles/healthy").as_ref(), "backup.snp");
    assert!(error.contains("raft.db: nothing in this log has the name or ID `backup.snp`"), "{error}");
}

#[test]
fn a_report_says_its_format_if_its_name_does_not() {
    let (folder, log) = (tempfile::tempdir().unwrap(), fixture("oracles/healthy"));
    let note = |name: &str| run_to(0, &["report", "-o", folder.path().join(name).to_str().unwrap(), &log]).stderr;
    assert!(note("x.pdf").ends_with("x.pdf, which is an HTML file\n"));
    assert!(note("x.html").ends_with("x.html\n") && note("x.md").ends_with("x.md\n"));
}

#[test]
#[ignore = "runs in CI"]
fn a_cut_archive_is_to_be_copied_again_and_a_huge_entry_names_the_limit() {
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str, bytes: &[u8]| {
        std::fs::write(folder.path().join(name), bytes).unwrap();
        folder.path().join(name).display().to_string()
    };
    let archive = std::fs::read(fixture("night-1/server.tar.gz")).unwrap();
    let error = run_to(2, &["doctor", &file("cut.tgz", &archive[..archive.len() / 3])]).stderr;
    assert_eq!(error.matches("cut.tgz: the file is cut off or damaged, so copy it again").count(), 1, "{error}");
    let entry = format!(r#"{{"LogType":"LogNoop","Index":1,"Body":"{}"}}"#, "x".repeat(33 << 20));
    refused(&["doctor", &file("huge.json", entry.as_bytes())], &["longer than 32 MiB, which is the limit"]);
}

#[test]
fn a_server_that_finds_no_log_is_told_which_entries_it_lacks() {
    let folder = tempfile::tempdir().unwrap();
    let (log, tail) = (fixture("oracles/healthy"), folder.path().join("tail.json"));
    std::fs::write(&tail, run_to(0, &["logs", "--json", "--since", "10", &log]).stdout).unwrap();
    let answer = run_to(1, &["why", "panic: log not found", tail.to_str().unwrap()]).stdout;
    assert!(answer.contains("begins at entry 10, and no snapshot that can be used covers entries 1 to 9"), "{answer}");
    assert!(run_to(1, &["why", "panic: log not found", &log]).stderr.contains("lacks no entry"));
}

#[test]
fn the_tables_of_a_state_begin_with_the_moment_and_the_counts() {
    let text = run_to(0, &["state", "--last-index", "1609", "--format", "table", &fixture("horizontal_hey")]).stdout;
    let lines = Vec::from_iter(text.lines());
    assert!(
        lines[0].starts_with("The state at about 2021-01-18 ") && lines[0].ends_with("after entry 1609"),
        "{}",
        lines[0]
    );
    assert!(lines[2] == "JobSummaries (146)" && lines[5].contains("Running -1"), "{:#?}", &lines[..6]);
}

#[test]
#[ignore = "runs in CI"]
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
    for command in ["logs", "state"] {
        refused(&[command, &ledger], &["this is a ledger, but this command needs a raft log"]);
    }
}

#[test]
fn a_search_that_stops_names_its_depth() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir_all(folder.path().join("a/".repeat(10))).unwrap();
    refused(&["doctor", folder.path().to_str().unwrap()], &["8 levels"]);
}
