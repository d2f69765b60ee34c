//! `--db` of `state`, `timeline` and `report`.

use std::path::{Path, PathBuf};

use clap::Args;
use raftscope::audit::report::{AuditPlan, FailOn};
use raftscope::error::Error;
use raftscope::record::AuditOptions;
use raftscope::replay::{Purpose, Replay};

use crate::cli::args::flags::Query;
use crate::cli::commands::audit;
use crate::cli::output::terminal::Reporter;

#[derive(Args, Debug)]
pub struct LedgerFlag {
    /// Also save the log's entries and findings to this ledger, as `audit --db` does.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["skip", "patch"])]
    db: Option<PathBuf>,
}

impl LedgerFlag {
    /// Like [`Query::open`], but first extends the ledger to the end of the range.
    pub fn open(
        &self,
        query: &Query,
        path: &Path,
        purpose: Purpose,
        reporter: &Reporter,
    ) -> Result<Option<Replay>, Error> {
        let Some(db) = self.db.as_deref() else { return query.open(path, purpose, reporter) };
        // A ledger needs the whole history, even if a later snapshot would do for the answer.
        let Some(mut replay) = query.open(path, Purpose::History, reporter)? else { return Ok(None) };
        if !replay.altered.is_empty() {
            return Err(Error::Usage("an altered history cannot be saved; leave --db out".into()));
        }
        let plan = AuditPlan { fail_on: FailOn::default(), filter: &query.rows.filter, types: &query.rows.types };
        audit::audit_replay(
            &plan,
            &mut replay,
            AuditOptions { db: Some(db), ..Default::default() },
            &mut [],
            reporter,
        )?;
        replay.rewind()?;
        Ok(Some(replay))
    }
}
