//! The act by which another job came to hold a port that a group needs.

use super::versions::{Aspect, NODE_CHOICE, VersionHistory};
use crate::doctor::cause::{ActChange, CauseLink, ChangedObject};
use crate::doctor::checked_job::{CheckedAlloc, CheckedJob};
use crate::doctor::{Mark, ProblemCause};
use crate::health::acts::ActTarget;

/// These fields decide whether a job asks for a port on one more node.
const PORT_DEMAND: Aspect = Aspect { group: &["Count", "Constraints", "Networks"], ..NODE_CHOICE };

/// The last allocation of another job that took the port on a node which fits the group. A port that was taken before
/// the job was last placed, or before it existed, has not changed anything.
pub fn holder<'e>(job: &'e CheckedJob<'e>, group: &str, port: i64, since: Mark) -> Option<ProblemCause> {
    let (cluster, needs) = (job.cluster, job.needs());
    let needs = needs.group(group)?;
    let purges = cluster.health.acts.on(&ActTarget::Job(job.row.key.clone())).iter().filter(|act| act.is_deletion);
    let has_existed_since = purges.map(|act| act.at.index).next_back().unwrap_or(job.row.indexes.create);
    let window = job.tracked.allocs.last_placed.max(has_existed_since)..=since.index;
    let nodes = cluster.nodes().filter(|node| node.takes_work() && needs.may_fit(node.tracked));
    let allocs = nodes.flat_map(|node| cluster.health.allocs_on(&node.row.id)).filter_map(|id| cluster.alloc(id));
    let holders = allocs.filter(|alloc| {
        alloc.row.job_key != job.row.key
            && window.contains(&alloc.row.indexes.create)
            && alloc.tracked.ports.iter().any(|held| held.number == port)
    });
    let holder = holders.max_by_key(|alloc| (alloc.row.indexes.create, &alloc.row.id))?;
    let object = ChangedObject::Job(holder.row.job_key.clone());
    let cause =
        request_for(job, holder).unwrap_or_else(|| cluster.event(holder.tracked.placed, object, ActChange::Placed));
    Some(cause.linked(CauseLink::PortHeld { port, node: cluster.host_of(holder.row) }))
}

/// The version that asked for the allocation or for its port. An allocation that only replaces another has none.
fn request_for<'e>(job: &'e CheckedJob<'e>, holder: CheckedAlloc<'e>) -> Option<ProblemCause> {
    let (cluster, row) = (job.cluster, holder.row);
    let history = VersionHistory::of(cluster, &row.job_key);
    let version = history.changes(&row.task_group, PORT_DEMAND, row.indexes.create).next()?;
    let previous = cluster.state.alloc(&row.previous);
    let is_first = match previous {
        Some(previous) => {
            previous.indexes.create < version.at().index
                && !version.changed_fields(&row.task_group, NODE_CHOICE).is_empty()
        }
        None => row.previous.is_empty(),
    };
    is_first.then(|| version.act())
}
