//! At any moment, a ledger answers as the log that it was recorded from.

use serde_json::Value;

use super::TestLedger;
use crate::support::commands::{fixture, run};
use crate::support::dice::{Dice, seed};

const MOMENTS: usize = 6;

fn assert_same_answers(name: &str) {
    let (log, ledger) = (fixture(name), TestLedger::new());
    ledger.add(&[&log]);
    let number = |sql| ledger.ask(sql).trim().parse::<usize>().unwrap();
    let (base, last) = (number("SELECT min(idx) FROM snapshot"), number("SELECT max(idx) FROM entry"));
    // Only these moments and jobs can show a difference that the last entry hides.
    let busy = "SELECT idx, namespace || '/' || object FROM problem
                 WHERE json ->> 'object_kind' = 'job' AND idx > (SELECT min(idx) FROM snapshot)
                UNION ALL SELECT known_idx, namespace || '/' || job FROM event_revision";
    let busy = ledger.ask(busy);
    let busy: Vec<_> = busy.lines().map(|line| line.split_once('|').unwrap()).collect();
    let mut dice = Dice(seed(0x5eed_0043));
    for round in 0..MOMENTS {
        let (at, job) = busy[dice.below(busy.len())];
        let at = if round % 2 == 0 {
            at.parse::<usize>().unwrap() + dice.below(3)
        } else {
            base + 1 + dice.below(last - base)
        };
        let (at, since) = (at.min(last).to_string(), (base + 1).to_string());
        let answer = |command: &[&str], path: &str| run(&[command, &["--json", "--until", &at, path]].concat());
        let [of_log, of_ledger] = [&log, &ledger.path].map(|path| {
            let doctor = answer(&["doctor", "--all"], path);
            let problems = serde_json::from_str::<Value>(&doctor.stdout.replace(path.as_str(), "PATH")).unwrap();
            let history = |what: &[&str]| answer(&[&["history", "--since", &since], what].concat(), path).stdout;
            let histories =
                [history(&[]), history(&[job])].map(|text| serde_json::from_str(&text).unwrap_or(Value::Null));
            (problems["problems"].clone(), histories)
        });
        let lists = [(of_log.0, of_ledger.0)].into_iter().chain(of_log.1.into_iter().zip(of_ledger.1));
        // The log knows no job that is yet to come.
        for (of_log, of_ledger) in lists.filter(|(of_log, _)| !of_log.is_null()) {
            let [of_log, of_ledger] = [of_log, of_ledger].map(|list| list.as_array().unwrap().clone());
            of_log.iter().zip(&of_ledger).for_each(|(a, b)| assert_eq!(a, b, "{name} at {at}, {job}"));
            assert_eq!(of_log.len(), of_ledger.len(), "{name} at {at}, {job}");
        }
    }
}

#[test]
fn of_a_night_with_incidents() {
    assert_same_answers("night-1/server.tar.gz");
}

#[test]
fn of_a_wrong_count() {
    assert_same_answers("horizontal_hey");
}

#[test]
fn of_runs_of_nomad_restart() {
    assert_same_answers("nomad_restart/overlaps.tar.xz");
}

#[test]
fn a_node_has_a_history() {
    let (log, ledger) = (fixture("post-mortem/acl.tar.xz"), TestLedger::new());
    ledger.add(&[&log]);
    assert_eq!(
        ledger.run(0, &["history", "--json", "worker-b"]).stdout,
        run(&["history", "--json", "worker-b", &log]).stdout
    );
}

#[test]
fn readers_render_the_facts_and_ignore_the_stored_text() {
    for log in ["night-1/server.tar.gz", "post-mortem/acl.tar.xz", "reports/role-lost-policy/raft.tar.gz"] {
        let ledger = TestLedger::new();
        ledger.add(&[&fixture(log)]);
        let before = ledger.run(0, &["history", "--all", "--json"]).stdout;
        ledger.ask("UPDATE event SET text = 'reworded'");
        assert_eq!(ledger.run(0, &["history", "--all", "--json"]).stdout, before, "{log}");
    }
}

#[test]
fn every_command_that_explains_reads_a_ledger() {
    let ledger = TestLedger::new();
    ledger.add(&["--rules", "1.0.4", &fixture("horizontal_hey")]);
    let why = ledger.run(0, &["why", "1609"]).stdout;
    assert!(why.contains("launched periodic-1610940918") && why.contains("Running -1"), "{why}");
    assert!(ledger.run(0, &["report", "-o", "-"]).stdout.contains("Running is -18"));
    assert!(ledger.run(1, &[]).stdout.contains("Running is -18"));
}
