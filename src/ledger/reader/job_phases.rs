//! The phases of every job through a range of a ledger, as plain data for a review.
//!
//! A week can have millions of rows, so they are handed out one at a time.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use rusqlite::types::ValueRef;
use rusqlite::{Result as Sqlite, Row};

use super::LedgerFile;
use super::health::json_at;
use super::period::RecordedPeriod;
use crate::cluster::acts::Act;
use crate::cluster::health::runs::RunOutcome;
use crate::cluster::health::timeline::{Capacity, ServiceState, StateSince, WorkingCount};
use crate::doctor::{HealthStatus, IdleReason, Mark, StateGap};
use crate::ledger::sql::{CachedQueries, index, int, time_at};
use crate::ledger::{LedgerError, act_row};
use crate::types::{Index, JobKey};

/// The rows of this many entries are read at a time, so that a recorder can commit in between.
const PAGE: u64 = 65_536;

/// What a row of the table `health` says about a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JobPhase {
    /// A service or a system job wants allocations.
    Wanted(ServiceState),
    /// No ready and eligible node fits a system job.
    WithoutNodes,
    /// Somebody stopped the job, purged it or set its counts to 0.
    Stopped,
    /// The job no longer exists, and nothing shows that somebody removed it.
    Gone,
    /// The job is periodic or parameterized.
    Parent,
    /// A batch job has not ended yet.
    UnderWay,
    Succeeded(Mark),
    Failed(Mark),
    /// A batch job has ended, and nothing shows how.
    Ended,
}

pub(crate) enum PhaseEvent {
    /// The job has been in this phase since `at`. The rows of a snapshot have no time of their own.
    Change { job: JobKey, at: Mark, phase: JobPhase },
    /// The job has had health checks since this entry, or has had none.
    Checks { job: JobKey, since: Index, exist: bool },
    /// A late report has shown that the job had these states, from the first of them up to the change that follows.
    Correction { job: JobKey, states: Vec<StateSince> },
    /// A change follows the gap for every job that still exists.
    Gap(StateGap),
}

impl LedgerFile {
    /// Hands out every change up to the end of the period, in order. Those before the period show how it began.
    pub(crate) fn job_phases(
        &self,
        period: &RecordedPeriod,
        take: &mut dyn FnMut(PhaseEvent),
    ) -> Result<(), LedgerError> {
        let columns = "idx, time, namespace, object, condition, working, wanted, facts, state, correction";
        let mut previous_end = None;
        for range in &period.ranges {
            // Retention keeps the rows that hold at the start under their old indexes.
            let mut first = Index(0);
            if let Some(last_known) = previous_end.replace(range.last) {
                take(PhaseEvent::Gap(StateGap { last_known, snapshot: range.first }));
                first = range.first.index;
            }
            let entries = first..=range.last.index.min(period.last.index);
            self.each_row("health", columns, "object_kind = 'job'", entries, &mut |row| {
                let index = index(row.get(0)?);
                let is_snapshot = index <= range.first.index;
                let at =
                    Mark { index, time: if is_snapshot { None } else { time_at(row, 1)? }, or_earlier: is_snapshot };
                if row.get_ref(9)? != ValueRef::Null {
                    take(PhaseEvent::Correction { job: job_at(row, 2)?, states: json_at(row, 9)? });
                }
                if row.get_ref(4)?.as_str()? == "working"
                    && let Some(exist) = json_at::<HealthStatus>(row, 7)?.has_checks()
                {
                    take(PhaseEvent::Checks { job: job_at(row, 2)?, since: index, exist });
                }
                take(PhaseEvent::Change { job: job_at(row, 2)?, at, phase: phase(row, at)? });
                Ok(())
            })?;
        }
        Ok(())
    }

    /// Hands out the acts of the period that can begin or end a deploy, in order.
    pub(crate) fn deploy_acts(&self, period: &RecordedPeriod, take: &mut dyn FnMut(Act)) -> Result<(), LedgerError> {
        let condition = "verb IN ('registered', 'registered_or_updated', 'changed', 'ended', 'marked_failed')
                         AND object_kind IN ('job', 'deployment') AND kind != 'scaled'";
        self.each_row("event", act_row::COLUMNS, condition, period.first.index..=period.last.index, &mut |row| {
            take(act_row::read(row)?.act);
            Ok(())
        })
    }

    /// Returns the services and system jobs that existed at some time of the period. Every schema has recorded them.
    pub(crate) fn services_in(&self, period: &RecordedPeriod) -> Result<BTreeSet<JobKey>, LedgerError> {
        let mut services = BTreeSet::new();
        let first = int(period.first.index.0);
        let condition = format!("iif(status IS NULL, idx < {first}, type IN ('service', 'system'))");
        let entries = Index(0)..=period.last.index;
        self.each_row("job_row", "namespace, job, status IS NULL", &condition, entries, &mut |row| {
            let is_deleted: bool = row.get(2)?;
            if is_deleted {
                services.remove(&job_at(row, 0)?);
            } else {
                services.insert(job_at(row, 0)?);
            }
            Ok(())
        })?;
        Ok(services)
    }

    /// Returns the jobs that had children in the part of the period for which an older schema recorded no health.
    pub(crate) fn unrecorded_parents(&self, period: &RecordedPeriod) -> Result<Vec<JobKey>, LedgerError> {
        let Some(through) = period.unrecorded_through else { return Ok(Vec::new()) };
        let sql = "SELECT DISTINCT namespace, parent FROM job_row WHERE idx BETWEEN ? AND ? AND parent NOT NULL";
        let entries = [period.first.index, through.min(period.last.index)].map(|index| int(index.0));
        self.query(|conn| conn.rows(sql, entries, |row| job_at(row, 0)))
    }

    fn each_row(
        &self,
        table: &str,
        columns: &str,
        condition: &str,
        entries: RangeInclusive<Index>,
        take: &mut dyn FnMut(&Row<'_>) -> Sqlite<()>,
    ) -> Result<(), LedgerError> {
        let next = format!("SELECT min(idx) FROM {table} WHERE idx BETWEEN ? AND ?");
        let page = format!("SELECT {columns} FROM {table} WHERE idx BETWEEN ? AND ? AND {condition} ORDER BY idx, id");
        let (mut from, end) = entries.into_inner();
        self.query(|conn| {
            while let Some(first) = conn.value(&next, [int(from.0), int(end.0)])?.map(index) {
                let last = Index(first.0.saturating_add(PAGE)).min(end);
                conn.rows(&page, [int(first.0), int(last.0)], &mut *take)?;
                if last == end {
                    break;
                }
                from = last.next();
            }
            Ok(())
        })
    }
}

/// Reads a namespace and the ID in the column after it.
fn job_at(row: &Row<'_>, column: usize) -> Sqlite<JobKey> {
    Ok(JobKey::new(row.get_ref(column)?.as_str()?, row.get_ref(column + 1)?.as_str()?))
}

/// The facts are slow to parse, so they are read only if the other columns do not decide.
fn phase(row: &Row<'_>, at: Mark) -> Sqlite<JobPhase> {
    let counts = Option::zip(row.get(5)?, row.get(6)?);
    let capacity = counts.map(|(working, wanted)| Capacity { working, wanted, unknown: 0 });
    let state = row.get_ref(8)?.as_str_or_null()?.and_then(ServiceState::named);
    Ok(match (row.get_ref(4)?.as_str()?, capacity, state) {
        ("parent", ..) => JobPhase::Parent,
        ("idle" | "succeeded" | "failed" | "ended", ..) => phase_at_rest(json_at(row, 7)?, at),
        (_, None, _) => JobPhase::UnderWay,
        (_, Some(Capacity { wanted: 0, .. }), _) => JobPhase::WithoutNodes,
        (.., Some(state)) => JobPhase::Wanted(state),
        // A row of schema 12 or older reads as one group, which is the worst one if its facts have that.
        (_, Some(sum), None) if sum.is_short() => JobPhase::Wanted(
            working_count_of(json_at(row, 7)?).map_or(sum, |worst| worst.capacity()).state().max(sum.state()),
        ),
        (_, Some(sum), None) => JobPhase::Wanted(sum.state()),
    })
}

fn phase_at_rest(status: HealthStatus, at: Mark) -> JobPhase {
    match status {
        HealthStatus::Idle(idle) => match idle.reason {
            IdleReason::WithoutNodes => JobPhase::WithoutNodes,
            IdleReason::Collected | IdleReason::Gone => JobPhase::Gone,
            _ => JobPhase::Stopped,
        },
        HealthStatus::Ended(Some(end)) if end.outcome == RunOutcome::Succeeded => JobPhase::Succeeded(end.at),
        // The facts date a failed run by its first failure, which is all that a snapshot shows of its end.
        HealthStatus::Ended(Some(end)) => JobPhase::Failed(if at.or_earlier { end.at } else { at }),
        _ => JobPhase::Ended,
    }
}

fn working_count_of(status: HealthStatus) -> Option<WorkingCount> {
    match status {
        HealthStatus::Deploying { working_count, .. }
        | HealthStatus::Degraded { working_count, .. }
        | HealthStatus::Starting(working_count)
        | HealthStatus::BetweenRuns(working_count) => working_count,
        _ => None,
    }
}
