//! `export`: the ledger's tables as Parquet.

use std::path::{Path, PathBuf};

use clap::Args;
use raftscope::audit::Audit;
use raftscope::error::Error;
use raftscope::history::{History, Scope};
use raftscope::ledger::owner::{self, LogOwner, OwnerName};
use raftscope::ledger::{Ledger, LedgerError, parquet};
use raftscope::replay::Purpose;
use raftscope::rows::LogBodies;

use super::exit::Exit;
use super::flags::{PathArg, RangeFlags, ReplayFlags, TypeNames};
use super::legacy::export::{ExportFormat, ExportFormatFlag, write_csv, write_ndjson};
use super::terminal::Reporter;

/// The ledger's tables as Parquet, for DuckDB, Spark, Trino, ClickHouse.
#[derive(Args, Debug)]
#[command(
    override_usage = "raftscope export [OPTIONS] -o <DIR> [PATH]",
    before_help = "Examples:
  raftscope export --cluster prod-eu --server s1 -o fleet/ server/raft
  raftscope export --cluster prod-eu -o fleet/ s2.tar.gz
  raftscope export --cluster prod-eu --server s1 --rules 1.0.4 --until 2000 -o fleet/ server/raft"
)]
pub struct ExportCommand {
    #[command(flatten)]
    path: PathArg,
    /// The folder to write to, which can hold the exports of many servers.
    #[arg(short = 'o', long, value_name = "DIR")]
    output: PathBuf,
    /// The cluster, for the column of that name; by default its ID, or the folder above the server's.
    #[arg(long, value_name = "NAME")]
    cluster: Option<OwnerName>,
    /// The server, for the column of that name; by default the folder or file that PATH names.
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
    pub fn run(self, reporter: &Reporter) -> Result<Exit, Error> {
        let path = self.path.one("export")?;
        let output = self.output.display();
        let format = self.format.choose(&self.output, self.cluster.is_some() || self.server.is_some())?;
        if format != ExportFormat::Sqlite && self.output.exists() && !self.output.is_dir() {
            return Err(Error::Usage(format!("-o {output}: this is a file; name a folder")));
        }
        let [cluster, server] = owner::hint(&path);
        let server = self.server.or(server);
        if format == ExportFormat::Parquet && server.is_none() {
            return Err(unnamed("--server"));
        }

        if self.range.get().since.is_some() {
            return Err(Error::Usage("export always begins with the log; leave --since out".into()));
        }
        let replay = self.replay.open(&path, self.range.get(), Purpose::History, &self.types.0, reporter)?;
        let Some(mut replay) = replay else {
            return Err(Error::OutOfEvidence(format!("{}: there is nothing to export", path.display())));
        };
        let evidence = replay.evidence.clone();
        let bodies = LogBodies::of(&evidence);
        let mut audit = Audit::new(self.types.0.clone()).naming_senders(&bodies);
        let rules = [&[replay.chosen.rules.name()], &*replay.altered].concat().join(", ");
        let mut writer = Ledger::temporary()?.writer(rules, self.types.0)?;
        let mut history = History::of_log(&replay, &bodies, Scope::Job);
        reporter.run(&mut replay, &mut [&mut audit, &mut writer, &mut history])?;
        writer.write_events(&history.finish());
        let (ledger, _) = writer.finish(replay.state(), &mut audit.finish(replay.state()))?;

        let mut note = format!("exported entries up to {} to {output}", replay.reached.index);
        match format {
            ExportFormat::Sqlite => ledger.export_to(&self.output)?,
            ExportFormat::Csv => write_csv(&ledger, &self.output)?,
            ExportFormat::Ndjson => write_ndjson(&ledger, &self.output)?,
            ExportFormat::Parquet => {
                let cluster = self.cluster.or_else(|| owner::cluster_id(replay.state())).or(cluster);
                let cluster = cluster.ok_or_else(|| unnamed("--cluster"))?;
                let server = server.ok_or_else(|| unnamed("--server"))?;
                note += &format!(", as cluster `{cluster}`, server `{server}`");
                parquet::write(&ledger, &LogOwner { cluster, server }, &self.output)?;
            }
        }
        reporter.note(note);
        Ok(self.replay.judge(replay, reporter))
    }
}

pub(super) fn cannot_write(path: &Path, source: std::io::Error) -> Error {
    LedgerError { file: path.display().to_string(), problem: source.into() }.into()
}

fn unnamed(option: &str) -> Error {
    Error::Usage(format!("neither the path nor the log says whose log this is; give {option} NAME"))
}
