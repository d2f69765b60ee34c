//! Runs child processes in a private folder, so that neither can outlive raftscope.
//!
//! No handler of ours runs on SIGKILL, but the system closes our pipes. So a shell leads the process group and waits
//! until its stdin closes. It then ends the group and removes the folder.

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

/// The script of the group's leader. It sends SIGTERM first, so that nothing writes to the folder while it is removed.
/// The final SIGKILL ends the shell too.
const CLEAN_UP: &str = r#"trap '' HUP INT TERM; read -r _; kill -s TERM 0; command -p rm -rf -- "$1"; kill -s KILL 0"#;

pub(super) struct ProcessGroup {
    leader: Child,
    folder: TempDir,
}

impl ProcessGroup {
    pub fn new() -> io::Result<Self> {
        let private = Permissions::from_mode(0o700);
        let parent = std::path::absolute(std::env::temp_dir())?;
        let folder = tempfile::Builder::new().prefix("raftscope-").permissions(private).tempdir_in(parent)?;
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", CLEAN_UP, "sh"]).arg(folder.path()).env_clear().process_group(0);
        let leader = shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        Ok(ProcessGroup { leader, folder })
    }

    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Returns a command that runs in the group and in its folder, without input.
    pub fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.process_group(self.leader.id().cast_signed()).current_dir(self.folder()).stdin(Stdio::null());
        command
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        // `wait` closes the leader's stdin, which starts the clean-up.
        let _ = self.leader.wait();
    }
}
