//! Which jobs provide each service and CSI plugin, and so which jobs another one depends on.
//!
//! The graph stores only what jobs offer. What a job needs is read from its specification when it has a problem,
//! because few jobs ever have one, and because the texts that name a service can be secret.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use foldhash::HashMap;
use serde::{Deserialize, Serialize};

use super::Mark;
use crate::cluster::model::dependencies::{DependencyNeed, JobDependency, JobOffer};
use crate::types::JobKey;

#[derive(Default, Serialize, Deserialize)]
pub struct DependencyGraph {
    /// Each list is sorted by job.
    #[serde(with = "crate::cluster::acts::pairs")]
    providers: HashMap<JobDependency, Vec<Provider>>,
    /// What the current version of each job offers.
    #[serde(with = "crate::cluster::acts::pairs")]
    offered: HashMap<JobKey, BTreeSet<JobDependency>>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Provider {
    pub job: JobKey,
    pub offer: JobOffer,
    /// When the job was deleted, or got a version without this offer.
    pub withdrawn: Option<Mark>,
}

impl DependencyGraph {
    /// Takes the offers of a job's new version. A job that was deleted has none.
    pub fn declare(&mut self, job: &JobKey, offers: &[JobOffer], now: Mark) {
        for dependency in self.offered.remove(job).unwrap_or_default() {
            let providers = self.providers.get_mut(&dependency).into_iter().flatten();
            for provider in providers.filter(|provider| provider.job == *job) {
                provider.withdrawn.get_or_insert(now);
            }
        }
        for offer in offers {
            let providers = self.providers.entry(offer.dependency.clone()).or_default();
            providers.retain(|provider| provider.job != *job || provider.offer != *offer);
            let position = providers.partition_point(|provider| provider.job <= *job);
            providers.insert(position, Provider { job: job.clone(), offer: offer.clone(), withdrawn: None });
            self.offered.entry(job.clone()).or_default().insert(offer.dependency.clone());
        }
    }

    /// Forgets the offers of a job whose new version cannot be read. That shows neither an offer nor its withdrawal.
    pub fn declare_unknown(&mut self, job: &JobKey) {
        for dependency in self.offered.remove(job).unwrap_or_default() {
            if let Some(providers) = self.providers.get_mut(&dependency) {
                providers.retain(|provider| provider.job != *job);
            }
        }
    }

    /// Keeps the offers for which `keep` returns true. It gets the moment of the withdrawal, or `None` for a current
    /// offer.
    pub fn retain(&mut self, keep: impl Fn(Option<Mark>) -> bool) {
        if !keep(None) {
            self.offered.clear();
        }
        self.providers.retain(|_, providers| {
            providers.retain(|provider| keep(provider.withdrawn));
            !providers.is_empty()
        });
    }

    /// Returns true if the current version of any job offers the dependency.
    pub fn is_offered(&self, dependency: &JobDependency) -> bool {
        self.providers.get(dependency).is_some_and(|all| all.iter().any(|provider| provider.withdrawn.is_none()))
    }

    pub fn offered_by(&self, job: &JobKey) -> impl Iterator<Item = &JobDependency> + use<'_> {
        self.offered.get(job).into_iter().flatten()
    }

    /// Returns the providers that meet a need in any datacenter, including those whose jobs no longer offer it.
    pub fn providers(&self, need: &DependencyNeed) -> Vec<&Provider> {
        let all = self.providers.get(&need.dependency).into_iter().flatten();
        let mut providers: Vec<_> = all.filter(|provider| provider.offer.may_meet(need)).collect();
        let current_offers = providers.iter().filter(|provider| provider.withdrawn.is_none());
        let current: BTreeSet<_> = current_offers.map(|provider| &provider.job).collect();
        providers.retain(|provider| provider.withdrawn.is_none() || !current.contains(&provider.job));
        providers
    }

    /// Returns the jobs that `job` depends on, directly or through others. That includes `job` if it is part of a
    /// cycle.
    pub fn upstream_of(&self, job: &JobKey, needs_of: impl Fn(&JobKey) -> Vec<DependencyNeed>) -> BTreeSet<&JobKey> {
        let mut upstream = BTreeSet::new();
        let mut needs = needs_of(job);
        while let Some(need) = needs.pop() {
            for provider in self.providers(&need) {
                if upstream.insert(&provider.job) {
                    needs.extend(needs_of(&provider.job));
                }
            }
        }
        upstream
    }
}

/// A provider that has nothing working.
#[derive(Clone, Copy)]
pub struct ProviderOutage<'g> {
    pub provider: &'g Provider,
    pub since: Mark,
}

impl<'g> ProviderOutage<'g> {
    /// Returns the outage of the last provider to go down, if all are down. A service without any provider can live
    /// outside Nomad, so it is not down.
    pub fn of_all(providers: &[&'g Provider], down_since: impl Fn(&Provider) -> Option<Mark>) -> Option<Self> {
        let mut last: Option<Self> = None;
        for provider in providers {
            let since = down_since(provider)?;
            if last.is_none_or(|last| since.is_after(last.since)) {
                last = Some(ProviderOutage { provider, since });
            }
        }
        last
    }
}
