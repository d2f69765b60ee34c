//! `--backup`, which gives a replay more states to start from.

use std::path::PathBuf;

use clap::Args;

#[derive(Args, Clone, Debug, Default)]
pub struct BackupFlag {
    /// Also replay from this backup, or from the backups in this folder, to see further back than the server's own
    /// snapshots reach. You can repeat this option.
    #[arg(id = "backup", long, value_name = "FILE_OR_FOLDER")]
    pub paths: Vec<PathBuf>,
}
