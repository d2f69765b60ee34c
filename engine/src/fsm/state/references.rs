//! Finds the tables of partial evidence that were filtered: other rows refer to rows that they lack.
//!
//! Garbage collection and purges also remove rows that others refer to. Only those references count that Nomad keeps
//! intact, so that no table of an unfiltered print is doubted.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{State, fold};
use crate::evidence::coverage::{PartialSource, StateCoverage};
use crate::fsm::row::{Alloc, Job};
use crate::fsm::table::{TableName, global};
use crate::types::JobKey;

impl State {
    /// Sets the coverage of a state that was restored from a print or a debug bundle.
    pub(crate) fn limit_to(&mut self, declared: &StateCoverage) {
        let mut coverage = declared.clone();
        let filtered = match declared.source {
            PartialSource::Print => {
                if self.has_lost_indexes(declared) {
                    coverage.limit_to_namespaces(
                        self.jobs().map(|job| job.key.namespace.to_string()).collect::<BTreeSet<_>>(),
                    );
                }
                self.filtered_tables(&coverage).collect::<Vec<_>>()
            }
            PartialSource::Bundle => self.shortened_lists(declared).collect::<Vec<_>>(),
            // The reader of a cluster knows which rows it has asked for.
            PartialSource::Live => Vec::new(),
        };
        for table in filtered {
            coverage.mark_filtered(table);
        }
        self.coverage = Some(Arc::new(coverage));
    }

    /// The rows of the table Indexes belong to no job, so the filters of `raftscope state` remove all of them. A
    /// state begins with rows of the index 1.
    fn has_lost_indexes(&self, declared: &StateCoverage) -> bool {
        let has_rows = self.jobs().next().is_some() || self.allocs().next().is_some();
        has_rows
            && declared.of(TableName::Indexes).is_whole()
            && self.table_indexes().values().all(|index| index.0 <= 1)
    }

    /// The lists of a bundle are from different moments, so single references between them can be broken.
    fn shortened_lists(&self, declared: &StateCoverage) -> impl Iterator<Item = TableName> {
        let changed = &declared.of(TableName::JobSummaries).changed_jobs;
        let running = self.running_jobs(declared);
        let without_allocs: Vec<_> = running.iter().filter(|job| self.allocs_of(&job.key).next().is_none()).collect();
        let lacks_allocs = without_allocs.iter().any(|job| !changed.contains(&job.key))
            || (running.len() > 1 && without_allocs.len() == running.len());
        let has_no_jobs = self.jobs().next().is_none() && self.live_allocs(TableName::Jobs, declared).next().is_some();
        let signs = [
            (TableName::Jobs, has_no_jobs),
            (TableName::JobSummaries, has_no_jobs || self.jobs().any(|job| self.summary(&job.key).is_none())),
            (TableName::Allocs, lacks_allocs),
            (TableName::Namespaces, self.row(TableName::Namespaces, &global("default")).is_none()),
        ];
        signs.into_iter().filter(|(_, is_filtered)| *is_filtered).map(|(table, _)| table)
    }

    /// Returns the live allocations whose rows in `table` the evidence should have.
    fn live_allocs(&self, table: TableName, declared: &StateCoverage) -> impl Iterator<Item = &Arc<Alloc>> {
        self.allocs().filter(move |alloc| !alloc.is_terminal() && declared.of(table).covers(&alloc.job_key.namespace))
    }

    /// Returns the jobs whose summaries count a running allocation, which the evidence should therefore have.
    fn running_jobs(&self, declared: &StateCoverage) -> Vec<&Arc<Job>> {
        let is_running = |job: &&Arc<Job>| {
            let mut groups = self.summary(&job.key).into_iter().flat_map(|summary| &summary.groups);
            job.status == "running" && !job.stop && groups.any(|(_, group)| group.running > 0)
        };
        self.jobs().filter(|job| declared.of(TableName::Allocs).covers(&job.key.namespace)).filter(is_running).collect()
    }

    fn filtered_tables(&self, declared: &StateCoverage) -> impl Iterator<Item = TableName> {
        let expects = |table: TableName, job: &JobKey| declared.of(table).covers(&job.namespace);
        let jobs_in = |table: TableName| self.jobs().filter(move |job| expects(table, &job.key));
        let mut with_job = self.summaries().map(|(key, _)| key).chain(self.all_versions().map(|(_, job)| &job.key));
        let lacks_rows_of_allocs = |table: TableName, has_row: &dyn Fn(&Alloc) -> bool| {
            is_mostly(self.live_allocs(table, declared).map(|alloc| !has_row(alloc)))
        };
        // The allocations of a purged job stay live until the scheduler has seen the purge.
        let is_awaited = |job: &JobKey| self.evals_of(job).any(|eval| !eval.is_terminal());
        let has_jobs =
            !lacks_rows_of_allocs(TableName::Jobs, &|one| self.job(&one.job_key).is_some() || is_awaited(&one.job_key));
        let signs = [
            (
                TableName::Jobs,
                !has_jobs || with_job.any(|key| expects(TableName::Jobs, key) && self.job(key).is_none()),
            ),
            (
                TableName::JobSummaries,
                !has_jobs || jobs_in(TableName::JobSummaries).any(|job| self.summary(&job.key).is_none()),
            ),
            (
                TableName::JobVersions,
                jobs_in(TableName::JobVersions).any(|job| self.versions(&fold(&job.key)).is_empty()),
            ),
            (TableName::Allocs, self.lacks_allocs(&self.running_jobs(declared))),
            // Garbage collection keeps an evaluation or a deployment as long as one of its allocations is live. An
            // operator can delete single evaluations, so most of them must be gone.
            (TableName::Evals, lacks_rows_of_allocs(TableName::Evals, &|one| self.eval(&one.eval_id).is_some())),
            (TableName::Deployments, self.lacks_deployments(declared)),
            (TableName::Nodes, self.lacks_nodes()),
            (TableName::RootKeys, self.has_no_rows(TableName::RootKeys) && !self.has_no_rows(TableName::Variables)),
            (TableName::PeriodicLaunches, jobs_in(TableName::PeriodicLaunches).any(|job| self.lacks_launch(job))),
            (
                TableName::Namespaces,
                self.jobs().any(|job| self.row(TableName::Namespaces, &global(&job.key.namespace)).is_none()),
            ),
        ];
        signs.into_iter().filter(|(_, is_filtered)| *is_filtered).map(|(table, _)| table)
    }

    fn has_no_rows(&self, table: TableName) -> bool {
        self.rows(table).next().is_none()
    }

    /// Nomad adds the row when it registers a job, even before the first launch.
    fn lacks_launch(&self, job: &Job) -> bool {
        job.is_periodic_active() && self.row(TableName::PeriodicLaunches, &job.key).is_none()
    }

    /// A wrong count can also make a job seem to lack allocations. So the job must have none at all, or most of the jobs
    /// that should run must lack theirs.
    fn lacks_allocs(&self, running: &[&Arc<Job>]) -> bool {
        let without_live =
            running.iter().filter(|job| self.allocs_of(&job.key).all(|alloc| alloc.is_client_terminal()));
        let without_live: Vec<_> = without_live.into_iter().collect();
        without_live.iter().any(|job| self.allocs_of(&job.key).next().is_none())
            || (without_live.len() > 1 && 2 * without_live.len() > running.len())
    }

    fn lacks_deployments(&self, declared: &StateCoverage) -> bool {
        let live = self.live_allocs(TableName::Deployments, declared);
        let deployed = live.filter(|alloc| !alloc.deployment_id.is_empty());
        is_mostly(deployed.map(|alloc| self.deployment(&alloc.deployment_id).is_none()))
    }

    /// The allocations of a purged node stay live until the scheduler has seen the evaluations for that node.
    fn lacks_nodes(&self) -> bool {
        let unanswered = self.evals().filter(|eval| !eval.is_terminal()).map(|eval| &eval.node_id);
        let unanswered: super::Set<_> = unanswered.into_iter().collect();
        self.allocs().any(|alloc| {
            !alloc.is_terminal() && self.node(&alloc.node_id).is_none() && !unanswered.contains(&alloc.node_id)
        })
    }
}

/// Returns true if more than half of the answers are true.
fn is_mostly(answers: impl Iterator<Item = bool>) -> bool {
    answers.map(|is_so| if is_so { 1_i64 } else { -1 }).sum::<i64>() > 0
}
