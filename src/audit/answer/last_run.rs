//! Warns of events since the last run with the same ledger that do not fail the audit: a log that has stopped growing,
//! and faults that came and went.

use jiff::{SignedDuration, Timestamp};

use super::AuditAnswer;
use crate::audit::words;
use crate::cluster::words::times;
use crate::replay::clock::EntryTime;
use crate::types::Index;

/// A leader writes an entry every minute, even in an idle cluster.
const LONGEST_SILENCE: SignedDuration = SignedDuration::from_hours(1);

#[derive(Clone, Copy, Debug)]
pub(crate) struct LastRun {
    /// The last entry that the ledger had before this run.
    pub ledger_end: Index,
    /// The time of the last entry of the log that this run has read.
    pub log_end_time: Option<EntryTime>,
}

impl AuditAnswer {
    /// Returns a warning if the log has not grown since the last run, and its last entry is old at the time `now`.
    #[doc(hidden)]
    pub fn stalled_log(&self, now: Timestamp) -> Option<String> {
        let LastRun { ledger_end, log_end_time } = self.last_run?;
        let end_time = log_end_time?;
        if self.last > ledger_end || now.duration_since(end_time.time) <= LONGEST_SILENCE {
            return None;
        }
        Some(format!(
            "the log has not grown since the last run, and ends at {} with entry {}; check that {} still belongs to a \
             running server",
            times::of_entry(end_time),
            self.last,
            self.report.evidence.path
        ))
    }

    /// Returns a warning for each fault that began to do harm after the last run, and that no longer does.
    #[doc(hidden)]
    pub fn faults_between_runs(&self) -> Vec<String> {
        let Some(LastRun { ledger_end, .. }) = self.last_run else { return Vec::new() };
        let mut warnings = Vec::new();
        for fault in &self.report.faults {
            if fault.known || (fault.wrong_now && !fault.is_harmless()) {
                continue;
            }
            let mut harmful = fault.findings.iter().filter(|finding| !finding.is_harmless());
            let Some(finding) = harmful.find(|finding| finding.at.index > ledger_end) else { continue };
            // The summary of an open fault has only the harmless count that is left of it.
            let description = if fault.wrong_now { words::finding(finding) } else { words::summary(fault) };
            warnings.push(format!("a count was wrong between the last run and this one: {description}"));
        }
        warnings
    }
}
