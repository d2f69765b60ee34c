//! However a real log is cut into copies, and in whatever order they are added, the ledger is the same.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

use raftscope::audit::Audit;
use raftscope::entry::message_type::MessageTypes;
use raftscope::evidence::{Evidence, EvidenceError, Log, LogSink};
use raftscope::ledger::Ledger;
use raftscope::record::{self, LedgerOptions, Recorder};
use raftscope::replay::base::Base;
use raftscope::replay::{self, ReplayPlan, ReplaySource};
use raftscope::rows::LogBodies;
use raftscope::types::{Index, IndexSpan};

use super::{ACTS, CHILDREN, FAULTS, GAPS, TIMELINE, TestLedger};
use crate::support::commands::fixture;
use crate::support::dice::{Dice, seed};

/// Logs from entry 1 on, with their last entries.
const LOGS: [(&str, u64); 3] =
    [("oracles/real-2.0.5/s1", 303), ("history/acts/1.11.3.tar.xz", 169), ("history/acts/1.7.7.tar.xz", 162)];

/// Who did something to what. The words for it depend on whether a copy had a state there.
const DEEDS: &str =
    "SELECT idx, done_by, accessor, namespace, job, object FROM event WHERE scope = 'cluster' ORDER BY 1, 6";

/// What a server would hold with entries `first` to `last` and a snapshot at `base`.
#[derive(Clone, Copy, Debug)]
pub struct Cut {
    pub first: u64,
    pub base: u64,
    pub last: u64,
}

struct CutLog(Box<dyn Log>, Cut);

impl Log for CutLog {
    fn bounds(&self) -> IndexSpan {
        Some((Index(self.1.first), Index(self.1.last)))
    }

    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        let range = Index(self.1.first).max(*range.start())..=Index(self.1.last).min(*range.end());
        if range.is_empty() { Ok(()) } else { self.0.scan(range, sink) }
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        self.0.data(index)
    }
}

/// A replay of the whole log stands in for each snapshot.
pub fn ledger_of(log: &str, cuts: &[Cut]) -> TestLedger {
    println!("{log}: {cuts:?}");
    let (ledger, path, types) = (TestLedger::new(), fixture(log), MessageTypes::new());
    for cut in cuts {
        let mut replay =
            ReplaySource::open(path.as_ref(), ()).unwrap().replay(&ReplayPlan::default(), ()).unwrap().unwrap();
        replay.run_to(Index(cut.base), &mut []).unwrap();
        let Evidence { log, window, .. } = replay::open(path.as_ref()).unwrap();
        let part = Evidence { log: Box::new(CutLog(log, *cut)), snapshots: Vec::new(), window };
        replay.holdings.bounds = part.log.bounds();
        replay.base = if cut.base == 0 { Base::Empty } else { Base::Snapshot(Index(cut.base)) };
        let whole = std::mem::replace(&mut replay.evidence, Arc::new(part));
        let bodies = LogBodies::of(&whole);
        let mut audit = Audit::of_log(&replay, &bodies, types.clone(), None);
        let file = Ledger::open(ledger.path.as_ref()).unwrap();
        let mut recorder = Recorder::new(file, &replay, &bodies, &types, LedgerOptions::default()).unwrap();
        replay.run_to(Index(cut.last), &mut record::subscribers(&mut audit, Some(&mut recorder))).unwrap();
        recorder.finish(replay.state(), &mut audit.finish(replay.state()), ()).unwrap();
    }
    ledger
}

fn between(dice: &mut Dice, low: u64, high: u64) -> u64 {
    low + dice.below((high - low + 1) as usize) as u64
}

/// Cuts a log in a few places. `next` makes the copy from the end of the one before it and its own.
fn cut_up(dice: &mut Dice, last: u64, next: impl Fn(&mut Dice, u64, u64) -> Cut) -> Vec<Cut> {
    // The first copy reaches the cluster's ID.
    let ends = Vec::from_iter((0..4).map(|_| between(dice, 20, last)).chain([last]).collect::<BTreeSet<_>>());
    let later = ends.windows(2).map(|ends| next(dice, ends[0], ends[1]));
    [Cut { first: 1, base: 0, last: ends[0] }].into_iter().chain(later).collect()
}

fn shuffled(dice: &mut Dice, cuts: &[Cut]) -> Vec<Cut> {
    let mut cuts = cuts.to_vec();
    (1..cuts.len()).for_each(|at| cuts.swap(at, dice.below(at + 1)));
    cuts
}

fn for_each_log(usual_seed: u64, check: impl Fn(&mut Dice, &str, u64, &TestLedger)) {
    let mut dice = Dice(seed(usual_seed));
    for (log, last) in LOGS {
        let whole = ledger_of(log, &[Cut { first: 1, base: 0, last }]);
        assert!(whole.ask(DEEDS).lines().count() > 30);
        (0..if crate::support::full() { 20 } else { 2 }).for_each(|_| check(&mut dice, log, last, &whole));
    }
}

#[test]
#[ignore = "slow"]
fn overlapping_copies_give_the_same_acts_in_any_order() {
    for_each_log(0x1ed6_e001, |dice, log, last, whole| {
        let cuts = cut_up(dice, last, |dice, before, last| {
            let first = between(dice, before.saturating_sub(40).max(2), before);
            Cut { first, base: between(dice, first - 1, last), last }
        });
        let mixed = ledger_of(log, &shuffled(dice, &cuts));
        mixed.assert_like(&ledger_of(log, &cuts), &[ACTS, TIMELINE, CHILDREN, FAULTS, "SELECT * FROM entry"]);
        mixed.assert_like(whole, &[DEEDS, GAPS]);
    });
}

#[test]
#[ignore = "slow"]
fn copies_whose_states_overlap_give_the_ledger_of_the_whole_log() {
    for_each_log(0x1ed6_e002, |dice, log, last, whole| {
        let cuts = cut_up(dice, last, |dice, before, last| {
            // One copy must have both a fault and its cause, which are six entries apart here.
            let base = between(dice, before.saturating_sub(40).max(2), before - 6);
            Cut { first: between(dice, 2, base + 1), base, last }
        });
        let findings = "SELECT kind, job, counter, idx, until_idx, cause_idx FROM finding ORDER BY 1, 2, 3, 4";
        let queries = [
            DEEDS,
            GAPS,
            TIMELINE,
            CHILDREN,
            FAULTS,
            findings,
            "SELECT * FROM entry",
            "SELECT idx, role FROM snapshot",
        ];
        ledger_of(log, &shuffled(dice, &cuts)).assert_like(whole, &queries);
    });
}

#[test]
#[ignore = "runs in CI"]
fn the_copy_that_saw_a_cause_supplies_it_in_either_order() {
    let [early, late] = [Cut { first: 1, base: 0, last: 162 }, Cut { first: 119, base: 158, last: 187 }];
    let causes = "SELECT cause_idx FROM fault UNION SELECT cause_idx FROM finding WHERE kind IN ('drift', 'negative')";
    for cuts in [[early, late], [late, early]] {
        assert_eq!(ledger_of("oracles/real-2.0.5/s1", &cuts).ask(causes), "156\n");
    }
}

#[test]
#[ignore = "slow"]
fn without_overlap_the_gaps_are_exactly_the_missing_entries() {
    for_each_log(0x1ed6_e003, |dice, log, last, _| {
        let cuts = cut_up(dice, last, |dice, before, last| {
            let first = between(dice, before + 1, last.min(before + 12));
            Cut { first, base: between(dice, first - 1, last), last }
        });
        let missing = cuts.windows(2).map(|pair| (pair[0].last + 1, pair[1].first - 1));
        let missing = missing.filter(|(first, last)| first <= last).map(|(first, last)| format!("{first}|{last}\n"));
        assert_eq!(ledger_of(log, &shuffled(dice, &cuts)).ask(GAPS), missing.collect::<String>());
    });
}
