//! The `record` command starts the recorder. It checks the operands, and then runs `audit --follow --db`.

use std::path::{Path, PathBuf};

use clap::Args;
use clap::builder::{PathBufValueParser, Resettable, TypedValueParser};
use raftscope::ledger::record::LedgerOptions;
use raftscope::ledger::{LedgerFile, Retention};
use raftscope::query::restarts::threshold::Amount;
use raftscope::replay::range::Range;
use raftscope::replay::rules::RulesName;

use super::audit::AuditCommand;
use super::follow::metrics::MetricsFlags;
use crate::cli::args::flags::TypeNames;
use crate::cli::args::invocation::Invocation;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::EvidenceSource;
use crate::cli::args::source::backup::BackupFlag;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::pipe;
use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::format::LineOutput;
use crate::cli::output::terminal::Reporter;

const USAGE: &str = "write `raftscope record LEDGER PATH`";

/// Follow a server's log, and keep its history in a ledger.
///
/// The recorder runs until Ctrl-C or SIGTERM, and a later run continues the same ledger. `doctor`, `history` and `why`
/// read a ledger as they read a log.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope record [OPTIONS] LEDGER PATH",
    mut_arg("metrics_listen", |address| address.requires(Resettable::Reset)),
    before_help = "Examples:
  # Keep a server's history in ledger.db.
  raftscope record ledger.db /opt/nomad/data
  # Also keep every version of each job, and keep everything for 90 days.
  raftscope record --keep-specs --retention 90d ledger.db /opt/nomad/data
  # Also serve metrics for alerts.
  raftscope record --metrics-listen 127.0.0.1:9650 ledger.db /opt/nomad/data"
)]
pub struct RecordCommand {
    /// LEDGER is the SQLite file to write. It is created if it does not exist.
    #[arg(value_name = "LEDGER", value_parser = PathBufValueParser::new().try_map(check_ledger))]
    ledger: PathBuf,
    /// PATH is the data directory of one Nomad server, or its server/raft.
    #[arg(value_name = "PATH", required = true)]
    paths: Vec<PathBuf>,
    /// Also save each job's specification, for `spec`. The ledger then holds secrets, and only its owner can read it.
    #[arg(long)]
    keep_specs: bool,
    /// Remove rows that are older than this period, such as 90d or 12h. It counts from the last entry.
    #[arg(long, value_name = "PERIOD")]
    retention: Option<Retention>,
    /// Record an entry only when it is proven to be committed. On a quiet cluster, that can take a long time.
    #[arg(long)]
    committed_only: bool,
    /// Replay as this version of Nomad, such as 1.0.4. The default, `auto`, infers the version from the log.
    #[arg(long, value_name = "VERSION")]
    rules: Option<RulesName>,
    /// Also report job restarts that left fewer allocations running than this number, or than this percentage of the
    /// group's count.
    #[arg(long, value_name = "N|P%")]
    min_running: Option<Amount>,
    /// Continue with a warning when part of the log is missing.
    #[arg(long)]
    allow_incomplete: bool,
    #[command(flatten)]
    types: TypeNames,
    #[command(flatten)]
    output: LineOutput,
    #[command(flatten)]
    metrics: MetricsFlags,
    #[command(flatten)]
    backups: BackupFlag,
}

/// Refuses a LEDGER that looks like a PATH, before a lock file or a database can appear among a server's files.
fn check_ledger(path: PathBuf) -> Result<PathBuf, String> {
    let has_content = path.metadata().is_ok_and(|file| file.len() > 0);
    let mistake = if path.is_dir() || path.as_os_str().as_encoded_bytes().ends_with(b"/") {
        "is a directory"
    } else if pipe::is_pipe(&path) {
        "is not a regular file"
    } else if path.ends_with("raft.db") {
        // A server that keeps its log in `wal/` would use a new `raft.db` instead.
        "has the name of a raft log"
    } else if has_content && matches!(LedgerFile::open(&path), Ok(None)) {
        "exists and is not a ledger"
    } else {
        return Ok(path);
    };
    Err(format!("{} {mistake}; the ledger file comes first, so {USAGE}", path.display()))
}

impl RecordCommand {
    pub fn run(self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        let path =
            only_server(&self.paths).map_err(|mistake| CommandError::usage(format!("record: {mistake}")))?.to_owned();
        let replay = ReplayFlags {
            backups: self.backups,
            rules: self.rules.into_iter().collect(),
            committed_only: self.committed_only,
            allow_incomplete: self.allow_incomplete,
            ..ReplayFlags::default()
        };
        let source = EvidenceSource::at(invocation, &replay, &path, reporter)?;
        let selection = Selection::within(Range::default(), &self.types.0);
        let options = LedgerOptions { keep_specs: self.keep_specs, retention: self.retention };
        let audit = AuditCommand::following(Default::default(), replay, selection, self.output.0);
        audit.recording(self.ledger, options, self.min_running, self.metrics).run_on(&source, reporter)
    }
}

fn only_server(paths: &[PathBuf]) -> Result<&Path, String> {
    let [path] = paths else {
        return Err("a recorder follows one server; run one for each PATH, with its own ledger".into());
    };
    if pipe::is_pipe(path) {
        return Err("a recorder cannot follow a pipe; give the server's data directory".into());
    }
    Ok(path)
}
