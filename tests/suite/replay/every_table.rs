//! Every recording is replayed from one snapshot to the next, and every table must agree with the server's.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftscope::entry::redact::Redactor;
use raftscope::evidence::Evidence;
use raftscope::fsm::state::State;
use raftscope::fsm::table::TableName;
use raftscope::replay::{Purpose, Replay, Replayed, Subscriber};
use raftscope::rows::LogBodies;
use raftscope::types::Position;
use serde_json::Value;

use crate::support::cases::fixtures;
use crate::support::recordings::{logs, open};
use crate::support::rows::whole_state;
use crate::support::table_judge::{differences, saved_tables};

/// A state that a server saved, and the evidence that its rows point into.
struct Saved {
    state: State,
    evidence: Arc<Evidence>,
}

/// The snapshots of a log, and the backups beside it.
fn saved_states(path: &Path, replay: &Replay) -> BTreeMap<Position, Saved> {
    let mut saved = BTreeMap::new();
    for index in replay.holdings.snapshots.iter().filter(|index| **index > replay.base.index()) {
        let (fsm, at) = replay.again(Some(*index)).unwrap();
        saved.insert(at, Saved { state: fsm.into_state(), evidence: replay.evidence.clone() });
    }
    let beside = fs::read_dir(path.parent().unwrap()).unwrap().map(|entry| entry.unwrap().path());
    let backups = beside.filter(|path| path.extension().is_some_and(|extension| extension == "snap"));
    for backup in backups.filter_map(|path| open(&path, Purpose::State)) {
        let at = (backup.reached.index, backup.reached.term);
        saved.entry(at).or_insert(Saved { state: backup.state().clone(), evidence: backup.evidence.clone() });
    }
    saved
}

/// Keeps the replayed state at each position of a saved one.
struct Keeper<'a> {
    saved: &'a BTreeMap<Position, Saved>,
    replayed: Vec<(Position, State)>,
}

impl Subscriber for Keeper<'_> {
    fn entry(&mut self, entry: Replayed<'_>) {
        let at = (entry.record.index, entry.record.term);
        if self.saved.get(&at).is_some_and(|saved| saved.state.cluster_id() == entry.state.cluster_id()) {
            self.replayed.push((at, entry.state.clone()));
        }
    }
}

#[derive(Default)]
struct Verdict {
    comparisons: usize,
    filled_tables: BTreeSet<TableName>,
    differences: Vec<String>,
}

fn judge(path: &Path) -> Verdict {
    let mut verdict = Verdict::default();
    let Some(mut replay) = open(path, Purpose::History) else { return verdict };
    let saved = saved_states(path, &replay);
    let mut keeper = Keeper { saved: &saved, replayed: Vec::new() };
    replay.run(&mut [&mut keeper]).unwrap();
    let mut since = replay.base.index();
    for (at @ (index, _), state) in keeper.replayed {
        // The log does not show when its server was upgraded, only when the leader was.
        let upgrades = replay.chosen.stretches.iter().skip(1).map(|stretch| stretch.first_index);
        let is_upgraded = upgrades.into_iter().any(|first| since < first && first <= index);
        if replay.holdings.snapshots.contains(&index) {
            since = index;
        }
        if is_upgraded || replay.chosen.foreign_snapshots.contains(&index) {
            continue;
        }
        let version = replay.chosen.rules_at(index).version;
        let tables = saved_tables(version);
        let [replayed, saved] =
            [(&state, &replay.evidence), (&saved[&at].state, &saved[&at].evidence)].map(|(state, evidence)| {
                let text = whole_state(state, &LogBodies::of(evidence), &tables, Redactor::showing());
                text.parse::<Value>().unwrap()
            });
        verdict.comparisons += 1;
        verdict.filled_tables.extend(tables.iter().filter(|table| saved[table.name()][0].is_object()));
        let lines = differences(&replayed, &saved, &tables, version).into_iter();
        verdict.differences.extend(lines.map(|line| format!("{} at {index}: {line}", path.display())));
    }
    let mut warnings = Warnings(Vec::new());
    replay.warn_of_mismatches(&mut warnings);
    // The other warnings state doubts about single entries.
    warnings.0.retain(|warning| warning.contains("disagrees with the replay"));
    verdict.differences.extend(warnings.0.iter().map(|warning| format!("{}: {warning}", path.display())));
    verdict
}

struct Warnings(Vec<String>);

impl raftscope::replay::notes::Notes for Warnings {
    fn add(&mut self, _: raftscope::replay::notes::Level, text: String) {
        self.0.push(text);
    }
}

#[test]
#[ignore = "runs in CI"]
fn every_recording_reproduces_its_snapshots() {
    let root = std::env::var_os("RAFTSCOPE_RECORDINGS").map_or_else(fixtures, PathBuf::from);
    let verdicts: Vec<Verdict> = logs(&root).iter().map(|path| judge(path)).collect();
    let differences: Vec<&str> = verdicts.iter().flat_map(|verdict| &verdict.differences).map(String::as_str).collect();
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    let comparisons: usize = verdicts.iter().map(|verdict| verdict.comparisons).sum();
    assert!(comparisons > 0, "no log has a snapshot to compare");
    if root != fixtures() {
        return;
    }
    assert!(comparisons >= 50, "only {comparisons} snapshots were compared");
    let mut empty = saved_tables(raftscope::types::Version::NEWEST);
    empty.retain(|table| verdicts.iter().all(|verdict| !verdict.filled_tables.contains(table)));
    // Only clients with Vault or Consul make these.
    assert_eq!(empty, [TableName::SiTokenAccessors, TableName::VaultAccessors]);
}
