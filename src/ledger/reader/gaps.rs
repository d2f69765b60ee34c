//! Bounds the times of the problems that touch a gap. Here, a gap is any range between two states that no run has
//! replayed. A problem that the later state lacks ended somewhere in it, or has gone on unseen.
//!
//! The reader does this, so it holds for the ledgers of every release, and follows a gap that a later run fills in
//! part.

use std::collections::HashMap;

use rusqlite::{Connection, Result as Sqlite};

use super::health;
use crate::doctor::{EndEvidence, Mark, ProblemKey, ProblemObject, ProblemRecord, StateGap};
use crate::ledger::store;
use crate::ledger::store::health::HealthObject;
use crate::ledger::store::job_row::JobValues;
use crate::replay::clock::{EntryRef, EntryTime, TimeSource};
use crate::types::{Index, JobKey};

/// The gaps are in order.
pub(super) struct StateGaps(Vec<StateGap>);

impl StateGaps {
    pub fn read(conn: &Connection) -> Sqlite<Self> {
        let mut gaps = Vec::new();
        for index in store::states::snapshots_after_gaps(conn)? {
            let last_known = store::times::mark(conn, store::states::before(conn, index)?)?;
            let mut snapshot = store::times::mark(conn, index)?;
            if !has_later_time(snapshot, last_known) {
                snapshot.time = store::times::next_from(conn, index)?;
            }
            if last_known.index < snapshot.index {
                gaps.push(StateGap { last_known, snapshot });
            }
        }
        Ok(StateGaps(gaps))
    }

    /// Gives the snapshot after a gap its own time. Older releases stored the time of the last entry before the gap.
    pub fn date_state(&self, state: &mut EntryRef) {
        if state.is_state()
            && let Some(gap) = StateGap::ending_at(&self.0, state.index)
            && let Some(time) = gap.snapshot.time
            && state.time.is_none_or(|stored| stored.time < time)
        {
            state.time = Some(EntryTime { time, time_from: Some(TimeSource::Snapshot) });
        }
    }

    /// Returns the gap in which the problem ended, or may have.
    fn gap_with_end(&self, conn: &Connection, problem: &ProblemRecord) -> Sqlite<Option<&StateGap>> {
        let Some(until) = problem.until else { return Ok(None) };
        let end = problem.closed().unwrap_or_default().max(until.index);
        let later = self.0.iter().skip(self.0.partition_point(|gap| gap.last_known.index < problem.since.index));
        for gap in later.take_while(|gap| gap.last_known.index < end) {
            if gap.hides_end_of(problem)
                || (gap.may_hide_last_start(problem)
                    && recovery(conn, problem, until.index)?.is_some_and(|whole| whole.index <= gap.snapshot.index))
            {
                return Ok(Some(gap));
            }
        }
        Ok(None)
    }

    /// Corrects the times of a problem by the gaps, and says whether it may have outlasted one. Only the entries up to
    /// `now` count as evidence that it ended.
    pub fn bound(&self, conn: &Connection, problem: &mut ProblemRecord, others: &OpenTimes, now: Index) -> Sqlite<()> {
        StateGap::correct_times(&self.0, problem);
        let Some(gap) = self.gap_with_end(conn, problem)? else { return Ok(()) };
        // The lowest count is the one that was known before the gap.
        if let Some(before) = store::problem_revision::described_at(conn, problem, gap.last_known.index)?
            && before.links.lowest.is_some()
        {
            problem.links.lowest = before.links.lowest;
        }
        let recovered = recovery(conn, problem, gap.last_known.index)?;
        gap.bound_end(problem, recovered);
        let next_gap = self.0.get(self.0.partition_point(|next| next.snapshot.index <= gap.snapshot.index));
        let seen_through = next_gap.map_or(now, |next| next.last_known.index.min(now));
        problem.may_have_continued = gap.hides_end_of(problem)
            && !end_evidence(conn, problem, others, *gap, seen_through)?.proves_end_of(problem);
        Ok(())
    }
}

/// Returns true if `later` has a time, and `earlier` has none or an earlier one.
fn has_later_time(later: Mark, earlier: Mark) -> bool {
    later.time.is_some_and(|time| earlier.time.is_none_or(|earlier| earlier < time))
}

/// The entries during which each stored problem was open.
#[derive(Default)]
pub(super) struct OpenTimes(HashMap<ProblemKey, Vec<OpenTime>>);

struct OpenTime {
    id: String,
    since: Index,
    /// This is the largest index while the problem is open.
    closed: Index,
    /// The entry by which this problem and all earlier ones with its key had been closed.
    all_closed: Index,
}

impl OpenTimes {
    /// The problems must be added in order of their starts.
    pub fn add(&mut self, problem: &ProblemRecord) {
        let times = self.0.entry(problem.key()).or_default();
        let closed = problem.closed().unwrap_or(Index(u64::MAX));
        let all_closed = times.last().map_or(closed, |earlier| earlier.all_closed.max(closed));
        times.push(OpenTime { id: problem.id.clone(), since: problem.since.index, closed, all_closed });
    }

    /// Returns true if another problem with the same key was open after the entry `at`.
    fn has_other(&self, problem: &ProblemRecord, at: Index) -> bool {
        let Some(times) = self.0.get(&problem.key()) else { return false };
        let begun = &times[..times.partition_point(|time| time.since <= at)];
        let mut latest = begun.iter().rev().take_while(|time| time.all_closed > at);
        latest.any(|time| time.closed > at && time.id != problem.id)
    }
}

/// Collects what the ledger shows of a problem's object from the snapshot after a gap up to the entry `seen_through`.
fn end_evidence(
    conn: &Connection,
    problem: &ProblemRecord,
    others: &OpenTimes,
    gap: StateGap,
    seen_through: Index,
) -> Sqlite<EndEvidence> {
    let mut status = None;
    let mut unchanged_until = gap.snapshot;
    if let Some(object) = health_object(problem) {
        status = health::recorded(conn, &object, gap.snapshot.index)?;
        let last = store::health::next_change(conn, &object, gap.snapshot.index, seen_through)?.unwrap_or(seen_through);
        unchanged_until = gap.snapshot.max_by_entry(store::times::mark(conn, last)?);
    }
    let before = job_at(conn, problem, gap.last_known.index)?;
    let after = job_at(conn, problem, gap.snapshot.index)?;
    Ok(EndEvidence {
        status,
        unchanged_until,
        is_long_running: before.as_ref().is_some_and(is_long_running),
        has_new_version: before.zip(after).is_some_and(|(before, after)| before.version != after.version),
        has_similar_problem: others.has_other(problem, gap.snapshot.index),
    })
}

fn health_object(problem: &ProblemRecord) -> Option<HealthObject<'_>> {
    let (kind, id) = match problem.object_kind {
        ProblemObject::Job => ("job", &problem.object),
        ProblemObject::Node => ("node", problem.evidence.nodes.first()?),
        _ => return None,
    };
    Some(HealthObject { kind, namespace: problem.namespace.as_deref().unwrap_or_default(), id: id.into() })
}

fn is_long_running(job: &JobValues) -> bool {
    job.kind.as_ref().is_some_and(|kind| matches!(kind.as_str(), "service" | "system"))
}

/// Returns the problem's job as it last existed by the entry `at`.
fn job_at(conn: &Connection, problem: &ProblemRecord, at: Index) -> Sqlite<Option<JobValues>> {
    match job_key(problem) {
        Some(job) if problem.object_kind == ProblemObject::Job => store::job_row::last_replayed(conn, &job, at),
        _ => Ok(None),
    }
}

/// Returns the moment since which the problem's job had lacked nothing by the entry `at`.
fn recovery(conn: &Connection, problem: &ProblemRecord, at: Index) -> Sqlite<Option<Mark>> {
    let Some(job) = job_key(problem) else { return Ok(None) };
    let since = store::health::whole_since(conn, &job, problem.since.index, at)?;
    since.map(|index| store::times::mark(conn, index)).transpose()
}

fn job_key(problem: &ProblemRecord) -> Option<JobKey> {
    Some(JobKey::new(problem.namespace.as_deref()?, &*problem.object))
}
