//! Reads the changes of jobs from `job_row`, and makes the rows of `timeline` from them.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::ControlFlow;
use std::sync::Arc;

use rusqlite::{Connection, Result as Sqlite, Row, params};

use super::findings::time_in;
use super::{StoredCounts, term, term_at};
use crate::entry::message_type::MessageTypes;
use crate::fsm::id::Word;
use crate::fsm::row::{Children, GroupSummary};
use crate::ledger::LedgerError;
use crate::ledger::sql::{CachedQueries, index, int, json_in};
use crate::query::filter::{EntryType, Facts, Filter, JobFact};
use crate::query::questions::timeline::{JobView, StoredJob, StoredJobChange, TimelineRow};
use crate::replay::clock::EntryRef;
use crate::types::{Index, JobKey};

/// A task group's Queued, Complete, Failed, Running, Starting, Lost and Unknown.
type GroupNumbers = (Option<i64>, i64, i64, i64, i64, i64, i64);

impl StoredCounts<'_> {
    /// Returns the first `limit` rows of `timeline` that the filter selects.
    pub fn timeline(&self, filter: &Filter, limit: usize) -> Result<Vec<TimelineRow>, LedgerError> {
        let mut rows = Vec::new();
        self.ledger.query(|conn| {
            self.each_change(None, &mut |change| {
                if rows.len() >= limit {
                    return Ok(ControlFlow::Break(()));
                }
                let [before, after] = [&change.before, &change.after].map(|job| job.as_ref().map(|job| &job.view));
                let status = after.map(|view| view.status.as_str().into());
                let job = JobFact { parent: Some(change.parent().into()), status, ..JobFact::of(&change.job) };
                if change.index >= self.from
                    && (before != after || self.is_always_listed(change))
                    && filter.asks_for(&job)
                {
                    let at = entry_of(conn, change)?;
                    if self.matches(filter, &at, vec![job]) {
                        let row = TimelineRow::new(at.index, at.term, (change.job.clone(), after.cloned()));
                        rows.push(TimelineRow { time: at.time, entry: at.entry.to_string(), ..row });
                    }
                }
                Ok(ControlFlow::Continue(()))
            })
        })?;
        Ok(rows)
    }

    /// The first state lists every job, even if a reconstructed row before it looks the same. A reconstructed entry
    /// can remove a job that has no earlier row.
    fn is_always_listed(&self, change: &StoredJobChange) -> bool {
        if change.is_from_snapshot {
            return change.index == self.base && change.after.is_some();
        }
        self.reconstructed.contains(change.index)
    }

    pub(super) fn matches(&self, filter: &Filter, at: &EntryRef, jobs: Vec<JobFact<'_>>) -> bool {
        if filter.is_empty() {
            return true;
        }
        let kind = MessageTypes::new().lookup(&at.entry).map_or(EntryType::Snapshot, EntryType::Command);
        filter.matches(&Facts { jobs, ..Facts::of(at.index, at.term, kind) }, self.ledger.last)
    }

    /// Returns the jobs in the last state of the range.
    pub(super) fn final_jobs(&self) -> Sqlite<HashMap<JobKey, StoredJob>> {
        let sql = "SELECT groups, idx, from_snapshot, namespace, job, parent, status, pending, running, dead FROM job_row
                    WHERE id IN (SELECT max(id) FROM job_row WHERE +idx <= ? GROUP BY namespace, job) AND status NOT NULL";
        let changes = self.ledger.conn.rows(sql, [int(self.reached.0)], change_in)?;
        Ok(changes.into_iter().filter_map(|change| Some((change.job, change.after?))).collect())
    }

    /// Visits each change from the ledger's base to the end of the range, and returns the jobs that then exist. With
    /// `families`, it can skip the jobs that are neither in that set nor children of one that is.
    pub(super) fn each_change(
        &self,
        families: Option<&BTreeSet<JobKey>>,
        visit: &mut dyn FnMut(&StoredJobChange) -> Sqlite<ControlFlow<()>>,
    ) -> Sqlite<HashMap<JobKey, StoredJob>> {
        let sql = "WITH family AS (SELECT value FROM json_each(?2))
                   SELECT groups, idx, from_snapshot, namespace, job, parent, status, pending, running, dead FROM job_row
                    WHERE idx <= ?1
                      AND (?2 IS NULL OR job IN family OR job IN (SELECT job FROM job_row WHERE parent IN family))
                    ORDER BY idx, from_snapshot, namespace, job, id";
        let names = families.map(|jobs| jobs.iter().map(|job| &*job.id).collect::<serde_json::Value>().to_string());
        let mut statement = self.ledger.conn.prepare(sql)?;
        let mut jobs = HashMap::new();
        for change in statement.query_map(params![int(self.to.0), names], change_in)? {
            let mut change = change?;
            change.before = jobs.remove(&change.job);
            if (change.before != change.after || self.is_always_listed(&change)) && visit(&change)?.is_break() {
                break;
            }
            if let Some(job) = change.after {
                jobs.insert(change.job, job);
            }
        }
        Ok(jobs)
    }
}

/// A row does not have the job as it was before, so the caller adds that.
fn change_in(row: &Row<'_>) -> Sqlite<StoredJobChange> {
    let mut after = None;
    if let Some(status) = row.get_ref(6)?.as_str_or_null()? {
        let children = match row.get(7)? {
            Some(pending) => Some(Children { pending, running: row.get(8)?, dead: row.get(9)? }),
            None => None,
        };
        let groups = json_in::<Option<_>>(row, "groups")?.map(group_summaries);
        after = Some(StoredJob { parent: row.get(5)?, view: JobView { status: Word::new(status), children, groups } });
    }
    let job = JobKey::new(row.get_ref(3)?.as_str()?, row.get_ref(4)?.as_str()?);
    Ok(StoredJobChange { index: index(row.get(1)?), is_from_snapshot: row.get(2)?, job, before: None, after })
}

fn group_summaries(groups: BTreeMap<Arc<str>, GroupNumbers>) -> Vec<(Arc<str>, GroupSummary)> {
    let summaries = groups.into_iter().map(|(name, (queued, complete, failed, running, starting, lost, unknown))| {
        (name, GroupSummary { queued, complete, failed, running, starting, lost, unknown })
    });
    summaries.collect()
}

/// Returns the entry or the snapshot that made a change.
pub(super) fn entry_of(conn: &Connection, change: &StoredJobChange) -> Sqlite<EntryRef> {
    if !change.is_from_snapshot
        && let Some(entry) = entry_at(conn, change.index)?
    {
        return Ok(entry);
    }
    Ok(EntryRef::snapshot(change.index, term_at(conn, change.index)?))
}

pub(super) fn entry_at(conn: &Connection, index: Index) -> Sqlite<Option<EntryRef>> {
    let sql = "SELECT appended_at, time, term, coalesce(type, log_type)
                 FROM entry LEFT JOIN entry_time USING (idx) WHERE idx = ?";
    let mut entries = conn.rows(sql, [int(index.0)], |row| {
        Ok(EntryRef { index, time: time_in(row)?, term: term(row.get(2)?), entry: row.get(3)? })
    })?;
    Ok(entries.pop())
}
