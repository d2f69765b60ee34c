//! Compares what a replayed entry did with the rows that the ledger has for it, without writing anything.

use std::collections::BTreeMap;

use rusqlite::{Connection, Result as Sqlite};

use super::states::{JobPair, jobs_before};
use crate::fsm::outcome::CountMove;
use crate::fsm::row::GroupSummary;
use crate::ledger::store;
use crate::ledger::store::count_row::MovedChild;
use crate::ledger::store::entry::KeptEntry;
use crate::ledger::store::job_row::JobValues;
use crate::replay::Replayed;
use crate::types::JobKey;

/// Old releases stored this outcome for the entries that they did not apply.
const NOT_MODELLED: &str = "not_modelled";

pub(super) enum EffectDifference {
    /// The entry has another outcome, such as `refused` in place of `applied`.
    Outcome { stored: String, replayed: &'static str },
    /// The entry leaves this job with another status or other counts.
    Job(JobKey),
}

/// Returns `None` if the entry has the effect that is stored.
pub(super) fn difference(
    conn: &Connection,
    entry: &Replayed<'_>,
    kept: &KeptEntry,
) -> Sqlite<Option<EffectDifference>> {
    let replayed = entry.step.outcome.word();
    if kept.outcome != replayed && kept.outcome != NOT_MODELLED {
        return Ok(Some(EffectDifference::Outcome { stored: kept.outcome.to_string(), replayed }));
    }
    if let Some(job) = job_with_other_row(conn, entry)? {
        return Ok(Some(EffectDifference::Job(job)));
    }
    Ok(parent_with_other_moves(conn, entry)?.map(EffectDifference::Job))
}

fn job_with_other_row(conn: &Connection, entry: &Replayed<'_>) -> Sqlite<Option<JobKey>> {
    // The ledger has no row for a job that its entry left alone, so such a job must be as it was before.
    let mut expected: BTreeMap<_, _> =
        jobs_before(entry).into_iter().map(|(key, job)| (key.clone(), job.values())).collect();
    for row in store::job_row::of_entry(conn, entry.record.index)? {
        expected.insert(row.job, row.values);
    }
    for (key, expected) in expected {
        let agrees = match (expected, JobPair::in_state(&key, entry.state).values()) {
            (Some(expected), Some(replayed)) => is_same_job(&expected, &replayed),
            (expected, replayed) => expected.is_none() && replayed.is_none(),
        };
        if !agrees {
            return Ok(Some(key));
        }
    }
    Ok(None)
}

fn is_same_job(a: &JobValues, b: &JobValues) -> bool {
    let [groups_a, groups_b] = [a, b].map(|job| job.view.groups.as_deref().unwrap_or_default());
    (&a.parent, &a.kind, a.version, a.stop) == (&b.parent, &b.kind, b.version, b.stop)
        && (&a.view.status, a.view.children) == (&b.view.status, b.view.children)
        && groups_a.len() == groups_b.len()
        && groups_a.iter().zip(groups_b).all(|((name_a, a), (name_b, b))| name_a == name_b && is_same_group(*a, *b))
}

/// An unknown Queued agrees with any other. A replay loses that count at a reconcile, while a later snapshot has it.
fn is_same_group(a: GroupSummary, b: GroupSummary) -> bool {
    GroupSummary { queued: a.queued.or(b.queued), ..a } == GroupSummary { queued: b.queued.or(a.queued), ..b }
}

/// One child's move between two counters of its parent.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Move<'m> {
    parent: &'m JobKey,
    child: &'m str,
    old: &'m str,
    new: &'m str,
}

/// The order of the moves does not count, because JSON does not keep the order of the jobs in a collection.
fn parent_with_other_moves(conn: &Connection, entry: &Replayed<'_>) -> Sqlite<Option<JobKey>> {
    let index = entry.record.index;
    let stored = store::count_row::in_range(conn, &(index..=index))?;
    // This counts how much more often the replay has each move than the ledger does.
    let mut surplus: BTreeMap<Move<'_>, i64> = BTreeMap::new();
    for (parent, row) in &stored {
        if let Some(MovedChild { id, old, new }) = &row.moved {
            *surplus.entry(Move { parent, child: id, old: old.as_str(), new: new.as_str() }).or_default() -= 1;
        }
    }
    for CountMove { parent, child, old, new, .. } in &entry.step.moves {
        *surplus.entry(Move { parent, child: &child.id, old: old.as_str(), new: new.as_str() }).or_default() += 1;
    }
    Ok(surplus.into_iter().find(|(_, count)| *count != 0).map(|(moved, _)| moved.parent.clone()))
}
