//! Reads the registrations of Nomad's own services. Their list has only names, so each service takes a request.

use std::collections::{BTreeSet, HashSet};

use serde::Deserialize;

use super::ReadPlan;
use super::api::{ApiPath, ListedRow};
use super::dependencies::ReadDependencies;
use super::failure::{LiveError, none_if};
use super::jobs::JobSpecs;
use super::lists::{JobLists, OfJob};
use crate::cluster::model::dependencies::JobDependency;
use crate::evidence::answers::AnsweredState;
use crate::evidence::coverage::{CoveredRows, TableCoverage};
use crate::fsm::table::{RowKey, TableName};
use crate::types::JobKey;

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

#[derive(Deserialize)]
pub(super) struct ListedService {
    #[serde(rename = "Namespace")]
    namespace: String,
    #[serde(rename = "JobID")]
    job_id: String,
    #[serde(rename = "AllocID")]
    alloc_id: String,
}

impl OfJob for ListedService {
    fn job(&self) -> JobKey {
        JobKey::new(&*self.namespace, &*self.job_id)
    }
}

#[derive(Default)]
pub(super) struct ReadServices {
    pub rows: Vec<ListedRow<ListedService>>,
    /// False if a request has failed.
    pub are_all: bool,
}

type ServiceAnswer = Option<Vec<ListedRow<ListedService>>>;

fn path_of(service: &RowKey) -> ApiPath {
    ApiPath::of("service", &service.id, "").in_namespace(&*service.namespace)
}

impl ReadPlan<'_> {
    pub(super) fn service_names(&self) -> Result<Vec<RowKey>, LiveError> {
        let path = ApiPath::new("services").in_namespace(self.scope.listed_namespace());
        // Nomad has had services of its own since 1.3.
        let listed = none_if(self.get_cached::<Option<Vec<NamespaceServices>>>(&path, 0), LiveError::is_missing)?;
        let mut names = Vec::new();
        for NamespaceServices { namespace, services } in listed.flatten().unwrap_or_default() {
            if self.access.details.covers(&namespace) {
                names.extend(services.iter().map(|service| RowKey::new(&*namespace, &*service.name)));
            }
        }
        Ok(names)
    }

    fn registrations(
        &self,
        paths: &[ApiPath],
        get: impl Fn(&ApiPath) -> Result<ServiceAnswer, LiveError> + Sync,
    ) -> Result<ReadServices, LiveError> {
        let answers =
            self.api.each("services", paths, |path| self.tolerate(none_if(get(path), LiveError::is_missing)))?;
        let mut services = ReadServices { rows: Vec::new(), are_all: true };
        for answer in answers {
            match answer {
                // A service that is gone has no registrations.
                Some(rows) => services.rows.extend(rows.flatten().unwrap_or_default()),
                None => services.are_all = false,
            }
        }
        Ok(services)
    }

    /// Reads the registrations of the named job, or all registrations if no job is named.
    pub(super) fn services(&self) -> Result<ReadServices, LiveError> {
        let paths = match &self.scope.root {
            _ if !self.purpose.needs(TableName::ServiceRegistrations) || self.access.details.is_missing() => Vec::new(),
            Some(root) => vec![ApiPath::of("job", &root.id, "/services").in_namespace(&*root.namespace)],
            None => match self.tolerate(self.service_names())? {
                Some(names) => names.iter().map(path_of).collect(),
                None => return Ok(ReadServices::default()),
            },
        };
        self.registrations(&paths, |path| self.api.get(path))
    }

    /// Reads the services that the named job needs, directly or not, and all other services of the jobs that offer
    /// them.
    pub(super) fn services_of_providers(&self, dependencies: &ReadDependencies) -> Result<ReadServices, LiveError> {
        let needs = self.scope.sought_needs(dependencies);
        let providers = needs.iter().flat_map(|need| dependencies.providers_of(need));
        let offered = providers.flat_map(|provider| dependencies.offered_by(&provider.job));
        let mut wanted = BTreeSet::new();
        for dependency in needs.iter().map(|need| &need.dependency).chain(offered) {
            if let JobDependency::NomadService { namespace, name } = dependency {
                wanted.insert(RowKey::new(&**namespace, &**name));
            }
        }
        if wanted.is_empty() {
            return Ok(ReadServices { rows: Vec::new(), are_all: true });
        }
        let Some(names) = self.tolerate(self.service_names())? else { return Ok(ReadServices::default()) };
        let paths: Vec<_> = names.iter().filter(|name| wanted.contains(name)).map(path_of).collect();
        self.registrations(&paths, |path| self.get_cached(path, 0))
    }
}

pub(super) fn add(
    plan: &ReadPlan<'_>,
    lists: &JobLists,
    specs: &JobSpecs,
    state: &mut AnsweredState,
) -> Result<(), LiveError> {
    const TABLE: TableName = TableName::ServiceRegistrations;
    for row in &lists.services.rows {
        state.add_text(TABLE, row.text())?;
    }
    let mut coverage = plan.coverage_of(&plan.access.details, lists);
    if let Some(root) = plan.scope.widened_root()
        && let Some(dependencies) = &specs.dependencies
    {
        let later = plan.services_of_providers(dependencies)?;
        // These rows are newer than the list of allocations. One whose allocation is not listed would look stale
        // although it may be new, so it is left out.
        let allocs: HashSet<&str> = lists.allocs.iter().map(|alloc| &*alloc.id).collect();
        for row in later.rows.iter().filter(|row| row.job() != *root && allocs.contains(&*row.alloc_id)) {
            state.add_text(TABLE, row.text())?;
        }
        let is_read = |job: &JobKey| job == root || (later.are_all && plan.scope.is_asked_about(job));
        coverage.unread_jobs = lists.jobs.iter().map(|job| job.key()).filter(|job| !is_read(job)).collect();
    }
    if !lists.services.are_all && !coverage.is_missing() {
        coverage = TableCoverage::of(CoveredRows::Filtered);
    }
    if plan.purpose.needs(TABLE) {
        state.coverage.set(TABLE, coverage);
    }
    Ok(())
}
