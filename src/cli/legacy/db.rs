//! Implements `--db` for `state`, `timeline` and `report`.

use std::path::PathBuf;

use clap::Args;
use raftscope::replay::Replay;
use raftscope::run::auditor::{AuditRequest, AuditSource, audit};

use crate::cli::args::selection::Selection;
use crate::cli::args::source::{EvidenceSource, ReplayRequest};
use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;

#[derive(Args, Debug)]
pub struct LedgerFlag {
    /// Also save the log's entries and findings to this ledger, as `audit --db` does.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["skip", "patch"])]
    db: Option<PathBuf>,
}

impl LedgerFlag {
    /// Does what [`EvidenceSource::start_replay`] does. With `--db`, it ignores the request, and first extends the
    /// ledger to the end of the range.
    pub fn open(
        &self,
        source: &EvidenceSource,
        selection: &Selection,
        request: ReplayRequest,
        reporter: &Reporter,
    ) -> Result<Option<Replay>, CommandError> {
        let Some(db) = self.db.as_deref() else { return source.start_replay(selection, request, reporter) };
        // A ledger needs the whole history, even if a later snapshot would do for the answer.
        let Some(mut replay) = source.start_replay(selection, ReplayRequest::HISTORY, reporter)? else {
            return Ok(None);
        };
        if !replay.altered.is_empty() {
            return Err(CommandError::usage("an altered history cannot be saved; leave --db out"));
        }
        let mut request = AuditRequest::new(&selection.filter, &selection.types);
        request.options.db = Some(db);
        audit(AuditSource::Replay(&mut replay), &request, &reporter.for_ledger())?;
        replay.rewind()?;
        Ok(Some(replay))
    }
}
