//! Finds the version to which a job could go back, and collects the evidence for and against doing so.
//!
//! The *old* version is the last one that is known to have worked, and the *new* one is the job's current version.
//! An update is *blamed* if it is the cause or a suspect of one of the job's problems. `decision.rs` weighs the facts.

use std::collections::BTreeSet;

use foldhash::HashMap;

use super::AdviceInputs;
use super::symptoms::JobSymptoms;
use super::versions::{VersionRecord, changes_without_counts};
use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::acts::job_changes::{JobChange, JobField};
use crate::cluster::health::counts::AllocPhase;
use crate::cluster::health::runs::FailedTaskFacts;
use crate::cluster::health::tasks::FailureStreak;
use crate::cluster::health::thresholds::{SOON_AFTER_DEPLOY, STEADY_RUN, UNRELATED_FAILURES};
use crate::cluster::health::track_record::Probation;
use crate::cluster::model::JobModel;
use crate::cluster::model::fields::{ChangedField, DriverSetting, FieldClass, changed_fields};
use crate::cluster::model::resources::Resource;
use crate::cluster::model::settings::GroupSettings;
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus};
use crate::doctor::causes::cause::{CauseLink, ProblemCause};
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::causes::naming::TaskChange;
use crate::doctor::checks::{CheckId, Symptom};
use crate::doctor::cluster::acts::ActChange;
use crate::doctor::cluster::errors::FailureReason;
use crate::doctor::cluster::failures::FailingTask;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::problems::dependencies::Dependency;
use crate::doctor::problems::facts::StageFacts;
use crate::fsm::row::Job;
use crate::rows::Row;
use crate::types::Index;

/// What a revert would do.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Revert {
    /// The number of the old version.
    pub version: u64,
    /// The entry of the update that is the cause or the suspect.
    pub blamed: Index,
    /// The job's modify index, by which Nomad can tell that the job has changed since the diagnosis.
    pub check_index: Index,
    /// The changes since `version`, without those of counts.
    pub undone: Vec<JobChange>,
    /// A count has changed since `version`, or an autoscaler can change one before the command is run.
    pub must_keep_counts: bool,
    /// The old version has canaries that a person must promote.
    pub may_need_promotion: bool,
    /// The job lacks allocations, or the revert replaces some.
    pub starts_tasks: bool,
    /// The revert replaces an allocation that works.
    pub replaces_working: bool,
}

/// A possible revert, with the facts that speak for and against it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RevertCandidate {
    pub revert: Revert,
    /// An allocation that the revert would leave running works, in the group that fails.
    pub old_works_beside: bool,
    /// The error, or the scheduler's reason, names what has changed since the old version.
    pub is_change_named: bool,
    /// The problem is a lack of memory or of a node, which no outside system can cause.
    pub is_about_resources: bool,
    /// The new version worked for a good while before its first crash.
    pub has_new_run_steadily: bool,
    /// The image or the command has changed or a resource was lowered, and the first crash came soon afterwards.
    pub crashed_soon_after_risky_change: bool,
    /// A failing task has started again since its first crash, and has then run about as long as before.
    pub runs_between_crashes: bool,
    /// An act other than an update of the job is a suspect too.
    pub has_other_suspect: bool,
    /// The old version has failed too, just before the update or since.
    pub has_old_failed: bool,
    /// The problem has a reason that the old version would meet as well: a node, an outside system or a lack of room.
    pub would_old_fail_too: bool,
    /// The scaling policy of the old version does not allow a current count.
    pub forbids_current_count: bool,
    /// The number of working allocations that would be replaced, although nothing shows that they could start again.
    pub endangered_allocs: usize,
    /// The groups that the old version lacks, unless it has other groups in their place and nothing in them works.
    pub removed_groups: Vec<String>,
}

/// Compares the current version of a job with the last one that worked.
struct Comparison<'c, 'e> {
    job: &'e CheckedJob<'e>,
    versions: &'c VersionRecord<'e>,
    /// The old version as the state has it.
    good: &'c Job,
    /// The whole specification of the old version.
    old: &'c Row,
    /// The earliest update that any stage of the job's problems blames.
    first_blamed: &'c ProblemCause,
    /// The failures of tasks that the job's problems quote.
    failures: Vec<&'c FailedTaskFacts>,
}

/// Returns true if the cause is a version of the job that changed more than counts.
fn is_update(cause: &&ProblemCause) -> bool {
    cause.version.is_some() && cause.act.as_ref().is_some_and(|act| !matches!(act.change, ActChange::Scaled { .. }))
}

impl RevertCandidate {
    /// Returns `None` unless an update is blamed, the current version has the problem, and an older one has worked.
    pub fn of<'e>(job: &'e CheckedJob<'e>, symptoms: &JobSymptoms<'e>, inputs: &mut AdviceInputs) -> Option<Self> {
        // Any version can crash once and be restarted.
        let is_serious = symptoms.problems.iter().any(|problem| problem.links.is_fault || problem.is_open_error())
            || job.failing_tasks().iter().any(|failing| failing.alloc.row.is_terminal());
        if job.is_child() || !is_serious {
            return None;
        }
        let strongest = |cause: &&ProblemCause| (cause.basis, cause.index);
        let blamed = match symptoms.causes().filter(is_update).max_by_key(strongest) {
            Some(blamed) => blamed,
            None => hidden_updates(job, symptoms).into_iter().max_by_key(strongest)?,
        };
        let versions = &VersionRecord::of(job)?;
        if !is_current_version_affected(job, versions, symptoms) {
            return None;
        }
        let stages = symptoms.stages().filter(|stage| stage.symptom.check() != CheckId::AwaitingPromotion);
        let updates = stages.filter_map(StageFacts::cause).filter(is_update);
        let first_blamed = updates.chain([blamed]).min_by_key(|cause| cause.index)?;
        let good = versions.last_that_worked(first_blamed.index)?;
        let old = versions.history.numbered(good.version)?.row();
        let comparison = Comparison { job, versions, good, old, first_blamed, failures: symptoms.failures() };
        let revert = comparison.revert(blamed);
        // After an automatic rollback, the current version is a copy of the one that worked.
        if revert.undone.is_empty() {
            return None;
        }
        let first_crash = blamed.links.iter().find_map(CauseLink::time_to_failure);
        let runs_between_crashes = job.failing_tasks().iter().any(|failing| runs_as_long_as_before(failing.run));
        let mut candidate = RevertCandidate {
            is_change_named: blamed.links.contains(&CauseLink::NamedInError),
            is_about_resources: comparison.is_unplaced() || comparison.is_out_of_memory(),
            // If every attempt lasts about as long as the first, then the first was not steady either.
            has_new_run_steadily: !runs_between_crashes && first_crash.is_some_and(|after| after >= STEADY_RUN),
            crashed_soon_after_risky_change: first_crash.is_some_and(|after| after < SOON_AFTER_DEPLOY)
                && comparison.has_risky_change(),
            runs_between_crashes,
            has_other_suspect: blamed.alternative.as_ref().is_some_and(|other| other.version.is_none()),
            has_old_failed: comparison.has_old_failed(symptoms),
            would_old_fail_too: comparison.has_only_grown(&revert.undone)
                || comparison.has_outside_fault(symptoms)
                || !comparison.would_old_be_placed(inputs),
            forbids_current_count: comparison.forbids_current_count(),
            removed_groups: comparison.removed_groups(),
            revert,
            ..RevertCandidate::default()
        };
        comparison.count_working_allocs(&mut candidate);
        Some(candidate)
    }
}

/// Returns true if an attempt of a failing task has run steadily, and for three quarters of the time of its first.
/// A task that only waits for an outside system until its timeout runs for much less time than before the fault.
fn runs_as_long_as_before(run: &FailureStreak) -> bool {
    let first = run.first_attempt.and_then(|attempt| attempt.lasted);
    first.is_some_and(|first| run.longest >= STEADY_RUN.max(first - first / 4))
}

/// Returns the updates under which the current version failed, before an outside system kept it from starting at all.
fn hidden_updates<'e>(job: &'e CheckedJob<'e>, symptoms: &JobSymptoms<'e>) -> Vec<&'e ProblemCause> {
    if symptoms.failing_dependencies().is_empty() {
        return Vec::new();
    }
    let deployed = VersionRecord::of(job).map_or(job.row.version, |versions| versions.deployed.version);
    let causes = symptoms.stages().filter(|stage| stage.symptom.scope().is_some()).filter_map(StageFacts::cause);
    causes.filter(is_update).filter(|cause| cause.version.is_some_and(|version| version >= deployed)).collect()
}

/// Returns true if the scheduler has failed to place the job since its current version was deployed.
fn has_failed_placement(job: &CheckedJob<'_>, versions: &VersionRecord<'_>) -> bool {
    job.tracked.unplaced.as_ref().is_some_and(|unplaced| unplaced.last.index > versions.deployed.job_modify_index)
}

/// Returns true if the current version has shown the job's problem. A version that has yet to be tried has not, and
/// may be somebody's repair.
fn is_current_version_affected(job: &CheckedJob<'_>, versions: &VersionRecord<'_>, symptoms: &JobSymptoms<'_>) -> bool {
    let deployed = versions.deployed;
    symptoms.is_collected()
        || job.unsettled().iter().any(|alloc| versions.shows_failure(*alloc))
        || symptoms.current().any(|symptom| match symptom {
            Symptom::Unplaceable(symptom) => symptom.runs_nowhere || has_failed_placement(job, versions),
            Symptom::DeploymentFailed(_) | Symptom::DeploymentStalled(_) => {
                job.deployments().pop().is_some_and(|last| last.job_version >= deployed.version)
            }
            Symptom::RunsFailing(_) => {
                job.tracked.runs().failing.as_ref().is_some_and(|runs| runs.last.launch > deployed.job_modify_index)
            }
            _ => false,
        })
}

impl Comparison<'_, '_> {
    fn revert(&self, blamed: &ProblemCause) -> Revert {
        let mut settings = JobModel::of(self.old).groups().filter_map(GroupSettings::of);
        let is_scaled = self.job.row.groups.iter().any(|current| {
            current.scaling.as_ref().is_some_and(|policy| policy.enabled)
                || self.good.groups.iter().any(|old| old.name == current.name && old.count != current.count)
        });
        Revert {
            version: self.good.version,
            blamed: blamed.index,
            check_index: self.job.row.job_modify_index,
            undone: changes_without_counts(self.old, &self.versions.current),
            must_keep_counts: is_scaled,
            may_need_promotion: settings.any(|group| group.needs_promotion()),
            starts_tasks: self.job.is_short()
                || self.job.row.is_parent()
                || self.job.unsteady().iter().any(|alloc| !alloc.is_canary()),
            replaces_working: false,
        }
    }

    /// Returns the fields of all groups that differ between the two versions.
    fn changed(&self, class: FieldClass) -> Vec<ChangedField<'_>> {
        let groups = self.job.row.groups.iter();
        groups.flat_map(|group| changed_fields(self.old, &self.versions.current, &group.name, class)).collect()
    }

    fn has_changed_config(&self, setting: DriverSetting) -> bool {
        let configs = self.changed(FieldClass::DriverConfig);
        configs.iter().any(|config| config.differs_in(setting))
    }

    /// Returns true if the new version has lowered a resource, or has changed the program or a download.
    fn has_risky_change(&self) -> bool {
        let has_less = self.good.groups.iter().any(|group| {
            let [old, new] =
                [self.old, &self.versions.current].map(|spec| self.job.cluster.stored.demand_in(spec, &group.name));
            Resource::ALL.into_iter().any(|resource| new.of(resource) < old.of(resource))
        });
        has_less || self.has_changed_config(DriverSetting::Program) || !self.changed(FieldClass::Download).is_empty()
    }

    /// Returns true if these changes only give tasks more memory or CPU, and the tasks have found room. The update has
    /// then done no more than start them again.
    fn has_only_grown(&self, changes: &[JobChange]) -> bool {
        use JobField::{Cpu, Memory, MemoryLimit};
        let current = JobModel::of(&self.versions.current);
        !has_failed_placement(self.job, self.versions)
            && changes.iter().all(|change| matches!(change, JobChange::Value { field: Cpu | Memory | MemoryLimit, .. }))
            && JobModel::of(self.old)
                .tasks()
                .all(|old| current.task(old.group().name(), old.name()).is_some_and(|new| new.has_as_much_as(old)))
    }

    /// Returns true if the only problem is that the scheduler finds no node.
    fn is_unplaced(&self) -> bool {
        self.failures.is_empty() && has_failed_placement(self.job, self.versions)
    }

    fn is_out_of_memory(&self) -> bool {
        !self.failures.is_empty() && self.failures.iter().all(|failure| failure.issue == TaskIssue::OutOfMemory)
    }

    /// Returns true if the old version was failing shortly before the first blamed update, or has failed since.
    fn has_old_failed(&self, symptoms: &JobSymptoms<'_>) -> bool {
        let job = self.job;
        let update = self.first_blamed.at();
        // Garbage collection removes failed allocations, but their replacements keep the times of the reschedules.
        let was_rescheduled_before = |alloc: &CheckedAlloc<'_>| {
            let mut times = job.reschedule_times(*alloc).into_iter();
            times.any(|at| update.is_after(at) && update.is_within(UNRELATED_FAILURES, at))
        };
        // A failed allocation is left out once its replacement runs, because that replacement inherits its failures.
        let last_attempts = job.allocs().filter(|alloc| {
            alloc.row.client_status() != ClientStatus::Failed || job.tracked.allocs.unsettled.contains(&alloc.row.id)
        });
        let old_versions = self.good.version..self.first_blamed.version.unwrap_or_default();
        let has_not_recovered =
            last_attempts.flat_map(CheckedAlloc::failures).any(|FailingTask { task, run, .. }| {
                old_versions.contains(&run.version)
                    && update.is_within(UNRELATED_FAILURES, run.latest)
                    && task.running_since.is_none_or(|since| !job.cluster.has_passed(run.steady_after(), since))
            });
        has_not_recovered
            || job.failing_checks().any(|alloc| old_versions.contains(&alloc.version()))
            || symptoms.stages().any(|stage| stage.symptom.failure().is_some() && update.is_after(stage.since))
            || job.failing_tasks().first().is_some_and(|failing| was_rescheduled_before(&failing.alloc))
    }

    /// Returns true if an error names a fault of a node or of an outside system, and the old version would meet it too.
    /// A system whose recovery the problems can show does not count, because the repair waits for that.
    fn has_outside_fault(&self, symptoms: &JobSymptoms<'_>) -> bool {
        let awaited = symptoms.failing_dependencies();
        let of_tasks = self.job.failing_tasks().iter().filter_map(|failing| failing.run.message());
        let messages = self.failures.iter().filter_map(|failure| failure.issue.message()).chain(of_tasks);
        messages.into_iter().collect::<BTreeSet<_>>().into_iter().any(|message| {
            let error = self.job.cluster.error(message);
            error.kind.is_outside_fault()
                && Dependency::failing_in(&error).is_none_or(|dependency| !awaited.contains(&dependency))
                && self.job.row.groups.iter().all(|group| {
                    let change =
                        TaskChange { old: self.old, new: &self.versions.current, group: &group.name, task: None };
                    let has_new_login =
                        error.kind.reason == FailureReason::Denied && change.has_new_login(error.kind.step);
                    !has_new_login && change.evidence_in(&error) != Some(CauseEvidence::NamedInError)
                })
        })
    }

    /// Returns true if the old version would find nodes. If the problem is a lack of room, the old version must fit in
    /// full. Otherwise it must fit as well as the new one.
    fn would_old_be_placed(&self, inputs: &mut AdviceInputs) -> bool {
        let job = self.job;
        let is_unplaced = self.is_unplaced();
        let has_same_needs = self.changed(FieldClass::Placement).is_empty();
        if has_same_needs && is_unplaced {
            return false;
        }
        if has_same_needs && !has_failed_placement(job, self.versions) {
            return true;
        }
        inputs.reads_nodes = true;
        self.good.groups.iter().all(|group| {
            let wanted = job.group(&group.name).unwrap_or(group).count;
            let count = if is_unplaced { wanted } else { job.counts(&group.name).placed().max(1).min(wanted) };
            // A system job cannot move to another node, so it must fit wherever it works now.
            let mut hosts = job.tracked.allocs.working_on.keys().filter_map(|id| job.cluster.node(id));
            let fits = job.with_next_alloc(self.good.origin, &group.name, |next| {
                next.has_room_for(count) && (!job.is_on_every_node() || hosts.all(|node| next.room_on(node) > 0))
            });
            fits.unwrap_or(false)
        })
    }

    fn forbids_current_count(&self) -> bool {
        self.good.groups.iter().any(|old| match (&old.scaling, self.job.group(&old.name)) {
            (Some(scaling), Some(current)) => current.count > scaling.max,
            _ => false,
        })
    }

    /// Returns the groups that a revert would remove. It returns none if they were only renamed: the old version wants
    /// as many allocations, and nothing works in the new groups.
    fn removed_groups(&self) -> Vec<String> {
        let job = self.job;
        let is_new = |name: &str| self.good.groups.iter().all(|old| *old.name != *name);
        let removed: Vec<_> = job.row.groups.iter().filter(|group| group.count > 0 && is_new(&group.name)).collect();
        let counts = self.good.groups.iter().map(|old| job.group(&old.name).unwrap_or(old).count);
        let wants_as_many = counts.fold(0, i64::saturating_add) >= job.wanted();
        let mut allocs = removed.iter().flat_map(|group| job.all_allocs(&group.name));
        if wants_as_many && !allocs.any(|alloc| self.works(alloc)) {
            return Vec::new();
        }
        removed.iter().map(|group| group.name.to_string()).collect()
    }

    /// Returns true if the allocation runs, and does not share the job's problem.
    fn works(&self, alloc: CheckedAlloc<'_>) -> bool {
        // If no task fails, the problem is that allocations run without becoming healthy.
        let is_healthy = alloc.is_healthy().unwrap_or(alloc.row.deployment_id.is_empty() || !self.failures.is_empty());
        alloc.tracked.phase == Some(AllocPhase::Working)
            && is_healthy
            && !alloc.failures().any(|task| self.may_crash_again(task))
    }

    /// Returns true if the task has crashed since the update, and has not yet outlasted its earlier attempts.
    fn may_crash_again(&self, FailingTask { task, run, .. }: FailingTask<'_>) -> bool {
        if run.failure.is_at_start() || !run.latest.is_after(self.first_blamed.at()) {
            return false;
        }
        task.running_since.is_none_or(|since| !self.job.cluster.has_passed(run.probation(Probation::Relapse), since))
    }

    /// Sorts the working allocations into those that a revert updates in place, and those that it replaces.
    fn count_working_allocs(&self, candidate: &mut RevertCandidate) {
        let job = self.job;
        let first_failure = job.failing_tasks().first();
        // This caches, for each version and group, whether the revert would replace its allocations.
        let mut is_replaced = HashMap::default();
        for alloc in job.allocs().filter(|alloc| self.works(*alloc)) {
            let group = &*alloc.row.task_group;
            let differs = || {
                let kept = job.version(alloc.version()).and_then(|version| job.cluster.stored.version(version));
                let spec = kept.or_else(|| job.spec_of(alloc));
                spec.is_none_or(|spec| {
                    [FieldClass::Execution, FieldClass::Placement]
                        .into_iter()
                        .any(|class| !changed_fields(self.old, &spec, group, class).is_empty())
                })
            };
            let failure_in_other_group = first_failure.filter(|failing| *failing.alloc.row.task_group != *group);
            if !*is_replaced.entry((alloc.version(), group)).or_insert_with(differs) {
                candidate.old_works_beside |= failure_in_other_group.is_none();
                continue;
            }
            candidate.revert.starts_tasks = true;
            candidate.revert.replaces_working = true;
            // A group that has started beside the failing one is not affected by whatever breaks that one.
            if failure_in_other_group
                .is_none_or(|failing| !failing.run.first.is_within(STEADY_RUN, alloc.tracked.placed))
            {
                candidate.endangered_allocs += 1;
            }
        }
    }
}
