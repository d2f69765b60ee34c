//! Copies complete one another, and the ledger answers as the log did.

use std::fs;

use raftscope::entry::message_type::number_of;
use raftscope::types::Index;

use super::any_order::{Cut, ledger_of};
use super::{ACTS, GAPS, PROBLEMS, TIMELINE, TestLedger, copy};
use crate::history::command::history;
use crate::support::archives::unpack_into;
use crate::support::commands::{fixture, planted_secrets, run_to};
use crate::support::synth::bolt::Layout;
use crate::support::synth::history::{Entry, History, LogType, Plot};
use crate::support::synth::write_entries;

#[test]
#[ignore = "slow"]
fn real_copies_give_one_ledger_in_any_order() {
    let names = ["run-1", "run-2-missed", "run-3", "run-4"];
    let in_order = TestLedger::of(&names);
    let specs = "SELECT idx, job, version, file FROM spec ORDER BY 1, 2";
    let queries =
        [ACTS, GAPS, PROBLEMS, TIMELINE, specs, "SELECT * FROM entry", "SELECT idx, role FROM snapshot ORDER BY 1"];
    for order in [[3, 2, 1, 0], [0, 3, 2, 1], [2, 0, 3, 1]] {
        TestLedger::of(&order.map(|at| names[at])).assert_like(&in_order, &queries);
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_restore_is_the_same_in_either_order() {
    let ledger = TestLedger::of(&["after-restore", "before-restore"]);
    ledger.assert_like(&TestLedger::of(&["before-restore", "after-restore"]), &[ACTS, GAPS, TIMELINE]);
}

#[test]
#[ignore = "slow"]
fn shared_entries_link_a_log_whose_only_snapshot_is_another_clusters_backup() {
    let dir = tempfile::tempdir().unwrap();
    unpack_into(fixture("servers/three_servers/other-backup.tar.xz"), dir.path());
    let files = crate::support::run::stamps(dir.path()).into_keys().map(|path| dir.path().join(path));
    let own = files.into_iter().find(|path| path.ends_with("state.bin") && path.to_str().unwrap().contains("-182-"));
    fs::remove_dir_all(own.unwrap().parent().unwrap()).unwrap();
    let [later, earlier] = [dir.path().to_str().unwrap(), &fixture("servers/three_servers/restore-deleted.tar.xz")];
    let [forwards, backwards] = [[earlier, later], [later, earlier]].map(|logs| {
        let ledger = TestLedger::new();
        for log in logs.iter().chain(&logs) {
            ledger.add(&[log]);
        }
        ledger
    });
    forwards.assert_like(&backwards, &[ACTS, "SELECT * FROM meta WHERE key GLOB 'cluster*'"]);
    assert_eq!(forwards.answer(0, &["info", "--jq", ".last_index"]).json(), 442);
}

#[test]
#[ignore = "slow"]
fn another_inferred_version_is_no_upgrade() {
    for (kept, sections) in [("1.11.1", "0\n"), ("2.0.5", "0\n"), ("1.9.7", "1\n")] {
        let ledger = TestLedger::of(&["run-1"]);
        ledger.query(&format!("UPDATE meta SET value = '{kept}' WHERE key = 'rules'"));
        ledger.add(&[&copy("run-2-missed")]);
        assert_eq!(ledger.query("SELECT count(*) FROM snapshot WHERE role = 'rules'"), sections, "{kept}");
    }
}

#[test]
#[ignore = "slow"]
fn the_steps_of_a_restart_are_stored_once_and_folded_only_for_their_job() {
    let ledger = TestLedger::new();
    let log = fixture("oracles/real-2.0.5/s1");
    for last in ["60", "75", "90", "120", "303"] {
        ledger.add(&["--until", last, &log]);
    }
    let all = history(&[&ledger.path]);
    assert!(all.iter().any(|event| event["kind"] == "alloc_stopped"));
    assert_eq!(all, history(&[&log]));
    for job in ["web", "etl"] {
        assert_eq!(history(&[job, &ledger.path]), history(&[job, &log]));
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_token_that_only_another_copy_knows_is_named() {
    // The token sends entry 18. A real log up to there is followed by its deletion.
    let accessor = history(&["--by", "9eb97794", &copy("small")])[0]["accessor"].as_str().unwrap().to_owned();
    let mut entries = Vec::new();
    let deleted = 19;
    let whole = TestLedger::new();
    let mut add = |index, kind, data| entries.push(Entry { index, term: 2, kind, data, appended_at: None });
    let real = raftscope::replay::open(copy("small").as_ref()).unwrap().log;
    real.entries(Index(1)..=Index(18), &mut |record| match record.kind {
        raftscope::evidence::LogType::Command => add(record.index.0, LogType::Command, record.data.to_vec()),
        _ => add(record.index.0, LogType::Barrier, Vec::new()),
    })
    .unwrap();
    let kind = [number_of("ACLTokenDeleteRequestType").unwrap()];
    add(deleted, LogType::Command, [&kind[..], b"\x81\xabAccessorIDs\x91\xd9\x24", accessor.as_bytes()].concat());
    let log = &format!("{}/raft.db", whole.dir.path().display());
    write_entries(log.as_ref(), Layout::default(), &entries, 2).unwrap();
    whole.add(&[log]);
    let [early, late] = [Cut { first: 1, base: 0, last: 17 }, Cut { first: 17, base: deleted, last: deleted }];
    let sql =
        format!("SELECT done_by, accessor, object, instr(text, '9eb97794-') FROM event WHERE idx IN (18, {deleted})");
    assert!(ledger_of(log, &[late]).query(&sql).starts_with("unknown token|"));
    for cuts in [[early, late], [late, early]] {
        ledger_of(log, &cuts).assert_like(&whole, &[&sql]);
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_deleted_token_and_a_purged_node_are_found_by_name() {
    let ledger = TestLedger::new();
    let log = fixture("history/acts/1.11.3.tar.xz");
    ledger.add(&[&log]);
    assert_eq!(history(&["short", &ledger.path]), history(&["short", &log]));
    assert!(ledger.answer(0, &["history", "n1"]).stdout.contains("node n1 purged"));
}

#[test]
fn no_secret_is_in_a_ledger_without_specifications() {
    let ledger = TestLedger::new();
    run_to(0, &["audit", "--exit-zero", "--db", &ledger.path, &fixture("oracles/secrets")]);
    assert_ne!(ledger.query("SELECT count(*) FROM token"), "0\n");
    let file = String::from_utf8_lossy(&fs::read(&ledger.path).unwrap()).into_owned();
    for secret in &planted_secrets() {
        assert!(!file.contains(secret), "{secret}");
    }
}

#[test]
#[ignore = "slow"]
fn the_log_with_the_later_leader_wins_in_either_order() {
    let dir = tempfile::tempdir().unwrap();
    let entries: Vec<Entry> = History::new(Plot::default()).take(120).collect();
    // The first `kept` entries, and an election.
    let log = |kept: usize, term: u64| {
        let election = Entry { index: kept as u64 + 1, term, kind: LogType::Noop, data: Vec::new(), appended_at: None };
        let path = dir.path().join(format!("{kept}-{term}.db"));
        write_entries(&path, Layout::default(), &[&entries[..kept], &[election]].concat(), term).unwrap();
        path.to_str().unwrap().to_owned()
    };
    // In the second pair, the winner has the lower term at entry 101.
    for [loser, winner] in [[log(120, 7), log(100, 8)], [log(100, 7), log(120, 8)]] {
        let expected = TestLedger::new();
        expected.add(&[&winner]);
        for logs in [[&loser, &winner], [&winner, &loser]] {
            let ledger = TestLedger::new();
            for log in &logs {
                ledger.add(&[log]);
            }
            ledger.assert_like(&expected, &["SELECT * FROM entry", ACTS, GAPS, TIMELINE]);
        }
    }
}

#[test]
fn a_trigger_that_fails_is_named_and_loses_nothing() {
    let ledger = TestLedger::new();
    let log = fixture("oracles/real-2.0.5/s1");
    ledger.add(&["--until", "10", &log]);
    ledger.query("CREATE TRIGGER harmless AFTER INSERT ON entry BEGIN SELECT 1; END");
    ledger.query("CREATE TRIGGER keep_index AFTER INSERT ON event BEGIN INSERT INTO lost VALUES (new.text); END");
    let before = fs::read(&ledger.path).unwrap();
    let message = run_to(2, &["audit", "--until", "40", "--db", &ledger.path, &log]).stderr;
    assert!(message.contains("keep_index") && !message.contains("harmless"), "{message}");
    assert!(fs::read(&ledger.path).unwrap() == before);
}
