//! Finds the requests that a run of `nomad-restart`, the *driver*, has sent. These requests carry no token, so their
//! times have to show the sender. A driver writes its record right before each batch, and that write is the batch's
//! *intent*. A request that closely follows an intent belongs to the run.

use std::collections::{BTreeMap, HashMap};

use super::batches::{TOGETHER, in_place, is_rough, repeats, reschedule};
use super::clock::{Clocks, SECOND};
use super::collect::RestartTraces;
use super::driven::{DriverRecord, RecordWrite, SILENCE};
use super::rings::Signal;
use super::stops::Stop;
use super::{Batch, Member, Moment, RestartStatus};
use crate::types::Index;

/// A driver's request arrives within this time after its write, unless it waits for other requests.
pub(super) const LONGEST_LAG: i64 = 5 * SECOND;

/// Without labels, a restart that is resumed later than this is listed as another one.
const LONGEST_PAUSE: i64 = 3600 * SECOND;

/// The batches of one run.
#[derive(Default)]
pub(super) struct DrivenRun {
    pub batches: Vec<Batch>,
    /// The write that announced each batch.
    pub intents: Vec<Index>,
    /// True if the clocks of nodes had to be corrected.
    pub rough: bool,
}

/// A request to restart a task in place, or to stop an allocation.
#[derive(Clone, Copy)]
enum Trace<'t> {
    Signal(&'t Signal),
    Stop(&'t Stop),
}

impl<'t> Trace<'t> {
    fn member(self) -> &'t Member {
        match self {
            Trace::Signal(signal) => &signal.member,
            Trace::Stop(stop) => &stop.member,
        }
    }

    fn task(self) -> Option<&'t str> {
        if let Trace::Signal(signal) = self { Some(&signal.task) } else { None }
    }

    fn add_to(self, traces: &mut RestartTraces) {
        match self {
            Trace::Signal(signal) => traces.signals.push(signal.clone()),
            Trace::Stop(stop) => traces.stops.push(stop.clone()),
        }
    }
}

/// A request that arrived while a driver was working.
struct Candidate<'t> {
    trace: Trace<'t>,
    /// When the request was sent, by the server's clock.
    asked: Moment,
    intent: &'t RecordWrite,
}

impl Candidate<'_> {
    fn lag(&self) -> i64 {
        self.intent.age(self.asked).saturating_abs()
    }

    /// Returns true if this request can belong to the same batch as an earlier one.
    fn follows(&self, earlier: &Candidate<'_>) -> bool {
        let gap = self.asked.time.zip(earlier.asked.time).map(|(time, earlier)| time.saturating_sub(earlier));
        gap.is_some_and(|gap| (0..=TOGETHER).contains(&gap))
            || matches!((earlier.trace, self.trace), (Trace::Signal(first), Trace::Signal(next)) if first.held_up(next))
    }
}

impl DriverRecord {
    /// Returns the driver's runs in order, and the traces of everybody else's requests.
    pub(super) fn runs(&self, traces: &RestartTraces, clocks: &Clocks) -> (Vec<DrivenRun>, RestartTraces) {
        let mut others = RestartTraces::default();
        let mut by_run: BTreeMap<Option<&str>, Vec<Candidate<'_>>> = BTreeMap::new();
        for trace in traces.signals.iter().map(Trace::Signal).chain(traces.stops.iter().map(Trace::Stop)) {
            match self.candidate(trace, clocks) {
                Some(candidate) => by_run.entry(candidate.intent.run()).or_default().push(candidate),
                None => trace.add_to(&mut others),
            }
        }
        let mut runs = Vec::new();
        for (id, candidates) in by_run {
            if id.is_none() {
                runs.extend(self.split(batched(&candidates, clocks)));
                continue;
            }
            let (from_run, foreign) = self.separate_foreign(candidates);
            for candidate in &foreign {
                candidate.trace.add_to(&mut others);
            }
            if !from_run.is_empty() {
                runs.push(batched(&from_run, clocks));
            }
        }
        runs.sort_by_key(|run| run.intents.first().copied());
        others.stops.sort_by_key(|stop| stop.member.asked.index);
        (runs, others)
    }

    /// Pairs a request with the intent before it. Returns `None` if no driver was working when the request was sent.
    fn candidate<'t>(&'t self, trace: Trace<'t>, clocks: &Clocks) -> Option<Candidate<'t>> {
        // A `shutdown_delay` holds back the client's report, so that later writes can precede it in the log.
        let (asked, latest) = match trace {
            Trace::Signal(Signal { member, node, .. }) => {
                (clocks.moment(node, member.asked), member.asked.time.and_then(|time| clocks.latest(node, time)))
            }
            Trace::Stop(stop) => (stop.member.asked, None),
        };
        let logged = self.writes.get(..self.writes.partition_point(|write| write.at.index <= asked.index))?;
        let is_earlier = |write: &RecordWrite| write.at.time.zip(latest).is_none_or(|(time, latest)| time <= latest);
        let position = logged.iter().rposition(|write| !write.is_idle() && is_earlier(write))?;
        let intent = logged.get(position)?;
        let was_working = match self.writes.get(position + 1) {
            Some(next) => !next.is_idle() || next.at.index > asked.index || next.age(asked) <= 0,
            None => intent.label.is_some(),
        };
        (was_working && intent.age(asked) < SILENCE).then_some(Candidate { trace, asked, intent })
    }

    /// Separates a run's own requests from those that somebody else sent during it. A run either restarts or replaces,
    /// and asks once for each allocation, unless it is resumed after a failure.
    fn separate_foreign<'t>(&self, mut candidates: Vec<Candidate<'t>>) -> (Vec<Candidate<'t>>, Vec<Candidate<'t>>) {
        let failed = self.writes.iter().filter(|write| write.status() == Some(&RestartStatus::Failed));
        let failures: Vec<Index> = failed.map(|write| write.at.index).collect();
        let target = |candidate: &Candidate<'t>| {
            let attempt = failures.partition_point(|failure| *failure < candidate.intent.at.index);
            (attempt, &candidate.trace.member().alloc, candidate.trace.task())
        };
        let mut least_lags = HashMap::new();
        for candidate in &candidates {
            let least = least_lags.entry(target(candidate)).or_insert(i64::MAX);
            *least = candidate.lag().min(*least);
        }
        let replaces = candidates.iter().min_by_key(|c| c.lag()).is_some_and(|c| c.trace.member().is_stop);
        candidates.sort_by_key(|candidate| (candidate.asked.time, candidate.asked.index));
        let mut from_run: Vec<Candidate<'t>> = Vec::new();
        let mut foreign = Vec::new();
        for candidate in candidates {
            let is_from_run = candidate.trace.member().is_stop == replaces
                && least_lags.get(&target(&candidate)) == Some(&candidate.lag())
                && (candidate.lag() <= LONGEST_LAG || from_run.iter().rev().any(|earlier| candidate.follows(earlier)));
            if is_from_run { from_run.push(candidate) } else { foreign.push(candidate) }
        }
        (from_run, foreign)
    }

    /// Splits the batches of writes without labels into runs. Only the batches themselves show where such a run ends.
    fn split(&self, all: DrivenRun) -> Vec<DrivenRun> {
        let mut runs: Vec<DrivenRun> = Vec::new();
        for (batch, intent) in all.batches.into_iter().zip(all.intents) {
            let continues = |run: &&mut DrivenRun| {
                run.batches.last().is_some_and(|last| {
                    last.wait(&batch).unwrap_or(0) < LONGEST_PAUSE
                        && last.is_stop() == batch.is_stop()
                        && !self.job_stops.iter().any(|stop| (last.first..batch.first).contains(stop))
                        && !repeats(&run.batches, &batch)
                })
            };
            match runs.last_mut().filter(continues) {
                Some(run) => {
                    run.batches.push(batch);
                    run.intents.push(intent);
                }
                None => runs.push(DrivenRun { batches: vec![batch], intents: vec![intent], rough: all.rough }),
            }
        }
        runs
    }
}

fn batched(requests: &[Candidate<'_>], clocks: &Clocks) -> DrivenRun {
    let mut traces = RestartTraces::default();
    let mut intents = HashMap::new();
    for Candidate { trace, asked, intent } in requests {
        trace.add_to(&mut traces);
        intents.entry((&trace.member().alloc, asked.index)).or_insert(intent.at.index);
    }
    traces.stops.sort_by_key(|stop| stop.member.asked.index);
    let rough = is_rough(&traces.signals, clocks);
    let signaled = in_place(&traces.signals, clocks, rough);
    let (stopped, apart) = reschedule(&traces.stops);
    let mut batches = [signaled, stopped, apart].concat();
    batches.sort_by_key(|batch| batch.first);
    let intent = |batch: &Batch| {
        let of_members = batch.members.iter().filter_map(|member| intents.get(&(&member.alloc, member.asked.index)));
        of_members.min().copied().unwrap_or(batch.first)
    };
    DrivenRun { intents: batches.iter().map(intent).collect(), batches, rough }
}
