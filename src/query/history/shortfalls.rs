//! Joins the shortfalls that the health record reports into the lines of a history. A shortfall is a time in which a
//! service had fewer working allocations than it wanted. Shortfalls of one kind that follow closely share a line.

use std::collections::BTreeMap;

use crate::cluster::acts::Stamp;
use crate::cluster::health::losses::Loss;
use crate::cluster::health::outages::{JobShortfalls, ShortfallQueue};
use crate::cluster::health::stored::StoredValues;
use crate::cluster::health::thresholds::{SAME_SHORTFALL, TIME_TO_START, UNRELATED_FAILURES};
use crate::cluster::health::timeline::{Shortfall, WorkingCount};
use crate::cluster::health::{HealthRecord, Mark};
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::replay::clock::EntryTime;
use crate::rows::Bodies;
use crate::types::{Index, JobKey, Term};

/// This many of a job's last shortfalls are kept separate, so that a late report can replace them.
const MAX_RECENT: usize = 32;

/// One shortfall, or several of one kind that followed each other closely.
#[derive(Clone, Debug)]
pub(super) struct ShortfallLine {
    pub from: Stamp,
    /// `None` while the last shortfall lasts.
    pub until: Option<Stamp>,
    pub fewest: WorkingCount,
    /// The job had another count for a part of the time.
    pub has_varied: bool,
    /// True if the shortfall can have begun before `from`.
    pub is_partial: bool,
    pub loss: Option<Loss>,
    pub times: usize,
    /// The length of all the shortfalls, in nanoseconds; `None` if the log has no times.
    pub lasted: Option<i64>,
}

/// The beginning of a shortfall, or its end if the line has one.
pub(super) struct ShortfallEdge {
    pub job: JobKey,
    pub line: ShortfallLine,
}

#[derive(Default)]
struct JobLines {
    /// The joined lines, which no late report can replace.
    settled: Vec<ShortfallLine>,
    /// The shortfalls that have ended after the settled ones, one on each line.
    recent: Vec<ShortfallLine>,
    current: Option<ShortfallLine>,
}

#[derive(Default)]
pub(super) struct Shortfalls<'b> {
    /// `None` if the history lists no shortfalls, or if a doctor's record fills the queue.
    health: Option<Box<HealthSource<'b>>>,
    pub queue: ShortfallQueue,
    jobs: BTreeMap<JobKey, JobLines>,
    /// The beginnings and ends of shortfalls that have not been taken yet.
    pub edges: Vec<ShortfallEdge>,
    /// The last entry, with the last time that any entry had.
    now: Stamp,
    /// The last snapshot that the record was loaded from.
    loaded: Index,
    /// Each term that the entries have had, by its first entry.
    terms: BTreeMap<Index, Term>,
}

struct HealthSource<'b> {
    record: HealthRecord,
    stored: StoredValues<'b>,
}

fn mark(at: Stamp) -> Mark {
    Mark { index: at.index, time: at.time.map(|at| at.time), or_earlier: false }
}

impl ShortfallLine {
    fn of(shortfall: Shortfall, from: Stamp, until: Option<Stamp>) -> Self {
        let Shortfall { from: Mark { or_earlier: is_partial, .. }, fewest, has_varied, loss, .. } = shortfall;
        ShortfallLine { from, until, fewest, has_varied, is_partial, loss, times: 1, lasted: None }
    }

    /// Returns the line with its length up to `now`, or `None` if the shortfall is only an ordinary start.
    fn listed(&self, now: Stamp) -> Option<Self> {
        let from = mark(self.from);
        let end = mark(self.until.unwrap_or(now));
        let is_notable = self.loss.is_some() || end.elapsed(from).is_some_and(|length| length > TIME_TO_START);
        is_notable.then(|| ShortfallLine { lasted: end.since(from).map(|nanos| nanos.max(0)), ..self.clone() })
    }

    fn is_continued_by(&self, next: &ShortfallLine) -> bool {
        let kind = |line: &ShortfallLine| line.loss.as_ref().map(|loss| loss.kind);
        kind(self) == kind(next)
            && (self.fewest.unknown > 0) == (next.fewest.unknown > 0)
            && self.until.is_some_and(|until| mark(next.from).is_within(SAME_SHORTFALL, mark(until)))
    }

    fn append_to(self, lines: &mut Vec<ShortfallLine>) {
        let Some(last) = lines.last_mut().filter(|last| last.is_continued_by(&self)) else {
            lines.push(self);
            return;
        };
        let is_unbroken = last.until == Some(self.from);
        last.has_varied |=
            self.has_varied || !is_unbroken || !self.fewest.capacity().is_same_known_count(last.fewest.capacity());
        last.until = self.until;
        last.times += usize::from(!is_unbroken);
        last.lasted = Some(last.lasted.unwrap_or(0).saturating_add(self.lasted.unwrap_or(0)));
        if self.fewest.is_worse_than(&last.fewest) {
            last.fewest = self.fewest;
        }
    }
}

impl JobLines {
    fn settle(&mut self, count: usize) {
        for line in self.recent.drain(..count) {
            line.append_to(&mut self.settled);
        }
    }

    fn add(&mut self, line: ShortfallLine, now: Stamp) {
        if line.until.is_none() {
            self.current = Some(line);
        } else {
            if let Some(line) = line.listed(now) {
                self.recent.push(line);
            }
            self.settle(self.recent.len().saturating_sub(MAX_RECENT));
        }
    }
}

impl<'b> Shortfalls<'b> {
    /// Creates a health record that fills the queue.
    pub fn record(&mut self, only_job: Option<JobKey>, bodies: &'b dyn Bodies) {
        let record = HealthRecord::new(only_job, Some(self.queue.clone()));
        self.health = Some(Box::new(HealthSource { record, stored: StoredValues::new(bodies) }));
    }

    /// Drops the health record and returns the queue. A doctor, which receives each entry first, must fill it instead.
    pub fn share(&mut self) -> ShortfallQueue {
        self.health = None;
        self.queue.clone()
    }

    /// A snapshot does not show when a shortfall began, so only the shortfalls that it ends are taken from it.
    pub fn load(&mut self, state: &State, index: Index) {
        if let Some(health) = &mut self.health {
            health.record.load(state, &health.stored, Mark { index, ..mark(self.now) });
        }
        self.loaded = index;
        self.take_queue(false);
    }

    pub fn entry(&mut self, entry: &Replayed<'_>) {
        let time = EntryTime::of(entry).or(self.now.time);
        self.now = Stamp { index: entry.record.index, term: entry.record.term, time };
        if self.terms.last_key_value().is_none_or(|(_, term)| *term != self.now.term) {
            self.terms.insert(self.now.index, self.now.term);
        }
        if let Some(health) = &mut self.health {
            health.record.entry(entry, mark(self.now), &health.stored);
        }
        self.take_queue(true);
    }

    fn take_queue(&mut self, accepts_new: bool) {
        for JobShortfalls { job, news } in self.queue.take() {
            match news.corrected_from {
                Some(from) => self.replace(job, from, news.shortfalls),
                None => {
                    for shortfall in news.shortfalls {
                        self.note(&job, shortfall, accepts_new);
                    }
                }
            }
        }
    }

    fn note(&mut self, job: &JobKey, shortfall: Shortfall, accepts_new: bool) {
        let current = self.jobs.get_mut(job).and_then(|lines| lines.current.take());
        let is_new = current.is_none();
        if is_new && (!accepts_new || shortfall.from.index != self.now.index) {
            return;
        }
        let from = current.map_or(self.now, |current| current.from);
        let until = shortfall.until.map(|_| self.now);
        let line = ShortfallLine::of(shortfall, from, until);
        if is_new || until.is_some() {
            self.add_edge(job, &line);
        }
        self.jobs.entry(job.clone()).or_default().add(line, self.now);
    }

    fn add_edge(&mut self, job: &JobKey, line: &ShortfallLine) {
        if let Some(line) = line.listed(self.now) {
            self.edges.push(ShortfallEdge { job: job.clone(), line });
        }
    }

    /// Replaces the shortfalls that went on after the entry `from`. A stream cannot take back what it has printed, so
    /// it gets an edge only if the job has now begun or ceased to be short.
    fn replace(&mut self, job: JobKey, from: Index, mut shortfalls: Vec<Shortfall>) {
        let mut lines = self.jobs.remove(&job).unwrap_or_default();
        let current = lines.current.take();
        let was_short = current.is_some();
        let is_replaced = |until: Option<Index>| until.is_none_or(|until| until > from || until == self.now.index);
        // A correction can split a line, whose first part then ends where the correction begins.
        let removed = lines.recent.extract_if(.., |line| is_replaced(line.until.map(|until| until.index)));
        let first_removed = removed.chain(current).map(|line| line.from.index).min().unwrap_or(from);
        let settled = lines.settled.last().and_then(|line| line.until).map_or(Index(0), |until| until.index);
        // A shortfall appears once for each of its changes, and the last has all its facts.
        shortfalls.reverse();
        shortfalls.dedup_by(|earlier, later| earlier.from == later.from && earlier.until.is_none());
        shortfalls.retain(|shortfall| {
            let is_first_part = (first_removed..from).contains(&shortfall.from.index);
            (is_first_part || is_replaced(shortfall.until.map(|until| until.index)))
                && shortfall.from.index > self.loaded
                && shortfall.from.index >= settled
        });
        let stamps =
            |shortfall: &Shortfall| (self.stamp(shortfall.from), shortfall.until.map(|until| self.stamp(until)));
        let now = self.now;
        let new: Vec<_> = shortfalls
            .into_iter()
            .rev()
            .map(|shortfall| {
                let (from, until) = stamps(&shortfall);
                ShortfallLine::of(shortfall, from, until)
            })
            .collect();
        // A correction can also join a line to the one before it.
        if let Some(first) = new.first() {
            lines.recent.retain(|line| line.until.is_some_and(|until| until.index <= first.from.index));
        }
        match new.last() {
            Some(last) if last.until.is_none() && !was_short => {
                self.add_edge(&job, &ShortfallLine { from: now, ..last.clone() });
            }
            Some(last) if last.until.is_some() && was_short => {
                self.add_edge(&job, &ShortfallLine { until: Some(now), ..last.clone() });
            }
            _ => {}
        }
        for line in new {
            lines.add(line, now);
        }
        self.jobs.insert(job, lines);
    }

    fn stamp(&self, at: Mark) -> Stamp {
        let term = self.terms.range(..=at.index).next_back().map_or(self.now.term, |(_, term)| *term);
        let time_from = self.now.time.and_then(|now| now.time_from);
        Stamp { index: at.index, term, time: at.time.map(|time| EntryTime { time, time_from }) }
    }

    /// The lines of all services, in order of their starts.
    pub fn lines(&self) -> Vec<(JobKey, ShortfallLine)> {
        let mut all = Vec::new();
        for job in self.jobs.keys() {
            all.extend(self.lines_since(job, Index(0)).into_iter().map(|line| (job.clone(), line)));
        }
        all.sort_by_key(|(_, line)| line.from.index);
        all
    }

    /// The lines of one service that begin at the entry `since` or later. That entry must not be later than
    /// [`Shortfalls::first_changeable`].
    pub fn lines_since(&self, job: &JobKey, since: Index) -> Vec<ShortfallLine> {
        let Some(JobLines { settled, recent, current }) = self.jobs.get(job) else { return Vec::new() };
        let mut lines = settled[settled.partition_point(|line| line.from.index < since)..].to_vec();
        let current = current.as_ref().and_then(|current| current.listed(self.now));
        for line in recent.iter().cloned().chain(current) {
            line.append_to(&mut lines);
        }
        lines
    }

    /// No later entry can add or change a line of the job that begins before the returned entry.
    pub fn first_changeable(&self, job: &JobKey) -> Index {
        self.jobs.get(job).and_then(|lines| lines.settled.last()).map_or(Index(0), |line| line.from.index)
    }

    /// Forgets the lines that no later entry can change. A job for which `is_unsettled` holds keeps its last lines,
    /// however old they are, and the earlier ones for which `is_needed` holds.
    pub fn forget_settled(
        &mut self,
        is_unsettled: impl Fn(&JobKey) -> bool,
        is_needed: impl Fn(&JobKey, &ShortfallLine) -> bool,
    ) {
        self.edges.clear();
        self.jobs.retain(|job, lines| {
            if is_unsettled(job) {
                let last = lines.settled.pop();
                lines.settled.retain(|line| is_needed(job, line));
                lines.settled.extend(last);
            } else {
                let ends_within = |line: &ShortfallLine, limit, at: Stamp| {
                    line.until.is_some_and(|until| mark(at).is_within(limit, mark(until)))
                };
                lines.settle(
                    lines.recent.iter().take_while(|line| !ends_within(line, UNRELATED_FAILURES, self.now)).count(),
                );
                let next = lines.recent.first().or(lines.current.as_ref()).map_or(self.now, |next| next.from);
                lines.settled.retain(|line| ends_within(line, SAME_SHORTFALL, next));
            }
            lines.current.is_some() || !lines.recent.is_empty() || !lines.settled.is_empty()
        });
    }
}
