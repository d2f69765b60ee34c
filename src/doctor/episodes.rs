//! Opens a problem when a check finds its symptom, and closes it when the symptom is gone. A problem of a job's
//! allocations stays open until the job has what it asks for, or another problem says why it does not.

use std::collections::{BTreeMap, BTreeSet};

use foldhash::HashMap;
use serde::{Deserialize, Serialize};

use super::checked_job::CheckedJob;
use super::checks::{self, CheckRole};
use super::episode::Episode;
use super::results::{CheckId, CheckResult, OpenProblems, run_checks, supply};
use super::targets::CheckTarget;
use super::view::{ClusterView, Occasion};
use super::{LowestCapacity, Mark, Problem, ProblemCause, ProblemObject};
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
    #[serde(serialize_with = "Problem::serialize_stored")]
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

impl EpisodeKey {
    fn is_of_shortfall(&self) -> bool {
        self.check.role() != CheckRole::Other
    }

    fn explains_shortfall(&self) -> bool {
        self.check.role() == CheckRole::ExplainsShortfall
    }
}

impl Episodes {
    pub fn targets(&self) -> BTreeSet<CheckTarget> {
        self.of_target.keys().cloned().collect()
    }

    pub fn examine(&mut self, target: &CheckTarget, cluster: &ClusterView<'_>) {
        let mut before = self.of_target.remove(target).unwrap_or_default();
        let (mut now, mut opened) = (Vec::new(), Vec::new());
        self.revisions.iter_mut().for_each(|revisions| revisions.examined.extend(before.iter().cloned()));
        let open = OpenProblems {
            is_short: before.iter().any(EpisodeKey::is_of_shortfall),
            is_explained: before.iter().any(|key| key.explains_shortfall() && self.is_held(key, target, cluster)),
        };
        run_checks(target, cluster, open, &mut |result| {
            let own = EpisodeKey { check: result.check, object: result.object() };
            let is_unexplained =
                result.check.role() == CheckRole::LastResort && !result.is_explained && !open.is_explained;
            let key = self.outlasted(&before).filter(|_| is_unexplained && !before.contains(&own)).unwrap_or(own);
            before.retain(|known| *known != key);
            opened.extend(self.note(&key, target, result, cluster).then(|| key.clone()));
            now.push(key);
        });
        for key in before {
            if self.is_held(&key, target, cluster) {
                self.open
                    .get_mut(&key)
                    .into_iter()
                    .for_each(|episode| _ = episode.collected.get_or_insert(cluster.now.index));
                self.collected_nodes.extend(matches!(target, CheckTarget::Node(_)).then(|| target.clone()));
                now.push(key);
                continue;
            }
            if let Some(successor) =
                opened.iter().position(EpisodeKey::explains_shortfall).filter(|_| self.is_prelude(&key))
            {
                self.hand_over(&key, &opened.remove(successor));
            }
            self.close(&key, target, cluster.by_now());
        }
        self.revisions.iter_mut().for_each(|revisions| revisions.examined.extend(now.iter().cloned()));
        if !now.is_empty() {
            now.shrink_to_fit();
            self.of_target.insert(target.clone(), now);
            self.count(target, cluster);
        }
    }

    /// Notes how much of a job runs, which takes no time.
    pub fn count(&mut self, target: &CheckTarget, cluster: &ClusterView<'_>) {
        for key in self.of_target.get(target).into_iter().flatten().filter(|key| key.is_of_shortfall()) {
            let Some(episode) = self.open.get_mut(key) else { continue };
            episode.count(supply(target, cluster));
            if let CheckTarget::Job(job) = target {
                LowestCapacity::update(&mut episode.lowest, job, episode.since, cluster);
            }
        }
    }

    /// Of the problems whose symptoms are gone, the one that goes on while the job is short: the worst, then the oldest.
    fn outlasted(&self, keys: &[EpisodeKey]) -> Option<EpisodeKey> {
        let episodes =
            keys.iter().filter(|key| key.explains_shortfall()).filter_map(|key| Some((key, self.open.get(key)?)));
        episodes.min_by_key(|(_, episode)| (!episode.was_error(), episode.since.index)).map(|(key, _)| key.clone())
    }

    /// Returns whether the episode is new.
    fn note(
        &mut self,
        key: &EpisodeKey,
        target: &CheckTarget,
        result: CheckResult<'_>,
        cluster: &ClusterView<'_>,
    ) -> bool {
        let is_own_symptom = result.check == key.check;
        let is_back =
            |episode: &Episode| is_own_symptom && episode.outlasted.is_some() && episode.targets.contains(target);
        if let Some(episode) = self.open.get_mut(key).filter(|episode| !is_back(episode)) {
            episode.targets.insert(target.clone());
            episode.collected = None;
            if !is_own_symptom && episode.targets.len() > 1 {
                // Another run still has the symptom.
                episode.example.take_if(|example| example == target);
                return false;
            }
            if !is_own_symptom {
                episode.outlasted.get_or_insert(cluster.now.index);
            } else if episode.outlasted.take().is_some() {
                episode.example = None;
            }
            if episode.example.get_or_insert_with(|| target.clone()) == target {
                episode.update(result.describe(false));
            }
            return false;
        }
        let mut description = result.describe(true);
        // The symptom is back. It is a new problem if it began after the old one had gone.
        if let Some(episode) = self.open.get_mut(key) {
            if episode.outlasted.take_if(|gone| description.problem.since.index < *gone).is_some() {
                episode.update(description);
                return false;
            }
            self.close(key, target, cluster.by_now());
        }
        if cluster.occasion == Occasion::Restore {
            description.problem.since = cluster.now;
            description.problem.cause = Some(ProblemCause::event(cluster.now, "a backup was restored"));
        }
        let mut episode = Episode::new(target, description);
        self.resume(&mut episode);
        self.open.insert(key.clone(), episode);
        true
    }

    /// A problem that comes back with the same start had not ended after all.
    fn resume(&mut self, episode: &mut Episode) {
        let problem = &episode.latest.problem;
        let is_same = |old: &Problem| {
            (old.since.index, checks::family(&old.check), &old.namespace, &old.object)
                == (problem.since.index, checks::family(&problem.check), &problem.namespace, &problem.object)
        };
        let ended_before = |old: &Problem| old.until.is_some_and(|until| until.index < problem.since.index);
        let mut recent = self.resolved.iter().enumerate().rev();
        if let Some((at, old)) =
            recent.find(|(_, old)| is_same(old) || ended_before(old)).filter(|(_, old)| is_same(old))
        {
            (episode.id, episode.cause) = (old.id.clone(), old.cause.clone().or(episode.cause.take()));
            episode.lowest = old.links.lowest;
            if old.check == problem.check {
                self.resolved.remove(at);
            }
        }
    }

    /// Whether it only said that the job lacks allocations, or that a task failed once.
    fn is_prelude(&self, key: &EpisodeKey) -> bool {
        checks::is_vague(key.check.get().name()) && self.open.get(key).is_some_and(|episode| episode.targets.len() == 1)
    }

    /// A check that says more takes over the problem.
    fn hand_over(&mut self, old: &EpisodeKey, new: &EpisodeKey) {
        let Some(Episode { id, since, cause, lowest, .. }) = self.open.get(old).cloned() else { return };
        let Some(episode) = self.open.get_mut(new) else { return };
        (episode.id, episode.lowest) = (id, lowest);
        if old.check.role() == CheckRole::LastResort && since.index < episode.since.index {
            episode.since = since;
        }
        if episode.cause.is_none() && episode.since.index == since.index {
            episode.cause = cause;
        }
    }

    /// Whether an error stays open although its symptom is gone: only garbage collection removed it.
    fn is_held(&self, key: &EpisodeKey, target: &CheckTarget, cluster: &ClusterView<'_>) -> bool {
        let Some(episode) = self.open.get(key).filter(|episode| episode.was_error() && episode.outlasted.is_none())
        else {
            return false;
        };
        let collected = episode.collected.or((cluster.occasion == Occasion::Collection).then_some(cluster.now.index));
        let Some(collected) = collected.filter(|_| cluster.occasion != Occasion::Restore) else { return false };
        match target {
            CheckTarget::Node(id) => cluster.state.node(id).is_none(),
            CheckTarget::Job(job) if key.explains_shortfall() => {
                let row = cluster.state.job(job).filter(|job| !job.stop && job.parent_id.is_empty());
                row.is_some_and(|row| {
                    let job = CheckedJob::new(cluster, row);
                    let is_down = !job.is_service() && job.rows().all(|alloc| alloc.is_terminal());
                    let is_about_version = !episode.latest.problem.evidence.deployments.is_empty();
                    job.tracked.allocs.last_placed < collected
                        && row.job_modify_index < collected
                        && (job.short_since().is_some() || is_down || is_about_version)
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
                own.cause.is_some() && jobs.any(|other| other.cause == own.cause)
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
            let problem = episode.ended_problem(now);
            if let Some(revisions) = &mut self.revisions {
                revisions.latest.remove(key);
                revisions.list.push(ProblemRevision { at: now.index, problem: problem.clone() });
            }
            self.resolved.push(problem);
        }
    }

    /// The problem as it is now. What it quotes can have changed since its target was examined.
    fn describe(key: &EpisodeKey, episode: &Episode, cluster: &ClusterView<'_>) -> Option<Problem> {
        let target = episode.example.as_ref().or(episode.targets.last())?;
        let open = OpenProblems { is_short: key.is_of_shortfall(), is_explained: false };
        let mut current = None;
        run_checks(target, cluster, open, &mut |result| {
            if episode.outlasted.is_none() && result.check == key.check {
                current = Some(result.describe(false));
            }
        });
        Some(episode.open_problem(current.as_ref().unwrap_or(&episode.latest)))
    }

    /// The `outstanding` targets are examined first, in a copy.
    pub fn problems(&self, cluster: &ClusterView<'_>, outstanding: &BTreeSet<CheckTarget>) -> Vec<Problem> {
        if !outstanding.is_empty() {
            let (open, of_target, resolved) = (self.open.clone(), self.of_target.clone(), self.resolved.clone());
            let mut current = Episodes { open, of_target, resolved, ..Episodes::default() };
            outstanding.iter().for_each(|target| current.examine(target, cluster));
            return current.problems(cluster, &BTreeSet::new());
        }
        let open = self.open.iter().filter_map(|(key, episode)| Self::describe(key, episode, cluster));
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
        let mut quoting = BTreeSet::new();
        if targets.iter().any(|target| matches!(target, CheckTarget::Node(_))) {
            let have_traits_changed = cluster.tracker.traits_changed == cluster.now.index;
            let is_affected = |(key, episode): &(&EpisodeKey, &Episode)| {
                key.check.get().quotes_nodes()
                    || (have_traits_changed && episode.latest.problem.object_kind == ProblemObject::Node)
            };
            quoting.extend(self.open.iter().filter(is_affected).map(|(key, _)| key.clone()));
        }
        for key in std::mem::take(examined).union(&quoting) {
            let Some(episode) = self.open.get(key) else { continue };
            let problem = match episode.example.as_ref().filter(|_| !quoting.contains(key)) {
                Some(_) => Some(episode.open_problem(&episode.latest)),
                None => Self::describe(key, episode, cluster),
            };
            if let Some(problem) = problem.filter(|problem| latest.get(key) != Some(problem)) {
                list.push(ProblemRevision { at: cluster.now.index, problem: problem.clone() });
                latest.insert(key.clone(), problem);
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
