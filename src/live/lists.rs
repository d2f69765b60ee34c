//! Reads the lists of jobs and of their rows, in an order in which changes between the requests do no harm.
//!
//! A row is read before the rows that it refers to, so that those are not missing. The jobs are read before and after the
//! allocations, and a summary is compared with the allocations only if it stayed the same.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use jiff::{SignedDuration, Timestamp};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Value;
use serde_json::value::RawValue;

use super::api::{ApiPath, ListedRow};
use super::extent::is_in_family;
use super::failure::{LiveError, unless};
use super::{LivePurpose, ReadPlan};
use crate::fsm::table::TableName;
use crate::health::thresholds::RECENT_CHANGE;
use crate::model::statuses::{
    ClientStatus, DeploymentStatus, DesiredStatus, EvalStatus, HasStatus, JobStatus, JobType, TaskStatus,
};
use crate::types::JobKey;

/// The rows of up to this many jobs are asked for job by job. For more, the lists of their namespace are cheaper.
const FEW_JOBS: usize = 8;

/// The evaluations of at most this many jobs are read a second time.
const MOST_RENEWED: usize = 50;

/// How often the rows of a named job are read, if it keeps changing meanwhile.
const ATTEMPTS: usize = 3;

/// Until an allocation has this age, it needs no explanation for not working yet.
const TIME_TO_START: SignedDuration = SignedDuration::from_secs(30);

#[derive(Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct ListedJob {
    #[serde(rename = "ID")]
    pub id: String,
    pub namespace: String,
    #[serde(rename = "ParentID", default)]
    pub parent_id: String,
    #[serde(rename = "Type")]
    pub kind: JobType,
    pub status: String,
    #[serde(default)]
    pub stop: bool,
    #[serde(default)]
    pub periodic: bool,
    #[serde(default)]
    parameterized_job: bool,
    #[serde(default)]
    pub job_summary: Value,
    pub create_index: u64,
    pub job_modify_index: u64,
    pub modify_index: u64,
}

impl ListedJob {
    pub fn key(&self) -> JobKey {
        JobKey::new(&*self.namespace, &*self.id)
    }
}

impl HasStatus for ListedJob {
    type Status = JobStatus;

    fn status(&self) -> JobStatus {
        JobStatus::named(&self.status)
    }
}

/// A row that belongs to a job.
pub(super) trait OfJob {
    fn job(&self) -> JobKey;
}

macro_rules! rows_of_jobs {
    ($($row:ty),*) => {$(
        impl OfJob for $row {
            fn job(&self) -> JobKey {
                JobKey::new(&*self.namespace, &*self.job_id)
            }
        }
    )*};
}

rows_of_jobs!(ListedAlloc, ListedDeployment, ListedEval);

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct ListedAlloc {
    #[serde(rename = "ID")]
    pub id: String,
    pub namespace: String,
    #[serde(rename = "JobID")]
    job_id: String,
    #[serde(rename = "EvalID", default)]
    eval_id: String,
    pub create_index: u64,
    pub name: String,
    #[serde(rename = "NodeID")]
    pub node_id: String,
    pub task_group: String,
    #[serde(default)]
    pub job_type: String,
    pub job_version: u64,
    pub desired_status: DesiredStatus,
    pub client_status: ClientStatus,
    #[serde(default)]
    pub next_allocation: String,
    #[serde(default)]
    pub preempted_by_allocation: String,
    pub deployment_status: Option<ListedHealth>,
    task_states: Option<BTreeMap<String, ListedTask>>,
    pub modify_index: u64,
    #[serde(default)]
    create_time: i64,
    pub modify_time: i64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct ListedHealth {
    healthy: Option<bool>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ListedTask {
    state: Option<TaskStatus>,
    restarts: u64,
    failed: bool,
}

impl ListedAlloc {
    pub fn is_live(&self) -> bool {
        matches!(self.client_status, ClientStatus::Pending | ClientStatus::Running | ClientStatus::Disconnected)
    }

    pub fn is_running(&self) -> bool {
        self.client_status == ClientStatus::Running && self.desired_status == DesiredStatus::Run
    }

    pub fn runs_task(&self, name: &str) -> bool {
        self.task_states.as_ref().and_then(|tasks| tasks.get(name)?.state) == Some(TaskStatus::Running)
    }

    pub fn has_succeeded(&self) -> bool {
        self.client_status == ClientStatus::Complete && self.desired_status == DesiredStatus::Run
    }

    pub fn is_healthy(&self) -> Option<bool> {
        self.deployment_status.as_ref()?.healthy
    }

    /// Returns true unless the allocation has simply run or ended.
    pub fn shows_trouble(&self) -> bool {
        !(self.is_running() || self.client_status == ClientStatus::Complete) || self.has_had_failure()
    }

    fn has_had_failure(&self) -> bool {
        let has_failed = |task: &ListedTask| task.failed || (task.restarts > 0 && self.is_live());
        self.client_status == ClientStatus::Failed
            || self.is_healthy() == Some(false)
            || self.task_states.iter().flat_map(BTreeMap::values).any(has_failed)
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct ListedDeployment {
    #[serde(rename = "ID")]
    pub id: String,
    pub namespace: String,
    #[serde(rename = "JobID")]
    job_id: String,
    pub create_index: u64,
    pub job_version: u64,
    pub status: DeploymentStatus,
    pub task_groups: Option<BTreeMap<String, IgnoredAny>>,
    pub modify_index: u64,
}

impl ListedDeployment {
    pub fn is_active(&self) -> bool {
        !self.status.has_ended()
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct ListedEval {
    #[serde(rename = "ID")]
    id: String,
    namespace: String,
    #[serde(rename = "JobID")]
    job_id: String,
    status: EvalStatus,
    #[serde(rename = "FailedTGAllocs")]
    failed_groups: Option<BTreeMap<String, IgnoredAny>>,
    create_index: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct NamespaceServices {
    namespace: String,
    services: Vec<ServiceName>,
}

#[derive(Deserialize)]
struct ServiceName {
    #[serde(rename = "ServiceName")]
    name: String,
}

#[derive(Default)]
pub(super) struct JobLists {
    /// It is `None` if the cluster has refused to give some.
    pub services: Option<Vec<Box<RawValue>>>,
    pub jobs: Vec<ListedRow<ListedJob>>,
    pub evals: Vec<ListedRow<ListedEval>>,
    pub deployments: Vec<ListedRow<ListedDeployment>>,
    /// The newest comes first.
    pub allocs: Vec<ListedRow<ListedAlloc>>,
    /// The jobs whose summaries may be from another moment than their allocations.
    pub changed: BTreeSet<JobKey>,
    /// The jobs whose versions the cluster has refused to give.
    pub unread: BTreeSet<JobKey>,
}

impl JobLists {
    pub fn read(plan: &ReadPlan<'_>) -> Result<Self, LiveError> {
        for _ in 1..ATTEMPTS {
            let lists = JobLists::read_once(plan)?;
            // A parent with busy children may never stay the same.
            let is_childless =
                |named: &JobKey| lists.jobs.iter().filter(|job| is_in_family(&job.key(), named)).count() == 1;
            if !plan.extent.job.as_ref().is_some_and(|named| lists.changed.contains(named) && is_childless(named)) {
                return Ok(lists);
            }
        }
        JobLists::read_once(plan)
    }

    fn read_once(plan: &ReadPlan<'_>) -> Result<Self, LiveError> {
        if plan.access.jobs.is_missing() {
            return Ok(JobLists::default());
        }
        let mut lists = JobLists { services: plan.services()?, jobs: plan.jobs()?, ..JobLists::default() };
        lists.evals = plan.rows_of(&lists.jobs, TableName::Evals)?;
        lists.deployments = plan.rows_of(&lists.jobs, TableName::Deployments)?;
        lists.allocs = plan.rows_of(&lists.jobs, TableName::Allocs)?;
        lists.allocs.sort_by(|a, b| (b.create_index, &a.id).cmp(&(a.create_index, &b.id)));
        if plan.purpose.needs(TableName::Allocs) && !plan.access.details.is_missing() {
            lists.compare_with(&plan.jobs()?);
            lists.renew_outdated_evals(plan)?;
        }
        Ok(lists)
    }

    fn compare_with(&mut self, later: &[ListedRow<ListedJob>]) {
        let mut later: HashMap<_, _> = later.iter().map(|job| (job.key(), job)).collect();
        let has_changed = |job: &&ListedRow<ListedJob>| {
            let later = later.remove(&job.key());
            later.is_none_or(|later| {
                later.job_summary != job.job_summary || later.job_modify_index != job.job_modify_index
            })
        };
        self.changed = self.jobs.iter().filter(has_changed).map(|job| job.key()).collect();
        // The remaining jobs are new, and their rows would look like those of a purged job.
        self.allocs.retain(|alloc| !later.contains_key(&alloc.job()));
        self.evals.retain(|eval| !later.contains_key(&eval.job()));
        self.deployments.retain(|deployment| !later.contains_key(&deployment.job()));
    }

    /// An evaluation that has placed an allocation since it was read would say that there is no room for that one.
    fn renew_outdated_evals(&mut self, plan: &ReadPlan<'_>) -> Result<(), LiveError> {
        let unfinished =
            self.evals.iter().filter(|eval| eval.status == EvalStatus::Blocked || eval.status == EvalStatus::Pending);
        let unfinished: HashSet<&str> = unfinished.map(|eval| &*eval.id).collect();
        let placed = self.allocs.iter().filter(|alloc| unfinished.contains(&*alloc.eval_id)).map(|alloc| alloc.job());
        let jobs = BTreeSet::from_iter(placed.filter(|job| self.changed.contains(job)));
        let jobs = Vec::from_iter(jobs.into_iter().take(MOST_RENEWED));
        let read = |job: &JobKey| plan.tolerate(plan.api.list("evaluations", &path_of_rows(job, "/evaluations")));
        for (job, evals) in jobs.iter().zip(plan.api.each("evaluations", &jobs, read)?) {
            if let Some(evals) = evals {
                self.evals.retain(|eval| eval.job() != *job);
                self.evals.extend(evals);
            }
        }
        Ok(())
    }

    /// Returns true if other jobs or the nodes must explain why allocations are missing.
    pub fn show_lack_of_room(&self) -> bool {
        let newest = self.evals.iter().max_by_key(|eval| eval.create_index);
        newest.is_some_and(|eval| eval.failed_groups.as_ref().is_some_and(|groups| !groups.is_empty()))
            || self.evals.iter().any(|eval| eval.status == EvalStatus::Blocked)
            || self.allocs.iter().any(|alloc| !alloc.preempted_by_allocation.is_empty())
            || self.have_system_job_without_node()
    }

    /// A system or sysbatch job that fits no node need not have a failed evaluation.
    fn have_system_job_without_node(&self) -> bool {
        let wanted = self.allocs.iter().filter(|alloc| alloc.desired_status == DesiredStatus::Run);
        let placed: HashSet<JobKey> = wanted.map(|alloc| alloc.job()).collect();
        let mut runnable = self.jobs.iter().filter(|job| !job.stop && !job.periodic && !job.parameterized_job);
        runnable.any(|job| job.kind.is_on_every_node() && !placed.contains(&job.key()))
    }

    pub fn have_job_on_every_node(&self) -> bool {
        self.jobs.iter().any(|job| job.kind.is_on_every_node())
    }

    /// Unlike [`Self::show_trouble`], this ignores failures that are long over, and a deployment that is going well.
    pub fn show_present_failure(&self, now: Timestamp) -> bool {
        let age = |nanos| now.as_duration().saturating_sub(SignedDuration::from_nanos(nanos));
        let newest = self.deployments.iter().max_by_key(|deployment| deployment.create_index);
        let fails = |alloc: &ListedAlloc| {
            let is_wanted = alloc.desired_status == DesiredStatus::Run && alloc.next_allocation.is_empty();
            let is_awaited = newest.is_some_and(|last| last.is_active() && last.job_version == alloc.job_version);
            let works = alloc.has_succeeded() || (alloc.is_running() && alloc.is_healthy().unwrap_or(!is_awaited));
            (alloc.has_had_failure() && age(alloc.modify_time) < RECENT_CHANGE)
                || (is_wanted && !works && age(alloc.create_time) > TIME_TO_START)
        };
        newest.is_some_and(|last| last.status == DeploymentStatus::Failed)
            || self.allocs.iter().any(|alloc| fails(alloc))
    }

    pub fn show_trouble(&self) -> bool {
        let newest = self.deployments.iter().max_by_key(|deployment| deployment.create_index);
        self.allocs.iter().any(|alloc| alloc.shows_trouble())
            || newest.is_some_and(|last| last.status != DeploymentStatus::Successful)
    }
}

/// `all` includes the rows of a purged job that had the same name.
fn path_of_rows(job: &JobKey, suffix: &'static str) -> ApiPath {
    ApiPath::of("job", &job.id, suffix).in_namespace(&*job.namespace).with("all", "true")
}

impl ReadPlan<'_> {
    pub(super) fn is_listed(&self, job: &JobKey) -> bool {
        self.extent.family.as_ref().is_none_or(|root| is_in_family(job, root))
    }

    fn jobs(&self) -> Result<Vec<ListedRow<ListedJob>>, LiveError> {
        let mut path = ApiPath::new("jobs").in_namespace(self.extent.listed_namespace());
        if let Some(root) = &self.extent.family {
            path = path.with("prefix", &root.id);
        }
        let mut jobs = self.api.list::<ListedJob>("jobs", &path)?;
        jobs.retain(|job| self.access.jobs.covers(&job.namespace) && self.is_listed(&job.key()));
        Ok(jobs)
    }

    /// `table` is that of the evaluations, the deployments or the allocations.
    fn rows_of<T: DeserializeOwned + OfJob + Send>(
        &self,
        jobs: &[ListedRow<ListedJob>],
        table: TableName,
    ) -> Result<Vec<ListedRow<T>>, LiveError> {
        if !self.purpose.needs(table) || self.access.details.is_missing() {
            return Ok(Vec::new());
        }
        let (list, of_job) = match table {
            TableName::Evals => ("evaluations", "/evaluations"),
            TableName::Deployments => ("deployments", "/deployments"),
            _ => ("allocations", "/allocations"),
        };
        let mut rows = if self.extent.family.is_some() && jobs.len() <= FEW_JOBS {
            let read = |job: &ListedRow<ListedJob>| self.api.list(list, &path_of_rows(&job.key(), of_job));
            self.api.each(list, jobs, read)?.into_iter().flatten().collect()
        } else {
            let path = ApiPath::new(list).in_namespace(self.extent.listed_namespace());
            let path = match (table, self.purpose) {
                (TableName::Allocs, LivePurpose::Counts) => path.with("task_states", "false"),
                (TableName::Allocs, _) => path.with("resources", "true"),
                _ => path,
            };
            self.api.list::<T>(list, &path)?
        };
        rows.retain(|row| self.access.details.covers(&row.job().namespace) && self.is_listed(&row.job()));
        Ok(rows)
    }

    /// The list of services has only their names, so each is asked for by itself.
    fn services(&self) -> Result<Option<Vec<Box<RawValue>>>, LiveError> {
        if !self.purpose.needs(TableName::ServiceRegistrations) || self.access.details.is_missing() {
            return Ok(Some(Vec::new()));
        }
        let paths = match &self.extent.family {
            Some(root) => vec![ApiPath::of("job", &root.id, "/services").in_namespace(&*root.namespace)],
            None => {
                let path = ApiPath::new("services").in_namespace(self.extent.listed_namespace());
                // Nomad has had services of its own since 1.3.
                let listed = unless(self.api.list::<NamespaceServices>("services", &path), LiveError::is_missing)?;
                let readable = listed.iter().flatten().filter(|listed| self.access.details.covers(&listed.namespace));
                let paths = readable.flat_map(|listed| {
                    let path = |name: &str| ApiPath::of("service", name, "").in_namespace(&*listed.namespace);
                    Vec::from_iter(listed.services.iter().map(|service| path(&service.name)))
                });
                paths.collect()
            }
        };
        let read = |path: &ApiPath| {
            self.tolerate(unless(self.api.get::<Option<Vec<Box<RawValue>>>>(path), LiveError::is_missing))
        };
        let answers: Option<Vec<_>> = self.api.each("services", &paths, read)?.into_iter().collect();
        Ok(answers.map(|answers| answers.into_iter().flatten().flatten().flatten().collect()))
    }
}
