//! Runs a command that follows a log.

use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Duration;

use serde_json::Value;

use crate::support::run::{interrupt, send_signal};

/// For a line, on a busy machine.
const PATIENCE: Duration = Duration::from_secs(60);

/// A command that follows a log. Reading its output has a deadline.
pub struct Following {
    child: Child,
    stdout: Receiver<String>,
    stderr: Receiver<String>,
}

/// The lines of a stream, as they come.
fn lines(stream: impl Read + Send + 'static) -> Receiver<String> {
    let (tell, hear) = mpsc::channel();
    std::thread::spawn(move || {
        BufReader::new(stream).lines().map_while(Result::ok).try_for_each(|line| tell.send(line))
    });
    hear
}

impl Drop for Following {
    fn drop(&mut self) {
        // It has ended already where the test went well.
        let _ = self.child.kill();
    }
}

impl Following {
    pub fn with(command: &[&str], path: &Path) -> Self {
        Self::in_format("ndjson", command, path)
    }

    pub fn in_format(format: &str, command: &[&str], path: &Path) -> Self {
        let following = Self::start(&[command, &["--format", format, path.to_str().unwrap()]].concat());
        following.waits_for("waiting for new entries");
        following
    }

    /// Starts a command that may end before it waits for new entries.
    pub fn start(arguments: &[&str]) -> Self {
        let mut child = Command::new(env!("CARGO_BIN_EXE_raftscope"))
            .args(arguments)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let stdout = lines(child.stdout.take().unwrap());
        let stderr = lines(child.stderr.take().unwrap());
        Following { child, stdout, stderr }
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Reads the messages up to one with these words.
    pub fn waits_for(&self, words: &str) {
        while !self.stderr.recv_timeout(PATIENCE).unwrap_or_else(|_| panic!("no {words:?}")).contains(words) {}
    }

    /// Reads the output up to a line with these words.
    pub fn prints(&self, words: &str) {
        while !self.stdout.recv_timeout(PATIENCE).unwrap_or_else(|_| panic!("no {words:?}")).contains(words) {}
    }

    pub fn next(&self) -> Value {
        serde_json::from_str(&self.stdout.recv_timeout(PATIENCE).unwrap()).unwrap()
    }

    pub fn take(&self, lines: usize) -> Vec<Value> {
        (0..lines).map(|_| self.next()).collect()
    }

    /// Waits until the command ends without an error, and returns the output that was not read yet.
    pub fn finish(self) -> String {
        self.finish_with(&[0, 3])
    }

    /// Waits until the command ends with one of these exit codes, and returns the output that was not read yet.
    pub fn finish_with(mut self, codes: &[i32]) -> String {
        let mut output = String::new();
        loop {
            match self.stdout.recv_timeout(PATIENCE) {
                Ok(line) => output += &(line + "\n"),
                Err(RecvTimeoutError::Disconnected) => break,
                Err(RecvTimeoutError::Timeout) => panic!("the command has not ended after printing\n{output}"),
            }
        }
        let status = self.child.wait().unwrap();
        assert!(
            status.code().is_some_and(|code| codes.contains(&code)),
            "{status}: {:?}",
            self.stderr.iter().collect::<Vec<_>>()
        );
        output
    }

    /// Sends SIGTERM; the lines that were not read yet.
    pub fn terminate(mut self) -> Vec<Value> {
        send_signal(&self.child, "TERM");
        assert_eq!(self.child.wait().unwrap().code(), Some(0), "{:?}", self.stderr.iter().collect::<Vec<_>>());
        self.stdout.iter().map(|line| serde_json::from_str(&line).unwrap()).collect()
    }

    /// Ends an audit with Ctrl-C; the findings that were not read yet.
    pub fn end(mut self) -> Vec<Value> {
        interrupt(&self.child);
        let words = self.stderr.iter().collect::<Vec<_>>().join("\n");
        assert_eq!(self.child.wait().unwrap().code(), Some(130), "{words}");
        assert!(words.contains("replayed as Nomad"), "{words}");
        self.stdout.iter().map(|line| serde_json::from_str(&line).unwrap()).collect()
    }
}
