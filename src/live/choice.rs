//! Chooses the other jobs whose details can change the answer about a named job.
//!
//! Those are the jobs with the same kind of issue, those that may have taken its room, and its providers. Each
//! specification can name further services, so the jobs are chosen in turns.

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

/// Where jobs are ranked, by their size or by their last update, this many of the first are read.
const MOST_RANKED: usize = 16;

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
        let family = self.jobs_where(|job| self.is_own(&job.key()));
        let Some(known) = specs.dependencies.as_ref() else { return Ok(self.take(family)) };
        if self.chosen.is_empty() {
            return Ok(self.take(family));
        }
        let needs = self.plan.scope.sought_needs(known);
        let mut wanted = self.likely_providers(&needs);
        if self.chosen.is_subset(&family) {
            wanted.extend(self.peers(specs, known));
        }
        let next = self.take(wanted);
        if !next.is_empty() || needs.is_empty() {
            return Ok(next);
        }
        let services = self.plan.services_of_providers(known)?;
        let next = self.take(services.rows.iter().map(|service| service.job()).collect());
        if !next.is_empty() {
            return Ok(next);
        }
        let open: Vec<_> = needs.iter().filter(|need| !services.are_all || !self.is_settled(need, known)).collect();
        Ok(self.take(self.jobs_where(|job| open.iter().any(|need| can_provide(job, need)))))
    }

    /// Returns the wanted jobs that have not been chosen yet. A run is judged together with its parent.
    fn take(&mut self, mut wanted: Jobs) -> Jobs {
        let runs = self.lists.jobs.iter().filter(|job| wanted.contains(&job.key()));
        wanted.extend(runs.filter_map(|job| job.parent()).collect::<Vec<_>>());
        wanted.retain(|job| self.chosen.insert(job.clone()));
        wanted
    }

    fn is_own(&self, job: &JobKey) -> bool {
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
    fn peers(&self, specs: &JobSpecs, known: &ReadDependencies) -> Jobs {
        let unplaced = self.lists.jobs_without_room();
        let lacks_room = unplaced.iter().any(|job| self.is_own(job));
        // Only its specification shows that a job runs a plugin or mounts a volume.
        if !specs.csi.is_empty() || (lacks_room && known.mounts_volumes && self.plan.has_host_volumes()) {
            return self.jobs_where(|_| true);
        }
        let mut peers = self.jobs_with(ListedAlloc::shows_issue);
        if !peers.iter().any(|job| self.is_own(job)) {
            peers.clear();
        }
        if lacks_room {
            peers.extend(unplaced);
            peers.extend(self.holders_of_room(&known.static_ports));
        }
        peers
    }

    /// The list of allocations shows what each job holds. The versions are needed only to say which act took it.
    fn holders_of_room(&self, ports: &BTreeSet<i64>) -> Jobs {
        let own = self.lists.allocs.iter().filter(|alloc| self.is_own(&alloc.job()));
        let preempted: Vec<_> = own.filter(|alloc| !alloc.preempted_by_allocation.is_empty()).collect();
        let winners: HashSet<&str> = preempted.iter().map(|alloc| &*alloc.preempted_by_allocation).collect();
        let mut holders = self.jobs_with(|alloc| winners.contains(&*alloc.id));

        let refusals = self.lists.evals.iter().filter(|eval| eval.lacks_room() && self.is_own(&eval.job()));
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
            let held = demands
                .iter()
                .map(|(job, own)| (job.clone(), own.iter().map(|one| one.of(resource)).fold(0, i64::saturating_add)));
            holders.extend(highest(held.filter(|(_, amount)| *amount > 0)));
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
        &(&self.jobs_with(ListedAlloc::is_running) - &with_issues) - &self.lists.jobs_without_room()
    }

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
    fn is_settled(&self, need: &DependencyNeed, known: &ReadDependencies) -> bool {
        let providers = known.providers_of(need);
        match need.dependency {
            JobDependency::NomadService { .. } => !providers.is_empty(),
            _ if self.plan.scope.search == ProviderSearch::Exhaustive => false,
            _ => {
                let working = self.working();
                providers.iter().filter(|one| working.contains(&one.job)).any(|one| {
                    let mut running = self.lists.allocs.iter().filter(|alloc| alloc.is_running());
                    running.any(|alloc| alloc.task_group == one.offer.group && alloc.job() == one.job)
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

fn highest<R: Ord + Copy>(ranked: impl Iterator<Item = (JobKey, R)>) -> Jobs {
    let mut ranked: Vec<_> = ranked.into_iter().collect();
    ranked.sort_by_key(|(_, rank)| Reverse(*rank));
    ranked.into_iter().take(MOST_RANKED).map(|(job, _)| job).collect()
}
