//! Doubts an error about a new key, secret or image if its system fails other requests too.

use super::against_updates;
use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::UNRELATED_FAILURES;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::cluster::errors::{ErrorKind, ExternalSystem, FailureReason};
use crate::doctor::problems::facts::StageFacts;
use crate::doctor::problems::record::ProblemRecord;
use crate::types::JobKey;

/// A failed request to an outside system, for which no act is to blame.
struct UnexplainedRequest {
    job: JobKey,
    nodes: Vec<String>,
    kind: ErrorKind,
    since: Mark,
    until: Option<Mark>,
}

impl UnexplainedRequest {
    fn of(problem: &ProblemRecord, stage: &StageFacts) -> Option<Self> {
        let kind = stage.details.error_kind.filter(|kind| kind.system().is_some())?;
        let is_general = kind.is_outside_fault() || kind.reason == FailureReason::Waiting;
        (is_general && stage.cause().is_none() && !problem.never_worked).then(|| UnexplainedRequest {
            job: problem.object_key(),
            nodes: problem.evidence.nodes.clone(),
            kind,
            since: stage.since,
            until: stage.until,
        })
    }

    fn overlaps(&self, stage: &StageFacts) -> bool {
        self.since.is_within(UNRELATED_FAILURES, stage.since)
            && self.until.is_none_or(|until| until.is_after(stage.since))
            && stage.until.is_none_or(|until| !self.since.is_after(until))
    }

    /// Returns true if this failure alone can account for an error with that reason on those nodes.
    fn accounts_for(&self, reason: FailureReason, nodes: &[String]) -> bool {
        // Each node has a Consul agent of its own.
        let has_same_server =
            self.kind.system() != Some(ExternalSystem::Consul) || self.nodes.iter().any(|node| nodes.contains(node));
        match self.kind.reason {
            FailureReason::Unreachable => reason == FailureReason::Waiting && has_same_server,
            FailureReason::Denied => reason == FailureReason::Denied,
            _ => false,
        }
    }
}

/// A system that is down or refuses everybody also fails a request for a new name, so such an error proves nothing
/// then.
pub fn weigh_failing_systems(problems: &mut [ProblemRecord]) {
    let mut requests = Vec::new();
    for problem in problems.iter() {
        requests.extend(problem.stage_facts().filter_map(|stage| UnexplainedRequest::of(problem, stage)));
    }
    if requests.is_empty() {
        return;
    }
    for problem in problems {
        let nodes = problem.evidence.nodes.clone();
        problem.revise_stages(&|stage| {
            stage.cause()?;
            let kind = stage
                .details
                .error_kind
                .filter(|kind| matches!(kind.reason, FailureReason::Waiting | FailureReason::Denied))?;
            let others: Vec<_> =
                requests.iter().filter(|other| other.kind.system() == kind.system() && other.overlaps(stage)).collect();
            // The system fails if two jobs have failed requests, or if one request can account for this error.
            let first = others.first()?;
            let fails_too =
                others.iter().any(|other| other.job != first.job || other.accounts_for(kind.reason, &nodes));
            if fails_too { against_updates(stage, CauseEvidence::SystemFails) } else { None }
        });
    }
}
