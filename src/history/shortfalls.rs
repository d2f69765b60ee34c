//! The shortfalls of services, as the record of health reports them, joined into the lines of a history.

use std::collections::BTreeMap;

use crate::acts::Stamp;
use crate::fsm::state::State;
use crate::health::outages::{JobShortfall, Loss, Shortfall, ShortfallQueue};
use crate::health::stored::StoredValues;
use crate::health::supply::Supply;
use crate::health::thresholds::{SAME_SHORTFALL, TIME_TO_START};
use crate::health::{HealthRecord, Mark, RecordCoverage};
use crate::replay::Replayed;
use crate::replay::clock::EntryTime;
use crate::rows::Bodies;
use crate::types::{Index, JobKey};

/// One shortfall, or several of one kind that followed each other closely.
#[derive(Clone, Debug)]
pub(super) struct ShortfallLine {
    pub from: Stamp,
    /// `None` while the last shortfall lasts.
    pub until: Option<Stamp>,
    pub fewest: Supply,
    /// More than the fewest worked for a part of the time.
    pub has_varied: bool,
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
    ended: Vec<ShortfallLine>,
    current: Option<ShortfallLine>,
}

#[derive(Default)]
pub(super) struct Shortfalls<'b> {
    /// `None` if the history lists no shortfalls, or if a doctor's record fills the queue.
    own: Option<Box<OwnRecord<'b>>>,
    pub queue: ShortfallQueue,
    jobs: BTreeMap<JobKey, JobLines>,
    /// The edges since somebody last took them.
    pub edges: Vec<ShortfallEdge>,
    /// The last entry, with the last time that any entry had.
    now: Stamp,
}

struct OwnRecord<'b> {
    record: HealthRecord,
    stored: StoredValues<'b>,
}

fn mark(at: Stamp) -> Mark {
    Mark { index: at.index, time: at.time.map(|at| at.time), or_earlier: false }
}

impl ShortfallLine {
    /// Returns the line with its length up to `now`, or `None` if the shortfall is only an ordinary start.
    fn listed(&self, now: Stamp) -> Option<Self> {
        let (from, end) = (mark(self.from), mark(self.until.unwrap_or(now)));
        let is_notable = self.loss.is_some() || end.elapsed(from) > Some(TIME_TO_START);
        is_notable.then(|| ShortfallLine { lasted: end.since(from).map(|nanos| nanos.max(0)), ..self.clone() })
    }

    fn is_continued_by(&self, next: &ShortfallLine) -> bool {
        let kind = |line: &ShortfallLine| line.loss.as_ref().map(|loss| loss.kind);
        kind(self) == kind(next)
            && self.until.is_some_and(|until| mark(next.from).is_within(SAME_SHORTFALL, mark(until)))
    }

    fn append_to(self, lines: &mut Vec<ShortfallLine>) {
        let Some(last) = lines.last_mut().filter(|last| last.is_continued_by(&self)) else { return lines.push(self) };
        (last.until, last.times, last.has_varied) = (self.until, last.times + 1, true);
        last.lasted = Some(last.lasted.unwrap_or(0).saturating_add(self.lasted.unwrap_or(0)));
        if self.fewest.is_worse_than(&last.fewest) {
            last.fewest = self.fewest;
        }
    }
}

impl<'b> Shortfalls<'b> {
    /// Gives the history a record of its own.
    pub fn record(&mut self, coverage: RecordCoverage, bodies: &'b dyn Bodies) {
        let record = HealthRecord::new(coverage, Some(self.queue.clone()));
        self.own = Some(Box::new(OwnRecord { record, stored: StoredValues::new(bodies) }));
    }

    /// Leaves the queue to a doctor that hears each entry first.
    pub fn share(&mut self) -> ShortfallQueue {
        self.own = None;
        self.queue.clone()
    }

    /// A snapshot does not show when a shortfall began, so only the shortfalls that it ends are taken from it.
    pub fn load(&mut self, state: &State, index: Index) {
        if let Some(own) = &mut self.own {
            own.record.load(state, &own.stored, Mark { index, ..mark(self.now) });
        }
        self.take_queue(false);
    }

    pub fn entry(&mut self, entry: &Replayed<'_>) {
        let time = EntryTime::of(entry).or(self.now.time);
        self.now = Stamp { index: entry.record.index, term: entry.record.term, time };
        if let Some(own) = &mut self.own {
            own.record.entry(entry, mark(self.now), &own.stored);
        }
        self.take_queue(true);
    }

    fn take_queue(&mut self, accepts_new: bool) {
        for JobShortfall { job, shortfall } in self.queue.take() {
            let Shortfall { from, until, fewest, has_varied, loss } = shortfall;
            let known = self.jobs.get_mut(&job).and_then(|lines| lines.current.take());
            let is_new = known.is_none();
            if is_new && (!accepts_new || from.index != self.now.index) {
                continue;
            }
            let (from, until) = (known.map_or(self.now, |known| known.from), until.map(|_| self.now));
            let line = ShortfallLine { from, until, fewest, has_varied, loss, times: 1, lasted: None };
            let listed = line.listed(self.now);
            if let Some(line) = listed.clone().filter(|_| is_new || until.is_some()) {
                self.edges.push(ShortfallEdge { job: job.clone(), line });
            }
            let lines = self.jobs.entry(job).or_default();
            match (until, listed) {
                (None, _) => lines.current = Some(line),
                (Some(_), Some(listed)) => listed.append_to(&mut lines.ended),
                (Some(_), None) => {}
            }
        }
    }

    /// The lines of one service, or of all, in order of their starts.
    pub fn lines(&self, job: Option<&JobKey>) -> Vec<(JobKey, ShortfallLine)> {
        let jobs = match job {
            Some(job) => Vec::from_iter(self.jobs.get_key_value(job)),
            None => Vec::from_iter(&self.jobs),
        };
        let mut all = Vec::new();
        for (job, JobLines { ended, current }) in jobs {
            let mut lines = ended.clone();
            if let Some(current) = current.as_ref().and_then(|current| current.listed(self.now)) {
                current.append_to(&mut lines);
            }
            all.extend(lines.into_iter().map(|line| (job.clone(), line)));
        }
        all.sort_by_key(|(_, line)| line.from.index);
        all
    }

    /// Forgets the lines that no later entry can change. Those of a job for which `is_needed` holds are all kept.
    pub fn forget_settled(&mut self, is_needed: impl Fn(&JobKey) -> bool) {
        self.edges.clear();
        self.jobs.retain(|job, lines| {
            let next = mark(lines.current.as_ref().map_or(self.now, |current| current.from));
            if !is_needed(job) {
                lines.ended.retain(|line| line.until.is_some_and(|until| next.is_within(SAME_SHORTFALL, mark(until))));
            }
            lines.current.is_some() || !lines.ended.is_empty()
        });
    }
}
