//! The law of the cut: drop the first entries of a whole log, and keep one later state. Every count, cause, negative
//! entry and exact start or end that raftscope then gives is also in the answer from the whole log.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use raftscope::audit::fault::FaultEnd;
use raftscope::audit::finding::{FindingKind, Rule};
use raftscope::audit::{Audit, AuditResults};
use raftscope::entry::message_type::MessageTypes;
use raftscope::fsm::Fsm;
use raftscope::fsm::state::State;
use raftscope::replay::reconstruct::{Reconstruction, UnreplayedEntries};
use raftscope::replay::{Replay, ReplayPlan, ReplaySource, Replayed, Subscriber};
use raftscope::types::{Index, JobKey, Term};

use super::support::tally::{Tally, WHOLE_LAW};
use crate::support::cases::{self, fixture};
use crate::support::dice::{Dice, seed};
use crate::support::fact_tally::FactKind::{Cause, Counts, End, Negative, Start};
use crate::support::fact_tally::{FactFloor, FactTally};
use crate::support::{recordings, sampling};

/// The state after every entry is kept, so a longer log is followed only this far.
const LAST_ENTRY: u64 = 400;

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Statement {
    Counts(Index, JobKey, [i64; 3]),
    Cause(Index, JobKey, Rule),
    Negative(Index, JobKey, &'static str),
    Subtracted(Index, JobKey, String),
    Wrong(Index, JobKey),
    Start(Index, JobKey, &'static str),
    End(Index, JobKey, &'static str),
}

struct States(Vec<State>);

impl Subscriber for States {
    fn entry(&mut self, entry: Replayed<'_>) {
        self.0.push(entry.state.clone());
    }
}

struct WholeLog {
    label: String,
    replay: Replay,
    states: Vec<State>,
    truth: BTreeSet<Statement>,
}

fn statements(AuditResults { audited, children, .. }: &AuditResults) -> BTreeSet<Statement> {
    let mut said = BTreeSet::new();
    for finding in audited.all_findings().into_iter().filter(|finding| finding.counter.is_some()) {
        let Some(parent) = finding.parent_key() else { continue };
        let index = finding.at.index;
        said.insert(Statement::Wrong(index, parent.clone()));
        let first = finding.cause.iter().map(|cause| (cause.clone(), vec![cause.at.index]));
        for (cause, entries) in first.chain(finding.worsened.clone()).filter(|(cause, _)| cause.rule != Rule::Base) {
            said.extend(entries.into_iter().map(|entry| Statement::Cause(entry, parent.clone(), cause.rule)));
        }
        if finding.kind == FindingKind::Negative && !finding.at.is_state() {
            said.insert(Statement::Negative(index, parent.clone(), finding.counter.unwrap()));
        }
        if finding.kind == FindingKind::Drift {
            if !finding.at.is_state() {
                said.insert(Statement::Start(index, parent.clone(), finding.counter.unwrap()));
            }
            if let Some(FaultEnd::Entry(end)) = &finding.ended
                && !end.at.is_state()
            {
                said.insert(Statement::End(end.at.index, parent.clone(), finding.counter.unwrap()));
            }
        }
        if let children @ [_, ..] = children.of(finding) {
            said.insert(Statement::Subtracted(index, parent, format!("{:?} {children:?}", finding.value)));
        }
    }
    said
}

impl WholeLog {
    /// Returns `None` unless the evidence is a whole log with a parent.
    fn open(path: &Path, rules: &str) -> Option<Self> {
        let plan = ReplayPlan { rules: rules.parse().unwrap(), ..ReplayPlan::default() };
        let mut replay = ReplaySource::open(path, ()).ok()?.replay(&plan, ()).ok()??;
        let mut states = States(vec![replay.state().clone()]);
        let mut audit = Audit::new(MessageTypes::new());
        let last = replay.last().0.min(LAST_ENTRY);
        replay.run_to(Index(last), &mut [&mut states, &mut audit]).ok()?;
        let results = audit.into_results(replay.state());
        let audited = &results.audited;
        let States(states) = states;
        let is_one_history = audited.rebased.is_empty() && replay.chosen.stretches.len() < 2;
        if states.len() as u64 != last + 1 || !is_one_history || audited.parents.is_empty() {
            return None;
        }
        let mut truth = statements(&results);
        for finding in audited.all_findings().into_iter().filter(|finding| finding.kind == FindingKind::Drift) {
            let wrong = finding.at.index.0..finding.end().map_or(last + 1, |end| end.0);
            truth.extend(wrong.map(|index| Statement::Wrong(Index(index), finding.parent_key().unwrap())));
        }
        for (pair, index) in states.windows(2).zip(1..) {
            for job in pair[1].jobs().filter(|job| job.is_parent()) {
                let counts = |state: &State| Some(state.summary(&job.key)?.children?.as_array());
                if let Some(after) = counts(&pair[1]).filter(|after| counts(&pair[0]) != Some(*after)) {
                    truth.insert(Statement::Counts(Index(index), job.key.clone(), after));
                }
            }
        }
        Some(WholeLog { label: format!("{} under {rules}", path.display()), replay, states, truth })
    }

    fn confirms(&self, statement: &Statement) -> bool {
        let Statement::Counts(index, job, counts) = statement else { return self.truth.contains(statement) };
        let after = |index: Index| Some(self.states[index.0 as usize].summary(job)?.children?.as_array());
        after(*index) == Some(*counts) && after(index.prev()) != Some(*counts)
    }

    fn last(&self) -> usize {
        self.states.len() - 1
    }

    /// Returns what raftscope says of the entries from `first` on, given the state after the entry `snapshot`.
    fn cut(&self, first: usize, snapshot: usize) -> BTreeSet<Statement> {
        let state = &self.states[snapshot];
        let range = Index(first as u64)..=Index(snapshot as u64);
        let entries = UnreplayedEntries { log: &*self.replay.evidence.log, range, snapshot: Some(state), anchor: None };
        let stretches = entries.reconstruct(&Fsm::new(self.replay.chosen.rules.clone()));
        let reconstruction = Arc::new(Reconstruction::from(stretches));
        let mut audit = Audit::new(MessageTypes::new()).with_reconstruction(reconstruction.clone());
        audit.base(state, Index(snapshot as u64), Term(1));
        let mut said = statements(&audit.into_results(state));
        for entry in reconstruction.entries() {
            for (parent, step) in entry.parents.iter().filter(|(_, step)| step.changes_counts()) {
                if let Some(counts) = step.after.known_counts() {
                    said.insert(Statement::Counts(entry.at.index, parent.clone(), counts.as_array()));
                }
            }
        }
        said
    }
}

#[derive(Default)]
struct Trial {
    tally: Tally,
    /// What the whole logs say of the entries that the cuts have kept.
    possible: FactTally,
    recovered: FactTally,
}

impl Trial {
    fn try_cut(&mut self, log: &WholeLog, first: usize, snapshot: usize) {
        let said = log.cut(first, snapshot);
        let wrong = said.iter().find(|statement| !log.confirms(statement));
        let describe = || format!("{}, entries {first} to {snapshot}: {:?}", log.label, wrong.unwrap());
        self.tally.check(WHOLE_LAW, wrong.is_none(), describe);
        for statement in &log.truth {
            let (index, kind) = match statement {
                Statement::Cause(index, ..) => (index, Cause),
                Statement::Counts(index, ..) => (index, Counts),
                Statement::Subtracted(index, ..) => (index, Negative),
                Statement::Start(index, ..) => (index, Start),
                Statement::End(index, ..) => (index, End),
                Statement::Negative(..) | Statement::Wrong(..) => continue,
            };
            if (first..=snapshot).contains(&(index.0 as usize)) {
                self.possible.add(kind);
                if said.contains(statement) {
                    self.recovered.add(kind);
                }
            }
        }
    }

    fn try_random_cuts(&mut self, path: &Path, versions: &[&str], cuts: usize, dice: &mut Dice) {
        for log in versions.iter().filter_map(|rules| WholeLog::open(path, rules)) {
            for _ in 0..cuts {
                let first = 2 + dice.below(log.last() - 1);
                self.try_cut(&log, first, first + dice.below(log.last() + 1 - first));
            }
        }
    }

    #[track_caller]
    fn assert_lawful(self, floor: FactFloor<'_>) {
        let Trial { tally, possible, recovered } = self;
        println!("the whole logs give {possible:?}");
        tally.finish();
        recovered.assert_enough_for_seed(floor);
        // These shares hold with any seed.
        assert!(4 * recovered.count(Cause) >= possible.count(Cause), "{recovered:?}");
        assert!(4 * recovered.count(Counts) > possible.count(Counts), "{recovered:?}");
    }
}

#[test]
fn holds_for_older_children_and_absent_parents() {
    let mut trial = Trial::default();
    for (path, cuts) in [
        ("reports/run-restarted-by-hand/raft.tar.xz", &[57, 58, 59, 60, 61][..]),
        ("oracles/switch_idempotency_token", &[11, 12, 13]),
        ("oracles/healed_by_reconcile", &[8, 14]),
        ("oracles/child_loses_parent", &[19, 21]),
        ("compacted/eight-parents/whole.tar.xz", &[45, 98, 99]),
    ] {
        let log = WholeLog::open(&fixture(path), "auto").unwrap();
        for first in cuts {
            trial.try_cut(&log, *first, log.last());
        }
    }
    trial.assert_lawful(&[(Cause, 15), (Counts, 127), (Negative, 13), (Start, 17), (End, 2)]);
}

#[test]
#[ignore = "runs in CI"]
fn holds_for_the_recordings() {
    let folders = sampling::size(&["compacted", "oracles"][..], &["compacted", "oracles", "reports"]);
    let versions = sampling::size(&["auto"][..], &["auto", "1.0.3", "1.0.4", "2.0.5"]);
    let mut trial = Trial::default();
    for folder in folders.iter().map(|folder| fixture(folder)) {
        for path in recordings::logs(&folder) {
            // Each recording has its own dice, so that a new one does not change what the others recover.
            let name = path.strip_prefix(&folder).unwrap().to_str().unwrap();
            let mut dice = Dice(seed(crc32c::crc32c(name.as_bytes()).into()));
            trial.try_random_cuts(&path, versions, sampling::size(4, 15), &mut dice);
        }
    }
    trial.assert_lawful(sampling::size(
        &[(Cause, 184), (Counts, 1024), (Negative, 43), (Start, 31), (End, 8)],
        &[(Cause, 4280), (Counts, 29568), (Negative, 648), (Start, 1098), (End, 117)],
    ));
}

#[test]
#[ignore = "runs in CI"]
fn holds_for_the_random_histories() {
    let unpacked = cases::random();
    let mut dice = Dice(seed(113));
    let mut trial = Trial::default();
    for case in sampling::every_nth(4, cases::below(unpacked.path())) {
        trial.try_random_cuts(&case.dir, &["1.0.3", "1.0.4", "1.11.3", "2.0.5"], sampling::size(2, 10), &mut dice);
    }
    trial.assert_lawful(sampling::size(
        &[(Cause, 226), (Counts, 1127), (Negative, 46), (Start, 74), (End, 2)],
        &[(Cause, 4207), (Counts, 19487), (Negative, 707), (Start, 1397), (End, 135)],
    ));
}
