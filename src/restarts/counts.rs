//! How many allocations of each job run along the log, and what took down those that no longer do. Restarts and every
//! other shortfall are measured by it.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use super::Moment;
use super::clock::SECOND;
use crate::entry::message::Message;
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Job};
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::types::{Index, JobKey};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct AllocCounts {
    pub running: i64,
    /// Placed, not yet running.
    pub starting: i64,
    pub wanted: i64,
}

impl AllocCounts {
    /// `step` is 1 to count the allocation, and -1 to take it back.
    pub fn add(&mut self, alloc: &Alloc, step: i64) {
        match (alloc.client_status.as_str(), alloc.is_server_terminal()) {
            ("running", _) => self.running += step,
            ("pending", false) => self.starting += step,
            _ => {}
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LossKind {
    Drain,
    /// Somebody stopped it.
    Request,
    /// A new version of the job.
    Update,
    LostNode,
    Failure,
    /// Its tasks are started again in place.
    Restart,
    Preemption,
    /// Its tasks ended by themselves.
    End,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Loss {
    pub kind: LossKind,
    /// The node for a drain or a lost node, else the allocation.
    pub object: Id,
}

/// The counts of a group, or the sum over several, from a moment on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct CountSample {
    pub at: Moment,
    pub counts: AllocCounts,
    pub loss: Option<Loss>,
}

/// While an allocation could be restarted: from when it ran until it ended or was replaced.
#[derive(Debug)]
struct Tenure {
    group: Arc<str>,
    from: Index,
    until: Option<Index>,
}

/// A time in which too few allocations ran.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Shortfall {
    /// If the job has several.
    pub group: Option<Arc<str>>,
    pub from: Moment,
    /// `None` if it lasts to the end of the log.
    pub until: Option<Moment>,
    pub least: i64,
    /// At the first moment at which only `least` ran.
    pub wanted: i64,
    /// `None` if no allocation was lost, and the cluster just lacked the capacity to run them all.
    pub loss: Option<Loss>,
    /// How often it happened in a row.
    pub times: usize,
    /// In all, nanoseconds; `None` if the log has no times.
    pub lasted: Option<i64>,
}

#[derive(Debug, Default)]
pub(crate) struct JobCounts {
    /// Of type service: its allocations are to run for good.
    is_service: bool,
    /// Of type system or sysbatch: the count of a group is for each node.
    is_on_every_node: bool,
    groups: BTreeMap<Arc<str>, AllocCounts>,
    /// By group, in order of the log.
    samples: Vec<(Arc<str>, CountSample)>,
    tenures: HashMap<Id, Tenure>,
}

#[derive(Debug, Default)]
pub(crate) struct Counts {
    pub(super) jobs: HashMap<JobKey, JobCounts>,
    asked: HashMap<Id, Loss>,
}

/// Adds a shortfall to the one before it, or returns false.
type Join = fn(&mut Shortfall, &Shortfall) -> bool;

impl Counts {
    /// Forgets the past of all jobs without a remembered restart, except for shortfalls that can still change.
    pub(super) fn forget_settled(&mut self, state: &State, now: Moment, has_restart: impl Fn(&JobKey) -> bool) {
        self.asked.retain(|alloc, _| state.alloc(alloc).is_some());
        self.jobs.retain(|job, counts| {
            // A shortfall says how the deployment that caused it ended.
            let is_deploying = || state.deployments_of(job).any(|deployment| deployment.is_active());
            if has_restart(job) || counts.is_service && counts.samples.len() <= MOST_SAMPLES && is_deploying() {
                return true;
            }
            counts.tenures.retain(|alloc, tenure| tenure.until.is_none() && state.alloc(alloc).is_some());
            counts.forget_samples(now);
            counts.samples.len() > counts.groups.len()
                || state.job(job).is_some()
                || state.allocs_of(job).next().is_some()
        });
    }

    pub(super) fn base(&mut self, state: &State, at: Moment) {
        for counts in self.jobs.values_mut() {
            counts.groups.values_mut().for_each(|group| *group = AllocCounts::default());
        }
        for alloc in state.allocs() {
            self.jobs.entry(alloc.job_key.clone()).or_default().step(None, Some(alloc), at, None);
        }
        for job in state.jobs() {
            self.want(&job.key, Some(job), at);
        }
    }

    pub(super) fn entry(&mut self, entry: &Replayed<'_>, at: Moment) {
        if let Some(Ok(Message::AllocUpdateDesiredTransition(request))) = entry.message {
            let is_drain = request.evals.iter().any(|eval| eval.triggered_by == "node-drain");
            for alloc in request.allocs.0.iter().filter_map(|(id, _)| entry.state.alloc(&Id::new(id))) {
                let loss = match is_drain {
                    true => Loss { kind: LossKind::Drain, object: alloc.node_id.clone() },
                    false => Loss { kind: LossKind::Request, object: alloc.id.clone() },
                };
                self.asked.insert(alloc.id.clone(), loss);
            }
        }
        // First, since a purge takes the allocations with the job.
        for row in &entry.net.jobs {
            if row.before.map(|job| (&job.groups, job.stop)) != row.after.map(|job| (&job.groups, job.stop)) {
                self.want(row.key, row.after.map(|job| &**job), at);
            }
        }
        for row in &entry.net.allocs {
            let (before, after) = (row.before.map(|a| &**a), row.after.map(|a| &**a));
            let Some(alloc) = after.or(before) else { continue };
            let is_lost = before.is_some_and(is_running) && !after.is_some_and(is_running);
            let loss = is_lost.then(|| self.loss(alloc));
            let counts = self.jobs.entry(alloc.job_key.clone()).or_insert_with(|| {
                let mut counts = JobCounts::default();
                counts.want(entry.state.job(&alloc.job_key).map(|job| &**job), at);
                counts
            });
            counts.step(before, after, at, loss);
        }
    }

    /// Other jobs than services are counted from their first allocation on; many never have one.
    fn want(&mut self, key: &JobKey, job: Option<&Job>, at: Moment) {
        if job.is_some_and(|job| job.kind == "service") || self.jobs.contains_key(key) {
            self.jobs.entry(key.clone()).or_default().want(job, at);
        }
    }

    /// Every shortfall of one service, or of all. `end` is the last entry of the log.
    pub(super) fn shortfalls(&self, job: Option<&JobKey>, end: Moment, join: Join) -> Vec<(JobKey, Shortfall)> {
        let jobs: Vec<_> = match job {
            Some(job) => self.jobs.get_key_value(job).into_iter().collect(),
            None => self.jobs.iter().collect(),
        };
        let services = jobs.into_iter().filter(|(_, counts)| counts.is_service);
        let found =
            services.flat_map(|(job, counts)| counts.shortfalls(end, join).into_iter().map(|s| (job.clone(), s)));
        let mut all: Vec<(JobKey, Shortfall)> = found.collect();
        all.sort_by(|a, b| (a.1.from.index, &a.0).cmp(&(b.1.from.index, &b.0)));
        all
    }

    fn loss(&self, alloc: &Alloc) -> Loss {
        let of = |kind| Loss { kind, object: alloc.id.clone() };
        match alloc.client_status.as_str() {
            "lost" | "unknown" => Loss { kind: LossKind::LostNode, object: alloc.node_id.clone() },
            "failed" => of(LossKind::Failure),
            "pending" => of(LossKind::Restart),
            _ if !alloc.preempted_by.is_empty() => of(LossKind::Preemption),
            _ => match self.asked.get(&alloc.id) {
                Some(loss) => loss.clone(),
                None => of(if alloc.is_server_terminal() { LossKind::Update } else { LossKind::End }),
            },
        }
    }
}

fn is_running(alloc: &Alloc) -> bool {
    alloc.client_status == "running"
}

impl JobCounts {
    fn step(&mut self, before: Option<&Alloc>, after: Option<&Alloc>, at: Moment, loss: Option<Loss>) {
        let Some(alloc) = after.or(before) else { return };
        let group = &alloc.task_group;
        let counts = self.groups.entry(group.clone()).or_default();
        let old = *counts;
        before.into_iter().for_each(|alloc| counts.add(alloc, -1));
        after.into_iter().for_each(|alloc| counts.add(alloc, 1));
        if *counts != old {
            self.samples.push((group.clone(), CountSample { at, counts: *counts, loss }));
        }
        let is_over = after.is_none_or(|alloc| alloc.is_terminal() || !alloc.next.is_empty());
        match self.tenures.get_mut(&alloc.id) {
            Some(tenure) if is_over => _ = tenure.until.get_or_insert(at.index),
            None if is_running(alloc) && !is_over => {
                self.tenures.insert(alloc.id.clone(), Tenure { group: group.clone(), from: at.index, until: None });
            }
            _ => {}
        }
    }

    fn want(&mut self, job: Option<&Job>, at: Moment) {
        self.is_service = job.map_or(self.is_service, |job| job.kind == "service");
        self.is_on_every_node = job.map_or(self.is_on_every_node, |job| job.kind == "system" || job.kind == "sysbatch");
        let groups = job.filter(|job| !job.stop && !job.is_parent()).map(|job| &*job.groups).unwrap_or_default();
        for group in groups {
            self.groups.entry(group.name.clone()).or_default();
        }
        for (name, counts) in &mut self.groups {
            let wanted = groups.iter().find(|group| group.name == *name).map_or(0, |group| group.count);
            if std::mem::replace(&mut counts.wanted, wanted) != wanted {
                self.samples.push((name.clone(), CountSample { at, counts: *counts, loss: None }));
            }
        }
    }

    fn forget_samples(&mut self, now: Moment) {
        if self.samples.len() <= 1 {
            return;
        }
        let all = std::mem::take(&mut self.samples);
        for group in self.groups.keys() {
            let own: Vec<&CountSample> =
                all.iter().filter(|(name, _)| name == group).map(|(_, sample)| sample).collect();
            let kept = if self.is_service { unsettled(own, now) } else { Vec::from_iter(own.last().copied()) };
            self.samples.extend(kept.into_iter().map(|sample| (group.clone(), sample.clone())));
        }
        self.samples.sort_by_key(|(_, sample)| sample.at.index);
    }

    /// The task group of an allocation that ran once; empty if it is not known.
    pub(super) fn group_of(&self, alloc: &Id) -> Arc<str> {
        self.tenures.get(alloc).map_or_else(|| "".into(), |tenure| tenure.group.clone())
    }

    pub(super) fn group_names(&self) -> Vec<Arc<str>> {
        self.groups.keys().cloned().collect()
    }

    /// Whether an allocation ran, and had neither ended nor been replaced by that entry.
    pub(super) fn ran_until(&self, alloc: &Id, index: Index) -> bool {
        self.tenures.get(alloc).is_some_and(|tenure| tenure.until.is_none_or(|until| until > index))
    }

    /// The allocations of these groups that ran from before `first` until after `last`, in order.
    pub(super) fn running_through(&self, groups: &[Arc<str>], first: Index, last: Index) -> Vec<Id> {
        let ran = |tenure: &Tenure| tenure.from < first && tenure.until.is_none_or(|until| until > last);
        let ran = self.tenures.iter().filter(|(_, tenure)| ran(tenure) && groups.contains(&tenure.group));
        let mut ids: Vec<Id> = ran.map(|(id, _)| id.clone()).collect();
        ids.sort();
        ids
    }

    /// The sum over some groups, after each entry that changed one of them. Only the scheduler knows on which nodes a
    /// system job belongs, so such a job wants the allocations that it had before the entry `first`.
    pub(super) fn totals(&self, groups: &[Arc<str>], first: Index) -> Vec<CountSample> {
        let mut now: BTreeMap<&Arc<str>, AllocCounts> = BTreeMap::new();
        let mut totals: Vec<CountSample> = Vec::new();
        for (group, sample) in self.samples.iter().filter(|(group, _)| groups.contains(group)) {
            let mut own = sample.counts;
            if self.is_on_every_node && own.wanted > 0 {
                let before = now.get(group).filter(|_| sample.at.index >= first);
                own.wanted = before.map_or(own.running + own.starting, |before| before.wanted).max(own.running);
            }
            now.insert(group, own);
            let sum = |count: fn(&AllocCounts) -> i64| now.values().map(count).sum();
            let counts =
                AllocCounts { running: sum(|c| c.running), starting: sum(|c| c.starting), wanted: sum(|c| c.wanted) };
            totals.pop_if(|last| last.at.index == sample.at.index);
            totals.push(CountSample { at: sample.at, counts, loss: None });
        }
        totals
    }

    fn shortfalls(&self, end: Moment, join: Join) -> Vec<Shortfall> {
        let of_group = |group: &Arc<str>| {
            let samples = self.samples.iter().filter(|(name, _)| name == group).map(|(_, sample)| sample);
            let mut found = shortfalls(samples, |counts| counts.running < counts.wanted, end);
            found.retain(|found| {
                let is_over_at_once = found.until.is_some_and(|until| until.index == found.from.index);
                !is_over_at_once && (found.loss.is_some() || found.lasted > Some(STARTING))
            });
            found.dedup_by(|next, before| join(before, next));
            let name = Some(group.clone()).filter(|_| self.groups.len() > 1);
            found.iter_mut().for_each(|found| found.group.clone_from(&name));
            found
        };
        self.groups.keys().flat_map(of_group).collect()
    }
}

/// Groups that start are short of allocations for a while.
pub(crate) const STARTING: i64 = 60 * SECOND;

/// Shortfalls of one kind that come so soon after each other are one.
const SOON: i64 = 60 * SECOND;

/// A group that flaps without a pause begins a new shortfall after this many samples.
const MOST_SAMPLES: usize = 1024;

/// The samples of a group that later entries can still make part of a shortfall, after one that they start from.
fn unsettled(mut samples: Vec<&CountSample>, now: Moment) -> Vec<&CountSample> {
    let is_low = |sample: &CountSample| sample.counts.running < sample.counts.wanted;
    let (is_full, mut next_low) = (samples.len() > MOST_SAMPLES, now);
    let is_calm = |sample: &&CountSample| {
        if is_low(sample) {
            next_low = sample.at;
            return false;
        }
        is_full || next_low.time.zip(sample.at.time).is_none_or(|(next, at)| next.saturating_sub(at) >= SOON)
    };
    samples.drain(..samples.iter().rposition(is_calm).unwrap_or(0));
    if samples.len() > MOST_SAMPLES {
        // One endless shortfall, which needs only its beginning, its worst moment and its present.
        let loss = samples.iter().position(|sample| is_low(sample) && sample.loss.is_some());
        let rest = samples.split_off(loss.unwrap_or(1) + 1);
        samples.extend(rest.iter().min_by_key(|sample| sample.counts.running).into_iter().chain(rest.last()));
    }
    samples
}

/// The times in which too few ran, in order. `end` is the last entry of the log.
pub(super) fn shortfalls<'s>(
    samples: impl IntoIterator<Item = &'s CountSample>,
    is_low: impl Fn(AllocCounts) -> bool,
    end: Moment,
) -> Vec<Shortfall> {
    let mut found: Vec<Shortfall> = Vec::new();
    for CountSample { at: from, counts, loss } in samples {
        let open = found.last_mut().filter(|last| last.until.is_none());
        if !is_low(*counts) {
            open.into_iter().for_each(|open| open.until = Some(*from));
            continue;
        }
        let (from, loss, AllocCounts { running: least, wanted, .. }) = (*from, loss.clone(), *counts);
        match open.filter(|open| open.loss.is_some() || loss.is_none()) {
            Some(open) => open.note_low(least, wanted),
            None => {
                // What is missing while a group starts counts from the first allocation that is lost.
                found.pop_if(|last| last.until.is_none());
                found.push(Shortfall { group: None, from, until: None, least, wanted, loss, times: 1, lasted: None });
            }
        }
    }
    for Shortfall { from, until, lasted, .. } in &mut found {
        let until = until.unwrap_or(end).time;
        *lasted = until.zip(from.time).map(|(until, from)| until.saturating_sub(from).max(0));
    }
    found
}

impl Shortfall {
    fn note_low(&mut self, running: i64, wanted: i64) {
        if running < self.least {
            (self.least, self.wanted) = (running, wanted);
        }
    }

    /// Adds a later one of the same kind, if that is what `next` is.
    pub(super) fn takes_in(&mut self, next: &Shortfall) -> bool {
        let kind = |shortfall: &Shortfall| shortfall.loss.as_ref().map(|loss| loss.kind);
        let gap = self.until.and_then(|until| Some(next.from.time?.saturating_sub(until.time?)));
        let is_next = kind(self) == kind(next) && gap.is_some_and(|gap| gap < SOON);
        if is_next {
            self.until = next.until;
            self.note_low(next.least, next.wanted);
            self.times += next.times;
            self.lasted = Some(self.lasted.unwrap_or(0).saturating_add(next.lasted.unwrap_or(0)));
        }
        is_next
    }
}
