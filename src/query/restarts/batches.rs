//! Sorts the traces of a job into batches, and the batches into runs (docs/nomad/fsm.md 7).
//!
//! A *trace* is a signal, which restarts a task in place, or a stop of an allocation. A *batch* has the traces of the
//! requests that `nomad job restart` sent together. A *run* is a series of batches that can come from one such command.

use super::clock::{Clocks, SECOND};
use super::rings::Signal;
use super::stops::Stop;
use super::{Batch, Member, Moment};

/// The requests of one batch arrive within this time. It is also the tolerance between two nodes whose clocks had to
/// be corrected.
pub(super) const TOGETHER: i64 = SECOND;

/// Signals that follow each other this closely were sent together, even if the first one has already done its work. A
/// restart in place takes some hundredths of a second.
const SIGNALS_AT_ONCE: i64 = SECOND / 20;

/// Stops that follow each other this closely were sent together. A replacement takes seconds.
const STOPS_AT_ONCE: i64 = SECOND / 4;

/// The longest wait between two batches that are believed to be of one restart.
pub(super) const LONGEST_WAIT: i64 = 3600 * SECOND;

/// The runs of those traces of a job that belong neither to `nomad-restart` nor to an entry of the early design.
pub(super) struct TracedRuns {
    pub signaled: Vec<Vec<Batch>>,
    /// True if clocks had to be corrected for the signals.
    pub rough: bool,
    pub stopped: Vec<Vec<Batch>>,
    /// The stops that somebody else sent while the allocations of a batch were shutting down.
    pub apart: Vec<Batch>,
}

impl TracedRuns {
    pub fn new(signals: &[Signal], stops: &[Stop], clocks: &Clocks, rough: bool) -> Self {
        let (stopped, apart) = reschedule(stops);
        TracedRuns {
            signaled: split_into_runs(in_place(signals, clocks, rough)),
            rough,
            stopped: split_into_runs(stopped),
            apart,
        }
    }
}

/// Returns true if the clock of one of the signals' nodes has to be corrected.
pub(super) fn is_rough(signals: &[Signal], clocks: &Clocks) -> bool {
    signals.iter().any(|signal| clocks.correction(&signal.node).is_some())
}

/// Sorts signals into batches by their times. A signal joins the open batch until all tasks of that batch have ended,
/// because the command waits for that before it continues. If the times are `rough` (corrected), they are not exact
/// enough for that, so signals up to a second apart join too.
pub(super) fn in_place(signals: &[Signal], clocks: &Clocks, rough: bool) -> Vec<Batch> {
    let mut sorted: Vec<(&Signal, i64)> = signals.iter().map(|s| (s, s.time(clocks))).collect();
    sorted.sort_by_key(|(signal, time)| (*time, signal.member.asked.index));
    let mut batches: Vec<Vec<&Signal>> = Vec::new();
    let max_gap = if rough { TOGETHER } else { SIGNALS_AT_ONCE };
    let mut last = i64::MIN;
    let mut ended = i64::MIN;
    for (signal, time) in sorted {
        let is_same = |s: &&Signal| s.member.alloc == signal.member.alloc && s.task == signal.task;
        let together = time < ended || time.saturating_sub(last) <= max_gap;
        let joins = |open: &&mut Vec<&Signal>| {
            !open.iter().any(is_same) && (together || open.iter().any(|before| before.held_up(signal)))
        };
        match batches.last_mut().filter(joins) {
            Some(open) => open.push(signal),
            None => {
                batches.push(vec![signal]);
                ended = i64::MIN;
            }
        }
        last = time;
        // A task that has not ended yet keeps the batch open for those sent together with it.
        let end = signal.member.down.or(signal.member.back).and_then(|at| clocks.moment(&signal.node, at).time);
        ended = ended.max(end.unwrap_or(time.saturating_add(TOGETHER)));
    }
    batches.iter().map(|signals| signaled(signals, clocks)).collect()
}

/// Builds one batch from signals in order of time. The tasks of one allocation become one member.
pub(super) fn signaled(signals: &[&Signal], clocks: &Clocks) -> Batch {
    let mut members: Vec<Member> = Vec::new();
    for signal in signals {
        let moment = |at| clocks.moment(&signal.node, at);
        let member = &signal.member;
        let down = member.down.map(moment);
        let back = member.back.map(moment);
        match members.iter_mut().find(|m| m.alloc == member.alloc) {
            Some(merged) => {
                merged.down = later(merged.down, down);
                merged.back = later(merged.back, back);
                merged.failed |= member.failed;
            }
            None => members.push(Member { asked: moment(member.asked), down, back, ..member.clone() }),
        }
    }
    let last = signals.iter().map(|signal| signal.member.asked.index).max().unwrap_or_default();
    Batch { last, ..Batch::new(members, |member| member.down.or(member.back)) }
}

/// Returns the later of two moments, or `None` if either is missing.
fn later(a: Option<Moment>, b: Option<Moment>) -> Option<Moment> {
    [a?, b?].into_iter().max_by_key(|at| (at.time, at.index))
}

/// Sorts stops into batches, in order of index. The command continues when the replacements run. A stop that comes
/// earlier, but not together with the others, still begins a new batch. The second list has the stops that somebody
/// else sent while the allocations of a batch were shutting down.
pub(super) fn reschedule(stops: &[Stop]) -> (Vec<Batch>, Vec<Batch>) {
    let mut batches: Vec<Vec<&Stop>> = Vec::new();
    let mut apart = Vec::new();
    for stop in stops {
        let open = batches.last().map(Vec::as_slice).unwrap_or_default();
        let asked = stop.member.asked;
        let before = |at: Option<Moment>| at.is_some_and(|at| at.index < asked.index);
        let is_down = open.iter().any(|s| before(s.member.down.or(s.member.back)));
        // This is also true if no batch is open.
        let are_back = open.iter().all(|s| before(s.member.back));
        let gap = open.last().and_then(|last| Some(asked.time?.saturating_sub(last.member.asked.time?)));
        match (gap, batches.last_mut()) {
            (Some(gap), _) if !is_down && gap > TOGETHER => apart.push(stopped(&[stop])),
            (gap, Some(open)) if !are_back && (!is_down || gap.is_some_and(|gap| gap <= STOPS_AT_ONCE)) => {
                open.push(stop);
            }
            _ => batches.push(vec![stop]),
        }
    }
    (batches.iter().map(|stops| stopped(stops)).collect(), apart)
}

pub(super) fn stopped(stops: &[&Stop]) -> Batch {
    Batch::new(stops.iter().map(|stop| stop.member.clone()).collect(), |member| member.back)
}

/// Splits batches into runs. In a run, no allocation comes twice and all waits are similar, because one option sets
/// the wait.
fn split_into_runs(batches: Vec<Batch>) -> Vec<Vec<Batch>> {
    let mut runs: Vec<Vec<Batch>> = Vec::new();
    for batch in batches {
        match runs.last_mut() {
            Some(run) if continues_run(run, &batch) => run.push(batch),
            Some(run) if last_batch_begins_run(run, &batch) => {
                let mut new_run = run.split_off(run.len() - 1);
                new_run.push(batch);
                runs.push(new_run);
            }
            _ => runs.push(vec![batch]),
        }
    }
    runs
}

/// Returns true if the last batch of `run` fits the `next` batch better than its own run. A single wait can be chance:
/// the batches before it were then separate requests.
fn last_batch_begins_run(run: &[Batch], next: &Batch) -> bool {
    let [.., before, last] = run else { return false };
    // An unknown wait is `None`, which counts as shorter than any known one.
    waits(run).len() < 2 && continues_run(std::slice::from_ref(last), next) && last.wait(next) < before.wait(last)
}

fn continues_run(run: &[Batch], batch: &Batch) -> bool {
    let Some((first, last)) = run.first().zip(run.last()) else { return false };
    // The command continues only when the last batch is back. A log without times does not show when that was.
    let is_back = last.finished.is_some() || last.started.is_none();
    let is_usual = last.wait(batch).is_none_or(|wait| match median(waits(run)) {
        Some(usual) => wait.abs_diff(usual) <= (SECOND + usual.abs() / 4).unsigned_abs(),
        None => wait <= LONGEST_WAIT,
    });
    is_back && is_usual && batch.members.len() <= first.members.len() && !repeats(run, batch)
}

/// Returns true if the run has already restarted an allocation of the batch, or created it as a replacement.
pub(super) fn repeats(run: &[Batch], batch: &Batch) -> bool {
    let mut done = run.iter().flat_map(|batch| &batch.members);
    done.any(|m| batch.members.iter().any(|new| new.alloc == m.alloc || m.replacement.as_ref() == Some(&new.alloc)))
}

/// The waits between batches, as far as they are known.
pub(super) fn waits(batches: &[Batch]) -> Vec<i64> {
    batches.windows(2).filter_map(|pair| pair[0].wait(&pair[1])).collect()
}

/// Returns the median. Of two middle values, it takes the lower.
pub(super) fn median(mut values: Vec<i64>) -> Option<i64> {
    values.sort();
    values.get(values.len().saturating_sub(1) / 2).copied()
}
