//! Proposes the acts that bear on a symptom, each with the evidence for and against it. No finder chooses a cause.
//!
//! - `tasks.rs` answers for a task that fails or waits, with `updates.rs`, `hosts.rs`, `variables.rs` and
//!   `services.rs`.
//! - `placement.rs` answers for a group that does not fit, with `requirements.rs`, `capacity/`, `ports.rs` and
//!   `storage.rs`.
//! - `deployments.rs` answers for a deployment that fails or waits, and for the allocations that an update replaced.
//! - `providers.rs` goes on to the job that provides a service or a plugin.

mod capacity;
mod deployments;
mod hosts;
pub mod placement;
mod ports;
mod providers;
mod requirements;
mod services;
mod storage;
mod tasks;
mod updates;
mod variables;

use super::candidate::Candidate;
use super::evidence::CauseEvidence;
use crate::cluster::health::Mark;
use crate::doctor::cluster::acts::{ActChange, KnownAct};
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::types::cause_query::{CauseQuery, JobCauseQuery};
use providers::RootSearch;

/// Returns the candidates for a symptom that began at `since`. The query is the question that its check has asked.
pub fn candidates<'e>(cause_query: CauseQuery<'e>, since: Mark, cluster: &'e ClusterView<'e>) -> Vec<Candidate> {
    match cause_query {
        CauseQuery::Nothing => Vec::new(),
        CauseQuery::Act(look_up) => look_up().map(of_state).into_iter().collect(),
        CauseQuery::Claim(volume, holder, claim) => storage::of_claim(cluster, volume, holder, claim),
        CauseQuery::Plugin(plugin) => storage::of_plugin(cluster, plugin, since),
        CauseQuery::Job(job, cause_query) => of_job(job, cause_query, since),
    }
}

/// Proposes the act that set a state. A snapshot shows who last saved a setting, but not who switched it on.
fn of_state(act: KnownAct) -> Candidate {
    let may_be_older = matches!(act.what.change, ActChange::SwitchedOn { is_exact: false, .. });
    Candidate::new(act, CauseEvidence::SetState).with_if(may_be_older, CauseEvidence::UnseenActs)
}

fn of_job<'e>(job: &'e CheckedJob<'e>, cause_query: JobCauseQuery<'e>, since: Mark) -> Vec<Candidate> {
    match cause_query {
        JobCauseQuery::TaskFailure(failing) => tasks::of_failure(job, failing, &RootSearch::default()),
        JobCauseQuery::FailedRuns(runs) => tasks::of_runs(job, runs),
        JobCauseQuery::Delay(alloc) => tasks::of_delay(job, alloc, since, &RootSearch::default()),
        JobCauseQuery::TemplateRestarts { alloc, task, last } => {
            variables::of_restarts(job, alloc, task, [since, last])
        }
        JobCauseQuery::Placement => placement::of_job(job),
        JobCauseQuery::NoNode { group } => placement::of_absence(job, group, since),
        JobCauseQuery::MissingAlloc { group, node: None } => placement::of_loss(job, group),
        JobCauseQuery::MissingAlloc { group, node: Some(node) } => placement::of_removal(job, group, node),
        JobCauseQuery::Displacement(allocs, by) => placement::interruptions(job.cluster, &allocs, by),
        JobCauseQuery::Replacement { version, entry } => deployments::of_replacement(job, version, entry),
        JobCauseQuery::Misplacement(alloc) => requirements::of_misplacement(job, alloc, since),
        JobCauseQuery::FailedDeployment(deployment) => deployments::of_failure(job, deployment, since),
        JobCauseQuery::Promotion(deployment) => deployments::deployed(job, deployment, CauseEvidence::SetState, since),
        JobCauseQuery::Rollout(deployment) => deployments::deployed(job, deployment, CauseEvidence::CameBefore, since),
        JobCauseQuery::BlockingRun(run) if job.cluster.health.job(&run.key).unplaced.is_some() => {
            placement::of_job(&CheckedJob::new(job.cluster, run))
        }
        JobCauseQuery::BlockingRun(_) => updates::of_long_run(job, since.index).into_iter().collect(),
    }
}
