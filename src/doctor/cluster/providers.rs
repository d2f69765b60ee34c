//! Applies the graph of dependencies to the cluster: which providers count for a need, and since when they were down.
//!
//! A *provider* is a group of a job that offers a service or a CSI plugin, and a *need* is another job's use of that.
//! An offer is *withdrawn* once the job is gone, or its current version no longer has it.

use super::job::{CheckedAlloc, CheckedJob};
use super::view::ClusterView;
use crate::cluster::health::Mark;
use crate::cluster::health::counts::AllocPhase;
use crate::cluster::health::graph::{Provider, ProviderOutage};
use crate::cluster::health::nodes::TrackedNode;
use crate::cluster::model::constraints::is_glob_match;
use crate::cluster::model::dependencies::DependencyNeed;
use crate::types::JobKey;

fn is_in_datacenter(node: &TrackedNode, datacenter: &str) -> bool {
    node.property("attr.consul.datacenter").unwrap_or(&node.datacenter).eq_ignore_ascii_case(datacenter)
}

impl<'e> ClusterView<'e> {
    /// Returns the providers of a need. If the need names a datacenter, only those that serve it count.
    pub fn providers(&self, need: &DependencyNeed) -> Vec<&'e Provider> {
        let mut providers = self.health.graph.providers(need);
        if let Some(datacenter) = &need.datacenter {
            providers.retain(|provider| self.serves_datacenter(provider, datacenter));
        }
        providers
    }

    /// Returns true if the provider has an allocation in this datacenter. One without any counts wherever it could run.
    fn serves_datacenter(&self, provider: &Provider, datacenter: &str) -> bool {
        let allocs = self.state.allocs_of(&provider.job).filter(|alloc| *alloc.task_group == provider.offer.group);
        let mut nodes: Vec<_> = allocs.filter_map(|alloc| self.health.nodes.get(&alloc.node_id)).collect();
        if nodes.is_empty() {
            let patterns = &provider.offer.datacenters;
            let all = self.health.nodes.values();
            nodes.extend(all.filter(|node| patterns.iter().any(|pattern| is_glob_match(pattern, &node.datacenter))));
        }
        nodes.into_iter().any(|node| is_in_datacenter(node, datacenter))
    }

    /// Returns true if `job` needs a service of `other`, directly or through further jobs.
    pub fn depends_on(&self, job: &JobKey, other: &JobKey) -> bool {
        let needs_of = |job: &JobKey| {
            self.state.job(job).map(|row| self.stored.named_services(row.origin).to_vec()).unwrap_or_default()
        };
        self.health.graph.upstream_of(job, needs_of).contains(other)
    }

    /// Returns the last provider of a need to go down, if all were down at that moment.
    pub fn outage_at(&'e self, need: &DependencyNeed, at: Mark) -> Option<ProviderOutage<'e>> {
        ProviderOutage::of_all(&self.providers(need), |provider| {
            self.down_since(provider, need, at).filter(|since| !since.is_after(at))
        })
    }

    /// Returns the start of the provider's last outage, unless that had ended before `at`.
    fn down_since(&'e self, provider: &Provider, need: &DependencyNeed, at: Mark) -> Option<Mark> {
        if provider.withdrawn.is_some() {
            return provider.withdrawn;
        }
        let job = CheckedJob::new(self, self.state.job(&provider.job)?);
        let downtime = job.tracked.allocs.group(&provider.offer.group).and_then(|group| group.downtime);
        let idle_since = downtime
            .filter(|downtime| downtime.until.is_none_or(|until| until.index >= at.index))
            .map(|downtime| downtime.from);
        if let Some(stop) = self.job_removal(&provider.job) {
            // If the replay did not see the stop, the downtime is only as old as the snapshot, and the stop dates it
            // better.
            let is_seen = self.has_seen_all_since(stop.index);
            return if is_seen { idle_since } else { Some(stop.at()) };
        }
        // A crash loop ends the downtime with each restart, and a snapshot dates it by its last change.
        [idle_since, job.out_of_service_since(provider, need)].into_iter().flatten().reduce(Mark::earliest)
    }
}

impl<'e> CheckedJob<'e> {
    /// Returns when the last allocation that could meet the need stopped doing so steadily, or `None` if one still
    /// does.
    fn out_of_service_since(&self, provider: &Provider, need: &DependencyNeed) -> Option<Mark> {
        let mut last: Option<Mark> = None;
        for alloc in self.allocs().filter(|alloc| *alloc.row.task_group == provider.offer.group) {
            let failing_since = self.failing_since(alloc);
            if let Some(datacenter) = &need.datacenter
                && let Some(node) = self.cluster.health.nodes.get(&alloc.row.node_id)
                && !is_in_datacenter(node, datacenter)
            {
                continue;
            }
            let since = if let Some(since) = failing_since {
                since
            } else if alloc.tracked.phase == Some(AllocPhase::Working) {
                // An allocation that works provides the service, unless it has lost its registration.
                let mut missing = self.missing_registrations(alloc).into_iter();
                missing.find(|registration| registration.service == provider.offer.name)?.since
            } else if alloc.row.is_terminal() {
                if self.is_replaced(alloc) && need.datacenter.is_none() {
                    continue;
                }
                let Some(ended) = alloc.tracked.interrupted.or(alloc.tracked.stopped) else { continue };
                ended
            } else if alloc.tracked.phase.is_some_and(AllocPhase::is_starting) {
                alloc.tracked.idle_since()
            } else {
                alloc.tracked.interrupted.unwrap_or(self.cluster.by_now())
            };
            if last.is_none_or(|last| since.is_after(last)) {
                last = Some(since);
            }
        }
        last
    }

    /// Returns the first of the failures from which a task that the allocation needs has not recovered.
    fn failing_since(&self, alloc: CheckedAlloc<'e>) -> Option<Mark> {
        let mut failures = self.failing_tasks().iter().filter(|failing| failing.alloc.row.id == alloc.row.id);
        let essential = failures.find(|failing| !self.needs().works_without(&alloc.row.task_group, &failing.task.name));
        essential.map(|failing| failing.run.first)
    }
}
