//! Finds out which other jobs bear on the answer about a named job.

use std::collections::{BTreeSet, HashMap};

use crate::health::Mark;
use crate::health::graph::DependencyGraph;
use crate::model::JobModel;
use crate::model::dependencies::{Facility, FacilityNeed, services_needed};
use crate::types::JobKey;

/// Where the providers of a job's services can be.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ProviderReach {
    OwnNamespace,
    /// Consul does not separate Nomad's namespaces.
    AllNamespaces,
}

/// What the jobs that have been read offer and need.
#[derive(Default)]
pub(super) struct ReadDependencies {
    graph: DependencyGraph,
    needs: HashMap<JobKey, Vec<FacilityNeed>>,
}

impl ReadDependencies {
    pub fn add(&mut self, key: JobKey, job: JobModel<'_>) {
        self.graph.declare(&key, &job.offers(), Mark::default());
        self.needs.insert(key, services_needed(job.tasks()));
    }

    pub fn upstream_of(&self, job: &JobKey) -> BTreeSet<JobKey> {
        self.graph
            .upstream_of(job, |job| self.needs.get(job).cloned().unwrap_or_default())
            .into_iter()
            .cloned()
            .collect()
    }

    /// Returns `None` if none of these jobs names a service.
    pub fn reach_of<'j>(&self, jobs: impl Iterator<Item = &'j JobKey>) -> Option<ProviderReach> {
        let reach = |need: &FacilityNeed| match need.facility {
            Facility::NomadService { .. } => ProviderReach::OwnNamespace,
            _ => ProviderReach::AllNamespaces,
        };
        jobs.filter_map(|job| self.needs.get(job)).flatten().map(reach).max()
    }
}
