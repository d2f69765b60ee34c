//! What the command line says to those who mistype it, and the commands that need no evidence.

use std::process::Command;

use crate::support::commands::{fixture, refused, run_to};

#[test]
fn a_mistyped_command_is_told_its_likeness() {
    refused(&["completion", "bash"], &["completion", "`completions`"]);
    refused(&["frobnicate"], &["no command `frobnicate`", "completions"]);
    refused(&["./some/where"], &["./some/where", "no such file or directory"]);
}

#[test]
fn a_mistyped_option_or_value_is_told_its_likeness() {
    refused(&["completions", "bsh"], &["`bsh`", "`bash`"]);
    refused(&["completions", "bash", "--nonsense"], &["raftscope completions", "--nonsense", "--help"]);
    refused(&["completions"], &["SHELL", "raftscope completions --help"]);
    refused(&["man", "completion"], &["`completions`"]);
}

#[test]
#[ignore = "runs in CI"]
fn without_arguments_the_log_here_is_shown_or_else_the_help() {
    let empty = tempfile::tempdir().unwrap();
    let run_in =
        |dir: &std::path::Path| Command::new(env!("CARGO_BIN_EXE_raftscope")).current_dir(dir).output().unwrap();
    let told = run_in(empty.path());
    assert_eq!(told.status.code(), Some(2));
    assert!(String::from_utf8(told.stderr).unwrap().contains("Usage:"));
    let told = run_in(fixture("horizontal_hey").as_ref());
    assert_eq!(told.status.code(), Some(1));
    assert!(String::from_utf8(told.stdout).unwrap().contains("Running is -18, should be 0"));
}

#[test]
#[ignore = "slow"]
fn a_path_alone_is_answered_with_what_it_is_and_what_is_wrong() {
    let hey = fixture("horizontal_hey");
    let page = run_to(1, &[&hey]);
    assert!(
        page.stdout.starts_with(&format!("{hey}: the raft log of a Nomad server, up to entry 3045")),
        "{}",
        page.stdout
    );
    assert!(page.stdout.contains("Running is -18, should be 0") && page.stdout.contains("raftscope why 1609"));
    let healthy = run_to(0, &["--quiet", &fixture("oracles/healthy")]);
    assert_eq!((&*healthy.stdout, &*healthy.stderr), ("", ""));
    refused(&[&fixture("README.md")], &["this is a text file"]);
    assert_eq!(run_to(1, &[&hey, "--json"]).json()["wrong_now"], 1);
}

#[test]
fn help_starts_with_what_it_is_and_with_examples() {
    for option in ["--help", "-help"] {
        let help = run_to(0, &[option]).stdout;
        let (start, _) = help.split_once("Options of every command:").unwrap();
        assert!(
            start.starts_with("Replay a Nomad server's raft log") && start.lines().all(|line| line.len() <= 80),
            "{start}"
        );
        assert!(start.contains("raftscope audit ") && start.contains("raftscope doctor --live"), "{start}");
    }
    assert!(run_to(0, &["--version"]).stdout.starts_with("raftscope "));
}

#[test]
fn the_first_screen_of_the_help_has_the_main_commands() {
    let help = run_to(0, &["--help"]).stdout;
    let (_, commands) = help.split_once("Start with these commands:").unwrap();
    let names = commands.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    let first: Vec<_> = names.filter(|name| !name.is_empty()).take(8).collect();
    assert_eq!(first, ["audit", "state", "logs", "doctor", "history", "spec", "report", "ui"]);
    assert!(help.lines().take(23).any(|line| line.starts_with("  spec ")), "{help}");
}

#[test]
#[ignore = "runs in CI"]
fn a_command_describes_its_main_options_and_help_describes_all() {
    let described = |args: &[&str]| -> Vec<String> {
        let help = run_to(0, args).stdout;
        let headings = help.lines().filter(|line| line.starts_with("  -") || line.starts_with("      --"));
        headings.filter_map(|line| Some(line.split_once("--")?.1.split(' ').next()?.to_owned())).collect()
    };
    let main = "all by since until follow live task-logs wait namespace backup tz format json quiet help";
    assert_eq!(described(&["doctor", "--help"]).join(" "), main);
    for command in crate::support::declared::commands() {
        let (main, all) = (described(&[&command.name, "-h"]), described(&["help", &command.name]));
        assert!(command.options.iter().all(|option| all.contains(&option.name)), "{}: {all:?}", command.name);
        let is_old = ["watch", "blame", "rules"].contains(&&*command.name);
        assert!(is_old || main.len() <= 15 && !main.contains(&"patch".into()), "{}: {main:?}", command.name);
    }
}

#[test]
fn the_help_says_what_each_command_does_today() {
    let help = |command: &str| Vec::from_iter(run_to(0, &[command, "--help"]).stdout.split_whitespace()).join(" ");
    assert!(!help("restarts").contains("ledger") && !help("restarts").contains("--batch-size"));
    assert!(["export", "info"].iter().all(|command| help(command).contains("a printed state or a ledger")));
    assert!(help("doctor").contains("silent about warnings") && help("report").contains("--since 7d"));
    let overview = run_to(0, &["--help"]).stdout;
    assert!(["rules", "man", "completions"].iter().all(|command| overview.contains(&format!("\n  {command}  "))));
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
