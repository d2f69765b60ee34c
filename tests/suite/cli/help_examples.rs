//! The examples that `--help` begins with do what they say: each is run, in a shell, on a log that has what they name.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use crate::support::commands::{fixture, run_to};
use crate::support::declared;
use crate::support::run::raftscope;

/// The examples at the top of a help text, and whether it says that there are three.
fn examples(help: &str) -> Vec<String> {
    let mut lines = help.lines();
    let first = lines.next().unwrap_or_default();
    assert!(["Examples:", "Three examples:"].contains(&first), "help begins with {first:?}");
    let mut commands: Vec<String> = Vec::new();
    for line in lines.take_while(|line| !line.is_empty()) {
        match commands.last_mut() {
            // The help breaks long lines between words.
            Some(open) if open.matches('\'').count() % 2 == 1 => *open += &format!(" {}", line.trim_start()),
            _ if line.starts_with("  raftscope ") => commands.push(line.trim_start().to_owned()),
            _ => {}
        }
    }
    // What stands behind two blanks says what the example is for.
    commands.iter().map(|line| line.split("  ").next().unwrap().to_owned()).collect()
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
        let (ledger, log) = (path("ledger.db"), path("server/raft"));
        let [ledger, log] = [&ledger, &log].map(|path| path.to_str().unwrap());
        run_to(0, &["audit", "--exit-zero", "--keep-specs", "--db", ledger, log]);
        return dir;
    }
    // The parent of the investigation under the name that the examples have.
    let log = run_to(0, &["logs", "--unsafe-show-secrets", "--format", "ndjson", &fixture("horizontal_hey")]).stdout;
    let mut entries: Vec<serde_json::Value> =
        log.replace("horizontal_hey", "report").lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    entries.iter_mut().for_each(|entry| entry["AppendedAt"] = "2026-11-30T14:05:00Z".into());
    let log: String = entries.iter().map(|entry| format!("{entry}\n")).collect();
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
    let three = examples(&raftscope(["--help"]).expect_code(0).stdout);
    assert_eq!(three.len(), 3);
    let dir = scene("help");
    let told: Vec<(i32, String)> = three.iter().map(|line| run_in(dir.path(), line)).collect();
    assert!(told[0].0 == 1 && told[0].1.contains("report: Running is -18, should be 0"), "{told:?}");
    assert!(told[1].0 == 0 && told[1].1.contains("periodic-1610940918"), "{}", told[1].1);
    assert!(told[2].0 == 0 && told[2].1.contains("\"Periodic\""), "{}", told[2].1);
}

#[test]
fn the_manual_has_the_examples_of_the_help() {
    for command in declared::commands() {
        let page = raftscope(["man", &command.name]).expect_code(0).stdout;
        let (_, section) = page.split_once(".SH EXAMPLES\n.nf\n").unwrap_or_else(|| panic!("{}: {page}", command.name));
        let lines = section.strip_suffix(".fi\n").unwrap();
        let shown = lines.replace("\\&", "").replace("\\-", "-").replace("\\(aq", "'").replace("\\e", "\\");
        let help = raftscope([&command.name, "--help"]).expect_code(0).stdout;
        let told = help.strip_prefix("Examples:\n").unwrap().split("\n\n").next().unwrap();
        // The help breaks long lines between words.
        let words = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
        assert_eq!(words(&shown), words(told), "{}", command.name);
        let begun = |text: &str| text.lines().filter(|line| line.trim_start().starts_with("raftscope ")).count();
        assert_eq!(begun(&shown), begun(told), "{}: each example has a line of its own", command.name);
        assert!(shown.lines().count() >= 3, "{}", command.name);
    }
}

#[test]
#[ignore = "slow"]
fn the_examples_of_every_command_work() {
    let (one, other) = (scene("help"), scene("restarts"));
    for command in declared::commands().iter().map(|command| &*command.name) {
        let lines = examples(&raftscope([command, "--help"]).expect_code(0).stdout);
        assert!(lines.len() >= 3, "{command}: {lines:?}");
        for line in lines.into_iter().take(if crate::support::full() { usize::MAX } else { 1 }) {
            // It ends on Ctrl-C only; its own tests run it.
            if line.contains("--follow")
                || ["record", "watch", "ui"].contains(&command)
                || command == "export" && !cfg!(feature = "parquet")
            {
                continue;
            }
            let is_other = ["history", "restarts", "spec"].contains(&command) || line.contains("34b015a4");
            let dir = if is_other { other.path() } else { one.path() };
            let (code, text) = run_in(dir, &line);
            // Nothing found and nothing wrong are answers; a message that something cannot be is none.
            let answered =
                code == 0 || (code == 1 && ["audit", "doctor", "diff", "compare", "find", "why"].contains(&command));
            assert!(answered, "{line}\nends with {code}\n{}", text.chars().take(2000).collect::<String>());
        }
    }
}
