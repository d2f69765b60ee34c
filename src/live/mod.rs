//! Reads a running cluster through Nomad's API, and turns the answers into partial evidence.
//!
//! The lists come first, and details only where they can change the answer. Each table then gets a *coverage*, which
//! says what the token could read and what was asked for. Everything after that works as it does for a printed state.
//!
//! - `api.rs` sends the requests, `traffic.rs` paces them, `retries.rs` repeats them, and `failure.rs` has the errors.
//! - `rights.rs` learns what the token may read, `names.rs` what a name means, and `servers.rs` what is out of reach.
//! - `scope.rs` decides which lists the question needs, and `choice.rs` which jobs, with the help of `dependencies.rs`.
//! - `lists.rs` reads the lists of jobs and of their rows. `jobs.rs`, `launches.rs`, `services.rs` and `allocs.rs` add
//!   what those lack, and `others.rs` reads the remaining tables, with `csi.rs` for CSI plugins and volumes.
//! - `checks.rs` reads the results of health checks, and `output/` quotes what failing tasks have printed. Both ask
//!   the clients through `clients.rs`. `consul.rs` adds the checks that Consul runs.
//! - `owners.rs` finds the job behind an ID, and `submissions.rs` reads the files of jobs.
//! - `wait.rs` polls one job until its deploy has succeeded or failed. `receipt.rs` can identify that deploy.

mod allocs;
mod api;
mod checks;
mod choice;
mod clients;
mod consul;
mod csi;
mod dependencies;
mod failure;
mod jobs;
mod launches;
mod lists;
mod names;
mod others;
mod output;
mod owners;
mod receipt;
mod retries;
mod rights;
mod scope;
mod servers;
mod services;
mod submissions;
mod traffic;
mod wait;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use jiff::SignedDuration;
use raftscope_client::connect::variable;
use serde::de::DeserializeOwned;

use crate::cluster::coverage::{namespaces_in_words, regions_in_words, stale_read_in_words};
use crate::cluster::words::counted;
use crate::doctor::LiveChecks;
use crate::error::Error;
use crate::evidence::Evidence;
use crate::evidence::answers::AnsweredState;
use crate::evidence::coverage::{CoveredRows, FederatedRegions, TableCoverage};
use crate::fsm::id::Id;
use crate::fsm::state::fold;
use crate::fsm::table::TableName;
use crate::replay::notes::Notes;
use crate::types::JobKey;
use api::{ApiPath, FirstAnswer, NomadApi};
pub use api::{LiveProgress, ProgressListener};
use failure::LiveError;
use jobs::JobSpecs;
use lists::{JobLists, OfJob};
use names::{NameMeaning, NamedJobs, TypedName};
pub use output::FailedAllocOutput;
pub use owners::job_behind_id;
use rights::TokenRights;
use scope::{JobAccess, ReadScope};
use traffic::{locked, together};
pub use wait::{DeployRequest, JudgedDeploy, wait_for_deploy};

/// Only this many failed requests get a warning of their own.
const MAX_WARNINGS: usize = 5;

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
    /// If this is the whole name of a job, other jobs are read only if they can explain its issues.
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
    /// What was read and where, as in `the namespace shop from http://127.0.0.1:4646`.
    pub origin: String,
    /// A clause that names the regions that were not read, if the cluster has several.
    pub other_regions: Option<String>,
    /// The start of the ID through which `job` was found, if the question had an ID in place of its name.
    pub asked_id: Option<String>,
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
#[derive(Clone)]
struct ReadPlan<'p> {
    api: &'p NomadApi,
    purpose: &'p LivePurpose,
    mode: ReadMode,
    rights: &'p TokenRights,
    scope: ReadScope,
    access: JobAccess,
    /// The errors of the failed requests that the diagnosis can do without.
    failures: &'p Mutex<BTreeSet<String>>,
}

/// Everything that was read for one scope.
struct Reading {
    state: AnsweredState,
    specs: JobSpecs,
    checks: LiveChecks,
    warnings: Vec<String>,
    scope_in_words: String,
    scope: ReadScope,
    /// The jobs that fail a health check.
    failing_checks: BTreeSet<JobKey>,
}

/// Reads the cluster that the environment names, as the `nomad` command would find it.
pub fn read(
    request: &LiveRequest<'_>,
    progress: ProgressListener,
    notes: impl Notes,
) -> Result<(Evidence, LiveCluster), Error> {
    read_in_mode(request, ReadMode::Once, NomadApi::from_environment(ReadMode::Once, progress)?, notes)
}

fn read_in_mode(
    request: &LiveRequest<'_>,
    mode: ReadMode,
    api: NomadApi,
    mut notes: impl Notes,
) -> Result<(Evidence, LiveCluster), Error> {
    let asked_namespace = request.namespace.map(str::to_owned).or_else(|| variable("NOMAD_NAMESPACE"));
    let asked_namespace = asked_namespace.filter(|namespace| namespace != "*");
    let name = request.name.map(|text| TypedName { text, namespace: asked_namespace.as_deref() });
    let InitialAnswers { first, rights, mut named, regions } = InitialAnswers::read(&api, name, mode)?;
    let failures = &Mutex::new(rights.warning.clone().into_iter().collect::<BTreeSet<_>>());
    let mut regions = regions.unwrap_or_else(|error| {
        locked(failures).insert(format!("the cluster may have other regions, which were not read: {error}"));
        None
    });
    let mut plan = ReadPlan {
        api: &api,
        purpose: &request.purpose,
        mode,
        rights: &rights,
        scope: ReadScope::default(),
        access: JobAccess::NONE,
        failures,
    };
    if let Some(name) = name
        && named.jobs.is_empty()
    {
        named = name.among_unlisted(&plan)?;
    }
    let scope = ReadScope::find(&api, &rights, request.name, &named, asked_namespace.clone())?;
    if mode == ReadMode::Polling
        && scope.job.is_none()
        && let Some(name) = request.name
    {
        return Err(missing_job_error(name, &scope, &rights, &api));
    }
    if let Some(job) = &scope.job
        && let Some(namespace) = request.namespace
        && namespace != "*"
        && *job.namespace != *namespace
    {
        return Err(Error::Usage(format!("the job {job} is not in the namespace `{namespace}`")));
    }
    plan = plan.with_scope(scope)?;
    // The name is not the whole ID of a job, but it may be the beginning of one.
    if plan.scope.job.is_none()
        && let Some(name) = request.name
    {
        match plan.meaning_of(name) {
            NameMeaning::Job(job) => {
                named = TypedName { text: &job.to_string(), namespace: None }.among_listed(&api, &rights.namespaces)?;
                plan = plan.with_scope(ReadScope::find(&api, &rights, request.name, &named, asked_namespace)?)?;
            }
            NameMeaning::Nothing(error) => {
                api.report(LiveProgress::Done);
                let doubts = [api.stale_read().map(stale_read_in_words), regions.as_ref().map(regions_in_words)];
                for doubt in doubts.into_iter().flatten().chain(plan.failures_in_words()) {
                    notes.warn(doubt);
                }
                return Err(error);
            }
            NameMeaning::Undecided => {}
        }
    }
    let Reading { mut state, specs, checks, warnings, scope_in_words, scope, .. } = plan.read(named, &first)?;
    state.coverage.stale = api.stale_read();
    if state.coverage.stale.is_some() {
        state.coverage.servers = servers::in_words(&api);
    }
    api.report(LiveProgress::Done);

    if let Some(stale) = state.coverage.stale {
        notes.warn(stale_read_in_words(stale));
    }
    if let Some(regions) = &mut regions
        && regions.read.is_none()
    {
        regions.read = specs.region;
    }
    let other_regions = regions.as_ref().map(regions_in_words);
    let origin = format!("{scope_in_words} from {}", api.address());
    state.coverage.regions = regions;
    for warning in plan.failures_in_words().into_iter().chain(warnings) {
        notes.warn(warning);
    }
    let age = state.coverage.stale.and_then(|stale| stale.age_seconds).unwrap_or(0);
    let time = first.time.saturating_sub(SignedDuration::from_secs(age.into())).unwrap_or(first.time);
    let evidence = state.finish(api.address(), time).map_err(LiveError::from)?;
    let ReadScope { job, namespace, .. } = scope;
    Ok((evidence, LiveCluster { api, job, namespace, checks: Arc::new(checks), origin, other_regions, asked_id: None }))
}

fn missing_job_error(name: &str, scope: &ReadScope, rights: &TokenRights, api: &NomadApi) -> Error {
    let (doubt, advice) = if rights.sees_all_namespaces() {
        ("", "")
    } else {
        (" that the token may read", ", and check that the token's policy has its namespace")
    };
    let in_namespace =
        scope.namespace.as_ref().map(|namespace| format!(" in the namespace {namespace}")).unwrap_or_default();
    let name = name.strip_prefix("job:").unwrap_or(name);
    let regions = servers::regions(api).ok().flatten();
    let regions = regions.map(|all| format!("; {}", regions_in_words(&all))).unwrap_or_default();
    Error::Usage(format!(
        "the cluster has no job `{name}`{in_namespace}{doubt}; give the whole ID of one{advice}; if it was a batch job \
         that has ended, garbage collection may have removed it{regions}"
    ))
}

/// The answers to the first requests, from which the scope is chosen.
struct InitialAnswers {
    first: FirstAnswer,
    rights: TokenRights,
    named: NamedJobs,
    regions: Result<Option<FederatedRegions>, LiveError>,
}

impl InitialAnswers {
    fn read(api: &NomadApi, name: Option<TypedName<'_>>, mode: ReadMode) -> Result<Self, LiveError> {
        let is_once = mode == ReadMode::Once;
        let look_up = || {
            let first = api
                .first_request()
                .map_err(|error| if is_once { servers::explain_denial(api, error) } else { error })?;
            let namespaces: BTreeSet<_> = first.namespaces.iter().map(|namespace| namespace.name.clone()).collect();
            let named = name.map(|name| name.among_listed(api, &namespaces)).transpose()?;
            Ok::<_, LiveError>((first, namespaces, named.unwrap_or_default()))
        };
        let regions = || if is_once { servers::regions(api) } else { Ok(None) };
        let (looked_up, (rights, regions)) = together(look_up, || together(|| TokenRights::read(api), regions));
        let (first, namespaces, named) = looked_up?;
        let mut rights = rights?;
        rights.namespaces = namespaces;
        Ok(InitialAnswers { first, rights, named, regions })
    }
}

impl ReadPlan<'_> {
    fn with_scope(&self, scope: ReadScope) -> Result<Self, LiveError> {
        let plan = ReadPlan { scope, ..self.clone() };
        Ok(ReadPlan { access: JobAccess::learn(&plan)?, ..plan })
    }

    /// Returns true if an answer with a gap is better than none.
    fn is_tolerant(&self) -> bool {
        *self.purpose == LivePurpose::Diagnosis && self.mode == ReadMode::Once
    }

    /// Returns true if other jobs may be read to explain the issues of a named one.
    fn may_widen(&self) -> bool {
        self.is_tolerant() && self.scope.job.is_some() && !self.scope.is_unlisted
    }

    /// Reads an object, and caches it if a wider or later reading may ask again. `revision` is its index in a list, or
    /// 0.
    fn get_cached<T: DeserializeOwned>(&self, path: &ApiPath, revision: u64) -> Result<T, LiveError> {
        if self.may_widen() || self.mode == ReadMode::Polling {
            self.api.cached(path, revision, || self.api.get(path))
        } else {
            self.api.get(path)
        }
    }

    /// Reads the scope, and widens it for as long as other jobs can explain the issues of a named one.
    fn read(&self, named: NamedJobs, first: &FirstAnswer) -> Result<Reading, LiveError> {
        // The list in which a job without a parent was found has its whole family, and need not be read again.
        let has_family = self.scope.job.is_some() && self.scope.job == self.scope.root;
        let listed_jobs = has_family.then_some(named.answer);
        if !self.may_widen() {
            return self.clone().read_details(JobLists::read(self, listed_jobs)?, first);
        }
        let (lists, ()) = together(
            || JobLists::read(self, listed_jobs),
            || {
                for job in &named.jobs {
                    jobs::read_ahead(self, job);
                }
            },
        );
        let lists = lists?;
        let lists_show_failure = lists.show_present_failure(first.time);
        let wider = self.scope.widened_for(&lists, self.api);
        let mut reading = match wider.and_then(|scope| self.read_wider(scope, first)) {
            Some(reading) => reading,
            None => self.clone().read_details(lists, first)?,
        };
        while (lists_show_failure || !reading.failing_checks.is_empty())
            && let Some(scope) = reading.scope.widened_for_dependencies(&reading.specs, &reading.failing_checks)
            && let Some(wider) = self.read_wider(scope, first)
        {
            reading = wider;
        }
        Ok(reading)
    }

    /// Reads a wider scope. If that fails, it notes a warning and returns `None`.
    fn read_wider(&self, scope: ReadScope, first: &FirstAnswer) -> Option<Reading> {
        let wider = self.with_scope(scope).and_then(|plan| {
            let lists = JobLists::read(&plan, None)?;
            plan.read_details(lists, first)
        });
        if let Err(error) = &wider {
            locked(self.failures)
                .insert(format!("cannot read the other jobs, which may explain this job's problems: {error}"));
        }
        wider.ok()
    }

    fn read_details(mut self, mut lists: JobLists, first: &FirstAnswer) -> Result<Reading, LiveError> {
        let mut state = AnsweredState::default();
        let specs = jobs::add(&self, &mut lists, first.time, &mut state)?;
        self.scope.note_providers(&specs);
        let mut warnings = Vec::new();
        let allocs_and_checks = || {
            let running = allocs::add(&self, &lists, &specs, first.time, &mut state)?;
            match self.purpose {
                LivePurpose::Diagnosis => checks::read(&self, running, &mut warnings),
                _ => Ok(LiveChecks::default()),
            }
        };
        let (checks, tables) = together(allocs_and_checks, || others::read(&self, &lists, &specs, &first.namespaces));
        let checks = checks?;
        services::add(&self, &lists, &specs, &mut state)?;
        self.add_listed_rows(&lists, &mut state)?;
        launches::add(&self, &lists, &specs, first.time, &mut state)?;
        warnings.extend(others::add(tables?, &mut state)?);
        if let Some(warning) = submissions::add(&self, &specs.submitted, &mut state)? {
            warnings.push(warning);
        }
        let fails_check = |id: &str| checks.of(&Id::new(id)).is_some_and(|results| results.unsound().next().is_some());
        let failing_checks =
            lists.allocs.iter().filter(|alloc| fails_check(&alloc.id)).map(|alloc| alloc.job()).collect();
        let scope_in_words = self.scope_in_words();
        Ok(Reading { state, specs, checks, warnings, scope_in_words, scope: self.scope, failing_checks })
    }

    /// Turns a request that has failed for good into a warning and `None`, if the plan tolerates gaps. One failure must
    /// not hide what the other requests show. Nomad redirects the request for a job whose ID has two slashes in a row,
    /// for example.
    fn tolerate<T>(&self, answer: Result<T, LiveError>) -> Result<Option<T>, LiveError> {
        match answer {
            Err(error @ (LiveError::Request(_) | LiveError::GivenUp)) if self.is_tolerant() => {
                locked(self.failures).insert(error.to_string());
                Ok(None)
            }
            other => other.map(Some),
        }
    }

    fn failures_in_words(&self) -> Vec<String> {
        let mut lines: Vec<_> = locked(self.failures).iter().cloned().collect();
        if lines.len() > MAX_WARNINGS {
            let further = counted(lines.split_off(MAX_WARNINGS).len(), "further request");
            lines.push(format!("at least {further} failed"));
        }
        lines
    }

    /// Returns the coverage of a table whose rows belong to jobs. `readable` is where the token may read it.
    fn coverage_of(&self, readable: &TableCoverage, lists: &JobLists) -> TableCoverage {
        if self.scope.family().is_some() { self.coverage_of_asked(readable, lists) } else { readable.clone() }
    }

    /// Returns the coverage of a table that has only the rows for the named job, its family and its providers.
    fn coverage_of_asked(&self, readable: &TableCoverage, lists: &JobLists) -> TableCoverage {
        match &self.scope.root {
            Some(root) if readable.covers(&root.namespace) => {
                let jobs = lists.jobs.iter().map(|job| job.key());
                let asked = jobs.filter(|job| scope::is_in_family(job, root) || self.scope.is_asked_about(job));
                // The versions of a job are kept under its name in lower case.
                let whole_jobs = asked.flat_map(|job| [fold(&job), job]).collect();
                TableCoverage { whole_jobs, ..TableCoverage::of(CoveredRows::Filtered) }
            }
            _ => readable.clone(),
        }
    }

    /// Adds the evaluations and the deployments, whose lists have the whole rows.
    fn add_listed_rows(&self, lists: &JobLists, state: &mut AnsweredState) -> Result<(), LiveError> {
        for eval in &lists.evals {
            state.add_text(TableName::Evals, eval.text())?;
        }
        for deployment in &lists.deployments {
            state.add_text(TableName::Deployments, deployment.text())?;
        }
        for table in [TableName::Evals, TableName::Deployments] {
            if self.purpose.needs(table) && !lists.failed.contains(&table) {
                state.coverage.set(table, self.coverage_of(&self.access.details, lists));
            }
        }
        Ok(())
    }

    fn scope_in_words(&self) -> String {
        let namespaces = match (&self.scope.root, &self.access.jobs.rows) {
            (Some(root), _) if self.scope.widened_root().is_some() => {
                return format!("the job {root} and related jobs");
            }
            (Some(root), _) => return format!("the job {root}"),
            (None, CoveredRows::All) => &self.rights.namespaces,
            (None, CoveredRows::Namespaces(readable)) => readable,
            (None, _) => &BTreeSet::new(),
        };
        if namespaces.is_empty() { "no namespace".to_owned() } else { namespaces_in_words(namespaces) }
    }
}
