//! Two live allocations of one version have the same name, and so the same `NOMAD_ALLOC_INDEX`.

use foldhash::{HashMap, HashSet};

use super::*;
use crate::doctor::job_view::AllocView;

pub struct DuplicateName;

impl Check for DuplicateName {
    fn name(&self) -> &'static str {
        "duplicate_name"
    }

    fn job<'e>(&self, job: &'e JobView<'e>) -> Option<Symptom<'e>> {
        if job.allocs.len() < 2 || job.is_on_every_node() {
            return None;
        }
        // Canaries, and the replacements of allocations that are out of reach, share a name by design.
        let counts = |alloc: &AllocView<'_>| {
            let row = alloc.row;
            let is_leaving =
                row.is_terminal() || row.client_status == "unknown" || row.disconnected || !row.next.is_empty();
            !is_leaving && !row.health.is_some_and(|health| health.canary) && alloc.tracked.number().is_some()
        };
        let mut seen = HashMap::default();
        let mut allocs = job.allocs.iter().copied().filter(counts);
        let (older, newer) =
            allocs.find_map(|alloc| Some((seen.insert((&alloc.tracked.name, alloc.version()), alloc)?, alloc)))?;
        symptom(move || {
            let [a, b] = [older, newer].map(|alloc| short(&alloc.row.id));
            let count = job.group(&newer.row.task_group).map_or(0, |group| group.count);
            let live = job.allocs_of(&newer.row.task_group).filter(|alloc| !alloc.row.is_terminal());
            let numbers: HashSet<i64> = live.filter_map(|alloc| alloc.tracked.number()).collect();
            let unused = (0..count).find(|number| !numbers.contains(number));
            let unused =
                unused.map(|number| format!(", and none is {}.{}[{number}]", job.row.key.id, newer.row.task_group));
            let text =
                format!("has two allocations named {}: {a} and {b}{}", newer.tracked.name, unused.unwrap_or_default());
            Diagnosis::error(newer.tracked.placed, text)
                .because(move || {
                    causes::versions::deployed(job.cluster, job.cluster.state.deployment(&newer.row.deployment_id)?)
                })
                .in_allocs([older.row, newer.row])
                .next_why(&newer.row.id)
        })
    }
}
