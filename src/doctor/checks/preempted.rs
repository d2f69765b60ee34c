//! Allocations made room for a job of higher priority, and no replacement runs yet.

use super::*;
use crate::cluster::acts::job_name;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Preempted {
    count: usize,
    /// The jobs that took the place of the allocations.
    by: NameList,
}

impl Check for Preempted {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::ExplainsShortfall,
        plural: Some(PluralPhrase { present: "were preempted", past: "were preempted" }),
        noun: Some("preemption"),
        ..CheckInfo::new("preempted")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let evicted = job.unsettled().iter().copied().filter(|alloc| !alloc.row.preempted_by.is_empty());
        let evicted: Vec<_> = evicted.filter(|alloc| job.is_missed(*alloc)).collect();
        let first = *evicted.iter().min_by_key(|alloc| alloc.row.alloc_modify_index)?;
        found(move || {
            let by = NameList::of(evicted.iter().map(|alloc| match job.cluster.state.alloc(&alloc.row.preempted_by) {
                Some(winner) => job_name(&winner.job_key),
                None => format!("allocation {}", short(&alloc.row.preempted_by)),
            }));
            let since = first.tracked.stopped.unwrap_or(job.cluster.by_now());
            Diagnosis::new(since, Preempted { count: evicted.len(), by })
                .magnitude(evicted.len())
                .effect_if(job.lacks_replacements(&evicted), SymptomEffect::Unplaced { since })
                .about(job, JobCauseQuery::Displacement(vec![first], job.cluster.now.index))
                .in_allocs(evicted.iter().map(|alloc| alloc.row))
                .next_why(&first.row.id)
        })
    }

    fn words(&self, _: Tense) -> String {
        format!("had {} preempted by {}", counted(self.count, "allocation"), self.by)
    }
}
