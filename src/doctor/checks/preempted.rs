//! Allocations made room for a job of higher priority, and no replacement runs yet.

use super::*;
use crate::acts::job_name;

pub struct Preempted;

impl Check for Preempted {
    fn name(&self) -> &'static str {
        "preempted"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "preempted allocations, until their replacements run, with the job that took their place",
            severity: ManualSeverity::WarningIf("the replacements are placed"),
        }
    }

    fn role(&self) -> CheckRole {
        CheckRole::ExplainsShortfall
    }

    fn of_several(&self, _: Tense) -> Option<&'static str> {
        Some("were preempted")
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let evicted = job.unsettled.iter().copied().filter(|alloc| !alloc.row.preempted_by.is_empty());
        let evicted: Vec<_> = evicted.filter(|alloc| job.is_missed(*alloc)).collect();
        let first = *evicted.iter().min_by_key(|alloc| alloc.row.alloc_modify_index)?;
        symptom(move || {
            let by = listed(evicted.iter().map(|alloc| match job.cluster.state.alloc(&alloc.row.preempted_by) {
                Some(winner) => job_name(&winner.job_key),
                None => format!("allocation {}", short(&alloc.row.preempted_by)),
            }));
            let text = format!("had {} preempted by {by}", counted(evicted.len(), "allocation"));
            Diagnosis::error(first.tracked.stopped.unwrap_or(job.cluster.by_now()), move |_| text.clone())
                .extent(evicted.len())
                .warning_if(evicted.iter().all(|alloc| job.is_replaced(*alloc)))
                .because(move || causes::placement::preemption(job.cluster, first.row))
                .in_allocs(evicted.iter().map(|alloc| alloc.row))
                .next_why(&first.row.id)
        })
    }
}
