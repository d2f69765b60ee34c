//! Why a job runs nothing although it has no problem: somebody stopped it, purged it or scaled it to 0.

use std::collections::HashMap;
use std::fmt;

use crate::acts::job_changes::JobChange;
use crate::acts::senders::Sender;
use crate::acts::{Act, ActStanding, Effect, JobAction, JobEdit, VersionSource, job_name};
use crate::fsm::row::Job;
use crate::fsm::state::State;
use crate::replay::{Rebased, Replayed, Subscriber};
use crate::types::{Index, JobKey, Term};
use crate::words::times;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum IdleReason {
    Stopped,
    ScaledToZero,
    /// The counts of its other groups, if it has any, are unknown.
    GroupScaledToZero,
    Purged,
    Collected,
    /// One of those two, or a restore removed it.
    Gone,
}

impl IdleReason {
    fn of(job: Option<&Job>) -> Option<Self> {
        match job {
            None => Some(IdleReason::Gone),
            Some(job) if job.stop => Some(IdleReason::Stopped),
            Some(job) => job.groups.iter().all(|group| group.count == 0).then_some(IdleReason::ScaledToZero),
        }
    }
}

/// Follows one job through a replay.
pub struct IdleWatch {
    job: JobKey,
    reason: Option<IdleReason>,
    /// The entry that gave the reason, if it was replayed.
    since: Option<Index>,
    has_existed: bool,
}

impl IdleWatch {
    pub fn new(job: JobKey) -> Self {
        IdleWatch { job, reason: None, since: None, has_existed: false }
    }

    fn look(&mut self, state: &State, index: Option<Index>) {
        let job = state.job(&self.job);
        self.has_existed |= job.is_some();
        let reason = IdleReason::of(job.map(|job| &**job));
        if reason != self.reason {
            (self.reason, self.since) = (reason, index);
        }
    }

    /// `acts` are those of the same replay, in order.
    pub fn finish(self, acts: &[Act]) -> Option<IdleJob> {
        let reason = self.reason?;
        let last = IdleJob::of_acts(&self.job, acts);
        let is_gone = |idle: &IdleJob| matches!(idle.reason, IdleReason::Purged | IdleReason::Collected);
        let last = last.map(|idle| match idle.reason {
            IdleReason::GroupScaledToZero => IdleJob { reason: IdleReason::ScaledToZero, ..idle },
            _ => idle,
        });
        if let Some(idle) = last.filter(|idle| idle.reason == reason || reason == IdleReason::Gone && is_gone(idle)) {
            return Some(idle);
        }
        let act = acts.iter().find(|act| Some(act.index()) == self.since && act.on_job(&self.job).is_some());
        self.has_existed.then(|| IdleJob { job: self.job, reason, act: act.cloned() })
    }
}

impl Subscriber for IdleWatch {
    fn base(&mut self, state: &State, _: Index, _: Term) {
        self.look(state, None);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        if entry.net.jobs.iter().any(|row| *row.key == self.job) {
            self.look(entry.state, Some(entry.record.index));
        }
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.look(rebased.state, None);
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        self.look(restored.state, None);
    }
}

pub struct IdleJob {
    job: JobKey,
    reason: IdleReason,
    act: Option<Act>,
}

impl IdleJob {
    /// From acts alone, in order. They show that every count is 0 only if they include the registration.
    pub fn of_acts(job: &JobKey, acts: &[Act]) -> Option<Self> {
        let (mut idle, mut counts) = (None, None);
        for act in acts.iter().filter(|act| act.effect != Effect::Nothing && act.standing <= ActStanding::Unproven) {
            let was_zero = is_zero(counts.as_ref());
            let action = act.on_job(job);
            action.iter().for_each(|action| follow_counts(&mut counts, action));
            let reason = match action.as_deref() {
                Some(
                    JobAction::Stopped
                    | JobAction::Changed(JobEdit::Stopped, ..)
                    | JobAction::Version { made_by: VersionSource::Stop, .. },
                ) => IdleReason::Stopped,
                Some(JobAction::Purged) => IdleReason::Purged,
                Some(JobAction::Collected) => IdleReason::Collected,
                Some(JobAction::Changed(..))
                    if was_zero && is_zero(counts.as_ref()) && matches!(idle, Some((IdleReason::ScaledToZero, _))) =>
                {
                    continue;
                }
                Some(JobAction::Changed(..) | JobAction::ScaledTo(_)) if is_zero(counts.as_ref()) => {
                    IdleReason::ScaledToZero
                }
                Some(JobAction::Changed(_, Some(changes)) | JobAction::Version { changes: Some(changes), .. })
                    if counts.is_none() && is_scaling_to_zero(changes) =>
                {
                    IdleReason::GroupScaledToZero
                }
                Some(
                    JobAction::Registered(..)
                    | JobAction::ScaledTo(_)
                    | JobAction::RegisteredOrUpdated(..)
                    | JobAction::Changed(..)
                    | JobAction::Version { .. }
                    | JobAction::Restored { .. },
                ) => {
                    idle = None;
                    continue;
                }
                _ => continue,
            };
            // Who stopped a job says more than that it was collected later.
            if reason != IdleReason::Collected || idle.is_none() {
                idle = Some((reason, act));
            }
        }
        idle.map(|(reason, act)| IdleJob { job: job.clone(), reason, act: Some(act.clone()) })
    }
}

/// The count of each group.
type GroupCounts = HashMap<String, i64>;

fn is_zero(counts: Option<&GroupCounts>) -> bool {
    counts.is_some_and(|counts| !counts.is_empty() && counts.values().all(|count| *count == 0))
}

/// `counts` is `None` while it is unknown.
fn follow_counts(counts: &mut Option<GroupCounts>, action: &JobAction) {
    match action {
        JobAction::Registered(groups) | JobAction::RegisteredOrUpdated(groups) | JobAction::ScaledTo(groups) => {
            *counts =
                (!groups.is_empty()).then(|| groups.iter().map(|group| (group.name.clone(), group.count)).collect());
        }
        JobAction::Changed(_, Some(changes)) => {
            for change in changes {
                match (change, counts.as_mut()) {
                    (JobChange::Count { group, to, .. }, Some(counts)) => _ = counts.insert(group.clone(), *to),
                    (JobChange::Group { .. }, _) => *counts = None,
                    _ => {}
                }
            }
        }
        JobAction::Changed(_, None) | JobAction::Restored { .. } => *counts = None,
        _ => {}
    }
}

fn is_scaling_to_zero(changes: &[JobChange]) -> bool {
    let counts =
        changes.iter().filter_map(|change| if let JobChange::Count { to, .. } = change { Some(*to) } else { None });
    counts.max() == Some(0)
}

impl fmt::Display for IdleJob {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match self.reason {
            IdleReason::Stopped => "was stopped",
            IdleReason::ScaledToZero => "was scaled to 0",
            IdleReason::GroupScaledToZero => "had a group scaled to 0",
            IdleReason::Purged => "was purged",
            IdleReason::Collected => "was garbage-collected",
            IdleReason::Gone => "was removed",
        };
        write!(f, "{} {what}", job_name(&self.job))?;
        let Some(act) = &self.act else { return f.write_str("; the entry that did it is not in the evidence") };
        if act.sender != Sender::Unnamed {
            write!(f, " by {}", act.sender)?;
        }
        let time = act.at.time.map(|at| format!("{}, ", times::of_entry(at))).unwrap_or_default();
        write!(f, " at {time}entry {}", act.index())
    }
}
