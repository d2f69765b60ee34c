//! A running `raftscope ui`.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, DirEntry};
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// `programs` is its whole PATH.
pub fn ui_command(programs: impl AsRef<OsStr>, arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    command.env("PATH", programs).args(["ui", "-q"]).args(arguments);
    command
}

/// Dropping it is a `kill -9`.
pub struct ServedUi {
    pub process: Child,
    /// As printed.
    pub url: String,
}

impl ServedUi {
    pub fn start(command: &mut Command) -> Self {
        let mut process = command.stdout(Stdio::piped()).spawn().unwrap();
        let url = BufReader::new(process.stdout.take().unwrap()).lines().next();
        ServedUi { process, url: url.expect("raftscope ui has ended").unwrap() }
    }

    /// With the port.
    pub fn host(&self) -> &str {
        self.url.split('/').nth(2).unwrap()
    }

    pub fn token(&self) -> &str {
        self.url.split_once("token=").unwrap().1
    }

    /// The command line of each, by process ID. Only Linux tells them.
    pub fn children(&self) -> BTreeMap<String, String> {
        let threads = fs::read_dir(format!("/proc/{}/task", self.process.id())).unwrap();
        let children = |thread: DirEntry| fs::read_to_string(thread.path().join("children")).unwrap_or_default();
        let ids: String = threads.flatten().map(children).collect();
        ids.split_whitespace().map(|id| (id.to_owned(), command_line(id))).collect()
    }

    pub fn kill_and_await_children(mut self) {
        let children = self.children();
        self.process.kill().unwrap();
        let start = Instant::now();
        while let Some(left) = children.keys().map(|id| command_line(id)).find(|line| !line.is_empty()) {
            assert!(start.elapsed() < Duration::from_secs(120), "{left} outlives raftscope");
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

/// Empty once the process has ended, even if nobody has waited for it.
fn command_line(id: &str) -> String {
    fs::read_to_string(format!("/proc/{id}/cmdline")).unwrap_or_default().replace('\0', " ")
}

impl Drop for ServedUi {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
