//! Answers `why` for the ID of an alert's page, an incident or a problem. It prints what `doctor` says about that ID.

use std::path::Path;

use raftscope::doctor::IdPrefix;
use raftscope::ledger::{LedgerFile, LedgerSpan};
use raftscope::query::filter::Filter;
use raftscope::replay::Replay;
use raftscope::replay::range::LogMoment;
use raftscope::run::auditor::AuditRequest;
use raftscope::run::diagnosis::{DiagnosisQuestion, DiagnosisSource, UnmatchedId, diagnose};

use super::{SHORT_ID, WhyCommand};
use crate::cli::commands::doctor::listing::ProblemListing;
use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;

/// Reads the operand as the prefix of an ID. A small number is an entry, even if the evidence lacks that entry.
fn as_id(what: &str) -> Option<IdPrefix> {
    if what.len() < SHORT_ID && what.parse::<LogMoment>().is_ok() {
        return None;
    }
    IdPrefix::parse(what)
}

impl WhyCommand {
    /// Prints the incident that has this ID. If there is none, it returns false and leaves the replay at its base.
    pub(super) fn incident_in_log(
        &self,
        what: &str,
        replay: &mut Replay,
        path: &Path,
        reporter: &Reporter,
    ) -> Result<bool, CommandError> {
        let Some(id) = as_id(what) else { return Ok(false) };
        let everything = Filter::default();
        let request = AuditRequest::new(&everything, &self.types.0);
        let is_known = self.incident(&id, DiagnosisSource::Log { replay, request, companion: None }, path, reporter)?;
        if !is_known {
            replay.rewind()?;
        }
        Ok(is_known)
    }

    /// Prints the incident that has this ID, or returns false if there is none.
    pub(super) fn incident_in_ledger(
        &self,
        what: &str,
        ledger: &LedgerFile,
        span: &LedgerSpan,
        path: &Path,
        reporter: &Reporter,
    ) -> Result<bool, CommandError> {
        let Some(id) = as_id(what) else { return Ok(false) };
        self.incident(&id, DiagnosisSource::Ledger { ledger, span, has_ended_too: false }, path, reporter)
    }

    fn incident(
        &self,
        id: &IdPrefix,
        source: DiagnosisSource<'_>,
        path: &Path,
        reporter: &Reporter,
    ) -> Result<bool, CommandError> {
        let problems = DiagnosisQuestion::about_problems(&self.selection.filter, path);
        let diagnosis = diagnose(source, &DiagnosisQuestion { id: Some(id), ..problems }, reporter)?;
        if diagnosis.unmatched_id == Some(UnmatchedId::Unknown) {
            return Ok(false);
        }
        ProblemListing { all: true, ..ProblemListing::default() }.print(diagnosis, &self.output, reporter)?;
        Ok(true)
    }
}
