//! Decides which namespaces and jobs a question needs, and finds out which of them the token may read.

use std::collections::BTreeSet;

use raftscope_client::connect::variable;
use serde::de::IgnoredAny;

use super::api::{ApiPath, NomadApi};
use super::dependencies::ProviderReach;
use super::failure::{LiveError, unless};
use super::jobs::JobSpecs;
use super::lists::{JobLists, ListedJob};
use super::rights::{NamespaceRight, TokenRights};
use crate::error::Error;
use crate::evidence::coverage::{CoveredRows, TableCoverage};
use crate::types::{JobKey, suggest};
use crate::words::first_few;

/// In a cluster with at most this many jobs, any trouble of a job is reason enough to read the others.
const SMALL_CLUSTER: usize = 300;

#[derive(Default)]
pub(super) struct ReadExtent {
    /// `None` stands for all namespaces.
    pub namespace: Option<String>,
    /// The job that the question names.
    pub job: Option<JobKey>,
    /// If this is set, only this job and its descendants are read.
    pub family: Option<JobKey>,
    /// The jobs that the named job depends on.
    providers: BTreeSet<JobKey>,
    /// How far the reading has been extended to find them.
    reach: Option<ProviderReach>,
}

impl ReadExtent {
    pub fn find(
        api: &NomadApi,
        rights: &TokenRights,
        name: Option<&str>,
        mut namespace: Option<String>,
    ) -> Result<Self, Error> {
        if rights.namespaces.is_empty() && variable("NOMAD_TOKEN").is_none() {
            return Err(Error::Usage(format!("{} shows nothing without a token; set NOMAD_TOKEN", api.address())));
        }
        let named = name.map(|name| jobs_named(api, rights, name, namespace.as_deref())).transpose()?;
        let job = match (name, named.as_deref()) {
            (_, Some([job])) => job.clone(),
            (Some(name), Some(several @ [_, ..])) => {
                let names = first_few(&Vec::from_iter(several.iter().map(|job| job.key().to_string())));
                return Err(Error::Usage(format!("`{name}` can mean several jobs: {names}; name one of them")));
            }
            _ => {
                if let Some(unknown) = namespace.as_ref().filter(|name| !rights.namespaces.contains(*name)) {
                    // Nomad would answer with empty lists.
                    let doubt = if rights.sees_all_namespaces() { "" } else { " that the token may read" };
                    let hint = suggest::hint(unknown, rights.namespaces.iter().map(String::as_str));
                    return Err(Error::Usage(format!("the cluster has no namespace `{unknown}`{doubt}{hint}")));
                }
                return Ok(ReadExtent { namespace, ..ReadExtent::default() });
            }
        };
        // A name such as `shop/web` overrides the namespace of the environment.
        namespace = namespace.map(|_| job.namespace.clone());
        // A run is judged together with its parent and the other runs.
        let root = if job.parent_id.is_empty() { &*job.id } else { root_of(&job.parent_id) };
        let family = Some(JobKey::new(&*job.namespace, root));
        Ok(ReadExtent { namespace, family, job: Some(job.key()), ..ReadExtent::default() })
    }

    /// The namespace whose lists are read; `None` stands for all.
    pub fn listed_namespace(&self) -> Option<&str> {
        match self.reach {
            Some(ProviderReach::AllNamespaces) => None,
            Some(ProviderReach::OwnNamespace) => self.job.as_ref().map(|job| &*job.namespace),
            None => self.family.as_ref().map(|root| &*root.namespace).or(self.namespace.as_deref()),
        }
    }

    /// Returns true if the question is about this job, or about one that depends on it.
    pub fn is_asked_about(&self, job: &JobKey) -> bool {
        self.job.as_ref().is_none_or(|named| is_in_family(job, named)) || self.providers.contains(job)
    }

    /// Extends the reading from one job to all, if the others can explain its trouble. It returns true if it did.
    pub fn widen_for(&mut self, lists: &JobLists, api: &NomadApi) -> Result<bool, LiveError> {
        let is_small = || {
            let path = ApiPath::new("jobs").in_namespace(self.namespace.as_deref());
            let page = api.list::<IgnoredAny>("jobs", &path.with("per_page", &(SMALL_CLUSTER + 1).to_string()))?;
            Ok::<_, LiveError>(page.len() <= SMALL_CLUSTER)
        };
        let is_widened = self.family.is_some() && (lists.show_lack_of_room() || (lists.show_trouble() && is_small()?));
        self.family.take_if(|_| is_widened);
        Ok(is_widened)
    }

    pub fn note_providers(&mut self, specs: &JobSpecs) {
        if let Some((job, dependencies)) = self.job.as_ref().zip(specs.dependencies.as_ref()) {
            self.providers = dependencies.upstream_of(job);
        }
    }

    /// Extends the reading to the jobs that can provide the services behind the named one. Only the specifications show
    /// which job provides a service that is down. It returns true if there is more to read.
    pub fn widen_for_dependencies(&mut self, specs: &JobSpecs) -> bool {
        let Some((job, dependencies)) = self.job.as_ref().zip(specs.dependencies.as_ref()) else { return false };
        let reach = dependencies.reach_of(self.providers.iter().chain([job]));
        let is_wider = match reach {
            Some(ProviderReach::AllNamespaces) => self.listed_namespace().is_some(),
            Some(ProviderReach::OwnNamespace) => self.family.is_some(),
            None => false,
        };
        if is_wider {
            (self.family, self.reach) = (None, reach);
        }
        is_wider
    }
}

/// The ID of a run is that of its parent, a slash and a suffix. A dispatched job can itself be periodic.
fn root_of(parent: &str) -> &str {
    parent.rsplit_once("/dispatch-").map_or(parent, |(root, _)| root)
}

pub(super) fn is_in_family(job: &JobKey, root: &JobKey) -> bool {
    job.namespace == root.namespace
        && job.id.strip_prefix(&*root.id).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Returns the jobs whose whole name this is, in any of its spellings: `web`, `shop/web`, `web@shop` or `job:web`.
fn jobs_named(
    api: &NomadApi,
    rights: &TokenRights,
    name: &str,
    namespace: Option<&str>,
) -> Result<Vec<ListedJob>, LiveError> {
    let name = name.strip_prefix("job:").unwrap_or(name);
    let qualified = [name.split_once('/'), name.rsplit_once('@').map(|(id, namespace)| (namespace, id))];
    let qualified = qualified.into_iter().flatten().filter(|(namespace, _)| rights.namespaces.contains(*namespace));
    for (namespace, id) in qualified.map(|(namespace, id)| (Some(namespace), id)).chain([(namespace, name)]) {
        let path = ApiPath::new("jobs").in_namespace(namespace).with("prefix", id);
        let listed = unless(api.list::<ListedJob>("jobs", &path), LiveError::is_denied)?.unwrap_or_default();
        let named = Vec::from_iter(listed.iter().filter(|job| job.id == id).map(|job| ListedJob::clone(job)));
        if !named.is_empty() {
            return Ok(named);
        }
    }
    Ok(Vec::new())
}

/// Where the token may read jobs, within the namespaces that were asked for.
pub(super) struct JobAccess {
    /// The coverage of the list of jobs, which has their summaries.
    pub jobs: TableCoverage,
    /// The coverage of specifications, allocations, evaluations, deployments and services.
    pub details: TableCoverage,
}

impl JobAccess {
    pub fn learn(api: &NomadApi, rights: &TokenRights, asked: Option<&str>) -> Result<Self, LiveError> {
        let jobs = coverage_with(NamespaceRight::ListJobs, "jobs", api, rights, asked)?;
        let mut details = coverage_with(NamespaceRight::ReadJob, "evaluations", api, rights, asked)?;
        // The rows of a job are of no use without the job.
        if !jobs.has_all_rows() {
            let both = rights.namespaces.iter().filter(|namespace| jobs.covers(namespace) && details.covers(namespace));
            details.rows = in_namespaces(both.cloned().collect());
        }
        Ok(JobAccess { jobs, details })
    }
}

pub(super) fn in_namespaces(namespaces: BTreeSet<String>) -> CoveredRows {
    if namespaces.is_empty() { CoveredRows::Missing } else { CoveredRows::Namespaces(namespaces) }
}

/// Where the rules do not show the right, a short request for a `list` that needs it does.
fn coverage_with(
    right: NamespaceRight,
    list: &'static str,
    api: &NomadApi,
    rights: &TokenRights,
    asked: Option<&str>,
) -> Result<TableCoverage, LiveError> {
    if asked.is_none() && rights.has_everywhere(right) {
        return Ok(TableCoverage::of(CoveredRows::All));
    }
    let wanted = Vec::from_iter(rights.namespaces.iter().filter(|name| asked.is_none_or(|asked| asked == *name)));
    let readable = api.each("namespaces", &wanted, |namespace| {
        let path = ApiPath::new(list).in_namespace(namespace.as_str()).with("per_page", "1");
        let may_read =
            rights.has_in(namespace, right) || unless(api.get::<IgnoredAny>(&path), LiveError::is_denied)?.is_some();
        Ok(may_read.then(|| (*namespace).clone()))
    })?;
    let readable = BTreeSet::from_iter(readable.into_iter().flatten());
    let missing_right = (readable.len() < wanted.len().max(1)).then(|| right.name().to_owned());
    Ok(TableCoverage { missing_right, ..TableCoverage::of(in_namespaces(readable)) })
}
