//! Records an audited replay in a ledger.
//!
//! `Recorder` holds the subscribers that fill the ledger. `subscribers` connects an audit and a recorder for callers
//! that run the replay themselves.

mod pacing;
mod recorder;

use std::path::Path;

use crate::audit::Audit;
use crate::error::Error;
use crate::evidence::Evidence;
use crate::query::restarts::threshold::Amount;
use crate::replay::Subscriber;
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

/// Fails for a printed state or a debug bundle. A ledger would keep the rows that those lack as removed.
#[doc(hidden)]
pub fn check_recordable(evidence: &Evidence) -> Result<(), Error> {
    let Some(coverage) = evidence.coverage() else { return Ok(()) };
    let path = &evidence.window.path;
    let source = coverage.source;
    Err(Error::Usage(format!("{path}: a ledger needs every table, and this is a {source}; give a log or a backup")))
}

/// Returns the subscribers of an audited replay: the audit, and then the recorder if there is a ledger.
pub fn subscribers<'s>(
    audit: &'s mut Audit<'_>,
    recorder: Option<&'s mut Recorder<'_>>,
) -> Vec<&'s mut dyn Subscriber> {
    if audit.fault_observer.is_none() {
        audit.fault_observer = recorder.as_deref().map(Recorder::fault_observer);
    }
    let mut all: Vec<&mut dyn Subscriber> = vec![audit];
    if let Some(recorder) = recorder {
        all.push(recorder);
    }
    all
}
