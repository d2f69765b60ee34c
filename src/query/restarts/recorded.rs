//! Reads restarts that have entries of their own, as an early design of `nomad job restart` wrote them.
//!
//! The entries say when a restart began and ended, and which allocations were done by then. The steps of each
//! allocation come from its traces: the signals that restarted its tasks, or the request that stopped it.

use super::batches::{signaled, stopped};
use super::judge::{RestartJudge, duration};
use super::rings::Signal;
use super::stops::Stop;
use super::{Batch, Member, Moment, Recorded, Restart, RestartStatus};
use crate::entry::body::restart::JobRestart;
use crate::fsm::id::Id;
use crate::types::{Index, JobKey};

/// The entries of one restart.
#[derive(Clone, Debug)]
pub(super) struct RecordedRestart {
    id: String,
    pub job: JobKey,
    started: Option<i64>,
    batch_size: i64,
    batch_wait: i64,
    /// The entries in order of index. The list is never empty.
    entries: Vec<Recorded>,
}

/// Adds an entry to the restart with its ID, or starts a new restart.
pub(super) fn add_entry(restarts: &mut Vec<RecordedRestart>, request: &JobRestart<'_>, job: JobKey, at: Moment) {
    let earlier =
        restarts.iter().position(|restart| restart.id.eq_ignore_ascii_case(&request.id)).map(|at| restarts.remove(at));
    let (id, started, mut entries) = match earlier {
        Some(RecordedRestart { id, started, entries, .. }) => (id, started, entries),
        None => (request.id.to_string(), request.started_at.nanos(), Vec::new()),
    };
    entries.push(Recorded {
        at: Moment { time: request.updated_at.nanos().or(at.time), ..at },
        status: (*request.status).into(),
        restarted: request.restarted.iter().map(|id| Id::new(id)).collect(),
    });
    restarts.push(RecordedRestart {
        id,
        job,
        started,
        batch_size: request.batch_size,
        batch_wait: request.wait_nanos(),
        entries,
    });
}

impl RecordedRestart {
    fn first(&self) -> Index {
        self.entries.first().map_or(Index(0), |entry| entry.at.index)
    }

    fn last(&self) -> Index {
        self.entries.last().map_or(Index(0), |entry| entry.at.index)
    }

    pub(super) fn last_moment(&self) -> Option<Moment> {
        self.entries.last().map(|entry| entry.at)
    }

    fn status(&self) -> RestartStatus {
        self.entries.last().map_or(RestartStatus::Running, |entry| RestartStatus::of(&entry.status))
    }

    /// Returns true if this restart of one allocation is a part of the recorded restart.
    pub(super) fn covers(&self, trace: &Member) -> bool {
        let alloc = &trace.alloc;
        let at = trace.asked.index;
        let over = self.status() != RestartStatus::Running;
        let listed = self.entries.last().is_some_and(|entry| entry.restarted.contains(alloc));
        at >= self.first() && (at <= self.last() || !over) && (listed || !over)
    }

    pub(super) fn restart(&self, judge: &RestartJudge<'_>, signals: &[Signal], stops: &[Stop]) -> Restart {
        let status = self.status();
        let cut_off = status == RestartStatus::Running;
        let is_over = !cut_off && status != RestartStatus::Paused;
        let started = self.started.or_else(|| self.entries.first()?.at.time);
        let finished = if is_over { self.entries.last().and_then(|entry| entry.at.time) } else { None };
        let batches = self.batches(judge, signals, stops);
        let mut restart = Restart {
            id: self.id.clone(),
            status,
            cut_off,
            started,
            finished,
            duration: duration(started, finished),
            batch_size: u64::try_from(self.batch_size).ok().filter(|size| *size > 0),
            batch_wait: Some(self.batch_wait.max(0)),
            recorded: self.entries.clone(),
            notes: if cut_off { vec![judge.cut_off_note()] } else { Vec::new() },
            ..judge.restart(batches, self.first(), Some(self.last()))
        };
        for (batch, entry) in restart.batches.iter_mut().zip(self.batch_entries()) {
            batch.last = batch.last.max(entry.at.index);
        }
        restart
    }

    /// The entries that record another batch as done.
    fn batch_entries(&self) -> impl Iterator<Item = &Recorded> {
        let before = std::iter::once(0).chain(self.entries.iter().map(|entry| entry.restarted.len()));
        self.entries
            .iter()
            .zip(before)
            .filter(|(entry, before)| entry.restarted.len() > *before)
            .map(|(entry, _)| entry)
    }

    /// Builds one batch from the allocations that each entry newly lists as done, together with their traces.
    fn batches(&self, judge: &RestartJudge<'_>, signals: &[Signal], stops: &[Stop]) -> Vec<Batch> {
        let mut batches = Vec::new();
        let mut done: Vec<&Id> = Vec::new();
        for entry in self.batch_entries() {
            let new: Vec<&Id> = entry.restarted.iter().filter(|id| !done.contains(id)).collect();
            let is_in_batch =
                |m: &Member| new.contains(&&m.alloc) && (self.first()..=entry.at.index).contains(&m.asked.index);
            let signals: Vec<&Signal> = signals.iter().filter(|s| is_in_batch(&s.member)).collect();
            let stops: Vec<&Stop> = stops.iter().filter(|s| is_in_batch(&s.member)).collect();
            let traced = [signaled(&signals, judge.clocks).members, stopped(&stops).members].concat();
            let members = new.iter().map(|id| {
                let trace = traced.iter().find(|m| m.alloc == **id).cloned();
                let alloc = (*id).clone();
                let group = judge.counts.group_of(id);
                let asked = entry.at;
                trace.unwrap_or(Member { alloc, group, asked, ..Member::default() })
            });
            let members: Vec<Member> = members.collect();
            let batch = Batch { finished: entry.at.time, ..Batch::new(members, |_| None) };
            // An entry can list an allocation twice, and then adds none.
            let first = if batch.members.is_empty() { entry.at.index } else { batch.first };
            batches.push(Batch { first, ..batch });
            done.extend(new);
        }
        batches
    }
}
