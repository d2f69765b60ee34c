//! The scheduler finds no node for a task group.

use super::*;
use crate::acts::placement::{self, UnplacedGroup};
use crate::doctor::obstacles::Obstacles;

pub struct Unplaceable;

impl Check for Unplaceable {
    fn name(&self) -> &'static str {
        "unplaceable"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "a group that fits no node, with the resource, constraint or driver, or the holder of the port \
                    or volume. A reason that later acts have outdated is marked as old",
            severity: ManualSeverity::WarningIf("a child waits for room while its siblings run"),
        }
    }

    fn role(&self) -> CheckRole {
        CheckRole::ExplainsShortfall
    }

    fn of_several(&self, tense: Tense) -> Option<&'static str> {
        Some(tense.pick("cannot be placed", "could not be placed"))
    }

    fn quotes_nodes(&self) -> bool {
        true
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let unplaced = job.tracked.unplaced.as_ref().filter(|_| !job.row.stop)?;
        let (cluster, last) = (job.cluster, unplaced.last.index);
        let eval = cluster.state.eval(&unplaced.latest).or_else(|| cluster.state.eval(&unplaced.blocked))?;
        let groups = move || placement::of_stored(eval.origin, cluster.stored);
        let is_given_up = || {
            job.is_service()
                && job.row.job_modify_index < last
                && job.tracked.allocs.last_placed < last
                && job.unplaced_group().is_some()
        };
        // Constraints are how a system job chooses its nodes.
        let is_choosy =
            || job.rows().any(|alloc| !alloc.is_server_terminal()) && !groups().iter().any(UnplacedGroup::lacks_room);
        if (unplaced.is_superseded && !is_given_up()) || (job.is_on_every_node() && is_choosy()) {
            return None;
        }
        symptom(move || {
            let groups = groups();
            let siblings = job.row.parent().and_then(|parent| cluster.state.summary(&parent)?.children);
            let is_queued =
                groups.iter().all(UnplacedGroup::lacks_room) && siblings.is_some_and(|others| others.running > 0);
            let first = groups.first().filter(|_| !is_queued).map(|group| group.name.clone());
            let obstacles = Obstacles::of(job, groups, unplaced.last);
            let (error, needed, nodes) = (obstacles.error(), obstacles.needed.clone(), obstacles.lacking.clone());
            let text = move |t: Tense| format!("{} be placed: {}", t.pick("cannot", "could not"), obstacles.words(t));
            let mut diagnosis = Diagnosis::error(unplaced.since, text)
                .warning_if(is_queued)
                .with_error(error.filter(|_| !is_queued))
                .because(move || causes::placement::of(job, &first?, unplaced.since))
                .in_eval(&eval.id);
            diagnosis.needs = needed;
            diagnosis.evidence.nodes = nodes;
            if job.tracked.allocs.is_empty() { diagnosis } else { diagnosis.with_counts() }
        })
    }
}
