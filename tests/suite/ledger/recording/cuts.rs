//! A stretch that ends at a snapshot or a backup is cut out of a recording, and the ledger still says nothing false.

use std::fs::File;

use jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use super::TestLedger;
use crate::follow::recordings::Playback;
use crate::follow::server;
use crate::support::commands::{check_schema, fixture, run};
use crate::support::dice::{Dice, seed};
use crate::support::full;
use crate::support::shown::joined;
use crate::support::synth::server::Backend;
use crate::support::transcript::snapshot;

/// A snapshot dates an event by its client's clock. The entry that reports the event comes a little later.
const REPORT_DELAY: SignedDuration = SignedDuration::from_secs(2);

/// How the two sides of the gap reach the ledger.
#[derive(Clone, Copy, Debug)]
enum Arrival {
    InOrder,
    LaterFirst,
    OneLog,
}

#[derive(Debug)]
struct Cut {
    last_before: u64,
    snapshot: u64,
    trailing: u64,
    arrival: Arrival,
}

impl Cut {
    fn record(&self, playback: &Playback) -> TestLedger {
        let ledger = TestLedger::new();
        let (earlier, mut server) = server(Backend::Bolt);
        playback.install(&mut server, 0, 0, self.last_before);
        let later = || playback.compacted(self.snapshot, self.trailing, self.snapshot + 1);
        let logs = match self.arrival {
            Arrival::InOrder => vec![earlier, later()],
            Arrival::LaterFirst => vec![later(), earlier],
            Arrival::OneLog => {
                playback.install(&mut server, self.snapshot, self.trailing, self.snapshot + 1);
                vec![earlier]
            }
        };
        for log in &logs {
            ledger.add(&["--allow-incomplete", log.path().to_str().unwrap()]);
        }
        ledger
    }
}

fn problems(path: &str, until: u64) -> Vec<Value> {
    run(&["doctor", "--all", "--until", &until.to_string(), "--jq", ".problems[]", path]).ndjson()
}

fn time(mark: &Value) -> Timestamp {
    mark["time"].as_str().unwrap().parse().unwrap()
}

/// Says what is false about the latest start of a problem that the snapshot was the first to show.
fn mistaken_start(problem: &Value, truth: &[Value]) -> Option<String> {
    let is_same = |real: &&Value| ["namespace", "object", "check", "open"].iter().all(|key| real[key] == problem[key]);
    let bound = &problem["since"];
    let start = &truth.iter().find(is_same)?["since"];
    let is_late = start["index"].as_u64() > bound["index"].as_u64()
        || (bound["time"].is_string() && start["time"].is_string() && time(start) > time(bound) + REPORT_DELAY);
    is_late.then(|| format!("{}: began by {bound}, but in truth at {start}", problem["text"]))
}

/// A task can run for ten minutes between two crashes, so a shorter run does not disprove a crash loop.
fn is_on_probation(problem: &Value, recovered: &Value) -> bool {
    let now = time(&problem["since"]) + SignedDuration::from_secs(problem["seconds"].as_i64().unwrap());
    problem["text"].as_str().unwrap().contains("runs again, but not yet steadily")
        && now < time(recovered) + SignedDuration::from_mins(10)
}

/// Says what is false about a problem that was open when the gap began. `truth` has the problems of the whole log.
fn mistake(problem: &Value, truth: &[Value]) -> Option<String> {
    let real = truth.iter().find(|real| real["id"] == problem["id"])?;
    let until = &problem["until"];
    let earliest = &problem["earliest_end"];
    let end = &real["until"];
    let is_true = match (until.is_null(), end.is_null()) {
        (true, true) => true,
        (true, false) if is_on_probation(problem, end) => true,
        (true, false) => truth.iter().any(|other| other["object"] == problem["object"] && other["open"] == true),
        (false, true) => problem["may_have_continued"] == true,
        (false, false) if earliest.is_null() => until == end,
        (false, false) => time(earliest) <= time(end) && time(end) <= time(until) + REPORT_DELAY,
    };
    (!is_true).then(|| {
        format!("{}: ended between {earliest} and {until}, but in truth at {end} {}", problem["text"], real["text"])
    })
}

#[test]
#[ignore = "slow"]
fn bounds_contain_the_true_end_and_no_disproved_problem_stays_open() {
    let recordings = [
        &["incidents/collections/raft.tar.xz"][..],
        &["night-1/server.tar.gz", "night-1/backup.snap"],
        &["incidents/night-2/server.tar.gz", "incidents/night-2/backup.snap"],
        &["incidents/blame/raft.tar.zst", "incidents/blame/backup.snap"],
    ];
    let mut dice = Dice(seed(58));
    let mut mistakes = Vec::new();
    let mut bounded = 0;
    for names in recordings.into_iter().take(if full() { 4 } else { 2 }) {
        let playback = Playback::of(names);
        let mut snapshots = playback.snapshot_indexes();
        snapshots.retain(|index| (200..=playback.last_index()).contains(index));
        for arrival in [Arrival::InOrder, Arrival::LaterFirst, Arrival::OneLog] {
            let snapshot = snapshots[dice.below(snapshots.len())];
            let last_before = snapshot - 30 - dice.below(snapshot as usize * 2 / 3) as u64;
            let trailing = if snapshot == playback.last_index() { 1 } else { [0, 20][dice.below(2)] };
            let cut = Cut { last_before, snapshot, trailing, arrival };
            let last = playback.last_index().min(snapshot + 1);
            let recorded = problems(&cut.record(&playback).path, last);
            let truth = problems(&fixture(names[0]), last);
            let is_before = |mark: &Value| mark["index"].as_u64().is_some_and(|index| index <= last_before);
            for problem in recorded.iter().filter(|one| one["open"] == true && one["since"]["or_earlier"] == true) {
                mistakes.extend(mistaken_start(problem, &truth).map(|text| format!("{} {cut:?}: {text}", names[0])));
            }
            for problem in
                recorded.iter().filter(|problem| is_before(&problem["since"]) && !is_before(&problem["until"]))
            {
                bounded += usize::from(problem["earliest_end"].is_object() && problem["may_have_continued"].is_null());
                mistakes.extend(mistake(problem, &truth).map(|text| format!("{} {cut:?}: {text}", names[0])));
            }
        }
    }
    assert!(mistakes.is_empty(), "{}", mistakes.join("\n"));
    assert!(bounded > 0);
}

/// `feed` crashes once a minute. It is scaled during the gap, and the snapshot catches it running.
#[test]
#[ignore = "slow"]
fn a_run_between_two_crashes_proves_no_end() {
    let cut = Cut { last_before: 658, snapshot: 1300, trailing: 0, arrival: Arrival::InOrder };
    let recorded = problems(&cut.record(&Playback::of(&["incidents/collections/raft.tar.xz"])).path, 1301);
    let feed = recorded.iter().find(|problem| problem["object"] == "feed").unwrap();
    assert_eq!(feed["may_have_continued"], true, "{feed}");
}

/// Returns a ledger from 0.4.0 in which the outage of `mail` ends in a gap. Another server's ledger shows that `mail`
/// recovered at 11:09:51.
fn ledger_with_misdated_gap() -> TestLedger {
    let ledger = TestLedger::new();
    let packed = File::open(fixture("reports/gap-end-time/gap.db.xz")).unwrap();
    std::io::copy(&mut lzma_rust2::XzReader::new(packed, true), &mut File::create(&ledger.path).unwrap()).unwrap();
    ledger
}

#[test]
fn a_report_gives_a_range_for_an_outage_that_ends_in_a_gap() {
    let report = ledger_with_misdated_gap().answer(3, &["report", "--format", "markdown", "mail"]).stdout;
    assert!(report.contains("| 1 min 34 s to 5 min 9 s |"), "{report}");
    assert!(report.contains("from 11:07:45 to 11:11:20"), "{report}");
}

#[test]
fn the_time_that_an_older_recorder_gave_the_end_of_a_gap_is_corrected() {
    let ledger = ledger_with_misdated_gap();
    let whole = ledger.portable_answer(3, "doctor --all mail");
    // Just after the gap, `mail` has not yet run for ten minutes.
    snapshot!(joined([whole, ledger.portable_answer(3, "doctor --all --until 832 mail")]));
    check_schema("doctor", &ledger.answer(3, &["doctor", "--all", "--json"]).json());
}
