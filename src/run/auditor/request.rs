//! What a caller asks of an audit.

use std::path::PathBuf;

use crate::audit::baseline::AcceptedFindings;
use crate::audit::report::{AuditPlan, AuditVerdict, FailOn};
use crate::entry::message_type::MessageTypes;
use crate::error::Error;
use crate::ledger::Ledger;
use crate::ledger::record::{AuditOptions, FindingDelivery, check_recordable};
use crate::query::filter::Filter;
use crate::replay::{Lookback, Replay, ReplayPlan, StartOptions};

#[derive(Clone, Copy)]
pub struct AuditRequest<'r> {
    /// The plan chooses the faults to list, and those that fail the audit.
    pub plan: AuditPlan<'r>,
    pub baseline: Option<&'r dyn AcceptedFindings>,
    pub options: AuditOptions<'r>,
    pub delivery: FindingDelivery,
    /// Also explain each count in the summary of the job that the filter names.
    pub explains_summary: bool,
    pub copies: Option<OtherCopies<'r>>,
    /// Returns true if the caller will describe the faults of an answer with this verdict. Only then does the audit read
    /// from its ledger what happened to them before the log, which takes longer the older they are.
    pub describes_faults: &'r dyn Fn(AuditVerdict) -> bool,
}

/// Further copies of the log. One that ends before the audited log begins can have the cause of a fault.
#[derive(Clone, Copy)]
pub struct OtherCopies<'r> {
    pub paths: &'r [PathBuf],
    /// The plan gives the rules for their replays. Its range is ignored.
    pub plan: &'r ReplayPlan,
}

impl<'r> AuditRequest<'r> {
    /// Asks for the faults that match a filter, and for nothing else.
    pub fn new(filter: &'r Filter, types: &'r MessageTypes) -> Self {
        AuditRequest {
            plan: AuditPlan { fail_on: FailOn::default(), filter, types },
            baseline: None,
            options: AuditOptions::default(),
            delivery: FindingDelivery::Confirmed,
            explains_summary: false,
            copies: None,
            describes_faults: &|_| false,
        }
    }

    /// Says how to start the replay. A ledger stores the version first, so its inference cannot wait for the audit.
    pub fn start_options(&self) -> StartOptions<'static> {
        StartOptions { lookback: Lookback::Counts, infers_lazily: self.options.db.is_none(), preview: None }
    }

    /// Opens the ledger that is to record this replay, if there is one.
    pub(crate) fn open_ledger(&self, replay: &Replay) -> Result<Option<Ledger>, Error> {
        let Some(path) = self.options.db else { return Ok(None) };
        check_recordable(&replay.evidence)?;
        Ok(Some(Ledger::open(path)?))
    }
}
