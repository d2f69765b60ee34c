//! Finds the failed allocations that Nomad will not replace, and the command that replaces them.
//!
//! Nomad places an allocation only for an evaluation. A failure is therefore final if no open evaluation concerns it,
//! and no deployment will ask for one. `docs/nomad/scheduler.md` lists what makes Nomad try again.

use std::collections::HashSet;

use crate::event::EventKind;
use crate::http::Error;
use crate::model::{Alloc, Deployment, Evaluation, Group, Job};
use crate::reading::JobState;
use crate::reporter::{Reporter, quoted, short_list};
use crate::settings::Scope;
use crate::source::Source;

/// The allocations of one group that have failed for good.
pub struct Unreplaced {
    group: String,
    pub allocs: Vec<Alloc>,
    repair: Repair,
}

/// The way to get replacements for the failed allocations.
enum Repair {
    Evaluate,
    ForceReschedule,
    /// A failed deployment, or a policy that allows no rescheduling, leaves only a change of the job.
    NewVersion,
}

/// Returns the failed allocations that have no replacement yet, in the groups that may need one.
pub fn candidates<'a>(state: &'a JobState, scope: &Scope) -> Vec<&'a Alloc> {
    let job = &state.job;
    if job.stop || job.is_batch() {
        return Vec::new();
    }
    let lacks_allocs =
        |group: &&Group| group.count > 0 && (job.is_system() || state.live(&group.name).count() < group.count);
    let short_groups: Vec<_> = job.task_groups.iter().filter(lacks_allocs).collect();
    state
        .allocs
        .iter()
        .filter(|alloc| {
            alloc.awaits_replacement()
                && scope.covers(alloc)
                && short_groups.iter().any(|group| group.name == alloc.task_group)
                && state.successor(alloc).is_none()
        })
        .collect()
}

/// Returns one entry for each group in which some of the [`candidates`] have failed for good.
pub fn find(
    source: &dyn Source,
    state: &JobState,
    mut failed: Vec<&Alloc>,
    deployment: Option<&Deployment>,
    evaluations: &[Evaluation],
) -> Result<Vec<Unreplaced>, Error> {
    if failed.is_empty() {
        return Ok(Vec::new());
    }
    let job = &state.job;
    let deployment = deployment.filter(|deployment| deployment.is_of(job));
    let held_back = held_back(source, job, deployment)?;
    // An evaluation that has just ended may have replaced a failed allocation, so the allocations are read again.
    let later = JobState { job: job.clone(), allocs: source.allocs(&job.id)?, ..*state };
    failed.retain(|alloc| {
        let Some(alloc) = later.alloc(&alloc.id) else { return false };
        alloc.awaits_replacement()
            && later.successor(alloc).is_none()
            && (held_back.contains(&alloc.id) || !may_be_replaced(alloc, &later, evaluations, deployment))
    });
    let mut unreplaced = Vec::new();
    for group in &job.task_groups {
        let allocs: Vec<_> = failed.iter().copied().filter(|alloc| alloc.task_group == group.name).cloned().collect();
        if allocs.is_empty() {
            continue;
        }
        let repair = if job.is_system() {
            Repair::Evaluate
        } else if group.forbids_rescheduling() || allocs.iter().any(|alloc| held_back.contains(&alloc.id)) {
            Repair::NewVersion
        } else {
            Repair::ForceReschedule
        };
        unreplaced.push(Unreplaced { group: group.name.clone(), allocs, repair });
    }
    Ok(unreplaced)
}

/// Returns how many allocations of a group have failed for good.
pub fn count_in(unreplaced: &[Unreplaced], group: &Group) -> usize {
    unreplaced.iter().find(|failed| failed.group == group.name).map_or(0, |failed| failed.allocs.len())
}

fn may_be_replaced(
    alloc: &Alloc,
    state: &JobState,
    evaluations: &[Evaluation],
    deployment: Option<&Deployment>,
) -> bool {
    let has_attempts = state.job.group(&alloc.task_group).is_some_and(|group| group.may_reschedule(alloc));
    (has_attempts && deployment.is_some_and(Deployment::is_active))
        || evaluations.iter().any(|evaluation| can_lead_to_replacement(evaluation, alloc, state))
}

/// Returns the IDs of a failed deployment's own allocations, which no evaluation replaces. On Nomad 1.11.3, the
/// deployment of a system job holds back none.
fn held_back(source: &dyn Source, job: &Job, deployment: Option<&Deployment>) -> Result<HashSet<String>, Error> {
    match deployment {
        Some(deployment) if deployment.status == "failed" && !job.is_system() => {
            Ok(source.deployment_allocs(&deployment.id)?.into_iter().map(|alloc| alloc.id).collect())
        }
        _ => Ok(HashSet::new()),
    }
}

fn can_lead_to_replacement(evaluation: &Evaluation, alloc: &Alloc, state: &JobState) -> bool {
    match &*evaluation.status {
        "pending" => alloc.followup_eval == evaluation.id || evaluation.is_imminent(&state.allocs),
        "blocked" if state.job.is_system() => evaluation.node_id == alloc.node_id,
        "blocked" => evaluation.failed_groups.as_ref().is_none_or(|groups| groups.contains_key(&alloc.task_group)),
        _ => false,
    }
}

impl Unreplaced {
    pub fn print(&self, job: &Job, reporter: &Reporter) {
        let ids: Vec<_> = self.allocs.iter().map(|alloc| &*alloc.id).collect();
        reporter.report(EventKind::Unreplaced, &ids, &self.text(job, reporter));
    }

    pub fn text(&self, job: &Job, reporter: &Reporter) -> String {
        let names =
            short_list(self.allocs.iter().map(|alloc| format!("{} on {}", reporter.id(&alloc.id), alloc.node_name)));
        let (have, them) = if self.allocs.len() == 1 { ("has", "it") } else { ("have", "them") };
        let location = reporter.location_options();
        let index = job.job_modify_index;
        let job = quoted(&job.id);
        let repair = match self.repair {
            Repair::Evaluate => {
                format!("`nomad job eval {location}{job}` places the job on every node that can run it")
            }
            Repair::ForceReschedule => format!("`nomad job eval -force-reschedule {location}{job}` replaces {them}"),
            Repair::NewVersion => format!(
                "`nomad job inspect {location}{job} | jq '.Job.Meta.retry = \"{index}\"' | \
                 nomad job run {location}-json -check-index={index} -` replaces all allocations of the job"
            ),
        };
        let group = &self.group;
        format!(
            "{group}: {names} {have} failed, and Nomad will not replace {them}. Once the failure is fixed, {repair}"
        )
    }
}
