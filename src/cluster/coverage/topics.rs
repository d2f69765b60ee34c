//! Divides the checks of `audit` and `doctor` into topics, and lists the tables that each topic needs. An answer from
//! partial evidence names the topics that it could not check.

use crate::evidence::coverage::{PartialSource, StateCoverage, TableCoverage};
use crate::fsm::row::{Job, is_on_every_node};
use crate::fsm::state::State;
use crate::fsm::table::TableName::{self, *};
use crate::types::JobKey;

/// A part of the checks that an answer can name as left out.
pub(crate) struct CheckTopic {
    /// JSON has this name, so it must stay.
    pub name: &'static str,
    /// The plural noun for the topic in a sentence.
    pub words: &'static str,
    pub needs: &'static [TableName],
    /// The stubs that Nomad's API returns in lists have all the fields that these checks read.
    pub takes_stubs: bool,
    /// The table whose rows these checks are about, if they are not about jobs.
    objects: Option<TableName>,
}

impl CheckTopic {
    const fn new(name: &'static str, words: &'static str, needs: &'static [TableName]) -> Self {
        CheckTopic { name, words, needs, takes_stubs: false, objects: None }
    }

    /// Returns false if these checks could find nothing that a question about `job`, or about the cluster, asks for.
    pub fn applies(&self, state: &State, job: Option<&JobKey>) -> bool {
        let Some(objects) = self.objects else { return true };
        let has_objects = state.rows(objects).next().is_some();
        let Some(coverage) = state.coverage() else { return job.is_none() && has_objects };
        if job.is_some() {
            // A running cluster is asked for these tables only if they can matter to the job.
            return has_objects && self.needs.iter().any(|table| coverage.of(*table).missing_right.is_some());
        }
        has_objects || !coverage.of(objects).has_all_rows()
    }

    /// Returns true if the table is of no use to these checks, whatever the namespace. `job` is the one to be judged.
    pub fn cannot_use(&self, table: &TableCoverage, job: Option<&JobKey>) -> bool {
        table.lacks_rows(job) || (table.stubs && !self.takes_stubs)
    }

    /// Returns true if the evidence has all that these checks need to judge a job. `coverage` is `None` for a whole
    /// state.
    pub fn can_judge(&self, job: &JobKey, coverage: Option<&StateCoverage>) -> bool {
        let Some(coverage) = coverage else { return true };
        self.needs.iter().map(|table| coverage.of(*table)).all(|table| {
            let has_changed_while_read = self.needs.contains(&Allocs) && table.changed_jobs.contains(job);
            !self.cannot_use(table, Some(job)) && table.covers_job(job) && !has_changed_while_read
        })
    }
}

pub(crate) const CHILD_COUNTS: CheckTopic =
    CheckTopic { takes_stubs: true, ..CheckTopic::new("child_counts", "child counts", &[Jobs, JobSummaries]) };

pub(crate) const GROUP_COUNTS: CheckTopic =
    CheckTopic { takes_stubs: true, ..CheckTopic::new("group_counts", "allocation counts", &[JobSummaries, Allocs]) };

pub(crate) const JOBS: CheckTopic = CheckTopic::new("jobs", "jobs", &[Jobs, Allocs]);

pub(crate) const SYSTEM_JOBS: CheckTopic = CheckTopic::new("system_jobs", "system jobs", &[Nodes]);

const PLACEMENTS: CheckTopic = CheckTopic::new("placements", "placements", &[Evals]);

const DEPLOYMENTS: CheckTopic = CheckTopic::new("deployments", "deployments", &[Deployments]);

/// A job without a known problem is fine only if all of these could be checked.
pub(crate) const OF_EVERY_JOB: &[&CheckTopic] = &[&JOBS, &PLACEMENTS, &DEPLOYMENTS];

pub(crate) const OF_AUDIT: &[&CheckTopic] = &[&CHILD_COUNTS, &GROUP_COUNTS];

pub(crate) const OF_DOCTOR: &[&CheckTopic] = &[
    &JOBS,
    &PLACEMENTS,
    &DEPLOYMENTS,
    &CheckTopic::new("job_versions", "versions of jobs", &[JobVersions]),
    &CheckTopic::new("periodic_launches", "periodic launches", &[PeriodicLaunches]),
    &CHILD_COUNTS,
    &GROUP_COUNTS,
    &CheckTopic::new("nodes", "nodes", &[Nodes]),
    &SYSTEM_JOBS,
    &CheckTopic::new("scheduler", "scheduler settings", &[SchedulerConfig]),
    &CheckTopic::new("services", "service registrations", &[ServiceRegistrations, Allocs]),
    &CheckTopic::new("variables", "variables", &[Variables]),
    &CheckTopic { objects: Some(Variables), ..CheckTopic::new("root_keys", "root keys", &[RootKeys]) },
    &CheckTopic::new("host_volumes", "dynamic host volumes", &[HostVolumes, Nodes]),
    &CheckTopic::new("csi_volumes", "CSI volumes", &[CsiVolumes, Allocs]),
    &CheckTopic {
        objects: Some(CsiVolumes),
        ..CheckTopic::new("csi_plugins", "CSI plugins", &[CsiPlugins, CsiVolumes])
    },
];

/// Returns true if the evidence has the tables without which the record of the job's health would be wrong.
pub(crate) fn can_judge_health(job: &Job, coverage: Option<&StateCoverage>) -> bool {
    let needs_nodes = is_on_every_node(job.kind.as_str());
    JOBS.can_judge(&job.key, coverage) && (!needs_nodes || SYSTEM_JOBS.can_judge(&job.key, coverage))
}

/// Returns true if a running cluster has given the allocations of a system or sysbatch job, but not the nodes. The job
/// is then taken to belong where Nomad has placed it, and it may be missing elsewhere.
pub(crate) fn lacks_only_nodes(job: &Job, coverage: Option<&StateCoverage>) -> bool {
    coverage.is_some_and(|coverage| coverage.source == PartialSource::Live)
        && JOBS.can_judge(&job.key, coverage)
        && !can_judge_health(job, coverage)
}

/// Returns the plural noun for the rows of a table.
pub(super) fn noun(table: TableName) -> &'static str {
    match table {
        Allocs => "allocations",
        CsiPlugins => "CSI plugins",
        CsiVolumes => "CSI volumes",
        Deployments => "deployments",
        Evals => "evaluations",
        HostVolumes => "dynamic host volumes",
        JobSummaries => "job summaries",
        JobVersions => "versions of jobs",
        Jobs => "jobs",
        Nodes => "nodes",
        PeriodicLaunches => "periodic launches",
        RootKeys => "root keys",
        SchedulerConfig => "scheduler settings",
        ServiceRegistrations => "service registrations",
        Variables => "variables",
        other => other.name(),
    }
}
