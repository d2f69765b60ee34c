//! Holds back a repair while something that its tasks need is broken, as the problems of all jobs show.
//!
//! A *dependency* is an outside system, such as a registry or Vault, a CSI plugin, or a job that provides a service.
//!
//! - An outside system counts as broken while it fails for a job that keeps trying.
//! - A job that Nomad has given up keeps its old error. That error counts only until another job recovers from it, or
//!   until a task starts with a new image from that registry.
//! - A refused login can be the fault of one job. So a job that is down anyway need not wait for another job's login
//!   if the registry still answers.

use std::collections::{BTreeMap, BTreeSet};

use super::steps::RepairStep;
use super::symptoms::JobSymptoms;
use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::acts::job_changes::{JobChange, JobField};
use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::{RECENT_CHANGE, STEADY_RUN};
use crate::cluster::model::dependencies::{DependencyNeed, services_needed};
use crate::cluster::model::templates::{InputKind, TemplateModel};
use crate::cluster::model::{JobModel, TaskModel};
use crate::doctor::cluster::acts::ActChange;
use crate::doctor::cluster::errors::{ErrorKind, FailedStep, FailureReason, host, registry_of};
use crate::doctor::cluster::job::{CheckedJob, csi_volumes};
use crate::doctor::problems::dependencies::{Dependency, DependencyId};
use crate::doctor::problems::ending::EndingKind;
use crate::doctor::problems::hint::ProblemHint;
use crate::doctor::problems::record::ProblemRecord;
use crate::doctor::problems::repair::RepairProposal;
use crate::doctor::types::name_list::NameList;
use crate::doctor::types::terms::ProblemObject;

/// The dependencies of the tasks that a repair starts.
#[derive(Default, PartialEq)]
pub struct RepairNeeds {
    /// Every one of these must work.
    pub all: BTreeSet<DependencyId>,
    /// Each set has the jobs that provide one service, and one job of each set must work.
    pub choices: BTreeSet<BTreeSet<DependencyId>>,
}

/// Returns what the tasks that a repair starts will need.
pub fn needs_of(step: &RepairStep, job: &CheckedJob<'_>, symptoms: &JobSymptoms<'_>) -> RepairNeeds {
    let spec = match step {
        RepairStep::ResumeScheduler | RepairStep::AcceptRegistrations => None,
        RepairStep::Revert(revert) if !revert.starts_tasks => None,
        RepairStep::Revert(revert) => job.version(revert.version).and_then(|old| job.cluster.stored.version(old)),
        _ => job.cluster.stored.job(job.row.origin),
    };
    let Some(spec) = spec else { return RepairNeeds::default() };
    let mut needs = symptoms.failing_dependencies();
    // A client soon deletes an image that no task uses, and a replacement can get a node that never had it.
    let may_reuse_images = matches!(step, RepairStep::Revert(revert) if !revert.replaces_working)
        && (job.row.is_parent() || job.rows().any(|alloc| !alloc.is_terminal()));
    for task in JobModel::of(&spec).tasks() {
        let current_image = job.model().and_then(|current| current.task(task.group().name(), task.name())?.image());
        let may_pull = !may_reuse_images || task.may_pull_at_each_start() || task.image() != current_image;
        if may_pull && let Some(registry) = registry_for(task) {
            needs.insert(registry);
        }
        needs.extend(systems_of(task));
    }
    let volumes = job.row.groups.iter().flat_map(|group| csi_volumes(job, &group.name));
    needs.extend(
        volumes.filter_map(|key| Some(Dependency::Plugin(job.cluster.csi_volume(&key)?.plugin_id.to_string()))),
    );
    let mut needs = RepairNeeds { all: needs.iter().map(Dependency::id).collect(), choices: BTreeSet::new() };
    for providers in services_needed(JobModel::of(&spec).tasks()).iter().map(|need| providers_of(need, job)) {
        if providers.len() > 1 {
            needs.choices.insert(providers);
        } else {
            needs.all.extend(providers);
        }
    }
    needs
}

fn registry_for(task: TaskModel<'_>) -> Option<Dependency> {
    let image = task.image()?;
    // A client fills in a variable at the start of an image, so only an error can show that registry.
    (!image.starts_with("${")).then(|| Dependency::Registry(registry_of(image).to_owned()))
}

/// Returns the file servers from which a task downloads, and Vault and Consul if it uses them.
fn systems_of(task: TaskModel<'_>) -> Vec<Dependency> {
    let hosts = task.artifacts().filter_map(|artifact| host(artifact.source()));
    let mut systems: Vec<_> = hosts.map(|host| Dependency::FileServer(host.to_owned())).collect();
    let read: Vec<_> = task.templates().flat_map(TemplateModel::calls).filter_map(|call| call.reads()).collect();
    if task.logs_in_to_vault() || read.contains(&InputKind::VaultSecret) {
        systems.push(Dependency::Vault);
    }
    if read.into_iter().any(InputKind::is_in_consul) {
        systems.push(Dependency::Consul);
    }
    systems
}

/// Returns the jobs that can provide a service, unless the job that needs it is one of them.
fn providers_of(need: &DependencyNeed, job: &CheckedJob<'_>) -> BTreeSet<DependencyId> {
    let mut providers = job.cluster.providers(need);
    let state = job.cluster.state.untraced();
    providers.retain(|provider| provider.withdrawn.is_none() && state.job(&provider.job).is_some_and(|row| !row.stop));
    if providers.iter().any(|provider| provider.job == job.row.key) {
        return BTreeSet::new();
    }
    providers.iter().map(|provider| Dependency::Job(provider.job.clone()).id()).collect()
}

/// What the problems show of one dependency.
struct DependencyState {
    dependency: Dependency,
    failures: Vec<DependencyFailure>,
    /// The latest sign that the dependency works. A pull is dated by its update, before which it cannot have happened.
    recovery: Option<DependencySign>,
    /// The latest sign that a registry has not refused a pull. That pull may have needed no login.
    answer: Option<DependencySign>,
}

/// A moment at which a dependency was seen to work or to answer.
struct DependencySign {
    at: Mark,
    /// The ID of the problem that shows it.
    problem: String,
}

fn keep_latest(sign: &mut Option<DependencySign>, at: Mark, problem: &ProblemRecord) {
    if !has_come_since(sign.as_ref(), at) {
        *sign = Some(DependencySign { at, problem: problem.id.clone() });
    }
}

/// Returns true if there is a sign, and it is not older than `moment`.
fn has_come_since(sign: Option<&DependencySign>, moment: Mark) -> bool {
    sign.is_some_and(|sign| sign.at.index >= moment.index)
}

/// One job's failure to use a dependency.
struct DependencyFailure {
    /// The name of the job, or that of the plugin if the plugin itself is down.
    job: String,
    /// `None` while the job keeps trying.
    last_attempt: Option<Mark>,
    /// `None` unless the dependency refuses the job's login.
    refused_since: Option<Mark>,
}

impl DependencyState {
    /// Returns the failures that count against the repair of a problem.
    fn failures_against(&self, problem: &ProblemRecord) -> Vec<&DependencyFailure> {
        let job = problem.object_name();
        let is_current = |failure: &&DependencyFailure| {
            let is_recent = |last: Mark| {
                !has_come_since(self.recovery.as_ref(), last) && problem.since.is_within(RECENT_CHANGE, last)
            };
            failure.last_attempt.is_none_or(is_recent)
        };
        let mut current: Vec<_> = self.failures.iter().filter(is_current).collect();
        // If only the login of one other job was refused, and the system has answered since, then a job that is down
        // and has nothing to lose may try.
        if let Some(other_job) = current.first().map(|first| &first.job).filter(|other_job| **other_job != job)
            && problem.outage
            && problem.links.proposal.as_ref().is_some_and(|repair| !repair.replaces_working)
            && current.iter().all(|failure| failure.job == *other_job && self.has_answered_since_refusal(failure))
        {
            current.clear();
        }
        current
    }

    fn has_answered_since_refusal(&self, failure: &DependencyFailure) -> bool {
        let Some(refused) = failure.refused_since else { return false };
        has_come_since(self.recovery.as_ref(), refused) || has_come_since(self.answer.as_ref(), refused)
    }

    /// Returns the hint to print instead of the repair, or `None` if the repair need not wait for this dependency.
    fn hint_for(&self, problem: &ProblemRecord, command: &str) -> Option<ProblemHint> {
        let failures = self.failures_against(problem);
        let job = problem.object_name();
        if failures.is_empty() {
            return None;
        }
        let dependency = self.dependency.words();
        let jobs = NameList::of(failures.iter().map(|failure| failure.job.clone()));
        let condition = if matches!(self.dependency, Dependency::Plugin(_)) {
            format!("{dependency} is down, and must work again first. Then run ")
        } else if failures.iter().all(|failure| failure.refused_since.is_some() && failure.job != job) {
            format!("{dependency} has refused the login of {jobs}. If it accepts the login of {job}, run ")
        } else {
            format!("{dependency} must work again first, because it has failed for {jobs}. Then run ")
        };
        Some(ProblemHint::new(condition, command, "."))
    }
}

/// What the problems of all jobs show of every dependency.
#[derive(Default)]
pub struct DependencyStates {
    systems: BTreeMap<DependencyId, DependencyState>,
    /// The name of each job that has an outage.
    providers: BTreeMap<DependencyId, String>,
}

impl DependencyStates {
    pub fn of<'p>(problems: impl Iterator<Item = &'p ProblemRecord> + Clone) -> Self {
        let mut states = DependencyStates::default();
        for problem in problems.clone().filter(|problem| problem.object_kind == ProblemObject::Job) {
            if problem.open {
                states.note_failures(problem);
            } else {
                states.note_ending(problem);
            }
            states.note_pulls(problem);
            states.note_missing_images(problem);
        }
        for plugin in problems.filter(|problem| problem.object_kind == ProblemObject::Plugin && problem.is_open_error())
        {
            let failure = DependencyFailure { job: plugin.object_name(), last_attempt: None, refused_since: None };
            states.entry(Dependency::Plugin(plugin.object.clone())).failures.push(failure);
        }
        states
    }

    /// Returns the hint that takes the place of a repair while something that it needs is broken.
    pub fn objection(&self, problem: &ProblemRecord, proposal: &RepairProposal) -> Option<ProblemHint> {
        proposal.needs.iter().find_map(|id| self.systems.get(id)?.hint_for(problem, &proposal.repair.command))
    }

    /// Returns the name of a job with an outage whose service the repaired tasks read. They may not need that service.
    pub fn failing_provider(&self, proposal: &RepairProposal) -> Option<&String> {
        let without_choice =
            proposal.choices.iter().filter(|choice| choice.iter().all(|id| self.providers.contains_key(id)));
        proposal.needs.iter().chain(without_choice.flatten()).find_map(|id| self.providers.get(id))
    }

    fn entry(&mut self, dependency: Dependency) -> &mut DependencyState {
        let id = dependency.id();
        self.systems.entry(id).or_insert(DependencyState {
            dependency,
            failures: Vec::new(),
            recovery: None,
            answer: None,
        })
    }

    /// Notes that the job of an open problem is down, and which dependencies fail for it.
    fn note_failures(&mut self, problem: &ProblemRecord) {
        if problem.outage {
            self.providers.insert(Dependency::Job(problem.object_key()).id(), problem.object_name());
        }
        // A stage keeps its start when its error changes.
        let last_error = problem.links.facts.as_ref().and_then(|facts| facts.errors.last());
        for stage in problem.stage_facts().filter(|stage| stage.until.is_none()) {
            if let Some(dependency) = problem.failing_dependency(stage) {
                let is_refusal = stage.details.error_kind.is_some_and(|kind| kind.reason == FailureReason::Denied);
                let since = last_error.map_or(stage.since, |error| stage.since.max_by_entry(error.since));
                self.entry(dependency).failures.push(DependencyFailure {
                    job: problem.object_name(),
                    last_attempt: stage.details.given_up,
                    refused_since: is_refusal.then_some(since),
                });
            }
        }
    }

    /// Notes that the dependencies which had failed for a recovered job work again. A job that an act has repaired may
    /// no longer need them, so its recovery shows nothing.
    fn note_ending(&mut self, problem: &ProblemRecord) {
        let Some(until) = problem.until else { return };
        if !problem.ending.as_ref().is_some_and(|ending| ending.recovered && ending.kind != EndingKind::Repaired) {
            return;
        }
        for dependency in problem.stage_facts().filter_map(|stage| problem.failing_dependency(stage)) {
            keep_latest(&mut self.entry(dependency).recovery, until, problem);
        }
    }

    /// A task that exits after an update has changed its image shows that this image could be pulled.
    fn note_pulls(&mut self, problem: &ProblemRecord) {
        for stage in problem.stage_facts() {
            let (Some(failure), Some(update)) = (stage.symptom.failure(), stage.cause()) else { continue };
            // A node can still have the image to which a job was reverted.
            let is_new = update.act.as_ref().is_some_and(|act| matches!(act.change, ActChange::Updated { .. }));
            if !is_new || !matches!(failure.issue, TaskIssue::Exit { .. } | TaskIssue::OutOfMemory) {
                continue;
            }
            for change in update.job_changes() {
                if let JobChange::Value { field: JobField::Image, to: Some(image), task, .. } = change
                    && task.as_ref().is_none_or(|task| *task == failure.task)
                {
                    let state = self.entry(Dependency::Registry(registry_of(image).to_owned()));
                    keep_latest(&mut state.recovery, update.at(), problem);
                    // The pull came between the update and the first exit, so an early exit is close to it.
                    if stage.since.is_within(STEADY_RUN, update.at()) {
                        keep_latest(&mut state.answer, stage.since, problem);
                    }
                }
            }
        }
    }

    /// A registry that calls an image missing has answered, and has accepted the login.
    fn note_missing_images(&mut self, problem: &ProblemRecord) {
        const MISSING_IMAGE: ErrorKind = ErrorKind { step: FailedStep::Pull, reason: FailureReason::NotFound };
        for stage in problem.stage_facts().filter(|stage| stage.details.error_kind == Some(MISSING_IMAGE)) {
            if let Some(registry) = stage.client_error().and_then(|error| error.server) {
                keep_latest(&mut self.entry(Dependency::Registry(registry)).answer, stage.since, problem);
            }
        }
    }
}

/// Returns the IDs of the problems that show a dependency to work or to answer, although others still have its error.
pub fn recoveries<'p>(problems: impl Iterator<Item = &'p ProblemRecord> + Clone) -> BTreeSet<String> {
    let states = DependencyStates::of(problems).systems.into_values().filter(|state| !state.failures.is_empty());
    states.flat_map(|state| [state.recovery, state.answer]).flatten().map(|sign| sign.problem).collect()
}

#[cfg(test)]
mod tests;
