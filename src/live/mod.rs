//! Reads a running cluster through Nomad's API, and makes partial evidence of the answers.
//!
//! The lists come first, and details only where they can change the answer. Each table then gets a coverage, which says
//! what the token could read and what was asked for. Everything after that works as it does for a printed state.
//!
//! - `api.rs` sends the requests, and `failure.rs` says why one failed.
//! - `rights.rs` learns what the token may read, and `extent.rs` decides which jobs the question needs, with
//!   the help of `dependencies.rs`.
//! - `lists.rs` reads the lists of jobs and of their rows. `jobs.rs`, `launches.rs` and `allocs.rs` add what those lack,
//!   and `others.rs` reads the remaining tables, with `csi.rs` for CSI plugins and volumes.
//! - `checks.rs` reads the results of health checks, and `output/` quotes what failing tasks have printed. Both ask
//!   the clients through `clients.rs`. `consul.rs` adds the checks that Consul runs.
//! - `wait.rs` reads one job until the gate has a verdict on its deploy.

mod allocs;
mod api;
mod checks;
mod clients;
mod consul;
mod csi;
mod dependencies;
mod extent;
mod failure;
mod jobs;
mod launches;
mod lists;
mod others;
mod output;
mod rights;
mod wait;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use jiff::{SignedDuration, Timestamp};
use raftscope_client::connect::variable;

use crate::coverage::{namespaces_in_words, stale_read_in_words};
use crate::doctor::LiveChecks;
use crate::error::Error;
use crate::evidence::Evidence;
use crate::evidence::answers::AnsweredState;
use crate::evidence::coverage::{CoveredRows, TableCoverage};
use crate::fsm::state::fold;
use crate::fsm::table::TableName;
use crate::replay::notes::Notes;
use crate::types::JobKey;
use api::{ListedRow, NamedRow, NomadApi};
pub use api::{LiveProgress, ProgressListener};
use extent::{JobAccess, ReadExtent};
use failure::{LiveError, RequestFailure};
use jobs::JobSpecs;
use lists::JobLists;
use rights::TokenRights;
pub use wait::{DeployRequest, wait_for_deploy};

/// If the cluster refuses more requests for details than this, the fault is not with single objects.
const MOST_REFUSALS: usize = 5;

/// What the rows are read for, which decides how many details are needed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LivePurpose {
    /// An audit needs only the lists of jobs and allocations.
    Counts,
    Diagnosis,
    /// These tables are to be printed.
    Tables(Vec<TableName>),
}

pub struct LiveRequest<'r> {
    pub purpose: LivePurpose,
    /// If this is the whole name of a job, other jobs are read only if they can explain its trouble.
    pub name: Option<&'r str>,
    /// It overrides `NOMAD_NAMESPACE`, and `*` stands for all namespaces.
    pub namespace: Option<&'r str>,
}

/// A cluster whose state has been read.
pub struct LiveCluster {
    api: NomadApi,
    /// The job that has the name in the request.
    pub job: Option<JobKey>,
    /// The one namespace that was read, if the request or the environment has named one.
    pub namespace: Option<String>,
    pub checks: Arc<LiveChecks>,
}

impl LivePurpose {
    fn needs(&self, table: TableName) -> bool {
        use TableName::{Allocs, JobSummaries, Jobs, Namespaces};
        match self {
            LivePurpose::Counts => [Jobs, JobSummaries, Allocs, Namespaces].contains(&table),
            LivePurpose::Diagnosis => true,
            LivePurpose::Tables(tables) => tables.contains(&table),
        }
    }

    fn needs_specifications(&self) -> bool {
        *self != LivePurpose::Counts
            && [TableName::Jobs, TableName::JobVersions, TableName::PeriodicLaunches, TableName::Allocs]
                .into_iter()
                .any(|table| self.needs(table))
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ReadMode {
    /// The answer says what could not be read.
    Once,
    /// Only the named job is read. Another attempt will follow, so a stale or a partial answer is an error.
    Polling,
}

/// Everything that decides which rows are read.
struct ReadPlan<'p> {
    api: &'p NomadApi,
    purpose: &'p LivePurpose,
    mode: ReadMode,
    rights: &'p TokenRights,
    extent: ReadExtent,
    access: JobAccess,
    /// The errors of the requests for details that the diagnosis does without.
    refusals: Mutex<Vec<String>>,
}

/// Everything that was read for one extent.
struct Reading {
    state: AnsweredState,
    specs: JobSpecs,
    checks: LiveChecks,
    warnings: Vec<String>,
    extent_in_words: String,
}

/// Reads the cluster that the environment names, as the `nomad` command would find it.
pub fn read(
    request: &LiveRequest<'_>,
    progress: ProgressListener,
    notes: impl Notes,
) -> Result<(Evidence, LiveCluster), Error> {
    read_in_mode(request, ReadMode::Once, progress, notes)
}

fn read_in_mode(
    request: &LiveRequest<'_>,
    mode: ReadMode,
    progress: ProgressListener,
    mut notes: impl Notes,
) -> Result<(Evidence, LiveCluster), Error> {
    let api = NomadApi::from_environment(mode, progress)?;
    let first = api.greet()?;
    let rights = TokenRights::read(&api, first.namespaces.iter().map(|namespace| namespace.name.clone()).collect())?;
    let asked = request.namespace.map(str::to_owned).or_else(|| variable("NOMAD_NAMESPACE"));
    let extent = ReadExtent::find(&api, &rights, request.name, asked.filter(|namespace| namespace != "*"))?;
    if let (ReadMode::Polling, Some(name), None) = (mode, request.name, &extent.job) {
        let (doubt, advice) = if rights.sees_all_namespaces() {
            ("", "")
        } else {
            (" that the token may list", ", and check that the token's policy has its namespace")
        };
        let place = extent.namespace.map(|namespace| format!(" in the namespace {namespace}")).unwrap_or_default();
        let name = name.strip_prefix("job:").unwrap_or(name);
        return Err(Error::Usage(format!(
            "the cluster has no job `{name}`{place}{doubt}; give the whole ID of one{advice}"
        )));
    }
    if let Some((job, namespace)) = extent.job.as_ref().zip(request.namespace)
        && ![&*job.namespace, "*"].contains(&namespace)
    {
        return Err(Error::Usage(format!("the job {job} is not in the namespace `{namespace}`")));
    }
    let access = JobAccess::learn(&api, &rights, extent.listed_namespace())?;
    let mut plan = ReadPlan {
        api: &api,
        purpose: &request.purpose,
        mode,
        rights: &rights,
        extent,
        access,
        refusals: Mutex::default(),
    };
    let mut lists = JobLists::read(&plan)?;
    let lists_show_failure = lists.show_present_failure(first.time);
    if request.purpose == LivePurpose::Diagnosis && mode == ReadMode::Once && plan.extent.widen_for(&lists, &api)? {
        plan.access = JobAccess::learn(&api, &rights, plan.extent.listed_namespace())?;
        lists = JobLists::read(&plan)?;
    }

    let mut reading = plan.read_details(lists, first.time, &first.namespaces)?;
    let is_failing = lists_show_failure || reading.checks.all().any(|(_, own)| own.unsound().next().is_some());
    while is_failing && plan.extent.widen_for_dependencies(&reading.specs) {
        let wider = JobAccess::learn(&api, &rights, plan.extent.listed_namespace()).and_then(|access| {
            plan.access = access;
            plan.read_details(JobLists::read(&plan)?, first.time, &first.namespaces)
        });
        match wider {
            Ok(wider) => reading = wider,
            Err(error) => {
                reading.warnings.push(format!("cannot read the jobs that this one may depend on: {error}"));
                break;
            }
        }
    }
    let Reading { mut state, checks, warnings, extent_in_words, .. } = reading;
    api.report(LiveProgress::Done);

    state.coverage.stale = api.stale_read();
    if let Some(stale) = state.coverage.stale {
        notes.warn(stale_read_in_words(stale));
    }
    notes.note(format!("read {extent_in_words} from {}", api.address()));
    warnings.into_iter().for_each(|warning| notes.warn(warning));
    let age = state.coverage.stale.and_then(|stale| stale.age_seconds).unwrap_or(0);
    let time = first.time.saturating_sub(SignedDuration::from_secs(age.into())).unwrap_or(first.time);
    let evidence = state.finish(api.address(), time).map_err(LiveError::from)?;
    let ReadExtent { job, namespace, .. } = plan.extent;
    Ok((evidence, LiveCluster { api, job, namespace, checks: Arc::new(checks) }))
}

impl ReadPlan<'_> {
    fn read_details(
        &mut self,
        mut lists: JobLists,
        now: Timestamp,
        namespaces: &[ListedRow<NamedRow>],
    ) -> Result<Reading, LiveError> {
        let mut state = AnsweredState::default();
        let specs = jobs::add(self, &mut lists, &mut state)?;
        self.extent.note_providers(&specs);
        let running = allocs::add(self, &mut lists, &specs, now, &mut state)?;
        self.add_listed_rows(&lists, &mut state)?;
        launches::add(self, &lists, &specs, now, &mut state)?;
        let mut warnings = others::add(self, &lists, &specs, namespaces, &mut state)?;
        let checks = match self.purpose {
            LivePurpose::Diagnosis => checks::read(self, running, &mut warnings)?,
            _ => LiveChecks::default(),
        };
        let refusals = std::mem::take(self.refusals.get_mut().unwrap_or_else(PoisonError::into_inner));
        let warnings = [refusals, warnings].concat();
        Ok(Reading { state, specs, checks, warnings, extent_in_words: self.extent_in_words() })
    }

    /// Returns `None` in place of a refusal to give one object, which must not hide the problems of all others. Nomad
    /// redirects the request for a job whose ID has two slashes in a row, for example.
    fn tolerate<T>(&self, answer: Result<T, LiveError>) -> Result<Option<T>, LiveError> {
        let mut refusals = self.refusals.lock().unwrap_or_else(PoisonError::into_inner);
        match answer {
            Err(error)
                if matches!(error.failure(), Some(RequestFailure::Refused { .. } | RequestFailure::Redirected))
                    && *self.purpose == LivePurpose::Diagnosis
                    && self.mode == ReadMode::Once
                    && refusals.len() < MOST_REFUSALS =>
            {
                refusals.push(error.to_string());
                Ok(None)
            }
            other => other.map(Some),
        }
    }

    /// Returns the coverage of a table whose rows belong to jobs. `readable` is where the token may read it.
    fn coverage_of(&self, readable: &TableCoverage, lists: &JobLists) -> TableCoverage {
        match &self.extent.family {
            Some(root) if readable.covers(&root.namespace) => {
                // The versions of a job are kept under its name in lower case.
                let whole_jobs = lists.jobs.iter().flat_map(|job| [job.key(), fold(&job.key())]).collect();
                TableCoverage { whole_jobs, ..TableCoverage::of(CoveredRows::Filtered) }
            }
            _ => readable.clone(),
        }
    }

    /// Adds the rows that the lists have whole.
    fn add_listed_rows(&self, lists: &JobLists, state: &mut AnsweredState) -> Result<(), LiveError> {
        let mut add = |table: TableName, rows: &mut dyn Iterator<Item = &str>| {
            for row in rows {
                state.add_text(table, row)?;
            }
            if self.purpose.needs(table) {
                state.coverage.set(table, self.coverage_of(&self.access.details, lists));
            }
            Ok::<_, LiveError>(())
        };
        if let Some(services) = &lists.services {
            add(TableName::ServiceRegistrations, &mut services.iter().map(|service| service.get()))?;
        }
        add(TableName::Evals, &mut lists.evals.iter().map(|eval| eval.text()))?;
        add(TableName::Deployments, &mut lists.deployments.iter().map(|deployment| deployment.text()))
    }

    fn extent_in_words(&self) -> String {
        let namespaces = match (&self.extent.family, &self.access.jobs.rows) {
            (Some(root), _) => return format!("the job {root}"),
            (None, CoveredRows::All) => &self.rights.namespaces,
            (None, CoveredRows::Namespaces(readable)) => readable,
            (None, _) => &BTreeSet::new(),
        };
        if namespaces.is_empty() { "no namespace".to_owned() } else { namespaces_in_words(namespaces) }
    }
}
