//! A task group still claims a sticky host volume that was deleted.

use super::*;
use crate::doctor::causes::ActWords;
use crate::doctor::tracker::acts::ActTarget;
use crate::fsm::table::TableName;

pub struct MissingVolume;

impl Check for MissingVolume {
    fn name(&self) -> &'static str {
        "missing_volume"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "a claim on a deleted sticky host volume",
            severity: ManualSeverity::WarningIf("some claim was deleted since; the log does not say which"),
        }
    }

    fn row<'e>(&self, key: &'e RowKey, row: &'e TableRow, cluster: &'e ClusterView<'e>) -> Option<Symptom<'e>> {
        let claim = row.volume_claim()?;
        let volume = RowKey::new(key.namespace.clone(), claim.volume_id.clone());
        // The log does not show which claim a deletion removed, unless there was only one. If the group has
        // moved on to another volume, the doubt is not worth a warning.
        let may_be_deleted = cluster.tracker.claim_deleted > row.indexes.modify;
        let older = || {
            cluster
                .state
                .rows(TableName::TaskGroupHostVolumeClaims)
                .filter(|(_, other)| other.indexes.create < cluster.tracker.claim_deleted)
        };
        let job = RowKey::new(key.namespace.clone(), claim.job_id.clone());
        let mut allocs = cluster.state.allocs_of(&job).filter(|alloc| alloc.task_group == claim.task_group);
        let is_deleted =
            may_be_deleted && (older().count() == 1 || allocs.any(|alloc| alloc.indexes.create > row.indexes.modify));
        if is_deleted || cluster.state.row(TableName::HostVolumes, &volume).is_some() {
            return None;
        }
        symptom(move || {
            let words =
                ActWords { verb: "deleted", object: &format!("the host volume {}", claim.volume_name), rest: "" };
            let cause = cluster.deletion(&ActTarget::Volume(volume), words);
            let (id, group) = (short(&claim.volume_id), &claim.task_group);
            let text = move |t: Tense| {
                let claims = if may_be_deleted {
                    t.pick("may still claim", "may still have claimed")
                } else {
                    t.pick("still claims", "still claimed")
                };
                format!("({id}) {} gone, but group {group} of {} {claims} it", t.is(), claim.job_id)
            };
            Diagnosis::error(cause.as_ref().map_or(cluster.by_now(), |cause| cause.at()), text)
                .warning_if(may_be_deleted)
                .because(|| cause)
                .next_nomad("volume claim list", &key.namespace, "")
        })
    }
}
