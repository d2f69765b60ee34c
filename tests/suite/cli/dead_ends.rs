//! A guessed command line about a log fails with the command that works.

use std::path::Path;
use std::process::Command;

use crate::support::commands::fixture;

/// Returns the exit code and the messages.
fn run_in(dir: impl AsRef<Path>, line: &str) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    let output = command.args(line.split(' ')).current_dir(dir).env_remove("NOMAD_ADDR").output().unwrap();
    (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap())
}

#[test]
#[ignore = "runs in CI"]
fn the_advice_works_with_and_without_a_path() {
    for (typed, working) in [
        ("state --index 19", "state --until 19"),
        ("state 19 --json", "state --json --until 19"),
        ("logs 19", "logs --filter index=19"),
        ("logs 19 22", "logs --since 19 --until 22"),
        ("logs --index 19", "logs --filter index=19"),
        ("logs parent=invoice_mailer", "logs --filter parent=invoice_mailer"),
        ("why --index 19", "why 19"),
        ("spec --last-index -3 invoice_mailer", "spec --until=-4 invoice_mailer"),
        ("audit invoice", "audit invoice_mailer"),
        ("audit invoice_mialer", "audit invoice_mailer"),
        ("operator raft _state -last-index=19", "state --last-index 19"),
        ("operator raft logs", "logs"),
        ("operator raft info", "info"),
        ("operator snapshot state", "state"),
        ("restart invoice_mailer", "restarts invoice_mailer"),
    ] {
        for (dir, path) in [("oracles/healed_by_reconcile", ""), ("oracles", " healed_by_reconcile")] {
            let (code, message) = run_in(fixture(dir), &format!("{typed}{path}"));
            assert!(code == 2 && message.contains(&format!("run `raftscope {working}{path}`")), "{typed}: {message}");
        }
        assert!(run_in(fixture("oracles/healed_by_reconcile"), working).0 < 2, "{working}");
    }
}

#[test]
fn the_advice_shows_what_is_missing() {
    let empty = tempfile::tempdir().unwrap();
    for (typed, advice) in [
        ("state 1609", "`raftscope state --until 1609 PATH`"),
        ("spec --last-index 1609", "`raftscope spec --until 1609 JOB PATH`"),
        ("spec --last-index", "`--until INDEX`"),
        ("restart web", "`nomad-restart web`"),
        ("job restart --namespace shop web", "`nomad-restart JOB`"),
    ] {
        let (code, message) = run_in(&empty, typed);
        assert!(code == 2 && message.contains(advice), "{typed}: {message}");
    }
}
