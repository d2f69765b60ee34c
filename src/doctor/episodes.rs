//! Opens a problem when a check finds its symptom, and closes it when the symptom is gone.

use std::collections::{BTreeMap, BTreeSet};

use foldhash::{HashMap, HashSet};
use serde::{Deserialize, Serialize};

use super::checks::CheckRole;
use super::job_view::JobView;
use super::results::{CheckId, CheckResult, Description, run_checks};
use super::targets::CheckTarget;
use super::view::{ClusterView, Occasion, counted};
use super::{Mark, Problem, ProblemCause, ProblemObject};
use crate::fsm::table::RowKey;
use crate::types::Index;

#[derive(Default)]
pub(super) struct Episodes {
    open: BTreeMap<EpisodeKey, Episode>,
    /// The open episodes of each target that has any.
    of_target: HashMap<CheckTarget, Vec<EpisodeKey>>,
    /// Dead nodes that garbage collection removed.
    collected_nodes: BTreeSet<CheckTarget>,
    resolved: Vec<Problem>,
    /// Only for a ledger.
    revisions: Option<Revisions>,
}

/// What the doctor said of a problem after an entry, and until its next revision.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ProblemRevision {
    pub at: Index,
    pub problem: Problem,
}

#[derive(Default)]
struct Revisions {
    list: Vec<ProblemRevision>,
    /// The last description of each open episode.
    latest: BTreeMap<EpisodeKey, Problem>,
    /// The episodes that were examined since the last revision.
    examined: BTreeSet<EpisodeKey>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct EpisodeKey {
    check: CheckId,
    object: RowKey,
}

struct Episode {
    /// At its worst.
    problem: Problem,
    extent: usize,
    /// The children of a job share an episode, and so do the instances of a service.
    targets: HashSet<CheckTarget>,
    /// The one that the problem describes.
    example: Option<CheckTarget>,
    /// The garbage collection that removed its symptom.
    collected: Option<Index>,
}

/// The newer description, with the start and the cause of the older.
fn updated(old: &Problem, new: Problem) -> Problem {
    Problem { since: old.since, cause: old.cause.clone(), ..new }
}

impl Episode {
    /// The problem as it is now.
    fn describe(&self, key: &EpisodeKey, cluster: &ClusterView<'_>) -> Problem {
        let mut problem = self.problem.clone();
        if let Some(example) = self.example.as_ref().or_else(|| self.targets.iter().min()) {
            run_checks(example, cluster, &mut |result| {
                if result.check == key.check {
                    problem = updated(&problem, result.describe(false).problem);
                }
            });
            if let others @ 1.. = self.targets.len().saturating_sub(1) {
                let noun = if matches!(example, CheckTarget::Job(_)) { "other run" } else { "other" };
                problem.text += &format!("; the same goes for {}", counted(others, noun));
            }
        }
        problem
    }
}

impl Episodes {
    pub fn has_problem(&self, target: &CheckTarget) -> bool {
        self.of_target.contains_key(target)
    }

    pub fn targets(&self) -> BTreeSet<CheckTarget> {
        self.of_target.keys().cloned().collect()
    }

    pub fn examine(&mut self, target: &CheckTarget, cluster: &ClusterView<'_>) {
        let mut before = self.of_target.remove(target).unwrap_or_default();
        let mut now = Vec::new();
        self.revisions.iter_mut().for_each(|revisions| revisions.examined.extend(before.iter().cloned()));
        run_checks(target, cluster, &mut |result| {
            let is_held = |key: &EpisodeKey| {
                key.check.role() == CheckRole::ExplainsShortfall && self.is_held(key, target, cluster)
            };
            if result.check.role() == CheckRole::LastResort && before.iter().any(is_held) {
                return;
            }
            let key = EpisodeKey { check: result.check, object: result.object() };
            before.retain(|known| *known != key);
            self.note(&key, target, result, cluster);
            now.push(key);
        });
        for key in before {
            if !self.is_held(&key, target, cluster) {
                self.close(&key, target, cluster.by_now());
            } else if let Some(episode) = self.open.get_mut(&key) {
                episode.collected.get_or_insert(cluster.now.index);
                self.collected_nodes.extend(matches!(target, CheckTarget::Node(_)).then(|| target.clone()));
                now.push(key);
            }
        }
        self.revisions.iter_mut().for_each(|revisions| revisions.examined.extend(now.iter().cloned()));
        if !now.is_empty() {
            now.shrink_to_fit();
            self.of_target.insert(target.clone(), now);
        }
    }

    fn note(&mut self, key: &EpisodeKey, target: &CheckTarget, result: CheckResult<'_>, cluster: &ClusterView<'_>) {
        let Some(episode) = self.open.get_mut(key) else {
            let Description { mut problem, extent } = result.describe(true);
            if cluster.occasion == Occasion::Restore {
                problem.since = cluster.now;
                problem.cause = Some(ProblemCause::event(cluster.now, "a backup was restored"));
            }
            let (targets, example) = (HashSet::from_iter([target.clone()]), Some(target.clone()));
            let mut episode = Episode { problem, extent, targets, example, collected: None };
            self.resume(&mut episode.problem);
            self.open.insert(key.clone(), episode);
            return;
        };
        episode.targets.insert(target.clone());
        episode.collected = None;
        if episode.example.get_or_insert_with(|| target.clone()) == target {
            let Description { problem, extent } = result.describe(false);
            let was_outage = episode.problem.outage || problem.outage;
            if (problem.is_open_error(), extent) > (episode.problem.is_open_error(), episode.extent) {
                (episode.problem, episode.extent) = (updated(&episode.problem, problem), extent);
            }
            episode.problem.outage = was_outage;
        }
    }

    /// A problem that comes back with the same start had not ended after all.
    fn resume(&mut self, problem: &mut Problem) {
        let mut recent = self.resolved.iter().enumerate().rev();
        let is_same = |old: &Problem| {
            (old.since, &old.check, &old.namespace, &old.object)
                == (problem.since, &problem.check, &problem.namespace, &problem.object)
        };
        let ended_before = |old: &Problem| old.until.is_some_and(|until| until.index < problem.since.index);
        if let Some((at, _)) = recent.find(|(_, old)| is_same(old) || ended_before(old)).filter(|(_, old)| is_same(old))
        {
            problem.cause = self.resolved.remove(at).cause;
        }
    }

    /// Whether an error stays open although its symptom is gone: only garbage collection removed it.
    fn is_held(&self, key: &EpisodeKey, target: &CheckTarget, cluster: &ClusterView<'_>) -> bool {
        let Some(episode) = self.open.get(key).filter(|episode| episode.problem.is_open_error()) else { return false };
        let collected = episode.collected.or((cluster.occasion == Occasion::Collection).then_some(cluster.now.index));
        let Some(collected) = collected.filter(|_| cluster.occasion != Occasion::Restore) else { return false };
        match target {
            CheckTarget::Node(id) => cluster.state.node(id).is_none(),
            CheckTarget::Job(job) if key.check.role() == CheckRole::ExplainsShortfall => {
                let row = cluster.state.job(job).filter(|job| !job.stop && job.parent_id.is_empty());
                row.is_some_and(|row| {
                    let job = JobView::new(cluster, row);
                    let is_short = job.short_groups().next().is_some();
                    let is_down = !job.is_service() && job.allocs.iter().all(|alloc| alloc.row.is_terminal());
                    let is_about_version = !episode.problem.evidence.deployments.is_empty();
                    job.allocs.iter().all(|alloc| alloc.row.indexes.create < collected)
                        && row.job_modify_index < collected
                        && (is_short || is_down || is_about_version)
                })
            }
            _ => false,
        }
    }

    /// A dead node that was collected stays a problem only while a job suffers from it.
    pub fn release_nodes(&mut self, now: Mark) {
        for node in std::mem::take(&mut self.collected_nodes) {
            let keys = self.of_target.get(&node).into_iter().flatten();
            let held: Vec<_> = keys.filter_map(|key| self.open.get(key)).filter(|e| e.collected.is_some()).collect();
            let shares_cause = |own: &&Episode| {
                let mut jobs = self.open.values().filter(|other| matches!(other.example, Some(CheckTarget::Job(_))));
                own.problem.cause.is_some() && jobs.any(|other| other.problem.cause == own.problem.cause)
            };
            if held.iter().any(shares_cause) {
                self.collected_nodes.insert(node);
            } else if !held.is_empty() {
                self.of_target.remove(&node).iter().flatten().for_each(|key| self.close(key, &node, now));
            }
        }
    }

    fn close(&mut self, key: &EpisodeKey, target: &CheckTarget, now: Mark) {
        let Some(episode) = self.open.get_mut(key) else { return };
        episode.targets.remove(target);
        episode.example.take_if(|example| example == target);
        if episode.targets.is_empty()
            && let Some(episode) = self.open.remove(key)
        {
            let problem = Problem { open: false, until: Some(now), ..episode.problem };
            if let Some(revisions) = &mut self.revisions {
                revisions.latest.remove(key);
                revisions.list.push(ProblemRevision { at: now.index, problem: problem.clone() });
            }
            self.resolved.push(problem);
        }
    }

    pub fn problems(&self, cluster: &ClusterView<'_>) -> Vec<Problem> {
        let open = self.open.iter().map(|(key, episode)| episode.describe(key, cluster));
        let mut problems: Vec<Problem> = self.resolved.iter().cloned().chain(open).collect();
        problems.iter_mut().for_each(|problem| problem.measure(cluster.now));
        problems
    }

    pub fn keep_revisions(&mut self) {
        self.revisions = Some(Revisions::default());
    }

    /// Notes each description that has changed with the `targets` of an entry.
    pub fn revise(&mut self, cluster: &ClusterView<'_>, targets: &[CheckTarget]) {
        let Some(Revisions { list, latest, examined }) = &mut self.revisions else { return };
        // The problem of a node quotes its allocations.
        let has_node_problem = self.open.values().any(|episode| episode.problem.object_kind == ProblemObject::Node);
        for target in targets.iter().filter(|_| has_node_problem) {
            let CheckTarget::Job(job) = target else { continue };
            let nodes = cluster.state.allocs_of(job).map(|alloc| CheckTarget::Node(alloc.node_id.clone()));
            examined.extend(nodes.filter_map(|node| self.of_target.get(&node)).flatten().cloned());
        }
        // The problems of jobs quote nodes, so a change of one can reword all.
        let has_node_changed = targets.iter().any(|target| matches!(target, CheckTarget::Node(_)));
        examined.extend(self.open.keys().take(if has_node_changed { usize::MAX } else { 0 }).cloned());
        for key in std::mem::take(examined) {
            let Some(problem) = self.open.get(&key).map(|episode| episode.describe(&key, cluster)) else { continue };
            if latest.get(&key) != Some(&problem) {
                list.push(ProblemRevision { at: cluster.now.index, problem: problem.clone() });
                latest.insert(key, problem);
            }
        }
    }

    pub fn take_revisions(&mut self) -> Vec<ProblemRevision> {
        self.revisions.as_mut().map(|revisions| std::mem::take(&mut revisions.list)).unwrap_or_default()
    }

    pub fn forget_resolved(&mut self) {
        self.resolved.clear();
    }
}
