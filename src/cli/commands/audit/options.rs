//! The options of `audit`, and the request that they stand for.

use std::path::PathBuf;

use clap::Args;
use raftscope::audit::report::{AuditPlan, FailOn};
use raftscope::ledger::Retention;
use raftscope::ledger::record::{AuditOptions, FindingDelivery, LedgerOptions};
use raftscope::query::restarts::threshold::Amount;
use raftscope::run::auditor::AuditRequest;

use crate::cli::args::ask::NamespaceFlag;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::json_log::ExcerptFlag;
use crate::cli::args::source::live::LiveFlag;
use crate::cli::commands::follow::metrics::MetricsFlags;
use crate::cli::legacy::audit::OldAuditFlags;
use crate::cli::output::format::{Output, formats};

/// Find wrong counts in job summaries, and the entries behind them.
///
/// A summary counts the allocations of each group, and the children of a periodic or parameterized job. `audit` replays
/// the log, and checks those counts after every entry. It also reports entries that crash a server, and snapshots that
/// disagree with the log. With JOB, it explains each count that `nomad job status` shows. For a filtered or
/// hand-written log in JSON, add --ignore-gaps.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope audit [OPTIONS] [JOB] [PATH]...",
    mut_arg("format", |format| format.value_parser(formats(|_| true))),
    mut_arg("metrics_listen", |address| address.requires("db")),
    before_help = "Examples:
  # Check the counts of every job.
  raftscope audit server/raft
  # Also save the counts at each index to a SQLite file.
  raftscope audit --db ledger.db server/raft
  # Ask that file, even after the server has deleted the entries.
  raftscope audit ledger.db
  # Check the most up-to-date log of three servers.
  raftscope audit s1/raft s2/raft s3/raft
  # Explain all faults of one job, under the rules of Nomad 1.0.4.
  raftscope audit --all --rules 1.0.4 web server/raft
  # Fail a pipeline even for a count that has healed.
  raftscope audit --fail-on ever --format sarif server/raft > audit.sarif
  # Keep checking a running server.
  raftscope audit --follow server/raft"
)]
pub struct AuditCommand {
    /// JOB is the whole name of one job; write `job:web` if a file is also called `web`. PATH is a server's data
    /// directory, a copy of its log, a log in JSON, a backup, a printed state, a debug bundle or a ledger; it defaults to the current
    /// directory. Given several servers of a cluster, `audit` checks the most up-to-date log, and takes older entries
    /// and snapshots from the others.
    #[arg(value_name = "JOB PATH")]
    pub(super) paths: Vec<PathBuf>,
    /// Also explain faults that healed, and list refused entries, orphans and odd summaries.
    #[arg(long)]
    pub(super) all: bool,
    /// Test each cause by replaying the log without that entry, or with its fault removed.
    #[arg(long)]
    prove: bool,
    /// Also report job restarts that left fewer allocations running than this number, or than this percentage of the
    /// group's count.
    #[arg(long, value_name = "N|P%")]
    min_running: Option<Amount>,
    /// Keep reading a running server's log, and print new faults until Ctrl-C. With --db, this works as `record` does.
    #[arg(long, conflicts_with_all = ["prove", "limit"])]
    pub(super) follow: bool,
    /// Exit with 0 even if something is wrong.
    #[arg(long)]
    pub(super) exit_zero: bool,
    /// Exit with 1 if a count is wrong `now`, if one was `ever` wrong, or only if a fault is `new` to the ledger of --db.
    /// After a purge, Dead can be too low. That is harmless, and does not fail the audit.
    #[arg(long, value_name = "WHEN", default_value = "now")]
    pub(super) fail_on: FailOn,
    /// Save the results to this ledger, which is a SQLite file. An existing ledger of the same cluster is extended.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["skip", "patch", "append"])]
    pub(super) db: Option<PathBuf>,
    /// Also save each submitted specification, so that `spec` can give back a job of last month. The file then holds
    /// secrets, and only its owner can read it.
    #[arg(long, requires = "db")]
    keep_specs: bool,
    /// Remove rows from the ledger that are older than this period, such as 90d or 12h. It counts from the last entry.
    #[arg(long, value_name = "PERIOD", requires = "db")]
    retention: Option<Retention>,
    #[command(flatten)]
    pub(super) namespace: NamespaceFlag,
    #[command(flatten)]
    pub(super) old: OldAuditFlags,
    #[command(flatten)]
    pub(super) live: LiveFlag,
    #[command(flatten)]
    pub(super) replay: ReplayFlags,
    #[command(flatten)]
    _excerpt: ExcerptFlag,
    #[command(flatten)]
    pub(super) selection: Selection,
    #[command(flatten)]
    pub(super) output: Output,
    #[command(flatten)]
    pub(super) metrics: MetricsFlags,
}

impl AuditCommand {
    /// Returns the options of `audit --follow`, for `record` and `watch`.
    pub fn following(old: OldAuditFlags, replay: ReplayFlags, selection: Selection, output: Output) -> Self {
        AuditCommand {
            paths: Vec::new(),
            all: false,
            prove: false,
            min_running: None,
            follow: true,
            exit_zero: false,
            fail_on: FailOn::default(),
            db: None,
            keep_specs: false,
            retention: None,
            old,
            live: LiveFlag::default(),
            namespace: NamespaceFlag::default(),
            replay,
            _excerpt: ExcerptFlag::default(),
            selection,
            output,
            metrics: MetricsFlags::default(),
        }
    }

    /// Adds `--db` and the options that depend on it.
    pub fn recording(
        self,
        ledger: PathBuf,
        options: LedgerOptions,
        min_running: Option<Amount>,
        metrics: MetricsFlags,
    ) -> Self {
        let LedgerOptions { keep_specs, retention } = options;
        AuditCommand { db: Some(ledger), keep_specs, retention, min_running, metrics, ..self }
    }

    pub(super) fn request(&self) -> AuditRequest<'_> {
        let ledger = LedgerOptions { keep_specs: self.keep_specs, retention: self.retention };
        AuditRequest {
            plan: AuditPlan { fail_on: self.fail_on, filter: &self.selection.filter, types: &self.selection.types },
            baseline: self.old.accepted_findings(),
            options: AuditOptions { prove: self.prove, min_running: self.min_running, db: self.db.as_deref(), ledger },
            delivery: FindingDelivery::Confirmed,
            explains_summary: self.selection.name.is_some() && !self.follow,
            copies: None,
            describes_faults: &|_| false,
        }
    }
}
