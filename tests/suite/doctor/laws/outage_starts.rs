//! While an outage goes on and its allocations are still in the state, a later snapshot does not date it later.
//!
//! The snapshots are states that are printed from the log, at moments that the whole log places within one outage.
//! The law cannot hold once a client has dropped the first failure of an allocation that had worked: the same snapshot
//! could then come from a younger outage, after some old restarts.

use std::collections::BTreeSet;
use std::fs;

use serde_json::Value;

use super::less_evidence::is_no_later;
use super::support::diagnosis::try_diagnose;
use super::support::recording::{Recording, recordings};
use crate::laws::support::answer::stdout_of;
use crate::laws::support::selection::Effort;
use crate::laws::support::tally::{Rule, Tally, try_law};
use crate::support::doctor_json::{Answer, Moment, Problem};

const NOT_LATER: Rule = Rule { text: "a later snapshot does not date an outage later", minimum: 30 };

/// A recording is cut into this many parts, with a snapshot after each.
const PARTS: u64 = 4;

const STEADY_NANOS: i64 = 15_000_000_000;

struct Snapshot {
    index: u64,
    allocs: Vec<Value>,
    answer: Answer,
}

impl Snapshot {
    fn take(recording: &Recording, index: u64) -> Option<Self> {
        let state = stdout_of(
            &["state", "--json", "--unsafe-show-secrets", "--last-index", &index.to_string()],
            &recording.path,
        );
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("state.json");
        fs::write(&path, &state).unwrap();
        let allocs = serde_json::from_str::<Value>(&state).ok()?["Allocs"].as_array()?.clone();
        Some(Snapshot { index, allocs, answer: try_diagnose(&path, None)? })
    }

    fn start_of(&self, outage: &Problem) -> Option<Moment> {
        let start = self.answer.problems_of(&outage.subject).find(|problem| problem.outage)?.lead.since;
        (outage.lead.since.index..outage.lead.end()).contains(&self.index).then_some(start)
    }

    /// Returns true if an allocation had time to work before `start`, and has a task without any event up to then.
    fn has_dropped_events(&self, outage: &Problem, start: Moment) -> bool {
        let Some(start) = start.time.map(|time| time.as_nanosecond() as i64) else { return false };
        let is_older =
            |alloc: &&Value| alloc["CreateTime"].as_i64().is_some_and(|placed| placed + STEADY_NANOS < start);
        let older = self.allocs.iter().filter(|alloc| alloc["JobID"] == *outage.subject.object).filter(is_older);
        let mut tasks = older.filter_map(|alloc| alloc["TaskStates"].as_object()).flat_map(|tasks| tasks.values());
        tasks.any(|task| task["Events"][0]["Time"].as_i64().is_none_or(|oldest| oldest > start))
    }

    fn allocs_of(&self, outage: &Problem) -> BTreeSet<&str> {
        let own = self.allocs.iter().filter(|alloc| alloc["JobID"] == *outage.subject.object);
        own.filter_map(|alloc| alloc["ID"].as_str()).collect()
    }
}

fn check(recording: &Recording, tally: &mut Tally) {
    let outages: Vec<_> = recording.answer.problems.iter().filter(|problem| problem.outage).collect();
    let first = outages.iter().map(|outage| outage.lead.since.index).min().unwrap();
    let indexes = (1..=PARTS).map(|part| first + (recording.answer.at.index - first) * part / PARTS);
    let snapshots: Vec<_> = indexes.filter_map(|index| Snapshot::take(recording, index)).collect();
    for (earlier, later) in snapshots.iter().zip(snapshots.iter().skip(1)) {
        for outage in &outages {
            let (Some(then), Some(now)) = (earlier.start_of(outage), later.start_of(outage)) else { continue };
            let allocs = earlier.allocs_of(outage);
            if allocs.is_empty()
                || !allocs.is_subset(&later.allocs_of(outage))
                || later.has_dropped_events(outage, then)
            {
                continue;
            }
            tally.check(NOT_LATER, is_no_later(now, then) && (now.time.is_some() || then.time.is_none()), || {
                let path = recording.path.display();
                let job = &outage.subject;
                format!(
                    "{path}: {job} began at {then} by entry {}, and at {now} by entry {}",
                    earlier.index, later.index
                )
            });
        }
    }
}

#[test]
#[ignore = "slow"]
fn an_outage_does_not_get_younger() {
    try_law(
        &[NOT_LATER],
        &recordings(Effort::of_run(), |one| one.answer.problems.iter().any(|problem| problem.outage)),
        check,
    );
}
