//! `record::audit` was released before `auditor` existed, and now calls it.

use crate::audit::report::{AuditPlan, AuditReport};
use crate::auditor::{AuditRequest, Auditor};
use crate::error::Error;
use crate::record::{AuditOptions, FindingDelivery};
use crate::replay::notes::Notes;
use crate::replay::{Replay, Subscriber};
use crate::rows::LogBodies;

/// Audits a replay that has not run yet. `run` runs it, with the given subscribers and any of its own.
pub fn audit(
    plan: &AuditPlan<'_>,
    replay: &mut Replay,
    options: AuditOptions<'_>,
    run: impl FnOnce(&mut Replay, &mut [&mut dyn Subscriber]) -> Result<(), Error>,
    mut notes: impl Notes,
) -> Result<AuditReport, Error> {
    let request = AuditRequest {
        plan: *plan,
        baseline: None,
        options,
        delivery: FindingDelivery::Returned,
        explains_summary: false,
        copies: None,
    };
    let evidence = replay.evidence.clone();
    let bodies = LogBodies::of(&evidence);
    let mut auditor = Auditor::start(request, replay, &bodies, request.open_ledger(replay)?)?;
    run(replay, &mut auditor.subscribers(&mut []))?;
    let answer = auditor.finish(replay, &mut notes)?.into_answer(&request, replay)?;
    plan.warn_of_filter(&answer.report, answer.last, notes);
    Ok(answer.report)
}
