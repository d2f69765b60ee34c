//! A task group still claims a sticky host volume that was deleted.

use super::*;
use crate::cluster::health::acts::ActTarget;
use crate::fsm::table::TableName;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MissingVolume {
    /// The short ID of the volume.
    volume: String,
    job: String,
    group: String,
    /// True if some claim was deleted after this one was made, and the log does not say which.
    may_be_deleted: bool,
}

impl Check for MissingVolume {
    const INFO: CheckInfo =
        CheckInfo { has_answer_in_reason: true, has_only_reason_in_history: true, ..CheckInfo::new("missing_volume") };
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn row<'e>(key: &'e RowKey, row: &'e TableRow, cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        let claim = row.volume_claim()?;
        let volume = TableName::HostVolumes.row_key(&key.namespace, &claim.volume_id);
        // The log does not show which claim a deletion removed, unless there was only one. If the group has
        // moved on to another volume, the doubt is not worth a warning.
        let may_be_deleted = cluster.tracker.claim_deleted > row.indexes.modify;
        let count_earlier_claims = || {
            let claims = cluster.state.rows(TableName::TaskGroupHostVolumeClaims);
            claims.filter(|(_, other)| other.indexes.create < cluster.tracker.claim_deleted).count()
        };
        let job = RowKey::new(key.namespace.clone(), claim.job_id.clone());
        let mut allocs = cluster.state.allocs_of(&job).filter(|alloc| alloc.task_group == claim.task_group);
        let is_deleted = may_be_deleted
            && (count_earlier_claims() == 1 || allocs.any(|alloc| alloc.indexes.create > row.indexes.modify));
        if is_deleted || cluster.state.row(TableName::HostVolumes, &volume).is_some() {
            return None;
        }
        found(move || {
            let object = ChangedObject::host_volume(&key.namespace, &claim.volume_name);
            let act = cluster.deletion(&ActTarget::Volume(volume), object);
            let job = claim.job_id.to_string();
            let group = claim.task_group.to_string();
            let symptom = MissingVolume { volume: short(&claim.volume_id), job, group, may_be_deleted };
            Diagnosis::new(act.as_ref().map_or(cluster.by_now(), |act| act.at()), symptom)
                .effect_if(!may_be_deleted, SymptomEffect::Stuck)
                .set_by(|| act)
                .next_nomad("volume claim list", &key.namespace, "")
        })
    }

    fn words(&self, tense: Tense) -> String {
        let claims = if self.may_be_deleted {
            tense.pick("may still claim", "may still have claimed")
        } else {
            tense.pick("still claims", "still claimed")
        };
        format!("({}) {} gone, but group {} of {} {claims} it", self.volume, tense.is(), self.group, self.job)
    }
}
