//! Judges only the end of a job's traces again, for a caller that asks for its restarts after every entry.
//!
//! A *trace* is a signal that restarts a task in place, or a requested stop of an allocation.
//! `batches.rs` sorts traces into runs of batches in one pass from left to right, and a run is judged without the runs
//! before it. So a pass that begins where a run began finds the same runs as a pass over all traces. The collector
//! remembers where the runs of a job began, and the oldest trace that has changed since. The next pass begins a few
//! runs before that trace, at an entry that lies within no run.
//!
//! The record of `nomad-restart` and the entries of the early design can claim traces of any age. A job that has either
//! is always judged as a whole.

use std::collections::HashSet;

use super::{Collector, RestartTraces};
use crate::fsm::id::Id;
use crate::query::restarts::batches::{TracedRuns, is_rough};
use crate::query::restarts::clock::Clocks;
use crate::query::restarts::{Batch, Restart, RestartKind, RestartStatus};
use crate::types::{Index, JobKey};

/// A trace can join the run before its own, and a run can then give up its last batch to the next. That in turn can
/// undo the same step one run earlier.
const RUNS_IN_REACH: usize = 3;

const NEVER: Index = Index(u64::MAX);

/// The restarts of a job that begin at the entry `since` or later. Its earlier restarts have not changed.
#[doc(hidden)]
pub struct RecentRestarts {
    pub since: Index,
    pub restarts: Vec<Restart>,
}

/// What the earlier passes over a job's traces have found. The default makes the next pass judge all of them.
#[derive(Debug, Default)]
pub(super) struct JudgedTraces {
    signals: JudgedRuns,
    stops: JudgedRuns,
    /// The value of [`Clocks::corrections`] at the last pass.
    corrections: u64,
    is_rough: bool,
    /// The running allocations that restarts with an unknown ending have left out. The ending depends on them.
    left_out: HashSet<Id>,
}

/// The runs of either signals or stops.
#[derive(Debug, Default)]
struct JudgedRuns {
    spans: Vec<RunSpan>,
    /// The entry of the oldest trace whose run may have changed since the last pass.
    changed: Index,
}

#[derive(Clone, Copy, Debug)]
struct RunSpan {
    /// The entry of the run's first trace.
    first: Index,
    /// The entry of the last trace of this run and of all earlier ones.
    last: Index,
}

impl JudgedRuns {
    fn note_change(&mut self, trace: Index) {
        self.changed = self.changed.min(trace);
    }

    /// Returns the first entry of the runs that the changes can affect.
    fn first_affected(&self) -> Index {
        if self.changed == NEVER {
            return NEVER;
        }
        let unchanged = self.spans.partition_point(|span| span.last < self.changed);
        let first = unchanged.checked_sub(RUNS_IN_REACH).and_then(|position| self.spans.get(position));
        first.map_or(Index(0), |span| span.first)
    }

    /// Removes the runs that reach the entry `since`. Returns their first entry if that is earlier, and otherwise
    /// `since`.
    fn reopen(&mut self, mut since: Index) -> Index {
        while let Some(span) = self.spans.pop_if(|span| span.last >= since) {
            since = since.min(span.first);
        }
        since
    }

    /// Adds the runs of a pass. Each batch that is `apart` counts as a part of the run that it interrupted.
    fn extend(&mut self, runs: &[Vec<Batch>], apart: &[Batch]) {
        let mut apart = apart.iter().peekable();
        for (position, run) in runs.iter().enumerate() {
            let next = runs.get(position + 1).and_then(|next| next.first()).map_or(NEVER, |batch| batch.first);
            let mut span = RunSpan { first: NEVER, last: self.spans.last().map_or(Index(0), |span| span.last) };
            for batch in run.iter().chain(std::iter::from_fn(|| apart.next_if(|batch| batch.first <= next))) {
                span = RunSpan { first: span.first.min(batch.first), last: span.last.max(batch.last) };
            }
            self.spans.push(span);
        }
        self.changed = NEVER;
    }
}

impl JudgedTraces {
    /// Removes the runs that are to be judged again, and returns their first entry.
    fn reopen(&mut self) -> Index {
        let mut since = self.signals.first_affected().min(self.stops.first_affected());
        loop {
            let earlier = self.stops.reopen(self.signals.reopen(since));
            if earlier == since {
                return since;
            }
            since = earlier;
        }
    }
}

impl RestartTraces {
    /// Call this when the signal at this position is about to change.
    pub(super) fn note_changed_signal(&mut self, position: usize) {
        if let Some(signal) = self.signals.get(position) {
            self.judged.signals.note_change(signal.member.asked.index);
        }
    }

    /// Call this when signals were added after the `old_count` ones. A late report puts a signal among the older ones.
    pub(super) fn note_new_signals(&mut self, old_count: usize, clocks: &Clocks) {
        let Some((old, new)) = self.signals.split_at_checked(old_count) else { return };
        let Some(time) = new.iter().map(|signal| signal.time(clocks)).min() else { return };
        let before = old.iter().rfind(|signal| signal.time(clocks) <= time);
        self.judged.signals.note_change(before.map_or(Index(0), |signal| signal.member.asked.index));
    }

    /// Call this when the stop that was requested at this entry is new or has changed.
    pub(in crate::query::restarts) fn note_changed_stop(&mut self, asked: Index) {
        self.judged.stops.note_change(asked);
    }
}

impl Collector {
    /// Returns the restarts of a job that may have changed since the last call for that job, in order.
    #[doc(hidden)]
    pub fn recent_restarts(&mut self, job: &JobKey) -> RecentRestarts {
        let mut judged = self.jobs.get_mut(job).map(|traces| std::mem::take(&mut traces.judged)).unwrap_or_default();
        let mut recent = self.judge_recent(job, &mut judged);
        recent.restarts.sort_by_key(|restart| (restart.first, restart.kind));
        if let Some(traces) = self.jobs.get_mut(job) {
            traces.judged = judged;
        }
        recent
    }

    fn judge_recent(&self, job: &JobKey, judged: &mut JudgedTraces) -> RecentRestarts {
        if self.has_records(job) {
            *judged = JudgedTraces::default();
            return RecentRestarts { since: Index(0), restarts: self.restarts_of(Some(job)) };
        }
        let Some(traces) = self.jobs.get(job) else { return RecentRestarts { since: Index(0), restarts: Vec::new() } };
        let judge = self.judge(job, None);
        let is_running = |alloc: &Id| judge.counts.ran_until(alloc, self.last.index);
        if judged.corrections != self.clocks.corrections || !judged.left_out.iter().all(is_running) {
            *judged = JudgedTraces { corrections: self.clocks.corrections, ..JudgedTraces::default() };
        }
        let since = judged.reopen();
        let signals = &traces.signals[traces.signals.partition_point(|signal| signal.member.asked.index < since)..];
        let stops = &traces.stops[traces.stops.partition_point(|stop| stop.member.asked.index < since)..];
        // One signal from a node with a wrong clock changes how all the job's signals are sorted into batches.
        if !judged.is_rough && is_rough(signals, &self.clocks) {
            *judged = JudgedTraces { corrections: judged.corrections, is_rough: true, ..JudgedTraces::default() };
            return self.judge_recent(job, judged);
        }
        let runs = TracedRuns::new(signals, stops, &self.clocks, judged.is_rough);
        judged.signals.extend(&runs.signaled, &[]);
        judged.stops.extend(&runs.stopped, &runs.apart);
        let restarts = judge.job_restarts(&runs);
        for restart in &restarts {
            if restart.goes_on() {
                let runs = if restart.kind == RestartKind::InPlace { &mut judged.signals } else { &mut judged.stops };
                runs.note_change(restart.first);
            } else if restart.status == RestartStatus::unknown() {
                judged.left_out.extend(restart.left_out.iter().filter(|alloc| is_running(alloc)).cloned());
            }
        }
        RecentRestarts { since, restarts }
    }
}
