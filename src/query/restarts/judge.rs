//! Turns a run of batches into a [`Restart`]. It decides the status, finds the lowest number of running allocations and
//! those that were left out, and notes what is uncertain. A batch has the allocations that were restarted together.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use super::batches::{TracedRuns, median, waits};
use super::clock::{Clocks, SECOND};
use super::counts::{AllocCounts, CountSample, CountSeries, JobCounts};
use super::groups;
use super::threshold::Amount;
use super::{Batch, Member, Moment, Restart, RestartDriver, RestartKind, RestartStatus, Worst};
use crate::fsm::id::Id;
use crate::types::{Index, JobKey};

/// If the wait between batches is unknown, a command is assumed to wait this long for its next batch.
pub(crate) const DEFAULT_MAX_WAIT: i64 = 600 * SECOND;

/// An allocation that is not back after this will not come back.
const FAILED_AFTER: i64 = 3600 * SECOND;

/// The facts about a job and the log that are needed to assess the job's restarts.
#[derive(Clone)]
pub(super) struct RestartJudge<'a> {
    pub job: &'a JobKey,
    pub kind: RestartKind,
    pub counts: &'a JobCounts,
    pub clocks: &'a Clocks,
    /// True if the clocks of nodes had to be corrected.
    pub rough: bool,
    /// The time of the first replayed entry, if the replay began at a snapshot.
    pub began: Option<i64>,
    /// The last entry of the log.
    pub end: Moment,
    pub min_running: Option<Amount>,
    /// The variable of `nomad-restart`, if that tool sent the requests.
    pub variable: Option<Arc<str>>,
}

impl RestartJudge<'_> {
    /// Returns the runs that are restarts of the job.
    pub(super) fn job_restarts(&self, runs: &TracedRuns) -> Vec<Restart> {
        let mut restarts = Vec::new();
        for (judge, runs) in self.by_kind(runs) {
            restarts.extend(runs.iter().filter(|run| self.is_of_job(run)).map(|run| judge.traced(run.clone())));
        }
        restarts
    }

    /// Returns a restart for each batch that belongs to no restart of the job.
    pub(super) fn single_restarts(&self, runs: &TracedRuns) -> Vec<Restart> {
        let mut singles = Vec::new();
        for (judge, runs_of_kind) in self.by_kind(runs) {
            let apart = if judge.kind == RestartKind::Reschedule { &runs.apart[..] } else { &[] };
            let batches = runs_of_kind.iter().filter(|run| !self.is_of_job(run)).flatten().chain(apart);
            singles.extend(batches.map(|batch| judge.traced(vec![batch.clone()])));
        }
        singles
    }

    fn by_kind<'r>(&self, runs: &'r TracedRuns) -> [(Self, &'r [Vec<Batch>]); 2] {
        [
            (RestartJudge { kind: RestartKind::InPlace, rough: runs.rough, ..self.clone() }, &runs.signaled),
            (RestartJudge { kind: RestartKind::Reschedule, rough: false, ..self.clone() }, &runs.stopped),
        ]
    }

    /// Returns true if the batches are a restart of the job, and not manual restarts of single allocations. `nomad
    /// alloc restart` and `nomad alloc stop` leave the same traces, so only the pattern of the batches shows the
    /// difference.
    fn is_of_job(&self, batches: &[Batch]) -> bool {
        let members = || batches.iter().flat_map(|batch| &batch.members);
        match batches {
            // Two requests can come from anybody, unless they cover all running allocations.
            [first, second] if members().count() == 2 => {
                let start = first.first.min(second.first);
                let all = self.counts.running_through(&groups_of(batches), start, start.prev());
                let mut due = all.iter().filter(|id| !self.counts.had_returned(id, start));
                let is_whole = due.all(|id| members().any(|member| member.alloc == *id));
                is_whole && first.wait(second).is_none_or(|wait| wait >= 0)
            }
            _ => members().count() > 1,
        }
    }

    /// Builds a restart that has no entries of its own, and so begins and ends with its batches.
    pub(super) fn traced(&self, batches: Vec<Batch>) -> Restart {
        let first = batches.iter().map(|batch| batch.first).min().unwrap_or_default();
        self.restart(batches, first, None)
    }

    /// Builds the restart that consists of these batches. If `last` is `None`, the restart ends with them.
    pub(super) fn restart(&self, batches: Vec<Batch>, first: Index, last: Option<Index>) -> Restart {
        let groups = groups_of(&batches);
        let batches = self.measured(batches, &groups, first);
        let last = last.or(batches.iter().map(|batch| batch.last).max()).unwrap_or_default();
        let left_out = self.left_out(&batches, &groups, first, last);
        let batch_wait = median(waits(&batches).into_iter().map(|w| w.max(0)).collect());
        let (skipped, due): (Vec<_>, Vec<_>) =
            left_out.iter().cloned().partition(|id| self.counts.had_returned(id, first));
        let (status, cut_off) = self.status(&batches, &due, batch_wait);
        let mut notes = self.notes(&batches, &left_out, cut_off);
        notes.extend(
            skipped.iter().map(|id| format!("allocation {id} has outlived a disconnect, and was not restarted")),
        );
        let started = batches.iter().find_map(|batch| batch.started);
        let finished = if cut_off { None } else { batches.last().and_then(|batch| batch.finished) };
        let restart = Restart {
            job: self.job.clone(),
            groups,
            kind: self.kind,
            variable: self.variable.clone(),
            driver: RestartDriver::default(),
            id: match &*self.job.namespace {
                "default" => format!("{}@{first}", self.job.id),
                _ => format!("{}@{first}", self.job),
            },
            status,
            first,
            last,
            started,
            finished,
            duration: duration(started, finished),
            batch_size: batches.iter().map(|batch| batch.members.len() as u64).max(),
            batch_wait,
            cut_off,
            recorded: Vec::new(),
            notes,
            below: None,
            left_out,
            batches,
        };
        let below = self.min_running.and_then(|amount| groups::below(&restart, self.counts, amount, self.end));
        Restart { below: below.map(|below| below.value), ..restart }
    }

    /// Completes each batch with its last entry, its overlap with the next batch, and its worst moment.
    fn measured(&self, batches: Vec<Batch>, groups: &[Arc<str>], first: Index) -> Vec<Batch> {
        let mut closed: Vec<Batch> = Vec::new();
        for mut batch in batches.into_iter().rev() {
            batch.close(closed.last());
            closed.push(batch);
        }
        closed.reverse();
        let counts = count_series(self.kind, self.counts, groups, &closed, first, last_entry(&closed));
        let lows: Vec<_> =
            closed.iter().enumerate().map(|(i, batch)| worst(batch, closed.get(i + 1), &counts)).collect();
        closed.into_iter().zip(lows).map(|(batch, worst)| Batch { worst, ..batch }).collect()
    }

    /// Returns the allocations that could have been restarted, were not, and still ran at the end of the restart.
    fn left_out(&self, batches: &[Batch], groups: &[Arc<str>], first: Index, last: Index) -> Vec<Id> {
        let mut ids = self.counts.running_through(groups, first, last);
        let restarted: HashSet<&Id> = batches.iter().flat_map(|b| &b.members).map(|member| &member.alloc).collect();
        ids.retain(|id| !restarted.contains(id));
        ids
    }

    /// Returns the status of a restart, and whether the log ends before the restart does.
    fn status(&self, batches: &[Batch], left_out: &[Id], wait: Option<i64>) -> (RestartStatus, bool) {
        let Some(last) = batches.last() else { return (RestartStatus::Complete, false) };
        if batches.iter().flat_map(|b| &b.members).any(|m| m.failed) {
            return (RestartStatus::Failed, false);
        }
        let since = |time: Option<i64>| self.end.time.zip(time).map(|(end, t)| end.saturating_sub(t));
        if last.members.iter().any(|member| member.back.is_none()) {
            return match since(last.started) {
                Some(since) if since > FAILED_AFTER => (RestartStatus::Failed, false),
                _ => (RestartStatus::Running, true),
            };
        }
        if left_out.is_empty() {
            return (RestartStatus::Complete, false);
        }
        // Nothing is left to restart once the job has stopped.
        if !left_out.iter().any(|alloc| self.counts.ran_until(alloc, self.end.index)) {
            return (RestartStatus::Cancelled, false);
        }
        let max_wait = wait.map_or(DEFAULT_MAX_WAIT, |w| w.saturating_mul(3).max(5 * SECOND));
        // The other allocations may have had their turn before the snapshot.
        let lead = batches.first().and_then(|first| Some(first.started?.saturating_sub(self.began?)));
        let may_lack_start = lead.is_some_and(|lead| lead <= max_wait);
        match since(last.finished) {
            Some(since) if since > max_wait && may_lack_start => (RestartStatus::unknown(), false),
            Some(since) if since > max_wait => (RestartStatus::Cancelled, false),
            Some(_) => (RestartStatus::Running, true),
            None if self.end.index > last.last => (RestartStatus::Cancelled, false),
            None => (RestartStatus::Running, true),
        }
    }

    fn notes(&self, batches: &[Batch], left_out: &[Id], cut_off: bool) -> Vec<String> {
        let mut notes = Vec::new();
        let members: Vec<&Member> = batches.iter().flat_map(|b| &b.members).collect();
        if self.rough {
            notes.push(
                "the clocks of the nodes differ: times of events are set right by when their reports came in, and batches \
                 are told apart by gaps alone"
                    .into(),
            );
        }
        if cut_off {
            notes.push(self.cut_off_note());
        }
        if let [only] = members.as_slice()
            && self.variable.is_none()
        {
            let command = if self.kind == RestartKind::InPlace { "nomad alloc restart" } else { "nomad alloc stop" };
            let more = if left_out.is_empty() { "" } else { ", which may be all there was to it" };
            notes.push(format!("one allocation only, {}: `{command}` leaves the same traces{more}", only.alloc));
        }
        notes
    }

    pub(super) fn cut_off_note(&self) -> String {
        format!("the log ends at entry {}, before the restart does", self.end.index)
    }
}

fn groups_of(batches: &[Batch]) -> Vec<Arc<str>> {
    let groups: BTreeSet<_> = batches.iter().flat_map(|b| &b.members).map(|member| member.group.clone()).collect();
    groups.into_iter().filter(|group| !group.is_empty()).collect()
}

/// Returns the last entry whose counts bear on one of these batches.
pub(super) fn last_entry(batches: &[Batch]) -> Index {
    batches.iter().map(|batch| batch.last.max(batch.first)).max().unwrap_or_default()
}

/// Counts the running allocations of `groups` during a restart that begins at `first`. The server's counts reach to
/// the entry `last`.
pub(super) fn count_series(
    kind: RestartKind,
    counts: &JobCounts,
    groups: &[Arc<str>],
    batches: &[Batch],
    first: Index,
    last: Index,
) -> CountSeries {
    let start = batches.iter().map(|batch| batch.first).fold(first, Index::min);
    let seen = counts.totals(groups, first, start..=last.max(first));
    let before_restart = seen.iter().rev().find(|sample| sample.at.index < first);
    let members = batches.iter().flat_map(|batch| &batch.members).filter(|member| groups.contains(&member.group));
    let reported = match before_restart {
        Some(sample) if kind != RestartKind::Reschedule => reported(sample.counts, members),
        _ => Vec::new(),
    };
    CountSeries { seen, reported }
}

/// Derives counts from the task events of clients, in order of time. They show dips that ended before a report came.
fn reported<'m>(mut now: AllocCounts, members: impl Iterator<Item = &'m Member>) -> Vec<CountSample> {
    let mut steps: Vec<(Moment, i64)> = Vec::new();
    for member in members {
        if let Some(down) = member.down {
            steps.push((down, 1));
            if let Some(back) = member.back {
                steps.push((back, -1));
            }
        }
    }
    // If one allocation returns at the moment at which another stops, the two were not down together.
    steps.sort_by_key(|(at, step)| (at.time, *step, at.index));
    let mut samples = Vec::with_capacity(steps.len());
    for (at, step) in steps {
        now.running -= step;
        now.starting += step;
        samples.push(CountSample { at, counts: now });
    }
    samples
}

pub(super) fn duration(started: Option<i64>, finished: Option<i64>) -> Option<i64> {
    Some(finished?.saturating_sub(started?))
}

impl Batch {
    /// Sets the batch's last entry, and whether the next batch began before this one was running or healthy.
    fn close(&mut self, next: Option<&Batch>) {
        let last = |m: &Member| m.back.or(m.down).or(m.planned).unwrap_or(m.asked).index.max(m.asked.index);
        self.last = self.members.iter().map(last).max().unwrap_or(self.first);
        let back: Option<Vec<Index>> = self.members.iter().map(|m| m.back.map(|b| b.index)).collect();
        self.running = back.and_then(|all| all.into_iter().max());
        let Some(next) = next else { return };
        self.next = Some(next.first);
        self.next_before_running = Some(begins_before(&self.members, next, |m| m.back));
        self.next_before_healthy = match self.next_before_running {
            Some(true) => Some(true),
            _ if self.members.iter().any(|m| m.healthy.is_some()) => {
                Some(begins_before(&self.members, next, |m| m.healthy))
            }
            _ => None,
        };
    }
}

/// Returns true if the next batch began before all members had reached a `step`. For restarts in place it compares the
/// clients' times if both are known, because one entry can have several of their events.
fn begins_before(members: &[Member], next: &Batch, step: impl Fn(&Member) -> Option<Moment>) -> bool {
    let in_place = next.members.iter().all(|m| m.planned.is_none() && m.replacement.is_none());
    members.iter().any(|member| match (step(member), next.started) {
        (None, _) => true,
        (Some(Moment { time: Some(time), .. }), Some(start)) if in_place => start < time,
        (Some(at), _) => next.first < at.index,
    })
}

/// Returns the moment with the most missing allocations, from just before a batch until the next one or its own end.
pub(super) fn worst(
    batch: &Batch,
    next: Option<&Batch>,
    CountSeries { seen, reported }: &CountSeries,
) -> Option<Worst> {
    let begin = seen.partition_point(|sample| sample.at.index < batch.first).saturating_sub(1);
    let seen = seen.iter().skip(begin).take_while(|sample| match batch.next {
        Some(next) => sample.at.index < next.max(batch.first.next()),
        None => sample.at.index <= batch.last,
    });
    let end = next.and_then(|next| next.started);
    let reported = reported.iter().filter(|sample| {
        let times = sample.at.time.zip(batch.started);
        times.is_some_and(|(time, start)| time >= start && end.is_none_or(|end| time < end))
    });
    let CountSample { at, counts } =
        seen.chain(reported).min_by_key(|sample| sample.counts.running - sample.counts.wanted)?;
    let AllocCounts { running, starting, wanted } = *counts;
    let stopped = (wanted - running - starting).max(0);
    Some(Worst { running, starting, stopped, count: wanted, index: at.index.max(batch.first) })
}
