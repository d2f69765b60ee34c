//! The examples in `--help` do what they say: each is run, in a shell, on a log that has what they name.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use crate::support::commands::{fixture, run_to};
use crate::support::declared;
use crate::support::run::{raftscope, run_with_variables};
use crate::support::transcript::snapshot;

/// Returns the examples of a help text. Each must follow a comment that fits a narrow terminal.
fn examples(help: &str) -> Vec<String> {
    let (_, section) = help.split_once("\n\nExamples:\n").unwrap();
    let lines: Vec<_> = section.lines().take_while(|line| !line.is_empty()).collect();
    let command = |pair: &[&str]| {
        assert!(pair[0].starts_with("  # ") && pair[0].len() <= 80 && pair[1].starts_with("  raftscope "), "{pair:?}");
        pair[1].trim_start().to_owned()
    };
    lines.chunks(2).map(command).collect()
}

fn examples_of(command: &str) -> Vec<String> {
    examples(&raftscope([command, "--help"]).expect_code(0).stdout)
}

/// Returns true for an example that ends only on Ctrl-C.
fn is_endless(command: &str, line: &str) -> bool {
    line.contains("--follow") || ["record", "watch", "ui"].contains(&command)
}

/// A place with everything that the examples name.
fn scene(of: &str) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name);
    for folder in ["server", "bin", ".zfunc", ".config/fish/completions", ".local/share/bash-completion/completions"] {
        fs::create_dir_all(path(folder)).unwrap();
    }
    // `man -l -` shows what comes in; there may be no man here.
    fs::write(path("bin/man"), "#!/bin/sh\ncat >/dev/null\n").unwrap();
    fs::set_permissions(path("bin/man"), fs::Permissions::from_mode(0o755)).unwrap();
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_raftscope"), path("bin/raftscope")).unwrap();
    // The live tests run the real one.
    fs::write(path("bin/nomad"), "#!/bin/sh\ntest -S \"${NOMAD_ADDR#unix://}\"\n").unwrap();
    fs::set_permissions(path("bin/nomad"), fs::Permissions::from_mode(0o755)).unwrap();
    for (name, day) in [("monday.snap", "monday"), ("tuesday.snap", "tuesday"), ("backup.snap", "monday")] {
        fs::copy(fixture(&format!("reports/two-backups/{day}.snap")), path(name)).unwrap();
    }
    if of == "restarts" {
        fs::create_dir_all(path("server/raft")).unwrap();
        fs::copy(fixture("oracles/real-2.0.5/s1/raft.db"), path("server/raft/raft.db")).unwrap();
        let ledger = path("ledger.db");
        let log = path("server/raft");
        let [ledger, log] = [&ledger, &log].map(|path| path.to_str().unwrap());
        run_to(0, &["audit", "--exit-zero", "--keep-specs", "--db", ledger, log]);
        return dir;
    }
    // The parent of the investigation under the name that the examples have.
    let log = run_to(0, &["logs", "--unsafe-show-secrets", "--format", "ndjson", &fixture("horizontal_hey")]).stdout;
    let with_time =
        |entry: &str| entry.strip_suffix('}').unwrap().to_owned() + ",\"AppendedAt\":\"2026-11-30T14:05:00Z\"}\n";
    let log: String = log.replace("horizontal_hey", "web").lines().map(with_time).collect();
    fs::write(path("server/raft"), log).unwrap();
    for server in ["s1", "s2", "s3"] {
        fs::create_dir_all(path(server).join("raft")).unwrap();
        fs::copy(fixture("oracles/healthy/raft.db"), path(server).join("raft/raft.db")).unwrap();
        let mut tar = Command::new("tar");
        tar.arg("-czf").arg(path(&format!("{server}.tar.gz"))).arg("-C").arg(dir.path()).arg(server);
        assert!(tar.status().unwrap().success());
    }
    dir
}

fn run_in(dir: &Path, line: &str) -> (i32, String) {
    let path = std::env::join_paths(
        [dir.join("bin")].into_iter().chain(std::env::split_paths(&std::env::var_os("PATH").unwrap())),
    );
    let mut command = Command::new("sh");
    command.arg("-c").arg(line).current_dir(dir).env("HOME", dir).env("PATH", path.unwrap());
    let output = command.output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr);
    (output.status.code().unwrap_or(-1), text)
}

#[test]
#[ignore = "slow"]
fn help_begins_with_three_worked_examples_that_work() {
    let help = raftscope(["--help"]).expect_code(0).stdout;
    let mut lines = examples(&help);
    assert_eq!(lines.len(), 3);
    // `live_cluster::guesses` runs this one, with a cluster.
    assert_eq!(lines.remove(1), "raftscope doctor --live");
    let dir = scene("help");
    let told: Vec<(i32, String)> = lines.iter().map(|line| run_in(dir.path(), line)).collect();
    assert_eq!(told[0].0, 1, "{told:?}");
    snapshot!(told[0].1.lines().next().unwrap());
    assert!(told[1].0 == 0 && told[1].1.contains("periodic-1610940918"), "{}", told[1].1);
}

#[test]
#[ignore = "runs in CI"]
fn the_manual_has_the_examples_of_the_help() {
    for command in declared::commands() {
        let page = raftscope(["man", &command.name]).expect_code(0).stdout;
        let (_, section) = page.split_once(".SH EXAMPLES\n.nf\n").unwrap_or_else(|| panic!("{}: {page}", command.name));
        let lines = section.strip_suffix(".fi\n").unwrap();
        let shown = lines.replace("\\&", "").replace("\\-", "-").replace("\\(aq", "'").replace("\\e", "\\");
        let help = raftscope([&command.name, "--help"]).expect_code(0).stdout;
        let told = help.split_once("Examples:\n").unwrap().1.split("\n\n").next().unwrap();
        assert_eq!(
            shown.lines().collect::<Vec<_>>(),
            told.lines().map(str::trim_start).collect::<Vec<_>>(),
            "{}",
            command.name
        );
        assert!(shown.lines().count() >= 3, "{}", command.name);
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_narrow_terminal_breaks_no_example() {
    let program = Path::new(env!("CARGO_BIN_EXE_raftscope"));
    for command in declared::commands() {
        let narrow = run_with_variables(program, &[("COLUMNS", "40")], [&command.name, "--help"]).stdout;
        assert_eq!(examples(&narrow), examples_of(&command.name));
    }
}

/// The tests of these commands run them to the end. Here each gets as far as the first file that is missing.
#[test]
#[ignore = "runs in CI"]
fn the_endless_examples_have_valid_options() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("bin")).unwrap();
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_raftscope"), dir.path().join("bin/raftscope")).unwrap();
    fs::copy(fixture("released/base.json"), dir.path().join("known.json")).unwrap();
    for command in declared::commands().iter().map(|command| &*command.name) {
        for line in examples_of(command).iter().filter(|line| is_endless(command, line)) {
            let line = line.replace("/opt/nomad/data", "server/raft").replace(":9650", ":0");
            let (code, text) = run_in(dir.path(), &line);
            let path = line.rsplit(' ').next().unwrap();
            let lacks_nomad = command == "ui" && text.contains("the `nomad` program");
            let lacks_log = text.contains(&format!("{path}: no such file or directory"));
            assert!(code == 2 && (lacks_log || lacks_nomad), "{line}\n{text}");
        }
    }
}

#[cfg(feature = "live")]
#[test]
#[ignore = "runs in CI"]
fn the_examples_that_read_a_cluster_work() {
    let cluster = crate::live_cluster::past::cluster();
    let all = declared::commands().into_iter().flat_map(|command| examples_of(&command.name));
    for line in all.filter(|line| line.contains(" --live")) {
        // In the recording, this is the job whose deploy has failed.
        let line = line.replace("raftscope ", "").replace(" --live", "").replace(" web", " shop/api");
        // A recording never changes, so there is nothing to wait for.
        let line = line.replace("--wait 10m", "--wait 0s");
        let words = if line.starts_with("spec") { "TaskGroups" } else { "exit code 1" };
        assert!(cluster.run_line(line.starts_with("doctor").into(), &line).stdout.contains(words), "{line}");
    }
}

#[test]
#[ignore = "slow"]
fn the_examples_of_every_command_work() {
    let one = scene("help");
    let other = scene("restarts");
    for command in declared::commands().iter().map(|command| &*command.name) {
        let lines = examples_of(command);
        assert!(lines.len() >= 3, "{command}: {lines:?}");
        for line in lines {
            let has_own_test = is_endless(command, &line) || line.contains(" --live");
            if has_own_test || (command == "export" && !cfg!(feature = "parquet")) {
                continue;
            }
            let is_other = ["history", "restarts", "spec"].contains(&command)
                || ["34b015a4", "ledger.db"].iter().any(|word| line.contains(word));
            let dir = if is_other { other.path() } else { one.path() };
            let (code, text) = run_in(dir, &line);
            // Nothing found and nothing wrong are answers; a message that something cannot be is none.
            let answered =
                code == 0 || (code == 1 && ["audit", "doctor", "diff", "compare", "find", "why"].contains(&command));
            assert!(answered, "{line}\nends with {code}\n{}", text.chars().take(2000).collect::<String>());
        }
    }
}
