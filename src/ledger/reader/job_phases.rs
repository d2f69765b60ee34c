//! Reads the phases of every job through a range of a ledger, as plain data for the review of a period.
//!
//! A week can have millions of rows, so they are handed out one at a time.

use std::collections::BTreeSet;

use rusqlite::Result as Sqlite;

use super::LedgerFile;
use super::period::RecordedPeriod;
use crate::cluster::acts::Act;
use crate::cluster::health::runs::RunOutcome;
use crate::cluster::health::timeline::{ServiceState, StateSince, WorkingCount};
use crate::doctor::{HealthStatus, IdleReason, Mark, StateGap};
use crate::ledger::store::health::HealthRow;
use crate::ledger::{LedgerError, store};
use crate::types::{Index, JobKey};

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

/// One step in the history of the jobs.
pub(crate) enum PhaseEvent {
    /// The job has been in this phase since `at`. The rows of a snapshot have no time of their own.
    Change { job: JobKey, at: Mark, phase: JobPhase },
    /// Since this entry, the job has had health checks if `exist` is true, and otherwise none.
    Checks { job: JobKey, since: Index, exist: bool },
    /// A late report has shown that the job had these states, from the first of them up to the change that follows.
    Correction { job: JobKey, states: Vec<StateSince> },
    /// Nothing is known of this range. A change follows it for every job that still exists.
    Gap(StateGap),
}

impl LedgerFile {
    /// Hands out every change up to the end of the period, in order. Those before the period show how it began.
    pub(crate) fn job_phases(
        &self,
        period: &RecordedPeriod,
        take: &mut dyn FnMut(PhaseEvent),
    ) -> Result<(), LedgerError> {
        let mut previous_end = None;
        for range in &period.ranges {
            // Retention keeps the rows that hold at the start under their old indexes.
            let mut first = Index(0);
            if let Some(last_known) = previous_end.replace(range.last) {
                take(PhaseEvent::Gap(StateGap { last_known, snapshot: range.first }));
                first = range.first.index;
            }
            let entries = first..=range.last.index.min(period.last.index);
            self.query(|conn| {
                store::health::each_job_row(conn, entries, &mut |row| take_row(&row, range.first.index, take))
            })?;
        }
        Ok(())
    }

    /// Hands out the acts of the period that can begin or end a deploy, in order.
    pub(crate) fn deploy_acts(&self, period: &RecordedPeriod, take: &mut dyn FnMut(Act)) -> Result<(), LedgerError> {
        self.query(|conn| store::event::search::each_deploy_act(conn, period.first.index..=period.last.index, take))
    }

    /// Returns the services and system jobs that existed at some time of the period. Every schema has recorded them.
    pub(crate) fn services_in(&self, period: &RecordedPeriod) -> Result<BTreeSet<JobKey>, LedgerError> {
        self.query(|conn| store::job_row::services_between(conn, period.first.index, period.last.index))
    }

    /// Returns the jobs that had children in the part of the period for which an older schema recorded no health.
    pub(crate) fn unrecorded_parents(&self, period: &RecordedPeriod) -> Result<Vec<JobKey>, LedgerError> {
        let Some(through) = period.unrecorded_through else { return Ok(Vec::new()) };
        self.query(|conn| store::job_row::parents_between(conn, period.first.index, through.min(period.last.index)))
    }
}

/// Hands out the events of one row, in a range that begins with the state at `snapshot`.
fn take_row(row: &HealthRow<'_>, snapshot: Index, take: &mut dyn FnMut(PhaseEvent)) -> Sqlite<()> {
    let is_snapshot = row.index <= snapshot;
    let at = Mark { index: row.index, time: if is_snapshot { None } else { row.time }, or_earlier: is_snapshot };
    if let Some(states) = row.correction()? {
        take(PhaseEvent::Correction { job: row.job(), states });
    }
    if row.condition == "working"
        && let Some(exist) = row.status()?.has_checks()
    {
        take(PhaseEvent::Checks { job: row.job(), since: row.index, exist });
    }
    take(PhaseEvent::Change { job: row.job(), at, phase: phase(row, at)? });
    Ok(())
}

/// The row's status is slow to parse, so it is read only if the other columns do not decide.
fn phase(row: &HealthRow<'_>, at: Mark) -> Sqlite<JobPhase> {
    match row.condition {
        "parent" => return Ok(JobPhase::Parent),
        "idle" | "succeeded" | "failed" | "ended" => return Ok(phase_at_rest(row.status()?, at)),
        _ => {}
    }
    let Some(total) = row.capacity else { return Ok(JobPhase::UnderWay) };
    if total.wanted == 0 {
        return Ok(JobPhase::WithoutNodes);
    }
    if let Some(state) = row.state {
        return Ok(JobPhase::Wanted(state));
    }
    // A row of schema 12 or older has no state. Its status can still have the counts of the worst group.
    let mut state = total.state();
    if total.is_short()
        && let Some(worst_group) = working_count_of(row.status()?)
    {
        state = state.max(worst_group.capacity().state());
    }
    Ok(JobPhase::Wanted(state))
}

/// Returns the phase of a job that wants no allocations.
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
