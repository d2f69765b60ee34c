//! Words why Nomad has stopped or replaced an allocation. The reason itself comes from the record of health.

use super::{PlainFact, PlainFactKind};
use crate::cluster::acts::stops::StopReason;
use crate::cluster::acts::{job_name, short};
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus};
use crate::cluster::words::Tense;
use crate::doctor::cluster::acts::{ActChange, KnownAct};
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::types::wording::{Audience, Wording};

/// Returns the sentence about one stop. `subject` names the allocation and the time of that stop.
pub fn explain<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>, subject: &str) -> Option<PlainFact> {
    let next = job.cluster.replacement_of(alloc.row);
    let act = act_behind(job, alloc);
    let reason = match &act {
        Some(act) => Some(act.what.words(act.label.as_deref().or(act.by.as_deref()))),
        None => reason_without_act(job, alloc),
    };
    let description = &alloc.row.desired_description;
    let text = if let Some(reason) = reason {
        format!("Nomad stopped {subject}, because {reason}.")
    } else if let Some(text) = next.and_then(|next| reschedule_words(job, alloc, next, subject)) {
        return Some(PlainFact { text, kind: PlainFactKind::Other });
    } else if !description.is_empty() {
        format!("Nomad stopped {subject}: \"{description}\".")
    } else {
        return None;
    };
    let is_over = alloc.row.is_client_terminal() && next.is_some_and(|next| next.is_healthy() == Some(true));
    Some(PlainFact { text, kind: PlainFactKind::Stop { update: act.map(|act| act.index), is_over } })
}

/// Returns the change of the job for which the allocation was stopped, if only one can be meant.
fn act_behind(job: &CheckedJob<'_>, alloc: CheckedAlloc<'_>) -> Option<KnownAct> {
    let history = job.own_history();
    match alloc.tracked.stop_reason? {
        StopReason::JobStop(Some(entry)) | StopReason::ScaleDown(entry) => {
            Some(history.current_at(entry).filter(|version| version.job().job_modify_index == entry)?.act())
        }
        StopReason::Update => {
            let mut last_entry = alloc.tracked.stopped?.index;
            if let Some(next) = job.cluster.replacement_of(alloc.row) {
                last_entry = last_entry.min(next.row.indexes.create);
            }
            let later: Vec<_> =
                history.until(last_entry).take_while(|later| later.number() > alloc.version()).collect();
            // Nomad may have dropped a version in between.
            if later.last()?.number() - 1 != alloc.version() {
                return None;
            }
            let mut updates: Vec<_> = later.iter().map(|version| version.act()).collect();
            updates.retain(|act| !matches!(act.what.change, ActChange::Scaled { .. } | ActChange::Stopped));
            if updates.len() == 1 { updates.pop() } else { None }
        }
        _ => None,
    }
}

/// Returns a clause for the reason, or `None` if Nomad's own description says as much.
fn reason_without_act(job: &CheckedJob<'_>, alloc: CheckedAlloc<'_>) -> Option<String> {
    Some(match alloc.tracked.stop_reason? {
        StopReason::Drain => "that node was drained".to_owned(),
        StopReason::Request => {
            let sender = job.cluster.stop_request(alloc).and_then(|request| request.label.or(request.by));
            format!("{} asked to stop it", sender.as_deref().unwrap_or("somebody"))
        }
        StopReason::Migration => "a request or a drain asked to move it".to_owned(),
        StopReason::JobStop(Some(_)) => "its job was stopped".to_owned(),
        StopReason::JobStop(None) => "its job was stopped or purged".to_owned(),
        StopReason::ScaleDown(_) => "its job wanted fewer allocations".to_owned(),
        StopReason::FailedDeployment => {
            format!("it was a canary of deployment {}, which had failed", short(&alloc.row.deployment_id))
        }
        StopReason::Preemption => {
            format!("{} preempted it", job_name(&job.cluster.state.alloc(&alloc.row.preempted_by)?.job_key))
        }
        _ => return None,
    })
}

/// Returns the sentence for a failed allocation that `next` has replaced, with the failure of its task.
fn reschedule_words<'e>(
    job: &CheckedJob<'e>,
    alloc: CheckedAlloc<'e>,
    next: CheckedAlloc<'e>,
    subject: &str,
) -> Option<String> {
    if alloc.row.client_status() != ClientStatus::Failed || job.reschedule_times(next).is_empty() {
        return None;
    }
    let failures = alloc.failures().filter(|failing| failing.task.has_failed_here);
    let last = failures.max_by_key(|failing| failing.run.latest.time)?;
    let limit = job.cluster.stored.reschedule_limit(alloc.row.job.as_ref()?.origin, &alloc.row.task_group);
    let limit = limit.map(|limit| format!(" (reschedule.attempts = {})", limit.attempts)).unwrap_or_default();
    let audience = Audience::Person { today: None, cites_entries: false };
    let failure = Wording { tense: Tense::Past, audience }.failure(&last.facts());
    let signal = if last.run.signalled.is_some() { "; its failures began right after a signal" } else { "" };
    Some(format!("Nomad rescheduled {subject}{limit}, because {failure}{signal}."))
}
