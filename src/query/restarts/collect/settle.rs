//! Bounds the memory of a collector that reads a long log, or follows one for months. It forgets the restarts that are
//! *settled*, which means that no later entry can change them.

use std::collections::HashSet;

use super::{Collector, RestartTraces};
use crate::fsm::id::Id;
use crate::fsm::state::State;
use crate::query::restarts::batches::LONGEST_WAIT;
use crate::query::restarts::clock::SECOND;
use crate::query::restarts::counts::is_in_state;
use crate::query::restarts::{Member, Moment, Restart, RestartStatus};
use crate::replay::Replayed;
use crate::types::{Index, JobKey};

/// The minimum number of entries between two sweeps for settled restarts, because a sweep visits every job.
const SWEEP_ENTRIES: u64 = 256;

/// A restart that is resumed later than this counts as another one.
const LONGEST_PAUSE: i64 = 7 * 24 * 3600 * SECOND;

/// If a job is restarted without ever having a quiet hour, it is forgotten between two restarts once it has more than
/// this many traces.
const MAX_TRACES: usize = 1024;

impl Restart {
    /// Returns true if more steps can follow.
    pub fn goes_on(&self) -> bool {
        matches!(self.status, RestartStatus::Running | RestartStatus::Paused)
    }
}

impl RestartTraces {
    fn members(&self) -> impl Iterator<Item = &Member> {
        self.signals.iter().map(|signal| &signal.member).chain(self.stops.iter().map(|stop| &stop.member))
    }
}

impl Collector {
    /// Forgets the restarts that no later entry can change, so read them first. `state` is the state of the replay.
    /// It does nothing, and returns false, if few entries have come since the last sweep.
    pub fn forget_settled(&mut self, state: &State) -> bool {
        if self.last.index.0.saturating_sub(self.swept.0) < SWEEP_ENTRIES {
            return false;
        }
        self.swept = self.last.index;
        let found = self.finish(None);
        let unfinished = found.restarts.iter().chain(&found.singles).filter(|restart| restart.goes_on());
        let unfinished: HashSet<&JobKey> = unfinished.map(|restart| &restart.job).collect();
        let jobs = self.jobs.keys().chain(self.records.0.keys());
        let settled: HashSet<JobKey> =
            jobs.filter(|job| self.is_settled(job, unfinished.contains(job))).cloned().collect();
        self.jobs.retain(|job, _| !settled.contains(job));
        self.records.0.retain(|job, _| !settled.contains(job));
        self.recorded_restarts.retain(|recorded| !settled.contains(&recorded.job));
        self.stops.forget(&settled);
        self.rings.forget_settled(state, &settled);
        self.counts.forget_settled(state, |job| self.jobs.contains_key(job) || self.records.0.contains_key(job));
        let nodes: HashSet<&Id> =
            self.jobs.values().flat_map(|traces| &traces.signals).map(|signal| &signal.node).collect();
        self.clocks.retain(|node| state.node(node).is_some() || nodes.contains(node));
        self.unknown_allocs.clear();
        true
    }

    /// Forgets the jobs that left the state in this entry and were never restarted. Unlike [`Self::forget_settled`],
    /// this loses no restart, so it also suits a replay that reads its restarts only at the end.
    pub(super) fn forget_removed_jobs(&mut self, entry: &Replayed<'_>) {
        let jobs = entry.net.jobs.iter().filter(|row| row.after.is_none()).map(|row| row.key);
        let allocs = entry.net.allocs.iter().filter(|row| row.after.is_none()).filter_map(|row| row.before);
        for job in jobs.chain(allocs.map(|alloc| &alloc.job_key)) {
            if !is_in_state(job, entry.state) && !self.has_traces(job) {
                self.jobs.remove(job);
                self.counts.jobs.remove(job);
            }
        }
    }

    fn has_traces(&self, job: &JobKey) -> bool {
        self.jobs.get(job).is_some_and(|traces| traces.members().next().is_some()) || self.has_records(job)
    }

    fn is_settled(&self, job: &JobKey, is_unfinished: bool) -> bool {
        let members = self.jobs.get(job).into_iter().flat_map(RestartTraces::members);
        let writes = self.records.0.get(job).into_iter().flat_map(|record| &record.writes);
        let recorded_restarts = self
            .recorded_restarts
            .iter()
            .filter(|recorded| recorded.job == *job)
            .filter_map(|recorded| recorded.last_moment());
        let steps = members.map(|member| member.back.unwrap_or(member.asked));
        let traces: Vec<Moment> = steps.chain(writes.map(|write| write.at)).chain(recorded_restarts).collect();
        let max_age = if is_unfinished { LONGEST_PAUSE } else { LONGEST_WAIT };
        let is_old =
            |at: &Moment| self.last.time.zip(at.time).is_some_and(|(now, then)| now.saturating_sub(then) > max_age);
        traces.iter().all(is_old) || !is_unfinished && traces.len() > MAX_TRACES
    }

    pub(crate) fn restarted_jobs(&self) -> impl Iterator<Item = &JobKey> {
        self.jobs.keys()
    }

    /// Returns true if a remembered restart of the job, or a later one, can include this past entry.
    pub(crate) fn may_include(&self, job: &JobKey, entry: Index) -> bool {
        let Some(RestartTraces { signals, stops, .. }) = self.jobs.get(job) else { return false };
        let has_earlier_signal = signals.first().is_some_and(|signal| signal.member.asked.index <= entry);
        let has_earlier_stop = stops.first().is_some_and(|stop| stop.member.asked.index <= entry);
        has_earlier_signal || has_earlier_stop || self.has_records(job)
    }

    pub(crate) fn restarted_allocs(&self) -> HashSet<&Id> {
        self.jobs.values().flat_map(RestartTraces::members).map(|member| &member.alloc).collect()
    }

    /// The remembered entries in which `nomad-restart` wrote its record.
    pub fn driver_writes(&self) -> HashSet<Index> {
        self.records.0.values().flat_map(|record| &record.writes).map(|write| write.at.index).collect()
    }
}
