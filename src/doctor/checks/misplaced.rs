//! An allocation runs on a node that its job's pool, datacenters or constraints exclude.

use super::*;
use crate::doctor::causes::versions::{self, PLACEMENT};

/// The time that the scheduler may take to move it.
const GRACE: i64 = 10 * SECOND;

pub struct Misplaced;

impl Check for Misplaced {
    fn name(&self) -> &'static str {
        "misplaced"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "an allocation on a node that its job's pool, datacenters or constraints exclude",
            severity: ManualSeverity::Warning,
        }
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let (cluster, misplaced) = (job.cluster, &job.tracked.allocs.misplaced);
        let (id, &since) = misplaced.iter().min_by_key(|(_, since)| (since.time, since.index))?;
        // A rollout takes its time to replace the allocations that a new version excludes.
        let is_rolled_out = since.index == job.row.job_modify_index && job.tracked.allocs.outdated.contains(id);
        let first = cluster
            .state
            .alloc(id)
            .filter(|_| cluster.has_lasted(if is_rolled_out { TO_WARN } else { GRACE }, since))?;
        let (node, needs) = (cluster.node(&first.node_id)?, job.tracked.needs.as_ref()?.group(&first.task_group)?);
        let objection = needs.exclusion(node.tracked)?;
        symptom(move || {
            let allocs = counted(misplaced.len(), "allocation");
            let text = move |t: Tense| {
                let place = if misplaced.len() == 1 { "a node" } else { "nodes" };
                let excludes = t.pick("excludes", "excluded");
                format!(
                    "{} {allocs} on {place} that it {excludes}: {} {}",
                    t.has(),
                    node.tracked.name,
                    objection.words(node.tracked, t)
                )
            };
            Diagnosis::warning(since, text)
                .extent(misplaced.len())
                .because(move || {
                    let changed =
                        causes::nodes::last_change(node, |change| needs.is_due_to(objection, change, node.tracked));
                    let is_placed_so = since.index == first.indexes.create && !since.or_earlier;
                    let version =
                        || versions::last_change(cluster, &job.row.key, &first.task_group, &PLACEMENT, since.index);
                    changed.or_else(|| {
                        version()
                            .filter(|version| version.at.index > first.indexes.create || is_placed_so)
                            .map(|version| version.cause)
                    })
                })
                .in_allocs(misplaced.keys().filter_map(|id| Some(&**cluster.state.alloc(id)?)))
                .next_why(id)
        })
    }
}
