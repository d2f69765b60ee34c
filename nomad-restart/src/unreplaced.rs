//! Finds the failed allocations that Nomad will not replace, and the command that replaces them.
//!
//! Nomad places an allocation only for an evaluation. A failure is therefore final if no open evaluation concerns it,
//! and no deployment will ask for one. `docs/nomad/scheduler.md` lists what makes Nomad try again.

use std::collections::HashSet;

use crate::event::EventKind;
use crate::http::Error;
use crate::model::{Alloc, Deployment, Evaluation, Group, Job};
use crate::reading::JobNow;
use crate::reporter::{Say, quoted, short_list};
use crate::settings::Scope;
use crate::source::Source;

/// The allocations of one group that have failed for good.
pub struct Unreplaced {
    group: String,
    pub allocs: Vec<Alloc>,
    repair: Repair,
}

enum Repair {
    Evaluate,
    ForceReschedule,
    /// A failed deployment, or a policy that allows no rescheduling, leaves only a change of the job.
    NewVersion,
}

/// Returns the failed allocations that the job misses, and that have no replacement yet.
pub fn candidates<'a>(now: &'a JobNow, scope: &Scope) -> Vec<&'a Alloc> {
    let job = &now.job;
    if job.stop || job.is_batch() {
        return Vec::new();
    }
    let lacks_allocs =
        |group: &&Group| group.count > 0 && (job.is_system() || now.live(&group.name).count() < group.count);
    let short_groups: Vec<_> = job.task_groups.iter().filter(lacks_allocs).collect();
    now.allocs
        .iter()
        .filter(|alloc| {
            alloc.awaits_replacement()
                && scope.covers(alloc)
                && short_groups.iter().any(|group| group.name == alloc.task_group)
                && now.successor(alloc).is_none()
        })
        .collect()
}

/// Returns one entry for each group in which some of the [`candidates`] have failed for good.
pub fn find(
    source: &dyn Source,
    now: &JobNow,
    mut failed: Vec<&Alloc>,
    deployment: Option<&Deployment>,
    evaluations: &[Evaluation],
) -> Result<Vec<Unreplaced>, Error> {
    if failed.is_empty() {
        return Ok(Vec::new());
    }
    let job = &now.job;
    let deployment = deployment.filter(|deployment| deployment.is_of(job));
    let held_back = held_back(source, job, deployment)?;
    // An evaluation that has just ended may have replaced one, so the allocations are read again.
    let later = JobNow { job: job.clone(), allocs: source.allocs(&job.id)?, ..*now };
    failed.retain(|alloc| {
        let Some(alloc) = later.alloc(&alloc.id) else { return false };
        alloc.awaits_replacement()
            && later.successor(alloc).is_none()
            && (held_back.contains(&alloc.id) || !may_be_replaced(alloc, &later, evaluations, deployment))
    });
    let groups = job.task_groups.iter().map(|group| {
        let allocs: Vec<_> = failed.iter().copied().filter(|alloc| alloc.task_group == group.name).cloned().collect();
        let repair = if job.is_system() {
            Repair::Evaluate
        } else if group.forbids_rescheduling() || allocs.iter().any(|alloc| held_back.contains(&alloc.id)) {
            Repair::NewVersion
        } else {
            Repair::ForceReschedule
        };
        Unreplaced { group: group.name.clone(), allocs, repair }
    });
    Ok(groups.filter(|group| !group.allocs.is_empty()).collect())
}

/// Returns how many allocations of a group have failed for good.
pub fn count_in(unreplaced: &[Unreplaced], group: &Group) -> usize {
    unreplaced.iter().find(|failed| failed.group == group.name).map_or(0, |failed| failed.allocs.len())
}

fn may_be_replaced(alloc: &Alloc, now: &JobNow, evaluations: &[Evaluation], deployment: Option<&Deployment>) -> bool {
    let has_attempts = now.job.group(&alloc.task_group).is_some_and(|group| group.may_reschedule(alloc));
    (has_attempts && deployment.is_some_and(Deployment::is_active))
        || evaluations.iter().any(|evaluation| may_replace(evaluation, alloc, now))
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

fn may_replace(evaluation: &Evaluation, alloc: &Alloc, now: &JobNow) -> bool {
    match &*evaluation.status {
        "pending" => alloc.followup_eval == evaluation.id || evaluation.is_imminent(&now.allocs),
        "blocked" if now.job.is_system() => evaluation.node_id == alloc.node_id,
        "blocked" => evaluation.failed_groups.as_ref().is_none_or(|groups| groups.contains_key(&alloc.task_group)),
        _ => false,
    }
}

impl Unreplaced {
    pub fn print(&self, job: &Job, say: &Say) {
        let ids: Vec<_> = self.allocs.iter().map(|alloc| &*alloc.id).collect();
        say.fact(EventKind::Unreplaced, &ids, &self.text(job, say));
    }

    pub fn text(&self, job: &Job, say: &Say) -> String {
        let names = short_list(self.allocs.iter().map(|alloc| format!("{} on {}", say.id(&alloc.id), alloc.node_name)));
        let (have, them) = if self.allocs.len() == 1 { ("has", "it") } else { ("have", "them") };
        let (place, job, index) = (say.location_options(), quoted(&job.id), job.job_modify_index);
        let repair = match self.repair {
            Repair::Evaluate => format!("`nomad job eval {place}{job}` places the job on every node that can run it"),
            Repair::ForceReschedule => format!("`nomad job eval -force-reschedule {place}{job}` replaces {them}"),
            Repair::NewVersion => format!(
                "`nomad job inspect {place}{job} | jq '.Job.Meta.retry = \"{index}\"' | \
                 nomad job run {place}-json -check-index={index} -` replaces all allocations of the job"
            ),
        };
        let group = &self.group;
        format!("{group}: {names} {have} failed, and Nomad will not replace {them}. Once the fault is fixed, {repair}")
    }
}
