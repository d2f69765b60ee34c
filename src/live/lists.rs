//! Reads the lists of jobs, evaluations, deployments and allocations, in an order in which changes between the requests
//! do no harm.
//!
//! A row is read before the rows that it refers to, so that those are not missing. The jobs are read before and after
//! the allocations, and a summary is compared with the allocations only if it stayed the same.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use jiff::{SignedDuration, Timestamp};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Value;

use super::api::{ApiPath, ListedRow};
use super::failure::LiveError;
use super::names::unlisted_job;
use super::scope::is_in_family;
use super::services::ReadServices;
use super::traffic::together;
use super::{LivePurpose, ReadPlan};
use crate::cluster::health::thresholds::RECENT_CHANGE;
use crate::cluster::model::outline::GroupOutline;
use crate::cluster::model::statuses::{
    ClientStatus, DeploymentStatus, DesiredStatus, EvalStatus, HasStatus, JobStatus, JobType, TaskStatus,
};
use crate::fsm::row::is_on_every_node;
use crate::fsm::table::TableName;
use crate::types::JobKey;

/// The rows of up to this many jobs are asked for job by job. For more, the lists of their namespace are cheaper.
const FEW_JOBS: usize = 8;

/// The evaluations of at most this many jobs are read a second time.
const MAX_RENEWED: usize = 50;

/// The rows of a named job are read at most this many times if it keeps changing.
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
    /// This is empty before Nomad 1.6, which answers a request for its pools with an error.
    #[serde(default)]
    node_pool: String,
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
    #[serde(default)]
    pub submit_time: i64,
    pub modify_index: u64,
}

impl ListedJob {
    pub fn key(&self) -> JobKey {
        JobKey::new(&*self.namespace, &*self.id)
    }

    pub fn parent(&self) -> Option<JobKey> {
        (!self.parent_id.is_empty()).then(|| JobKey::new(&*self.namespace, &*self.parent_id))
    }

    pub fn is_parent(&self) -> bool {
        self.periodic || self.parameterized_job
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
    #[serde(default)]
    pub node_name: String,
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
    pub create_time: i64,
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

impl ListedRow<ListedAlloc> {
    /// Returns `None` if the list lacks the resources.
    pub fn outline(&self) -> Option<GroupOutline> {
        serde_json::from_str(self.text()).ok()
    }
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

    /// Returns true if the allocation has had a failure, or is neither running as desired nor complete.
    pub fn shows_issue(&self) -> bool {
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
    #[serde(default)]
    pub create_time: i64,
}

impl ListedEval {
    pub fn lacks_room(&self) -> bool {
        self.status == EvalStatus::Blocked || self.failed_groups.as_ref().is_some_and(|groups| !groups.is_empty())
    }
}

#[derive(Default)]
pub(super) struct JobLists {
    pub services: ReadServices,
    pub jobs: Vec<ListedRow<ListedJob>>,
    pub evals: Vec<ListedRow<ListedEval>>,
    pub deployments: Vec<ListedRow<ListedDeployment>>,
    /// The newest comes first.
    pub allocs: Vec<ListedRow<ListedAlloc>>,
    /// The jobs whose summaries may be from another moment than their allocations.
    pub changed: BTreeSet<JobKey>,
    /// The jobs whose versions were not needed, or could not be read.
    pub unread: BTreeSet<JobKey>,
    /// The tables whose lists could not be read.
    pub failed: Vec<TableName>,
}

impl JobLists {
    /// Reads all lists. If the caller has just read a list with all jobs of the scope, it passes that as `jobs`.
    pub fn read(plan: &ReadPlan<'_>, mut jobs: Option<Vec<ListedRow<ListedJob>>>) -> Result<Self, LiveError> {
        for _ in 1..ATTEMPTS {
            let lists = JobLists::read_once(plan, jobs.take())?;
            // A parent with busy children may never stay the same.
            let is_childless =
                |named: &JobKey| lists.jobs.iter().filter(|job| is_in_family(&job.key(), named)).count() == 1;
            if !plan.scope.job.as_ref().is_some_and(|named| lists.changed.contains(named) && is_childless(named)) {
                return Ok(lists);
            }
        }
        JobLists::read_once(plan, None)
    }

    fn read_once(plan: &ReadPlan<'_>, jobs: Option<Vec<ListedRow<ListedJob>>>) -> Result<Self, LiveError> {
        if plan.access.jobs.is_missing() {
            return Ok(JobLists::default());
        }
        let mut lists = JobLists::default();
        if plan.scope.root.is_some() {
            let (services, read) = together(|| plan.services(), || lists.read_up_to_allocs(plan, jobs));
            lists.services = read.and(services)?;
        } else {
            // Reading all services takes so long that many jobs would change if it came between the other lists.
            lists.services = plan.services()?;
            lists.read_up_to_allocs(plan, jobs)?;
        }
        lists.allocs = lists.rows(plan, TableName::Allocs)?;
        lists.allocs.sort_by(|a, b| (b.create_index, &a.id).cmp(&(a.create_index, &b.id)));
        if plan.purpose.needs(TableName::Allocs) && !plan.access.details.is_missing() {
            if let Some(later) = plan.tolerate(plan.jobs())? {
                lists.compare_with(&later);
            } else {
                let listed: BTreeSet<_> = lists.jobs.iter().map(|job| job.key()).collect();
                lists.retain_rows(|job| listed.contains(&job));
                lists.changed = listed;
            }
            lists.renew_outdated_evals(plan)?;
        }
        Ok(lists)
    }

    fn read_up_to_allocs(
        &mut self,
        plan: &ReadPlan<'_>,
        jobs: Option<Vec<ListedRow<ListedJob>>>,
    ) -> Result<(), LiveError> {
        self.jobs = match jobs {
            Some(jobs) => plan.within_scope(jobs),
            None => plan.jobs()?,
        };
        self.evals = self.rows(plan, TableName::Evals)?;
        self.deployments = self.rows(plan, TableName::Deployments)?;
        Ok(())
    }

    fn rows<T: DeserializeOwned + OfJob + Send>(
        &mut self,
        plan: &ReadPlan<'_>,
        table: TableName,
    ) -> Result<Vec<ListedRow<T>>, LiveError> {
        let answer = plan.rows_of(&self.jobs, table);
        // If a wider reading fails, the caller falls back to the named job's lists, which is better than a gap.
        if plan.scope.widened_root().is_some() {
            return answer;
        }
        let rows = plan.tolerate(answer)?;
        if rows.is_none() {
            self.failed.push(table);
        }
        Ok(rows.unwrap_or_default())
    }

    fn retain_rows(&mut self, keep: impl Fn(JobKey) -> bool) {
        self.allocs.retain(|alloc| keep(alloc.job()));
        self.evals.retain(|eval| keep(eval.job()));
        self.deployments.retain(|deployment| keep(deployment.job()));
        self.services.rows.retain(|service| keep(service.job()));
    }

    /// Compares the jobs with a `later` list of them, to find those that changed while their rows were read.
    fn compare_with(&mut self, later: &[ListedRow<ListedJob>]) {
        let mut later: HashMap<_, _> = later.iter().map(|job| (job.key(), job)).collect();
        self.changed.clear();
        for job in &self.jobs {
            let is_same = later.remove(&job.key()).is_some_and(|later_job| {
                later_job.job_summary == job.job_summary && later_job.job_modify_index == job.job_modify_index
            });
            if !is_same {
                self.changed.insert(job.key());
            }
        }
        // The remaining jobs are new, and their rows would look like those of a purged job.
        self.retain_rows(|job| !later.contains_key(&job));
    }

    /// Reads a job's evaluations again if one has placed an allocation since it was read. The old row would still say
    /// that there is no room for that allocation.
    fn renew_outdated_evals(&mut self, plan: &ReadPlan<'_>) -> Result<(), LiveError> {
        let unfinished =
            self.evals.iter().filter(|eval| eval.status == EvalStatus::Blocked || eval.status == EvalStatus::Pending);
        let unfinished: HashSet<&str> = unfinished.map(|eval| &*eval.id).collect();
        let placed = self.allocs.iter().filter(|alloc| unfinished.contains(&*alloc.eval_id)).map(|alloc| alloc.job());
        let jobs: BTreeSet<_> = placed.filter(|job| self.changed.contains(job)).collect();
        let jobs: Vec<_> = jobs.into_iter().take(MAX_RENEWED).collect();
        let read = |job: &JobKey| plan.tolerate(plan.api.list("evaluations", &path_of_rows(job, "/evaluations")));
        for (job, evals) in jobs.iter().zip(plan.api.each("evaluations", &jobs, read)?) {
            if let Some(evals) = evals {
                self.evals.retain(|eval| eval.job() != *job);
                self.evals.extend(evals);
            }
        }
        Ok(())
    }

    /// Returns the jobs for which other jobs or the nodes must explain why allocations are missing.
    pub fn jobs_without_room(&self) -> BTreeSet<JobKey> {
        let mut evals: Vec<_> = self.evals.iter().collect();
        evals.sort_by_key(|eval| eval.create_index);
        let newest: HashMap<_, _> = evals.into_iter().map(|eval| (eval.job(), eval)).collect();
        let blocked = self.evals.iter().filter(|eval| eval.status == EvalStatus::Blocked);
        let refused = newest.into_values().filter(|eval| eval.lacks_room()).chain(blocked).map(|eval| eval.job());
        let preempted = self.allocs.iter().filter(|alloc| !alloc.preempted_by_allocation.is_empty());
        // A system or sysbatch job that fits no node need not have a failed evaluation.
        let wanted = self.allocs.iter().filter(|alloc| alloc.desired_status == DesiredStatus::Run);
        let placed: HashSet<JobKey> = wanted.map(|alloc| alloc.job()).collect();
        let everywhere = self.jobs.iter().filter(|job| job.kind.is_on_every_node() && !job.stop && !job.is_parent());
        let nowhere = everywhere.map(|job| job.key()).filter(|job| !placed.contains(job));
        refused.chain(preempted.map(|alloc| alloc.job())).chain(nowhere).collect()
    }

    /// Returns true if a parent's count of live runs differs from the list. The repair for that affects every job.
    pub fn show_wrong_child_count(&self) -> bool {
        for parent in self.jobs.iter().filter(|job| job.is_parent()) {
            for (field, status) in
                [("/Children/Pending", JobStatus::Pending), ("/Children/Running", JobStatus::Running)]
            {
                let listed = self.jobs.iter().filter(|job| job.parent_id == parent.id && job.status() == status);
                if parent.job_summary.pointer(field).is_some_and(|count| *count != listed.count()) {
                    return true;
                }
            }
        }
        false
    }

    /// Returns true if a batch job waits for an evaluation in a pool that can have a queue. The built-in pools cannot.
    pub fn may_have_queued_job(&self) -> bool {
        let pending = self.evals.iter().filter(|eval| eval.status == EvalStatus::Pending);
        let waiting: HashSet<JobKey> = pending.map(|eval| eval.job()).collect();
        let mut in_pools = self.jobs.iter().filter(|job| !["", "default", "all"].contains(&&*job.node_pool));
        in_pools.any(|job| job.kind == JobType::Batch && waiting.contains(&job.key()))
    }

    pub fn have_job_on_every_node(&self) -> bool {
        self.jobs.iter().any(|job| job.kind.is_on_every_node())
    }

    /// Returns true if something fails now. Unlike [`Self::show_issues`], this ignores failures that are long over, and
    /// a deployment that is going well.
    pub fn show_present_failure(&self, now: Timestamp) -> bool {
        let age = |nanos| now.as_duration().saturating_sub(SignedDuration::from_nanos(nanos));
        let newest_deployment = self.deployments.iter().max_by_key(|deployment| deployment.create_index);
        let is_last =
            |alloc: &ListedAlloc| alloc.desired_status == DesiredStatus::Run && alloc.next_allocation.is_empty();
        let names_in_use: HashSet<_> =
            self.allocs.iter().filter(|alloc| is_last(alloc) || alloc.is_running()).map(|alloc| &alloc.name).collect();
        let fails = |alloc: &ListedAlloc| {
            // An allocation that has outlived its replacement keeps the link, but no other has taken over its name.
            // Nomad never replaces a disconnected allocation of a system job.
            let is_kept = alloc.desired_status == DesiredStatus::Run
                && !is_on_every_node(&alloc.job_type)
                && !names_in_use.contains(&alloc.name);
            let is_wanted = is_last(alloc) || alloc.is_running() || is_kept;
            let needs_health =
                newest_deployment.is_some_and(|last| last.is_active() && last.job_version == alloc.job_version);
            let works = alloc.has_succeeded() || (alloc.is_running() && alloc.is_healthy().unwrap_or(!needs_health));
            (alloc.has_had_failure() && age(alloc.modify_time) < RECENT_CHANGE)
                || (is_wanted && !works && age(alloc.create_time) > TIME_TO_START)
        };
        newest_deployment.is_some_and(|last| last.status == DeploymentStatus::Failed)
            || self.allocs.iter().any(|alloc| fails(alloc))
    }

    pub fn show_issues(&self) -> bool {
        let newest_deployment = self.deployments.iter().max_by_key(|deployment| deployment.create_index);
        self.allocs.iter().any(|alloc| alloc.shows_issue())
            || newest_deployment.is_some_and(|last| last.status != DeploymentStatus::Successful)
    }
}

/// Returns the path of a job's list. The parameter `all` includes the rows of a purged job that had the same name.
fn path_of_rows(job: &JobKey, suffix: &'static str) -> ApiPath {
    ApiPath::of("job", &job.id, suffix).in_namespace(&*job.namespace).with("all", "true")
}

impl ReadPlan<'_> {
    pub(super) fn is_listed(&self, job: &JobKey) -> bool {
        self.scope.family().is_none_or(|root| is_in_family(job, root))
    }

    fn jobs(&self) -> Result<Vec<ListedRow<ListedJob>>, LiveError> {
        let mut path = ApiPath::new("jobs").in_namespace(self.scope.listed_namespace());
        if let Some(root) = self.scope.family() {
            if self.scope.is_unlisted {
                return Ok(unlisted_job(self.api, root)?.into_iter().collect());
            }
            path = path.with("prefix", &root.id);
        }
        Ok(self.within_scope(self.api.list("jobs", &path)?))
    }

    fn within_scope(&self, mut jobs: Vec<ListedRow<ListedJob>>) -> Vec<ListedRow<ListedJob>> {
        jobs.retain(|job| self.access.jobs.covers(&job.namespace) && self.is_listed(&job.key()));
        jobs
    }

    /// Reads the evaluations, the deployments or the allocations, as `table` says.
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
        let mut rows = if self.scope.family().is_some() && jobs.len() <= FEW_JOBS {
            let read = |job: &ListedRow<ListedJob>| self.api.list(list, &path_of_rows(&job.key(), of_job));
            self.api.each(list, jobs, read)?.into_iter().flatten().collect()
        } else {
            let path = ApiPath::new(list).in_namespace(self.scope.listed_namespace());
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
}
