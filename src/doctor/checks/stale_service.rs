//! A service is still registered for an allocation that has ended or no longer exists.

use super::*;
use crate::cluster::health::acts::ActTarget;
use crate::entry::body::details::ServiceDetails;
use crate::fsm::row::Alloc;
use crate::types::JobKey;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StaleService {
    address: String,
    /// The short ID of the allocation.
    alloc: String,
    /// The client status of the allocation; `None` if it is gone.
    status: Option<String>,
    /// The job that registered the service. Older ledgers lack it.
    #[serde(default)]
    job: Option<JobKey>,
}

impl Check for StaleService {
    const INFO: CheckInfo = CheckInfo::new("stale_service");
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Never,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn row<'e>(key: &'e RowKey, row: &'e TableRow, cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        let id = &row.service()?.alloc_id;
        let alloc = cluster.state.alloc(id);
        if alloc.is_some_and(|alloc| !alloc.is_client_terminal()) {
            return None;
        }
        let stale_since = match alloc {
            Some(alloc) => Some(overdue_since(key, row, alloc, cluster)?),
            None => None,
        };
        found(move || {
            let value = cluster.stored.value(row.origin);
            let ServiceDetails { name, job_id, address, port, .. } = value.read();
            let job = JobKey::canonical(&key.namespace, &job_id);
            let acts = cluster.health.acts.on(&ActTarget::Job(job.clone()));
            // If the allocation is gone, a purge of its job has removed it.
            let purge = acts.iter().find(|act| act.is_deletion && act.at.index > row.indexes.create && alloc.is_none());
            let since = stale_since.or(purge.map(|act| act.at)).unwrap_or(cluster.by_now());
            let status = alloc.map(|alloc| alloc.client_status.to_string());
            let symptom =
                StaleService { address: format!("{address}:{port}"), alloc: short(id), status, job: Some(job.clone()) };
            let mut diagnosis =
                Diagnosis::new(since, symptom).next_nomad("service info -verbose", &key.namespace, &name);
            diagnosis.finding.evidence.allocations.push(id.to_string());
            let is_left_behind = purge.is_none() || cluster.has_passed(TIME_TO_DEREGISTER, since);
            diagnosis.effect_if(is_left_behind, SymptomEffect::Stuck).set_by(move || {
                purge.map(|act| cluster.act(act.at, act.by.as_ref(), ChangedObject::Job(job), ActChange::Deleted))
            })
        })
    }

    fn words(&self, tense: Tense) -> String {
        let points = tense.pick("points", "pointed");
        let status = self.status.as_deref().unwrap_or("gone");
        format!("still {points} to {}, but its allocation {} {} {status}", self.address, self.alloc, tense.is())
    }

    fn providing_jobs(&self, is_ended_warning: bool) -> &[JobKey] {
        // Every purge leaves a registration behind for a moment, which says nothing about the job once it is gone.
        if is_ended_warning { &[] } else { self.job.as_slice() }
    }
}

/// Returns since when a registration has outlived its allocation, or `None` if the client still has time to remove it.
///
/// A client that returns registers the services of its lost allocations again, until it learns of their end.
fn overdue_since(key: &RowKey, row: &TableRow, alloc: &Alloc, cluster: &ClusterView<'_>) -> Option<Mark> {
    let ended = cluster.health.alloc(&alloc.id).changed;
    let since = cluster.tracker.late_registrations.get(key).map_or(ended, |made| made.max_by_entry(ended));
    if !cluster.has_passed(TIME_TO_DEREGISTER, since) {
        return None;
    }
    if row.indexes.create <= since.index {
        return Some(since);
    }
    // A snapshot does not have the time of a registration, so the return of the node has to stand for it.
    let first_state = cluster.health.replayed_from;
    let node = cluster.health.nodes.get(&alloc.node_id);
    let returned = node.and_then(|node| if node.is_down { Some(first_state) } else { Some(node.last_arrival()?.at) });
    if returned.is_some_and(|at| !cluster.has_passed(TIME_TO_DEREGISTER, at)) {
        return None;
    }
    Some(Mark { index: row.indexes.create, ..first_state.as_upper_bound() })
}
