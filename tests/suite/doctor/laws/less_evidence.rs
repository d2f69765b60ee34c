//! Less evidence says less, and nothing else. A snapshot alone, and the log from that snapshot onwards, are each
//! compared with the whole log at the same entry.

use std::fs;
use std::path::PathBuf;

use jiff::{SignedDuration, Timestamp};
use raftscope::replay::Purpose;

use super::support::copy::LogCopy;
use super::support::diagnosis::{command, try_diagnose};
use super::support::proofs::Proof;
use super::support::recording::{Recording, recordings};
use crate::follow::recordings::Playback;
use crate::laws::support::selection::Effort;
use crate::laws::support::tally::{Rule, Tally, try_law};
use crate::support::doctor_json::{Answer, Moment, Problem};
use crate::support::recordings::open;
use crate::support::synth::history::Entry;
use crate::support::synth::requests::kind::ALLOC_CLIENT_UPDATE;

const EXACT_START: Rule = Rule { text: "an exact start is that of the whole log", minimum: 20 };
const BOUND: Rule = Rule { text: "a bound contains the start in the whole log", minimum: 20 };
const PROOF: Rule = Rule { text: "a proven cause is proven by the whole log", minimum: 10 };

/// A snapshot dates an event by its client's clock. The entry that reports the event comes a little later.
const REPORT_DELAY: SignedDuration = SignedDuration::from_secs(5);

/// The backups beside a recording, which may be of other clusters.
fn backups(recording: &Recording) -> Vec<PathBuf> {
    let folder = recording.path.parent().unwrap();
    let files = [folder.to_owned(), folder.join("backups")].into_iter().flat_map(fs::read_dir).flatten();
    let mut paths: Vec<_> = files.map(|file| file.unwrap().path()).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "snap"));
    paths.sort();
    paths
}

/// Reads a log with its backups, and keeps the snapshots that a replay can reach from an earlier state.
pub(super) fn with_later_snapshots(recording: &Recording) -> Playback {
    let mut replay = open(&recording.path, Purpose::History).unwrap();
    let base = replay.base.index().0;
    let mut log = Playback::default();
    log.add(&replay.evidence);
    let backups = backups(recording);
    if !backups.is_empty() {
        replay.run(&mut []).unwrap();
    }
    for backup in backups.iter().filter_map(|path| open(path, Purpose::State)) {
        if backup.state().cluster_id() == replay.state().cluster_id() {
            log.add(&backup.evidence);
        }
    }
    log.snapshots.retain(|index, snapshot| {
        *index > base && log.entries.get(index).is_some_and(|entry| entry.term == snapshot.term)
    });
    log
}

pub(super) fn is_no_later(moment: Moment, bound: Moment) -> bool {
    match (moment.time, bound.time) {
        (Some(time), Some(latest)) => time <= latest + REPORT_DELAY,
        _ => moment.index <= bound.index,
    }
}

/// A client cannot report while there is no leader. If an election came just before the entry at `reported`, the event
/// can thus be as old as the last entry of the previous term.
fn earliest_event(reported: Moment, log: &Playback) -> Moment {
    if log.entries.get(&reported.index).and_then(|entry| entry.data.first()) != Some(&ALLOC_CLIENT_UPDATE) {
        return reported;
    }
    let earlier = || log.entries.range(..=reported.index).rev().map(|(_, entry)| entry);
    let election = earlier().zip(earlier().skip(1)).find(|(later, previous)| later.term != previous.term);
    let time = |entry: &Entry| Timestamp::from_nanosecond(entry.appended_at?.into()).ok();
    let is_recent = |elected: &Entry| {
        reported.time.zip(time(elected)).is_some_and(|(report, elected)| report <= elected + REPORT_DELAY)
    };
    let lost_leader = election.filter(|(elected, _)| is_recent(elected)).and_then(|(_, previous)| time(previous));
    Moment { time: lost_leader.or(reported.time), ..reported }
}

/// The whole log can itself begin with a snapshot, so the true start can be a bound too.
fn agrees(start: Moment, truth: Moment, log: &Playback) -> bool {
    (start.or_earlier || is_no_later(start, truth))
        && (truth.or_earlier || is_no_later(earliest_event(truth, log), start))
}

/// Two problems of one object are the same if they share a symptom, and overlap after the snapshot at `base`.
fn is_same(problem: &Problem, other: &Problem, base: u64) -> bool {
    let start = problem.lead.since.index.max(other.lead.since.index).max(base);
    start <= problem.lead.end().min(other.lead.end())
        && problem.symptoms().any(|own| other.symptoms().any(|stage| stage.check == own.check))
}

/// A stage shows only one cause, even if it had several in turn. So the proof for a stage that has ended is also
/// compared with what the whole log said at the start and at the end of that stage.
fn was_upheld_then(recording: &Recording, less: &Answer, proof: &Proof) -> bool {
    less.problems_of(&proof.subject)
        .flat_map(|problem| &problem.stages)
        .filter(|stage| stage.until.is_some() && stage.cause.as_ref().is_some_and(|cause| cause.index == proof.act))
        .flat_map(|stage| [stage.since.index, stage.end() - 1])
        .filter_map(|index| try_diagnose(&recording.path, Some(index)))
        .any(|then| then.upholds(proof))
}

fn compare(recording: &Recording, log: &Playback, whole: &Answer, copy: &LogCopy, base: u64, tally: &mut Tally) {
    let less = copy.diagnose(None);
    let commands = || format!("{}\n{}", command(&recording.path, Some(whole.at.index)), copy.command());
    assert_eq!(less.at.index, whole.at.index, "{}", commands());
    for problem in &less.problems {
        let same = whole.problems_of(&problem.subject).filter(|other| is_same(problem, other, base));
        let truths: Vec<_> = same.map(|other| other.lead.since).collect();
        let Some(truth) = truths.first() else { continue };
        let start = problem.lead.since;
        let rule = if start.or_earlier { BOUND } else { EXACT_START };
        tally.check(rule, truths.iter().any(|truth| agrees(start, *truth, log)), || {
            let Problem { subject, lead, .. } = problem;
            format!("{}: {subject}: {} began at {truth}, not at {start}\n{}", recording.name, lead.check, commands())
        });
    }
    for proof in less.proofs() {
        tally.check(PROOF, whole.upholds(&proof) || was_upheld_then(recording, &less, &proof), || {
            let blame = whole.blame(&proof.subject);
            format!(
                "{}: {}: entry {} is proven, but the whole log has {blame:?}\n{}",
                recording.name,
                proof.subject,
                proof.act,
                commands()
            )
        });
    }
}

fn check(recording: &Recording, tally: &mut Tally) {
    let log = with_later_snapshots(recording);
    for (&base, snapshot) in &log.snapshots {
        let mut less = Playback::default();
        less.snapshots.insert(base, snapshot.clone());
        let whole = try_diagnose(&recording.path, Some(base)).expect(&recording.name);
        let alone = LogCopy::write(recording, &format!("only-{base}"), less.clone());
        compare(recording, &log, &whole, &alone, base, tally);

        less.entries.extend(log.entries.range(base + 1..).map(|(index, entry)| (*index, entry.clone())));
        let has_no_gap = base + less.entries.len() as u64 == recording.answer.at.index;
        if has_no_gap && !less.entries.is_empty() {
            let onwards = LogCopy::write(recording, &format!("from-{base}"), less);
            compare(recording, &log, &recording.answer, &onwards, base, tally);
        }
    }
}

#[test]
#[ignore = "slow"]
fn less_evidence_says_less() {
    try_law(
        &[EXACT_START, BOUND, PROOF],
        &recordings(Effort::of_run(), |one| !with_later_snapshots(one).snapshots.is_empty()),
        check,
    );
}
