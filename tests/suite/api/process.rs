//! The command's arguments, environment, signals and exit code, and the socket's folder.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use super::{MONDAY, Served, at};
use crate::support::commands::{fixture, refused, run_to};

fn stdout(command: &mut Command) -> String {
    String::from_utf8(command.output().unwrap().stdout).unwrap()
}

#[test]
fn arguments_and_exit_codes_pass_through() {
    let backup = fixture(MONDAY);
    let run = |code, command: &[&str]| run_to(code, &[&["at", "-1", &backup, "--"], command].concat());
    assert_eq!(run(0, &["echo", "-verbose", "--", "-json"]).stdout, "-verbose -- -json\n");
    run(42, &["sh", "-c", "exit 42"]);
    assert!(run(127, &["no-such-program"]).stderr.contains("cannot run no-such-program"));
    refused(&["at", "-1", &backup, "nomad", "status"], &["put -- before the command"]);
}

#[test]
fn settings_for_a_real_cluster_do_not_reach_the_command() {
    let names = ["ADDR", "TOKEN", "CACERT", "CLIENT_KEY", "HTTP_AUTH", "REGION", "NAMESPACE"];
    let printed =
        stdout(at("-1", MONDAY).envs(names.map(|name| (format!("NOMAD_{name}"), "mine"))).args(["--", "env"]));
    assert_eq!(printed.lines().filter(|line| line.ends_with("=mine")).collect::<Vec<_>>(), ["NOMAD_NAMESPACE=mine"]);
}

#[test]
fn without_a_command_a_shell_runs_without_its_start_up_files() {
    let folder = tempfile::tempdir().unwrap();
    let [start_up, input] = ["start-up", "input"].map(|name| folder.path().join(name));
    fs::write(&start_up, "NOMAD_TOKEN=mine").unwrap();
    fs::write(&input, "echo $RAFTSCOPE_AT $NOMAD_TOKEN").unwrap();
    let mut shell = at("-1", MONDAY);
    assert_eq!(
        stdout(shell.env("SHELL", "bash").env("BASH_ENV", start_up).stdin(fs::File::open(input).unwrap())),
        "24\n"
    );
}

#[test]
fn the_folder_is_private_and_removed_whatever_tmpdir_is() {
    let root = tempfile::tempdir().unwrap();
    for name in ["plain", &"long".repeat(40), "a b#c%"] {
        let tmpdir = root.path().join(name);
        fs::create_dir(&tmpdir).unwrap();
        let api = Served::start(at("-1", MONDAY).env("TMPDIR", &tmpdir));
        let folder = api.socket.parent().unwrap().to_owned();
        assert_eq!(folder.metadata().unwrap().permissions().mode() & 0o777, 0o700);
        assert_eq!(api.ids("jobs"), ["billing", "web"]);
        drop(api);
        assert!(!folder.exists() && fs::read_dir(&tmpdir).unwrap().next().is_none(), "{name}");
    }
}

#[test]
fn a_signal_ends_the_command_and_leaves_nothing() {
    for (signal, code) in [("HUP", 129), ("INT", 130), ("TERM", 143)] {
        let mut api = Served::start(&mut at("-1", MONDAY));
        let _open_input = api.process.stdin.take();
        Command::new("sh").args(["-c", &format!("kill -{signal} {}", api.process.id())]).status().unwrap();
        assert_eq!(api.process.wait().unwrap().code(), Some(code));
        assert!(!api.socket.parent().unwrap().exists());
    }
}

#[test]
fn no_command_runs_on_the_state_of_another_moment() {
    assert_eq!(run_to(3, &["at", "5", &fixture(MONDAY), "--", "echo", "ran"]).stdout, "");
    let log = run_to(
        0,
        &["logs", "--unsafe-show-secrets", "--format", "ndjson", "--until", "30", &fixture("oracles/healthy")],
    );
    let mut entries: Vec<_> = log.stdout.lines().collect();
    entries.remove(19);
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, entries.join("\n")).unwrap();
    let command = [file.path().to_str().unwrap(), "--", "printenv", "RAFTSCOPE_AT"];
    let run = |code, words: &[&str]| run_to(code, &[words, &command].concat()).stdout;
    assert_eq!(run(0, &["at", "19"]), "19\n");
    assert_eq!(run(3, &["at", "25"]), "");
    assert_eq!(run(0, &["at", "--allow-incomplete", "25"]), "19\n");
}
