//! Adds the jobs and their summaries to the state.
//!
//! Nomad's list of jobs has only *stubs*, which lack the specification. So the versions of each job that matters are
//! read, and the other jobs are added as stubs. A *run* is a child of a periodic or parameterized job.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use jiff::Timestamp;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value, json};

use super::api::{ApiPath, ListedRow};
use super::choice::JobChoice;
use super::dependencies::ReadDependencies;
use super::failure::{LiveError, none_if};
use super::lists::{JobLists, ListedAlloc, ListedJob, OfJob};
use super::rights::NamespaceRight;
use super::submissions::VersionKey;
use super::{LivePurpose, ReadPlan};
use crate::cluster::model::JobModel;
use crate::cluster::model::checks::declared::DeclaredChecks;
use crate::cluster::model::csi_use::CsiUse;
use crate::cluster::model::outline::GroupOutline;
use crate::cluster::model::statuses::{HasStatus, JobStatus};
use crate::evidence::answers::{AnsweredState, EncodedFields};
use crate::evidence::coverage::TableCoverage;
use crate::fsm::state::fold;
use crate::fsm::table::TableName;
use crate::rows::Row;
use crate::types::{ChildId, JobKey, LaunchKind};

/// Only this many of the newest successful runs of a parent are read. No check looks into the others.
const FINISHED_RUNS: usize = 3;

/// The versions of this many jobs are in memory at once.
const BATCH: usize = 128;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct JobVersions {
    versions: Vec<ListedRow<VersionFields>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct VersionFields {
    #[serde(rename = "ID")]
    id: String,
    version: u64,
    #[serde(default)]
    region: String,
    create_index: u64,
    job_modify_index: u64,
}

/// One version of a job, as its allocations need it.
pub(super) struct VersionSpec {
    /// The field `Job` of an allocation.
    pub in_alloc: EncodedFields,
    pub job_modify_index: u64,
    pub checks: Arc<DeclaredChecks>,
}

impl VersionSpec {
    pub fn of(job: &RawValue) -> Result<Self, LiveError> {
        let fields: VersionFields = serde_json::from_str(job.get())?;
        VersionSpec::of_version(job.get(), fields.job_modify_index)
    }

    fn of_version(job: &str, job_modify_index: u64) -> Result<Self, LiveError> {
        let in_alloc = EncodedFields::of_text(TableName::Allocs, &format!("{{\"Job\":{job}}}"))?;
        Ok(VersionSpec { in_alloc, job_modify_index, checks: Arc::new(serde_json::from_str(job)?) })
    }
}

/// What the versions of the jobs say about other rows.
#[derive(Default)]
pub(super) struct JobSpecs {
    /// The versions that some allocation has, for each job whose versions were asked for.
    pub in_use: HashMap<JobKey, BTreeMap<u64, VersionSpec>>,
    /// The versions that can have a submitted file. A run has no such file.
    pub submitted: Vec<VersionKey>,
    /// The current version of each periodic job.
    pub periodic: HashMap<JobKey, Row>,
    /// The jobs that ask for a CSI volume or run a plugin.
    pub csi: HashMap<JobKey, CsiUse>,
    /// This is `None` unless one named job is diagnosed, and other jobs may be read for its sake.
    pub dependencies: Option<ReadDependencies>,
    pub region: Option<String>,
}

type AllocsByJob<'l> = HashMap<JobKey, Vec<&'l ListedRow<ListedAlloc>>>;

fn allocs_of<'a, 'l>(allocs: &'a AllocsByJob<'l>, job: &ListedJob) -> &'a [&'l ListedRow<ListedAlloc>] {
    allocs.get(&job.key()).map_or(&[], Vec::as_slice)
}

/// Reads the versions of jobs, and remembers how that went.
struct VersionReader<'r> {
    plan: &'r ReadPlan<'r>,
    allocs: &'r AllocsByJob<'r>,
    specs: JobSpecs,
    /// The jobs that were updated or purged after they had been listed.
    changed: Vec<JobKey>,
    /// The jobs whose versions have not been read yet.
    unread: BTreeSet<JobKey>,
}

impl VersionReader<'_> {
    fn read(&mut self, jobs: &[&ListedRow<ListedJob>], state: &mut AnsweredState) -> Result<(), LiveError> {
        let plan = self.plan;
        for (batch, done) in jobs.chunks(BATCH).zip((0..).step_by(BATCH)) {
            let answers = plan
                .api
                .each_in_batch("jobs", batch, done..jobs.len(), |job| plan.tolerate(read_versions(plan, job)))?;
            for (job, versions) in batch.iter().zip(answers) {
                let Some(versions) = versions else { continue };
                self.unread.remove(&job.key());
                let is_purged = versions.is_empty();
                if is_purged || versions.iter().any(|version| version.job_modify_index > job.job_modify_index) {
                    self.changed.push(job.key());
                }
                if is_purged {
                    let mut fields = Map::new();
                    fields.insert("Stop".into(), true.into());
                    self.specs.add_stub(job, fields, state)?;
                }
                self.specs.add(job, &versions, allocs_of(self.allocs, job), state)?;
            }
        }
        Ok(())
    }
}

/// Adds every listed job to `state`, and notes in `lists` which jobs have changed and which were not read.
pub(super) fn add(
    plan: &ReadPlan<'_>,
    lists: &mut JobLists,
    now: Timestamp,
    state: &mut AnsweredState,
) -> Result<JobSpecs, LiveError> {
    let mut allocs = AllocsByJob::new();
    for alloc in &lists.allocs {
        allocs.entry(alloc.job()).or_default().push(alloc);
    }
    let skipped = older_finished_runs(plan, &lists.jobs, &allocs);
    let (detailed, stubs): (Vec<_>, Vec<_>) = lists.jobs.iter().partition(|job| {
        plan.purpose.needs_specifications()
            && plan.access.details.covers(&job.namespace)
            && !skipped.contains(&job.key())
    });
    for job in lists.jobs.iter().filter(|job| job.job_summary.is_object()) {
        state.add(TableName::JobSummaries, &job.job_summary)?;
    }
    let mut reader = VersionReader {
        plan,
        allocs: &allocs,
        specs: JobSpecs { dependencies: plan.may_widen().then(ReadDependencies::default), ..JobSpecs::default() },
        changed: Vec::new(),
        unread: detailed.iter().map(|job| job.key()).collect(),
    };
    if let Some(root) = plan.scope.widened_root() {
        let mut choice = JobChoice { plan, lists, now, root, chosen: BTreeSet::new() };
        loop {
            let next = choice.next(&reader.specs)?;
            if next.is_empty() {
                break;
            }
            let jobs: Vec<_> = detailed.iter().copied().filter(|job| next.contains(&job.key())).collect();
            reader.read(&jobs, state)?;
        }
    } else {
        reader.read(&detailed, state)?;
    }
    let VersionReader { specs, changed, unread, .. } = reader;

    for job in &stubs {
        let fields = if skipped.contains(&job.key()) {
            fields_of_finished_run(job, allocs_of(&allocs, job))
        } else {
            Map::new()
        };
        specs.add_stub(job, fields, state)?;
    }
    for job in detailed.iter().filter(|job| unread.contains(&job.key())) {
        specs.add_stub(job, fields_of_unread_job(allocs_of(&allocs, job)), state)?;
    }

    // A diagnosis does not judge a job without its allocations, so its coverage need not mention stubs.
    let has_stubs = !stubs.is_empty() && *plan.purpose != LivePurpose::Diagnosis;
    lists.changed.extend(changed);
    lists.unread = unread;
    let mut listed = plan.coverage_of(&plan.access.jobs, lists);
    // Only the list shows the runs of a parent.
    if plan.scope.is_unlisted && lists.jobs.iter().any(|job| job.is_parent()) {
        listed.whole_jobs.clear();
        listed.missing_right = Some(NamespaceRight::ListJobs.name().to_owned());
    }
    state.coverage.set(TableName::Jobs, TableCoverage { stubs: has_stubs, ..listed });
    if plan.purpose.needs_specifications() {
        let unread_jobs = lists.unread.iter().map(fold).collect();
        state.coverage.set(
            TableName::JobVersions,
            TableCoverage { unread_jobs, ..plan.coverage_of(&plan.access.details, lists) },
        );
    }
    Ok(specs)
}

/// Fills the cache with the answers that will be needed once the lists of the named job have been read.
pub(super) fn read_ahead(plan: &ReadPlan<'_>, job: &ListedJob) {
    // A request that fails here is sent again, and reported, when its answer is needed.
    let is_read = plan.access.details.covers(&job.namespace) && read_versions(plan, job).is_ok();
    let mut groups = job.job_summary["Summary"].as_object().into_iter().flat_map(Map::values);
    if is_read && groups.any(|counts| counts["Failed"] != 0 || counts["Starting"] != 0) {
        // The result is not needed yet, but the request for it is cached.
        plan.scope.is_cluster_small(plan.api);
    }
}

/// Returns no versions if the job has been purged since it was listed.
fn read_versions(plan: &ReadPlan<'_>, job: &ListedJob) -> Result<Vec<ListedRow<VersionFields>>, LiveError> {
    let path = ApiPath::of("job", &job.id, "/versions").in_namespace(&*job.namespace);
    let answer = none_if(plan.get_cached::<JobVersions>(&path, job.modify_index), LiveError::is_missing)?;
    let mut versions = answer.map(|answer| answer.versions).unwrap_or_default();
    // Jobs whose names differ only in case share their versions.
    versions.retain(|version| version.id == job.id && version.create_index == job.create_index);
    Ok(versions)
}

impl JobSpecs {
    /// Adds a job from its row in the list, with `extra_fields` that the list lacks.
    fn add_stub(
        &self,
        job: &ListedRow<ListedJob>,
        mut extra_fields: Map<String, Value>,
        state: &mut AnsweredState,
    ) -> Result<(), LiveError> {
        // Suggested commands take their region from any job.
        if let Some(region) = &self.region {
            extra_fields.insert("Region".to_owned(), region.as_str().into());
        }
        Ok(state.add_job_stub(serde_json::from_str(job.text())?, extra_fields)?)
    }

    /// Adds a job with its versions, and keeps what other tables need from them.
    fn add(
        &mut self,
        job: &ListedJob,
        versions: &[ListedRow<VersionFields>],
        allocs: &[&ListedRow<ListedAlloc>],
        state: &mut AnsweredState,
    ) -> Result<(), LiveError> {
        let in_use = self.in_use.entry(job.key()).or_default();
        // A version that is newer than the list would seem to have no evaluation and no deployment.
        let listed = versions.iter().filter(|version| version.job_modify_index <= job.job_modify_index);
        let newest =
            listed.max_by_key(|version| version.version).or(versions.iter().min_by_key(|version| version.version));
        let Some(newest) = newest else { return Ok(()) };
        self.region.get_or_insert_with(|| newest.region.clone());
        for version in versions {
            if version.version <= newest.version {
                state.add_text(TableName::JobVersions, version.text())?;
                if job.parent_id.is_empty() {
                    self.submitted.push(VersionKey { job: job.key(), version: version.version });
                }
            }
            if allocs.iter().any(|alloc| alloc.job_version == version.version) {
                in_use.insert(version.version, VersionSpec::of_version(version.text(), version.job_modify_index)?);
            }
        }
        // The status must be from the same moment as the summary of the job's parent.
        let mut row: Map<String, Value> = serde_json::from_str(newest.text())?;
        row.insert("Status".into(), job.status.as_str().into());
        row.insert("ModifyIndex".into(), job.modify_index.max(newest.job_modify_index).into());
        let row = Value::Object(row);
        state.add(TableName::Jobs, &row)?;
        if let Some(csi) = CsiUse::of(&row) {
            self.csi.insert(job.key(), csi);
        }
        if let Some(dependencies) = &mut self.dependencies {
            dependencies.add(job.key(), JobModel::of(&Row::from(row.clone())));
            for version_in_use in versions
                .iter()
                .filter(|version| version.version != newest.version && in_use.contains_key(&version.version))
            {
                let spec: Value = serde_json::from_str(version_in_use.text())?;
                dependencies.add_needs(job.key(), JobModel::of(&Row::from(spec)));
            }
        }
        if job.periodic {
            self.periodic.insert(job.key(), Row::from(row));
        }
        Ok(())
    }
}

/// Returns the successful runs that a diagnosis does not read, because their parent has newer ones.
fn older_finished_runs(
    plan: &ReadPlan<'_>,
    jobs: &[ListedRow<ListedJob>],
    allocs: &AllocsByJob<'_>,
) -> HashSet<JobKey> {
    if *plan.purpose != LivePurpose::Diagnosis {
        return HashSet::new();
    }
    let has_succeeded = |job: &&ListedRow<ListedJob>| {
        let is_ended_run = job.status() == JobStatus::Dead && !job.parent_id.is_empty() && !job.stop && !job.periodic;
        is_ended_run
            && plan.scope.job != Some(job.key())
            && allocs.get(&job.key()).into_iter().flatten().all(|alloc| alloc.has_succeeded())
    };
    let mut runs: Vec<_> = jobs.iter().filter(has_succeeded).collect();
    runs.sort_by_key(|job| (&job.namespace, &job.parent_id, std::cmp::Reverse(job.create_index)));
    let by_parent = runs.chunk_by(|a, b| (&a.namespace, &a.parent_id) == (&b.namespace, &b.parent_id));
    by_parent.flat_map(|runs| runs.iter().skip(FINISHED_RUNS)).map(|job| job.key()).collect()
}

/// Describes the groups of a job whose versions were not read, from the newest live allocation of each group.
fn fields_of_unread_job(allocs: &[&ListedRow<ListedAlloc>]) -> Map<String, Value> {
    let mut groups = HashSet::new();
    let mut outlines = Vec::new();
    for alloc in allocs {
        if alloc.is_live()
            && groups.insert(&alloc.task_group)
            && let Some(outline) = alloc.outline()
        {
            outlines.push(outline);
        }
    }
    GroupOutline::job_fields(&outlines)
}

/// Returns the fields that a diagnosis needs of a successful run, and that its stub lacks.
fn fields_of_finished_run(job: &ListedJob, allocs: &[&ListedRow<ListedAlloc>]) -> Map<String, Value> {
    let names = job.job_summary["Summary"].as_object().into_iter().flat_map(Map::keys);
    let groups = names.map(|name| {
        let slots: BTreeSet<_> =
            allocs.iter().filter(|alloc| alloc.task_group == *name).map(|alloc| &alloc.name).collect();
        json!({"Name": name, "Count": slots.len().max(1)})
    });
    let mut fields = Map::new();
    fields.insert("TaskGroups".to_owned(), groups.collect());
    if ChildId::with_parent(&job.id, &job.parent_id).is_some_and(|child| child.kind == LaunchKind::Dispatch) {
        fields.extend([("Dispatched".to_owned(), true.into()), ("ParameterizedJob".to_owned(), json!({}))]);
    }
    fields
}
