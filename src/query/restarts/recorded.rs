//! Restarts with entries of their own, as the early design wrote them: the entries say when a restart began and ended and
//! which allocations were done when; how each of them went is read from the traces.

use super::batches::{signaled, stopped};
use super::judge::{Bench, duration};
use super::rings::Signal;
use super::stops::Stop;
use super::{Batch, Member, Moment, Recorded, Restart, RestartStatus};
use crate::entry::body::restart::JobRestart;
use crate::fsm::id::Id;
use crate::types::{Index, JobKey};

#[derive(Clone, Debug)]
pub(super) struct Book {
    id: String,
    pub job: JobKey,
    started: Option<i64>,
    batch_size: i64,
    batch_wait: i64,
    /// In order of index; never empty.
    entries: Vec<Recorded>,
}

pub(super) fn take(books: &mut Vec<Book>, request: &JobRestart<'_>, job: JobKey, at: Moment) {
    let known = books.iter().position(|book| book.id.eq_ignore_ascii_case(&request.id)).map(|at| books.remove(at));
    let (id, started, mut entries) = match known {
        Some(Book { id, started, entries, .. }) => (id, started, entries),
        None => (request.id.to_string(), request.started_at.nanos(), Vec::new()),
    };
    entries.push(Recorded {
        at: Moment { time: request.updated_at.nanos().or(at.time), ..at },
        status: (*request.status).into(),
        restarted: request.restarted.iter().map(|id| Id::new(id)).collect(),
    });
    books.push(Book { id, job, started, batch_size: request.batch_size, batch_wait: request.wait_nanos(), entries });
}

impl Book {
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

    /// Whether a trace at that entry is a part of this restart.
    pub(super) fn covers(&self, trace: &Member) -> bool {
        let alloc = &trace.alloc;
        let at = trace.asked.index;
        let over = self.status() != RestartStatus::Running;
        let listed = self.entries.last().is_some_and(|entry| entry.restarted.contains(alloc));
        at >= self.first() && (at <= self.last() || !over) && (listed || !over)
    }

    pub(super) fn restart(&self, bench: &Bench<'_>, signals: &[Signal], stops: &[Stop]) -> Restart {
        let status = self.status();
        let cut_off = status == RestartStatus::Running;
        let is_over = !cut_off && status != RestartStatus::Paused;
        let started = self.started.or_else(|| self.entries.first()?.at.time);
        let finished = self.entries.last().and_then(|entry| entry.at.time).filter(|_| is_over);
        let batches = self.batches(bench, signals, stops);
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
            notes: cut_off.then(|| bench.cut_off_note()).into_iter().collect(),
            ..bench.restart(batches, self.first(), Some(self.last()))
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

    /// What each entry adds to the allocations that are done, with the traces of it.
    fn batches(&self, bench: &Bench<'_>, signals: &[Signal], stops: &[Stop]) -> Vec<Batch> {
        let mut batches = Vec::new();
        let mut done: Vec<&Id> = Vec::new();
        for entry in self.batch_entries() {
            let new: Vec<&Id> = entry.restarted.iter().filter(|id| !done.contains(id)).collect();
            let own = |m: &Member| new.contains(&&m.alloc) && (self.first()..=entry.at.index).contains(&m.asked.index);
            let signals: Vec<&Signal> = signals.iter().filter(|s| own(&s.member)).collect();
            let stops: Vec<&Stop> = stops.iter().filter(|s| own(&s.member)).collect();
            let traced = [signaled(&signals, bench.clocks).members, stopped(&stops).members].concat();
            let members = new.iter().map(|id| {
                let trace = traced.iter().find(|m| m.alloc == **id).cloned();
                let alloc = (*id).clone();
                let group = bench.counts.group_of(id);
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
