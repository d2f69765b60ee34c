//! Records an audited replay in a ledger.
//!
//! [`Recorder`] holds the subscribers that fill the ledger. [`audit`] runs a whole audit, but
//! [`auditor`](crate::auditor) is the simpler way to do that.

use crate::audit::report::{AuditPlan, AuditReport};
use crate::error::Error;
pub use crate::ledger::record::*;
use crate::replay::notes::Notes;
use crate::replay::{Replay, Subscriber};
use crate::rows::LogBodies;
use crate::run::auditor::{AuditRequest, Auditor};

/// Audits a replay that has not run yet. The callback `run` must run the replay with the subscribers that it is given,
/// and may add others.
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
        describes_faults: &|_| false,
    };
    let evidence = replay.evidence.clone();
    let bodies = LogBodies::of(&evidence);
    let mut auditor = Auditor::start(request, replay, &bodies, request.open_ledger(replay)?)?;
    run(replay, &mut auditor.subscribers(&mut []))?;
    let answer = auditor.finish(replay, &mut notes)?.into_answer(&request, replay)?;
    plan.warn_of_filter(&answer.report, answer.last, notes);
    Ok(answer.report)
}
