//! `Next:` leads to output that adds to what `doctor` has said.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use super::{FIRST_WEEK, NIGHT_1, problems};
use crate::support::cases::fixtures;
use crate::support::commands::{fixture, run, run_to};
use crate::support::parts::RecordedLog;
use crate::support::transcript::snapshot;
use crate::support::{full, sampling};

/// Without `RAFTSCOPE_FULL`, so many commands of each recording are run.
const SAMPLE: usize = 3;
/// A fleet has the same command for each of hundreds of jobs, so even a full run takes a sample.
const FULL_SAMPLE: usize = 12;
/// Each command replays its recording again, so a sample has only the first night and the files up to this size.
const MAX_SAMPLED_BYTES: u64 = 50_000;

/// Returns every archive and backup below a folder.
fn recordings(folder: &Path) -> Vec<PathBuf> {
    let below = |path: PathBuf| {
        let name = path.file_name().unwrap().to_str().unwrap();
        if path.is_dir() {
            recordings(&path)
        } else {
            (name.contains(".tar.") || name.ends_with(".snap")).then_some(path).into_iter().collect::<Vec<_>>()
        }
    };
    fs::read_dir(folder).unwrap().flat_map(|entry| below(entry.unwrap().path())).collect()
}

fn is_in_sample(recording: &Path) -> bool {
    recording.ends_with(NIGHT_1) || recording.metadata().unwrap().len() <= MAX_SAMPLED_BYTES
}

/// Bash splits the command, because a name with control characters is quoted as `$'…'`.
fn output_of(command: &str) -> String {
    let split = Command::new("bash").arg("-c").arg(format!("printf '%s\\0' {command}")).output().unwrap();
    let words: Vec<_> = std::str::from_utf8(&split.stdout).unwrap().split_terminator('\0').collect();
    assert_eq!(words[0], "raftscope", "{command}");
    run(&words[1..]).stdout
}

fn next(evidence: &str, options: &[&str]) -> String {
    problems(evidence, options)[0]["next"].as_str().unwrap().to_owned()
}

/// Returns true if the output has a changed field of a job, or a row of a history for another entry than the cause.
fn adds_to_cause(output: &str, cause: u64) -> bool {
    output.lines().any(|line| {
        let entry = line.split("  ").find_map(|cell| cell.trim().parse::<u64>().ok());
        line.starts_with("Jobs ") || entry.is_some_and(|entry| entry != cause)
    })
}

#[test]
#[ignore = "slow"]
fn the_next_command_shows_more_than_the_cause() {
    let mut checked = 0;
    let mut misses = Vec::new();
    for recording in recordings(&fixtures()).into_iter().filter(|path| full() || is_in_sample(path)) {
        let ran = run(&["doctor", "--all", "--format", "json", recording.to_str().unwrap()]);
        // Some archives hold several servers, or are damaged on purpose.
        let Ok(report) = serde_json::from_str::<Value>(&ran.stdout) else { continue };
        let problems = report["problems"].as_array().unwrap().iter().filter(|one| one["check"] != "wrong_count");
        let commands = problems.filter_map(|one| Some((one["next"].as_str()?, one["cause"]["index"].as_u64()?)));
        let all: BTreeSet<_> = commands.filter(|(command, _)| command.starts_with("raftscope ")).collect();
        let step = all.len().div_ceil(if full() { FULL_SAMPLE } else { SAMPLE }).max(1);
        for (command, cause) in all.into_iter().step_by(step) {
            if !adds_to_cause(&output_of(command), cause) {
                misses.push(format!("{command} adds nothing to entry {cause}"));
            }
            checked += 1;
        }
    }
    assert!(misses.is_empty(), "{}", misses.join("\n"));
    assert!(checked > sampling::size(45, 100), "only {checked} causes were checked");
}

#[test]
#[ignore = "slow"]
fn a_crash_leads_to_the_logs_of_its_task() {
    assert_eq!(next(FIRST_WEEK, &["--until", "210", "api"]), "nomad alloc logs -stderr 91cd9f39 t");
    assert_eq!(next(NIGHT_1, &["payments"]), "nomad alloc logs -stderr -namespace=prod ea387bd3 main");
}

#[test]
#[ignore = "slow"]
fn no_logs_are_suggested_for_a_collected_allocation_or_a_task_that_never_started() {
    assert!(next(NIGHT_1, &["import-ledger"]).starts_with("raftscope why "));
    assert!(next(super::VAULT_NIGHT, &["payments/card-api"]).starts_with("raftscope why "));
}

#[test]
#[ignore = "runs in CI"]
fn an_update_leads_to_the_fields_that_it_changed() {
    // The deployment has stalled by entry 330, and its allocation has yet to miss its deadline.
    let changes = output_of(&next(FIRST_WEEK, &["cart", "--until", "330"]));
    assert!(changes.lines().any(|line| line.contains("Checks.0.Path") && line.ends_with("/healthz")), "{changes}");
}

#[test]
fn an_allocation_that_has_not_passed_its_checks_leads_to_their_results() {
    assert_eq!(next(FIRST_WEEK, &["cart"]), "nomad alloc checks 553f282d");
}

#[test]
#[ignore = "slow"]
fn without_a_log_nomad_compares_the_versions() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    run_to(0, &["audit", "--exit-zero", "--db", &ledger, &fixture(NIGHT_1)]);
    let mut text = String::new();
    for path in [ledger, fixture("night-1/backup.snap")] {
        text += &run_to(0, &["doctor", "frontend", &path]).to_string();
    }
    snapshot!(text);
}

#[test]
fn a_suggestion_works_on_a_log_that_no_snapshot_precedes() {
    let log = RecordedLog::open("reports/outage-before-snapshot/whole.tar.xz").part(|index| index > 1, &[]);
    let report = run(&["doctor", "--all", "--json", "--allow-incomplete", log.path().to_str().unwrap()]).json();
    let next = report["problems"][0]["next"].as_str().unwrap();
    assert!(next.ends_with(" --allow-incomplete"), "{next}");
    run_to(0, &next.split(' ').skip(1).collect::<Vec<_>>());
}
