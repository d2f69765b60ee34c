//! A repair that runs in the background, because it may monitor a deployment that never ends.

use std::fs;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command};

use tempfile::NamedTempFile;

use super::results::Execution;
use crate::fleet::server::Server;

pub struct Shell {
    pub command: String,
    child: Child,
    output: NamedTempFile,
}

impl Shell {
    pub fn spawn(server: &Server, command: &str) -> Self {
        let output = NamedTempFile::new().unwrap();
        let mut shell = server.shell(command);
        shell.stdout(output.as_file().try_clone().unwrap()).stderr(output.as_file().try_clone().unwrap());
        Shell { command: command.to_owned(), child: shell.process_group(0).spawn().unwrap(), output }
    }

    /// True once the command has printed something or has ended.
    pub fn has_answered(&mut self) -> bool {
        self.output.as_file().metadata().unwrap().len() > 0 || self.child.try_wait().unwrap().is_some()
    }

    pub fn finish(mut self) -> Execution {
        let exit_code = self.child.try_wait().unwrap().and_then(|status| status.code());
        Execution { command: self.command.clone(), exit_code, output: fs::read_to_string(&self.output).unwrap() }
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        if let Ok(None) = self.child.try_wait() {
            // The shell leads a process group, which has every command of a pipeline.
            let _ = Command::new("sh").args(["-c", &format!("kill -KILL -{}", self.child.id())]).status();
            let _ = self.child.wait();
        }
    }
}
