//! Decides whether a Nomad service that an allocation lacks should be registered by now.

use super::acts::{ActChange, ChangedObject, KnownAct};
use super::job::{CheckedAlloc, CheckedJob};
use super::nodes;
use super::tracker::registrations::AbsentService;
use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::{REPORT_DELAY, TIME_TO_DEREGISTER, TIME_TO_REGISTER};
use crate::cluster::model::LifecyclePhase;
use crate::cluster::model::settings::JobSetting;
use crate::fsm::table::TableName;

/// A service under which other jobs should find a running allocation, and do not.
pub struct MissingRegistration<'e> {
    pub alloc: CheckedAlloc<'e>,
    pub service: &'e str,
    pub since: Mark,
    /// The act that deleted the registration, if that is known.
    pub deletion: Option<KnownAct>,
}

impl<'e> CheckedJob<'e> {
    /// Returns the missing registrations of all allocations, the oldest first.
    pub fn all_missing_registrations(&self) -> Vec<MissingRegistration<'e>> {
        let ids = self.cluster.tracker.registrations.get(&self.row.key).into_iter().flat_map(|allocs| allocs.keys());
        let allocs = ids.filter_map(|id| self.cluster.alloc(id));
        let mut missing: Vec<_> = allocs.flat_map(|alloc| self.missing_registrations(alloc)).collect();
        missing.sort_by_key(|registration| registration.since.index);
        missing
    }

    pub fn missing_registrations(&self, alloc: CheckedAlloc<'e>) -> Vec<MissingRegistration<'e>> {
        let cluster = self.cluster;
        if self.row.stop || !cluster.state.has_all_of(TableName::ServiceRegistrations, &self.row.key) {
            return Vec::new();
        }
        let absent = cluster.tracker.registrations.get(&self.row.key).and_then(|allocs| allocs.get(&alloc.row.id));
        absent.into_iter().flatten().filter_map(|absent| self.as_missing(alloc, absent)).collect()
    }

    /// Returns `None` while the absence of the registration is normal, as during a start, a stop or a lost contact.
    fn as_missing(&self, alloc: CheckedAlloc<'e>, absent: &'e AbsentService) -> Option<MissingRegistration<'e>> {
        let cluster = self.cluster;
        let started = self.start_of_service(alloc, &absent.service)?;
        if !cluster.has_passed(TIME_TO_REGISTER, started) {
            return None;
        }
        let node = cluster.state.as_far_as_known(|| cluster.node(&alloc.row.node_id));
        if node.is_some_and(|node| node.is_down()) {
            // The return of the node need not touch the job. This call has the job examined again after that delay.
            cluster.has_passed(REPORT_DELAY, cluster.now);
            return None;
        }
        // A client deletes a registration first, and may report the stop of the task only after its shutdown delay.
        let settings = cluster.stored.settings(alloc.row.job.as_ref()?.origin, &alloc.row.task_group)?;
        let delay = settings.tasks().iter().map(|task| task.time_to_stop()).max().unwrap_or_default();
        let is_back = cluster.contact_regained(alloc.row).is_none_or(|at| cluster.has_passed(TIME_TO_DEREGISTER, at));
        let wait = TIME_TO_DEREGISTER.saturating_add(delay);
        // A restart that waits for the group's delay leaves no other trace, so a snapshot cannot rule it out.
        let can_hide_restart = settings.tasks().iter().any(|task| task.has(JobSetting::GroupShutdownDelay));
        let is_overdue = if can_hide_restart {
            cluster.has_passed(wait, absent.since)
        } else {
            cluster.has_lasted(wait, absent.since)
        };
        if !is_back || !is_overdue {
            return None;
        }
        let mut missing = MissingRegistration { alloc, service: &absent.service, since: absent.since, deletion: None };
        let silence = node.and_then(|node| nodes::silence(node, absent.since.index));
        if started.is_after(absent.since) {
            missing.since = started;
        } else if let Some(by) = &absent.by {
            let change = ActChange::Deregistered { service: absent.service.clone() };
            missing.deletion =
                Some(cluster.act(absent.since, Some(by), ChangedObject::Job(self.row.key.clone()), change));
        } else if let Some(silence) = silence.filter(|act| act.at().is_after(started)) {
            // The servers delete the registrations of a node that goes down. A snapshot shows only that it did.
            if absent.since.or_earlier {
                missing.since = silence.at().as_upper_bound();
            } else if absent.since.is_within(TIME_TO_DEREGISTER, silence.at()) {
                missing.deletion = Some(silence);
            }
        }
        Some(missing)
    }

    /// Returns since when the tasks behind a service have run, or `None` if one is being started, restarted or stopped.
    fn start_of_service(&self, alloc: CheckedAlloc<'e>, service: &str) -> Option<Mark> {
        let offers = self.cluster.stored.offers(alloc.row.job.as_ref()?.origin);
        let group = &*alloc.row.task_group;
        let offer =
            offers.iter().find(|offer| offer.is_nomad_service() && offer.group == group && offer.name == service)?;
        if let Some(task) = &offer.task {
            // An update in place registers the service anew.
            let started = alloc.task(task)?.running_since?;
            return alloc.tracked.updated.into_iter().chain([started]).max_by_key(|at| at.time);
        }
        let needs = self.needs();
        let needs = needs.group(group)?;
        let mut main =
            alloc.tracked.tasks.iter().filter(|task| needs.lifecycle_phase(&task.name) == Some(LifecyclePhase::Main));
        if main.all(|task| task.running_since.is_some()) { alloc.tracked.running_since() } else { None }
    }
}
