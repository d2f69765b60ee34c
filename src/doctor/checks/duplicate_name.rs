//! Two live allocations of one version have the same name, and so the same `NOMAD_ALLOC_INDEX`.

use foldhash::HashSet;

use super::*;
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DuplicateName {
    name: String,
    /// The short ID of the older allocation.
    older: String,
    newer: String,
    /// A name that no live allocation has.
    unused: Option<String>,
    /// How many allocations the group runs, if those are more than it wants.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    copies: Option<RunningCopies>,
}

impl Check for DuplicateName {
    const INFO: CheckInfo = CheckInfo::new("duplicate_name");
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Never,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };
    const BEFORE_REASON: &'static str = "; ";

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        if job.is_on_every_node() {
            return None;
        }
        // Canaries, and the replacements of allocations that are out of reach, share a name by design.
        let should_be_unique = |alloc: &CheckedAlloc<'_>| {
            let row = alloc.row;
            let is_leaving = row.is_terminal()
                || row.client_status() == ClientStatus::Disconnected
                || row.disconnected
                || job.cluster.has_replacement(row);
            !is_leaving && !row.health.is_some_and(|health| health.canary) && alloc.tracked.number().is_some()
        };
        let first_two_with_name = |alloc: CheckedAlloc<'e>| {
            let slot = job.slot(alloc).filter(|slot| slot.count.placed() > 1)?;
            let rows = slot.allocs.iter().filter_map(|id| job.cluster.state.alloc(id));
            let mut live = rows
                .map(|row| CheckedAlloc { row, tracked: job.cluster.health.alloc(&row.id) })
                .filter(|other| should_be_unique(other) && other.version() == alloc.version());
            live.next().zip(live.next())
        };
        let (older, newer) = job.unsettled().iter().copied().filter(should_be_unique).find_map(first_two_with_name)?;
        found(move || {
            let count = job.group(&newer.row.task_group).map_or(0, |group| group.count);
            let live = job.rows().filter(|row| row.task_group == newer.row.task_group && !row.is_terminal());
            let numbers: HashSet<i64> = live.filter_map(|row| job.cluster.health.alloc(&row.id).number()).collect();
            let unused = (0..count).find(|number| !numbers.contains(number));
            let symptom = DuplicateName {
                copies: job.running_copies(&newer.row.task_group),
                name: newer.tracked.name.to_string(),
                older: short(&older.row.id),
                newer: short(&newer.row.id),
                unused: unused.map(|number| format!("{}.{}[{number}]", job.row.key.id, newer.row.task_group)),
            };
            let deployment = job.cluster.state.deployment(&newer.row.deployment_id);
            Diagnosis::new(newer.tracked.placed, symptom)
                .effect(SymptomEffect::Stuck)
                .about(job, deployment.map(|deployment| JobCauseQuery::Rollout(deployment)))
                .in_allocs([older.row, newer.row])
                .next_why(&newer.row.id)
        })
    }

    fn words(&self, tense: Tense) -> String {
        let DuplicateName { name, older, newer, unused, .. } = self;
        let unused = unused.as_ref().map(|unused| format!(", and none {} {unused}", tense.is())).unwrap_or_default();
        format!("{} two allocations named {name}: {older} and {newer}{unused}", tense.has())
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        Some(self.copies?.words(wording.tense))
    }
}
