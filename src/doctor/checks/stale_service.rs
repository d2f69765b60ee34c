//! A service is still registered for an allocation that has ended or no longer exists.

use super::*;
use crate::acts::job_key;
use crate::entry::body::details::ServiceDetails;
use crate::health::acts::ActTarget;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StaleService {
    address: String,
    alloc: String,
    /// The client status of the allocation; `None` if it is gone.
    status: Option<String>,
    #[serde(default)]
    pub job: Option<JobKey>,
}

impl Check for StaleService {
    const INFO: CheckInfo = CheckInfo { hiding_time: HidingTime::Never, ..CheckInfo::new("stale_service") };

    fn row<'e>(key: &'e RowKey, row: &'e TableRow, cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        let id = &row.service()?.alloc_id;
        let alloc = cluster.state.alloc(id);
        // A client that returns registers the services of its lost allocations again, until it learns of their end.
        let returned =
            alloc.and_then(|alloc| cluster.contact_regained(alloc)).filter(|at| at.index < row.indexes.create);
        let ended = returned.into_iter().fold(cluster.health.alloc(id).changed, Mark::max_by_entry);
        if alloc.is_some_and(|alloc| !alloc.is_client_terminal() || !cluster.has_passed(TIME_TO_DEREGISTER, ended)) {
            return None;
        }
        found(move || {
            let value = cluster.stored.value(row.origin);
            let ServiceDetails { name, job_id, address, port, .. } = value.read();
            let job = job_key(&key.namespace, &job_id);
            let acts = cluster.health.acts.on(&ActTarget::Job(job.clone()));
            let purge = acts.iter().find(|act| act.is_deletion && act.at.index > row.indexes.create && alloc.is_none());
            let since = if alloc.is_some() { ended } else { purge.map_or(cluster.by_now(), |act| act.at) };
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
        let (points, status) = (tense.pick("points", "pointed"), self.status.as_deref().unwrap_or("gone"));
        format!("still {points} to {}, but its allocation {} {} {status}", self.address, self.alloc, tense.is())
    }
}
