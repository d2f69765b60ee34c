//! The law of the copies: add copies whose replayed ranges cover a history, in any order. The acts, the known counts,
//! the lasting faults and the open problems are then those of a recorder that never stopped.
//!
//! Problems that have ended, and details that only an earlier copy knew, may say less, but never contradict it.
//! `compacted_copies.rs` has the law for copies that leave gaps.

use std::collections::BTreeSet;

use rusqlite::Connection;

use super::{CHILDREN, DISPUTED, GAPS, TestLedger};
use crate::follow::recordings::Playback;
use crate::ledger::queries;
use crate::support::dice::{Dice, seed};
use crate::support::fact_tally::FactKind::{Cause, End, EndedProblem, RestartOrShortfall};
use crate::support::fact_tally::FactTally;
use crate::support::shown::joined;
use crate::support::transcript::snapshot;

/// Three servers with a snapshot every few dozen entries. Problems, faults and job restarts span several snapshots.
const SERVERS: [&str; 3] = ["servers/copies/s1.tar.xz", "servers/copies/s2.tar.xz", "servers/copies/s3.tar.xz"];

const HOUR_IN_NANOS: i64 = 3_600_000_000_000;

/// These queries must give the same rows on both ledgers.
const SAME: [&str; 11] = [
    GAPS,
    CHILDREN,
    "SELECT * FROM v_negative",
    "SELECT * FROM count_gap",
    // Each server writes its own first entry.
    "SELECT * FROM entry WHERE idx > 1",
    // After a reconcile, only a snapshot shows Queued, so the recorder does not know it.
    "SELECT idx, job, facts FROM (
         SELECT *, lag(facts) OVER (PARTITION BY job ORDER BY idx) AS earlier FROM (
             SELECT idx, job, json_array(status, (SELECT json_group_array(json_remove(value, '$.Queued'))
                                                    FROM json_each(groups))) AS facts
               FROM v_timeline))
      WHERE facts IS NOT earlier",
    "SELECT idx, time, kind, done_by, accessor, namespace, job, object FROM event
      WHERE until_idx IS NULL AND scope = 'cluster'",
    "SELECT idx, job, done_by, details ->> 'status', details ->> 'replaced', details -> 'changes', details -> 'steps'
       FROM (SELECT *, facts -> 'details' AS details FROM event WHERE until_idx NOT NULL AND verb = 'restarted')
      WHERE details ->> 'is_driven'",
    "SELECT namespace, job, idx, cause_rule, cause_idx FROM fault WHERE lasts",
    "SELECT kind, job, counter, idx, final_value FROM finding WHERE until_idx IS NULL AND kind IN ('drift', 'negative')",
    "SELECT check_name, severity, object, idx FROM problem WHERE lasts",
];

/// Each row that these queries give on the copies' ledger must also be a row on the recorder's.
const NO_MORE: [&str; 3] = [
    "SELECT DISTINCT object, cause_idx, cause_by FROM problem WHERE cause_basis = 'proven' AND cause_by NOT NULL",
    "SELECT namespace, job, idx, until_idx FROM fault",
    "SELECT job, facts ->> '$.details.status' AS status FROM event
      WHERE until_idx NOT NULL AND verb = 'restarted' AND status NOT NULL",
];

/// Lists the optional facts that the ledger shares with the unbroken one.
const RECOVERED: &str = "
    SELECT 'cause' FROM main.problem JOIN unbroken.problem USING (object, idx, cause_idx)
     UNION ALL SELECT 'ended problem' FROM main.problem JOIN unbroken.problem USING (object, idx, until_idx)
     UNION ALL SELECT 'end' FROM main.fault JOIN unbroken.fault USING (job, idx, until_idx)
     UNION ALL SELECT 'restart or shortfall' FROM main.event JOIN unbroken.event USING (job, verb, idx, until_idx)";

/// A server's log when it had compacted all but `trailing` entries before its snapshot at `base`.
#[derive(Clone, Copy, Debug)]
struct LogCopy {
    server: usize,
    base: u64,
    trailing: u64,
    last: u64,
}

struct Cluster {
    servers: Vec<Playback>,
    last: u64,
}

impl Cluster {
    fn recorded(logs: &[&str]) -> Self {
        let servers: Vec<_> = logs.iter().map(|name| Playback::of(&[name])).collect();
        Cluster { last: servers.iter().map(Playback::last_index).min().unwrap(), servers }
    }

    /// Each copy replays from where an earlier one has come. Shuffling them makes gaps that are filled later.
    fn draw_copies(&self, dice: &mut Dice) -> Vec<LogCopy> {
        let mut copies = Vec::new();
        let mut covered = 0;
        while covered < self.last {
            let server = dice.below(self.servers.len());
            let base = self.servers[server].snapshot_indexes().into_iter().rfind(|at| *at <= covered).unwrap_or(0);
            covered = self.last.min(covered + 30 + dice.below(170) as u64);
            let copy = LogCopy { server, base, trailing: dice.below(60) as u64, last: covered };
            copies.insert(dice.below(copies.len() + 1), copy);
        }
        copies
    }

    fn add(&self, ledger: &TestLedger, copy: LogCopy) {
        let log = self.servers[copy.server].compacted(copy.base, copy.trailing, copy.last);
        if let Some(snapshot) = self.servers[copy.server].snapshots.get(&copy.base) {
            snapshot.write_servers(log.path());
        }
        ledger.add(&[log.path().to_str().unwrap()]);
    }

    fn unbroken_ledger(&self) -> TestLedger {
        let whole = LogCopy { server: 0, base: 0, trailing: 0, last: self.last };
        TestLedger::recorded_once(SERVERS[0], |ledger| self.add(ledger, whole))
    }

    /// Returns a line for each row that breaks the law.
    fn violations(&self, copies: &[LogCopy], recovered: &mut FactTally) -> Vec<String> {
        let ledger = TestLedger::new();
        let unbroken = self.unbroken_ledger();
        let true_counts = rows(&unbroken, COUNTS_BY_ENTRY);
        let mut found = Vec::new();
        for (added, &copy) in copies.iter().enumerate() {
            self.add(&ledger, copy);
            let counts = rows(&ledger, COUNTS_BY_ENTRY);
            found.extend(counts.difference(&true_counts).take(1).map(|row| format!("after copy {added}: {row:?}")));
            assert_eq!(ledger.query(GAPS), missing_entries(&copies[..=added]), "{copies:?}");
        }
        found.extend(ledger.query(DISPUTED).lines().map(|entry| format!("disputed: {entry}")));
        for sql in SAME.iter().chain(&NO_MORE) {
            let ours = rows(&ledger, sql);
            let theirs = rows(&unbroken, sql);
            found.extend(ours.difference(&theirs).map(|row| format!("extra: {}", row.text)));
            if SAME.contains(sql) {
                found.extend(theirs.difference(&ours).map(|row| format!("missing: {}", row.text)));
            }
        }
        let conn = Connection::open(&ledger.path).unwrap();
        conn.execute("ATTACH ? AS unbroken", [&unbroken.path]).unwrap();
        found.extend(queries::rows(&conn, CONTRADICTIONS).lines().map(|row| format!("contradicts: {row}")));
        recovered.add_rows(queries::rows(&conn, RECOVERED).lines());
        found
    }
}

/// Finds the problems that the recorder lacks, or that end before the recorder's do.
const CONTRADICTIONS: &str = "
    SELECT check_name, object, idx, until_idx FROM main.problem AS own WHERE NOT lasts AND NOT EXISTS (
        SELECT 1 FROM unbroken.problem
         WHERE object = own.object AND idx <= own.idx AND until_idx BETWEEN own.idx AND own.until_idx)";

/// The counts that `v_children` gives for each index up to the ledger's end.
const COUNTS_BY_ENTRY: &str = "
    WITH RECURSIVE every (at) AS (SELECT 1 UNION ALL SELECT at + 1 FROM every WHERE at < (SELECT max(idx) FROM entry))
    SELECT at, parent, pending, running, dead
      FROM v_children CROSS JOIN every ON at >= from_idx AND (until_idx IS NULL OR at < until_idx)";

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Row {
    text: String,
    /// Equal rows are numbered, so that a doubled row is a difference.
    occurrence: usize,
}

fn rows(ledger: &TestLedger, sql: &str) -> BTreeSet<Row> {
    let mut rows = BTreeSet::new();
    for text in ledger.query(sql).lines() {
        let mut numbered = (0..).map(|occurrence| Row { text: text.to_owned(), occurrence });
        rows.extend(numbered.find(|row| !rows.contains(row)));
    }
    rows
}

/// Returns the ranges between the copies, as [`GAPS`] prints them.
fn missing_entries(copies: &[LogCopy]) -> String {
    let held = copies.iter().flat_map(|copy| (copy.base + 1).saturating_sub(copy.trailing)..=copy.last);
    let held: Vec<_> = held.into_iter().collect::<BTreeSet<_>>().into_iter().collect();
    let gaps = held.windows(2).filter(|pair| pair[0] + 1 < pair[1]);
    gaps.map(|pair| format!("{}|{}\n", pair[0] + 1, pair[1] - 1)).collect()
}

fn check_seeds(first: u64, count: u64) -> FactTally {
    let cluster = Cluster::recorded(&SERVERS);
    let mut recovered = FactTally::default();
    let mut broken = Vec::new();
    for seed in (0..count).map(|offset| first.wrapping_add(offset)) {
        let copies = cluster.draw_copies(&mut Dice(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15)));
        let violations = cluster.violations(&copies, &mut recovered);
        if !violations.is_empty() {
            println!("seed {seed}: {copies:?}\n  {}", violations.join("\n  "));
            broken.push(seed);
        }
    }
    assert!(broken.is_empty(), "{} of {count} seeds break the law: {broken:?}", broken.len());
    recovered
}

#[test]
#[ignore = "runs in CI"]
fn the_recording_has_rows_for_every_comparison() {
    let unbroken = Cluster::recorded(&SERVERS).unbroken_ledger();
    for sql in SAME.iter().chain(&NO_MORE).filter(|sql| !sql.contains("gap")) {
        assert!(rows(&unbroken, sql).len() > 1, "{sql}");
    }
}

/// Returns the answers to a query after two short copies were added, in either order. They meet at a snapshot.
fn answers_across(first: u64, middle: u64, last: u64, sql: &str) -> [String; 2] {
    let cluster = Cluster::recorded(&SERVERS[..1]);
    let snapshots = cluster.servers[0].snapshot_indexes();
    let [first, middle] = [first, middle].map(|at| *snapshots.iter().rfind(|base| **base <= at).unwrap());
    let copy = |base, last| LogCopy { server: 0, base, trailing: 1, last };
    let earlier = copy(first, middle);
    let later = copy(middle, last);
    [[earlier, later], [later, earlier]].map(|copies| {
        let ledger = TestLedger::new();
        for copy in copies {
            cluster.add(&ledger, copy);
        }
        ledger.query(sql)
    })
}

#[test]
#[ignore = "runs in CI"]
fn a_restart_that_spans_two_copies_is_listed_once() {
    let sql = "SELECT idx, facts ->> '$.details.status' FROM event WHERE job = 'web' AND until_idx NOT NULL";
    assert_eq!(answers_across(90, 160, 185, sql), ["100|complete\n"; 2]);
}

#[test]
#[ignore = "runs in CI"]
fn problems_that_no_snapshot_shows_go_on_in_the_next_copy() {
    let sql = "SELECT object, idx, until_idx FROM problem WHERE object IN ('shop', 'cart', 'servers') ORDER BY idx";
    assert_eq!(answers_across(206, 310, 340, sql), ["shop|207|335\ncart|215|\nservers|261|\n"; 2]);
}

#[test]
#[ignore = "runs in CI"]
fn the_copy_that_fills_a_gap_completes_a_restart_across_it() {
    let cluster = Cluster::recorded(&SERVERS[..1]);
    let ledger = TestLedger::new();
    let add = |base, last| {
        cluster.add(&ledger, LogCopy { server: 0, base, trailing: 1, last });
        ledger.query("SELECT text FROM event WHERE job = 'api' AND until_idx NOT NULL")
    };
    add(182, 200);
    // With the gap, nobody is known to have taken the restart over.
    snapshot!(joined([add(329, 365), add(182, 345)]));
}

#[test]
fn a_problem_that_ended_in_a_gap_is_closed_by_the_copy_that_fills_it() {
    let cluster = Cluster::recorded(&SERVERS[..1]);
    let ledger = TestLedger::new();
    for (base, last) in [(306, 370), (433, 450), (329, 440), (433, 460)] {
        cluster.add(&ledger, LogCopy { server: 0, base, trailing: 1, last });
    }
    assert_eq!(ledger.query("SELECT until_idx FROM problem WHERE object = 'flaky'"), "371\n");
}

/// The job `report` fails at entry 278, and is collected at entry 407. Returns the end of its problem.
fn end_of_collected_failure(copies: &[(u64, u64, u64)]) -> String {
    let cluster = Cluster::recorded(&SERVERS[..1]);
    let ledger = TestLedger::new();
    for &(base, trailing, last) in copies {
        cluster.add(&ledger, LogCopy { server: 0, base, trailing, last });
    }
    ledger.query("SELECT until_idx FROM problem WHERE object = 'report'")
}

#[test]
fn a_later_copy_does_not_end_a_failure_whose_collection_was_never_replayed() {
    assert_eq!(end_of_collected_failure(&[(409, 20, 435), (386, 1, 390), (433, 1, 440)]), "\n");
}

#[test]
fn an_older_copy_keeps_a_failure_open_whose_job_a_later_copy_knows_only_as_gone() {
    assert_eq!(end_of_collected_failure(&[(409, 150, 412), (386, 1, 390)]), "\n");
}

#[test]
fn a_gap_after_the_collection_does_not_end_a_failure() {
    let [first, second, third] = [(386, 1, 390), (409, 20, 412), (433, 1, 440)];
    for copies in [[first, second, third], [second, third, first]] {
        assert_eq!(end_of_collected_failure(&copies), "\n", "{copies:?}");
    }
}

#[test]
fn a_failure_ends_a_day_after_a_collection_that_was_never_replayed() {
    let mut cluster = Cluster::recorded(&SERVERS[..1]);
    let entries = &mut cluster.servers[0].entries;
    let snapshot_time = entries[&409].appended_at.unwrap();
    for (index, hours) in [(410, 23), (411, 25), (412, 26)] {
        entries.get_mut(&index).unwrap().appended_at = Some(snapshot_time + hours * HOUR_IN_NANOS);
    }
    let older = LogCopy { server: 0, base: 386, trailing: 1, last: 390 };
    let newer = |last| LogCopy { server: 0, base: 409, trailing: 20, last };
    let sql = "SELECT until_idx, json ->> '$.links.facts.is_collected', json ->> '$.links.facts.job_collected.index'
                 FROM problem WHERE object = 'report'";
    for (copies, expected) in [
        (&[older, newer(410)][..], "|1|409\n"),
        (&[newer(410), older], "|1|409\n"),
        (&[older, newer(412)], "411||\n"),
        (&[newer(412), older], "411||\n"),
        (&[newer(410), older, newer(412)], "411||\n"),
    ] {
        let ledger = TestLedger::new();
        for copy in copies {
            cluster.add(&ledger, *copy);
        }
        assert_eq!(ledger.query(sql), expected, "{copies:?}");
    }
}

#[test]
fn a_later_gap_does_not_delay_the_end_of_a_collected_failure() {
    let mut cluster = Cluster::recorded(&SERVERS[..1]);
    for (_, entry) in cluster.servers[0].entries.range_mut(411..) {
        entry.appended_at = entry.appended_at.map(|time| time + 25 * HOUR_IN_NANOS);
    }
    let ledger = TestLedger::new();
    for (base, trailing, last) in [(409, 20, 412), (433, 1, 440), (386, 1, 390)] {
        cluster.add(&ledger, LogCopy { server: 0, base, trailing, last });
    }
    assert_eq!(ledger.query("SELECT until_idx FROM problem WHERE object = 'report'"), "411\n");
}

#[test]
fn a_job_that_is_gone_after_a_gap_has_the_same_end_in_either_order() {
    let earlier = (386, 1, 390);
    let later = (409, 1, 412);
    assert_eq!([[earlier, later], [later, earlier]].map(|copies| end_of_collected_failure(&copies)), ["409\n"; 2]);
}

#[test]
fn an_older_copy_leaves_a_restart_alone_whose_labels_the_ledger_lacks() {
    let cluster = Cluster::recorded(&SERVERS[..1]);
    let ledger = TestLedger::new();
    cluster.add(&ledger, LogCopy { server: 0, base: 0, trailing: 0, last: 185 });
    ledger.query("DELETE FROM restart_write");
    cluster.add(&ledger, LogCopy { server: 0, base: 0, trailing: 0, last: 130 });
    assert!(ledger.query("SELECT text FROM event WHERE job = 'web' AND until_idx NOT NULL").ends_with("; complete\n"));
}

#[test]
#[ignore = "runs in CI"]
fn an_older_copy_supplies_the_reason_that_garbage_collection_has_removed() {
    let cluster = Cluster::recorded(&["incidents/collections/raft.tar.xz"]);
    let ledger = TestLedger::new();
    let open = || ledger.query("SELECT check_name, idx, cause_idx FROM problem WHERE object = 'sync' AND lasts");
    cluster.add(&ledger, LogCopy { server: 0, base: 883, trailing: 1, last: 1100 });
    assert_eq!(open(), "too_few_running|883|\n");
    cluster.add(&ledger, LogCopy { server: 0, base: 0, trailing: 0, last: 883 });
    assert_eq!(open(), "deployment_failed|368|359\n");
}

#[test]
#[ignore = "runs in CI"]
fn holds_for_a_few_seeds() {
    const SEED: u64 = 0xc091_0000;
    let recovered = check_seeds(seed(SEED), 3);
    if seed(SEED) == SEED {
        recovered.assert_at_least(&[(Cause, 24), (EndedProblem, 15), (End, 3), (RestartOrShortfall, 56)]);
    }
}

#[test]
#[ignore = "slow"]
fn holds_for_many_seeds() {
    check_seeds(seed(0xc091_1000), if crate::support::full() { 200 } else { 25 });
}
