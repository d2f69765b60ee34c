//! `at`, without Nomad: the tests speak HTTP to its socket. `tests/live/at.rs` compares it with real servers.

mod answers;
mod process;

use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use serde_json::Value;

use crate::common::fixture;

const MONDAY: &str = "reports/two-backups/monday.snap";

fn at(moment: &str, evidence: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
    command.args(["at", moment, &fixture(evidence)]).stderr(Stdio::null());
    command
}

/// A running `at`, whose command waits for the end of its input.
struct Served {
    process: Child,
    socket: PathBuf,
}

struct Answer {
    status: u16,
    head: String,
    body: String,
}

impl Answer {
    fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }
}

impl Served {
    fn start(command: &mut Command) -> Self {
        command.args(["--", "sh", "-c", "echo \"$NOMAD_ADDR\"; exec cat"]);
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let address = BufReader::new(process.stdout.as_mut().unwrap()).lines().next().unwrap().unwrap();
        Served { process, socket: address.strip_prefix("unix://").unwrap().into() }
    }

    fn request(&self, method: &str, path: &str) -> Answer {
        let mut stream = UnixStream::connect(&self.socket).unwrap();
        write!(stream, "{method} /v1/{path} HTTP/1.0\r\n\r\n").unwrap();
        let mut text = String::new();
        stream.read_to_string(&mut text).unwrap();
        let (head, body) = text.split_once("\r\n\r\n").unwrap();
        Answer { status: head[9..12].parse().unwrap(), head: head.into(), body: body.into() }
    }

    #[track_caller]
    fn get(&self, path: &str) -> Value {
        let answer = self.request("GET", path);
        assert_eq!(answer.status, 200, "{path}: {}", answer.body);
        serde_json::from_str(&answer.body).unwrap()
    }

    fn ids(&self, path: &str) -> Vec<String> {
        self.get(path).as_array().unwrap().iter().map(|row| row["ID"].as_str().unwrap().to_owned()).collect()
    }
}

impl Drop for Served {
    fn drop(&mut self) {
        // Waiting closes the input.
        let _ = self.process.wait();
    }
}
