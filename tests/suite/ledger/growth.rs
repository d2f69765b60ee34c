//! A ledger grows with its log, drops what the log dropped, survives compactions, and refuses another cluster's log.

use std::collections::BTreeSet;
use std::path::Path;

use crate::support::commands::fixture;
use crate::support::sampling::size;
use crate::support::synth::bolt::{Db, Layout, Transaction};
use crate::support::synth::history::{Entry, History, Plot};
use crate::support::synth::{put, write_bolt};
use proptest::prelude::*;
use raftscope::audit::Audit;
use raftscope::entry::message_type::MessageTypes;
use raftscope::evidence::{Evidence, Log};
use raftscope::fsm::Fsm;
use raftscope::fsm::rules::Rules;
use raftscope::ledger::{Ledger, LedgerError, LedgerProblem};
use raftscope::replay::{self, replay};
use raftscope::types::{Index, Term};
use rusqlite::Connection;
use rusqlite::types::Value;
use tempfile::tempdir;

/// Extends a ledger by an audited replay from right after the entry `from` to `to`, as after a compaction at `from`.
fn extend_as(
    rules: &str,
    ledger: Ledger,
    log: &dyn Log,
    (from, to): (u64, u64),
) -> Result<(Ledger, Option<(Index, Index)>), LedgerError> {
    let mut fsm = Fsm::new(Rules::for_version(rules.parse().unwrap()));
    let reached = replay(log, &mut fsm, (Index(0), Term(0)), Index(from), &mut (), &mut []).unwrap();
    let mut writer = ledger.writer(rules.to_owned(), MessageTypes::new())?;
    let mut audit = Audit::new(MessageTypes::new());
    let base = (reached.index, reached.term);
    replay(log, &mut fsm, base, Index(to), &mut (), &mut [&mut audit, &mut writer]).unwrap();
    writer.finish(fsm.state(), &mut audit.finish(fsm.state()))
}

fn extend(ledger: Ledger, log: &dyn Log, range: (u64, u64)) -> Ledger {
    extend_as("2.0.5", ledger, log, range).unwrap().0
}

fn whole(log: &dyn Log) -> Ledger {
    extend(Ledger::temporary().unwrap(), log, (0, log.bounds().unwrap().1.0))
}

fn rows(conn: &Connection, sql: &str) -> Vec<Vec<Value>> {
    let mut statement = conn.prepare(sql).unwrap();
    let width = statement.column_count();
    let rows = statement.query_map([], |row| (0..width).map(|at| row.get(at)).collect());
    rows.unwrap().map(Result::unwrap).collect()
}

#[track_caller]
fn assert_same(ours: &Ledger, theirs: &Ledger) {
    for table in ["entry", "count_change", "job_change", "fault", "finding", "snapshot", "meta"] {
        let sql = format!("SELECT * FROM {table} ORDER BY 1");
        let ours = rows(ours.connection(), &sql);
        let theirs = rows(theirs.connection(), &sql);
        for (ours, theirs) in ours.iter().zip(&theirs) {
            assert_eq!(ours, theirs, "{table}");
        }
        assert_eq!(ours.len(), theirs.len(), "{table}");
    }
}

fn history(seed: u64) -> History {
    History::new(Plot { seed, ..Plot::default() })
}

fn raft_db(dir: &Path, seed: u64, entries: u64) -> Evidence {
    std::fs::create_dir_all(dir).unwrap();
    write_bolt(&dir.join("raft.db"), Layout::default(), &mut history(seed), entries).unwrap();
    replay::open(dir).unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(size(3, 8)) })]

    #[test]
    #[ignore = "slow"]
    fn a_ledger_that_grew_is_the_ledger_made_at_once(seed in 0_u64..1000, cuts in prop::collection::vec(1_u64..1200, 1..4)) {
        let dir = tempdir().unwrap();
        let evidence = raft_db(dir.path(), seed, 1200);
        let cuts: BTreeSet<u64> = cuts.into_iter().chain([1200]).collect();
        let path = dir.path().join("ledger.db");
        for cut in cuts {
            extend(Ledger::open(&path).unwrap(), &*evidence.log, (0, cut));
        }
        assert_same(&Ledger::open(&path).unwrap(), &whole(&*evidence.log));
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_ledger_keeps_what_a_compacted_log_has_lost() {
    let evidence = replay::open(Path::new(&fixture("horizontal_hey"))).unwrap();
    let log = &*evidence.log;
    let dir = tempdir().unwrap();
    let path = dir.path().join("ledger.db");
    let open = || Ledger::open(&path).unwrap();
    extend_as("1.0.4", open(), log, (0, 2500)).unwrap();
    // The log begins before the ledger ends. A fault that lasts keeps the cause that only the ledger knows.
    let (grown, _) = extend_as("1.0.4", open(), log, (2000, 3045)).unwrap();
    let (at_once, _) = extend_as("1.0.4", Ledger::temporary().unwrap(), log, (0, 3045)).unwrap();
    for sql in [
        "SELECT * FROM entry",
        "SELECT * FROM count_change",
        "SELECT * FROM job_change",
        "SELECT job, idx, time, until_idx, lasts, counters, causes, leader_change FROM fault",
        "SELECT kind, counter, idx, until_idx, lasts, final_value, min_value, cause_rule, cause_idx FROM finding
          WHERE idx < 2000 AND severity = 'error' ORDER BY idx, kind",
    ] {
        assert_eq!(rows(grown.connection(), sql), rows(at_once.connection(), sql), "{sql}");
    }
}

#[test]
fn a_gap_between_ledger_and_log_is_marked_and_the_state_after_it_is_right() {
    let evidence = replay::open(Path::new(&fixture("oracles/real-2.0.5/s1"))).unwrap();
    let log = &*evidence.log;
    let last = log.bounds().unwrap().1.0;
    let end = last / 3;
    let base = last / 2;
    let dir = tempdir().unwrap();
    let path = dir.path().join("ledger.db");
    extend(Ledger::open(&path).unwrap(), log, (0, end));
    let grown = extend(Ledger::open(&path).unwrap(), log, (base, last));
    let sql = "SELECT idx, role FROM snapshot WHERE role = 'gap'";
    assert_eq!(rows(grown.connection(), sql), [[Value::Integer(base as i64), Value::Text("gap".into())]]);
    let whole = whole(log);
    for sql in [
        "SELECT namespace, job, status, version, groups FROM job_change WHERE until_idx IS NULL ORDER BY 1, 2",
        "SELECT namespace, parent, pending, running, dead FROM v_children WHERE until_idx IS NULL ORDER BY 1, 2",
    ] {
        assert_eq!(rows(grown.connection(), sql), rows(whole.connection(), sql), "{sql}");
    }
    // Without the cluster's ID nothing says that they belong together.
    let synth = raft_db(&dir.path().join("a"), 3, 900);
    let path = dir.path().join("synth.db");
    extend(Ledger::open(&path).unwrap(), &*synth.log, (0, 300));
    refused(extend_as("2.0.5", Ledger::open(&path).unwrap(), &*synth.log, (600, 900)), "begins after that");
}

#[test]
#[ignore = "runs in CI"]
fn after_an_upgrade_other_rules_apply_from_the_next_entry() {
    let dir = tempdir().unwrap();
    let evidence = raft_db(dir.path(), 9, 900);
    let path = dir.path().join("ledger.db");
    extend_as("1.9.5", Ledger::open(&path).unwrap(), &*evidence.log, (0, 600)).unwrap();
    let grown = extend(Ledger::open(&path).unwrap(), &*evidence.log, (0, 900));
    let text = |text: &str| Value::Text(text.to_owned());
    assert_eq!(
        rows(grown.connection(), "SELECT idx, role, rules FROM snapshot ORDER BY id"),
        [[Value::Integer(0), text("base"), text("1.9.5")], [Value::Integer(601), text("rules"), text("2.0.5")]]
    );
    let sql = "SELECT namespace, job, status, version, groups FROM job_change WHERE until_idx IS NULL ORDER BY 1, 2";
    assert_eq!(rows(grown.connection(), sql), rows(whole(&*evidence.log).connection(), sql));
}

#[test]
#[ignore = "runs in CI"]
fn a_copy_that_is_whole_replaces_what_a_damaged_one_left_and_never_the_other_way_round() {
    let dir = tempdir().unwrap();
    let other = tempdir().unwrap();
    let good = raft_db(dir.path(), 5, 800);
    drop(raft_db(other.path(), 5, 800));
    let mut transaction = Transaction::default();
    transaction.put("logs", &300_u64.to_be_bytes(), vec![0xc1; 40]);
    Db::open(&other.path().join("raft.db")).unwrap().commit(transaction).unwrap();
    let damaged = replay::open(other.path()).unwrap();
    let path = dir.path().join("ledger.db");
    let open = || Ledger::open(&path).unwrap();
    extend(open(), &*damaged.log, (0, 800));
    assert_same(&extend(open(), &*good.log, (0, 800)), &whole(&*good.log));
    assert_same(&extend(open(), &*damaged.log, (0, 800)), &whole(&*good.log));
}

#[test]
#[ignore = "runs in CI"]
fn entries_that_a_new_leader_replaced_are_removed() {
    let dir = tempdir().unwrap();
    let log = dir.path().join("a");
    let path = dir.path().join("ledger.db");
    let evidence = raft_db(&log, 5, 800);
    extend(Ledger::open(&path).unwrap(), &*evidence.log, (0, 800));
    drop(evidence);
    let term = history(5).take(800).last().unwrap().term + 1;
    let mut transaction = Transaction::default();
    for index in 701..=800_u64 {
        transaction.delete("logs", &index.to_be_bytes());
    }
    let others = history(6).skip(300).take(60).zip(701..).map(|(entry, index)| Entry { index, term, ..entry });
    for entry in others {
        put(&mut transaction, &entry);
    }
    Db::open(&log.join("raft.db")).unwrap().commit(transaction).unwrap();

    let evidence = replay::open(&log).unwrap();
    let (ledger, replaced) = extend_as("2.0.5", Ledger::open(&path).unwrap(), &*evidence.log, (0, 760)).unwrap();
    assert_eq!(replaced, Some((Index(701), Index(800))));
    assert_same(&ledger, &whole(&*evidence.log));
}

#[track_caller]
fn refused(result: Result<(Ledger, Option<(Index, Index)>), LedgerError>, with: &str) {
    let error = result.map(drop).unwrap_err();
    assert!(matches!(error.problem, LedgerProblem::OtherCluster(_)), "{error}");
    assert!(error.to_string().contains(with) && error.to_string().contains("name another file"), "{error}");
}

#[test]
#[ignore = "runs in CI"]
fn another_cluster_is_refused_and_changes_nothing() {
    let dir = tempdir().unwrap();
    let path = dir.path().join("ledger.db");
    let ours = raft_db(&dir.path().join("a"), 7, 500);
    extend(Ledger::open(&path).unwrap(), &*ours.log, (0, 500));
    let before = std::fs::read(&path).unwrap();
    let other = raft_db(&dir.path().join("b"), 8, 600);
    refused(extend_as("2.0.5", Ledger::open(&path).unwrap(), &*other.log, (0, 600)), "other content");
    assert!(std::fs::read(&path).unwrap() == before);

    // An older copy of the same log has nothing to add.
    let short = raft_db(&dir.path().join("short"), 7, 400);
    let ledger = extend(Ledger::open(&path).unwrap(), &*short.log, (0, 400));
    assert_same(&ledger, &whole(&*ours.log));
}
