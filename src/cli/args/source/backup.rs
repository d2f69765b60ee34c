//! `--backup`, which gives a replay more states to start from.

use std::path::{Path, PathBuf};

use clap::error::ErrorKind;
use clap::{ArgMatches, Args};
use raftscope::ledger::LedgerFile;

#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Evidence")]
pub struct BackupFlag {
    /// Also replay from this backup, or from the backups in this folder, to see further back than the server's own
    /// snapshots reach. You can repeat this option.
    #[arg(id = "backup", long, value_name = "FILE_OR_FOLDER")]
    pub paths: Vec<PathBuf>,
}

impl BackupFlag {
    /// Refuses the option if PATH is a ledger.
    pub fn check(&self, path: &Path) -> Result<(), String> {
        if self.paths.is_empty() || !matches!(LedgerFile::open(path), Ok(Some(_))) {
            return Ok(());
        }
        Err(format!(
            "--backup needs a log to replay, and {} is a ledger; to extend a ledger, run `raftscope audit --db LEDGER \
             --backup FILE LOG`",
            path.display()
        ))
    }
}

/// Runs [`BackupFlag::check`] for any command.
pub fn check(matches: ArgMatches) -> Result<ArgMatches, clap::Error> {
    let Some((_, options)) = matches.subcommand() else { return Ok(matches) };
    let paths = |id: &str| options.try_get_many::<PathBuf>(id).ok().flatten().into_iter().flatten();
    for path in paths("paths").chain(paths("operands")) {
        let flag = BackupFlag { paths: paths("backup").cloned().collect() };
        flag.check(path).map_err(|text| clap::Error::raw(ErrorKind::ValueValidation, text))?;
    }
    Ok(matches)
}
