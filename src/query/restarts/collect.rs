//! Gathers the traces of job restarts from a replay.
//!
//! A *trace* is a signal, which restarts a task in place, or a requested stop of an allocation.
//!
//! `Collector` is the subscriber, and its `finish` method assembles the traces into restarts. `collect/details.rs`
//! provides further details of a restart. `collect/settle.rs` forgets settled restarts, so that memory stays bounded
//! while raftscope follows a log. It also forgets removed jobs that were never restarted, in every replay.
//! `collect/recent.rs` judges only the restarts that the last entries can have changed.

mod details;
mod recent;
mod settle;

use std::collections::{BTreeMap, BTreeSet};

use super::batches::{TracedRuns, is_rough};
use super::clock::{Clocks, SECOND};
use super::counts::{Counts, JobCounts};
use super::driven::DriverRecords;
use super::judge::RestartJudge;
use super::recorded::{self, RecordedRestart};
use super::rings::{AllocReport, Rings, Signal};
use super::stops::{Stop, Stops};
use super::threshold::Amount;
use super::{Batch, Member, Moment, Restart, RestartKind};
use crate::cluster::acts::tasks::RestartEvent;
use crate::entry::body::alloc::{AllocBody, AllocUpdate, DesiredTransitions};
use crate::entry::body::task_events;
use crate::entry::message::Message;
use crate::entry::split;
use crate::evidence::LogType;
use crate::fsm::id::Id;
use crate::fsm::outcome::Outcome;
use crate::fsm::row::is_on_every_node;
use crate::fsm::state::State;
use crate::replay::clock::written_at;
use crate::replay::{Rebased, Replayed, Subscriber};
use crate::types::{Index, JobKey, Term};
use recent::JudgedTraces;

#[derive(Debug, Default)]
pub(super) struct RestartTraces {
    pub signals: Vec<Signal>,
    pub stops: Vec<Stop>,
    judged: JudgedTraces,
}

pub(super) type TracesByJob = BTreeMap<JobKey, RestartTraces>;

#[derive(Debug, Default)]
pub struct Collector {
    jobs: TracesByJob,
    counts: Counts,
    /// The counts of a job that never had an allocation.
    never_ran: JobCounts,
    rings: Rings,
    /// The restarts that have entries of the early design.
    recorded_restarts: Vec<RecordedRestart>,
    /// The variables in which `nomad-restart` keeps its records.
    records: DriverRecords,
    stops: Stops,
    clocks: Clocks,
    /// The last index before the replay.
    base: Index,
    /// The first time by a server's clock, if the replay began at a snapshot.
    began: Option<i64>,
    last: Moment,
    /// The last entry at which the collector forgot settled restarts.
    swept: Index,
    /// The number of reports whose task states cannot be decoded.
    unreadable: u64,
    /// The restarted allocations that the state does not have.
    unknown_allocs: BTreeSet<Id>,
    /// Allocations that the last entry shows as restarted by a user.
    pub news: Vec<Id>,
}

#[derive(Clone, Debug, Default)]
pub struct FoundRestarts {
    /// The restarts of whole jobs, in order of their first entries.
    pub restarts: Vec<Restart>,
    /// The restarts of single allocations, in order of their first entries. A job restart that affects only one
    /// allocation leaves the same traces as `nomad alloc restart`, so it is listed here too.
    pub singles: Vec<Restart>,
    /// One sentence for each thing that the log does not show.
    pub notes: Vec<String>,
}

impl Collector {
    /// The last entry so far, with the last known time.
    pub fn now(&self) -> Moment {
        self.last
    }

    /// The restarts so far. `min_running` asks for the time below a threshold.
    pub fn finish(&self, min_running: Option<Amount>) -> FoundRestarts {
        let mut restarts = Vec::new();
        let mut singles = Vec::new();
        for (job, traces) in &self.jobs {
            let judge = self.judge(job, min_running);
            let runs = self.judge_job(&judge, traces, &mut restarts);
            singles.extend(judge.single_restarts(&runs));
        }
        sort(&mut restarts);
        sort(&mut singles);
        FoundRestarts { restarts, singles, notes: self.notes() }
    }

    /// The restarts of one job so far, or of all jobs if `job` is `None`.
    pub(crate) fn restarts_of(&self, job: Option<&JobKey>) -> Vec<Restart> {
        let jobs = match job {
            Some(job) => self.jobs.get_key_value(job).into_iter().collect::<Vec<_>>(),
            None => self.jobs.iter().collect::<Vec<_>>(),
        };
        let mut restarts = Vec::new();
        for (job, traces) in jobs {
            self.judge_job(&self.judge(job, None), traces, &mut restarts);
        }
        sort(&mut restarts);
        restarts
    }

    fn judge<'c>(&'c self, job: &'c JobKey, min_running: Option<Amount>) -> RestartJudge<'c> {
        RestartJudge {
            job,
            kind: RestartKind::Entry,
            counts: self.counts.jobs.get(job).unwrap_or(&self.never_ran),
            clocks: &self.clocks,
            rough: false,
            began: self.began,
            end: self.last,
            min_running,
            variable: None,
        }
    }

    /// Adds the restarts of a job to `restarts`. Returns the runs of the traces that belong neither to `nomad-restart`
    /// nor to an entry of the early design.
    fn judge_job(&self, judge: &RestartJudge<'_>, traces: &RestartTraces, restarts: &mut Vec<Restart>) -> TracedRuns {
        // A restart that has entries of its own is not listed a second time for its traces.
        let recorded_restarts: Vec<&RecordedRestart> =
            self.recorded_restarts.iter().filter(|recorded| recorded.job == *judge.job).collect();
        let is_new = |trace: &Member| !recorded_restarts.iter().any(|recorded| recorded.covers(trace));
        let mut others = RestartTraces {
            signals: traces.signals.iter().filter(|s| is_new(&s.member)).cloned().collect(),
            stops: traces.stops.iter().filter(|s| is_new(&s.member)).cloned().collect(),
            ..RestartTraces::default()
        };
        if let Some(record) = self.records.0.get(judge.job) {
            let runs;
            (runs, others) = record.runs(&others, &self.clocks);
            let mut runs = runs.into_iter().peekable();
            while let Some(run) = runs.next() {
                let is_stop = run.batches.iter().any(Batch::is_stop);
                let kind = if is_stop { RestartKind::Reschedule } else { RestartKind::InPlace };
                let judge =
                    RestartJudge { kind, rough: run.rough && !is_stop, variable: Some(record.path.clone()), ..*judge };
                let next = runs.peek().and_then(|next| next.intents.first()).copied();
                restarts.push(record.restart(&judge, run, next));
            }
        }
        let rough = is_rough(&others.signals, &self.clocks);
        let runs = TracedRuns::new(&others.signals, &others.stops, &self.clocks, rough);
        restarts.extend(judge.job_restarts(&runs));
        restarts
            .extend(recorded_restarts.iter().map(|recorded| recorded.restart(judge, &traces.signals, &traces.stops)));
        runs
    }

    /// Returns true if `nomad-restart` has written a record for the job, or if it has entries of the early design.
    fn has_records(&self, job: &JobKey) -> bool {
        self.records.0.contains_key(job) || self.recorded_restarts.iter().any(|recorded| recorded.job == *job)
    }

    fn notes(&self) -> Vec<String> {
        let unreadable = self.unreadable;
        let untraced = self.rings.lost;
        let too_old = self.rings.too_old;
        let mut notes = Vec::new();
        if unreadable > 0 {
            notes.push(format!(
                "the task states of {unreadable} reports cannot be decoded; restarts that only they show"
            ));
        }
        if untraced > 0 {
            notes.push(format!(
                "clients keep the last ten events of a task, and {untraced} restarts of tasks left none; they"
            ));
        }
        if too_old > 0 {
            notes.push(format!(
                "{too_old} restarts of tasks are older than the log and only show in what clients sent again; they"
            ));
        }
        for note in &mut notes {
            note.push_str(" are not in the answer");
        }
        let n = self.unknown_allocs.len();
        if n > 0 {
            notes.push(format!(
                "clients report restarts of {n} allocations that the state does not know; whose they are cannot be told"
            ));
        }
        notes
    }

    /// Returns the position of an entry, with its time by the clock of the server that wrote it.
    fn moment(entry: &Replayed<'_>) -> Moment {
        let appended = entry.record.appended_at.and_then(|t| i64::try_from(t.as_nanosecond()).ok());
        let time = appended.or_else(|| written_at(entry.message?.as_ref().ok()?)).filter(|t| *t > 0);
        let is_command = entry.record.kind == LogType::Command;
        let command = if is_command { split(entry.record.data).map(|command| command.kind) } else { None };
        Moment { index: entry.record.index, term: entry.record.term, command, time }
    }

    fn client_update(&mut self, update: &AllocUpdate<'_>, entry: &Replayed<'_>, at: Moment) {
        let data = entry.record.data;
        if !RestartEvent::may_be_in(data) {
            return;
        }
        for body in &update.allocs {
            self.report(body, entry, at);
        }
    }

    fn report(&mut self, body: &AllocBody<'_>, entry: &Replayed<'_>, at: Moment) {
        let id = Id::new(&body.id);
        let Ok(tasks) = task_events::read(entry.record.data, body.at) else {
            self.unreadable += 1;
            return;
        };
        let Some(alloc) = entry.state.alloc(&id) else {
            let signaled = tasks.tasks.0.iter().flat_map(|(_, t)| &t.events).any(|e| RestartEvent::of(e).is_signal());
            if signaled && self.base > Index(0) {
                self.unknown_allocs.insert(id);
            }
            return;
        };
        let before = entry.net.allocs.iter().find(|row| *row.key == id).and_then(|row| row.before);
        let in_log = before.is_some_and(|b| b.indexes.modify > self.base);
        let server = if body.modify_time > 0 { Some(body.modify_time) } else { at.time };
        let report = AllocReport {
            alloc,
            at,
            status: &body.client_status,
            oldest: if in_log { None } else { self.began.map(|t| t.saturating_sub(5 * SECOND)) },
        };
        let traces = self.jobs.entry(alloc.job_key.clone()).or_default();
        if let Some(open) = self.rings.first_open(&id) {
            traces.note_changed_signal(open);
        }
        let old_count = traces.signals.len();
        let newest = self.rings.report(report, &tasks, &mut traces.signals);
        if traces.signals.len() > old_count {
            traces.note_new_signals(old_count, &self.clocks);
            self.news.push(id);
        }
        if in_log && let (Some(server), Some(newest)) = (server, newest) {
            self.clocks.note(&alloc.node_id, server, newest);
        }
    }

    /// Notes the stops that a user asked for. Drains and deployments give their evaluations other triggers.
    fn transitions(&mut self, request: &DesiredTransitions<'_>, entry: &Replayed<'_>, at: Moment) {
        if !request.evals.iter().any(|e| e.triggered_by == "alloc-stop") {
            return;
        }
        for (id, transition) in &request.allocs.0 {
            if transition.migrate != Some(true) {
                continue;
            }
            let Some(alloc) = entry.state.alloc(&Id::new(id)) else { continue };
            let job = &alloc.job_key;
            let system = entry.state.job(job).is_some_and(|row| is_on_every_node(row.kind.as_str()));
            let traces = self.jobs.entry(job.clone()).or_default();
            self.stops.ask(alloc, system, at, &mut traces.stops);
            traces.note_changed_stop(at.index);
        }
    }

    fn follow(&mut self, entry: &Replayed<'_>, at: Moment) {
        for row in &entry.net.allocs {
            self.stops.touched(row, at, &mut self.jobs);
            if row.after.is_none() {
                self.rings.forget(row.key);
            }
        }
    }
}

fn sort(restarts: &mut [Restart]) {
    restarts.sort_by(|a, b| (a.first, &a.job, a.kind).cmp(&(b.first, &b.job, b.kind)));
}

impl Subscriber for Collector {
    fn base(&mut self, state: &State, index: Index, term: Term) {
        self.base = index;
        self.last = Moment { index, term, ..Moment::default() };
        self.counts.base(state, self.last);
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.counts.base(rebased.state, self.last);
        for traces in self.jobs.values_mut() {
            traces.judged = JudgedTraces::default();
        }
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        self.news.clear();
        let at = Self::moment(&entry);
        if self.base > Index(0) && self.began.is_none() {
            self.began = at.time;
        }
        match entry.message {
            Some(Ok(Message::AllocClientUpdate(request))) => self.client_update(request, &entry, at),
            Some(Ok(Message::AllocUpdateDesiredTransition(request))) => self.transitions(request, &entry, at),
            Some(Ok(Message::JobRestart(request))) if entry.step.outcome == Outcome::Applied => {
                let job = JobKey::new(&*request.namespace, &*request.job_id);
                self.jobs.entry(job.clone()).or_default();
                recorded::add_entry(&mut self.recorded_restarts, request, job, at);
            }
            Some(Ok(Message::VarApplyState(request))) => self.records.write(request, &entry, at),
            _ => {}
        }
        self.counts.entry(&entry, at);
        self.records.follow(&entry);
        self.follow(&entry, at);
        self.forget_removed_jobs(&entry);
        self.last = Moment { time: at.time.or(self.last.time), ..at };
    }
}
