//! Allocations went with their node, and no replacement runs yet.

use super::*;

pub struct AllocsLost;

impl Check for AllocsLost {
    fn name(&self) -> &'static str {
        "allocs_lost"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "allocations on a node that is down or disconnected, until their replacements run",
            severity: ManualSeverity::WarningIf("the replacements are placed"),
        }
    }

    fn role(&self) -> CheckRole {
        CheckRole::ExplainsShortfall
    }

    fn of_several(&self, _: Tense) -> Option<&'static str> {
        Some("lost allocations")
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        // A system job belongs only on the nodes that are there.
        let is_lost = |status: &str| (status == "lost" || status == "unknown") && !job.is_on_every_node();
        let lost = job.unsettled.iter().copied().filter(|alloc| is_lost(alloc.row.client_status.as_str()));
        let lost: Vec<_> = lost.filter(|alloc| job.is_missed(*alloc)).collect();
        let first = *lost.iter().min_by_key(|alloc| alloc.tracked.changed.index)?;
        symptom(move || {
            let verb = if first.row.client_status == "lost" { "lost" } else { "lost contact with" };
            let nodes = listed(lost.iter().map(|alloc| job.cluster.host_of(alloc.row)));
            let text = format!("{verb} {} on {nodes}", counted(lost.len(), "allocation"));
            Diagnosis::error(first.tracked.changed, move |_| text.clone())
                .extent(lost.len())
                .warning_if(lost.iter().all(|alloc| job.is_replaced(*alloc)))
                .because(move || causes::nodes::loss(job.cluster, first.row, first.tracked.changed.index))
                .needing(ProblemObject::Node, Some(job.cluster.host_of(first.row)))
                .in_allocs(lost.iter().map(|alloc| alloc.row))
                .next_why(&first.row.id)
        })
    }
}
