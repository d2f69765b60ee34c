//! The progress deadline of a promoted deployment.
//!
//! Each server takes it from its own clock as it applies the promotion, so the state leaves it unknown. `nomad` would
//! print that as "no deadline". The time at which the leader logged the promotion is normally milliseconds earlier.

use std::ops::ControlFlow;

use super::ApiCall;
use crate::cluster::acts::decode;
use crate::entry::message::Message;
use crate::evidence::Scanned;
use crate::evidence::time::GoTime;
use crate::fsm::id::Id;
use crate::fsm::row::Deployment;

/// The deployment with the deadlines that the log's times give.
pub(super) fn filled_in(call: &ApiCall<'_>, deployment: &Deployment) -> Deployment {
    let mut filled = deployment.clone();
    for (name, group) in filled.groups.iter_mut().filter(|(_, group)| group.require_progress_by.is_none()) {
        let allocs = call.state.allocs_of(&deployment.job);
        let own = allocs.filter(|alloc| alloc.deployment_id == deployment.id && alloc.task_group == *name);
        let healthy = own.filter_map(|alloc| alloc.health).filter(|health| health.healthy == Some(true));
        // Each allocation that becomes healthy moves the deadline on.
        let progress = promoted_at(call, deployment, name).map(|at| healthy.map(|h| h.timestamp).fold(at, GoTime::max));
        group.require_progress_by = progress.map(|time| time.plus(group.progress_deadline));
    }
    filled
}

/// `None` if the entry cannot be read, or has no time.
fn promoted_at(call: &ApiCall<'_>, deployment: &Deployment, group: &str) -> Option<GoTime> {
    let replay = &call.api.replay;
    let mut time = None;
    let first = deployment.indexes.create.max(replay.base.index().next());
    let scanned = replay.evidence.log.scan(first..=deployment.indexes.modify, &mut |scanned| {
        if let Scanned::Entry(record) = scanned
            && let Some(Message::DeploymentPromote(promote)) = decode(&record)
            && Id::new(&promote.deployment_id) == deployment.id
            && (promote.all || promote.groups.iter().any(|name| name == group))
        {
            time = record.appended_at;
        }
        ControlFlow::Continue(())
    });
    Some(GoTime::from_unix_nanos(scanned.ok().and(time)?.as_nanosecond().try_into().ok()?))
}
