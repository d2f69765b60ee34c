//! A system or sysbatch job that fits no node. Nomad reports no failure if the job's pool and datacenters have no node,
//! and it collects the evaluation that reported any other.

use super::*;
use crate::cluster::model::statuses::EvalStatus;
use crate::doctor::cluster::versions::JobVersion;
use crate::fsm::row::{Job, TaskGroup};
use crate::fsm::table::TableName;

pub(super) fn check<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
    if !job.is_on_every_node() || job.row.is_parent() || !is_idle(job) {
        return None;
    }
    let first = enabled_groups(job.row).next()?;
    let is_batch = job.row.job_type().is_batch();
    let submitted = job.row.job_modify_index;
    let evals = job.cluster.state.evals_of(&job.row.key);
    // The evaluation of a submission is in the same entry, or in the next one before Nomad wrote both together.
    let submission_eval =
        evals.filter(|eval| (submitted..=submitted.next()).contains(&eval.indexes.create)).min_by_key(|eval| &eval.id);
    let has_been_tried = match submission_eval {
        Some(eval) => eval.status() == EvalStatus::Complete,
        // Garbage collection removes the allocations of a batch job together with its evaluation.
        None => !is_batch && submitted < job.cluster.now.index,
    };
    if !has_been_tried && (is_batch || !job.open.has_outage) {
        return None;
    }
    // A sysbatch job is not tried again when a node arrives.
    let has_missed_its_turn = is_batch && (job.is_child() || job.row.version == 0);
    if !has_missed_its_turn && !enabled_groups(job.row).all(|group| fits_no_node(job, &group.name)) {
        return None;
    }
    found(move || {
        let state = &job.cluster.state;
        let update = state.as_far_as_known(|| excluding_update(job));
        let evaluated = submission_eval.map_or(job.tracked.submitted, |eval| job.cluster.creation_of(eval));
        let since = match update {
            _ if is_batch => evaluated,
            Some(ExcludingUpdate { at, is_certain: true }) => at,
            _ if has_never_run(job) => {
                Mark { or_earlier: job.row.version > 0 && !job.cluster.has_seen_all_since(submitted), ..evaluated }
            }
            _ => job.cluster.by_now(),
        };
        let effect = state.as_far_as_known(|| effect(job, update));
        let groups = enabled_groups(job.row).map(|group| UnplacedGroup::without_nodes(&group.name)).collect();
        let obstacles = Obstacles::of(job, groups, Mark { index: evaluated.index.max(submitted), ..evaluated });
        Unplaceable { obstacles, runs_nowhere: true, has_no_allocs: true }
            .diagnosis(since)
            .effect(effect)
            .about(job, JobCauseQuery::NoNode { group: &first.name })
            .for_reason("it fits no node".to_owned())
    })
}

fn enabled_groups(job: &Job) -> impl Iterator<Item = &TaskGroup> {
    job.groups.iter().filter(|group| group.count > 0)
}

/// Returns true if no allocation shows that the job has found a node.
fn is_idle(job: &CheckedJob<'_>) -> bool {
    if job.row.job_type().is_batch() {
        return job
            .allocs()
            .all(|alloc| !job.is_child() && alloc.row.is_terminal() && alloc.version() < job.row.version);
    }
    let groups = &job.tracked.allocs.groups;
    groups.iter().all(|group| group.count.placed() == 0)
        && (groups.iter().all(|group| group.nodes.is_empty()) || has_never_run(job))
}

/// Returns true if no node fits the group. A node that was taken out of service after the job's last update has a
/// problem of its own, and still counts as fitting.
fn fits_no_node<'e>(job: &'e CheckedJob<'e>, group: &str) -> bool {
    job.cluster.state.depend_on(TableName::Nodes);
    let answer = job.with_next_alloc(job.row.origin, group, |next| {
        job.cluster.nodes().all(|node| {
            let fit = next.compare(node);
            let was_absent = || nodes::absence(node.into()).is_some_and(|act| act.index < job.row.job_modify_index);
            !fit.unmet.is_empty() && (node.takes_work() || !fit.is_right_kind() || fit.is_too_small() || was_absent())
        })
    });
    answer == Some(true) && job.cluster.state.has_all(TableName::Nodes)
}

pub(super) fn has_never_run(job: &CheckedJob<'_>) -> bool {
    !job.is_child()
        && job.rows().next().is_none()
        && !job.tracked.worked_before_collection
        && job.traces().has_had_allocs() == Some(false)
}

/// An update since which the job has no node, although the version before it had one.
#[derive(Clone, Copy)]
struct ExcludingUpdate {
    at: Mark,
    /// True if the evidence shows that the update took away all that the job ran.
    is_certain: bool,
}

/// Goes back through the job's versions for as long as they have neither run nor had a node.
fn excluding_update<'e>(job: &'e CheckedJob<'e>) -> Option<ExcludingUpdate> {
    let history = job.history();
    for version in history.until(job.row.job_modify_index) {
        let before = version.before()?.job();
        if before.stop || has_run_since(job, version) || has_node(job, version.job(), job.cluster.now) {
            return None;
        }
        let was_stopped_by_update = |alloc: CheckedAlloc<'_>| {
            let is_at_once =
                |stop: Mark| stop.index > version.at().index && stop.is_within(TIME_TO_PLACE, version.at());
            alloc.version() == before.version && alloc.tracked.stopped.is_some_and(is_at_once)
        };
        if job.allocs().any(was_stopped_by_update) || has_node(job, before, version.at()) {
            return Some(ExcludingUpdate { at: version.at(), is_certain: has_run_until(job, version) });
        }
    }
    None
}

/// Returns true if a node that had joined by the moment `since` fits a group of this version.
fn has_node<'e>(job: &'e CheckedJob<'e>, version: &Job, since: Mark) -> bool {
    enabled_groups(version).any(|group| {
        let nodes = job.cluster.nodes().filter(|node| node.row.indexes.create <= since.index);
        job.with_next_alloc(version.origin, &group.name, |next| {
            nodes.map(|node| next.compare(node)).any(|fit| fit.is_usable() && !fit.is_too_small())
        }) == Some(true)
    })
}

/// Returns true if this version of the job, or a later one, has had an allocation.
fn has_run_since(job: &CheckedJob<'_>, version: JobVersion<'_>) -> bool {
    if let Some(parent) = job.row.parent() {
        return job.cluster.health.job(&parent).runs().last_success > version.at().index;
    }
    job.tracked.allocs.last_placed > version.at().index
        || job
            .allocs()
            .map(|alloc| alloc.version())
            .chain(job.tracked.steady_version)
            .any(|number| number >= version.number())
}

/// Returns true if the job has run before this version, and a run after it would have left a trace.
fn has_run_until(job: &CheckedJob<'_>, version: JobVersion<'_>) -> bool {
    if let Some(parent) = job.row.parent() {
        return job.cluster.health.job(&parent).runs().succeeded_at.is_some();
    }
    let has_lost_stability = !version.job().stable && version.before().is_some_and(|before| before.job().stable);
    !has_never_run(job)
        && (job.cluster.has_seen_all_since(version.at().index) || job.rows().next().is_some() || has_lost_stability)
}

/// Returns an effect only if the job has lost its nodes by mistake. A pool may be empty on purpose, and an autoscaler
/// may have removed the nodes that the job chooses.
fn effect<'e>(job: &'e CheckedJob<'e>, update: Option<ExcludingUpdate>) -> SymptomEffect {
    if update.is_some_and(|update| update.is_certain) {
        return SymptomEffect::Stuck;
    }
    let needs = job.needs();
    let groups: Vec<_> = enabled_groups(job.row).filter_map(|group| needs.group(&group.name)).collect();
    let mut nodes: Vec<_> = job
        .cluster
        .nodes()
        .filter(|node| node.takes_work() && groups.iter().any(|group| group.reaches(node.tracked)))
        .collect();
    // A sysbatch job without a failed evaluation had no node in its pool when it was tried.
    if nodes.is_empty() || job.row.job_type().is_batch() {
        return SymptomEffect::Nothing;
    }
    if update.is_some() || has_never_run(job) {
        return SymptomEffect::Stuck;
    }
    // A node that ran the job is still in service, so that node has changed.
    nodes.sort_by_key(|node| &node.row.id);
    let evicted =
        job.allocs().filter(|alloc| nodes.binary_search_by_key(&&alloc.row.node_id, |node| &node.row.id).is_ok());
    let last = evicted
        .filter(|alloc| alloc.version() == job.row.version)
        .map(|alloc| alloc.tracked.changed)
        .max_by_key(|at| at.entry_order());
    last.map_or(SymptomEffect::Nothing, |since| SymptomEffect::Unplaced { since })
}
