//! Messages and help lead a new user to the next step.

use std::path::Path;

use super::terminal::shown;
use crate::support::commands::{fixture, refused, run, run_line, run_to};
use crate::support::run::{raftscope_in, split};
use crate::support::transcript::{refusals, snapshot, transcript_to};

#[test]
fn the_introduction_fits_one_screen() {
    let empty = tempfile::tempdir().unwrap();
    let text = raftscope_in(empty.path(), split("")).expect_code(2).stderr;
    assert!(text.lines().count() <= 22 && text.lines().all(|line| line.len() <= 80), "{text}");
    snapshot!(text);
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
    snapshot!(run_line(0, "logs oracles/healthy").messages());
    for option in ["--format=table", "--json", "--quiet"] {
        assert!(!run_line(0, &format!("logs {option} oracles/healthy")).stderr.contains("--json"), "{option}");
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
        refused(&Vec::from_iter(typed.split(' ').chain([&*log])), &[&format!("`raftscope {working} ")]);
        assert!(run(&Vec::from_iter(working.split(' ').chain([&*log]))).code < 2, "{working}");
    }
}

#[test]
fn first_mistakes_lead_to_doctor_and_name_the_log() {
    let error_in = |folder: &Path, name| raftscope_in(folder, ["doctor", name]).expect_code(2).to_string();
    let empty = tempfile::tempdir().unwrap();
    let errors = [
        refusals(&["status"]),
        error_in(empty.path(), "web"),
        // This looks like a file, so the error must not suggest --live.
        error_in(empty.path(), "backup.snp"),
        error_in(fixture("oracles/healthy").as_ref(), "backup.snp"),
    ];
    snapshot!(errors.concat());
}

#[test]
fn a_report_says_its_format_if_its_name_does_not() {
    snapshot!(transcript_to(
        0,
        &[
            "report -o TMP/x.pdf oracles/healthy",
            "report -o TMP/x.html oracles/healthy",
            "report -o TMP/x.md oracles/healthy"
        ]
    ));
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
    snapshot!(run_to(2, &["doctor", &file("cut.tgz", &archive[..archive.len() / 3])]));
    let entry = format!(r#"{{"LogType":"LogNoop","Index":1,"Body":"{}"}}"#, "x".repeat(33 << 20));
    snapshot!(run(&["doctor", &file("huge.json", entry.as_bytes())]).expect_refusal());
}

#[test]
fn a_server_that_finds_no_log_is_told_which_entries_it_lacks() {
    let folder = tempfile::tempdir().unwrap();
    let (log, tail) = (fixture("oracles/healthy"), folder.path().join("tail.json"));
    std::fs::write(&tail, run_to(0, &["logs", "--json", "--since", "10", &log]).stdout).unwrap();
    snapshot!(
        [tail.to_str().unwrap(), &log]
            .map(|path| run_to(1, &["why", "panic: log not found", path]).to_string())
            .concat()
    );
}

#[test]
fn the_tables_of_a_state_begin_with_the_moment_and_the_counts() {
    snapshot!(run_line(0, "state --last-index 1609 --format table horizontal_hey").head(6));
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
    snapshot!(refusals(&[&format!("logs {ledger}"), &format!("state {ledger}")]));
}

#[test]
fn a_search_that_stops_names_its_depth() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir_all(folder.path().join("a/".repeat(10))).unwrap();
    snapshot!(raftscope_in(folder.path(), ["doctor", "."]).expect_refusal());
}
