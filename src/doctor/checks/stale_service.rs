//! A service is still registered for an allocation that has ended or no longer exists.

use super::*;
use crate::acts::{job_key, job_name};
use crate::doctor::causes::ActWords;
use crate::doctor::tracker::acts::ActTarget;
use crate::entry::body::details::ServiceDetails;

/// How long a client may take to deregister a service.
const GRACE: i64 = 10 * SECOND;

pub struct StaleService;

impl Check for StaleService {
    fn name(&self) -> &'static str {
        "stale_service"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "a service whose allocation is gone, or ended 10 seconds ago",
            severity: ManualSeverity::WarningIf("its job was purged in the last 10 seconds"),
        }
    }

    fn row<'e>(&self, key: &'e RowKey, row: &'e TableRow, cluster: &'e ClusterView<'e>) -> Option<Symptom<'e>> {
        let id = &row.service()?.alloc_id;
        let ended = cluster.tracker.alloc(id).changed;
        let alloc = cluster.state.alloc(id);
        if alloc.is_some_and(|alloc| !alloc.is_client_terminal() || !cluster.has_passed(GRACE, ended)) {
            return None;
        }
        symptom(move || {
            let value = cluster.stored.value(row.origin);
            let ServiceDetails { name, job_id, address, port, .. } = value.read();
            let job = job_key(&key.namespace, &job_id);
            let acts = cluster.tracker.acts.on(&ActTarget::Job(job.clone()));
            let purge = acts.iter().find(|act| act.is_deletion && act.at.index > row.indexes.create && alloc.is_none());
            let since = if alloc.is_some() { ended } else { purge.map_or(cluster.by_now(), |act| act.at) };
            let fate = alloc.map_or("gone", |alloc| alloc.client_status.as_str());
            let address = format!("{address}:{port}");
            let text = move |t: Tense| {
                format!(
                    "still {} to {address}, but its allocation {} {} {fate}",
                    t.pick("points", "pointed"),
                    short(id),
                    t.is()
                )
            };
            let mut diagnosis =
                Diagnosis::error(since, text).next_nomad("service info -verbose", &key.namespace, &name);
            diagnosis.evidence.allocations.push(id.to_string());
            diagnosis.warning_if(purge.is_some() && !cluster.has_passed(GRACE, since)).because(move || {
                let words = ActWords { verb: "purged", object: &job_name(&job), rest: "" };
                purge.map(|act| cluster.act(act.at, act.by.as_ref(), words))
            })
        })
    }
}
