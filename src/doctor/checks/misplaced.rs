//! An allocation runs on a node that its job's pool, datacenters or constraints exclude.

use super::support::obstacles::UnfitNode;
use super::*;
use crate::cluster::placement::need::{Hurdle, Need};
use crate::fsm::table::TableName;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Misplaced {
    count: usize,
    /// The node of the first of these allocations, and why it does not fit.
    unfit: Option<UnfitNode>,
}

impl Check for Misplaced {
    const INFO: CheckInfo = CheckInfo { has_answer_in_reason: true, ..CheckInfo::new("misplaced") };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Never,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let cluster = job.cluster;
        let misplaced = &job.tracked.allocs.misplaced;
        // Without the rows of the nodes, any working allocation could be misplaced unseen.
        if !job.tracked.allocs.working_on.is_empty() {
            cluster.state.depend_on_job(TableName::Nodes, &job.row.key);
        }
        let (id, &since) = misplaced.iter().min_by_key(|(_, since)| (since.time, since.index))?;
        // A rollout takes its time to replace the allocations that a new version excludes.
        let is_rolled_out = since.index == job.row.job_modify_index && job.tracked.allocs.outdated.contains(id);
        let first = cluster.state.alloc(id)?;
        if !cluster.has_lasted(if is_rolled_out { WARN_AFTER } else { TIME_TO_PLACE }, since) {
            return None;
        }
        let node = cluster.node(&first.node_id)?;
        let needs = job.tracked.needs.as_ref()?.group(&first.task_group)?;
        // The node may fit again by now.
        needs.exclusion(node.tracked)?;
        found(move || {
            let unfit = UnfitNode::of(job, &first.task_group, node, |unmet| {
                unmet.hurdle() == Hurdle::Excluded || matches!(unmet.need, Need::Feature { .. })
            });
            Diagnosis::new(since, Misplaced { count: misplaced.len(), unfit })
                .magnitude(misplaced.len())
                .about(job, JobCauseQuery::Misplacement(first))
                .in_allocs(misplaced.keys().filter_map(|id| Some(&**cluster.state.alloc(id)?)))
                .next_why(id)
        })
    }

    fn words(&self, tense: Tense) -> String {
        let allocs = counted(self.count, "allocation");
        let place = if self.count == 1 { "a node" } else { "nodes" };
        format!("{} {allocs} on {place} that it {}", tense.has(), tense.pick("excludes", "excluded"))
    }

    fn reason(&self, Wording { tense, .. }: Wording) -> Option<String> {
        Some(self.unfit.as_ref()?.words(tense))
    }
}
