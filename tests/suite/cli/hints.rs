//! A hint fits the rest of the command line, and is given once.

use std::fs;
use std::process::Command;

use crate::support::cases::fixtures;
use crate::support::run::raftscope_in;

#[test]
fn a_job_in_a_folder_that_is_too_large_to_search_gets_its_logs() {
    let output = raftscope_in(&fixtures(), ["doctor", "web"]).expect_refusal();
    assert!(output.stderr.contains("give the path of one log"), "{}", output.stderr);
    let output = raftscope_in(&fixtures(), ["doctor", "web.snap"]).expect_refusal();
    assert!(output.stderr.contains("no such file"), "{}", output.stderr);
}

#[test]
fn the_hint_to_add_a_ledger_keeps_the_other_options() {
    let line = ["audit", "--fail-on", "new", "--format", "junit", "horizontal_hey"];
    let output = raftscope_in(&fixtures(), line).expect_refusal();
    let hint = "`raftscope audit --fail-on new --format junit --db ledger.db horizontal_hey`";
    assert!(output.stderr.contains(hint), "{}", output.stderr);
}

#[test]
fn a_folder_and_its_archive_without_a_log_get_one_advice() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("notes.txt"), "nothing").unwrap();
    let packed = Command::new("tar").args(["czf", "notes.tar.gz", "notes.txt"]).current_dir(folder.path()).status();
    assert!(packed.unwrap().success());
    let message = raftscope_in(folder.path(), ["info", "."]).expect_refusal().stderr;
    assert!(message.contains("notes.tar.gz") && message.matches("give a Nomad data dir").count() == 1, "{message}");
}
