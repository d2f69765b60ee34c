//! Allocations went with their node, and no replacement runs yet.

use super::*;
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AllocsLost {
    /// How many allocations were lost.
    count: usize,
    /// The names of their nodes.
    nodes: NameList,
    /// True if the nodes are only disconnected, so that the allocations may still run.
    is_disconnected: bool,
}

impl Check for AllocsLost {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::ExplainsShortfall,
        plural: Some(PluralPhrase {
            present: "lost allocations (not counting system jobs)",
            past: "lost allocations (not counting system jobs)",
        }),
        noun: Some("loss of allocations"),
        family: CheckFamily::LostAllocations,
        needs_nodes: true,
        hides_downtime: true,
        ..CheckInfo::new("allocs_lost")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        // A system job does not belong on a node that is gone, so it loses nothing with it.
        let is_lost = |status: ClientStatus| status.is_out_of_contact() && !job.is_on_every_node();
        let lost = job.unsettled().iter().copied().filter(|alloc| is_lost(alloc.row.client_status()));
        // A replacement that waits for a template has a problem of its own.
        let has_blocked_replacement = |alloc: &CheckedAlloc<'_>| {
            job.cluster.health.alloc(&alloc.row.next).tasks.iter().any(|task| task.waiting.is_some())
                && job.cluster.state.alloc(&alloc.row.next).is_some_and(|next| !next.is_terminal())
        };
        let lost: Vec<_> = lost.filter(|alloc| job.is_missed(*alloc) && !has_blocked_replacement(alloc)).collect();
        let first = *lost.iter().min_by_key(|alloc| alloc.tracked.changed.index)?;
        found(move || {
            let nodes = NameList::of(lost.iter().map(|alloc| job.cluster.host_of(alloc.row)));
            let symptom = AllocsLost {
                count: lost.len(),
                nodes,
                is_disconnected: first.row.client_status() != ClientStatus::Lost,
            };
            // A job can forbid the replacement of a disconnected allocation, and then nothing waits for a node.
            let given_up: Vec<_> =
                lost.iter().copied().filter(|alloc| alloc.row.client_status() == ClientStatus::Lost).collect();
            let reaction = if first.row.client_status() == ClientStatus::Disconnected {
                Some(NomadReaction::AwaitsClient)
            } else if !job.is_replaced(first) && job.tracked.unplaced.is_none() {
                Some(NomadReaction::LeavesLost)
            } else {
                None
            };
            Diagnosis::new(first.tracked.changed, symptom)
                .decided_by(reaction.and_then(|reaction| job.setting_of(first, reaction)))
                .magnitude(lost.len())
                .effect_if(job.lacks_replacements(&given_up), SymptomEffect::Unplaced { since: first.tracked.changed })
                .set_by(move || nodes::loss(job.cluster, first.row, first.tracked.changed.index))
                .for_reason(first.row.node_id.to_string())
                .needing(ProblemObject::Node, Some(job.cluster.host_of(first.row)))
                .in_allocs(lost.iter().map(|alloc| alloc.row))
                .next_why(&first.row.id)
        })
    }

    fn words(&self, _: Tense) -> String {
        let verb = if self.is_disconnected { "lost contact with" } else { "lost" };
        format!("{verb} {} on {}", counted(self.count, "allocation"), self.nodes)
    }
}

impl Symptom {
    /// Notes that a client has returned with allocations that kept running, so they had only been out of contact.
    pub fn note_allocs_ran_on(&mut self) {
        if let Symptom::AllocsLost(lost) = self {
            lost.is_disconnected = true;
        }
    }
}
