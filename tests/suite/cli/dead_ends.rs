//! A guessed command line about a log fails with the command that works.

use crate::support::commands::fixture;
use crate::support::run::{raftscope_in, split};
use crate::support::transcript::snapshot;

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
            let error = raftscope_in(fixture(dir).as_ref(), split(&format!("{typed}{path}"))).expect_code(2).stderr;
            assert!(error.contains(&format!("`raftscope {working}{path}`")), "{typed}: {error}");
        }
        assert!(raftscope_in(fixture("oracles/healed_by_reconcile").as_ref(), split(working)).code < 2, "{working}");
    }
}

#[test]
fn the_advice_shows_what_is_missing() {
    let empty = tempfile::tempdir().unwrap();
    let lines = [
        "state 1609",
        "spec --last-index 1609",
        "spec --last-index",
        "restart web",
        "job restart --namespace shop web",
    ];
    snapshot!(lines.map(|line| raftscope_in(empty.path(), split(line)).expect_code(2).to_string()).concat());
}
