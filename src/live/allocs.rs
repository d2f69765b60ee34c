//! Adds the allocations to the state. Nomad's list has only *stubs*, which lack the job, the deployment and the
//! predecessor of each allocation.
//!
//! Reading every allocation by itself would cost a server many times as much as a backup. So those fields are taken
//! from other rows. An allocation is read whole only if it shows an issue, or if Nomad no longer lists its job version.

use std::collections::{HashMap, HashSet};

use jiff::Timestamp;
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;

use super::api::{ApiPath, ListedRow};
use super::checks::RunningAlloc;
use super::failure::{LiveError, none_if};
use super::jobs::{JobSpecs, VersionSpec};
use super::lists::{JobLists, ListedAlloc, ListedDeployment, OfJob};
use super::{LivePurpose, ReadPlan};
use crate::cluster::health::traces::{PlacedAlloc, alloc_with_node_count};
use crate::cluster::model::outline::GroupOutline;
use crate::cluster::model::statuses::DesiredStatus;
use crate::evidence::answers::{AnsweredState, EncodedFields};
use crate::evidence::coverage::TableCoverage;
use crate::fsm::table::TableName;
use crate::types::Index;
use crate::types::JobKey;

/// At most this many allocations are read one by one, apart from those that are the only source of their job version.
const MAX_READ: usize = 2000;

/// A diagnosis reads at most this many allocations of one job, because the rest would show the same.
const MAX_PER_JOB: usize = 10;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct WholeAlloc {
    job: Box<RawValue>,
    modify_index: u64,
}

/// Allocations with equal keys have the same copy of their job.
#[derive(PartialEq, Eq, Hash)]
struct SpecKey {
    job: JobKey,
    version: u64,
    /// The allocation was placed for a job that has been purged since.
    is_of_purged_job: bool,
}

/// What the other lists say about allocations.
struct AllocContext<'l> {
    specs: &'l JobSpecs,
    /// The create index of each job.
    jobs_created: HashMap<JobKey, u64>,
    deployments: HashMap<JobKey, Vec<&'l ListedDeployment>>,
    predecessors: HashMap<&'l str, &'l str>,
    /// True if some jobs were not read, so that only their allocations show how much room they take.
    has_outlines: bool,
}

impl<'l> AllocContext<'l> {
    fn new(lists: &'l JobLists, specs: &'l JobSpecs) -> Self {
        let mut deployments: HashMap<_, Vec<&ListedDeployment>> = HashMap::new();
        for deployment in &lists.deployments {
            deployments.entry(deployment.job()).or_default().push(deployment);
        }
        AllocContext {
            specs,
            has_outlines: !lists.unread.is_empty(),
            jobs_created: lists.jobs.iter().map(|job| (job.key(), job.create_index)).collect(),
            deployments,
            predecessors: lists.allocs.iter().map(|alloc| (&*alloc.next_allocation, &*alloc.id)).collect(),
        }
    }

    /// Returns the create index of the allocation's job, or `None` if that job has been purged. A job that is newer
    /// than the allocation only has the same name.
    fn job_created(&self, alloc: &ListedAlloc) -> Option<u64> {
        self.jobs_created.get(&alloc.job()).copied().filter(|created| *created <= alloc.create_index)
    }

    fn spec_key(&self, alloc: &ListedAlloc) -> SpecKey {
        SpecKey { job: alloc.job(), version: alloc.job_version, is_of_purged_job: self.job_created(alloc).is_none() }
    }

    fn spec(&self, alloc: &ListedAlloc) -> Option<&'l VersionSpec> {
        self.job_created(alloc)?;
        self.specs.in_use.get(&alloc.job())?.get(&alloc.job_version)
    }

    /// Infers the allocation's deployment. An allocation that was placed after a deployment had ended is no part of it.
    fn deployment(&self, alloc: &ListedAlloc) -> Option<&'l ListedDeployment> {
        let created = self.job_created(alloc)?;
        let fitting = self.deployments.get(&alloc.job())?.iter().filter(|deployment| {
            deployment.job_version == alloc.job_version
                && deployment.create_index >= created
                && deployment.task_groups.as_ref().is_some_and(|groups| groups.contains_key(&alloc.task_group))
                && (deployment.is_active() || alloc.create_index <= deployment.modify_index)
        });
        fitting.max_by_key(|deployment| deployment.create_index).copied()
    }

    fn is_in_active_deployment(&self, alloc: &ListedAlloc) -> bool {
        self.deployment(alloc).is_some_and(|deployment| deployment.is_active())
    }

    /// Returns the allocations that are to be read one by one.
    fn choose(&self, lists: &'l JobLists, plan: &ReadPlan<'_>) -> Vec<&'l ListedAlloc> {
        let purpose = plan.purpose;
        let node_counter = node_counter(lists, plan);
        let mut chosen = Vec::new();
        let mut lost_versions = HashSet::new();
        let mut count_by_job: HashMap<JobKey, usize> = HashMap::new();
        for alloc in lists.allocs.iter().filter(|alloc| !lists.unread.contains(&alloc.job())) {
            let is_of_purged_job = self.job_created(alloc).is_none();
            let wants_spec = if is_of_purged_job {
                purpose.needs_specifications()
            } else {
                self.specs.in_use.contains_key(&alloc.job())
            };
            let is_needed = if is_of_purged_job && alloc.is_live() {
                // Only its own copy of the job shows whether a new job of the same name has taken an allocation over.
                true
            } else if wants_spec && self.spec(alloc).is_none() {
                // One allocation is enough to recover a version that Nomad no longer lists.
                lost_versions.insert(self.spec_key(alloc))
            } else {
                false
            };
            let is_wanted = match purpose {
                LivePurpose::Counts => false,
                LivePurpose::Tables(_) => true,
                LivePurpose::Diagnosis if node_counter == Some(&*alloc.id) => true,
                LivePurpose::Diagnosis if alloc.shows_issue() || self.is_in_active_deployment(alloc) => {
                    let count = count_by_job.entry(alloc.job()).or_default();
                    *count += 1;
                    *count <= MAX_PER_JOB
                }
                LivePurpose::Diagnosis => false,
            };
            if is_needed || (is_wanted && chosen.len() < MAX_READ) {
                chosen.push(&**alloc);
            }
        }
        chosen
    }

    /// Returns the fields that a stub lacks, as far as other rows show them.
    fn inferred_fields(&self, alloc: &ListedRow<ListedAlloc>, spec: Option<&VersionSpec>) -> serde_json::Value {
        let last_decision = match spec {
            _ if alloc.desired_status != DesiredStatus::Run => alloc.modify_index,
            Some(spec) => alloc.create_index.max(spec.job_modify_index),
            None => alloc.create_index,
        };
        let mut fields = json!({
            "DeploymentID": self.deployment(alloc).map_or("", |deployment| &deployment.id),
            "PreviousAllocation": self.predecessors.get(&*alloc.id).unwrap_or(&""),
            "AllocModifyIndex": last_decision,
        });
        if spec.is_none() {
            let created = self.job_created(alloc).unwrap_or(0);
            fields["Job"] = json!({"Type": alloc.job_type, "Version": alloc.job_version, "CreateIndex": created});
            if self.has_outlines
                && let Some(job) = fields["Job"].as_object_mut()
                && let Some(outline) = alloc.outline()
            {
                job.extend(GroupOutline::job_fields([&outline]));
            }
        }
        fields
    }
}

/// Returns the newest allocation of the named job, if that runs on every node and has had a failure. Its whole row has
/// the number of nodes, which can show that every node still has an allocation.
fn node_counter<'l>(lists: &'l JobLists, plan: &ReadPlan<'_>) -> Option<&'l str> {
    let job = lists.jobs.iter().find(|job| plan.scope.job == Some(job.key()) && job.kind.is_on_every_node())?;
    if job.job_summary["Summary"].as_object()?.values().all(|counts| counts["Failed"] == 0 && counts["Lost"] == 0) {
        return None;
    }
    let allocs = lists.allocs.iter().filter(|alloc| alloc.job() == job.key());
    alloc_with_node_count(allocs).map(|alloc| &*alloc.id)
}

impl PlacedAlloc for ListedRow<ListedAlloc> {
    fn create_index(&self) -> Index {
        Index(self.create_index)
    }

    fn id_text(&self) -> String {
        self.id.clone()
    }
}

/// Adds every listed allocation to `state`, and returns the running ones whose health checks are to be read.
pub(super) fn add(
    plan: &ReadPlan<'_>,
    lists: &JobLists,
    specs: &JobSpecs,
    now: Timestamp,
    state: &mut AnsweredState,
) -> Result<Vec<RunningAlloc>, LiveError> {
    let context = AllocContext::new(lists, specs);
    let chosen = context.choose(lists, plan);
    let answers = plan.api.each("allocations", &chosen, |alloc| {
        let path = ApiPath::of("allocation", &alloc.id, "").in_namespace(&*alloc.namespace);
        let whole = plan.get_cached::<ListedRow<WholeAlloc>>(&path, alloc.modify_index);
        Ok(plan.tolerate(none_if(whole, LiveError::is_missing))?.flatten())
    })?;
    let mut whole_allocs = HashMap::new();
    for (alloc, answer) in chosen.iter().zip(answers) {
        if let Some(whole) = answer {
            whole_allocs.insert(&*alloc.id, whole);
        }
    }
    let mut lost_specs = HashMap::new();
    for alloc in chosen.iter().filter(|alloc| context.spec(alloc).is_none()) {
        if let Some(whole) = whole_allocs.get(&*alloc.id) {
            lost_specs.insert(context.spec_key(alloc), VersionSpec::of(&whole.job)?);
        }
    }
    let mut running = Vec::new();
    let mut changed = lists.changed.clone();
    for alloc in &lists.allocs {
        let spec = context.spec(alloc).or_else(|| lost_specs.get(&context.spec_key(alloc)));
        if let Some(whole) = whole_allocs.get(&*alloc.id) {
            state.add_text(TableName::Allocs, whole.text())?;
            if whole.modify_index != alloc.modify_index {
                changed.insert(alloc.job());
            }
        } else {
            let stub = EncodedFields::of_text(TableName::Allocs, alloc.text())?;
            let inferred = EncodedFields::new(TableName::Allocs, context.inferred_fields(alloc, spec))?;
            let mut parts = vec![&stub, &inferred];
            if let Some(spec) = spec {
                parts.push(&spec.in_alloc);
            }
            state.add_parts(TableName::Allocs, &parts)?;
        }
        if alloc.is_running()
            && plan.scope.is_asked_about(&alloc.job())
            && let Some(spec) = spec
            && let Some(with_services) = RunningAlloc::with_services(alloc, &spec.checks, now)
        {
            running.push(with_services);
        }
    }
    let stubs = whole_allocs.len() < lists.allocs.len() && *plan.purpose != LivePurpose::Diagnosis;
    if plan.purpose.needs(TableName::Allocs) && !lists.failed.contains(&TableName::Allocs) {
        let readable = plan.coverage_of(&plan.access.details, lists);
        state.coverage.set(TableName::Allocs, TableCoverage { stubs, unread_jobs: lists.unread.clone(), ..readable });
    }
    let summaries = TableCoverage { changed_jobs: changed, ..plan.coverage_of(&plan.access.jobs, lists) };
    state.coverage.set(TableName::JobSummaries, summaries);
    Ok(running)
}
