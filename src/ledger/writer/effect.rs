//! Compares what a replayed entry did with the rows that the ledger has for it, without writing anything.

use std::collections::BTreeMap;

use rusqlite::{Connection, Result as Sqlite, Row};

use super::entries::KeptEntry;
use crate::fsm::row::{GroupSummary, Job, Summary};
use crate::ledger::sql::{CachedQueries, indexes, int, json_in};
use crate::replay::Replayed;
use crate::types::JobKey;

/// Old releases stored this outcome for the entries that they did not apply.
const NOT_MODELLED: &str = "not_modelled";

pub(super) enum EffectDifference {
    Outcome { stored: String, replayed: &'static str },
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
        return Ok(Some(EffectDifference::Outcome { stored: kept.outcome.clone(), replayed }));
    }
    if let Some(job) = job_with_other_row(conn, entry)? {
        return Ok(Some(EffectDifference::Job(job)));
    }
    Ok(parent_with_other_moves(conn, entry)?.map(EffectDifference::Job))
}

fn job_with_other_row(conn: &Connection, entry: &Replayed<'_>) -> Sqlite<Option<JobKey>> {
    let net = entry.net;
    let state = entry.state;
    let job_now = |key| state.job(key).map(|job| &**job);
    let summary_now = |key| state.summary(key).map(|summary| &**summary);

    // The ledger has no row for a job that its entry left alone, so such a job must be as it was before.
    let mut before = BTreeMap::new();
    for row in &net.jobs {
        before.insert(row.key, (row.before.map(|job| &**job), summary_now(row.key)));
    }
    for row in &net.summaries {
        before.entry(row.key).or_insert((job_now(row.key), None)).1 = row.before.map(|summary| &**summary);
    }
    let mut expected: BTreeMap<_, _> =
        before.into_iter().map(|(key, (job, summary))| (key.clone(), JobValues::of(job, summary))).collect();
    let sql = "SELECT * FROM job_row WHERE idx = ? AND NOT from_snapshot";
    expected.extend(conn.rows(sql, indexes([entry.record.index]), JobValues::read)?);

    for (key, expected) in expected {
        let found = JobValues::of(state.job(&key).map(|job| &**job), state.summary(&key).map(|summary| &**summary));
        let agrees = match (expected, found) {
            (Some(expected), Some(found)) => expected.agrees_with(&found),
            (expected, found) => expected.is_none() && found.is_none(),
        };
        if !agrees {
            return Ok(Some(key));
        }
    }
    Ok(None)
}

/// The order of the moves does not count, because JSON does not keep the order of the jobs in a collection.
fn parent_with_other_moves(conn: &Connection, entry: &Replayed<'_>) -> Sqlite<Option<JobKey>> {
    let sql = "SELECT namespace, parent, child, coalesce(old_status, ''), coalesce(new_status, '') FROM count_row
                WHERE idx = ? AND child NOT NULL";
    let stored = conn.rows(sql, indexes([entry.record.index]), |row| {
        let parent = JobKey::new(row.get_ref(0)?.as_str()?, row.get_ref(1)?.as_str()?);
        Ok((parent, [row.get(2)?, row.get(3)?, row.get(4)?]))
    })?;
    let mut surplus: BTreeMap<(JobKey, [String; 3]), i64> = BTreeMap::new();
    for moved in stored {
        *surplus.entry(moved).or_default() -= 1;
    }
    for moved in &entry.step.moves {
        let words = [&*moved.child.id, moved.old.as_str(), moved.new.as_str()].map(str::to_owned);
        *surplus.entry((moved.parent.clone(), words)).or_default() += 1;
    }
    Ok(surplus.into_iter().find(|(_, count)| *count != 0).map(|((parent, _), _)| parent))
}

/// What `job_row` has of a job that exists.
struct JobValues {
    parent: String,
    kind: String,
    version: i64,
    stop: bool,
    status: String,
    children: Option<[i64; 3]>,
    /// The counts of each task group, in the order of the column `groups`.
    groups: BTreeMap<String, Vec<Option<i64>>>,
}

impl JobValues {
    fn of(job: Option<&Job>, summary: Option<&Summary>) -> Option<Self> {
        let job = job?;
        let mut groups = BTreeMap::new();
        for (name, group) in summary.iter().flat_map(|summary| &summary.groups) {
            let GroupSummary { queued, complete, failed, running, starting, lost, unknown } = *group;
            let others = [complete, failed, running, starting, lost, unknown].map(Some);
            groups.insert(name.to_string(), [&[queued][..], &others].concat());
        }
        Some(JobValues {
            parent: job.parent_id.to_string(),
            kind: job.kind.as_str().to_owned(),
            version: int(job.version),
            stop: job.stop,
            status: job.status.as_str().to_owned(),
            children: summary.and_then(|summary| summary.children).map(|children| children.as_array()),
            groups,
        })
    }

    fn read(row: &Row<'_>) -> Sqlite<(JobKey, Option<Self>)> {
        let key = JobKey::new(row.get_ref("namespace")?.as_str()?, row.get_ref("job")?.as_str()?);
        let Some(status) = row.get("status")? else { return Ok((key, None)) };
        let children = match row.get("pending")? {
            Some(pending) => Some([pending, row.get("running")?, row.get("dead")?]),
            None => None,
        };
        let values = JobValues {
            parent: row.get::<_, Option<_>>("parent")?.unwrap_or_default(),
            kind: row.get::<_, Option<_>>("type")?.unwrap_or_default(),
            version: row.get::<_, Option<_>>("version")?.unwrap_or_default(),
            stop: row.get::<_, Option<_>>("stop")?.unwrap_or_default(),
            status,
            children,
            groups: json_in::<Option<_>>(row, "groups")?.unwrap_or_default(),
        };
        Ok((key, Some(values)))
    }

    /// An unknown count agrees with any other. A replay loses Queued at a reconcile, while a later snapshot has it.
    fn agrees_with(&self, other: &Self) -> bool {
        let mut counts = self.groups.values().flatten().zip(other.groups.values().flatten());
        (&self.parent, &self.kind, &self.status) == (&other.parent, &other.kind, &other.status)
            && (self.version, self.stop, self.children) == (other.version, other.stop, other.children)
            && self.groups.keys().eq(other.groups.keys())
            && counts.all(|(own, other)| own == other || own.is_none() || other.is_none())
    }
}
