//! An allocation has ended, but its claim on a CSI volume is not released.

use super::support::inquiry::Inquiry;
use super::*;
use crate::doctor::cluster::tracker::storage::{TrackedClaim, VolumeHolder};
use crate::fsm::table::global;

/// A release that succeeds takes up to four entries.
const RELEASES: usize = 10;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClaimStuck {
    holder: VolumeHolder,
    /// The client status of the holder; `None` if it is gone.
    status: Option<String>,
    releases: usize,
}

impl Check for ClaimStuck {
    const INFO: CheckInfo = CheckInfo {
        blocks_others: true,
        ..CheckInfo::new(
            "claim_stuck",
            "a claim on a CSI volume whose allocation has ended, after 90 seconds or ten attempts to \
                    release it",
        )
    };
    const BEFORE_REASON: &'static str = "; ";

    fn row<'e>(key: &'e RowKey, row: &'e TableRow, cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        row.volume()?;
        let is_stuck = |claim: &TrackedClaim| {
            claim.ended.is_some_and(|ended| claim.releases >= RELEASES || cluster.has_lasted(WARN_AFTER, ended))
        };
        let stuck = Vec::from_iter(cluster.tracker.storage.claims(key).filter(|(_, claim)| is_stuck(claim)));
        let &(id, claim) = stuck.iter().min_by_key(|(_, claim)| claim.ended.map(|at| at.index))?;
        let since = claim.first_release.into_iter().chain(claim.ended).max_by_key(|at| at.index)?;
        found(move || {
            let status = cluster.state.alloc(id).map(|alloc| alloc.client_status.to_string());
            let symptom = ClaimStuck { holder: claim.holder(id, cluster), status, releases: claim.releases };
            let mut diagnosis = Diagnosis::new(since, symptom).effect(SymptomEffect::Stuck).extent(claim.releases);
            diagnosis.inquiry = Inquiry::Claim(id, claim);
            diagnosis.evidence.allocations.extend(stuck.iter().map(|(id, _)| id.to_string()));
            diagnosis
                .evidence
                .nodes
                .extend(stuck.iter().filter_map(|(_, claim)| claim.node.as_ref()).map(ToString::to_string));
            let plugin = row
                .volume()
                .map(|volume| global(&volume.plugin_id))
                .filter(|plugin| cluster.tracker.storage.unhealthy_plugins.contains_key(plugin));
            diagnosis.needing(ProblemObject::Plugin, plugin.map(|plugin| plugin.id.to_string()))
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!("{} a stuck claim, held by {}", tense.has(), self.holder)
    }

    fn reason(&self, Wording { tense, .. }: Wording) -> Option<String> {
        let attempts = match self.releases {
            0 => String::new(),
            1 => "; 1 entry tried to release it".to_owned(),
            releases => format!("; {releases} entries tried to release it"),
        };
        Some(format!("the allocation {} {}{attempts}", tense.is(), self.status.as_deref().unwrap_or("gone")))
    }
}
