//! An allocation has ended, but its claim on a CSI volume is not released.

use super::*;
use crate::doctor::tracker::storage::TrackedClaim;
use crate::fsm::table::global;

/// A release that succeeds takes up to four entries.
const RELEASES: usize = 10;

pub struct ClaimStuck;

impl Check for ClaimStuck {
    fn name(&self) -> &'static str {
        "claim_stuck"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "a claim on a CSI volume whose allocation has ended, after 90 seconds or ten attempts to \
                    release it",
            severity: ManualSeverity::Error,
        }
    }

    fn blocks_others(&self) -> bool {
        true
    }

    fn row<'e>(&self, key: &'e RowKey, row: &'e TableRow, cluster: &'e ClusterView<'e>) -> Option<Symptom<'e>> {
        row.volume()?;
        let is_stuck = |claim: &TrackedClaim| {
            claim.ended.is_some_and(|ended| claim.releases >= RELEASES || cluster.has_lasted(TO_WARN, ended))
        };
        let stuck = Vec::from_iter(cluster.tracker.storage.claims(key).filter(|(_, claim)| is_stuck(claim)));
        let &(id, claim) = stuck.iter().min_by_key(|(_, claim)| claim.ended.map(|at| at.index))?;
        let since = claim.first_release.into_iter().chain(claim.ended).max_by_key(|at| at.index)?;
        symptom(move || {
            let fate = cluster.state.alloc(id).map_or("gone", |alloc| alloc.client_status.as_str());
            let attempts = match claim.releases {
                0 => String::new(),
                1 => "; 1 entry tried to release it".to_owned(),
                releases => format!("; {releases} entries tried to release it"),
            };
            let holder = claim.holder(id, cluster);
            let text = move |t: Tense| {
                format!("{} a stuck claim, held by {holder}; the allocation {} {fate}{attempts}", t.has(), t.is())
            };
            let mut diagnosis = Diagnosis::error(since, text)
                .extent(claim.releases)
                .because(move || causes::storage::of_claim(cluster, id, claim));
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
}
