//! The order of copies does not matter even if some of their entries cannot be replayed. `copies.rs` has the law for
//! copies whose replays cover a history.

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
    let ledger = TestLedger::new();
    let path = fixture(log);
    let types = MessageTypes::new();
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

/// Cuts a log into a few copies whose entries overlap.
fn cut_up(dice: &mut Dice, last: u64) -> Vec<Cut> {
    // The first copy reaches the cluster's ID.
    let ends: Vec<_> =
        (0..4).map(|_| between(dice, 20, last)).chain([last]).collect::<BTreeSet<_>>().into_iter().collect();
    let later = ends.windows(2).map(|ends| {
        let first = between(dice, ends[0].saturating_sub(40).max(2), ends[0]);
        Cut { first, base: between(dice, first - 1, ends[1]), last: ends[1] }
    });
    [Cut { first: 1, base: 0, last: ends[0] }].into_iter().chain(later).collect()
}

fn shuffled(dice: &mut Dice, cuts: &[Cut]) -> Vec<Cut> {
    let mut cuts = cuts.to_vec();
    for at in 1..cuts.len() {
        cuts.swap(at, dice.below(at + 1));
    }
    cuts
}

#[test]
#[ignore = "slow"]
fn overlapping_copies_give_the_same_acts_in_any_order() {
    let dice = &mut Dice(seed(0x1ed6_e001));
    for (log, last) in LOGS {
        let whole = ledger_of(log, &[Cut { first: 1, base: 0, last }]);
        assert!(whole.query(DEEDS).lines().count() > 30);
        for _ in 0..if crate::support::full() { 20 } else { 2 } {
            let cuts = cut_up(dice, last);
            let mixed = ledger_of(log, &shuffled(dice, &cuts));
            mixed.assert_like(&ledger_of(log, &cuts), &[ACTS, TIMELINE, CHILDREN, FAULTS, "SELECT * FROM entry"]);
            mixed.assert_like(&whole, &[DEEDS, GAPS]);
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn the_copy_that_saw_a_cause_supplies_it_in_either_order() {
    let [early, late] = [Cut { first: 1, base: 0, last: 162 }, Cut { first: 119, base: 158, last: 187 }];
    let causes = "SELECT cause_idx FROM fault UNION SELECT cause_idx FROM finding WHERE kind IN ('drift', 'negative')";
    for cuts in [[early, late], [late, early]] {
        assert_eq!(ledger_of("oracles/real-2.0.5/s1", &cuts).query(causes), "156\n");
    }
}
