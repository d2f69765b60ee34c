//! Entries before a gap with an election in it: a leader froze with 1576 to 1578 uncommitted, then installed a snapshot.

use serde_json::Value;

use crate::support::commands::{fixture, run_to};
use crate::support::shown::{answer_in, joined, messages_of};
use crate::support::transcript::snapshot;

fn thawed() -> String {
    fixture("servers/disasters/frozen-leader-thawed.tar.xz")
}

#[test]
fn history_marks_them_and_spec_warns() {
    let acts = run_to(0, &["history", "--format", "ndjson", &thawed()]).ndjson();
    let unproven: Vec<&Value> =
        acts.iter().filter(|act| act["standing"] == "unproven").map(|act| &act["index"]).collect();
    assert_eq!(unproven, [1571, 1572, 1573, 1574, 1576, 1577, 1578]);
    snapshot!(messages_of(run_to(3, &["spec", "j773", &thawed()])));
}

#[test]
#[ignore = "runs in CI"]
fn a_ledger_knows_them_too() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    run_to(0, &["audit", "--keep-specs", "--db", &ledger, &thawed()]);
    snapshot!(joined([
        answer_in(&dir, 3, "history web ledger.db").to_string(),
        answer_in(&dir, 3, "history --committed-only web ledger.db").to_string(),
        messages_of(answer_in(&dir, 3, "spec j773 ledger.db"))
    ]));
    assert_eq!(run_to(3, &["spec", "--committed-only", "j773", &ledger]).stdout, "");
}

#[test]
#[ignore = "runs in CI"]
fn committed_only_leaves_them_out() {
    let dir = tempfile::tempdir().unwrap();
    let log = thawed();
    let ledger = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    run_to(0, &["audit", "--committed-only", "--db", &ledger, &log]);
    for (code, key, args) in [
        (0, "index", vec!["history", "--committed-only", &log]),
        (3, "Index", vec!["logs", "--committed-only", &log]),
        (3, "index", vec!["history", &ledger]),
    ] {
        let ran = run_to(code, &[&args[..], &["--format", "ndjson"]].concat());
        let indexes = ran.ndjson().into_iter().filter_map(|row| row[key].as_u64());
        assert_eq!(indexes.filter(|index| (1567..=1578).contains(index)).collect::<Vec<_>>(), [1567], "{args:?}");
        assert!(!ran.stdout.contains("unproven"), "{args:?}");
    }
    run_to(2, &["spec", "--committed-only", "j773", &log]);
}

#[cfg(unix)]
#[test]
fn a_follower_takes_a_later_snapshot_as_proof_only_within_one_term() {
    use crate::follow::program::Following;
    use crate::support::synth::dispatches::Dispatches;
    use crate::support::synth::server::{Backend, StandInServer};

    for (term, expected) in [(2, vec![4, 5, 8, 9]), (3, vec![8, 9])] {
        let dir = tempfile::tempdir().unwrap();
        let mut log = Dispatches::new(100);
        let mut server = StandInServer::new(dir.path(), Backend::Bolt);
        server.append(&log.take(2));
        server.snapshot(3, 2, &log.state());
        server.append(&log.take(2));
        let following = Following::with(&["history", "--follow", "--committed-only", "--since", "4"], dir.path());
        log.term = term;
        log.take(3);
        server.snapshot(8, term, &log.state());
        server.append(&log.take(1));
        server.snapshot(9, term, &log.state());
        let indexes: Vec<_> =
            following.take(expected.len()).iter().map(|line| line["index"].as_u64().unwrap()).collect();
        assert_eq!(indexes, expected, "term {term}");
    }
}
