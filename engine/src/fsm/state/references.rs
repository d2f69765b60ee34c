//! Finds out which tables of partial evidence were filtered, by looking for references to rows that they lack.
//!
//! Partial evidence is a "print" (the JSON that a `state` command printed), a debug bundle, or a reading of a running
//! cluster. Its coverage says how much of each table it holds. The coverage that the evidence declares can be too
//! generous, because somebody may have removed rows afterwards.
//!
//! Garbage collection and purges also remove rows that others refer to. So only those references count that Nomad keeps
//! intact, and no table of an unfiltered print is taken to be filtered.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{State, fold};
use crate::evidence::coverage::{PartialSource, StateCoverage};
use crate::fsm::row::{Alloc, Job};
use crate::fsm::table::{TableName, global};
use crate::types::JobKey;

impl State {
    /// Sets the coverage of a state that was restored from partial evidence. It is the `declared` one, with the tables
    /// marked that turn out to be filtered.
    pub(crate) fn limit_to(&mut self, declared: &StateCoverage) {
        let mut coverage = declared.clone();
        let filtered = match declared.source {
            PartialSource::Print => {
                if self.has_lost_indexes(declared) {
                    let namespaces: BTreeSet<_> = self.jobs().map(|job| job.key.namespace.to_string()).collect();
                    coverage.limit_to_namespaces(namespaces);
                }
                self.filtered_tables_of_print(&coverage)
            }
            PartialSource::Bundle => self.filtered_tables_of_bundle(declared),
            // The reader of a cluster knows which rows it has asked for.
            PartialSource::Live => Vec::new(),
        };
        for table in filtered {
            coverage.mark_filtered(table);
        }
        self.coverage = Some(Arc::new(coverage));
    }

    /// Returns true if a print has jobs or allocations, but no table indexes. Those belong to no job, so the filters of
    /// `raftscope state` remove all of them. Only the built-in ones with the index 1 are then left.
    fn has_lost_indexes(&self, declared: &StateCoverage) -> bool {
        let has_rows = self.jobs().next().is_some() || self.allocs().next().is_some();
        has_rows
            && declared.of(TableName::Indexes).is_whole()
            && self.table_indexes().values().all(|index| index.0 <= 1)
    }

    /// Returns the filtered tables of a bundle. Its lists were read at different moments, so a single broken reference
    /// between them proves nothing.
    fn filtered_tables_of_bundle(&self, declared: &StateCoverage) -> Vec<TableName> {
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
        signs.into_iter().filter(|(_, is_filtered)| *is_filtered).map(|(table, _)| table).collect()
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

    fn filtered_tables_of_print(&self, declared: &StateCoverage) -> Vec<TableName> {
        let jobs_in = |table: TableName| self.jobs().filter(move |job| declared.of(table).covers(&job.key.namespace));
        let lacks_jobs_of_allocs = self.lacks_jobs_of_allocs(declared);
        let lacks_summaries = jobs_in(TableName::JobSummaries).any(|job| self.summary(&job.key).is_none());
        let lacks_versions = jobs_in(TableName::JobVersions).any(|job| self.versions(&fold(&job.key)).is_empty());
        let lacks_namespaces =
            self.jobs().any(|job| self.row(TableName::Namespaces, &global(&job.key.namespace)).is_none());
        let signs = [
            (TableName::Jobs, lacks_jobs_of_allocs || self.lacks_jobs_of_summaries_or_versions(declared)),
            (TableName::JobSummaries, lacks_jobs_of_allocs || lacks_summaries),
            (TableName::JobVersions, lacks_versions),
            (TableName::Allocs, self.lacks_allocs(&self.running_jobs(declared))),
            (TableName::Evals, self.lacks_evals(declared)),
            (TableName::Deployments, self.lacks_deployments(declared)),
            (TableName::Nodes, self.lacks_nodes()),
            (TableName::RootKeys, self.has_no_rows(TableName::RootKeys) && !self.has_no_rows(TableName::Variables)),
            (TableName::PeriodicLaunches, jobs_in(TableName::PeriodicLaunches).any(|job| self.lacks_launch(job))),
            (TableName::Namespaces, lacks_namespaces),
        ];
        signs.into_iter().filter(|(_, is_filtered)| *is_filtered).map(|(table, _)| table).collect()
    }

    /// Returns true if most live allocations have no job. A missing job does not count if it has an unfinished
    /// evaluation, because the allocations of a purged job stay live until the scheduler has seen the purge.
    fn lacks_jobs_of_allocs(&self, declared: &StateCoverage) -> bool {
        let is_missing = |job: &JobKey| self.job(job).is_none() && self.evals_of(job).all(|eval| eval.is_terminal());
        is_mostly(self.live_allocs(TableName::Jobs, declared).map(|alloc| is_missing(&alloc.job_key)))
    }

    fn lacks_jobs_of_summaries_or_versions(&self, declared: &StateCoverage) -> bool {
        let mut keys = self.summaries().map(|(key, _)| key).chain(self.all_versions().map(|(_, job)| &job.key));
        keys.any(|key| declared.of(TableName::Jobs).covers(&key.namespace) && self.job(key).is_none())
    }

    /// Returns true if most live allocations have no evaluation. Garbage collection keeps an evaluation as long as one
    /// of its allocations is live. But an operator can delete single evaluations, so a few missing ones prove nothing.
    fn lacks_evals(&self, declared: &StateCoverage) -> bool {
        is_mostly(self.live_allocs(TableName::Evals, declared).map(|alloc| self.eval(&alloc.eval_id).is_none()))
    }

    fn has_no_rows(&self, table: TableName) -> bool {
        self.rows(table).next().is_none()
    }

    /// Returns true if a periodic job has no row of launches. Nomad adds that row when it registers the job, even
    /// before the first launch.
    fn lacks_launch(&self, job: &Job) -> bool {
        job.is_periodic_active() && self.row(TableName::PeriodicLaunches, &job.key).is_none()
    }

    /// Returns true if the `running` jobs lack allocations. A wrong count can also make a job seem to lack allocations.
    /// So the job must have none at all, or most of the jobs that should run must lack theirs.
    fn lacks_allocs(&self, running: &[&Arc<Job>]) -> bool {
        let without_live: Vec<_> =
            running.iter().filter(|job| self.allocs_of(&job.key).all(|alloc| alloc.is_client_terminal())).collect();
        without_live.iter().any(|job| self.allocs_of(&job.key).next().is_none())
            || (without_live.len() > 1 && 2 * without_live.len() > running.len())
    }

    /// Returns true if most live allocations of deployments lack theirs. Garbage collection keeps a deployment as long
    /// as one of its allocations is live.
    fn lacks_deployments(&self, declared: &StateCoverage) -> bool {
        let live = self.live_allocs(TableName::Deployments, declared);
        let deployed = live.filter(|alloc| !alloc.deployment_id.is_empty());
        is_mostly(deployed.map(|alloc| self.deployment(&alloc.deployment_id).is_none()))
    }

    /// Returns true if a live allocation has no node. A missing node does not count if it has an unfinished evaluation,
    /// because the allocations of a purged node stay live until the scheduler has seen the evaluations for that node.
    fn lacks_nodes(&self) -> bool {
        let unfinished_evals = self.evals().filter(|eval| !eval.is_terminal());
        let nodes_with_evals: super::Set<_> = unfinished_evals.map(|eval| &eval.node_id).collect();
        self.allocs().any(|alloc| {
            !alloc.is_terminal() && self.node(&alloc.node_id).is_none() && !nodes_with_evals.contains(&alloc.node_id)
        })
    }
}

/// Returns true if more than half of the answers are true.
fn is_mostly(answers: impl Iterator<Item = bool>) -> bool {
    answers.map(|is_true| if is_true { 1_i64 } else { -1 }).sum::<i64>() > 0
}
