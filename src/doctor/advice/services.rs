//! The advice on stale and missing registrations of services, and on a provider that is down but is not a suspect.
//!
//! A *provider* is a job that offers a service which another job reads.

use super::steps::CommandScope;
use crate::cluster::acts::job_name;
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::cause::CauseLink;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::checks::Symptom;
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::problems::hint::ProblemHint;
use crate::doctor::problems::record::ProblemRecord;
use crate::doctor::problems::repair::{ProblemRepair, RepairBasis, RepairKind};
use crate::doctor::types::commands::NomadCommand;
use crate::fsm::table::RowKey;
use crate::types::JobKey;

/// Advises deleting a stale registration, once it is an error. Until then, its client may still delete it.
pub fn add_deletion(registration: &RowKey, problem: &mut ProblemRecord, cluster: &ClusterView<'_>) {
    if !problem.is_open_error() {
        return;
    }
    let command =
        NomadCommand::new("service delete").in_region(&cluster.region()).in_namespace(&registration.namespace);
    let command = command.with(&problem.object).with(&registration.id).line();
    problem.repair = Some(ProblemRepair { kind: RepairKind::DeleteService, command, note: None });
    problem.links.repair_basis = Some(RepairBasis::State);
}

pub fn add_hints<'e>(job: &JobKey, problem: &mut ProblemRecord, cluster: &'e ClusterView<'e>) {
    let restart = restart_hint(job, problem, cluster);
    let provider = earlier_outage(problem).or_else(|| undated_provider(job, problem, cluster));
    problem.links.hints.extend([restart, provider].into_iter().flatten());
}

/// Returns the hint to restart an allocation whose service has lost its registration.
fn restart_hint(job: &JobKey, problem: &ProblemRecord, cluster: &ClusterView<'_>) -> Option<ProblemHint> {
    let Symptom::ServiceUnregistered(missing) = &problem.stage_facts().next()?.symptom else { return None };
    let scope = CommandScope { region: &cluster.region(), job };
    let command = scope.in_namespace("alloc restart").with(missing.allocs.shown().next()?).line();
    let others = if missing.allocs.len() > 1 { " Restart the other allocations after it, one at a time." } else { "" };
    Some(ProblemHint::new(
        "",
        command,
        format!(" registers the service of {} again, but interrupts its tasks.{others}", job_name(job)),
    ))
}

/// Returns a provider's outage that is not suspected, because a later act changed the job itself.
pub(super) fn outranked_outage(problem: &ProblemRecord) -> Option<&Candidate> {
    let cause = problem.cause.as_ref().filter(|cause| !cause.is_proven() && cause.through.is_none())?;
    let candidates = problem.stage_facts().flat_map(|stage| stage.explanation.candidates.iter());
    let mut outages =
        candidates.filter(|candidate| candidate.is_suspect() && candidate.has(CauseEvidence::ServiceDown));
    outages.find(|outage| cause.at().is_after(outage.act.at()))
}

/// Returns the hint that a service which the job reads was down before the suspect act.
fn earlier_outage(problem: &ProblemRecord) -> Option<ProblemHint> {
    let CauseLink::ServiceDown { service, reader, .. } = outranked_outage(problem)?.links.last()? else { return None };
    Some(ProblemHint::plain(format!("{reader} reads the service {service}, which was down too, but may not need it.")))
}

/// Returns the hint that a provider is down too, if a running cluster does not show since when. Such a provider is no
/// suspect, although it may have failed first.
fn undated_provider<'e>(job: &JobKey, problem: &ProblemRecord, cluster: &'e ClusterView<'e>) -> Option<ProblemHint> {
    let mut suspects = problem.cause.iter().flat_map(|cause| cause.alternative.as_deref().into_iter().chain([cause]));
    if cluster.health.live_checks.is_none()
        || !problem.is_outage()
        || suspects.any(|suspect| suspect.is_proven() || suspect.through.is_some())
    {
        return None;
    }
    let needs = cluster.stored.named_services(cluster.state.job(job)?.origin);
    let mut outages = needs.iter().filter_map(|need| cluster.outage_at(need, cluster.now));
    let provider = outages.find(|outage| outage.since.or_earlier && outage.provider.job != *job)?.provider;
    Some(ProblemHint::plain(format!(
        "{} reads the service {} of {}, which is down too. The cluster does not show which of them failed first.",
        job_name(job),
        provider.offer.name,
        job_name(&provider.job)
    )))
}
