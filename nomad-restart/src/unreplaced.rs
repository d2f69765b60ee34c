//! Finds the failed allocations that Nomad will not replace, and the command that replaces them.
//!
//! Nomad places an allocation only for an evaluation. A failure is therefore final if no open evaluation concerns it,
//! and no deployment will ask for one. `docs/nomad/scheduler.md` lists what makes Nomad try again.

use std::collections::HashSet;

use crate::api::Api;
use crate::event::EventKind;
use crate::http::Error;
use crate::model::{Alloc, Deployment, Evaluation, Group, Job};
use crate::observe::JobNow;
use crate::say::{Say, quoted};
use crate::settings::Scope;
use crate::source::Source;

/// A text names at most this many allocations, so that its command fits into the note of the record.
const MOST_NAMED: usize = 10;

pub const NOTHING_RUNS: &str = "no allocation is running in the groups to restart";

/// The allocations of one group that have failed for good.
pub struct Unreplaced<'n> {
    job: &'n Job,
    pub group: &'n Group,
    pub allocs: Vec<&'n Alloc>,
    repair: Repair,
}

#[derive(PartialEq)]
enum Repair {
    Evaluate,
    ForceReschedule,
    /// A failed deployment, or a policy that allows no rescheduling, leaves only a change of the job.
    NewVersion,
}

/// Returns one entry for each group that has such allocations. It sends no request unless an allocation has failed.
pub fn find<'n>(api: &Api, now: &'n JobNow, scope: &Scope) -> Result<Vec<Unreplaced<'n>>, Error> {
    let job = &now.job;
    let lacks_allocs = |group: &&Group| group.count > 0 && now.live(&group.name).count() < now.want(group);
    let short_groups = Vec::from_iter(job.task_groups.iter().filter(lacks_allocs));
    let mut failed = Vec::from_iter(now.allocs.iter().filter(|alloc| {
        alloc.awaits_replacement()
            && scope.covers(alloc)
            && short_groups.iter().any(|group| group.name == alloc.task_group)
            && now.successor(alloc, 0).is_none()
    }));
    if failed.is_empty() || job.stop {
        return Ok(Vec::new());
    }
    let deployment = api.deployment(&job.id)?.filter(|deployment| deployment.is_of(job));
    let held_back = held_back(api, job, deployment.as_ref())?;
    let evaluations = api.evaluations(&job.id)?;
    // An evaluation that has just ended may have replaced one, so the allocations are read again.
    let later = JobNow { job: job.clone(), allocs: api.allocs(&job.id)?, watched_for: now.watched_for };
    failed.retain(|alloc| {
        let Some(alloc) = later.alloc(&alloc.id) else { return false };
        alloc.awaits_replacement()
            && later.successor(alloc, 0).is_none()
            && (held_back.contains(&alloc.id) || !may_be_replaced(alloc, &later, &evaluations, deployment.as_ref()))
    });
    let groups = job.task_groups.iter().map(|group| {
        let allocs = Vec::from_iter(failed.iter().copied().filter(|alloc| alloc.task_group == group.name));
        let repair = if job.is_system() {
            Repair::Evaluate
        } else if group.forbids_rescheduling() || allocs.iter().any(|alloc| held_back.contains(&alloc.id)) {
            Repair::NewVersion
        } else {
            Repair::ForceReschedule
        };
        Unreplaced { job, group, allocs, repair }
    });
    Ok(groups.filter(|group| !group.allocs.is_empty()).collect())
}

/// Returns how many allocations of a group have failed for good.
pub fn count_in(unreplaced: &[Unreplaced], group: &Group) -> usize {
    unreplaced.iter().find(|failed| failed.group.name == group.name).map_or(0, |failed| failed.allocs.len())
}

fn may_be_replaced(alloc: &Alloc, now: &JobNow, evaluations: &[Evaluation], deployment: Option<&Deployment>) -> bool {
    let has_attempts = now.job.group(&alloc.task_group).is_some_and(|group| group.may_reschedule(alloc));
    (has_attempts && deployment.is_some_and(Deployment::is_active))
        || evaluations.iter().any(|evaluation| may_replace(evaluation, alloc, now))
}

/// Returns the IDs of a failed deployment's own allocations, which no evaluation replaces. On Nomad 1.11.3, the
/// deployment of a system job holds back none.
fn held_back(api: &Api, job: &Job, deployment: Option<&Deployment>) -> Result<HashSet<String>, Error> {
    match deployment {
        Some(deployment) if deployment.status == "failed" && !job.is_system() => {
            Ok(api.deployment_allocs(&deployment.id)?.into_iter().map(|alloc| alloc.id).collect())
        }
        _ => Ok(HashSet::new()),
    }
}

fn may_replace(evaluation: &Evaluation, alloc: &Alloc, now: &JobNow) -> bool {
    match &*evaluation.status {
        // A delayed evaluation is only for the allocations that name it.
        "pending" => {
            alloc.followup_eval == evaluation.id || now.allocs.iter().all(|other| other.followup_eval != evaluation.id)
        }
        "blocked" if now.job.is_system() => evaluation.node_id == alloc.node_id,
        "blocked" => evaluation.failed_groups.as_ref().is_none_or(|groups| groups.contains_key(&alloc.task_group)),
        _ => false,
    }
}

impl Unreplaced<'_> {
    pub fn needs_only_evaluation(&self) -> bool {
        self.repair == Repair::Evaluate
    }

    pub fn print(&self, say: &Say) {
        let ids = Vec::from_iter(self.allocs.iter().map(|alloc| &*alloc.id));
        say.fact(EventKind::Unreplaced, &ids, &self.text(say));
    }

    pub fn text(&self, say: &Say) -> String {
        let named = self.allocs.iter().take(MOST_NAMED);
        let mut names =
            Vec::from_iter(named.map(|alloc| format!("{} on {}", say.id(&alloc.id), alloc.node_name))).join(", ");
        if self.allocs.len() > MOST_NAMED {
            names += &format!(" and {} more", self.allocs.len() - MOST_NAMED);
        }
        let (have, them) = if self.allocs.len() == 1 { ("has", "it") } else { ("have", "them") };
        let (place, job, index) = (say.location_options(), quoted(&self.job.id), self.job.job_modify_index);
        let repair = match self.repair {
            Repair::Evaluate => format!("`nomad job eval {place}{job}` places the job on every node that can run it"),
            Repair::ForceReschedule => format!("`nomad job eval -force-reschedule {place}{job}` replaces {them}"),
            Repair::NewVersion => format!(
                "`nomad job inspect {place}{job} | jq '.Job.Meta.retry = \"{index}\"' | \
                 nomad job run {place}-json -check-index={index} -` replaces all allocations of the job"
            ),
        };
        let group = &self.group.name;
        format!("{group}: {names} {have} failed, and Nomad will not replace {them}. Once the fault is fixed, {repair}")
    }
}
