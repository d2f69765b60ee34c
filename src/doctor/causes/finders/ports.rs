//! Proposes the act by which another job came to hold a static port that a group needs.

use crate::cluster::health::Mark;
use crate::cluster::health::acts::ActTarget;
use crate::cluster::health::thresholds::RECENT_CHANGE;
use crate::cluster::model::fields::FieldClass;
use crate::cluster::model::fields::suspects::SuspectFields;
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::cause::CauseLink;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::causes::focus::ChangeFocus;
use crate::doctor::cluster::acts::{ActChange, ChangedObject, KnownAct};
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::versions::VersionHistory;

/// Proposes the act by which another job last took the port on a suitable node. A holder is not proposed if it took the
/// port before this job existed, or if the group asks for more nodes than fit it.
pub fn holder<'e>(job: &'e CheckedJob<'e>, group: &str, port: i64, since: Mark) -> Option<Candidate> {
    let cluster = job.cluster;
    let needs = job.needs();
    let needs = needs.group(group)?;
    let nodes: Vec<_> = cluster.nodes().filter(|node| node.takes_work() && needs.may_fit(node.tracked)).collect();
    if job.group(group)?.count > nodes.len() as i64 {
        return None;
    }
    let purges = cluster.health.acts.on(&ActTarget::Job(job.row.key.clone())).iter().filter(|act| act.is_deletion);
    // The job has existed since its last purge if it was registered again, and otherwise since its creation.
    let has_existed_since = purges.map(|act| act.at.index).next_back().unwrap_or(job.row.indexes.create);
    let is_after_placement = |first: CheckedAlloc<'_>| first.row.indexes.create > job.tracked.allocs.last_placed;
    let allocs = nodes.iter().flat_map(|node| cluster.allocs_on(&node.row.id));
    let holders = allocs.filter(|alloc| alloc.row.job_key != job.row.key && holds_port(*alloc, port));
    let takers = holders.map(|holder| PortTaker { holder, first: first_holder(job, holder, port) });
    let recent = takers.filter(|PortTaker { first, .. }| {
        (has_existed_since..=since.index).contains(&first.row.indexes.create)
            && (is_after_placement(*first) || since.is_within(RECENT_CHANGE, first.tracked.placed))
    });
    let first = recent.max_by_key(|taker| (taker.first.row.indexes.create, &taker.holder.row.id))?.first;
    let object = ChangedObject::Job(first.row.job_key.clone());
    let act = request_for(job, first).unwrap_or_else(|| cluster.event(first.tracked.placed, object, ActChange::Placed));
    let link = CauseLink::PortHeld { port, node: cluster.host_of(first.row) };
    let evidence = if is_after_placement(first) { CauseEvidence::TookPort } else { CauseEvidence::ReducedRoom };
    let has_unseen_predecessor = !first.row.previous.is_empty() && cluster.alloc(&first.row.previous).is_none();
    Some(Candidate::new(act, evidence).linked(link).with_if(has_unseen_predecessor, CauseEvidence::UnseenActs))
}

/// An allocation that holds the port now, and the first of those that it has replaced on that port.
struct PortTaker<'e> {
    holder: CheckedAlloc<'e>,
    first: CheckedAlloc<'e>,
}

fn holds_port(alloc: CheckedAlloc<'_>, port: i64) -> bool {
    alloc.tracked.ports.iter().any(|held| held.number == port)
}

/// Goes back from an allocation to the one that took the port. An update of the holding job replaces its allocations,
/// and the port stays taken. A migration takes the port anew, on another node.
fn first_holder<'e>(job: &CheckedJob<'e>, mut alloc: CheckedAlloc<'e>, port: i64) -> CheckedAlloc<'e> {
    while let Some(previous) = job.cluster.alloc(&alloc.row.previous)
        && previous.row.indexes.create < alloc.row.indexes.create
        && holds_port(previous, port)
        && previous.row.transition.migrate != Some(true)
    {
        alloc = previous;
    }
    alloc
}

/// Returns the version that asked for the allocation or for its port. An allocation that only replaces another has
/// none.
fn request_for<'e>(job: &'e CheckedJob<'e>, holder: CheckedAlloc<'e>) -> Option<KnownAct> {
    let cluster = job.cluster;
    let row = holder.row;
    let history = VersionHistory::of(cluster, &row.job_key);
    let version = history.changes(&row.task_group, FieldClass::PortDemand, row.indexes.create).next()?;
    let is_first = match cluster.state.alloc(&row.previous) {
        Some(previous) => {
            previous.indexes.create < version.at().index
                && !version.changed_fields(&row.task_group, FieldClass::NodeChoice).is_empty()
        }
        None => row.previous.is_empty(),
    };
    is_first.then(|| ChangeFocus::on(&row.task_group, SuspectFields::StaticPorts).act(version))
}
