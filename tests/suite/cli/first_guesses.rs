//! What people type first either works, or gets the command that does.

use std::fs;

use serde_json::json;

use crate::support::commands::{fixture, run, run_line, run_to};
use crate::support::transcript::{snapshot, transcript};

const LOG: &str = "reports/scale-called-refused/raft.tar.gz";

/// Returns the transcript of guesses about `LOG`, and checks that the command in each error has an answer.
fn corrections(guesses: &[&str]) -> String {
    let lines: Vec<String> = guesses.iter().map(|guess| format!("{guess} {LOG}")).collect();
    let scratch = tempfile::tempdir().unwrap();
    for line in &lines {
        let error = run_line(2, line).stderr;
        let suggestion = error.rsplit('`').find_map(|part| part.strip_prefix("raftscope ")).expect(&error);
        let words = shlex::split(suggestion).unwrap();
        let mut arguments: Vec<String> = words.into_iter().take_while(|word| word != ">").collect();
        for argument in &mut arguments {
            if argument == LOG {
                *argument = fixture(LOG);
            } else if argument.ends_with(".db") || argument == "FILE" {
                *argument = scratch.path().join(&argument).to_str().unwrap().to_owned();
            }
        }
        let answer = run(&arguments.iter().map(String::as_str).collect::<Vec<_>>());
        assert!(answer.code <= 1, "{line}\n{answer}");
    }
    transcript(&lines.iter().map(String::as_str).collect::<Vec<_>>())
}

#[test]
fn an_option_of_another_tool_gets_ours() {
    snapshot!(corrections(&["logs --tail 5", "logs -n 1", "audit -n default", "audit --junit", "audit -o x.xml"]));
}

#[test]
fn a_question_in_place_of_a_command_gets_the_command() {
    snapshot!(corrections(&["elections", "stats", "jobs"]));
}

#[test]
fn an_act_in_place_of_a_type_gets_its_entries() {
    snapshot!(corrections(&["logs --filter type=election", "logs --filter type=purge", "history --filter type=purge"]));
}

#[test]
fn operands_that_diff_cannot_take_get_those_that_it_can() {
    snapshot!(corrections(&["diff 10..12", "diff web"]));
}

#[test]
fn a_new_fault_needs_a_ledger_to_be_new_to() {
    snapshot!(corrections(&["audit --fail-on new"]));
}

#[test]
fn a_missing_version_gets_those_that_exist() {
    snapshot!(run_line(2, &format!("spec web --version 99 {LOG}")));
}

#[cfg(unix)]
#[test]
fn at_takes_its_operands_in_either_order() {
    run_line(7, &format!("at {LOG} 10 -- sh -c 'exit 7'"));
}

#[test]
fn our_own_table_is_not_a_log() {
    let scratch = tempfile::tempdir().unwrap();
    let mut text = String::new();
    for format in ["table", "csv"] {
        let file = scratch.path().join(format!("log.{format}"));
        fs::write(&file, run_line(0, &format!("logs --format {format} {LOG}")).stdout).unwrap();
        text += &run_to(2, &["audit", file.to_str().unwrap()]).to_string();
    }
    snapshot!(text);
}

#[test]
fn a_json_log_with_gaps_gets_ignore_gaps_as_its_first_remedy() {
    let scratch = tempfile::tempdir().unwrap();
    let excerpt = scratch.path().join("excerpt.ndjson");
    fs::write(&excerpt, run_line(0, &format!("logs --format ndjson --since 5 {LOG}")).stdout).unwrap();
    let mut text = String::new();
    for line in ["audit", "doctor", "history --since 1999-01-01 --until 1999-01-02"] {
        let mut arguments: Vec<&str> = line.split(' ').collect();
        arguments.push(excerpt.to_str().unwrap());
        text += &run(&arguments).to_string();
    }
    snapshot!(text);
}

#[test]
fn a_retention_in_m_is_refused_because_it_could_mean_months() {
    let scratch = tempfile::tempdir().unwrap();
    let ledger = scratch.path().join("ledger.db");
    let audit = |period| run(&["audit", "--db", ledger.to_str().unwrap(), "--retention", period, &fixture(LOG)]).code;
    assert_eq!(["6m", "1.5m", "0.5m"].map(audit), [2, 2, 2]);
    assert!(!ledger.exists());
    assert_eq!(audit("1h30m"), 0);
}

#[test]
fn a_value_keeps_its_dash() {
    let length = run_line(0, &format!("logs --jq length {LOG}")).json().as_i64().unwrap();
    assert_eq!(run_line(0, &format!("logs --jq -length {LOG}")).json(), json!(-length));
}

#[test]
fn the_options_of_the_front_page_may_come_before_its_path() {
    let before = run_line(0, &format!("--allow-incomplete --json {LOG}"));
    assert_eq!(before.stdout, run_line(0, &format!("{LOG} --allow-incomplete --json")).stdout);
}

#[test]
fn the_hidden_commands_of_nomad_work_as_in_the_original_investigation() {
    let state = run_line(0, "_state -last-index=1609 horizontal_hey").json();
    let summaries = state["JobSummaries"].as_array().unwrap();
    let parent = summaries.iter().find(|summary| summary["JobID"] == "horizontal_hey").unwrap();
    assert_eq!(parent["Children"], json!({"Pending": 1, "Running": -1, "Dead": 12}));

    assert_eq!(run_line(0, &format!("_logs {LOG}")).stdout, run_line(0, &format!("logs --json {LOG}")).stdout);
    let as_csv = |command| run_line(0, &format!("{command} --format csv {LOG}")).stdout;
    assert_eq!(as_csv("_logs"), as_csv("logs"));
    assert!(!run_to(0, &["--help"]).stdout.contains("_logs"));
}
