//! From traces to batches, and from batches to restarts (docs/nomad/fsm.md 7).

use super::clock::{Clocks, SECOND};
use super::rings::Signal;
use super::stops::Stop;
use super::{Batch, Member, Moment};

/// Calls of one batch are sent at the same time and come in within this; also how far apart times of two nodes may be
/// when their clocks had to be corrected.
pub(super) const TOGETHER: i64 = SECOND;

/// Calls that follow each other so soon were sent together, even if the first one has done its work already: a restart
/// in place takes some hundredths of a second, a replacement seconds.
const AT_ONCE: (i64, i64) = (SECOND / 20, SECOND / 4);

/// The longest wait between two batches that are believed to be of one restart.
pub(super) const LONGEST_WAIT: i64 = 3600 * SECOND;

/// The traces of a job that no record claims, as runs of batches.
pub(super) struct TracedRuns {
    pub signaled: Vec<Vec<Batch>>,
    /// True if clocks had to be corrected for the signals.
    pub rough: bool,
    pub stopped: Vec<Vec<Batch>>,
    /// The stops that somebody else sent while a batch was on its way down.
    pub apart: Vec<Batch>,
}

impl TracedRuns {
    pub fn new(signals: &[Signal], stops: &[Stop], clocks: &Clocks, rough: bool) -> Self {
        let (stopped, apart) = reschedule(stops);
        TracedRuns { signaled: restarts(in_place(signals, clocks, rough)), rough, stopped: restarts(stopped), apart }
    }
}

/// Returns true if the clock of one of the signals' nodes has to be corrected.
pub(super) fn is_rough(signals: &[Signal], clocks: &Clocks) -> bool {
    signals.iter().any(|signal| clocks.correction(&signal.node).is_some())
}

/// Batches of restarts in place, by the times of their events. A signal belongs to the open batch while not all of its
/// tasks have ended, since the command waits for that before it goes on. If the times are `rough`, that is too fine,
/// and only gaps count.
pub(super) fn in_place(signals: &[Signal], clocks: &Clocks, rough: bool) -> Vec<Batch> {
    let mut sorted: Vec<(&Signal, i64)> = signals.iter().map(|s| (s, s.time(clocks))).collect();
    sorted.sort_by_key(|(signal, time)| (*time, signal.member.asked.index));
    let mut batches: Vec<Vec<&Signal>> = Vec::new();
    let mut last = i64::MIN;
    let mut ended = i64::MIN;
    for (signal, time) in sorted {
        let is_same = |s: &&Signal| s.member.alloc == signal.member.alloc && s.task == signal.task;
        let together = time < ended || time.saturating_sub(last) <= if rough { TOGETHER } else { AT_ONCE.0 };
        let goes_on = |open: &&mut Vec<&Signal>| {
            !open.iter().any(is_same) && (together || open.iter().any(|before| before.held_up(signal)))
        };
        match batches.last_mut().filter(goes_on) {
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

/// One batch of signals, in order of time; the tasks of an allocation become one member.
pub(super) fn signaled(signals: &[&Signal], clocks: &Clocks) -> Batch {
    let mut members: Vec<Member> = Vec::new();
    for signal in signals {
        let moment = |at| clocks.moment(&signal.node, at);
        let member = &signal.member;
        let down = member.down.map(moment);
        let back = member.back.map(moment);
        match members.iter_mut().find(|m| m.alloc == member.alloc) {
            Some(known) => {
                known.down = later(known.down, down);
                known.back = later(known.back, back);
                known.failed |= member.failed;
            }
            None => members.push(Member { asked: moment(member.asked), down, back, ..member.clone() }),
        }
    }
    let last = signals.iter().map(|signal| signal.member.asked.index).max().unwrap_or_default();
    Batch { last, ..Batch::new(members, |member| member.down.or(member.back)) }
}

/// The later of two moments; `None` while one is missing.
fn later(one: Option<Moment>, other: Option<Moment>) -> Option<Moment> {
    [one?, other?].into_iter().max_by_key(|at| (at.time, at.index))
}

/// Batches of stops, in order of index. The command goes on when the replacements run; a stop that comes earlier, but
/// not together with the others, begins a batch of its own all the same. The second list has stops that somebody else
/// sent while a batch was on its way down.
pub(super) fn reschedule(stops: &[Stop]) -> (Vec<Batch>, Vec<Batch>) {
    let mut batches: Vec<Vec<&Stop>> = Vec::new();
    let mut apart = Vec::new();
    for stop in stops {
        let open = batches.last().map(Vec::as_slice).unwrap_or_default();
        let asked = stop.member.asked;
        let before = |at: Option<Moment>| at.is_some_and(|at| at.index < asked.index);
        let is_down = open.iter().any(|s| before(s.member.down.or(s.member.back)));
        // Also if there is none.
        let are_back = open.iter().all(|s| before(s.member.back));
        let gap = open.last().and_then(|last| Some(asked.time?.saturating_sub(last.member.asked.time?)));
        match (gap, batches.last_mut()) {
            (Some(gap), _) if !is_down && gap > TOGETHER => apart.push(stopped(&[stop])),
            (gap, Some(open)) if !are_back && (!is_down || gap.is_some_and(|gap| gap <= AT_ONCE.1)) => open.push(stop),
            _ => batches.push(vec![stop]),
        }
    }
    (batches.iter().map(|stops| stopped(stops)).collect(), apart)
}

pub(super) fn stopped(stops: &[&Stop]) -> Batch {
    Batch::new(stops.iter().map(|stop| stop.member.clone()).collect(), |member| member.back)
}

/// Restarts: runs of batches in which no allocation comes twice and all waits are alike, since the wait is one option.
fn restarts(batches: Vec<Batch>) -> Vec<Vec<Batch>> {
    let mut runs: Vec<Vec<Batch>> = Vec::new();
    for batch in batches {
        if !runs.last().is_some_and(|run| goes_on(run, &batch)) {
            // One wait alone can be by chance: then the last batch begins the restart, and those before it were single calls.
            let begins = runs.last().is_some_and(|run| match run.as_slice() {
                [.., before, last] if waits(run).len() < 2 => {
                    goes_on(std::slice::from_ref(last), &batch) && last.wait(&batch) < before.wait(last)
                }
                _ => false,
            });
            let begun = runs.last_mut().filter(|_| begins).and_then(Vec::pop);
            runs.push(begun.into_iter().collect());
        }
        if let Some(run) = runs.last_mut() {
            run.push(batch);
        }
    }
    runs
}

fn goes_on(run: &[Batch], batch: &Batch) -> bool {
    let Some((first, last)) = run.first().zip(run.last()) else { return false };
    // The command goes on only when the last batch is back; a log without clocks does not show when that was.
    let is_back = last.finished.is_some() || last.started.is_none();
    let is_usual = last.wait(batch).is_none_or(|wait| match median(waits(run)) {
        Some(usual) => wait.abs_diff(usual) <= (SECOND + usual.abs() / 4).unsigned_abs(),
        None => wait <= LONGEST_WAIT,
    });
    is_back && is_usual && batch.members.len() <= first.members.len() && !repeats(run, batch)
}

/// Whether an allocation of the batch was restarted before, or is the replacement of one that was.
pub(super) fn repeats(run: &[Batch], batch: &Batch) -> bool {
    let mut done = run.iter().flat_map(|batch| &batch.members);
    done.any(|m| batch.members.iter().any(|new| new.alloc == m.alloc || m.replacement.as_ref() == Some(&new.alloc)))
}

/// The waits between batches, as far as they are known.
pub(super) fn waits(batches: &[Batch]) -> Vec<i64> {
    batches.windows(2).filter_map(|pair| pair[0].wait(&pair[1])).collect()
}

/// The middle of some values, the lower one of two.
pub(super) fn median(mut values: Vec<i64>) -> Option<i64> {
    values.sort();
    values.get(values.len().saturating_sub(1) / 2).copied()
}
