//! Why Nomad has stopped or replaced an allocation.

use super::{PlainFact, PlainFactKind};
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus};
use crate::cluster::words::Tense;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::types::wording::{Audience, Wording};

/// `subject` names the allocation and the time of its stop.
pub fn explain<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>, subject: &str) -> Option<PlainFact> {
    let next = job.cluster.replacement_of(alloc.row);
    let is_over = alloc.row.is_client_terminal() && next.is_some_and(|next| next.is_healthy() == Some(true));
    let stopped = |reason: String, update| PlainFact {
        text: format!("Nomad stopped {subject}{reason}."),
        kind: PlainFactKind::Stop { update, is_over },
    };
    if alloc.row.transition.migrate == Some(true) {
        let reason =
            if alloc.tracked.is_drained { "that node was drained" } else { "a request or a drain asked to move it" };
        return Some(stopped(format!(", because {reason}"), None));
    }
    let description = &alloc.row.desired_description;
    if description.contains("job update") {
        let history = job.own_history();
        let version = history.current_at(next.map_or(alloc.row.alloc_modify_index, |next| next.row.indexes.create));
        if let Some(version) = version.filter(|version| version.number().checked_sub(1) == Some(alloc.version())) {
            let act = version.act();
            let update = act.what.words(act.label.as_deref().or(act.by.as_deref()));
            return Some(stopped(format!(", because {update}"), Some(act.index)));
        }
    }
    let failures = alloc.failures().filter(|failing| failing.task.has_failed_here);
    if alloc.row.client_status() == ClientStatus::Failed
        && next.is_some_and(|next| !job.reschedule_times(next).is_empty())
        && let Some(last) = failures.max_by_key(|failing| failing.run.latest.time)
    {
        let limit = job.cluster.stored.reschedule_limit(alloc.row.job.as_ref()?.origin, &alloc.row.task_group);
        let limit = limit.map(|limit| format!(" (reschedule.attempts = {})", limit.attempts)).unwrap_or_default();
        let audience = Audience::Person { today: None, cites_entries: false };
        let failure = Wording { tense: Tense::Past, audience }.failure(&last.facts());
        let signal = if last.run.signalled.is_some() { "; its failures began right after a signal" } else { "" };
        let text = format!("Nomad rescheduled {subject}{limit}, because {failure}{signal}.");
        return Some(PlainFact { text, kind: PlainFactKind::Other });
    }
    (!description.is_empty()).then(|| stopped(format!(": \"{description}\""), None))
}
