//! Counts the allocations that ran while a job was restarted. It uses the phases of the health record, with one
//! exception: an allocation that was told to stop counts as running until it has ended, because it still serves
//! requests.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use super::Moment;
use crate::cluster::health::counts::AllocPhase;
use crate::cluster::model::replacements::is_in_service;
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Job, is_on_every_node};
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::types::{Index, JobKey};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct AllocCounts {
    pub running: i64,
    /// The allocations that are placed, but not yet running.
    pub starting: i64,
    pub wanted: i64,
}

impl AllocCounts {
    /// Counts an allocation if `step` is 1, and takes it back if `step` is -1.
    pub fn add(&mut self, alloc: &Alloc, step: i64) {
        match AllocPhase::of_row(alloc) {
            AllocPhase::Working | AllocPhase::Stopping => self.running += step,
            AllocPhase::Pending => self.starting += step,
            _ => {}
        }
    }
}

/// The counts of a group, or their sum over several groups, after a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct CountSample {
    pub at: Moment,
    pub counts: AllocCounts,
}

/// The counts of some groups during a restart, from two sources.
pub(super) struct CountSeries {
    /// The counts as the server saw them, in order of index.
    pub seen: Vec<CountSample>,
    /// The counts by the task events of clients, in order of time.
    pub reported: Vec<CountSample>,
}

/// The entries during which an allocation could be restarted: from when it ran until it ended or was replaced.
#[derive(Debug)]
struct Lifetime {
    group: Arc<str>,
    from: Index,
    until: Option<Index>,
    /// The entries during which the allocation was replaced, for each time that it has returned from a disconnect.
    absences: Vec<Range<Index>>,
}

impl Lifetime {
    /// A lifetime that is not over counts as ending after every entry.
    fn end(&self) -> Index {
        self.until.unwrap_or(Index(u64::MAX))
    }

    /// Returns true if the allocation had not ended by `last`, and was not absent between the two entries.
    fn lasts_through(&self, first: Index, last: Index) -> bool {
        self.until.is_none_or(|until| until > last)
            && self.absences.iter().all(|absence| absence.end <= first || absence.start > last)
    }
}

#[derive(Debug, Default)]
pub(crate) struct JobCounts {
    /// True for a system or sysbatch job, in which the count of a group applies to each node.
    is_on_every_node: bool,
    groups: BTreeMap<Arc<str>, AllocCounts>,
    /// The samples with the names of their groups, in the order of the log.
    samples: Vec<(Arc<str>, CountSample)>,
    lifetimes: HashMap<Id, Lifetime>,
    /// The allocations that have a lifetime, by [`Lifetime::end`].
    ends: BTreeMap<Index, BTreeSet<Id>>,
}

#[derive(Debug, Default)]
pub(crate) struct Counts {
    pub(super) jobs: HashMap<JobKey, JobCounts>,
}

impl Counts {
    /// Forgets the past of all jobs without a remembered restart.
    pub(super) fn forget_settled(&mut self, state: &State, has_restart: impl Fn(&JobKey) -> bool) {
        self.jobs.retain(|job, counts| {
            if has_restart(job) {
                return true;
            }
            counts.lifetimes.retain(|alloc, lifetime| lifetime.until.is_none() && state.alloc(alloc).is_some());
            counts.ends.retain(|_, allocs| {
                allocs.retain(|alloc| counts.lifetimes.contains_key(alloc));
                !allocs.is_empty()
            });
            counts.forget_samples();
            is_in_state(job, state)
        });
    }

    pub(super) fn base(&mut self, state: &State, at: Moment) {
        for counts in self.jobs.values_mut() {
            for group in counts.groups.values_mut() {
                *group = AllocCounts::default();
            }
        }
        for alloc in state.allocs() {
            self.jobs.entry(alloc.job_key.clone()).or_default().update_alloc(None, Some(alloc), at);
        }
        for job in state.jobs() {
            self.set_wanted(&job.key, Some(job), at);
        }
    }

    pub(super) fn entry(&mut self, entry: &Replayed<'_>, at: Moment) {
        // Jobs come first, because a purge removes the allocations together with the job.
        for row in &entry.net.jobs {
            if row.before.map(|job| (&job.groups, job.stop)) != row.after.map(|job| (&job.groups, job.stop)) {
                self.set_wanted(row.key, row.after.map(|job| &**job), at);
            }
        }
        for row in &entry.net.allocs {
            let before = row.before.map(|a| &**a);
            let after = row.after.map(|a| &**a);
            let Some(alloc) = after.or(before) else { continue };
            let counts = self.jobs.entry(alloc.job_key.clone()).or_insert_with(|| {
                let mut counts = JobCounts::default();
                counts.set_wanted(entry.state.job(&alloc.job_key).map(|job| &**job), at);
                counts
            });
            counts.update_alloc(before, after, at);
        }
    }

    /// Updates the wanted counts. A job that is not a service is counted only from its first allocation, because many
    /// never have one.
    fn set_wanted(&mut self, key: &JobKey, job: Option<&Job>, at: Moment) {
        if job.is_some_and(|job| job.kind == "service") || self.jobs.contains_key(key) {
            self.jobs.entry(key.clone()).or_default().set_wanted(job, at);
        }
    }
}

/// Returns true if the state has the job or one of its allocations, which can outlast it.
pub(super) fn is_in_state(job: &JobKey, state: &State) -> bool {
    state.job(job).is_some() || state.allocs_of(job).next().is_some()
}

fn is_running(alloc: &Alloc) -> bool {
    alloc.client_status == "running"
}

impl JobCounts {
    fn update_alloc(&mut self, before: Option<&Alloc>, after: Option<&Alloc>, at: Moment) {
        let Some(alloc) = after.or(before) else { return };
        let group = &alloc.task_group;
        let counts = self.groups.entry(group.clone()).or_default();
        let old = *counts;
        if let Some(alloc) = before {
            counts.add(alloc, -1);
        }
        if let Some(alloc) = after {
            counts.add(alloc, 1);
        }
        if *counts != old {
            self.samples.push((group.clone(), CountSample { at, counts: *counts }));
        }
        self.update_lifetime(alloc, after.is_none(), at);
    }

    fn update_lifetime(&mut self, alloc: &Alloc, is_deleted: bool, at: Moment) {
        let is_linked = !alloc.next.is_empty();
        let is_over = is_deleted || alloc.is_terminal() || (is_linked && !is_in_service(alloc));
        let old_end = self.lifetimes.get(&alloc.id).map(Lifetime::end);
        match self.lifetimes.get_mut(&alloc.id) {
            Some(lifetime) if is_over => {
                lifetime.until.get_or_insert(at.index);
            }
            // The allocation has returned from a disconnect, although it had been replaced.
            Some(lifetime) if is_linked => {
                if let Some(left) = lifetime.until.take() {
                    lifetime.absences.push(left..at.index);
                }
            }
            None if is_running(alloc) && !is_over => {
                let mut absences = Vec::new();
                if is_linked {
                    absences.push(Index(0)..at.index);
                }
                let lifetime = Lifetime { group: alloc.task_group.clone(), from: at.index, until: None, absences };
                self.lifetimes.insert(alloc.id.clone(), lifetime);
            }
            _ => {}
        }
        if let Some(end) = self.lifetimes.get(&alloc.id).map(Lifetime::end)
            && old_end != Some(end)
        {
            if let Some(allocs) = old_end.and_then(|old| self.ends.get_mut(&old)) {
                allocs.remove(&alloc.id);
            }
            self.ends.entry(end).or_default().insert(alloc.id.clone());
        }
    }

    fn set_wanted(&mut self, job: Option<&Job>, at: Moment) {
        if let Some(job) = job {
            self.is_on_every_node = is_on_every_node(job.kind.as_str());
        }
        let groups = job.filter(|job| !job.stop && !job.is_parent()).map(|job| &*job.groups).unwrap_or_default();
        for group in groups {
            self.groups.entry(group.name.clone()).or_default();
        }
        for (name, counts) in &mut self.groups {
            let wanted = groups.iter().find(|group| group.name == *name).map_or(0, |group| group.count);
            if std::mem::replace(&mut counts.wanted, wanted) != wanted {
                self.samples.push((name.clone(), CountSample { at, counts: *counts }));
            }
        }
    }

    /// Keeps the last sample of each group.
    fn forget_samples(&mut self) {
        let last: BTreeMap<_, _> = self.samples.drain(..).collect();
        self.samples = last.into_iter().collect();
        self.samples.sort_by_key(|(_, sample)| sample.at.index);
    }

    /// Returns the task group of an allocation that has run. It is empty if the allocation is unknown.
    pub(super) fn group_of(&self, alloc: &Id) -> Arc<str> {
        self.lifetimes.get(alloc).map_or_else(|| "".into(), |lifetime| lifetime.group.clone())
    }

    pub(super) fn group_names(&self) -> Vec<Arc<str>> {
        self.groups.keys().cloned().collect()
    }

    /// Returns true if an allocation ran, and had neither ended nor been replaced by that entry.
    pub(super) fn ran_until(&self, alloc: &Id, index: Index) -> bool {
        self.lifetimes.get(alloc).is_some_and(|lifetime| lifetime.lasts_through(index, index))
    }

    /// Returns true if the allocation had outlived a replacement by that entry. `nomad job restart` then skips it.
    pub(super) fn had_returned(&self, alloc: &Id, index: Index) -> bool {
        self.lifetimes.get(alloc).is_some_and(|lifetime| lifetime.absences.iter().any(|absence| absence.end <= index))
    }

    /// The allocations of these groups that ran from before `first` until after `last`, in order.
    pub(super) fn running_through(&self, groups: &[Arc<str>], first: Index, last: Index) -> Vec<Id> {
        let ran = |lifetime: &Lifetime| lifetime.from < first && lifetime.lasts_through(first, last);
        let is_wanted = |id: &&Id| {
            self.lifetimes.get(*id).is_some_and(|lifetime| ran(lifetime) && groups.contains(&lifetime.group))
        };
        let mut ids: Vec<_> =
            self.ends.range(last..).flat_map(|(_, allocs)| allocs).filter(is_wanted).cloned().collect();
        ids.sort();
        ids
    }

    /// Sums the counts of some groups, both before the `entries` and after each of them that changed a count.
    ///
    /// Only the scheduler knows on which nodes a system job belongs. So such a job is taken to want the allocations
    /// that it had before the entry `first`, which is one of the `entries`.
    pub(super) fn totals(&self, groups: &[Arc<str>], first: Index, entries: RangeInclusive<Index>) -> Vec<CountSample> {
        let position = self.samples.partition_point(|(_, sample)| sample.at.index < *entries.start());
        let (earlier, later) = self.samples.split_at(position);
        let last_of = |wanted: &Arc<str>| earlier.iter().rposition(|(group, _)| group == wanted);
        let opening: BTreeSet<_> = groups.iter().filter_map(last_of).collect();
        let within = later.iter().take_while(|(_, sample)| entries.contains(&sample.at.index));
        let samples = opening.iter().filter_map(|&position| earlier.get(position)).chain(within);
        let mut now: BTreeMap<&Arc<str>, AllocCounts> = BTreeMap::new();
        let mut totals: Vec<CountSample> = Vec::new();
        for (group, sample) in samples.filter(|(group, _)| groups.contains(group)) {
            let mut of_group = sample.counts;
            if self.is_on_every_node && of_group.wanted > 0 {
                let wanted = match now.get(group) {
                    Some(before) if sample.at.index >= first => before.wanted,
                    _ => of_group.running + of_group.starting,
                };
                of_group.wanted = wanted.max(of_group.running);
            }
            now.insert(group, of_group);
            let sum = |count: fn(&AllocCounts) -> i64| now.values().map(count).sum();
            let counts =
                AllocCounts { running: sum(|c| c.running), starting: sum(|c| c.starting), wanted: sum(|c| c.wanted) };
            totals.pop_if(|last| last.at.index == sample.at.index);
            totals.push(CountSample { at: sample.at, counts });
        }
        totals
    }
}
