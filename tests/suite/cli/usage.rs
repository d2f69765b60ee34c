//! What the command line says to those who mistype it, and the commands that need no evidence.

use std::path::Path;
use std::process::Command;

use crate::support::commands::{fixture, run_to};
use crate::support::run::{raftscope_in, run_with_variables, split};
use crate::support::transcript::{refusals, snapshot};

#[test]
fn a_mistyped_command_gets_a_suggestion() {
    snapshot!(refusals(&["completion bash", "frobnicate", "./some/where"]));
}

#[test]
fn a_mistyped_option_or_value_gets_a_suggestion() {
    snapshot!(refusals(&["completions bsh", "completions bash --nonsense", "completions", "man completion"]));
}

/// `guidance::the_introduction_fits_one_screen` has the text of the help.
#[test]
#[ignore = "runs in CI"]
fn without_arguments_the_log_here_is_shown_or_else_the_help() {
    let empty = tempfile::tempdir().unwrap();
    raftscope_in(empty.path(), split("")).expect_code(2);
    snapshot!(raftscope_in(fixture("horizontal_hey").as_ref(), split("")).expect_code(1).paragraphs(2));
}

#[test]
#[ignore = "slow"]
fn a_path_alone_takes_options_and_must_be_evidence() {
    let hey = fixture("horizontal_hey");
    let healthy = run_to(0, &["--quiet", &fixture("oracles/healthy")]);
    assert_eq!((&*healthy.stdout, &*healthy.stderr), ("", ""));
    snapshot!(refusals(&["README.md"]));
    assert_eq!(run_to(1, &[&hey, "--json"]).json()["wrong_now"], 1);
}

#[test]
fn the_help_answers_to_one_dash_and_its_overview_fits_80_columns() {
    let help = run_to(0, &["--help"]).stdout;
    assert_eq!(run_to(0, &["-help"]).stdout, help);
    let mut before_options = help.lines().take_while(|line| !line.trim_start().starts_with('-'));
    assert!(before_options.all(|line| line.len() <= 80), "{help}");
    snapshot!(run_to(0, &["--version"]));
}

#[test]
fn the_first_screen_of_the_help_has_the_main_commands() {
    let help = run_to(0, &["--help"]).stdout;
    let (_, commands) = help.split_once("Usage:").unwrap();
    let names = commands.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    let first: Vec<_> = names.filter(|name| !name.is_empty()).take(8).collect();
    assert_eq!(first, ["audit", "state", "logs", "doctor", "history", "spec", "report", "ui"]);
    assert!(help.lines().take(23).any(|line| line.starts_with("  spec ")), "{help}");
}

#[test]
#[ignore = "runs in CI"]
fn the_short_help_fits_two_screens_and_the_long_one_has_every_option() {
    let program = Path::new(env!("CARGO_BIN_EXE_raftscope"));
    let help = |arguments: &[&str]| run_with_variables(program, &[("COLUMNS", "80")], arguments).expect_code(0).stdout;
    assert!(help(&["-h"]).lines().count() <= 48);
    for command in crate::support::declared::commands() {
        let short = help(&[&command.name, "-h"]);
        let long = help(&[&command.name, "--help"]);
        assert!(short.lines().count() <= 48, "{short}");
        assert_eq!(long, help(&["help", &command.name]));

        let (purpose, _) = short.split_once("\n\nExamples:").unwrap();
        assert!(!purpose.is_empty() && long.starts_with(purpose), "{long}");

        let headings = long.lines().filter(|line| line.starts_with("  -") || line.starts_with("      --"));
        let described: Vec<_> = headings.filter_map(|line| line.split_once("--")?.1.split(' ').next()).collect();
        assert!(command.options.iter().all(|option| described.contains(&&*option.name)), "{long}");
    }
}

#[test]
fn completions_and_manual_are_printed() {
    for shell in ["bash", "zsh", "fish"] {
        assert!(run_to(0, &["completions", shell]).stdout.contains("raftscope"));
    }
    assert!(run_to(0, &["man"]).stdout.contains(".TH"));
    assert!(run_to(0, &["man", "completions"]).stdout.contains("raftscope\\-completions"));
}

#[cfg(unix)]
#[test]
fn a_closed_pipe_ends_quietly_with_success() {
    use std::process::Stdio;
    let mut child = Command::new(env!("CARGO_BIN_EXE_raftscope"))
        .args(["completions", "bash"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    drop(child.stdout.take());
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(0));
    assert_eq!(output.stderr, b"");
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "runs in CI"]
fn a_full_disk_is_an_error() {
    use std::process::Command;

    let log = fixture("oracles/healthy");
    for line in [
        "info LOG",
        "info --types --json LOG",
        "logs LOG",
        "logs --format csv LOG",
        "logs --jq .[0] LOG",
        "audit LOG",
        "audit --format junit LOG",
        "audit --format sarif LOG",
        "state LOG",
        "state --format table LOG",
        "timeline LOG",
        "diff 1 20 LOG",
        "why 20 LOG",
        "find .Jobs LOG",
        "restarts --json LOG",
        "report -o - LOG",
        "rules",
        "completions bash",
        "man",
        "--help",
        "--version",
    ] {
        let words = line.split(' ').map(|word| if word == "LOG" { &log } else { word });
        let full = std::fs::File::options().write(true).open("/dev/full").unwrap();
        let output = Command::new(env!("CARGO_BIN_EXE_raftscope")).args(words).stdout(full).output().unwrap();
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.code() == Some(2) && stderr.contains("No space left"), "{line}: {stderr}");
    }
}
