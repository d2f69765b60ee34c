//! An allocation has ended, but its claim on a CSI volume is not released.

use super::*;
use crate::cluster::acts::job_name;
use crate::cluster::acts::storage::ClaimState;
use crate::cluster::model::dependencies::JobDependency;
use crate::doctor::cluster::tracker::storage::{TrackedClaim, VolumeHolder};
use crate::doctor::types::cause_query::CauseQuery;
use crate::fsm::csi::Volume;
use crate::fsm::table::global;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClaimStuck {
    /// The allocation that holds the claim.
    holder: VolumeHolder,
    /// The client status of the holder; `None` if it is gone.
    status: Option<String>,
    /// How many entries have tried to release the claim.
    releases: usize,
    #[serde(default)]
    controller: Option<AwaitedController>,
}

/// The controller that has to detach the volume before the claim can be released.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct AwaitedController {
    plugin: String,
    /// The jobs that provide the controller.
    jobs: NameList,
    /// True if the node has already detached the volume. If it is false, the log does not show how far the release has
    /// come.
    is_last_step: bool,
}

impl AwaitedController {
    /// Returns `None` if the plugin has no controller, or if the release is known not to wait for it.
    fn of(volume: &Volume, claim: &TrackedClaim, cluster: &ClusterView<'_>) -> Option<Self> {
        let plugin = cluster.state.as_far_as_known(|| cluster.plugin_of(volume));
        let is_required = plugin.map_or(volume.plugin.controller_required, |plugin| plugin.controller_required);
        // Only the log counts here, because neither a printed state nor the API shows the step of a release.
        let is_last_step = claim.detached == Some(ClaimState::NodeDetached);
        let is_step_unknown = claim.releases == 0 && claim.taken.or_earlier;
        if !is_required || !(is_last_step || is_step_unknown) {
            return None;
        }
        let plugin = volume.plugin_id.to_string();
        let jobs =
            NameList::of(cluster.jobs_providing(JobDependency::Controller(plugin.clone())).into_iter().map(job_name));
        Some(AwaitedController { plugin, jobs, is_last_step })
    }

    fn words(&self, tense: Tense) -> String {
        let jobs = if self.jobs.is_empty() { String::new() } else { format!(" (provided by {})", self.jobs) };
        let controller = format!("the controller of CSI plugin {}{jobs}", self.plugin);
        let has = tense.has();
        if self.is_last_step {
            format!("; the node {has} detached the volume, but {controller} {has} not")
        } else {
            format!("; the node and then {controller} must detach the volume")
        }
    }
}

impl Check for ClaimStuck {
    const INFO: CheckInfo =
        CheckInfo { blocks_others: true, has_answer_in_reason: true, ..CheckInfo::new("claim_stuck") };
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };
    const BEFORE_REASON: &'static str = "; ";

    fn row<'e>(key: &'e RowKey, row: &'e TableRow, cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        let volume = row.volume()?;
        let stuck: Vec<_> = cluster.tracker.storage.claims(key).filter(|(_, claim)| cluster.is_stuck(claim)).collect();
        let &(id, claim) = stuck.iter().min_by_key(|(_, claim)| claim.ended.map(|at| at.index))?;
        let since = claim.first_release.into_iter().chain(claim.ended).max_by_key(|at| at.index)?;
        found(move || {
            let status = cluster.state.alloc(id).map(|alloc| alloc.client_status.to_string());
            let controller = AwaitedController::of(volume, claim, cluster);
            let symptom =
                ClaimStuck { holder: claim.holder(id, cluster), status, releases: claim.releases, controller };
            let mut diagnosis = Diagnosis::new(since, symptom).effect(SymptomEffect::Stuck).magnitude(claim.releases);
            diagnosis.cause_query = CauseQuery::Claim(key, id, claim);
            let evidence = &mut diagnosis.finding.evidence;
            evidence.allocations.extend(stuck.iter().map(|(id, _)| id.to_string()));
            evidence.nodes.extend(stuck.iter().filter_map(|(_, claim)| claim.node.as_ref()).map(ToString::to_string));
            let is_plugin_unhealthy =
                cluster.tracker.storage.unhealthy_plugins.contains_key(&global(&volume.plugin_id));
            diagnosis.needing(ProblemObject::Plugin, is_plugin_unhealthy.then(|| volume.plugin_id.to_string()))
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
        let controller = self.controller.as_ref().map(|controller| controller.words(tense)).unwrap_or_default();
        Some(format!(
            "the allocation {} {}{attempts}{controller}",
            tense.is(),
            self.status.as_deref().unwrap_or("gone")
        ))
    }
}
