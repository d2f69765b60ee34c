//! Allocations run, but had not passed their health checks by the deadline of their deployment.

use super::*;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChecksFailed {
    /// The short IDs of the allocations.
    allocs: NameList,
    /// The nodes on which a system job has the symptom.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    nodes: Option<NameList>,
}

impl Check for ChecksFailed {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::ExplainsShortfall,
        plural: Some(PluralPhrase {
            present: "have not passed their health checks",
            past: "failed their health checks",
        }),
        ..CheckInfo::new("checks_failed")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        // A canary beside working allocations has taken nobody's place, so it does not explain what their group lacks.
        let is_extra = |alloc: &CheckedAlloc<'_>| alloc.is_canary() && job.counts(&alloc.row.task_group).working > 0;
        let allocs: Vec<_> = job.unhealthy().filter(|alloc| job.is_group_short(*alloc) && !is_extra(alloc)).collect();
        let first = *allocs.first()?;
        found(move || {
            let symptom = ChecksFailed {
                allocs: NameList::of(allocs.iter().map(|alloc| short(&alloc.row.id))),
                nodes: job.nodes_to_name(allocs.iter().copied()),
            };
            let since = first.tracked.running_since().or(first.tracked.failed_checks.as_deref().copied());
            Diagnosis::new(since.unwrap_or(job.cluster.by_now()), symptom)
                .magnitude(allocs.len())
                .decided_by(job.setting_of(first, NomadReaction::CallsUnhealthy))
                .about(job, JobCauseQuery::Delay(first))
                .in_allocs(allocs.iter().map(|alloc| alloc.row))
                .next_why(&first.row.id)
        })
    }

    fn words(&self, tense: Tense) -> String {
        tense.pick("has not been seen to pass its health checks", "failed its health checks").to_owned()
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        let noun = if self.allocs.len() == 1 { "allocation" } else { "allocations" };
        let outlook = wording
            .tense
            .pick("; it may have recovered since, which the log would not show, and a healthy deployment or a stop clears this", "");
        let nodes = self.nodes.as_ref().map(|nodes| format!(" on {nodes}")).unwrap_or_default();
        Some(format!("{noun} {}{nodes} had not passed them by the deadline{outlook}", self.allocs))
    }
}
