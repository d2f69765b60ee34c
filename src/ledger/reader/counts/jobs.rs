//! Reads the changes of jobs from `job_row`, and makes the rows of `timeline` from them.

use std::collections::{BTreeSet, HashMap};
use std::ops::ControlFlow;

use rusqlite::{Connection, Result as Sqlite};

use super::StoredCounts;
use crate::entry::message_type::MessageTypes;
use crate::ledger::store::job_row::JobValues;
use crate::ledger::{LedgerError, store};
use crate::query::filter::{EntryType, Facts, Filter, JobFact};
use crate::query::questions::timeline::{StoredJob, StoredJobChange, TimelineRow};
use crate::replay::clock::EntryRef;
use crate::types::JobKey;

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

    /// Returns true if the filter selects an entry that concerns these jobs.
    pub(super) fn matches(&self, filter: &Filter, at: &EntryRef, jobs: Vec<JobFact<'_>>) -> bool {
        if filter.is_empty() {
            return true;
        }
        let kind = MessageTypes::new().lookup(&at.entry).map_or(EntryType::Snapshot, EntryType::Command);
        filter.matches(&Facts { jobs, ..Facts::of(at.index, at.term, kind) }, self.ledger.last)
    }

    /// Returns the jobs in the last state of the range.
    pub(super) fn final_jobs(&self) -> Sqlite<HashMap<JobKey, StoredJob>> {
        let rows = store::job_row::existing_at(&self.ledger.conn, self.reached)?;
        Ok(rows.into_iter().filter_map(|row| Some((row.job, stored_job(row.values?)))).collect())
    }

    /// Visits each change from the ledger's base to the end of the range, and returns the jobs that then exist. With
    /// `families`, it can skip the jobs that are neither in that set nor children of one that is.
    pub(super) fn each_change(
        &self,
        families: Option<&BTreeSet<JobKey>>,
        visit: &mut dyn FnMut(&StoredJobChange) -> Sqlite<ControlFlow<()>>,
    ) -> Sqlite<HashMap<JobKey, StoredJob>> {
        let mut jobs = HashMap::new();
        store::job_row::each_up_to(&self.ledger.conn, self.to, families, &mut |row| {
            let change = StoredJobChange {
                index: row.index,
                is_from_snapshot: row.is_from_snapshot,
                before: jobs.remove(&row.job),
                job: row.job,
                after: row.values.map(stored_job),
            };
            if (change.before != change.after || self.is_always_listed(&change)) && visit(&change)?.is_break() {
                return Ok(ControlFlow::Break(()));
            }
            if let Some(job) = change.after {
                jobs.insert(change.job, job);
            }
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(jobs)
    }
}

fn stored_job(values: JobValues) -> StoredJob {
    StoredJob { parent: values.parent, view: values.view }
}

/// Returns the entry or the snapshot that made a change.
pub(super) fn entry_of(conn: &Connection, change: &StoredJobChange) -> Sqlite<EntryRef> {
    if !change.is_from_snapshot
        && let Some(entry) = store::entry::get(conn, change.index)?
    {
        return Ok(entry.to_ref());
    }
    Ok(EntryRef::snapshot(change.index, store::states::term_at(conn, change.index)?))
}
