//! Records which services the jobs offer and need, to find the *providers* of a named job. Those are the jobs that
//! offer a service that it needs.

use std::collections::{BTreeSet, HashMap};

use crate::cluster::health::Mark;
use crate::cluster::health::graph::{DependencyGraph, Provider};
use crate::cluster::model::JobModel;
use crate::cluster::model::dependencies::{DependencyNeed, JobDependency, services_needed};
use crate::types::JobKey;

/// Where the providers of a job's services can be.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ProviderReach {
    OwnNamespace,
    /// Consul does not separate Nomad's namespaces.
    AllNamespaces,
}

/// How thoroughly other jobs are read to find the providers. The variants are in ascending order.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ProviderSearch {
    #[default]
    Off,
    /// The search for a service ends with a provider that seems to work.
    UntilFound,
    /// A provider fails its checks, so another one could matter.
    Exhaustive,
}

/// What the jobs that have been read offer and need.
#[derive(Default)]
pub(super) struct ReadDependencies {
    graph: DependencyGraph,
    needs: HashMap<JobKey, Vec<DependencyNeed>>,
    pub static_ports: BTreeSet<i64>,
    pub mounts_volumes: bool,
}

impl ReadDependencies {
    pub fn add(&mut self, key: JobKey, job: JobModel<'_>) {
        self.graph.declare(&key, &job.offers(), Mark::default());
        self.add_needs(key, job);
        self.static_ports.extend(job.groups().flat_map(|group| group.static_ports()));
        self.mounts_volumes |= job.groups().any(|group| !group.volume_sources().is_empty());
    }

    /// Adds the services that one version of the job needs.
    pub fn add_needs(&mut self, key: JobKey, version: JobModel<'_>) {
        let needs = self.needs.entry(key).or_default();
        needs.extend(services_needed(version.tasks()));
        needs.sort();
        needs.dedup();
    }

    pub fn providers_of(&self, need: &DependencyNeed) -> Vec<&Provider> {
        self.graph.providers(need)
    }

    pub fn offered_by(&self, job: &JobKey) -> impl Iterator<Item = &JobDependency> + use<'_> {
        self.graph.offered_by(job)
    }

    /// Returns what the job needs, and what its providers need in turn.
    pub fn needs_behind(&self, job: &JobKey) -> Vec<&DependencyNeed> {
        self.upstream_of(job).iter().chain([job]).filter_map(|job| self.needs.get(job)).flatten().collect()
    }

    pub fn upstream_of(&self, job: &JobKey) -> BTreeSet<JobKey> {
        self.graph
            .upstream_of(job, |job| self.needs.get(job).cloned().unwrap_or_default())
            .into_iter()
            .cloned()
            .collect()
    }

    /// Returns where the job's providers can be, or `None` if it needs no service.
    pub fn reach_of(&self, job: &JobKey) -> Option<ProviderReach> {
        let reach = |need: &DependencyNeed| match need.dependency {
            JobDependency::NomadService { .. } => ProviderReach::OwnNamespace,
            _ => ProviderReach::AllNamespaces,
        };
        self.needs_behind(job).into_iter().map(reach).max()
    }
}
