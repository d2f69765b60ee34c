//! Remembers the running allocations that lack the registration of a Nomad service, and the registrations that were
//! made after their allocation had ended.

use std::collections::{BTreeMap, BTreeSet};

use foldhash::HashMap;
use serde::{Deserialize, Serialize};

use super::Tracker;
use crate::cluster::acts::senders::Sender;
use crate::cluster::health::Mark;
use crate::cluster::health::stored::StoredValues;
use crate::cluster::model::dependencies::JobDependency;
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus};
use crate::doctor::cluster::targets::CheckTarget;
use crate::entry::body::details::ServiceDetails;
use crate::fsm::id::Id;
use crate::fsm::row::Alloc;
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, TableName};
use crate::types::JobKey;

/// The absent services of each allocation, by its job.
pub type TrackedRegistrations = HashMap<JobKey, BTreeMap<Id, Vec<AbsentService>>>;

#[derive(Clone, Serialize, Deserialize)]
pub struct AbsentService {
    pub service: String,
    pub since: Mark,
    /// The user who deleted the registration, if one did.
    pub by: Option<Sender>,
}

/// Returns false if no service has ever been registered in this cluster, as with simulated clients. A real client fails
/// a task whose service it cannot register, so a registration can only be missing if it was lost.
fn may_have_had_registrations(state: &State) -> bool {
    state.coverage().is_some() || state.table_indexes().contains_key("service_registrations")
}

impl Tracker {
    /// Returns the names of the Nomad services that a running allocation should have registered, and has not.
    fn absent_services(&self, alloc: &Alloc, state: &State, stored: &StoredValues<'_>) -> BTreeSet<String> {
        let mut offered = self.health.graph.offered_by(&alloc.job_key);
        let should_have_some = alloc.client_status() == ClientStatus::Running
            && !alloc.is_server_terminal()
            && offered.any(|dependency| matches!(dependency, JobDependency::NomadService { .. }))
            && state.alloc(&alloc.id).is_some()
            && may_have_had_registrations(state);
        let Some(job) = &alloc.job else { return BTreeSet::new() };
        if !should_have_some {
            return BTreeSet::new();
        }
        let rows = state.services_of(&alloc.id).filter_map(|key| state.row(TableName::ServiceRegistrations, key));
        let names: Vec<_> =
            rows.map(|row| stored.value(row.origin).read::<ServiceDetails<'_>>().name.to_string()).collect();
        let offers = stored.offers(job.origin);
        let of_group = offers.iter().filter(|offer| offer.is_nomad_service() && offer.group == *alloc.task_group);
        of_group
            .filter(|offer| !names.iter().any(|name| offer.may_be_named(name)))
            .map(|offer| offer.name.clone())
            .collect()
    }

    /// Compares the registrations of an allocation with its job, after `by` or a client has changed one of the two.
    pub(super) fn compare_registrations(
        &mut self,
        alloc: &Alloc,
        at: Mark,
        by: Option<&Sender>,
        state: &State,
        stored: &StoredValues<'_>,
    ) {
        let services = self.absent_services(alloc, state, stored);
        let absent = &mut self.registrations;
        let earlier = absent.get_mut(&alloc.job_key).and_then(|allocs| allocs.remove(&alloc.id)).unwrap_or_default();
        if !services.is_empty() {
            // A service that was already absent keeps its date and its sender.
            let dated =
                services.into_iter().map(|service| match earlier.iter().find(|absent| absent.service == service) {
                    Some(absent) => absent.clone(),
                    None => AbsentService { service, since: at, by: by.cloned() },
                });
            absent.entry(alloc.job_key.clone()).or_default().insert(alloc.id.clone(), dated.collect());
        } else if earlier.is_empty() {
            return;
        } else if absent.get(&alloc.job_key).is_some_and(BTreeMap::is_empty) {
            absent.remove(&alloc.job_key);
        }
        self.touched.push(CheckTarget::Job(alloc.job_key.clone()));
    }

    /// Takes a registration that the current entry has written or deleted.
    pub(super) fn date_registration(&mut self, key: &RowKey, state: &State, now: Mark) {
        let Some(row) = state.row(TableName::ServiceRegistrations, key) else {
            self.late_registrations.remove(key);
            return;
        };
        let alloc = row.service().and_then(|service| state.alloc(&service.alloc_id));
        if row.indexes.create == now.index && alloc.is_some_and(|alloc| alloc.is_client_terminal()) {
            self.late_registrations.insert(key.clone(), now);
        }
    }

    /// Makes the absent services fit the state of a snapshot.
    pub(super) fn load_registrations(&mut self, state: &State, stored: &StoredValues<'_>) {
        self.registrations.retain(|_, allocs| {
            allocs.retain(|id, _| state.alloc(id).is_some());
            !allocs.is_empty()
        });
        for alloc in state.allocs() {
            self.compare_registrations(alloc, self.health.now().as_upper_bound(), None, state, stored);
        }
    }
}
