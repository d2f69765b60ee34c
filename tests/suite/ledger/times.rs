//! For any time, a log and its ledger choose the same entry, and never one from after that time.

use std::path::Path;

use jiff::{SignedDuration, Timestamp};
use raftscope::ledger::LedgerFile;
use raftscope::replay;
use raftscope::replay::clock::EntryTime;
use raftscope::replay::range::{LogMoment, Range};

use crate::follow::recordings::Playback;
use crate::support::commands::{fixture, run, run_to};
use crate::support::dice::{Dice, seed};
use crate::support::synth::history::{History, Plot};
use crate::support::synth::server::{Backend, StandInServer};
use crate::support::transcript::snapshot;

const MOMENTS: usize = 40;

fn record(log: &str, dir: &Path) -> String {
    let ledger = dir.join("ledger.db").to_str().unwrap().to_owned();
    run_to(0, &["audit", "--exit-zero", "--db", &ledger, log]);
    ledger
}

fn assert_same_entries(path: &str) {
    let dir = tempfile::tempdir().unwrap();
    let ledger = LedgerFile::open(record(path, dir.path()).as_ref()).unwrap().unwrap();
    let log = replay::open(path.as_ref()).unwrap().log;
    let (first, last) = log.bounds().unwrap();
    let mut times = Vec::new();
    log.entries(first..=last, &mut |record| {
        times.extend(EntryTime::of_record(&record).map(|at| (record.index, at.time)));
    })
    .unwrap();
    let mut dice = Dice(seed(0x5eed_71e5));
    for _ in 0..MOMENTS {
        let shift = [0, 1, 1_000_000, 700_000_000, 20_000_000_000, 4_000_000_000_000][dice.below(6)];
        let time = times[dice.below(times.len())].1 + SignedDuration::from_nanos([shift, -shift][dice.below(2)]);
        let second = Timestamp::from_second(time.as_second()).unwrap();
        let clock = second.to_zoned(jiff::tz::TimeZone::UTC).time();
        let ago = times[times.len() - 1].1.duration_since(time);
        let moment = [LogMoment::Time(second), LogMoment::Clock(clock), LogMoment::Ago(ago.abs())][dice.below(3)];
        let exact = Range { since: None, until: Some(LogMoment::AsOf(time)) };
        for range in [exact, Range { since: None, until: Some(moment) }, Range { since: Some(moment), until: None }] {
            let of_log = range.resolve(&*log, first, last, ()).map_err(|error| error.to_string());
            let of_ledger = ledger.span(&range, ()).map(|span| span.entries).map_err(|error| error.to_string());
            assert_eq!(of_log, of_ledger, "{path}: {range:?}");
        }
        // The answer ends with the last entry that has a time before the first entry that is too late.
        let in_time = times.iter().take_while(|(_, at)| *at <= time).last().map(|(index, _)| *index);
        let chosen = ledger.span(&exact, ()).ok().and_then(|span| span.entries).map(|(_, to)| to);
        assert_eq!(chosen, in_time, "{path}: {time}");
    }
}

#[test]
#[ignore = "slow"]
fn in_whole_compacted_and_restored_logs() {
    for name in ["post-mortem/acl.tar.xz", "servers/production/run-1.tar.xz", "servers/production/after-restore.tar.xz"]
    {
        assert_same_entries(&fixture(name));
    }
}

#[test]
#[ignore = "slow"]
fn where_entries_have_no_times_of_their_own() {
    for name in ["oracles/real-1.0.4/s2", "oracles/compacted_old_rules"] {
        assert_same_entries(&fixture(name));
    }
    // The first entries of this copy have no state either.
    let dir = tempfile::tempdir().unwrap();
    Playback::of(&["oracles/compacted_old_rules"]).play(160, &mut StandInServer::new(dir.path(), Backend::Bolt), 60);
    assert_same_entries(dir.path().to_str().unwrap());
}

#[test]
#[ignore = "runs in CI"]
fn where_the_clock_steps_back() {
    let mut dice = Dice(seed(0x5eed_c10c));
    let mut entries: Vec<_> = History::new(Plot::default()).take(300).collect();
    let mut error = 0;
    for entry in &mut entries {
        if dice.below(25) == 0 {
            error = (dice.below(7200) as i64 - 3600) * 1_000_000_000;
        }
        entry.appended_at = entry.appended_at.map(|time| time + error).filter(|_| dice.below(10) > 0);
    }
    let dir = tempfile::tempdir().unwrap();
    StandInServer::new(dir.path(), Backend::Bolt).append(&entries);
    assert_same_entries(dir.path().to_str().unwrap());
}

#[test]
#[ignore = "slow"]
fn doctor_answers_for_the_same_entry() {
    let dir = tempfile::tempdir().unwrap();
    let log = fixture("post-mortem/acl.tar.xz");
    let at = |path: &str| run(&["doctor", "--json", "--until", "18:18:45", path]).json()["at"].clone();
    assert!(at(&log)["time"].as_str().unwrap().contains("T18:18:43"));
    assert_eq!(at(&record(&log, dir.path())), at(&log));
}

#[test]
fn a_time_before_a_restore_does_not_get_the_restored_state() {
    let log = fixture("reports/backups-and-restores/restored.tar.gz");
    let backups = fixture("reports/backups-and-restores/backups/61.snap");
    let last = run(&["logs", "--jq", ".[0].AppendedAt", "-r", "--since", "76", "--until", "76", &log]).stdout;
    let answer = run_to(0, &["doctor", "--json", "--backup", &backups, "--until", &format!("@{}", last.trim()), &log]);
    assert_eq!(answer.json()["at"]["index"], 76);
}

#[test]
fn a_time_in_a_gap_is_answered_from_before_it_and_is_incomplete() {
    let log = fixture("servers/disasters/frozen-leader-thawed.tar.xz");
    let last = run(&["logs", "--jq", ".[0].AppendedAt", "-r", "--since", "1578", "--until", "1578", &log]).stdout;
    snapshot!(run_to(3, &["state", "--tables", "Jobs", "--until", &format!("@{}", last.trim()), &log]).stderr);
}
