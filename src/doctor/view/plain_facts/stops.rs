//! Why Nomad has stopped or replaced an allocation.

use crate::doctor::checks::support::wording::{Audience, Wording};
use crate::doctor::cluster::acts::KnownAct;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::health::runs::FailedTaskFacts;
use crate::model::statuses::{ClientStatus, HasAllocStatus};
use crate::words::Tense;

pub enum StopReason {
    Rescheduled {
        failure: FailedTaskFacts,
        /// The task's first failure came right after its client had sent it a signal.
        was_signalled: bool,
        /// `None` if the group is rescheduled without limit.
        attempts: Option<i64>,
    },
    /// The act made the version that the replacement runs.
    Update(Box<KnownAct>),
    Drain,
    /// The allocation was marked for migration, and the evidence shows no drain.
    Migration,
    /// The scheduler's own description.
    Quoted(String),
}

impl StopReason {
    pub fn of<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> Option<Self> {
        if alloc.row.transition.migrate == Some(true) {
            return Some(if alloc.tracked.is_drained { StopReason::Drain } else { StopReason::Migration });
        }
        let next = job.cluster.alloc(&alloc.row.next);
        let description = &alloc.row.desired_description;
        if description.contains("job update") {
            let history = job.own_history();
            let version = history.current_at(next.map_or(alloc.row.alloc_modify_index, |next| next.row.indexes.create));
            if let Some(version) = version.filter(|version| version.number().checked_sub(1) == Some(alloc.version())) {
                return Some(StopReason::Update(Box::new(version.act())));
            }
        }
        let failures = alloc.failures().filter(|failing| failing.task.has_failed_here);
        if alloc.row.client_status() == ClientStatus::Failed
            && next.is_some_and(|next| !job.reschedule_times(next).is_empty())
            && let Some(last) = failures.max_by_key(|failing| failing.run.latest.time)
        {
            let limit = job.cluster.stored.reschedule_limit(alloc.row.job.as_ref()?.origin, &alloc.row.task_group);
            return Some(StopReason::Rescheduled {
                failure: last.facts(),
                was_signalled: last.run.signalled.is_some(),
                attempts: limit.map(|limit| limit.attempts),
            });
        }
        (!description.is_empty()).then(|| StopReason::Quoted(description.to_string()))
    }

    /// `alloc` names the allocation and the time of its stop.
    pub fn words(&self, alloc: &str) -> String {
        match self {
            StopReason::Rescheduled { failure, was_signalled, attempts } => {
                let audience = Audience::Person { today: None, cites_entries: false };
                let failure = Wording { tense: Tense::Past, audience }.failure(failure);
                let limit = attempts.map(|limit| format!(" (reschedule.attempts = {limit})")).unwrap_or_default();
                let signal = if *was_signalled { "; its failures began right after a signal" } else { "" };
                format!("Nomad rescheduled {alloc}{limit}, because {failure}{signal}.")
            }
            StopReason::Update(act) => {
                let update = act.what.words(act.label.as_deref().or(act.by.as_deref()));
                format!("Nomad stopped {alloc}, because {update}.")
            }
            StopReason::Drain => format!("Nomad stopped {alloc}, because that node was drained."),
            StopReason::Migration => format!("Nomad stopped {alloc}, because a request or a drain asked to move it."),
            StopReason::Quoted(description) => format!("Nomad stopped {alloc}: \"{description}\"."),
        }
    }
}
