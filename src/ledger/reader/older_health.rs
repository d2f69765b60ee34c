//! Derives the status of a job or a node from its acts, for the entries whose health an older schema did not record.
//!
//! They show who stopped, purged or scaled a job. They do not show what ran, so they never show that a job is healthy.

use std::collections::HashMap;

use super::LedgerFile;
use crate::cluster::acts::job_changes::JobChange;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Act, ActValidity, Action, Effect, JobAction, JobEdit, NodeAction, Subject, VersionSource};
use crate::doctor::{HealthStatus, IdleAct, IdleReason, Mark};
use crate::error::Error;
use crate::query::history::Wanted;
use crate::replay::range::{LogMoment, Range};
use crate::types::{Index, JobKey};

impl LedgerFile {
    /// Returns `None` if the subject has no act up to the entry `at`.
    pub(super) fn status_by_acts(&self, subject: &Subject, at: Index) -> Result<Option<HealthStatus>, Error> {
        let wanted = Wanted { subject: Some(subject.clone()), ..Wanted::default() };
        let span = self.event_span(&Range { since: None, until: Some(LogMoment::AtMost(at.0)) }, ())?;
        let mut acts = Vec::new();
        self.acts(&wanted, &span, &mut |page| {
            acts.extend(page.into_iter().filter(|act| wanted.takes_act(act)));
            Ok(())
        })?;
        acts.retain(|act| act.effect != Effect::Nothing && act.validity <= ActValidity::Unproven);
        if acts.is_empty() {
            return Ok(None);
        }
        let start = match subject {
            Subject::Job(job) => match job_activity(job, &acts) {
                JobActivity::Idle(status) => return Ok(Some(status)),
                JobActivity::Active { start } => start,
            },
            _ => acts.iter().rfind(|act| matches!(act.action, Action::Node(_, NodeAction::Joined | NodeAction::Back))),
        };
        let examined = self.first_examined()?;
        let since = start.map(mark).filter(|start| start.index > examined.index).unwrap_or(examined.as_upper_bound());
        Ok(Some(HealthStatus::Unrecorded { since }))
    }
}

fn mark(act: &Act) -> Mark {
    Mark { index: act.at.index, time: act.at.time.map(|at| at.time), or_earlier: false }
}

enum JobActivity<'a> {
    /// The job runs nothing.
    Idle(HealthStatus),
    /// The job wants allocations. `start` is the act that last started it.
    Active { start: Option<&'a Act> },
}

/// Follows a job through its acts. They show that every count is 0 only if they include the registration.
fn job_activity<'a>(job: &JobKey, acts: &'a [Act]) -> JobActivity<'a> {
    let mut idle = None::<HealthStatus>;
    let mut start = None;
    let mut counts = None;
    for act in acts {
        let was_zero = is_zero(counts.as_ref());
        let Some(action) = act.on_job(job) else { continue };
        follow_counts(&mut counts, &action);
        let reason = match &*action {
            JobAction::Stopped
            | JobAction::Changed(JobEdit::Stopped, ..)
            | JobAction::Version { made_by: VersionSource::Stop, .. } => IdleReason::Stopped,
            JobAction::Purged => IdleReason::Purged,
            JobAction::Collected => IdleReason::Collected,
            JobAction::Registered(_) if is_zero(counts.as_ref()) => IdleReason::RegisteredWithZero,
            JobAction::Changed(..) | JobAction::RegisteredOrUpdated(_) if was_zero && is_zero(counts.as_ref()) => {
                IdleReason::HasZero
            }
            JobAction::Changed(..) | JobAction::ScaledTo(_) if is_zero(counts.as_ref()) => IdleReason::ScaledToZero,
            JobAction::Changed(_, Some(changes)) | JobAction::Version { changes: Some(changes), .. }
                if counts.is_none() && is_scaling_to_zero(changes) =>
            {
                IdleReason::GroupScaledToZero
            }
            JobAction::Registered(..)
            | JobAction::ScaledTo(_)
            | JobAction::RegisteredOrUpdated(..)
            | JobAction::Changed(..)
            | JobAction::Version { .. }
            | JobAction::Restored { .. } => {
                let was_idle = idle.take().is_some();
                if was_idle || start.is_none() {
                    start = Some(act);
                }
                continue;
            }
            _ => continue,
        };
        let has_sender = !matches!(act.sender, Sender::Unnamed | Sender::Server);
        let status =
            HealthStatus::idle(reason, Some(IdleAct { at: mark(act), by: has_sender.then(|| act.sender.to_string()) }));
        idle = Some(match &idle {
            Some(earlier) => status.after(earlier, true),
            None => status,
        });
    }
    idle.map_or(JobActivity::Active { start }, JobActivity::Idle)
}

/// The count of each group.
type GroupCounts = HashMap<String, i64>;

fn is_zero(counts: Option<&GroupCounts>) -> bool {
    counts.is_some_and(|counts| !counts.is_empty() && counts.values().all(|count| *count == 0))
}

/// Applies an action to the counts of a job, which are `None` while they are unknown.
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

/// Returns true if the changes set at least one count, and set each to 0.
fn is_scaling_to_zero(changes: &[JobChange]) -> bool {
    let counts =
        changes.iter().filter_map(|change| if let JobChange::Count { to, .. } = change { Some(*to) } else { None });
    counts.max() == Some(0)
}
