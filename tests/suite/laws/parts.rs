//! The law of the parts: a true fact that one unbroken run of a log proves alone is also given for the log with all its
//! runs and holes, and nothing false is added.

use std::collections::BTreeSet;
use std::ops::{Range, RangeInclusive};
use std::path::Path;

use raftscope::audit::fault::{Fault, FaultEnd};
use raftscope::audit::finding::Rule;
use raftscope::audit::{Audit, AuditResults};
use raftscope::entry::message_type::MessageTypes;
use raftscope::replay::base::Base;
use raftscope::replay::{ReplayPlan, ReplaySource, Replayed, Subscriber};
use raftscope::rows::LogBodies;
use raftscope::types::{Index, JobKey};

use crate::support::dice::{Dice, seed};
use crate::support::fact_tally::FactKind::{Cause, Counts, End, Negative, Start};
use crate::support::fact_tally::{FactKind, FactTally};
use crate::support::parts::RecordedLog;
use crate::support::sampling;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fact {
    Cause(Index, JobKey, Rule),
    Counts(Index, JobKey, [i64; 3]),
    /// The text has the count and the children.
    Negative(Index, JobKey, String),
    Start(Index, JobKey),
    End(Index, JobKey),
}

impl Fact {
    fn kind(&self) -> FactKind {
        match self {
            Fact::Cause(..) => Cause,
            Fact::Counts(..) => Counts,
            Fact::Negative(..) => Negative,
            Fact::Start(..) => Start,
            Fact::End(..) => End,
        }
    }
}

#[derive(Default)]
struct Facts(BTreeSet<Fact>);

impl Subscriber for Facts {
    fn entry(&mut self, entry: Replayed<'_>) {
        for row in entry.net.summaries.iter().filter(|row| entry.state.job(row.key).is_some_and(|job| job.is_parent()))
        {
            let counts = row.after.and_then(|summary| summary.children);
            if let Some(counts) = counts.filter(|counts| row.before.and_then(|row| row.children) != Some(*counts)) {
                self.0.insert(Fact::Counts(entry.record.index, row.key.clone(), counts.as_array()));
            }
        }
    }
}

impl Facts {
    fn of(path: &Path) -> BTreeSet<Fact> {
        // The recordings are of this version, and a short run would leave it to a guess.
        let plan = ReplayPlan { rules: "1.11.3".parse().unwrap(), from_nothing: true, ..ReplayPlan::default() };
        let mut replay = ReplaySource::open(path, ()).unwrap().replay(&plan, ()).unwrap().unwrap();
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let mut audit = Audit::of_log(&replay, &bodies, MessageTypes::new(), None);
        let mut facts = Facts::default();
        replay.run(&mut [&mut audit, &mut facts]).unwrap();
        if matches!(replay.base, Base::Nothing(_)) {
            facts.0.clear();
        }
        for entry in replay.reconstruction().entries() {
            for (parent, step) in entry.parents.iter().filter(|(_, step)| step.changes_counts()) {
                let counts = step.after.known_counts();
                facts.0.extend(counts.map(|counts| Fact::Counts(entry.at.index, parent.clone(), counts.as_array())));
            }
        }
        let results = audit.into_results(replay.state());
        for fault in results.audited.faults.iter().filter(|fault| fault.groups.is_empty()) {
            facts.add_fault(fault, &results);
        }
        facts.0
    }

    fn add_fault(&mut self, fault: &Fault, results: &AuditResults) {
        let job = fault.key();
        if &*fault.since.at.entry != "snapshot" {
            self.0.insert(Fact::Start(fault.since.at.index, job.clone()));
        }
        if let Some(FaultEnd::Entry(end)) = &fault.until
            && &*end.at.entry != "snapshot"
        {
            self.0.insert(Fact::End(end.at.index, job.clone()));
        }
        for cause in fault.causes.iter().filter(|cause| cause.first.rule != Rule::Base) {
            self.0.extend(cause.entries.iter().map(|entry| Fact::Cause(*entry, job.clone(), cause.first.rule)));
        }
        for finding in &fault.findings {
            if let children @ [_, ..] = results.children.of(finding) {
                self.0.insert(Fact::Negative(
                    finding.at.index,
                    job.clone(),
                    format!("{:?} {children:?}", finding.value),
                ));
            }
        }
    }
}

/// Cuts three runs of entries, with three entries missing between them. The last run ends with the entry `last`.
fn three_runs(dice: &mut Dice, last: u64) -> [Range<u64>; 3] {
    let third = last as usize / 3;
    let first = [1, 30][dice.below(2)];
    let second = (40 + dice.below(third)) as u64;
    let third = second + (10 + dice.below(third)) as u64;
    [first..second - 3, second..third - 3, third..last + 1]
}

/// Adds up the true facts that the parts proved alone, and those that they proved together. Each round ends
/// at one of the snapshots in `ends`.
fn try_law(name: &str, ends: RangeInclusive<u64>, rounds: usize) -> FactTally {
    let log = RecordedLog::open(name);
    let snapshots: Vec<_> = log.snapshots.range(ends.clone()).map(|(index, _)| *index).collect();
    let truth = Facts::of(log.part(|index| index <= *ends.end(), &[]).path());
    let mut dice = Dice(seed(131));
    let mut recovered = FactTally::default();
    for round in 0..rounds {
        let last = snapshots[dice.below(snapshots.len())];
        let runs = three_runs(&mut dice, last);
        let snapshot = if round % 2 == 0 { &[last][..] } else { &[] };
        let together = Facts::of(log.part(|index| runs.iter().any(|run| run.contains(&index)), snapshot).path());
        let context = format!("{name}, {runs:?}, snapshots {snapshot:?}");
        assert_eq!(&together - &truth, BTreeSet::new(), "false in {context}");
        for run in &runs {
            let own_snapshot = if run.contains(&last) { snapshot } else { &[] };
            let alone = &Facts::of(log.part(|index| run.contains(&index), own_snapshot).path()) & &truth;
            assert_eq!(&alone - &together, BTreeSet::new(), "lost in {context}");
            for fact in &alone {
                recovered.add(fact.kind());
            }
        }
        for fact in &together {
            recovered.add(fact.kind());
        }
    }
    recovered
}

#[test]
fn holds_for_a_few_holes() {
    try_law("compacted/parts/random.tar.xz", 380..=380, 2).assert_enough_for_seed(&[
        (Cause, 12),
        (Counts, 192),
        (Negative, 6),
        (Start, 12),
        (End, 2),
    ]);
}

#[test]
#[ignore = "runs in CI"]
fn holds_for_holes_anywhere() {
    let rounds = sampling::size(4, 60);
    try_law("compacted/parts/busy.tar.xz", 150..=u64::MAX, rounds).assert_enough_for_seed(sampling::size(
        &[(Cause, 38), (Counts, 4076), (Negative, 132), (Start, 34), (End, 4)],
        &[(Cause, 478), (Counts, 34404), (Negative, 1504), (Start, 438), (End, 46)],
    ));
    try_law("compacted/parts/random.tar.xz", 150..=u64::MAX, rounds).assert_enough_for_seed(sampling::size(
        &[(Cause, 68), (Counts, 1650), (Negative, 22), (Start, 62), (End, 28)],
        &[(Cause, 1116), (Counts, 15378), (Negative, 100), (Start, 868), (End, 466)],
    ));
}
