//! Two live allocations of one version have the same name, and so the same `NOMAD_ALLOC_INDEX`.

use foldhash::HashSet;

use super::*;

pub struct DuplicateName;

impl Check for DuplicateName {
    fn name(&self) -> &'static str {
        "duplicate_name"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow { finds: "two live allocations of one version with the same name", severity: ManualSeverity::Error }
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        if job.is_on_every_node() {
            return None;
        }
        // Canaries, and the replacements of allocations that are out of reach, share a name by design.
        let counts = |alloc: &CheckedAlloc<'_>| {
            let row = alloc.row;
            let is_leaving =
                row.is_terminal() || row.client_status == "unknown" || row.disconnected || !row.next.is_empty();
            !is_leaving && !row.health.is_some_and(|health| health.canary) && alloc.tracked.number().is_some()
        };
        let namesake = |alloc: CheckedAlloc<'e>| {
            let rows = job
                .slot(alloc)
                .filter(|slot| slot.count.placed() > 1)?
                .allocs
                .iter()
                .filter_map(|id| job.cluster.state.alloc(id));
            let mut live = rows
                .map(|row| CheckedAlloc { row, tracked: job.cluster.tracker.alloc(&row.id) })
                .filter(|other| counts(other) && other.version() == alloc.version());
            live.next().zip(live.next())
        };
        let (older, newer) = job.unsettled.iter().copied().filter(counts).find_map(namesake)?;
        symptom(move || {
            let [a, b] = [older, newer].map(|alloc| short(&alloc.row.id));
            let count = job.group(&newer.row.task_group).map_or(0, |group| group.count);
            let live = job.rows().filter(|row| row.task_group == newer.row.task_group && !row.is_terminal());
            let numbers: HashSet<i64> = live.filter_map(|row| job.cluster.tracker.alloc(&row.id).number()).collect();
            let unused = (0..count).find(|number| !numbers.contains(number));
            let text = move |t: Tense| {
                let unused = unused.map(|number| {
                    format!(", and none {} {}.{}[{number}]", t.is(), job.row.key.id, newer.row.task_group)
                });
                format!(
                    "{} two allocations named {}: {a} and {b}{}",
                    t.has(),
                    newer.tracked.name,
                    unused.unwrap_or_default()
                )
            };
            Diagnosis::error(newer.tracked.placed, text)
                .because(move || {
                    causes::versions::deployed(job.cluster, job.cluster.state.deployment(&newer.row.deployment_id)?)
                })
                .in_allocs([older.row, newer.row])
                .next_why(&newer.row.id)
        })
    }
}
