//! `--db` of `state`, `timeline` and `report`.

use std::path::PathBuf;

use clap::Args;
use raftscope::audit::report::{AuditPlan, FailOn};
use raftscope::error::Error;
use raftscope::record::{AuditOptions, AuditRun, FindingDelivery};
use raftscope::replay::{Purpose, Replay};
use raftscope::rows::LogBodies;

use crate::cli::args::selection::Selection;
use crate::cli::args::source::EvidenceSource;
use crate::cli::output::terminal::Reporter;

#[derive(Args, Debug)]
pub struct LedgerFlag {
    /// Also save the log's entries and findings to this ledger, as `audit --db` does.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["skip", "patch"])]
    db: Option<PathBuf>,
}

impl LedgerFlag {
    pub fn is_given(&self) -> bool {
        self.db.is_some()
    }

    /// Like [`EvidenceSource::replay`], but first extends the ledger to the end of the range.
    pub fn open(
        &self,
        source: &EvidenceSource,
        selection: &Selection,
        purpose: Purpose,
        reporter: &Reporter,
    ) -> Result<Option<Replay>, Error> {
        let Some(db) = self.db.as_deref() else { return source.replay(selection, purpose, reporter) };
        // A ledger needs the whole history, even if a later snapshot would do for the answer.
        let Some(mut replay) = source.replay(selection, Purpose::History, reporter)? else { return Ok(None) };
        if !replay.altered.is_empty() {
            return Err(Error::Usage("an altered history cannot be saved; leave --db out".into()));
        }
        let plan = AuditPlan { fail_on: FailOn::default(), filter: &selection.filter, types: &selection.types };
        let options = AuditOptions { db: Some(db), ..Default::default() };
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let mut audit = AuditRun::new(&plan, &replay, &bodies, options, FindingDelivery::Confirmed)?;
        reporter.run(&mut replay, &mut audit.subscribers())?;
        audit.finish(&plan, &mut replay, reporter)?;
        replay.rewind()?;
        Ok(Some(replay))
    }
}
