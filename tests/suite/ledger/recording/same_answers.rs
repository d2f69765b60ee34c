//! At any moment, a ledger answers as the log that it was recorded from.

use serde_json::Value;

use super::TestLedger;
use crate::support::commands::{fixture, run};
use crate::support::dice::{Dice, seed};
use crate::support::sampling::size;
use crate::support::shown::joined;
use crate::support::suggestions::comparable;
use crate::support::transcript::snapshot;

const MOST_JOBS: usize = 40;
const WITH_JOBS: [&str; 12] = [
    "night-1/server.tar.gz",
    "night-1/backup.snap",
    "incidents/night-3/server.tar.gz",
    "vault-night/server.tar.gz",
    "incidents/verdicts/server.tar.xz",
    "incidents/dependencies/server.tar.xz",
    "post-mortem/acl-end.tar.xz",
    "reports/batch-killed-by-drain/raft.tar.gz",
    "reports/dispatched-schedule/raft.tar.gz",
    "reports/periodic-missed/raft.tar.gz",
    "reports/task-outcomes/1.11.3.snap",
    "reports/restore-drops-nodes/same-indexes.tar.gz",
];

fn assert_same_answers(name: &str) {
    let log = fixture(name);
    let ledger = TestLedger::of_fixture(&log);
    let number = |sql| ledger.query(sql).trim().parse::<usize>().unwrap();
    let base = number("SELECT min(idx) FROM snapshot");
    let last = number("SELECT max(idx) FROM entry");
    // Only these moments and jobs can show a difference that the last entry hides.
    let busy = "SELECT idx, namespace || '/' || object FROM problem
                 WHERE json ->> 'object_kind' = 'job' AND idx > (SELECT min(idx) FROM snapshot)
                UNION ALL SELECT known_idx, namespace || '/' || job FROM event_revision";
    let busy = ledger.query(busy);
    let busy: Vec<_> = busy.lines().map(|line| line.split_once('|').unwrap()).collect();
    let mut dice = Dice(seed(0x5eed_0043));
    for round in 0..size(3, 6) {
        let (at, job) = busy[dice.below(busy.len())];
        let at = if round % 2 == 0 {
            at.parse::<usize>().unwrap() + dice.below(3)
        } else {
            base + 1 + dice.below(last - base)
        };
        let at = at.min(last).to_string();
        let since = (base + 1).to_string();
        let answer = |command: &[&str], path: &str| run(&[command, &["--json", "--until", &at, path]].concat());
        let [of_log, of_ledger] = [&log, &ledger.path].map(|path| {
            let doctor = answer(&["doctor", "--all"], path);
            let diagnosis = serde_json::from_str::<Value>(&comparable(&doctor.stdout, path)).unwrap();
            let history = |what: &[&str]| answer(&[&["history", "--since", &since], what].concat(), path).stdout;
            let histories =
                [history(&[]), history(&[job])].map(|text| serde_json::from_str(&text).unwrap_or(Value::Null));
            (diagnosis, histories)
        });
        assert_eq!(of_log.0, of_ledger.0, "{name} at {at}");
        let lists = of_log.1.into_iter().zip(of_ledger.1);
        // The log knows no job that is yet to come.
        for (of_log, of_ledger) in lists.filter(|(of_log, _)| !of_log.is_null()) {
            let [of_log, of_ledger] = [of_log, of_ledger].map(|list| list.as_array().unwrap().clone());
            for (a, b) in of_log.iter().zip(&of_ledger) {
                assert_eq!(a, b, "{name} at {at}, {job}");
            }
            assert_eq!(of_log.len(), of_ledger.len(), "{name} at {at}, {job}");
        }
    }
}

/// Asks about each job, at a moment around one of the changes in its health or at any later one. A sampled run
/// asks about three jobs.
fn assert_same_verdicts(log: &str, dice: &mut Dice) {
    let ledger = TestLedger::of_fixture(log);
    let last: usize = ledger
        .query("SELECT max(idx) FROM (SELECT idx FROM entry UNION SELECT idx FROM health)")
        .trim()
        .parse()
        .unwrap();
    let sql = "SELECT group_concat(idx), namespace || '/' || object FROM health WHERE object_kind = 'job' GROUP BY 2";
    let jobs = ledger.query(sql);
    let mut jobs: Vec<_> = jobs.lines().map(|line| line.split_once('|').unwrap()).collect();
    assert!(!jobs.is_empty(), "{log}");
    for _ in 0..size(3, MOST_JOBS).min(jobs.len()) {
        let (changes, job) = jobs.swap_remove(dice.below(jobs.len()));
        let changes: Vec<_> = changes.split(',').map(|index| index.parse::<usize>().unwrap()).collect();
        let change = changes[dice.below(changes.len())];
        let reach = if dice.below(2) == 0 { 3 } else { usize::MAX };
        let at = (change + dice.below(reach.min(last - change + 1))).to_string();
        let [of_log, of_ledger] = [log, &ledger.path].map(|path| {
            let answer = run(&["doctor", "--all", "--json", "--until", &at, job, path]);
            let mut report = serde_json::from_str::<Value>(&comparable(&answer.stdout, path)).unwrap();
            let facts = report.as_object_mut().unwrap().remove("facts").and_then(|facts| facts.as_array().cloned());
            ((answer.code, report), facts.unwrap_or_default())
        });
        assert_eq!(of_log.0, of_ledger.0, "{log} at {at}, {job}");
        // A ledger keeps no events of tasks, so it has only some of the plain facts.
        assert!(of_ledger.1.iter().all(|fact| of_log.1.contains(fact)), "{log} at {at}, {job}");
    }
}

#[test]
#[ignore = "slow"]
fn every_job_has_the_same_verdict() {
    let mut dice = Dice(seed(0x5eed_0054));
    for name in WITH_JOBS {
        assert_same_verdicts(&fixture(name), &mut dice);
    }
}

/// A node joins, which outdates the reason why a run of `pidle` fits nowhere. At entry 1476, another run joins its problem.
#[test]
#[ignore = "slow"]
fn a_reason_follows_the_nodes_when_another_run_shares_the_problem() {
    let log = fixture("servers/disasters/frozen-leader-other-server.tar.xz");
    let ledger = TestLedger::of_fixture(&log);
    for path in [&log, &ledger.path] {
        let text = run(&["doctor", "--until", "1476", "pidle", path]).stdout;
        assert!(text.contains("it asks for ${node.class} = none, and s4 has"), "{text}");
    }
}

/// The replacement of an allocation on a draining node finds no place, while the node itself does not change.
#[test]
#[ignore = "slow"]
fn a_drain_follows_the_jobs_that_hold_it_up() {
    let log = fixture("night-1/server.tar.gz");
    let ledger = TestLedger::of_fixture(&log);
    for path in [&log, &ledger.path] {
        let json = run(&["doctor", "--json", "--until", "391", "worker-b", path]).stdout;
        assert!(json.contains("data/kafka (its replacement cannot be placed)"), "{json}");
    }
}

#[test]
#[ignore = "slow"]
fn of_a_night_with_incidents() {
    assert_same_answers("night-1/server.tar.gz");
}

#[test]
#[ignore = "slow"]
fn of_a_wrong_count() {
    assert_same_answers("horizontal_hey");
}

#[test]
#[ignore = "slow"]
fn of_runs_of_nomad_restart() {
    assert_same_answers("nomad_restart/overlaps.tar.xz");
}

#[test]
#[ignore = "runs in CI"]
fn a_node_has_a_history() {
    let log = fixture("post-mortem/acl.tar.xz");
    let ledger = TestLedger::of_fixture(&log);
    assert_eq!(
        ledger.answer(0, &["history", "--json", "worker-b"]).stdout,
        run(&["history", "--json", "worker-b", &log]).stdout
    );
}

#[test]
#[ignore = "slow"]
fn readers_render_the_facts_and_ignore_the_stored_text() {
    for log in ["night-1/server.tar.gz", "post-mortem/acl.tar.xz", "reports/role-lost-policy/raft.tar.gz"] {
        let ledger = TestLedger::of_fixture(&fixture(log));
        let before = ledger.answer(0, &["history", "--all", "--json"]).stdout;
        ledger.query("UPDATE event SET text = 'reworded'");
        assert_eq!(ledger.answer(0, &["history", "--all", "--json"]).stdout, before, "{log}");
    }
}

#[test]
#[ignore = "slow"]
fn every_command_that_explains_reads_a_ledger() {
    let ledger = TestLedger::new();
    ledger.add(&["--rules", "1.0.4", &fixture("horizontal_hey")]);
    snapshot!(joined([ledger.portable_answer(0, "why 1609"), ledger.portable_answer(1, "")]));
    assert!(ledger.answer(0, &["report", "-o", "-"]).stdout.contains("Running is -18"));
}
