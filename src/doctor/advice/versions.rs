//! How the versions of a job have fared. Versions that differ only in their counts are treated as one.

use std::collections::BTreeMap;
use std::rc::Rc;

use crate::cluster::acts::job_changes::{self, JobChange};
use crate::cluster::health::counts::AllocPhase;
use crate::cluster::health::tasks::TrackedTask;
use crate::cluster::health::thresholds::{STEADY_RUN, TRIAL_RUN};
use crate::cluster::model::statuses::{DeploymentStatus, HasJobType, HasStatus, JobType};
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::versions::VersionHistory;
use crate::fsm::row::Job;
use crate::rows::Row;
use crate::types::Index;

/// What the allocations of a job's current version have shown. The best health sorts last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum VersionHealth {
    Failing,
    #[default]
    Untried,
    /// Each group that has yet to be updated has a healthy allocation, and no allocation has had a failure.
    JustHealthy,
    /// In addition to being healthy, one allocation of each such group has run for [`TRIAL_RUN`].
    Working,
}

/// The current version of a job, and how it and the earlier ones have worked.
pub struct VersionRecord<'e> {
    job: &'e CheckedJob<'e>,
    pub history: VersionHistory<'e>,
    /// The whole specification of the current version.
    pub current: Rc<Row>,
    /// The version that last changed more than a count, or the oldest copy of it that Nomad keeps.
    pub deployed: &'e Job,
}

/// Returns the changes from one version to another, without those of counts.
pub fn changes_without_counts(before: &Row, after: &Row) -> Vec<JobChange> {
    let mut changes = job_changes::changes(before, after);
    changes.retain(|change| !matches!(change, JobChange::Count { .. }));
    changes
}

impl<'e> VersionRecord<'e> {
    /// Returns `None` if the current version cannot be read.
    pub fn of(job: &'e CheckedJob<'e>) -> Option<Self> {
        let history = job.own_history();
        let current = job.cluster.stored.version(job.cluster.state.job(&job.row.key)?)?;
        let copies = std::iter::successors(history.numbered(job.row.version), |version| version.before());
        let oldest = copies.take_while(|version| changes_without_counts(version.row(), &current).is_empty()).last();
        let deployed: &Job = match oldest.and_then(|oldest| job.version(oldest.number())) {
            Some(version) => version,
            None => job.row,
        };
        Some(VersionRecord { job, history, current, deployed })
    }

    /// Returns the newest version before an entry that is known to have worked.
    pub fn last_that_worked(&self, before: Index) -> Option<&'e Job> {
        let versions_with_next: Vec<_> = self.history.jobs().zip(self.history.jobs().skip(1)).collect();
        let (good, _) = versions_with_next
            .into_iter()
            .rfind(|(version, next)| version.job_modify_index < before && self.has_worked(version, next))?;
        Some(good)
    }

    /// Returns true if the version is known to have worked. `next` is the next version that Nomad keeps.
    fn has_worked(&self, version: &Job, next: &Job) -> bool {
        let job = self.job;
        if version.stop || version.groups.iter().all(|group| group.count == 0) {
            return false;
        }
        if job.row.is_parent() {
            let lifetime = version.job_modify_index..next.job_modify_index;
            return next.version == version.version + 1 && lifetime.contains(&job.tracked.runs().last_success);
        }
        // A scaling copies the flag `Stable`, so the version's own deployment is better evidence.
        match job.deployments().into_iter().rfind(|deployment| deployment.job_version == version.version) {
            Some(deployment) => deployment.status() == DeploymentStatus::Successful,
            None => version.stable || job.tracked.steady_version == Some(version.version) || self.ran_steadily(version),
        }
    }

    /// Returns true if every group of a job without deployments had an allocation of this version that ran steadily.
    fn ran_steadily(&self, version: &Job) -> bool {
        let job = self.job;
        let was_steady = |alloc: &CheckedAlloc<'_>| {
            alloc.version() == version.version
                && (alloc.tracked.ended_steady_run()
                    || (alloc.is_working() && job.cluster.has_passed(STEADY_RUN, alloc.tracked.changed)))
        };
        let mut wanted = version.groups.iter().filter(|group| group.count > 0);
        (job.is_service() || job.row.job_type() == JobType::System)
            && wanted.all(|group| job.all_allocs(&group.name).iter().any(was_steady))
    }

    /// Returns true if the allocation shows a failure of the current version. The failure need not last.
    pub fn shows_failure(&self, alloc: CheckedAlloc<'_>) -> bool {
        let is_live = !alloc.row.is_terminal();
        // The scheduler can give a new version to an allocation that has already failed.
        let has_run_version = is_live || alloc.row.indexes.create > self.deployed.job_modify_index;
        let has_failed = |task: &TrackedTask| {
            task.run.as_ref().is_some_and(|run| run.version >= self.deployed.version)
                || (is_live && task.waiting.is_some())
                || (has_run_version && task.has_failed_here && task.has_issue(self.job.cluster.now))
        };
        alloc.version() >= self.deployed.version
            && (alloc.tracked.tasks.iter().any(has_failed) || (has_run_version && alloc.is_healthy() == Some(false)))
    }

    /// Returns `Failing` if any allocation of the current version has failed. Otherwise it returns the worst health
    /// among the groups that still have allocations of an older version.
    pub fn health(&self) -> VersionHealth {
        let job = self.job;
        let deployments =
            job.deployments().into_iter().filter(|deployment| deployment.job_version >= self.deployed.version);
        if deployments.flat_map(|deployment| &deployment.groups).any(|(_, group)| group.unhealthy > 0) {
            return VersionHealth::Failing;
        }
        let mut health_of_groups = BTreeMap::new();
        for alloc in job.allocs().filter(|alloc| alloc.version() >= self.deployed.version) {
            let is_new = alloc.row.indexes.create > self.deployed.job_modify_index;
            if self.shows_failure(alloc) || (is_new && job.replaces_collected_failure(alloc)) {
                return VersionHealth::Failing;
            }
            if alloc.is_working() && (alloc.is_healthy() == Some(true) || alloc.row.deployment_id.is_empty()) {
                let mut starts = alloc.tracked.tasks.iter().filter_map(|task| task.running_since);
                let health = health_of_groups.entry(&alloc.row.task_group).or_insert(VersionHealth::JustHealthy);
                if starts.all(|start| job.cluster.has_passed(TRIAL_RUN, start)) {
                    *health = VersionHealth::Working;
                }
            }
        }
        let outdated = job.tracked.allocs.outdated.iter().filter_map(|id| job.cluster.state.alloc(id));
        outdated
            .map(|alloc| health_of_groups.get(&alloc.task_group).copied().unwrap_or_default())
            .min()
            .unwrap_or_default()
    }
}

impl CheckedAlloc<'_> {
    /// Returns true if the allocation runs, and none of its tasks has failed in it.
    fn is_working(&self) -> bool {
        self.tracked.phase == Some(AllocPhase::Working) && !self.tracked.has_had_failure()
    }
}
