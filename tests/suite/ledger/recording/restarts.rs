//! A recorder that is stopped and started again, on a log that has been compacted meanwhile, goes on as if it had run.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::Value;

use super::TestLedger;
use crate::follow::recordings::Playback;
use crate::ledger::file::released;
use crate::support::commands::{fixture, run};
use crate::support::dice::{Dice, seed};
use crate::support::full;
use crate::support::shown::{answer_in, joined};
use crate::support::transcript::snapshot;

/// This recording has its whole log, and a snapshot from every 26 seconds.
const COLLECTIONS: &str = "incidents/collections/raft.tar.xz";

const HEALTH: &str = "SELECT idx, object, condition, working, wanted, facts FROM health ORDER BY 1, 2";

fn add(ledger: &TestLedger, log: &Path) {
    crate::support::commands::run_to(0, &["audit", "--exit-zero", "--db", &ledger.path, log.to_str().unwrap()]);
}

/// Returns all problems and incidents at an entry. Their commands name the ledger, so its path is removed.
fn diagnosis(ledger: &TestLedger, until: u64) -> Vec<Value> {
    let ran =
        run(&["doctor", "--all", "--until", &until.to_string(), "--jq", ".problems[], .incidents[]", &ledger.path]);
    ran.stdout.replace(&ledger.path, "LEDGER").lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Records a log in one run for each stop. Each run gets the most compacted log that still has the state at the stop
/// before it. `between` is called after each run.
fn record_with_stops(playback: &Playback, stops: &[u64], dice: &mut Dice, between: impl Fn(&TestLedger)) -> TestLedger {
    let mut ledger = TestLedger::new();
    let mut reached = 0;
    for &stop in stops {
        let base = playback.snapshot_indexes().into_iter().rfind(|index| *index <= reached).unwrap_or(0);
        let trailing = [0, 1, 150][dice.below(3)];
        let record = |ledger: &TestLedger| add(ledger, playback.compacted(base, trailing, stop).path());
        if reached == 0 {
            // The first run reads the log from its start, so it depends only on the recording and the stop.
            let key = format!("{:?} {} until {stop}", playback.snapshot_indexes(), playback.last_index());
            ledger = TestLedger::recorded_once(&key, record);
        } else {
            record(&ledger);
        }
        between(&ledger);
        reached = stop;
    }
    ledger
}

/// Returns ascending entries that end with the last. Some are those of snapshots, where the next replay begins.
fn random_stops(playback: &Playback, count: usize, dice: &mut Dice) -> Vec<u64> {
    let last = playback.last_index();
    let snapshots = playback.snapshot_indexes();
    let mut stops = BTreeSet::from([last, snapshots[dice.below(snapshots.len())].min(last)]);
    stops.extend((0..count).map(|_| 20 + dice.below(last as usize - 20) as u64));
    stops.into_iter().collect()
}

#[track_caller]
fn assert_same(ours: &[Value], theirs: &[Value], context: &str) {
    let only =
        |a: &[Value], b: &[Value]| a.iter().filter(|one| !b.contains(one)).map(Value::to_string).collect::<Vec<_>>();
    let extra = only(ours, theirs);
    let missing = only(theirs, ours);
    assert!(
        ours == theirs,
        "{context}\nonly after restarts:\n{}\nonly without:\n{}",
        extra.join("\n"),
        missing.join("\n")
    );
}

#[test]
#[ignore = "slow"]
fn restarts_at_any_entries_change_no_problem_and_no_incident() {
    let more = ["night-1/server.tar.gz", "incidents/night-2/server.tar.gz", "incidents/blame/raft.tar.zst"];
    for name in [COLLECTIONS].into_iter().chain(more.into_iter().filter(|_| full())) {
        let playback = Playback::of(&[name]);
        let mut dice = Dice(seed(56));
        let last = playback.last_index();
        let unstopped = record_with_stops(&playback, &[last], &mut dice, |_| ());
        assert!(diagnosis(&unstopped, last).len() > 10);
        for _ in 0..if full() { 2 } else { 1 } {
            let stops = random_stops(&playback, 8, &mut dice);
            let stopped = record_with_stops(&playback, &stops, &mut dice, |_| ());
            for until in [last, stops[stops.len() / 2] + 1] {
                let context = format!("{name} at entry {until}, with stops at {stops:?}");
                assert_same(&diagnosis(&stopped, until), &diagnosis(&unstopped, until), &context);
            }
            stopped.assert_like(&unstopped, &[HEALTH]);
        }
    }
}

#[test]
#[ignore = "slow"]
fn without_checkpoints_the_errors_keep_their_ids_and_starts_until_their_ends() {
    let playback = Playback::of(&[COLLECTIONS]);
    let mut dice = Dice(seed(57));
    let last = playback.last_index();
    let unstopped = record_with_stops(&playback, &[last], &mut dice, |_| ());
    let stops = random_stops(&playback, 8, &mut dice);
    let stopped = record_with_stops(&playback, &stops, &mut dice, |ledger| _ = ledger.query("DELETE FROM checkpoint"));
    let errors = |ledger, until| {
        let problems = diagnosis(ledger, until).into_iter().filter(|one| one["object"].is_string());
        let open = problems.filter(|one| one["open"] == true && one["severity"] == "error");
        open.map(|one| format!("{} {} {}", one["object"], one["id"], one["since"])).collect::<BTreeSet<_>>()
    };
    let expected: Vec<_> = stops.iter().map(|stop| errors(&unstopped, *stop)).collect();
    let found: Vec<_> = stops.iter().map(|stop| errors(&stopped, *stop)).collect();
    for (at, pair) in stops.windows(2).enumerate() {
        let lasting = &expected[at] & &expected[at + 1];
        let known = &found[at] & &lasting;
        let lost = &known - &found[at + 1];
        assert!(lost.is_empty(), "from entry {} to {}, with stops at {stops:?}: {lost:?}", pair[0], pair[1]);
    }
    let objects =
        |ledger| errors(ledger, last).iter().map(|line| line.split(' ').next().unwrap().to_owned()).collect::<Vec<_>>();
    assert_eq!(objects(&stopped), objects(&unstopped), "with stops at {stops:?}");
    assert!(objects(&stopped).len() > 10);
}

#[test]
#[ignore = "slow"]
fn errors_go_on_if_the_next_log_has_the_missed_entries_but_no_state_for_them() {
    let playback = Playback::of(&[COLLECTIONS]);
    let unstopped = record_with_stops(&playback, &[playback.last_index()], &mut Dice(1), |_| ());
    for (stop, base) in [(665, 774), (1057, 1156), (1698, 1794)] {
        let stopped = record_with_stops(&playback, &[stop], &mut Dice(1), |_| ());
        add(&stopped, playback.compacted(base, 150, base + 50).path());
        let errors = |ledger| {
            let problems = diagnosis(ledger, base + 50).into_iter().filter(|one| one["object"].is_string());
            let open = problems.filter(|one| one["open"] == true && one["severity"] == "error");
            let older = open.filter(|one| one["since"]["index"].as_u64() <= Some(stop));
            older
                .map(|one| format!("{} {} {}", one["object"], one["id"], one["cause"]["index"]))
                .collect::<BTreeSet<_>>()
        };
        assert_eq!(errors(&stopped), errors(&unstopped), "stopped at entry {stop}");
        assert!(errors(&stopped).len() > 5);
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_damaged_checkpoint_and_that_of_another_release_are_passed_over() {
    let playback = Playback::of(&[COLLECTIONS]);
    let stops = [playback.snapshot_indexes()[5] + 9, playback.snapshot_indexes()[7]];
    let after = |sql| {
        let ledger = record_with_stops(&playback, &stops, &mut Dice(1), |ledger| _ = ledger.query(sql));
        diagnosis(&ledger, stops[1])
    };
    let without = after("DELETE FROM checkpoint");
    for sql in ["UPDATE checkpoint SET doctor = substr(doctor, 1, 900)", "UPDATE checkpoint SET raftscope = '9.9.9'"] {
        assert_same(&after(sql), &without, sql);
    }
}

/// Adds the log of a case in `paging` to its ledger, which 0.3.0 recorded.
fn upgraded(case: &str) -> (tempfile::TempDir, String) {
    let (dir, path) = released(10, case);
    let ledger = TestLedger { dir, path };
    add(&ledger, fixture(&format!("ledgers/paging/{case}.tar.xz")).as_ref());
    (ledger.dir, ledger.path)
}

fn open_problems(path: &str) -> String {
    let line = r#".problems[] | "\(.id) \(.object) \(.severity) \(.since.index) \(.cause.by)""#;
    let mut lines: Vec<_> = run(&["doctor", "-r", "--jq", line, path]).stdout.lines().map(str::to_owned).collect();
    lines.sort();
    lines.join("\n")
}

#[test]
#[ignore = "runs in CI"]
fn an_upgrade_continues_the_problems_whose_evidence_was_collected() {
    let (dir, path) = upgraded("collected");
    let expected = "862686345eda pay error 543 release-bot\n8cf5a83c9e17 flappy warning 2891 null\n\
                    9162ebcd054a search error 1050 alice\nbc128a6903ff nightly error 2315 null\n\
                    be60f6c9e278 pay error 1555 release-bot\ne330b57dce10 ledger-sync error 795 null";
    assert_eq!(open_problems(&path), expected);
    snapshot!(answer_in(&dir, 1, "doctor ledger.db"));
}

#[test]
fn a_rebuild_does_not_take_the_blame_for_an_older_incident() {
    let (_dir, path) = upgraded("rebuilt");
    assert!(open_problems(&path).contains("e3bfd51c165c cart error 9095 alice"), "{}", open_problems(&path));
    for evidence in [path, fixture("ledgers/paging/rebuilt.tar.xz")] {
        let text = run(&["doctor", "--all", &evidence]).stdout;
        assert!(text.contains("alice updated prod/cart") && !text.contains("backup was restored"), "{text}");
    }
}

#[test]
fn an_outage_in_the_last_copy_of_a_job_restart_stays_in_either_order() {
    let mut shown = Vec::new();
    for copies in [["first", "second"], ["second", "first"]] {
        let ledger = TestLedger::new();
        for copy in copies {
            add(&ledger, fixture(&format!("reports/restart-hides-outage/{copy}.tar.xz")).as_ref());
        }
        shown.push(format!("After the copies {copies:?}:\n{}", ledger.portable_answer(0, "history web")));
    }
    snapshot!(joined(shown));
}

#[test]
#[ignore = "runs in CI"]
fn a_job_restart_has_a_lowest_count_only_once_a_copy_has_all_of_it() {
    let playback = Playback::of(&["servers/copies/s1.tar.xz"]);
    let ledger = TestLedger::new();
    let line_after = |base, last| {
        add(&ledger, playback.compacted(base, 1, last).path());
        ledger.query("SELECT text FROM event WHERE job = 'api' AND verb = 'restarted' AND until_idx NOT NULL")
    };
    snapshot!(joined([line_after(182, 200), line_after(329, 365), line_after(182, 365)]));
}
