//! A service lacks allocations, and no other check can say why. Garbage collection may have removed the reason.

use super::*;
use crate::doctor::tracker::acts::ActTarget;

/// How long allocations may take to be placed, and to start.
const TO_PLACE: i64 = 10 * SECOND;
const TO_START: i64 = MINUTE;

pub struct TooFewRunning;

impl Check for TooFewRunning {
    fn name(&self) -> &'static str {
        "too_few_running"
    }

    fn role(&self) -> CheckRole {
        CheckRole::LastResort
    }

    fn job<'e>(&self, job: &'e JobView<'e>) -> Option<Symptom<'e>> {
        let cluster = job.cluster;
        let (group, counts) = job
            .short_groups()
            .min_by_key(|(_, counts)| (counts.running + counts.starting >= counts.wanted, counts.running))?;
        let is_starting = counts.running + counts.starting >= counts.wanted;
        let allocs = || job.allocs_of(&group.name);
        let since = if is_starting {
            let starting = allocs().filter(|alloc| alloc.row.client_status == "pending" && !alloc.row.is_terminal());
            starting.map(|alloc| alloc.tracked.changed).min_by_key(|at| at.index)?
        } else {
            let changed = job.row.job_modify_index;
            let logged = cluster.tracker.acts.at(&ActTarget::Job(job.row.key.clone()), changed).map(|act| act.at);
            let submitted = logged.unwrap_or_else(|| Mark::at(changed, job.spec().int("SubmitTime")));
            let ended = allocs()
                .filter(|alloc| alloc.row.is_terminal())
                .map(|alloc| alloc.tracked.stopped.unwrap_or(alloc.tracked.changed));
            // A revert keeps the old version's time, but brings an evaluation.
            let asked =
                job.pending_evals().find(|eval| eval.indexes.create == changed).map(|eval| cluster.creation_of(eval));
            ended.chain([asked.unwrap_or(submitted)]).max_by_key(|at| at.index)?
        };
        if !cluster.has_passed(if is_starting { TO_START } else { TO_PLACE }, since) {
            return None;
        }
        symptom(move || {
            let is_deploying = job.deployments().last().is_some_and(|deployment| deployment.is_active());
            let (since, reason) = match job.pending_evals().next() {
                _ if is_starting => (since, "the rest has not started yet"),
                Some(_) => (since, "an evaluation is pending"),
                None if is_deploying => (since, "a deployment is under way"),
                None => (cluster.by_now().at_the_latest(), "the state does not show why"),
            };
            let wanted = counted(counts.wanted, "allocation");
            Diagnosis::error(since, format!("runs {} of {wanted} in group {}; {reason}", counts.running, group.name))
                .warning_if(is_starting || is_deploying)
                .extent(job.scarcity())
        })
    }
}
