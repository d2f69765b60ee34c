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
    let evidence = replay.evidence.clone();
    let bodies = LogBodies::of(&evidence);
    let mut audit = AuditRun::new(plan, replay, &bodies, options, FindingDelivery::Returned)?;
    run(replay, &mut audit.subscribers())?;
    audit.finish(plan, replay, notes)
}

/// An audit in progress, with a recorder if a ledger was requested.
#[doc(hidden)]
pub struct AuditRun<'b> {
    audit: Audit<'b>,
    recorder: Option<Recorder<'b>>,
    proves_causes: bool,
}

impl<'b> AuditRun<'b> {
    /// The replay must be at its base.
    pub fn new(
        plan: &AuditPlan<'_>,
        replay: &Replay,
        bodies: &'b LogBodies<'_>,
        options: AuditOptions<'_>,
        delivery: FindingDelivery,
    ) -> Result<Self, Error> {
        let mut recorder = None;
        if let Some(path) = options.db {
            check_recordable(&replay.evidence)?;
            let ledger = Ledger::open(path)?;
            recorder = Some(Recorder::new(ledger, replay, bodies, plan.types, options.ledger)?.with_delivery(delivery));
        }
        // The recorder comes first, because it anchors the reconstructed counts in the ledger's.
        let audit = Audit::of_log(replay, bodies, plan.types.clone(), options.min_running);
        Ok(AuditRun { audit, recorder, proves_causes: options.prove })
    }

    pub fn subscribers(&mut self) -> Vec<&mut dyn Subscriber> {
        subscribers(&mut self.audit, self.recorder.as_mut())
    }

    /// Completes the ledger and returns the report, after the replay has run.
    pub fn finish(
        self,
        plan: &AuditPlan<'_>,
        replay: &mut Replay,
        mut notes: impl Notes,
    ) -> Result<AuditReport, Error> {
        let mut audited = self.audit.finish(replay.state());
        if self.proves_causes {
            audited.prove(replay)?;
        }
        if let Some(mut recorder) = self.recorder {
            if plan.fail_on == FailOn::New {
                recorder.mark_known(&mut audited);
            }
            recorder.finish(replay.state(), &mut audited, &mut notes)?;
        }
        plan.report(audited, replay, notes)
    }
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
