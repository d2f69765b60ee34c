//! Tests `at` and `ui` by sending them HTTP requests, without Nomad. The tests in `tests/live/` compare them with real
//! servers.

mod answers;
mod port;
mod process;
mod ui;
mod ui_diagnosis;

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use serde_json::Value;

use crate::support::commands::fixture;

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
    fn to(request: &str, mut stream: impl Read + Write) -> Self {
        stream.write_all(request.as_bytes()).unwrap();
        let mut text = String::new();
        stream.read_to_string(&mut text).unwrap();
        let (head, body) = text.split_once("\r\n\r\n").unwrap();
        Answer { status: head[9..12].parse().unwrap(), head: head.into(), body: body.into() }
    }

    /// `line` is a method and a path. `host` is the `Host` header too, unless `headers` has one.
    fn over_tcp(host: &str, line: &str, headers: &[&str]) -> Self {
        let own = format!("Host: {host}");
        let has_host = headers.iter().any(|header| header.starts_with("Host:"));
        let headers = headers.iter().copied().chain((!has_host).then_some(&*own)).collect::<Vec<_>>().join("\r\n");
        Answer::to(&format!("{line} HTTP/1.0\r\n{headers}\r\n\r\n"), TcpStream::connect(host).unwrap())
    }

    #[track_caller]
    fn json(&self) -> Value {
        assert_eq!(self.status, 200, "{}", self.body);
        serde_json::from_str(&self.body).unwrap()
    }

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
        self.send(method, path, "")
    }

    fn send(&self, method: &str, path: &str, body: &str) -> Answer {
        let request = format!("{method} /v1/{path} HTTP/1.0\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        Answer::to(&request, UnixStream::connect(&self.socket).unwrap())
    }

    #[track_caller]
    fn get(&self, path: &str) -> Value {
        self.request("GET", path).json()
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
