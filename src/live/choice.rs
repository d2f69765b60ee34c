//! Chooses the other jobs whose details can change the answer about a named job.
//!
//! Those are the jobs with the same kind of issue, those that may have taken its room on the nodes, and its
//! *providers*, which offer the services that it needs. Each specification can name further services, so the jobs are
//! chosen in rounds. The first round has the named job's *family*: its parent and all that parent's descendants.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashSet};

use jiff::{SignedDuration, Timestamp};

use super::ReadPlan;
use super::dependencies::{ProviderSearch, ReadDependencies};
use super::failure::LiveError;
use super::jobs::JobSpecs;
use super::lists::{JobLists, ListedAlloc, ListedJob, OfJob};
use super::scope::is_in_family;
use crate::cluster::health::thresholds::RECENT_CHANGE;
use crate::cluster::model::dependencies::{DependencyNeed, JobDependency};
use crate::cluster::model::resources::Resource;
use crate::cluster::model::statuses::DesiredStatus;
use crate::types::JobKey;

/// Where jobs are ranked by their size or by their last update, only this many of the top ones are read.
const MAX_RANKED: usize = 16;

type Jobs = BTreeSet<JobKey>;

pub(super) struct JobChoice<'c> {
    pub plan: &'c ReadPlan<'c>,
    pub lists: &'c JobLists,
    pub now: Timestamp,
    /// The named job, or its parent.
    pub root: &'c JobKey,
    pub chosen: Jobs,
}

impl JobChoice<'_> {
    /// Returns the jobs to read next, given the `specs` of those chosen so far. The result is empty at the end.
    pub fn next(&mut self, specs: &JobSpecs) -> Result<Jobs, LiveError> {
        let family = self.jobs_where(|job| self.is_in_named_family(&job.key()));
        let Some(dependencies) = specs.dependencies.as_ref() else { return Ok(self.choose(family)) };
        if self.chosen.is_empty() {
            return Ok(self.choose(family));
        }
        // Try the cheapest guesses first: jobs that look like providers, then those that have registered a needed
        // service, and finally every job that could provide a service that is still unsettled.
        let needs = self.plan.scope.sought_needs(dependencies);
        let mut wanted = self.likely_providers(&needs);
        if self.chosen.is_subset(&family) {
            wanted.extend(self.peers(specs, dependencies));
        }
        let next = self.choose(wanted);
        if !next.is_empty() || needs.is_empty() {
            return Ok(next);
        }
        let services = self.plan.services_of_providers(dependencies)?;
        let next = self.choose(services.rows.iter().map(|service| service.job()).collect());
        if !next.is_empty() {
            return Ok(next);
        }
        let unsettled: Vec<_> =
            needs.iter().filter(|need| !services.are_all || !self.is_settled(need, dependencies)).collect();
        Ok(self.choose(self.jobs_where(|job| unsettled.iter().any(|need| can_provide(job, need)))))
    }

    /// Marks the wanted jobs as chosen, and returns those that are new. A run brings its parent along.
    fn choose(&mut self, mut wanted: Jobs) -> Jobs {
        let runs = self.lists.jobs.iter().filter(|job| wanted.contains(&job.key()));
        wanted.extend(runs.filter_map(|job| job.parent()).collect::<Vec<_>>());
        wanted.retain(|job| self.chosen.insert(job.clone()));
        wanted
    }

    fn is_in_named_family(&self, job: &JobKey) -> bool {
        is_in_family(job, self.root)
    }

    fn jobs_where(&self, is_wanted: impl Fn(&ListedJob) -> bool) -> Jobs {
        self.lists.jobs.iter().filter(|job| is_wanted(job)).map(|job| job.key()).collect()
    }

    fn jobs_with(&self, is_wanted: impl Fn(&ListedAlloc) -> bool) -> Jobs {
        self.lists.allocs.iter().filter(|alloc| is_wanted(alloc)).map(|alloc| alloc.job()).collect()
    }

    fn last_updated(&self, is_wanted: impl Fn(&ListedJob) -> bool) -> Jobs {
        highest(self.lists.jobs.iter().filter(|job| is_wanted(job)).map(|job| (job.key(), job.job_modify_index)))
    }

    /// Returns the jobs that can share the issues of the named one, or compete with it.
    fn peers(&self, specs: &JobSpecs, dependencies: &ReadDependencies) -> Jobs {
        let unplaced = self.lists.jobs_without_room();
        let lacks_room = unplaced.iter().any(|job| self.is_in_named_family(job));
        // Only its specification shows that a job runs a plugin or mounts a volume.
        if !specs.csi.is_empty() || (lacks_room && dependencies.mounts_volumes && self.plan.has_host_volumes()) {
            return self.jobs_where(|_| true);
        }
        let mut peers = self.jobs_with(ListedAlloc::shows_issue);
        if !peers.iter().any(|job| self.is_in_named_family(job)) {
            peers.clear();
        }
        if lacks_room {
            peers.extend(unplaced);
            peers.extend(self.holders_of_room(&dependencies.static_ports));
        }
        peers
    }

    /// Returns the jobs that may have taken the named job's room or its static `ports`. The list of allocations shows
    /// what each job holds, so their versions are needed only to say which act took it.
    fn holders_of_room(&self, ports: &BTreeSet<i64>) -> Jobs {
        let family_allocs = self.lists.allocs.iter().filter(|alloc| self.is_in_named_family(&alloc.job()));
        let preempted: Vec<_> = family_allocs.filter(|alloc| !alloc.preempted_by_allocation.is_empty()).collect();
        let preemptors: HashSet<&str> = preempted.iter().map(|alloc| &*alloc.preempted_by_allocation).collect();
        let mut holders = self.jobs_with(|alloc| preemptors.contains(&*alloc.id));

        let refusals = self.lists.evals.iter().filter(|eval| eval.lacks_room() && self.is_in_named_family(&eval.job()));
        let starts = refusals.map(|eval| eval.create_time).chain(preempted.iter().map(|alloc| alloc.modify_time));
        let Some(start) = starts.min() else { return holders };
        let recent = self.jobs_with(|alloc| {
            alloc.is_live() && SignedDuration::from_nanos(start.saturating_sub(alloc.create_time)) <= RECENT_CHANGE
        });
        let mut demands = BTreeMap::<JobKey, Vec<_>>::new();
        for alloc in self.lists.allocs.iter().filter(|alloc| alloc.is_live()) {
            let Some(outline) = alloc.outline() else { continue };
            if outline.ports().any(|port| ports.contains(&port)) {
                holders.insert(alloc.job());
            }
            if recent.contains(&alloc.job()) {
                demands.entry(alloc.job()).or_default().push(outline.demand());
            }
        }
        for resource in Resource::ALL {
            let amounts = demands.iter().map(|(job, of_allocs)| {
                let total = of_allocs.iter().map(|demand| demand.of(resource)).fold(0, i64::saturating_add);
                (job.clone(), total)
            });
            holders.extend(highest(amounts.filter(|(_, amount)| *amount > 0)));
        }
        holders.extend(self.last_updated(|job| recent.contains(&job.key())));
        let live = self.jobs_with(ListedAlloc::is_live);
        holders.extend(self.lists.jobs.iter().filter(|job| live.contains(&job.key())).filter_map(|job| job.parent()));
        holders
    }

    /// Returns the jobs that the lists show to work.
    fn working(&self) -> Jobs {
        let with_issues = self.jobs_with(|alloc| {
            alloc.shows_issue() || (alloc.desired_status == DesiredStatus::Run && !alloc.is_running())
        });
        let running = self.jobs_with(ListedAlloc::is_running);
        let unplaced = self.lists.jobs_without_room();
        running.into_iter().filter(|job| !with_issues.contains(job) && !unplaced.contains(job)).collect()
    }

    /// Returns the possible providers that do not work, have the name of a needed Consul service, or were just updated.
    fn likely_providers(&self, needs: &[&DependencyNeed]) -> Jobs {
        let working = self.working();
        let is_possible = |job: &ListedJob| needs.iter().any(|need| can_provide(job, need));
        let is_namesake = |job: &ListedJob| {
            needs
                .iter()
                .any(|need| matches!(&need.dependency, JobDependency::ConsulService { name, .. } if *name == job.id))
        };
        let failing = self.jobs_where(|job| is_possible(job) && (!working.contains(&job.key()) || is_namesake(job)));
        let updated = self.last_updated(|job| {
            let age = self.now.as_duration().saturating_sub(SignedDuration::from_nanos(job.submit_time));
            is_possible(job) && job.job_modify_index > job.create_index && age <= RECENT_CHANGE
        });
        &failing | &updated
    }

    /// Returns true if no further provider could change whether the service is down. The registrations of a Nomad
    /// service name every provider that works, whereas one in Consul is known to be down only if all jobs were read.
    fn is_settled(&self, need: &DependencyNeed, dependencies: &ReadDependencies) -> bool {
        let providers = dependencies.providers_of(need);
        match need.dependency {
            JobDependency::NomadService { .. } => !providers.is_empty(),
            _ if self.plan.scope.search == ProviderSearch::Exhaustive => false,
            _ => {
                let working = self.working();
                providers.iter().filter(|provider| working.contains(&provider.job)).any(|provider| {
                    let mut running = self.lists.allocs.iter().filter(|alloc| alloc.is_running());
                    running.any(|alloc| alloc.task_group == provider.offer.group && alloc.job() == provider.job)
                })
            }
        }
    }
}

fn can_provide(job: &ListedJob, need: &DependencyNeed) -> bool {
    let is_elsewhere =
        matches!(&need.dependency, JobDependency::NomadService { namespace, .. } if *namespace != job.namespace);
    job.kind.is_long_running() && !is_elsewhere
}

/// Returns the [`MAX_RANKED`] jobs with the highest ranks.
fn highest<R: Ord + Copy>(ranked: impl Iterator<Item = (JobKey, R)>) -> Jobs {
    let mut ranked: Vec<_> = ranked.collect();
    ranked.sort_by_key(|(_, rank)| Reverse(*rank));
    ranked.into_iter().take(MAX_RANKED).map(|(job, _)| job).collect()
}
