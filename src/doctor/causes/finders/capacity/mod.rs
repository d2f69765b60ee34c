//! Proposes what took the memory, CPU or disk space that an unplaced group lacks.
//!
//! Each recent change to the nodes that fit the group accounts for an amount of the resource: nodes left or shrank
//! (`losses.rs`), other jobs grew or their runs piled up (`holders.rs`), or the group itself asked for more. The acts
//! of one operation, such as a wave of drains, are one change. The largest change is proposed as the cause, and the
//! others are proposed with the evidence that speaks against them.

mod holders;
mod losses;

use crate::cluster::acts::job_name;
use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::RECENT_CHANGE;
use crate::cluster::model::JobModel;
use crate::cluster::model::fields::suspects::SuspectFields;
use crate::cluster::model::needs::GroupNeeds;
use crate::cluster::model::resources::Resource;
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::cause::CauseLink;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::causes::focus::ChangeFocus;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::nodes::{self, KnownNode};
use crate::doctor::cluster::track_record::is_unplaced;
use crate::doctor::cluster::versions::JobVersion;
use crate::rows::Row;
use crate::types::Index;

/// A change that takes this fraction of the nodes' capacity, here a quarter, explains a shortage by its size alone.
const LARGE_PART: i64 = 4;
/// Two changes are of similar size unless one is this many times as large as the other.
const CLEAR_LEAD: i64 = 2;

/// An act or operation that left less of the resource free.
struct CapacityChange {
    /// `None` for the job's own registration, which is never a cause.
    candidate: Option<Candidate>,
    /// How much of the resource the change took.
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

/// The search for what took one resource from one group of a job.
struct CapacitySearch<'s, 'e> {
    job: &'e CheckedJob<'e>,
    needs: &'s GroupNeeds,
    resource: Resource,
    /// What one allocation of the group asks for.
    asked: i64,
    /// When the shortage began.
    since: Mark,
    /// The nodes that fit the group, or did until they left or changed.
    nodes: Vec<KnownNode<'e>>,
    /// The allocations of the group that it still misses, and those that preempted them.
    displaced: Vec<CheckedAlloc<'e>>,
}

/// Proposes what took the resource. `displaced` are the allocations that the group has lost, and still misses.
pub fn shortage<'e>(
    job: &'e CheckedJob<'e>,
    needs: &GroupNeeds,
    resource: Resource,
    since: Mark,
    displaced: &[CheckedAlloc<'e>],
) -> Vec<Candidate> {
    let cluster = job.cluster;
    let fits = |node: &KnownNode<'_>| needs.may_fit(node.tracked) || nodes::unfitness(*node, job, needs).is_some();
    let mut nodes: Vec<_> = cluster.known_nodes().filter(fits).collect();
    nodes.sort_by_key(|node| node.id);
    let preemptors = displaced.iter().filter_map(|alloc| cluster.alloc(&alloc.row.preempted_by));
    let displaced = displaced.iter().copied().chain(preemptors).collect();
    let Some(spec) = job.spec() else { return Vec::new() };
    let asked = job.cluster.stored.demand_in(spec, &needs.name).of(resource);
    CapacitySearch { job, needs, resource, asked, since, nodes, displaced }.candidates()
}

/// Proposes what made it necessary to preempt an allocation. The log does not name the scarce resource, so this
/// uses the one for which the preempting allocation needs the largest share of its node.
pub fn preemption<'e>(job: &'e CheckedJob<'e>, evicted: CheckedAlloc<'e>) -> Option<Vec<Candidate>> {
    let preemptor = job.cluster.alloc(&evicted.row.preempted_by)?;
    let asked = job.cluster.stored.demand_in(&*job.spec_of(preemptor)?, &preemptor.row.task_group);
    let offered = job.cluster.known_node(&preemptor.row.node_id)?.tracked.capacity;
    let share = |resource: &Resource| asked.of(*resource).saturating_mul(1000).checked_div(offered.of(*resource));
    let resource = Resource::ALL.into_iter().max_by_key(share)?;
    let mut candidates =
        shortage(job, job.needs().group(&evicted.row.task_group)?, resource, preemptor.tracked.placed, &[evicted]);
    candidates.retain(|candidate| candidate.version.is_none());
    let link = CauseLink::Preemption { by: job_name(&preemptor.row.job_key) };
    Some(candidates.into_iter().map(|candidate| candidate.linked(link.clone())).collect())
}

fn sum(amounts: impl Iterator<Item = i64>) -> i64 {
    amounts.fold(0, i64::saturating_add)
}

impl<'e> CapacitySearch<'_, 'e> {
    fn candidates(&self) -> Vec<Candidate> {
        let largest = self.nodes.iter().map(|node| self.former_capacity_of(*node)).max().unwrap_or_default();
        if (1..self.asked).contains(&largest) {
            // Not even one allocation fits, so only the version that outgrew the nodes matters.
            let size = |job: &Row| self.size(job, &self.needs.name);
            let growth =
                self.growth_of_group(|version| version.previous().is_none_or(|previous| size(previous) <= largest));
            return growth.and_then(|growth| growth.candidate).into_iter().collect();
        }
        let growth = self.growth_of_group(|version| self.added_demand(version, &self.needs.name) > 0);
        let capacity = sum(self.nodes.iter().map(|node| self.capacity_of(*node)));
        let holders = self.holders();
        let others: Vec<_> =
            self.losses().into_iter().chain(self.piled_up_runs(&holders)).chain(self.growth(&holders)).collect();
        let taken =
            sum(others.iter().filter(|other| other.evidence >= ShortageEvidence::Earlier).map(|other| other.amount));
        let mut changes = relevant(others, growth.as_ref(), capacity);
        changes.extend(growth);
        changes.sort_by_key(|change| {
            (change.amount, change.evidence, change.candidate.as_ref().map(|candidate| candidate.act.index))
        });
        let Some(largest) = changes.pop() else { return self.ordinary_runs(&holders, capacity).into_iter().collect() };
        let mut candidates: Vec<_> = self.largest(largest, changes.last(), taken).into_iter().collect();
        // The largest change has no candidate only if it is the job's own registration.
        let objection = if candidates.is_empty() { CauseEvidence::NeverFitted } else { CauseEvidence::LargerChange };
        candidates.extend(changes.into_iter().filter_map(|change| Some(change.candidate?.with(objection))));
        candidates
    }

    /// Proposes the largest change. `second` is the next largest, and `taken` is what all changes but the group's own
    /// growth have taken together.
    fn largest(&self, change: CapacityChange, second: Option<&CapacityChange>, taken: i64) -> Option<Candidate> {
        use ShortageEvidence::{Displacement, Earlier, OtherJobFitted};
        let cluster = self.job.cluster;
        let candidate = change.candidate?;
        let has_displaced = change.evidence == Displacement;
        // Of two equal losses, the one that displaced the group is its cause.
        let has_equal = second.is_some_and(|second| {
            change.amount < second.amount.saturating_mul(CLEAR_LEAD) && !(has_displaced && second.evidence >= Earlier)
        });
        // A loss shortly before the replay's first state is unseen. The group's own request may have fitted without
        // that loss, and a new node may only have made up for it.
        let base = cluster.health.replayed_from;
        let may_follow_loss = base.index > Index(0) && self.since.is_within(RECENT_CHANGE, base);
        if candidate.version.is_some() {
            return Some(
                candidate
                    .with_if(has_equal || taken >= change.amount, CauseEvidence::SimilarChange)
                    .with_if(may_follow_loss, CauseEvidence::UnseenActs),
            );
        }
        let is_unseen = (!has_displaced && !cluster.has_seen_all_since(candidate.act.index))
            || (may_follow_loss && self.nodes.iter().any(|node| self.is_new(*node)));
        Some(
            candidate
                .with_if(!matches!(change.evidence, OtherJobFitted | Earlier), CauseEvidence::TookCapacity)
                .with_if(has_equal, CauseEvidence::SimilarChange)
                .with_if(change.amount < self.asked && !has_displaced, CauseEvidence::TooSmall)
                .with_if(is_unseen, CauseEvidence::UnseenActs),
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

    /// Returns what all allocations of a group ask for. The count of a system job is for one node.
    fn total_demand(&self, job: &Row, group: &str) -> i64 {
        let model = JobModel::of(job);
        let count = if model.is_stopped() { 0 } else { model.group(group).map_or(0, |group| group.count()) };
        self.size(job, group).saturating_mul(count)
    }

    /// Returns how much more a version asks for than the one before it: in all, or for each allocation if that is more.
    fn added_demand(&self, version: JobVersion<'_>, group: &str) -> i64 {
        let before = version.previous().unwrap_or(&Row::Null);
        let after = version.row();
        let in_all = self.total_demand(after, group).saturating_sub(self.total_demand(before, group));
        in_all.max(self.size(after, group).saturating_sub(self.size(before, group)))
    }

    /// Returns what one allocation of a group asks for.
    fn size(&self, job: &Row, group: &str) -> i64 {
        self.job.cluster.stored.demand_in(job, group).of(self.resource)
    }

    /// Returns the last version that `has_grown` accepts, if it asked for more and was never placed in full.
    fn growth_of_group(&self, has_grown: impl Fn(JobVersion<'_>) -> bool) -> Option<CapacityChange> {
        let group = &*self.needs.name;
        let history = self.job.history();
        let version = history.until(self.job.last_version_entry(self.since)).find(|version| has_grown(*version))?;
        let amount = self.added_demand(version, group);
        (amount > 0 && is_unplaced(self.job, group, version, self.since)).then(|| CapacityChange {
            candidate: ChangeFocus::on(group, SuspectFields::Demand(self.resource))
                .update(version, CauseEvidence::NamedInError),
            amount,
            evidence: ShortageEvidence::Substantial,
        })
    }
}

/// Keeps the changes that can compete with each other, and with the `growth` of the group itself.
fn relevant(mut changes: Vec<CapacityChange>, growth: Option<&CapacityChange>, capacity: i64) -> Vec<CapacityChange> {
    use ShortageEvidence::{Earlier, GrowthFitted, Substantial};
    let is_large = |change: &CapacityChange| change.amount.saturating_mul(LARGE_PART) >= capacity;
    // A change after which everything still fitted counts only if it is large.
    changes.retain(|change| change.evidence >= Earlier || is_large(change));
    for change in changes.iter_mut().filter(|change| change.evidence == Earlier && is_large(change)) {
        change.evidence = Substantial;
    }
    if changes.iter().any(|change| change.evidence >= Substantial) {
        changes.retain(|change| change.evidence >= Substantial || change.evidence == GrowthFitted);
    } else if let Some(growth) = growth {
        // If the group asked for more itself, only a much larger change competes with that.
        changes.retain(|change| change.amount >= growth.amount.saturating_mul(CLEAR_LEAD));
    }
    changes
}
