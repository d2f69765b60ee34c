//! What took the memory, CPU or disk space that a group lacks.
//!
//! Each recent change to the nodes that fit the group accounts for an amount of the resource: nodes left (`losses.rs`),
//! other jobs grew or their runs piled up (`holders.rs`), or the group itself asked for more. The acts of one operation
//! are one change. The largest change that the log links to the group is the cause, and it is proven if no other comes
//! close.

mod holders;
mod losses;

use super::cause::{CauseLink, ProblemCause};
use super::nodes::{self, KnownNode};
use super::placement::is_unplaced;
use super::versions::{JobVersion, VersionHistory};
use crate::acts::job_name;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::health::Mark;
use crate::health::needs::GroupNeeds;
use crate::health::resources::{Resource, ResourceAmounts};
use crate::health::stored::named;
use crate::health::thresholds::RECENT_CHANGE;
use crate::rows::Row;

/// A change of one part in so many of the nodes' capacity explains a shortage without any other link.
const LARGE_PART: i64 = 4;
/// A change must be this many times as large as the next to be proven.
const CLEAR_LEAD: i64 = 2;

/// An act or operation that left less of the resource free.
struct CapacityChange {
    /// `None` for the job's own registration, which is never a cause.
    cause: Option<ProblemCause>,
    amount: i64,
    evidence: ShortageEvidence,
}

/// What ties a change to the group's shortage. The stronger evidence sorts last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ShortageEvidence {
    /// Another job was registered, and everything still fitted afterwards.
    OtherJobFitted,
    /// Another job grew after the group was last placed, and everything still fitted afterwards.
    GrowthFitted,
    /// The change only came before the shortage.
    Earlier,
    /// The change is a large part of the capacity, or left a job unplaced at once.
    Substantial,
    /// The change took an allocation from the group.
    Displacement,
}

struct CapacitySearch<'s, 'e> {
    job: &'e CheckedJob<'e>,
    needs: &'s GroupNeeds,
    resource: Resource,
    since: Mark,
    /// The nodes that fit the group, or did until they left or changed.
    nodes: Vec<KnownNode<'e>>,
    /// The allocations of the group that it still misses, and those that preempted them.
    displaced: Vec<CheckedAlloc<'e>>,
}

/// Returns what took the resource. `displaced` are the allocations that the group has lost, and still misses.
pub fn shortage<'e>(
    job: &'e CheckedJob<'e>,
    group: &str,
    resource: Resource,
    since: Mark,
    displaced: &[CheckedAlloc<'e>],
) -> Option<ProblemCause> {
    let (cluster, needs) = (job.cluster, job.needs());
    let needs = needs.group(group)?;
    let fits = |node: &KnownNode<'_>| needs.may_fit(node.tracked) || nodes::unfitness(*node, needs).is_some();
    let mut nodes = Vec::from_iter(cluster.known_nodes().filter(fits));
    nodes.sort_by_key(|node| node.id);
    let winners = displaced.iter().filter_map(|alloc| cluster.alloc(&alloc.row.preempted_by));
    let displaced = displaced.iter().copied().chain(winners).collect();
    CapacitySearch { job, needs, resource, since, nodes, displaced }.cause()
}

/// Returns what made it necessary to preempt an allocation. The log does not name the scarce resource, so this
/// uses the one for which the winner needs the largest share of its node.
pub fn preemption<'e>(job: &'e CheckedJob<'e>, evicted: CheckedAlloc<'e>) -> Option<ProblemCause> {
    let winner = job.cluster.alloc(&evicted.row.preempted_by)?;
    let asked = demand(&*job.spec_of(winner)?, &winner.row.task_group);
    let offered = job.cluster.known_node(&winner.row.node_id)?.tracked.capacity;
    let share = |resource: &Resource| asked.of(*resource).saturating_mul(1000).checked_div(offered.of(*resource));
    let resource = Resource::ALL.into_iter().max_by_key(share)?;
    let cause = shortage(job, &evicted.row.task_group, resource, winner.tracked.placed, &[evicted])?;
    let by = job_name(&winner.row.job_key);
    cause.version.is_none().then(|| cause.linked(CauseLink::Preemption { by }))
}

/// What one allocation of a group asks for. `job` is the row of its job.
fn demand(job: &Row, group: &str) -> ResourceAmounts {
    ResourceAmounts::of_group(named(job, "TaskGroups", group))
}

fn sum(amounts: impl Iterator<Item = i64>) -> i64 {
    amounts.fold(0, i64::saturating_add)
}

impl<'e> CapacitySearch<'_, 'e> {
    fn cause(&self) -> Option<ProblemCause> {
        let asked = demand(&self.job.spec(), &self.needs.name).of(self.resource);
        if self.nodes.iter().all(|node| (1..asked).contains(&self.capacity_of(*node))) {
            // Not even one allocation fits, so the count does not matter.
            return self.own_growth(Self::added_size)?.cause;
        }
        let own = self.own_growth(Self::added_demand);
        let capacity = sum(self.nodes.iter().map(|node| self.capacity_of(*node)));
        let holders = self.holders();
        let others = self.losses().into_iter().chain(self.piled_up_runs(&holders)).chain(self.growth(&holders));
        let mut changes = relevant(others.collect(), own.as_ref(), capacity);
        changes.extend(own);
        changes.sort_by_key(|change| (change.amount, change.evidence, change.cause.as_ref().map(|cause| cause.index)));
        let Some(first) = changes.pop() else { return self.ordinary_runs(&holders, capacity) };
        // Of two equal losses, the one that displaced the group is its cause.
        let is_clear = changes.last().is_none_or(|second| {
            first.amount >= second.amount.saturating_mul(CLEAR_LEAD)
                || (first.evidence == ShortageEvidence::Displacement && second.evidence >= ShortageEvidence::Earlier)
        });
        let is_linked = ![ShortageEvidence::OtherJobFitted, ShortageEvidence::Earlier].contains(&first.evidence);
        let is_enough = first.amount >= asked || first.cause.as_ref().is_some_and(|cause| cause.version.is_some());
        Some(
            first
                .cause?
                .proven_if(is_clear && is_linked && (is_enough || first.evidence == ShortageEvidence::Displacement)),
        )
    }

    fn capacity_of(&self, node: KnownNode<'_>) -> i64 {
        node.tracked.capacity.of(self.resource)
    }

    fn is_usable(&self, node: KnownNode<'_>) -> bool {
        node.takes_work() && self.needs.may_fit(node.tracked)
    }

    fn is_recent(&self, at: Mark) -> bool {
        at.index <= self.since.index && self.since.is_within(RECENT_CHANGE, at)
    }

    /// What all allocations of a group ask for. The count of a system job is for one node.
    fn total_demand(&self, job: &Row, group: &str) -> i64 {
        let count = if job["Stop"] == Row::Bool(true) { 0 } else { named(job, "TaskGroups", group).int("Count") };
        demand(job, group).of(self.resource).saturating_mul(count)
    }

    /// How much more a version asks for than the one before it, in all or for each allocation.
    fn added_demand(&self, version: JobVersion<'_>, group: &str) -> i64 {
        let (before, after) = (version.previous().unwrap_or(&Row::Null), version.row());
        let in_all = self.total_demand(after, group).saturating_sub(self.total_demand(before, group));
        in_all.max(self.added_size(version, group))
    }

    /// Returns how much more one allocation asks for than in the version before.
    fn added_size(&self, version: JobVersion<'_>, group: &str) -> i64 {
        let before = demand(version.previous().unwrap_or(&Row::Null), group);
        demand(version.row(), group).of(self.resource).saturating_sub(before.of(self.resource))
    }

    /// The version by which the group asked for more, if it was never placed in full.
    fn own_growth(&self, added: fn(&Self, JobVersion<'_>, &str) -> i64) -> Option<CapacityChange> {
        let (job, group) = (self.job, &*self.needs.name);
        let history = VersionHistory::of(job.cluster, &job.row.parent().unwrap_or_else(|| job.row.key.clone()));
        let by = if job.is_child() { job.row.indexes.create } else { self.since.index };
        let version = history.until(by).find(|version| added(self, *version, group) > 0)?;
        is_unplaced(job, group, version, self.since).then(|| CapacityChange {
            cause: version.suspect().map(|cause| cause.proven().linked(CauseLink::NamedInError)),
            amount: self.added_demand(version, group),
            evidence: ShortageEvidence::Substantial,
        })
    }
}

/// Keeps the changes that can compete with each other, and with the group's `own` growth.
fn relevant(mut changes: Vec<CapacityChange>, own: Option<&CapacityChange>, capacity: i64) -> Vec<CapacityChange> {
    use ShortageEvidence::{Earlier, GrowthFitted, Substantial};
    let is_large = |change: &CapacityChange| change.amount.saturating_mul(LARGE_PART) >= capacity;
    changes.retain(|change| change.evidence >= Earlier || is_large(change));
    for change in changes.iter_mut().filter(|change| change.evidence == Earlier && is_large(change)) {
        change.evidence = Substantial;
    }
    if changes.iter().any(|change| change.evidence >= Substantial) {
        changes.retain(|change| change.evidence >= Substantial || change.evidence == GrowthFitted);
    } else if let Some(own) = own {
        // A small request of the group's own does not explain why so little was free.
        changes.retain(|change| change.amount >= own.amount.saturating_mul(CLEAR_LEAD));
    }
    changes
}
