//! Audits a replay and records it in a ledger, either once or continuously while the log grows.
//!
//! `Recorder` holds the subscribers that fill the ledger. The function `audit` runs an audit to its report, with a
//! recorder if a ledger was requested. `subscribers` connects an audit and a recorder for callers that run the replay
//! themselves. `continuous.rs` has the loop that follows a running server.

#[doc(hidden)]
pub mod continuous;
mod pacing;
mod recorder;

use std::path::Path;

use crate::audit::Audit;
use crate::audit::report::{AuditPlan, AuditReport, FailOn};
use crate::error::Error;
use crate::evidence::Evidence;
use crate::ledger::Ledger;
use crate::replay::notes::Notes;
use crate::replay::{Replay, Subscriber};
use crate::restarts::threshold::Amount;
use crate::rows::LogBodies;
#[doc(hidden)]
pub use recorder::FindingDelivery;
pub use recorder::{LedgerOptions, Recorder};

#[derive(Clone, Copy, Debug, Default)]
pub struct AuditOptions<'o> {
    /// Test each cause by an altered replay.
    pub prove: bool,
    /// Also find restarts that left fewer allocations running.
    pub min_running: Option<Amount>,
    /// Save the results to this ledger.
    pub db: Option<&'o Path>,
    pub ledger: LedgerOptions,
}

/// Audits a replay that has not run yet. `run` runs it, with the given subscribers and any of its own.
pub fn audit(
    plan: &AuditPlan<'_>,
    replay: &mut Replay,
    options: AuditOptions<'_>,
    run: impl FnOnce(&mut Replay, &mut [&mut dyn Subscriber]) -> Result<(), Error>,
    notes: impl Notes,
) -> Result<AuditReport, Error> {
    audit_with_delivery(plan, replay, options, FindingDelivery::Returned, run, notes)
}

#[doc(hidden)]
pub fn audit_with_delivery(
    plan: &AuditPlan<'_>,
    replay: &mut Replay,
    options: AuditOptions<'_>,
    delivery: FindingDelivery,
    run: impl FnOnce(&mut Replay, &mut [&mut dyn Subscriber]) -> Result<(), Error>,
    mut notes: impl Notes,
) -> Result<AuditReport, Error> {
    let evidence = replay.evidence.clone();
    let bodies = LogBodies::of(&evidence);
    let recorder = |path| {
        check_recordable(&evidence)?;
        Recorder::new(Ledger::open(path)?, replay, &bodies, plan.types, options.ledger)
    };
    let mut recorder = options.db.map(recorder).transpose()?.map(|recorder| recorder.with_delivery(delivery));
    // The recorder comes first, because it anchors the reconstructed counts in the ledger's.
    let mut audit = Audit::of_log(replay, &bodies, plan.types.clone(), options.min_running);
    run(replay, &mut subscribers(&mut audit, recorder.as_mut()))?;
    let mut audited = audit.finish(replay.state());
    if options.prove {
        audited.prove(replay)?;
    }
    if let Some(mut recorder) = recorder {
        if plan.fail_on == FailOn::New {
            recorder.mark_known(&mut audited);
        }
        recorder.finish(replay.state(), &mut audited, &mut notes)?;
    }
    plan.report(audited, replay, notes)
}

/// Fails for a printed state or a debug bundle. A ledger would keep the rows that those lack as removed.
#[doc(hidden)]
pub fn check_recordable(evidence: &Evidence) -> Result<(), Error> {
    let Some(coverage) = evidence.coverage() else { return Ok(()) };
    let (path, source) = (&evidence.window.path, coverage.source);
    Err(Error::Usage(format!("{path}: a ledger needs every table, and this is a {source}; give a log or a backup")))
}

pub fn subscribers<'s>(
    audit: &'s mut Audit<'_>,
    recorder: Option<&'s mut Recorder<'_>>,
) -> Vec<&'s mut dyn Subscriber> {
    if audit.fault_observer.is_none() {
        audit.fault_observer = recorder.as_deref().map(Recorder::fault_observer);
    }
    let mut all: Vec<&mut dyn Subscriber> = vec![audit];
    all.extend(recorder.map(|recorder| recorder as &mut dyn Subscriber));
    all
}
