//! What took the memory, CPU or disk space that a group lacks.
//!
//! Each recent change to the nodes that fit the group is a *claim* on an amount of the resource: nodes left, another job
//! grew, runs were dispatched or did not end, or the group itself asked for more. The acts of one operation are one
//! claim. The largest claim that the log links to the group is the cause. It is proven if no other comes close.

use std::collections::BTreeMap;

use super::nodes::{self, KnownNode};
use super::placement::is_unplaced;
use super::versions::{JobVersion, VersionHistory};
use crate::acts::job_name;
use crate::doctor::cause::{ActChange, CauseIdentity, CauseLink, ChangedObject};
use crate::doctor::checked_job::{CheckedAlloc, CheckedJob};
use crate::doctor::{Mark, ProblemCause};
use crate::fsm::id::Id;
use crate::health::needs::GroupNeeds;
use crate::health::nodes::NodeTurnKind;
use crate::health::resources::{Resource, ResourceAmounts};
use crate::health::stored::named;
use crate::health::thresholds::{JOINT_LOSS, OVERDUE_RUN, RECENT_CHANGE, TIME_TO_PLACE};
use crate::rows::Row;
use crate::types::JobKey;

/// A claim on this part of the nodes' capacity explains a shortage without any other link.
const LARGE_PART: i64 = 4;
/// A claim must be this many times as large as the next to be proven.
const CLEAR_LEAD: i64 = 2;
/// Only the versions of so many jobs that hold the most are read.
const GROWN_JOBS: usize = 4;
/// A run is overdue if it has lasted this many times as long as the longest that succeeded.
const OVERDUE_FACTOR: i32 = 4;

struct Claim {
    /// `None` for the job's own registration, which is no cause.
    cause: Option<ProblemCause>,
    amount: i64,
    link: ClaimLink,
}

/// How the log ties a claim to the group. The closer tie sorts last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ClaimLink {
    /// Another job grew, and everything still fitted afterwards.
    Settled,
    /// The claim only came before the shortage.
    Earlier,
    /// The claim is a large part of the capacity, or left something without room at once.
    Substantial,
    /// The claim took an allocation from the group.
    Displacing,
}

struct CapacitySearch<'s, 'e> {
    job: &'e CheckedJob<'e>,
    group: &'s str,
    resource: Resource,
    since: Mark,
    /// The nodes that fit the group, or did until they left or changed.
    nodes: Vec<KnownNode<'e>>,
    needs: &'s GroupNeeds,
    /// The allocations of the group that it still misses, and those that preempted them.
    displaced: Vec<CheckedAlloc<'e>>,
}

/// `displaced` are the allocations that the group has lost, and still misses.
pub fn claimant<'e>(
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
    CapacitySearch { job, group, resource, since, nodes, needs, displaced }.claimant()
}

fn demand(job: &Row, group: &str, resource: Resource) -> i64 {
    ResourceAmounts::of_group(named(job, "TaskGroups", group)).of(resource)
}

/// What all allocations of a group ask for. The count of a system job is for one node.
fn total_demand(job: &Row, group: &str, resource: Resource) -> i64 {
    let count = if job["Stop"] == Row::Bool(true) { 0 } else { named(job, "TaskGroups", group).int("Count") };
    demand(job, group, resource).saturating_mul(count)
}

impl<'e> CapacitySearch<'_, 'e> {
    fn claimant(&self) -> Option<ProblemCause> {
        let own = self.own_growth();
        let asked = demand(&self.job.spec(), self.group, self.resource);
        if self.nodes.iter().all(|node| (1..asked).contains(&self.capacity_of(*node))) {
            return own?.cause;
        }
        let whole: i64 = self.nodes.iter().map(|node| self.capacity_of(*node)).fold(0, i64::saturating_add);
        let holdings = self.holdings();
        let mut claims = self.losses();
        claims.extend(self.bulk_runs(&holdings).into_iter().chain(self.growth(&holdings)));
        let is_large = |claim: &Claim| claim.amount.saturating_mul(LARGE_PART) >= whole;
        claims.retain(|claim| claim.link != ClaimLink::Settled || is_large(claim));
        for claim in claims.iter_mut().filter(|claim| claim.link == ClaimLink::Earlier && is_large(claim)) {
            claim.link = ClaimLink::Substantial;
        }
        // A small request of the group's own does not explain why so little was free.
        let least = own.as_ref().map_or(0, |own| own.amount.saturating_mul(CLEAR_LEAD));
        let is_linked = |claim: &Claim| claim.link >= ClaimLink::Substantial;
        let has_linked_claim = claims.iter().any(is_linked);
        claims.retain(|claim| if has_linked_claim { is_linked(claim) } else { claim.amount >= least });
        claims.extend(own);
        claims.sort_by_key(|claim| (claim.amount, claim.link, claim.cause.as_ref().map(|cause| cause.index)));
        let Some(first) = claims.pop() else { return self.ordinary_runs(&holdings, whole) };
        let is_clear = claims.last().is_none_or(|second| {
            first.amount >= second.amount.saturating_mul(CLEAR_LEAD) || first.link == ClaimLink::Displacing
        });
        let is_proven = is_clear && is_linked(&first);
        Some(first.cause?.proven_if(is_proven))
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

    /// The version by which the group asked for more, if it was never placed in full.
    fn own_growth(&self) -> Option<Claim> {
        let key = self.job.row.parent().unwrap_or_else(|| self.job.row.key.clone());
        let by = if self.job.is_child() { self.job.row.indexes.create } else { self.since.index };
        let history = VersionHistory::of(self.job.cluster, &key);
        let growth = |version: JobVersion<'_>| {
            let grown = |measure: fn(&Row, &str, Resource) -> i64| {
                let before = version.previous().map_or(0, |row| measure(row, self.group, self.resource));
                measure(version.row(), self.group, self.resource).saturating_sub(before)
            };
            Some(grown(total_demand).max(grown(demand))).filter(|amount| *amount > 0)
        };
        let (version, amount) = history.until(by).find_map(|version| Some((version, growth(version)?)))?;
        let cause = version.suspect().map(|cause| cause.proven().linked(CauseLink::NamedInError));
        is_unplaced(self.job, self.group, version, self.since).then_some(Claim {
            cause,
            amount,
            link: ClaimLink::Substantial,
        })
    }

    /// The nodes that have left, less those that have joined since the job was registered.
    fn losses(&self) -> Vec<Claim> {
        let cluster = self.job.cluster;
        let has_displaced = |node: &Id| {
            let moved = self.displaced.iter().filter_map(|alloc| cluster.state.alloc(&alloc.row.previous));
            let mut hosts = self.displaced.iter().map(|alloc| alloc.row).chain(moved.map(|row| &**row));
            hosts.any(|row| row.node_id == *node)
        };
        let mut lost = Vec::new();
        for node in self.nodes.iter().copied().filter(|node| !self.is_usable(*node)) {
            let cause = if node.takes_work() { nodes::unfitness(node, self.needs) } else { nodes::absence(node) };
            let link = if has_displaced(node.id) { ClaimLink::Displacing } else { ClaimLink::Earlier };
            let is_relevant = |cause: &ProblemCause| {
                self.is_recent(cause.at()) || (link == ClaimLink::Displacing && cause.index <= self.since.index)
            };
            lost.extend(cause.filter(is_relevant).map(|cause| (cause, self.capacity_of(node).max(1), link)));
        }
        lost.sort_by_key(|(cause, ..)| cause.index);
        let mut together: BTreeMap<CauseIdentity, (Claim, usize)> = BTreeMap::new();
        let mut last_failure: Option<(Mark, CauseIdentity)> = None;
        for (cause, amount, link) in lost {
            let mut identity = cause.identity();
            if cause
                .act
                .as_ref()
                .is_some_and(|act| matches!(act.change, ActChange::MissedHeartbeat { .. } | ActChange::MarkedDown))
            {
                let joint = last_failure.take().filter(|(at, _)| cause.at().is_within(JOINT_LOSS, *at));
                identity = joint.map_or(identity, |(_, first)| first);
                last_failure = Some((cause.at(), identity.clone()));
            }
            let (claim, count) = together.entry(identity).or_insert((Claim { cause: Some(cause), amount: 0, link }, 0));
            (claim.amount, claim.link, *count) =
                (claim.amount.saturating_add(amount), claim.link.max(link), *count + 1);
        }
        let mut claims = Vec::from_iter(together.into_values().map(|(claim, count)| {
            let with_others = |cause: ProblemCause| match count {
                1 => cause,
                _ => cause.linked(CauseLink::NodesLostTogether { others: count - 1 }),
            };
            let link = CauseLink::CapacityLost { resource: self.resource };
            Claim { cause: claim.cause.map(|cause| with_others(cause).linked(link)), ..claim }
        }));
        let is_new = |node: &&KnownNode<'_>| {
            let joined = node.tracked.last(&[NodeTurnKind::Joined]);
            joined.is_some_and(|turn| turn.at.index > self.job.row.indexes.create && self.is_recent(turn.at))
        };
        let mut gained =
            self.nodes.iter().filter(is_new).map(|node| self.capacity_of(*node)).fold(0, i64::saturating_add);
        claims.sort_by_key(|claim| (claim.link, claim.amount));
        for claim in &mut claims {
            let replaced = gained.min(claim.amount);
            (claim.amount, gained) = (claim.amount - replaced, gained - replaced);
        }
        claims.retain(|claim| claim.amount > 0);
        claims
    }

    /// The allocations on the usable nodes, oldest first, by job. The runs of a parent are listed under it.
    fn holdings(&self) -> BTreeMap<JobKey, Vec<CheckedAlloc<'e>>> {
        let (cluster, mut holdings) = (self.job.cluster, BTreeMap::<_, Vec<CheckedAlloc<'e>>>::new());
        let nodes = self.nodes.iter().filter(|node| self.is_usable(**node));
        for alloc in nodes.flat_map(|node| cluster.health.allocs_on(node.id)).filter_map(|id| cluster.alloc(id)) {
            let key = &alloc.row.job_key;
            if !alloc.row.is_terminal() && alloc.row.indexes.create <= self.since.index && *key != self.job.row.key {
                let owner = cluster.state.job(key).and_then(|job| job.parent());
                holdings.entry(owner.unwrap_or_else(|| key.clone())).or_default().push(alloc);
            }
        }
        holdings.values_mut().for_each(|allocs| allocs.sort_by_key(|alloc| (alloc.row.indexes.create, &alloc.row.id)));
        holdings
    }

    /// What these allocations of one job, or of its runs, hold.
    fn held(&self, owner: &JobKey, allocs: &[CheckedAlloc<'_>]) -> i64 {
        let cluster = self.job.cluster;
        let Some(job) = cluster.state.job(owner) else { return 0 };
        let needs = cluster.health.job(owner).needs.clone().unwrap_or_else(|| cluster.stored.needs(job.origin));
        let of_group = |group: &GroupNeeds| {
            let read = || {
                ResourceAmounts::of_group(named(
                    &cluster.stored.job(job.origin).unwrap_or_default(),
                    "TaskGroups",
                    &group.name,
                ))
            };
            group.demand.get_or_init(read).of(self.resource)
        };
        allocs.iter().filter_map(|alloc| needs.group(&alloc.row.task_group)).map(of_group).fold(0, i64::saturating_add)
    }

    fn is_parent(&self, key: &JobKey) -> bool {
        self.job.cluster.state.job(key).is_some_and(|job| job.is_parent())
    }

    /// The bursts of dispatches, and the runs that should have ended long ago.
    fn bulk_runs(&self, holdings: &BTreeMap<JobKey, Vec<CheckedAlloc<'e>>>) -> Vec<Claim> {
        let (cluster, mut claims) = (self.job.cluster, Vec::new());
        for (parent, allocs) in holdings.iter().filter(|(key, _)| self.is_parent(key)) {
            let launch = |alloc: &CheckedAlloc<'_>| cluster.state.job(&alloc.row.job_key).map(|run| run.indexes.create);
            let usual = cluster.health.job(parent).runs().longest_success;
            let (mut bursts, mut overdue) = (BTreeMap::<_, (_, Vec<_>)>::new(), Vec::new());
            for alloc in allocs {
                let limit = usual.map(|usual| usual.saturating_mul(OVERDUE_FACTOR).max(OVERDUE_RUN));
                match launch(alloc).and_then(|index| cluster.tracker.operations.of(index)) {
                    Some(burst) => bursts.entry(burst.first.index).or_insert((burst, Vec::new())).1.push(*alloc),
                    None if limit.is_some_and(|limit| self.since.elapsed(alloc.tracked.placed) > Some(limit)) => {
                        overdue.push(*alloc)
                    }
                    None => {}
                }
            }
            let mut claim = |cause: ProblemCause, allocs: &[CheckedAlloc<'_>]| {
                let cause = Some(cause.linked(CauseLink::CapacityUsed { resource: self.resource }));
                claims.push(Claim { cause, amount: self.held(parent, allocs), link: ClaimLink::Earlier });
            };
            let object = || ChangedObject::Job(parent.clone());
            for (burst, allocs) in bursts.into_values() {
                let cause = cluster.event(burst.first, object(), ActChange::Dispatched);
                let by = burst.sender.as_ref().map(|sender| sender.name.clone());
                let accessor = burst.sender.as_ref().and_then(|sender| sender.accessor.clone());
                claim(ProblemCause { by, accessor, ..cause }, &allocs);
            }
            if let Some((first, usual)) = overdue.first().zip(usual) {
                let change = ActChange::RunsOverdue {
                    count: runs_in(&overdue),
                    first: first.row.job_key.id.rsplit('/').next().unwrap_or_default().to_owned(),
                    usual_nanos: usual.as_nanos().try_into().unwrap_or(i64::MAX),
                };
                claim(cluster.event(first.tracked.placed, object(), change), &overdue);
            }
        }
        claims
    }

    /// The recent versions by which other jobs asked for more.
    fn growth(&self, holdings: &BTreeMap<JobKey, Vec<CheckedAlloc<'e>>>) -> Vec<Claim> {
        let cluster = self.job.cluster;
        let has_preempted = |key: &JobKey| self.displaced.iter().any(|alloc| alloc.row.job_key == *key);
        let recent = holdings.iter().filter(|(key, _)| !self.is_parent(key)).filter_map(|(key, allocs)| {
            let allocs = Vec::from_iter(allocs.iter().copied().filter(|alloc| self.is_recent(alloc.tracked.placed)));
            (!allocs.is_empty()).then(|| (has_preempted(key), self.held(key, &allocs), key, allocs))
        });
        let mut recent = Vec::from_iter(recent);
        recent.sort_by_key(|(has_preempted, held, ..)| std::cmp::Reverse((*has_preempted, *held)));
        recent
            .iter()
            .take(GROWN_JOBS)
            .filter_map(|(_, _, key, allocs)| {
                let group = &*allocs.last()?.row.task_group;
                let (history, total) =
                    (VersionHistory::of(cluster, key), |row| total_demand(row, group, self.resource));
                let before = |version: &JobVersion<'_>| {
                    version.previous().map_or(0, |row| total_demand(row, group, self.resource))
                };
                let version = history.until(self.since.index).find(|version| total(version.row()) > before(version))?;
                let at = Some(version.at()).filter(|at| self.is_recent(*at))?;
                let added = Vec::from_iter(allocs.iter().copied().filter(|alloc| alloc.row.indexes.create > at.index));
                let part = 1.0 - before(&version) as f64 / total(version.row()) as f64;
                let amount = self.held(key, &added).min((self.held(key, allocs) as f64 * part).ceil() as i64);
                let link = self.link_of_growth(key, at, &added)?;
                let cause = version.act().linked(CauseLink::CapacityUsed { resource: self.resource });
                Some(Claim { cause: Some(cause), amount, link })
            })
            .collect()
    }

    /// `added` are the allocations that another job has got since it asked for more.
    fn link_of_growth(&self, key: &JobKey, at: Mark, added: &[CheckedAlloc<'_>]) -> Option<ClaimLink> {
        let cluster = self.job.cluster;
        // An allocation that was moved off a node would have needed the room in any version.
        let is_asked_for = |alloc: &&CheckedAlloc<'_>| {
            cluster.state.alloc(&alloc.row.previous).is_none_or(|previous| {
                previous.indexes.create < at.index
                    && previous.transition.migrate != Some(true)
                    && previous.client_status != "lost"
            })
        };
        let has_preempted = added
            .iter()
            .filter(is_asked_for)
            .any(|alloc| self.displaced.iter().any(|winner| winner.row.id == alloc.row.id));
        let has_overfilled = cluster
            .health
            .job(key)
            .unplaced
            .as_ref()
            .is_some_and(|unplaced| unplaced.since.index > at.index && unplaced.since.is_within(TIME_TO_PLACE, at));
        let is_while_short = self.job.short_since().is_some_and(|short| at.index > short.index);
        let last_success = self.job.row.parent().map(|parent| cluster.health.job(&parent).runs().last_success);
        let last_fitted = last_success.unwrap_or(self.job.tracked.allocs.last_placed);
        match last_fitted.0 > 0 && at.index > last_fitted {
            _ if has_preempted => Some(ClaimLink::Displacing),
            _ if has_overfilled || is_while_short => Some(ClaimLink::Substantial),
            true => Some(ClaimLink::Settled),
            false => None,
        }
    }

    /// Without any change, the runs of one parent can still hold most of the capacity. Nobody is to blame for that.
    fn ordinary_runs(&self, holdings: &BTreeMap<JobKey, Vec<CheckedAlloc<'e>>>, whole: i64) -> Option<ProblemCause> {
        let mut parents = holdings.iter().filter(|(key, _)| self.is_parent(key));
        let (parent, allocs) =
            parents.find(|(key, allocs)| self.held(key, allocs).saturating_mul(2) >= whole.max(1))?;
        let change = ActChange::RunsPlaced { count: runs_in(allocs) };
        let cause = self.job.cluster.event(allocs.first()?.tracked.placed, ChangedObject::Job(parent.clone()), change);
        Some(cause.linked(CauseLink::CapacityUsed { resource: self.resource }))
    }
}

fn runs_in(allocs: &[CheckedAlloc<'_>]) -> usize {
    foldhash::HashSet::from_iter(allocs.iter().map(|alloc| &alloc.row.job_key)).len()
}

/// What made it necessary to preempt an allocation. The scarce resource is the one of which the winner asks most.
pub fn preemption<'e>(job: &'e CheckedJob<'e>, evicted: CheckedAlloc<'e>) -> Option<ProblemCause> {
    let cluster = job.cluster;
    let winner = cluster.alloc(&evicted.row.preempted_by)?;
    let asked = ResourceAmounts::of_group(named(&*job.spec_of(winner)?, "TaskGroups", &winner.row.task_group));
    let offered = cluster.known_node(&winner.row.node_id)?.tracked.capacity;
    let share = |resource: &Resource| asked.of(*resource).saturating_mul(1000).checked_div(offered.of(*resource));
    let resource = Resource::ALL.into_iter().max_by_key(share)?;
    let cause = claimant(job, &evicted.row.task_group, resource, winner.tracked.placed, &[evicted])?;
    let by = job_name(&winner.row.job_key);
    cause.version.is_none().then(|| cause.linked(CauseLink::Preemption { by }))
}
