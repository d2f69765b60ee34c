//! Withdraws the claim that no job misses a dead node, unless the problems of the jobs bear it out.

use std::sync::Arc;

use foldhash::HashSet;

use crate::doctor::checks::CheckFamily;
use crate::doctor::problems::record::ProblemRecord;
use crate::doctor::types::terms::ProblemObject;

/// A job that cannot be placed may wait for any node. Another job misses the node whose loss is its cause or suspect.
pub fn withdraw_all_clears(problems: &mut [ProblemRecord]) {
    let jobs = problems.iter().filter(|problem| problem.open && problem.object_kind == ProblemObject::Job);
    let stages: Vec<_> = jobs.flat_map(ProblemRecord::stage_facts).collect();
    let is_any_unplaced =
        stages.iter().any(|stage| stage.symptom.check().info().family == CheckFamily::FailedPlacement);
    let blamed: HashSet<_> = stages.iter().filter_map(|stage| Some(stage.cause()?.index)).collect();
    for node in problems.iter_mut().filter(|problem| problem.open && problem.object_kind == ProblemObject::Node) {
        if (is_any_unplaced || node.cause.as_ref().is_some_and(|loss| blamed.contains(&loss.index)))
            && let Some(facts) = node.links.facts.as_mut().map(Arc::make_mut)
            && let Some(stage) = facts.stages.first_mut()
        {
            stage.symptom.withdraw_all_clear();
        }
    }
}
