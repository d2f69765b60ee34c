//! The `export` command writes the tables of a ledger as Parquet. A log is first recorded in a temporary ledger.

use std::path::{Path, PathBuf};

use clap::Args;
use raftscope::ledger::owner::{self, LogOwner, OwnerName};
use raftscope::ledger::record::{self, FindingDelivery};
use raftscope::ledger::{Ledger, LedgerError, parquet};
use raftscope::query::filter::Filter;
use raftscope::replay::range::Range;
use raftscope::rows::LogBodies;
use raftscope::run::auditor::{AuditRequest, Auditor};
use raftscope::run::replaying;
use raftscope::types::Index;

use crate::cli::args::flags::TypeNames;
use crate::cli::args::invocation::Invocation;
use crate::cli::args::paths::PathArg;
use crate::cli::args::range::RangeFlags;
use crate::cli::args::selection::Selection;
use crate::cli::args::source::flags::ReplayFlags;
use crate::cli::args::source::ledger::judge;
use crate::cli::args::source::verdict;
use crate::cli::args::source::{EvidenceSource, ReplayRequest};
use crate::cli::error::CommandError;
use crate::cli::legacy::export::{ExportFormat, ExportFormatFlag, write_csv, write_ndjson};
use crate::cli::output::exit::Exit;
use crate::cli::output::terminal::Reporter;

/// Write a ledger's tables as Parquet, for tools such as DuckDB or Spark.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope export [OPTIONS] -o <DIR> [PATH]",
    mut_arg("paths", PathArg::with_ledger),
    before_help = "Examples:
  # Export one server's log.
  raftscope export --cluster prod-eu --server s1 -o fleet/ server/raft
  # Add a second server, which is named after its archive.
  raftscope export --cluster prod-eu -o fleet/ s2.tar.gz
  # Export only the entries up to 2000.
  raftscope export --cluster prod-eu --server s1 --until 2000 -o fleet/ server/raft"
)]
pub struct ExportCommand {
    #[command(flatten)]
    path: PathArg,
    /// Write to this folder, which can hold the exports of many servers.
    #[arg(short = 'o', long, value_name = "DIR")]
    output: PathBuf,
    /// Put this name in the column `cluster`. The default is the cluster's ID, or else the folder above the server's.
    #[arg(long, value_name = "NAME")]
    cluster: Option<OwnerName>,
    /// Put this name in the column `server`. The default is the name of the folder or file in PATH.
    #[arg(long, value_name = "NAME")]
    server: Option<OwnerName>,
    #[command(flatten)]
    format: ExportFormatFlag,
    #[command(flatten)]
    range: RangeFlags,
    #[command(flatten)]
    types: TypeNames,
    #[command(flatten)]
    replay: ReplayFlags,
}

impl ExportCommand {
    pub fn run(self, invocation: &Invocation, reporter: &Reporter) -> Result<Exit, CommandError> {
        let path = self.path.one("export")?;
        let output = self.output.display();
        let format = self.format.choose(&self.output, self.cluster.is_some() || self.server.is_some())?;
        if format != ExportFormat::Sqlite && self.output.exists() && !self.output.is_dir() {
            return Err(CommandError::usage(format!("-o {output}: this is a file; name a folder")));
        }
        let [cluster, server] = owner::hint(&path);
        let server = self.server.clone().or(server);
        if format == ExportFormat::Parquet && server.is_none() {
            return Err(unnamed("--server"));
        }

        if self.range.get().since.is_some() {
            return Err(CommandError::usage("export always begins with the log; leave --since out"));
        }
        let owner = |id: Option<OwnerName>| -> Result<LogOwner, CommandError> {
            let cluster = self.cluster.clone().or(id).or(cluster).ok_or_else(|| unnamed("--cluster"))?;
            Ok(LogOwner { cluster, server: server.ok_or_else(|| unnamed("--server"))? })
        };
        let mut source = EvidenceSource::at(invocation, &self.replay, &path, reporter)?;
        if let Some(file) = source.take_ledger() {
            if format == ExportFormat::Sqlite {
                return Err(CommandError::usage("a ledger is exported whole, as parquet, csv or ndjson"));
            }
            let info = file.info()?;
            let whole_span = file.event_span(&Range::default(), ())?;
            let owner = owner(info.cluster_id.and_then(|id| id.parse().ok()));
            let last = info.last_index.unwrap_or_default();
            file.export(|ledger| self.write(ledger, format, owner, last, reporter))??;
            return Ok(source.exit(judge(&whole_span, reporter)));
        }
        let selection = Selection::within(self.range.get(), &self.types.0);
        let replay = source.start_replay(&selection, ReplayRequest::HISTORY, reporter)?;
        let Some(mut replay) = replay else {
            return Err(CommandError::out_of_evidence(format!("{}: there is nothing to export", path.display())));
        };
        let evidence = replay.evidence.clone();
        if format == ExportFormat::Sqlite {
            record::check_recordable(&evidence)?;
        }
        let bodies = LogBodies::of(&evidence);
        let everything = Filter::default();
        let request =
            AuditRequest { delivery: FindingDelivery::Returned, ..AuditRequest::new(&everything, &self.types.0) };
        let mut auditor = Auditor::start(request, &replay, &bodies, Some(Ledger::temporary()?))?;
        replaying::run(&mut replay, &mut auditor.subscribers(&mut []), reporter)?;
        let ledger = auditor.into_ledger(replay.state())?;
        self.write(&ledger, format, owner(owner::cluster_id(replay.state())), replay.reached.index, reporter)?;
        Ok(source.exit(verdict::of_replay(replay, reporter)))
    }

    /// Writes the tables. Only Parquet needs an `owner`, so the other formats ignore its error.
    fn write(
        &self,
        ledger: &Ledger,
        format: ExportFormat,
        owner: Result<LogOwner, CommandError>,
        last: Index,
        reporter: &Reporter,
    ) -> Result<(), CommandError> {
        let mut note = format!("exported entries up to {last} to {}", self.output.display());
        match format {
            ExportFormat::Sqlite => ledger.export_with_notes(&self.output, &reporter.for_ledger())?,
            ExportFormat::Csv => write_csv(ledger, &self.output)?,
            ExportFormat::Ndjson => write_ndjson(ledger, &self.output)?,
            ExportFormat::Parquet => {
                let owner = owner?;
                note += &format!(", as cluster `{}`, server `{}`", owner.cluster, owner.server);
                parquet::write(ledger, &owner, &self.output)?;
            }
        }
        reporter.note(note);
        Ok(())
    }
}

pub fn cannot_write(path: &Path, source: std::io::Error) -> CommandError {
    LedgerError { file: path.display().to_string(), problem: source.into() }.into()
}

fn unnamed(option: &str) -> CommandError {
    CommandError::usage(format!("neither the path nor the log says whose log this is; give {option} NAME"))
}
