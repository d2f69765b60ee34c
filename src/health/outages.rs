//! The stretches in which less of a service or a system job works than is wanted.
//!
//! A *shortfall* lasts while the counts are too low. An *outage* is one or more shortfalls without a steady run between
//! them: it goes on through retries and through the short runs between two crashes. Once the tasks have run steadily,
//! the outage is over, and its end is the moment at which the last of them began to work.

use std::cell::RefCell;
use std::rc::Rc;

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use super::capacity::{Capacity, LowestCapacity};
use super::counts::AllocPhase;
use super::supply::Supply;
use super::thresholds::UNRELATED_FAILURES;
use super::{HealthRecord, Mark};
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Job};
use crate::fsm::state::State;
use crate::types::JobKey;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Outage {
    pub since: Mark,
    /// True if the outage began because a working allocation was lost, rather than because the job asked for more.
    pub began_with_loss: bool,
    pub lowest: LowestCapacity,
    /// The worst count, which can be that of a single group.
    pub fewest_running: Option<Supply>,
    /// `None` while too few allocations work.
    pub recovery: Option<Recovery>,
    /// The current or last shortfall.
    shortfall: Shortfall,
    /// The version whose crashes only an earlier replay saw. Nothing shows how long its tasks ran between them.
    doubted_version: Option<u64>,
}

/// An outage that is over. A later crash can show that it was part of a crash loop.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PastOutage {
    pub since: Mark,
    pub until: Mark,
    pub lowest: LowestCapacity,
    pub fewest_running: Option<Supply>,
}

/// Everything that the job wants has worked since `at`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Recovery {
    pub at: Mark,
    /// The outage is over when this much time has passed since `at` without another loss.
    pub probation: SignedDuration,
}

/// An unbroken time in which too few allocations worked.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Shortfall {
    pub from: Mark,
    /// `None` while it lasts.
    pub until: Option<Mark>,
    /// The counts at the first moment at which the fewest allocations worked.
    pub fewest: Supply,
    /// More than the fewest have worked for a part of the time.
    pub has_varied: bool,
    /// `None` if no allocation was lost, and the job only waits for what it asked for.
    pub loss: Option<Loss>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    pub kind: LossKind,
    /// The node for a drain or a lost node, and otherwise the allocation.
    pub object: Id,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LossKind {
    Drain,
    /// Somebody stopped the allocation.
    Request,
    /// The scheduler stopped the allocation, mostly for a new version of the job.
    Update,
    LostNode,
    Failure,
    /// The allocation's tasks are started again in place.
    Restart,
    Preemption,
    /// The allocation's tasks ended by themselves.
    End,
}

/// Carries the shortfalls of services from the record to a history.
pub type ShortfallQueue = Rc<RefCell<Vec<JobShortfall>>>;

pub struct JobShortfall {
    pub job: JobKey,
    pub shortfall: Shortfall,
}

impl Loss {
    /// Says why an allocation no longer works. `is_drained` is true if a drain marked it for migration.
    pub fn of(alloc: &Alloc, is_drained: bool) -> Self {
        let kind = match alloc.client_status.as_str() {
            "lost" | "unknown" => LossKind::LostNode,
            "failed" => LossKind::Failure,
            _ if !alloc.preempted_by.is_empty() => LossKind::Preemption,
            _ if !alloc.is_terminal() => LossKind::Restart,
            _ if is_drained => LossKind::Drain,
            _ if alloc.transition.migrate == Some(true) => LossKind::Request,
            _ if alloc.is_server_terminal() => LossKind::Update,
            _ => LossKind::End,
        };
        let is_of_node = matches!(kind, LossKind::Drain | LossKind::LostNode);
        Loss { kind, object: if is_of_node { &alloc.node_id } else { &alloc.id }.clone() }
    }
}

impl Outage {
    fn begin(now: Mark, capacity: Capacity, fewest: Supply, loss: Option<Loss>) -> Self {
        Outage {
            since: now,
            began_with_loss: loss.is_some(),
            lowest: LowestCapacity::new(capacity, now),
            fewest_running: None,
            recovery: None,
            shortfall: Shortfall { from: now, until: None, fewest, has_varied: false, loss },
            doubted_version: None,
        }
    }

    /// Without times, nothing shows how long a task has run, so the outage is over as soon as everything works.
    pub fn is_over(&self, now: Mark) -> bool {
        self.recovery.is_some_and(|recovery| !now.is_within(recovery.probation, recovery.at))
    }

    fn into_past(self) -> Option<PastOutage> {
        let Outage { since, lowest, fewest_running, recovery, .. } = self;
        Some(PastOutage { since, until: recovery?.at, lowest, fewest_running })
    }

    /// Moves the start of an outage that a snapshot shows to the earliest time that the evidence supports.
    pub(super) fn backdate(&mut self, since: Mark, lowest_since: Mark) {
        (self.since, self.began_with_loss) = (since, false);
        self.lowest = LowestCapacity::partial(self.lowest.capacity, lowest_since);
    }
}

impl HealthRecord {
    /// Brings the job's outage up to date with its counts, after the current entry has changed them.
    pub(super) fn follow_outage(&mut self, job: &Job, state: &State) {
        let now = self.now;
        let Some(allocs) = self.jobs.get_mut(&job.key).map(|tracked| &mut tracked.allocs) else { return };
        let (loss, capacity) = (allocs.loss.take(), Capacity::of(job, &allocs.groups));
        let has_restarted = std::mem::take(&mut allocs.has_restarted);
        let (Some(capacity), Some(fewest)) = (capacity.filter(|capacity| capacity.is_short()), Supply::of(job, allocs))
        else {
            allocs.whole_since = capacity.map(|_| allocs.whole_since.filter(|_| !has_restarted).unwrap_or(now));
            self.changes.nodes.append(&mut allocs.lost_on);
            return self.recover(job, state);
        };
        allocs.whole_since = None;
        let running = Some(fewest.clone());
        let mut news = Vec::new();
        let outage = match &mut allocs.outage {
            Some(outage) if !outage.is_over(now) => {
                // A loss begins a new shortfall, so that it is not blamed for the time before it.
                if outage.recovery.take().is_some() || (loss.is_some() && outage.shortfall.loss.is_none()) {
                    let next = Shortfall { from: now, until: None, fewest, has_varied: false, loss };
                    let last = std::mem::replace(&mut outage.shortfall, next);
                    news.extend(last.until.is_none().then_some(Shortfall { until: Some(now), ..last }));
                    news.push(outage.shortfall.clone());
                } else if fewest.is_worse_than(&outage.shortfall.fewest) {
                    (outage.shortfall.fewest, outage.shortfall.has_varied) = (fewest, true);
                    news.push(outage.shortfall.clone());
                } else if fewest.running > outage.shortfall.fewest.running && !outage.shortfall.has_varied {
                    outage.shortfall.has_varied = true;
                    news.push(outage.shortfall.clone());
                }
                outage.lowest = outage.lowest.followed_by(capacity, now);
                outage
            }
            over => {
                allocs.past_outages.extend(over.take().and_then(|outage| outage.into_past()));
                allocs.past_outages.retain(|past| now.is_within(UNRELATED_FAILURES, past.until));
                let outage = over.insert(Box::new(Outage::begin(now, capacity, fewest, loss)));
                news.push(outage.shortfall.clone());
                outage
            }
        };
        outage.fewest_running = Supply::worse(outage.fewest_running.take(), running);
        if job.kind == "service" {
            self.announce(&job.key, news);
        }
    }

    /// Continues an outage that an earlier replay saw begin at `since`. `is_crash_loop` is true if the job's current
    /// version was crash-looping then. Such an outage may go on although everything works at the moment.
    pub fn recall_outage(&mut self, job: &Job, since: Mark, is_crash_loop: bool, state: &State) {
        let now = self.now;
        let mut tasks = state.allocs_of(&job.key).flat_map(|alloc| &self.alloc(&alloc.id).tasks);
        let is_in_doubt = is_crash_loop && !tasks.any(|task| task.run.as_ref().is_some_and(|run| run.count > 1));
        let Some(allocs) = self.jobs.get_mut(&job.key).map(|tracked| &mut tracked.allocs) else { return };
        if is_crash_loop
            && allocs.outage.as_ref().is_none_or(|outage| outage.is_over(now))
            && let (Some(whole_since), Some(capacity), Some(supply)) =
                (allocs.whole_since, Capacity::of(job, &allocs.groups), Supply::of(job, allocs))
        {
            let mut outage = Outage::begin(whole_since, capacity, supply, None);
            outage.shortfall.until = Some(whole_since);
            outage.recovery = Some(Recovery { at: whole_since, probation: UNRELATED_FAILURES });
            allocs.outage = Some(Box::new(outage));
        }
        let Some(outage) = allocs.outage.as_mut().filter(|outage| !outage.is_over(now)) else { return };
        outage.doubted_version = is_in_doubt.then_some(job.version);
        if since.index < outage.since.index {
            outage.since = since;
            outage.lowest.is_partial = true;
        }
        if outage.recovery.is_some() {
            self.recover(job, state);
        }
    }

    /// Notes that the job lacks nothing, and how long its tasks must run before the outage is over.
    fn recover(&mut self, job: &Job, state: &State) {
        let now = self.now;
        let Some(outage) = self.job(&job.key).allocs.outage.as_deref().filter(|outage| !outage.is_over(now)) else {
            return;
        };
        let at = outage.recovery.map_or(now, |recovery| recovery.at);
        let is_in_doubt = outage.doubted_version == Some(job.version) && !job.stop;
        let probation = if is_in_doubt { UNRELATED_FAILURES } else { self.probation(job, at, state) };
        let recovery = Recovery { at, probation };
        self.end_shortfall(&job.key, recovery, job.kind == "service");
    }

    /// How long after `at` the job has enough allocations that have run steadily since they last failed.
    fn probation(&self, job: &Job, at: Mark, state: &State) -> SignedDuration {
        let allocs = &self.job(&job.key).allocs;
        let needs = self.job(&job.key).needs.as_deref();
        let of_group = allocs.groups.iter().zip(job.groups.iter()).filter(|_| !job.stop).filter_map(|(group, spec)| {
            let own =
                allocs.unsettled.iter().filter(|id| state.alloc(id).is_some_and(|row| row.task_group == group.name));
            let working = own.map(|id| self.alloc(id)).filter(|alloc| alloc.phase == Some(AllocPhase::Working));
            let is_essential = |task: &str| needs.is_none_or(|needs| !needs.works_without(&group.name, task));
            let mut waits =
                Vec::from_iter(working.filter_map(|alloc| alloc.steady_from(at, is_essential)?.elapsed(at)));
            waits.sort_unstable();
            let spare = if job.kind == "system" { 0 } else { group.count.working - spec.count };
            waits.into_iter().nth_back(usize::try_from(spare).unwrap_or(0))
        });
        of_group.fold(SignedDuration::ZERO, SignedDuration::max)
    }

    fn end_shortfall(&mut self, job: &JobKey, recovery: Recovery, is_announced: bool) {
        let Some(outage) = self.jobs.get_mut(job).and_then(|tracked| tracked.allocs.outage.as_mut()) else { return };
        if outage.recovery.replace(recovery).is_none() {
            (outage.lowest, outage.shortfall.until) = (outage.lowest.ended(recovery.at), Some(recovery.at));
            let ended = Vec::from_iter(is_announced.then(|| outage.shortfall.clone()));
            self.announce(job, ended);
        }
    }

    /// Ends the shortfall of a job that no longer exists, or that the record is about to forget.
    pub(super) fn abandon_shortfall(&mut self, job: &JobKey, at: Mark) {
        let is_service = !self.system_jobs.contains(job);
        self.end_shortfall(job, Recovery { at, probation: SignedDuration::ZERO }, is_service);
    }

    pub(super) fn interrupt_shortfalls(&mut self, at: Mark) {
        for job in Vec::from_iter(self.jobs.keys().cloned()) {
            self.abandon_shortfall(&job, at);
        }
    }

    fn announce(&self, job: &JobKey, shortfalls: Vec<Shortfall>) {
        if let Some(listener) = &self.listener {
            let news = shortfalls.into_iter().map(|shortfall| JobShortfall { job: job.clone(), shortfall });
            listener.borrow_mut().extend(news);
        }
    }

    /// The jobs that lost an allocation with this node, and still have fewer than they want.
    pub fn jobs_hurt_by<'r>(&'r self, node: &'r Id) -> impl Iterator<Item = &'r JobKey> {
        self.jobs.iter().filter(|(_, job)| job.allocs.lost_on.contains(node)).map(|(key, _)| key)
    }
}
