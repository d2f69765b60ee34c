//! Decides which namespaces and jobs a question needs, and finds out which of them the token may read.
//!
//! A question about one job first reads only its *family*: the job or its parent, and all descendants of that. The
//! scope is *widened* to other jobs if they may explain its issues, or if they are *providers* of services that it
//! needs.

use std::collections::BTreeSet;

use raftscope_client::connect::variable;
use serde::de::IgnoredAny;

use super::ReadPlan;
use super::api::{ApiPath, NomadApi};
use super::dependencies::{ProviderReach, ProviderSearch, ReadDependencies};
use super::failure::{LiveError, none_if};
use super::jobs::JobSpecs;
use super::lists::JobLists;
use super::names::NamedJobs;
use super::rights::{NamespaceRight, TokenRights};
use crate::cluster::model::dependencies::DependencyNeed;
use crate::cluster::words::first_few;
use crate::error::Error;
use crate::evidence::coverage::{CoveredRows, TableCoverage};
use crate::types::{ChildId, JobKey, LaunchKind, suggest};

/// In a cluster with at most this many jobs, any issue with a job is reason enough to read the others.
const SMALL_CLUSTER: usize = 300;

#[derive(Clone, Default)]
pub(super) struct ReadScope {
    /// `None` stands for all namespaces.
    pub namespace: Option<String>,
    /// The job that the question names.
    pub job: Option<JobKey>,
    /// The named job or its parent, which is read with all its descendants.
    pub root: Option<JobKey>,
    /// True if the lists of the jobs outside the family are read too.
    is_widened: bool,
    /// The token may read the named job, but may not list the jobs beside it.
    pub is_unlisted: bool,
    pub search: ProviderSearch,
    /// The jobs that the named job depends on.
    providers: BTreeSet<JobKey>,
    /// The namespaces to which the reading has been extended to find providers.
    reach: Option<ProviderReach>,
}

impl ReadScope {
    pub fn find(
        api: &NomadApi,
        rights: &TokenRights,
        name: Option<&str>,
        named: &NamedJobs,
        mut namespace: Option<String>,
    ) -> Result<Self, Error> {
        if rights.namespaces.is_empty() && variable("NOMAD_TOKEN").is_none() {
            return Err(Error::Usage(format!("{} shows nothing without a token; set NOMAD_TOKEN", api.address())));
        }
        let job = match (name, named.jobs.as_slice()) {
            (_, [job]) => job,
            (Some(name), several @ [_, ..]) => {
                let names = first_few(&several.iter().map(|job| job.key().to_string()).collect::<Vec<_>>());
                return Err(Error::Usage(format!("`{name}` can mean several jobs: {names}; name one of them")));
            }
            _ => {
                if let Some(unknown) = namespace.as_ref().filter(|name| !rights.namespaces.contains(*name)) {
                    // Nomad would answer with empty lists.
                    let doubt = if rights.sees_all_namespaces() { "" } else { " that the token may read" };
                    let hint = suggest::hint(unknown, rights.namespaces.iter().map(String::as_str));
                    return Err(Error::Usage(format!("the cluster has no namespace `{unknown}`{doubt}{hint}")));
                }
                return Ok(ReadScope { namespace, ..ReadScope::default() });
            }
        };
        // A name such as `shop/web` overrides the namespace of the environment.
        if namespace.is_some() {
            namespace = Some(job.namespace.clone());
        }
        // A run is judged together with its parent and the other runs.
        let root = if job.parent_id.is_empty() || named.are_unlisted { &*job.id } else { root_of(&job.parent_id) };
        let root = Some(JobKey::new(&*job.namespace, root));
        Ok(ReadScope { namespace, root, is_unlisted: named.are_unlisted, job: Some(job.key()), ..ReadScope::default() })
    }

    /// Returns the root, if nothing but it and its descendants is read.
    pub fn family(&self) -> Option<&JobKey> {
        if self.is_widened { None } else { self.root.as_ref() }
    }

    /// Returns the root, if other jobs are read for its sake.
    pub fn widened_root(&self) -> Option<&JobKey> {
        if self.is_widened { self.root.as_ref() } else { None }
    }

    /// Returns the namespace whose lists are read, or `None` for all namespaces.
    pub fn listed_namespace(&self) -> Option<&str> {
        match self.reach {
            Some(ProviderReach::AllNamespaces) => None,
            Some(ProviderReach::OwnNamespace) => self.job.as_ref().map(|job| &*job.namespace),
            None => self.family().map(|root| &*root.namespace).or(self.namespace.as_deref()),
        }
    }

    /// Returns true if the question is about this job, or about one that depends on it.
    pub fn is_asked_about(&self, job: &JobKey) -> bool {
        self.job.as_ref().is_none_or(|named| is_in_family(job, named)) || self.providers.contains(job)
    }

    pub fn is_cluster_small(&self, api: &NomadApi) -> bool {
        let path = ApiPath::new("jobs").in_namespace(self.namespace.as_deref());
        let path = path.with("per_page", &(SMALL_CLUSTER + 1).to_string());
        api.cached::<Vec<IgnoredAny>>(&path, 0, || api.get(&path)).is_ok_and(|page| page.len() <= SMALL_CLUSTER)
    }

    /// Returns a scope with the other jobs, if they can explain the issues in the lists of the named one.
    pub fn widened_for(&self, lists: &JobLists, api: &NomadApi) -> Option<Self> {
        let is_wider = !lists.jobs_without_room().is_empty()
            || lists.show_wrong_child_count()
            || (lists.show_issues() && self.is_cluster_small(api));
        let has_failures = lists.allocs.iter().any(|alloc| alloc.shows_issue());
        let search = if has_failures { ProviderSearch::UntilFound } else { ProviderSearch::Off };
        is_wider.then(|| ReadScope { is_widened: true, search, ..self.clone() })
    }

    /// Returns the needs whose providers are to be found.
    pub fn sought_needs<'k>(&self, dependencies: &'k ReadDependencies) -> Vec<&'k DependencyNeed> {
        match &self.job {
            Some(job) if self.search != ProviderSearch::Off => dependencies.needs_behind(job),
            _ => Vec::new(),
        }
    }

    pub fn note_providers(&mut self, specs: &JobSpecs) {
        if let Some(dependencies) = &specs.dependencies {
            let providers =
                self.sought_needs(dependencies).into_iter().flat_map(|need| dependencies.providers_of(need));
            self.providers = providers.map(|provider| provider.job.clone()).collect();
        }
    }

    /// Returns a scope that searches further for the providers of the named job, or `None` if that would find no more.
    /// `failing_checks` has the jobs that fail a health check.
    pub fn widened_for_dependencies(&self, specs: &JobSpecs, failing_checks: &BTreeSet<JobKey>) -> Option<Self> {
        let reach = specs.dependencies.as_ref()?.reach_of(self.job.as_ref()?)?;
        let is_in_consul = reach == ProviderReach::AllNamespaces;
        let is_in_doubt = is_in_consul && !self.providers.is_disjoint(failing_checks);
        let search = if is_in_doubt { ProviderSearch::Exhaustive } else { ProviderSearch::UntilFound };
        let needs_other_lists = !self.is_widened || (is_in_consul && self.listed_namespace().is_some());
        if !needs_other_lists && search <= self.search {
            return None;
        }
        let reach = if needs_other_lists { Some(reach) } else { self.reach };
        Some(ReadScope { is_widened: true, reach, search: search.max(self.search), ..self.clone() })
    }
}

/// Returns the job that a user registered, given the ParentID of a run. A dispatched job can itself be periodic.
fn root_of(parent: &str) -> &str {
    match ChildId::parse(parent) {
        Some(schedule) if schedule.kind == LaunchKind::Dispatch => schedule.parent,
        _ => parent,
    }
}

pub(super) fn is_in_family(job: &JobKey, root: &JobKey) -> bool {
    job.namespace == root.namespace
        && job.id.strip_prefix(&*root.id).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Where the token may read jobs, within the namespaces that were asked for.
#[derive(Clone)]
pub(super) struct JobAccess {
    /// The coverage of the list of jobs, which has their summaries.
    pub jobs: TableCoverage,
    /// The coverage of specifications, allocations, evaluations, deployments and services.
    pub details: TableCoverage,
    /// A failed request has left it unknown whether the token may list the jobs of some namespace.
    pub has_unknown_namespace: bool,
}

impl JobAccess {
    pub const NONE: Self = JobAccess {
        jobs: TableCoverage::of(CoveredRows::Missing),
        details: TableCoverage::of(CoveredRows::Missing),
        has_unknown_namespace: false,
    };

    pub fn learn(plan: &ReadPlan<'_>) -> Result<Self, LiveError> {
        let ReadPlan { rights, scope, .. } = plan;
        let mut details = coverage_with(NamespaceRight::ReadJob, "evaluations", plan)?.coverage;
        if scope.is_unlisted {
            return Ok(JobAccess { jobs: details.clone(), details, has_unknown_namespace: false });
        }
        let ProbedRight { coverage: jobs, has_unknown_namespace } =
            coverage_with(NamespaceRight::ListJobs, "jobs", plan)?;
        // The rows of a job are of no use without the job.
        if !jobs.has_all_rows() {
            let both = rights.namespaces.iter().filter(|namespace| jobs.covers(namespace) && details.covers(namespace));
            details.rows = in_namespaces(both.cloned().collect());
        }
        Ok(JobAccess { jobs, details, has_unknown_namespace })
    }
}

pub(super) fn in_namespaces(namespaces: BTreeSet<String>) -> CoveredRows {
    if namespaces.is_empty() { CoveredRows::Missing } else { CoveredRows::Namespaces(namespaces) }
}

struct ProbedRight {
    coverage: TableCoverage,
    has_unknown_namespace: bool,
}

/// Finds the namespaces in which the token has a right. Where its rules do not show that, this requests one row of a
/// `list` that needs the right. If that request fails for an unrelated namespace, a diagnosis leaves the namespace
/// uncovered.
fn coverage_with(right: NamespaceRight, list: &'static str, plan: &ReadPlan<'_>) -> Result<ProbedRight, LiveError> {
    let ReadPlan { api, rights, scope, .. } = plan;
    let asked = scope.listed_namespace();
    if asked.is_none() && rights.has_everywhere(right) {
        return Ok(ProbedRight { coverage: TableCoverage::of(CoveredRows::All), has_unknown_namespace: false });
    }
    let wanted: Vec<_> = rights.namespaces.iter().filter(|name| asked.is_none_or(|asked| asked == *name)).collect();
    let answers = api.each("namespaces", &wanted, |namespace| {
        if rights.has_in(namespace, right) {
            return Ok(Some(true));
        }
        let path = ApiPath::new(list).in_namespace(namespace.as_str()).with("per_page", "1");
        let may_read = none_if(api.get::<IgnoredAny>(&path), LiveError::is_denied).map(|page| page.is_some());
        let is_needed =
            wanted.len() == 1 || scope.job.as_ref().is_some_and(|job| &*job.namespace == namespace.as_str());
        if is_needed { may_read.map(Some) } else { plan.tolerate(may_read) }
    })?;
    let missing_right = (wanted.is_empty() || answers.contains(&Some(false))).then(|| right.name().to_owned());
    let has_unknown_namespace = answers.contains(&None);
    let granted = wanted.into_iter().zip(answers).filter(|(_, may_read)| *may_read == Some(true));
    let readable = granted.map(|(namespace, _)| namespace.clone()).collect();
    let coverage = TableCoverage { missing_right, ..TableCoverage::of(in_namespaces(readable)) };
    Ok(ProbedRight { coverage, has_unknown_namespace })
}
