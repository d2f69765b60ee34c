//! Opens a problem when a check finds its symptom, and closes it when the symptom is gone.
//!
//! An *episode* is the doctor's memory of one open problem, and a *target* is an object on which the checks run. The
//! runs of a parent are targets of their own, but they share one episode for each check.
//!
//! All symptoms of a job's own allocations belong to one problem, its *outage*, and so does a deployment that fails
//! meanwhile. That problem stays open for as long as the record of health has an outage of the job, whichever symptoms
//! come and go. A problem is *held* if it stays open although garbage collection has removed its symptom.

mod adoption;
mod advice_watch;
mod answers;
mod description;
mod ended;
mod episode;
mod placement;
mod reload;
mod results;
pub mod revisions;
pub mod schedule;
mod starts;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use foldhash::{HashMap, HashSet};
use serde::{Deserialize, Serialize};

use crate::cluster::health::Mark;
use crate::cluster::health::runs::RunOutcome;
use crate::cluster::health::thresholds::COLLECTED_JOB_MEMORY;
use crate::cluster::health::timeline::Outage;
use crate::doctor::causes::explanation::CauseExplanation;
use crate::doctor::checks::{CheckFamily, CheckId, CheckRole, Silence};
use crate::doctor::cluster::job::{CheckedJob, OpenProblems};
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::tracker::Tracker;

use crate::doctor::cluster::view::{ChangeSource, ClusterView};
use crate::doctor::endings::ending_of;
use crate::doctor::problems::identity::ProblemTopic;
use crate::doctor::problems::record::ProblemRecord;
use crate::doctor::severity::{MeasuredHarm, severity};
use crate::doctor::types::effect::SymptomEffect;
use crate::doctor::types::terms::ProblemSeverity;
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, TableName};
use crate::types::Index;
pub(crate) use adoption::RecordedProblems;
pub(crate) use answers::DescriptionSource;
use description::Description;
use ended::EndedEpisode;
use episode::Episode;
pub(super) use results::CheckGap;
use results::{CheckResult, run_checks};
use revisions::Revisions;

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Episodes {
    #[serde(with = "crate::cluster::acts::pairs")]
    open: BTreeMap<EpisodeKey, Episode>,
    /// The open episodes of each target that has any.
    #[serde(with = "crate::cluster::acts::pairs")]
    of_target: HashMap<CheckTarget, Vec<EpisodeKey>>,
    /// The outages that ended a short time ago. Another crash can show that one of them had not ended after all.
    #[serde(with = "crate::cluster::acts::pairs")]
    recent: HashMap<RowKey, EndedEpisode>,
    /// The outages before those, for as long as a client that returns can correct them.
    #[serde(with = "crate::cluster::acts::pairs")]
    correctable: HashMap<RowKey, Vec<EndedEpisode>>,
    /// Dead nodes that garbage collection removed.
    collected_nodes: BTreeSet<CheckTarget>,
    /// The targets that have become the described ones of a shared problem, and that have yet to be judged.
    #[serde(skip)]
    pub unjudged: Vec<CheckTarget>,
    /// The problems that have ended, in the order in which they were closed.
    #[serde(skip)]
    resolved: Vec<ProblemRecord>,
    /// The targets about which partial evidence has left something unknown.
    #[serde(skip)]
    pub gaps: BTreeMap<CheckTarget, CheckGap>,
    /// `None` unless a ledger wants every change in the facts of a problem.
    pub revisions: Option<Revisions>,
}

/// An object has at most one open episode with a given topic.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct EpisodeKey {
    topic: ProblemTopic,
    object: RowKey,
}

impl EpisodeKey {
    /// Returns true if the problem says how much of its job runs.
    fn has_counts(&self) -> bool {
        !self.has_role(CheckRole::Other)
    }

    /// Returns true if the problem is not an outage, and its check has this role.
    fn has_role(&self, role: CheckRole) -> bool {
        matches!(self.topic, ProblemTopic::Check(check) if check.info().role == role)
    }

    fn outlasts_collection(&self, cluster: &ClusterView<'_>) -> bool {
        matches!(self.topic, ProblemTopic::Check(check) if check.outlasts_collection(cluster))
    }

    /// Returns true if the problem is one of the files beside the log, and they cannot show whether it goes on.
    fn is_undecided(&self, target: &CheckTarget, cluster: &ClusterView<'_>) -> bool {
        let (CheckTarget::ServerFiles, ProblemTopic::Check(check)) = (target, self.topic) else { return false };
        cluster.server_files().is_none_or(|files| !check.can_judge_files(files))
    }
}

/// Returns the last outage of the target, if the target is a service or a system job.
fn outage_of<'e>(target: &CheckTarget, cluster: &ClusterView<'e>) -> Option<&'e Outage> {
    let CheckTarget::Job(key) = target else { return None };
    cluster.health.job(key).timeline.outage()
}

/// Returns true if the job has everything working, but has yet to show that its tasks run steadily.
fn is_recovering(target: &CheckTarget, cluster: &ClusterView<'_>) -> bool {
    let outage = outage_of(target, cluster).filter(|outage| !outage.is_over(cluster.now));
    outage
        .and_then(|outage| outage.recovery)
        .is_some_and(|recovery| !cluster.has_passed(recovery.probation, recovery.at))
}

/// Returns true if a job has had neither a placement nor a new version since the entry that `collected` the symptom of
/// its problem, and nothing shows that it works.
fn is_unrepaired_since(collected: Index, job: &RowKey, problem: &EpisodeKey, cluster: &ClusterView<'_>) -> bool {
    let Some(row) = cluster.state.job(job).filter(|row| !row.stop && row.parent_id.is_empty()) else { return false };
    let job = CheckedJob::new(cluster, row);
    let has_succeeded = job.tracked.ended.as_ref().is_some_and(|end| end.outcome == RunOutcome::Succeeded);
    let is_down = !job.is_service() && !has_succeeded && job.rows().all(|alloc| alloc.is_terminal());
    let is_unchanged = job.tracked.allocs.last_placed < collected && row.job_modify_index < collected;
    is_unchanged
        && (job.short_since().is_some()
            || is_down
            || problem.has_role(CheckRole::Deployment)
            || job.traces().failure().is_some())
}

impl Episodes {
    pub fn targets(&self) -> BTreeSet<CheckTarget> {
        self.of_target.keys().cloned().collect()
    }

    pub fn has_problem(&self, target: &CheckTarget) -> bool {
        self.of_target.contains_key(target)
    }

    /// Gives each problem of the target a revision at its next examination, even if nothing has changed.
    pub fn repeat_revisions(&mut self, target: &CheckTarget) {
        let Some(revisions) = &mut self.revisions else { return };
        for key in self.of_target.get(target).into_iter().flatten() {
            revisions.forget(key);
        }
    }

    /// Returns what the checks need to know of the problems that a target already has. `keys` are its episodes.
    fn open_problems(&self, target: &CheckTarget, keys: &[EpisodeKey], cluster: &ClusterView<'_>) -> OpenProblems {
        let outage = keys.iter().find(|key| key.topic == ProblemTopic::Outage);

        let last_outage = match (outage, target) {
            (Some(key), _) => self.open.get(key),
            (None, CheckTarget::Job(job)) => self.recent.get(job).map(|ended| &ended.episode),
            _ => None,
        };
        let mut open = OpenProblems {
            has_deployment_problem: keys.iter().any(|key| key.has_role(CheckRole::Deployment)),
            has_earlier_symptom: keys.iter().any(|key| key.has_role(CheckRole::MayExplainShortfall)),

            has_outage: outage.is_some() && !last_outage.is_some_and(Episode::is_only_interrupted),

            is_deployment_held: keys
                .iter()
                .any(|key| key.has_role(CheckRole::Deployment) && self.is_held(key, target, cluster)),

            is_explained: outage.is_some_and(|key| self.is_held(key, target, cluster)),
            ..OpenProblems::default()
        };
        for key in keys {
            if let ProblemTopic::Check(check) = key.topic
                && let Some(episode) = self.open.get(key)
            {
                check.note_open_problem(&mut open, episode.since);
            }
        }
        if let Some(episode) = last_outage {
            episode.note_stages(&mut open);
        }
        open
    }

    pub fn examine(&mut self, target: &CheckTarget, cluster: &ClusterView<'_>) {
        self.look_back(target, cluster);
        self.note_symptoms(target, cluster, false);
        self.correct_ended(target, cluster);
    }

    /// Runs the checks on an outage or a periodic run that the current entry has ended. Time passes only with entries,
    /// so this entry can be the first to show that it lasted too long.
    fn look_back(&mut self, target: &CheckTarget, cluster: &ClusterView<'_>) {
        let CheckTarget::Job(job) = target else { return };
        if cluster.change_source == ChangeSource::Entry
            && cluster.health.job(job).runs().launch_ended_at(cluster.now).is_some()
        {
            self.note_symptoms(target, cluster, true);
        }
        let mut ended = cluster.health.job(job).timeline.group_outages_ended_at(cluster.now).peekable();
        if ended.peek().is_none() || cluster.change_source != ChangeSource::Entry {
            return;
        }
        let key = EpisodeKey { topic: ProblemTopic::Outage, object: job.clone() };
        let is_listed = self.open.contains_key(&key)
            || self.recent.get(job).is_some_and(|last| last.until.index == cluster.now.index);
        if !is_listed {
            self.note_symptoms(target, cluster, true);
        }
        if let Some((episode, row)) = self.open.get_mut(&key).zip(cluster.state.job(job)) {
            let harm = MeasuredHarm::of_outages(&CheckedJob::new(cluster, row), ended);
            episode.has_paged |= severity(SymptomEffect::Nothing, &harm, cluster) == ProblemSeverity::Error;
        }
    }

    /// Runs the checks on a target, and opens, updates or closes its episodes.
    fn note_symptoms(&mut self, target: &CheckTarget, cluster: &ClusterView<'_>, is_looking_back: bool) {
        let keys_before = self.of_target.remove(target).unwrap_or_default();
        let mut found: BTreeMap<EpisodeKey, Vec<Description>> = BTreeMap::new();
        let open = OpenProblems { is_looking_back, ..self.open_problems(target, &keys_before, cluster) };
        let gap = run_checks(target, cluster, open, &mut |result| {
            let key = EpisodeKey { topic: result.topic(), object: result.object() };
            let description = self.describe_if_needed(&key, target, result);
            found.entry(key).or_default().extend(description);
        });
        if gap != CheckGap::None {
            self.gaps.insert(target.clone(), gap);
        }
        let is_found = |check| found.values().flatten().any(|description| description.check() == check);
        for key in &keys_before {
            if let Some(episode) = self.open.get_mut(key) {
                episode.note_ended_symptoms(target, is_found, cluster);
            }
        }
        let mut keys_now: Vec<_> = found.keys().cloned().collect();
        for key in keys_before.iter().filter(|key| !found.contains_key(key)) {
            let stays_open = key.is_undecided(target, cluster) || self.close_or_hold(key, target, cluster);
            if stays_open {
                keys_now.push(key.clone());
            }
        }
        for (key, descriptions) in found {
            self.note(key, target, descriptions, cluster);
        }
        self.hold_collected_run(target, cluster);
        if let Some(revisions) = &mut self.revisions {
            for key in keys_before.iter().filter(|key| !keys_now.contains(key)).chain(&keys_now) {
                match self.open.get(key).and_then(|episode| episode.example.as_ref()) {
                    Some(example) if example != target => revisions.to_recount.insert(key.clone()),
                    _ => revisions.examined.insert(key.clone()),
                };
            }
        }
        if !keys_now.is_empty() {
            keys_now.shrink_to_fit();
            self.of_target.insert(target.clone(), keys_now);
            self.count(target, cluster);
        }
    }

    /// Decides what becomes of an episode whose symptoms the target no longer has. Returns true if the target keeps it.
    fn close_or_hold(&mut self, key: &EpisodeKey, target: &CheckTarget, cluster: &ClusterView<'_>) -> bool {
        let is_held = self.is_held(key, target, cluster);
        let Some(episode) = self.open.get_mut(key) else { return false };
        if is_held {
            episode.collected.get_or_insert(cluster.now.index);
            match target {
                CheckTarget::Job(job) if cluster.state.job(job).is_none() => {
                    episode.job_collected.get_or_insert(cluster.now);
                }
                CheckTarget::Node(_) => {
                    self.collected_nodes.insert(target.clone());
                }
                _ => {}
            }
            return true;
        }
        if key.topic == ProblemTopic::Outage {
            episode.update(Vec::new(), cluster.by_now());
            if is_recovering(target, cluster) {
                return true;
            }
            episode.count(&key.object, cluster);
        }
        self.close(key, target, cluster.by_now(), cluster);
        false
    }

    /// A failure that was collected before a snapshot is found only once. It then lasts like any other collected one.
    fn hold_collected_run(&mut self, target: &CheckTarget, cluster: &ClusterView<'_>) {
        let CheckTarget::Job(job) = target else { return };
        let Some(run) = cluster.health.changes.collected_runs.get(job) else { return };
        if let Some(episode) = self.open.get_mut(&EpisodeKey { topic: ProblemTopic::Outage, object: job.clone() }) {
            // Only a placement or a version after the snapshot can end the problem.
            episode.collected.get_or_insert(cluster.now.index.next());
            episode.job_collected = episode.job_collected.or(run.job_collected);
        }
    }

    /// Describes a symptom with its cause, unless the target shares its problem with another one that is described.
    fn describe_if_needed(
        &self,
        key: &EpisodeKey,
        target: &CheckTarget,
        result: CheckResult<'_>,
    ) -> Option<Description> {
        let episode = self.open.get(key);
        if episode.and_then(|episode| episode.example.as_ref()).is_some_and(|example| example != target) {
            return None;
        }
        let cluster = result.cluster;
        let (mut description, cause_query) = result.describe();
        // An outage that has just ended goes on if the symptom began during it.
        let ended = self
            .recent
            .get(&key.object)
            .filter(|ended| key.topic == ProblemTopic::Outage && ended.covers(description.finding.since));
        match episode.or(ended.map(|ended| &ended.episode)) {
            Some(episode) => episode.explain(&mut description, cause_query, cluster),
            None => {
                description.explanation =
                    Arc::new(CauseExplanation::find(cause_query, description.finding.since, cluster));
            }
        }
        Some(description)
    }

    /// Gives the open problems what is now known of the operations that their causes are part of. Returns the targets
    /// whose causes must be looked for again.
    pub fn follow_operations(&mut self, tracker: &Tracker, now: Index) -> Vec<CheckTarget> {
        let finder = &tracker.operations;
        let mut outdated = Vec::new();
        for operation in finder.grown_at(now) {
            let operation = Arc::new(operation.clone());
            let is_member = |act: Index| finder.of(act).is_some_and(|of_act| of_act.id() == operation.id());
            for (key, episode) in &mut self.open {
                let has_changed = episode.set_operation(&operation, is_member);
                if has_changed && let Some(revisions) = &mut self.revisions {
                    revisions.examined.insert(key.clone());
                }
                if episode.reconsider(&operation)
                    && let Some(example) = &episode.example
                {
                    outdated.push(example.clone());
                }
            }
        }
        outdated
    }

    /// Returns the jobs with a problem that ask for a touched CSI volume, or for a volume of a touched plugin.
    pub fn users_of_changed_storage(&self, tracker: &Tracker, state: &State) -> Vec<CheckTarget> {
        let mut volumes = Vec::new();
        for target in &tracker.touched {
            match target {
                CheckTarget::Row(TableName::CsiVolumes, key) => volumes.push(key),
                CheckTarget::Row(TableName::CsiPlugins, plugin) => {
                    let rows = state.rows(TableName::CsiVolumes);
                    volumes
                        .extend(rows.filter_map(|(key, row)| (*row.volume()?.plugin_id == *plugin.id).then_some(key)));
                }
                _ => {}
            }
        }
        if volumes.is_empty() {
            return Vec::new();
        }
        let uses_volumes = |target: &&CheckTarget| {
            let CheckTarget::Job(job) = target else { return false };
            let groups = tracker.health.job(job).needs.as_ref().and_then(|needs| needs.groups());
            let mut needs = groups.into_iter().flatten().flat_map(|group| &group.csi_volumes);
            needs.any(|need| volumes.iter().any(|key| key.namespace == job.namespace && need.is_met_by(&key.id)))
        };
        self.of_target.keys().filter(uses_volumes).cloned().collect()
    }

    /// Updates only the counts of a job's problems, which is cheap enough for every entry.
    pub fn count(&mut self, target: &CheckTarget, cluster: &ClusterView<'_>) {
        let CheckTarget::Job(job) = target else { return };
        for key in self.of_target.get(target).into_iter().flatten().filter(|key| key.has_counts()) {
            if let Some(episode) = self.open.get_mut(key)
                && cluster.state.job(job).is_some()
            {
                episode.count(job, cluster);
            }
        }
    }

    /// Opens or updates the episode with this key. `found` is empty if the target has the symptom, but another target
    /// describes it.
    fn note(&mut self, key: EpisodeKey, target: &CheckTarget, found: Vec<Description>, cluster: &ClusterView<'_>) {
        let is_outage = key.topic == ProblemTopic::Outage;
        if is_outage && !self.open.contains_key(&key) && cluster.change_source != ChangeSource::Restore {
            self.resume(&key, &found, cluster);
        }
        if let Some(episode) = self.open.get_mut(&key) {
            Rc::make_mut(&mut episode.targets).insert(target.clone());
            episode.most_targets = episode.most_targets.max(episode.targets.len());
            episode.collected = None;
            episode.job_collected = None;
            if !found.is_empty() {
                episode.example = Some(target.clone());
                episode.update(found, cluster.now);
            }
            return;
        }
        if let Some(episode) = starts::begin(target, found, is_outage, cluster) {
            self.withdraw_ending(&episode);
            self.open.insert(key, episode);
        }
    }

    /// Takes back the end of a problem that has come back with the same start, and so had not ended after all.
    fn withdraw_ending(&mut self, episode: &Episode) {
        let later = self.resolved.partition_point(|old| old.closed().is_none_or(|closed| closed < episode.since.index));
        let recent = self.resolved.split_off(later);
        self.resolved.extend(recent.into_iter().filter(|old| !episode.has_id(&old.id)));
    }

    /// Returns true if a problem stays open although its symptom is gone, because only garbage collection removed it.
    /// [`ProblemRecord::outlasts_collection`] has the same rule for a stored problem.
    fn is_held(&self, key: &EpisodeKey, target: &CheckTarget, cluster: &ClusterView<'_>) -> bool {
        let Some(episode) = self.open.get(key) else { return false };
        let is_worth_holding = episode.is_serious() || matches!(target, CheckTarget::Node(_));
        if !is_worth_holding || episode.checks().all(|check| check.info().role == CheckRole::LastResort) {
            return false;
        }
        let collection = (cluster.change_source == ChangeSource::Collection).then_some(cluster.now);
        if matches!(target, CheckTarget::Job(job) if *job == key.object && cluster.state.job(job).is_none()) {
            // Nobody can stop or purge a job that is gone, so only a new registration or time ends its problem.
            let Some(collected) = episode.job_collected.or(collection) else { return false };
            return key.has_counts()
                && collected.time.is_some()
                && !cluster.has_passed(COLLECTED_JOB_MEMORY, collected);
        }
        let Some(collected) = episode.collected.or(collection.map(|at| at.index)) else { return false };
        if cluster.change_source == ChangeSource::Restore {
            return false;
        }
        match target {
            CheckTarget::Node(id) => {
                cluster.state.node(id).is_none() && (episode.is_serious() || key.outlasts_collection(cluster))
            }
            CheckTarget::Job(job) if key.has_counts() => is_unrepaired_since(collected, job, key, cluster),
            CheckTarget::Servers => key.outlasts_collection(cluster),
            _ => false,
        }
    }

    /// Returns the dead node that has the name of this one, because its problem says whether it has a successor.
    pub fn dead_namesake(&self, target: &CheckTarget, cluster: &ClusterView<'_>) -> Option<CheckTarget> {
        let CheckTarget::Node(id) = target else { return None };
        let object = RowKey::new("", &*cluster.health.nodes.get(id)?.name);
        let episode = self.episode_of_family(CheckFamily::Heartbeats(Silence::Lasting), &object)?;
        episode.example.clone().filter(|dead| dead != target)
    }

    /// Returns an open episode of the object whose check belongs to this family.
    fn episode_of_family(&self, family: CheckFamily, object: &RowKey) -> Option<&Episode> {
        CheckId::of_family(family)
            .find_map(|check| self.open.get(&EpisodeKey { topic: ProblemTopic::Check(check), object: object.clone() }))
    }

    /// Closes the problems of the collected nodes whose death is no longer the cause of any job's problem.
    pub fn release_nodes(&mut self, cluster: &ClusterView<'_>) {
        let mut unshared = HashSet::default();
        for episode in self.collected_nodes.iter().flat_map(|node| self.held_episodes(node)) {
            unshared.extend(episode.causes().map(|cause| cause.identity()));
        }
        for episode in self.open.values() {
            if unshared.is_empty() {
                break;
            }
            if matches!(episode.example, Some(CheckTarget::Job(_))) {
                for cause in episode.causes() {
                    unshared.remove(&cause.identity());
                }
            }
        }
        for node in std::mem::take(&mut self.collected_nodes) {
            let held: Vec<_> = self.held_episodes(&node).collect();
            if held.iter().flat_map(|episode| episode.causes()).any(|cause| !unshared.contains(&cause.identity())) {
                self.collected_nodes.insert(node);
            } else if !held.is_empty() {
                for key in self.of_target.remove(&node).unwrap_or_default() {
                    self.close(&key, &node, cluster.now, cluster);
                }
            }
        }
    }

    /// Returns the episodes of a target that stay open although garbage collection has removed their symptoms.
    fn held_episodes(&self, target: &CheckTarget) -> impl Iterator<Item = &Episode> + use<'_> {
        let keys = self.of_target.get(target).into_iter().flatten();
        keys.filter_map(|key| self.open.get(key)).filter(|episode| episode.collected.is_some())
    }

    /// Takes a target out of an episode, which ends with its last target.
    fn close(&mut self, key: &EpisodeKey, target: &CheckTarget, now: Mark, cluster: &ClusterView<'_>) {
        let Some(episode) = self.open.get_mut(key) else { return };
        Rc::make_mut(&mut episode.targets).remove(target);
        episode.example.take_if(|example| example == target);
        if !episode.targets.is_empty() {
            if episode.example.is_none()
                && let Some(next_example) = episode.described_target()
            {
                self.unjudged.push(next_example.clone());
            }
            return;
        }
        let Some(episode) = self.open.remove(key) else { return };
        let Some(mut problem) = episode.ended_problem(now) else { return };
        problem.ending = ending_of(&problem, target, cluster).map(Box::new);
        let until = problem.until.unwrap_or(now);
        if let Some(revisions) = &mut self.revisions {
            revisions.close(key, now.index, problem.clone());
        }
        let ending = problem.ending.clone();
        self.resolved.extend(episode.with_aliases(problem));
        if key.topic == ProblemTopic::Outage {
            self.recent.insert(key.object.clone(), EndedEpisode { episode, until, ending });
        }
    }

    pub fn forget_resolved(&mut self) {
        self.resolved = Vec::new();
    }
}
