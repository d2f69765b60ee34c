//! Proposes a broken driver that its node reported only after tasks had failed.

use foldhash::HashMap;

use super::are_within;
use crate::cluster::health::thresholds::REPORT_DELAY;
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::causes::evidence::CauseEvidence;

use crate::doctor::cluster::errors::FailureReason;
use crate::doctor::problems::facts::StageFacts;
use crate::doctor::problems::record::ProblemRecord;

/// A client checks its drivers only twice a minute, so its tasks can fail before it reports why.
pub fn add_late_reports(problems: &mut [ProblemRecord]) {
    let mut reports = HashMap::<String, Vec<Candidate>>::default();
    for problem in problems.iter().filter(|problem| problem.check.info().is_some_and(|check| check.is_reported_late)) {
        if let (Some(node), Some(cause)) = (problem.evidence.nodes.first(), &problem.cause) {
            reports.entry(node.clone()).or_default().extend(Candidate::of_cause(cause, CauseEvidence::ReportedLate));
        }
    }
    for problem in problems {
        let of_its_nodes: Vec<_> = problem.failing_nodes().filter_map(|node| reports.get(node)).flatten().collect();
        // Tasks end with any exit code when their driver dies, so the error of one stage speaks for the others.
        let has_driver_error =
            |stage: &StageFacts| stage.details.error_kind.is_some_and(|kind| kind.reason == FailureReason::DriverDown);
        if of_its_nodes.is_empty() || !problem.stage_facts().any(has_driver_error) {
            continue;
        }
        problem.revise_stages(&|stage| {
            stage.symptom.failure()?;
            let report = of_its_nodes
                .iter()
                .filter(|report| are_within(REPORT_DELAY, report.act.at(), stage.since))
                .min_by_key(|report| report.act.index)?;
            let fits = match stage.details.error_kind {
                Some(kind) => kind.reason == FailureReason::DriverDown,
                None => stage.symptom.scope().is_some_and(|scope| scope.follows_steady_run),
            };
            stage.explanation.revised(|candidates| {
                if fits
                    && !stage.cause().is_some_and(ProblemCause::is_proven)
                    && !candidates.iter().any(|known| known.act.is_same(&report.act))
                {
                    candidates.push((*report).clone());
                }
            })
        });
    }
}
