//! The recorder writes as it goes, and the ledger does not depend on when it does.

use raftscope::audit::Audit;
use raftscope::entry::message_type::MessageTypes;
use raftscope::ledger::Ledger;
use raftscope::record::{self, LedgerOptions, Recorder};
use raftscope::replay::{ReplayPlan, ReplaySource};
use raftscope::rows::LogBodies;

use super::TestLedger;
use crate::ledger::file::released;
use crate::support::commands::fixture;
use crate::support::synth::bolt::Layout;
use crate::support::synth::history::{History, Plot};
use crate::support::synth::write_bolt;

/// Adds a log to a ledger, with a handover after every `entries` entries.
fn add(ledger: &TestLedger, log: &str, entries: usize) {
    let source = ReplaySource::open(log.as_ref(), ()).unwrap();
    let types = MessageTypes::new();
    let mut replay = source.replay(&ReplayPlan::default(), ()).unwrap().unwrap();
    let evidence = replay.evidence.clone();
    let bodies = LogBodies::of(&evidence);
    let mut audit = Audit::of_log(&replay, &bodies, types.clone(), None);
    let options = LedgerOptions { keep_specs: true, retention: None };
    let file = Ledger::open(ledger.path.as_ref()).unwrap();
    let mut recorder = Recorder::new(file, &replay, &bodies, &types, options).unwrap();
    recorder.hand_over_every(entries);
    replay.run(&mut record::subscribers(&mut audit, Some(&mut recorder))).unwrap();
    recorder.finish(replay.state(), &mut audit.finish(replay.state()), ()).unwrap();
}

/// A query for the rows of each table. SQLite reuses the IDs of deleted rows, so those are left out. A
/// checkpoint lists its hash maps in no fixed order, so only its entry is compared.
fn every_table(ledger: &TestLedger) -> String {
    ledger.query(
        "SELECT format('SELECT %s FROM %s ORDER BY %s', group_concat(c.name), t.name, group_concat(c.name))
           FROM sqlite_schema t, pragma_table_info(t.name) c
          WHERE t.type = 'table' AND t.name != 'problem_revision' AND c.name NOT IN ('id', 'doctor') GROUP BY t.name",
    )
}

/// The blocks of revisions can be cut in other places.
const REVISIONS: &str = "SELECT check_name, namespace, object, since_idx, min(idx), max(last_idx), sum(revisions)
                           FROM problem_revision GROUP BY 1, 2, 3, 4";

#[track_caller]
fn assert_handovers_change_nothing(start: impl Fn() -> TestLedger, logs: &[String]) -> TestLedger {
    let [at_once, piecemeal] = [usize::MAX, 3].map(|entries| {
        let ledger = start();
        for log in logs {
            add(&ledger, log, entries);
        }
        ledger
    });
    assert_ne!(at_once.query("SELECT count(*) FROM event"), "0\n");
    let queries = every_table(&at_once);
    piecemeal.assert_like(&at_once, &queries.lines().chain([REVISIONS, super::ACTS]).collect::<Vec<_>>());
    piecemeal
}

#[test]
#[ignore = "slow"]
fn a_new_ledger_is_the_same() {
    for log in
        ["night-1/server.tar.gz", "servers/production/run-4.tar.xz", "servers/three_servers/restore-deleted.tar.xz"]
    {
        assert_handovers_change_nothing(TestLedger::new, &[fixture(log)]);
    }
}

#[test]
#[ignore = "slow"]
fn the_shortfalls_of_a_long_log_are_the_same() {
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("raft.db");
    write_bolt(&log, Layout::default(), &mut History::new(Plot { seed: 1, ..Plot::default() }), 5_000).unwrap();
    let ledger = assert_handovers_change_nothing(TestLedger::new, &[log.to_str().unwrap().to_owned()]);
    assert_ne!(ledger.query("SELECT count(*) FROM event WHERE NOT lasts AND until_idx < 3000"), "0\n");
}

#[test]
#[ignore = "slow"]
fn merged_copies_are_the_same() {
    let copies =
        ["servers/production/run-3.tar.xz", "servers/production/run-1.tar.xz", "servers/production/run-4.tar.xz"];
    assert_handovers_change_nothing(TestLedger::new, &copies.map(fixture));
}

#[test]
#[ignore = "runs in CI"]
fn a_rebuilt_cluster_is_the_same() {
    let logs = ["servers/disasters/one-server-old.tar.xz", "servers/disasters/one-server-new.tar.xz"];
    assert_handovers_change_nothing(TestLedger::new, &logs.map(fixture));
}

#[test]
#[ignore = "runs in CI"]
fn a_migrated_ledger_is_the_same() {
    let start = || {
        let (dir, path) = released(9, "real-2.0.5-s1-until-180");
        TestLedger { dir, path }
    };
    assert_handovers_change_nothing(start, &[fixture("oracles/real-2.0.5/s1")]);
}

#[test]
fn a_new_ledger_has_all_its_indexes() {
    let ledger = TestLedger::of(&["small"]);
    let sql = "SELECT sql FROM sqlite_schema WHERE type = 'index' ORDER BY name";
    assert_eq!(ledger.query(sql), crate::ledger::queries::rows(Ledger::temporary().unwrap().connection(), sql));
}
