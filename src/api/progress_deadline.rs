//! Estimates the progress deadline of a promoted deployment.
//!
//! Each server computes the deadline from its own clock when it applies the promotion, so our state leaves it unknown.
//! `nomad` would print that as "no deadline". Instead, we use the time at which the leader logged the promotion, which
//! is normally only milliseconds earlier.

use std::ops::ControlFlow;

use super::ApiCall;
use crate::cluster::acts::decode;
use crate::entry::message::Message;
use crate::evidence::Scanned;
use crate::evidence::time::GoTime;
use crate::fsm::id::Id;
use crate::fsm::row::Deployment;

/// Returns a copy of the deployment in which the unknown deadlines are estimated from the log.
pub(super) fn with_deadlines(call: &ApiCall<'_>, deployment: &Deployment) -> Deployment {
    let mut estimated = deployment.clone();
    for (name, group) in estimated.groups.iter_mut().filter(|(_, group)| group.require_progress_by.is_none()) {
        let Some(mut last_progress) = promoted_at(call, deployment, name) else { continue };
        // Each allocation that becomes healthy extends the deadline.
        for alloc in call.state.allocs_of(&deployment.job) {
            if alloc.deployment_id == deployment.id
                && alloc.task_group == *name
                && let Some(health) = alloc.health
                && health.healthy == Some(true)
            {
                last_progress = last_progress.max(health.timestamp);
            }
        }
        group.require_progress_by = Some(last_progress.plus(group.progress_deadline));
    }
    estimated
}

/// Returns the time of the last entry that promoted a group, or `None` if that entry cannot be read or has no time.
fn promoted_at(call: &ApiCall<'_>, deployment: &Deployment, group: &str) -> Option<GoTime> {
    let replay = &call.api.replay;
    let mut time = None;
    let first = deployment.indexes.create.max(replay.base.index().next());
    let scan_result = replay.evidence.log.scan(first..=deployment.indexes.modify, &mut |item| {
        if let Scanned::Entry(record) = item
            && let Some(Message::DeploymentPromote(promote)) = decode(&record)
            && Id::new(&promote.deployment_id) == deployment.id
            && (promote.all || promote.groups.iter().any(|name| name == group))
        {
            time = record.appended_at;
        }
        ControlFlow::Continue(())
    });
    scan_result.ok()?;
    Some(GoTime::from_unix_nanos(time?.as_nanosecond().try_into().ok()?))
}
