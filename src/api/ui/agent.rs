//! Runs an empty Nomad agent, which serves the files of the web UI. The `nomad` program also fetches those files for
//! us, so raftscope itself opens no connection.
//!
//! The agent is a server without a client, and never becomes a leader. It listens on three ports of 127.0.0.1. HTTP and
//! RPC require a client certificate, and gossip requires a key. Both are new for each run, and stay in a folder with
//! mode 0700. `nomad` inherits only `PATH` and `HOME` from our environment.

use std::fs::{self, File};
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::fs::PermissionsExt;
use std::path::{self, PathBuf};
use std::process::{Child, Command};
use std::time::{Duration, Instant};
use std::{env, io, thread};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use super::process_group::ProcessGroup;
use crate::api::access::random_bytes;

const LOG: &str = "agent.log";
const START_LIMIT: Duration = Duration::from_secs(120);

/// The agent is started up to this many times, because another program can take a port before the agent listens on it.
const ATTEMPTS: usize = 3;

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum UiError {
    #[error("the web UI comes from the `nomad` program, which is not in PATH; install it, or add its folder to PATH")]
    NoProgram,
    #[error("{} was built without the web UI; put an official build first in PATH", .0.display())]
    NoUi(PathBuf),
    #[error("`nomad {command}` failed: {reason}; the web UI needs Nomad 1.5 or newer")]
    Command { command: String, reason: String },
    #[error("the agent that has the files of the web UI did not start: {0}")]
    NotStarted(String),
    #[error("cannot run `nomad` for the files of the web UI: {0}")]
    Io(#[from] io::Error),
}

impl crate::error::RoomError for UiError {}

/// The path of the user's `nomad` program.
#[derive(Clone)]
pub struct NomadProgram(pub(super) PathBuf);

impl NomadProgram {
    /// Looks for `nomad` in the folders of `PATH`.
    pub fn find() -> Result<Self, UiError> {
        let is_executable = |file: &PathBuf| {
            file.metadata().is_ok_and(|metadata| metadata.is_file() && metadata.permissions().mode() & 0o111 != 0)
        };
        let folders = env::var_os("PATH").unwrap_or_default();
        let program = env::split_paths(&folders).map(|folder| folder.join("nomad")).find(is_executable);
        Ok(NomadProgram(path::absolute(program.ok_or(UiError::NoProgram)?)?))
    }
}

pub(super) struct UiAgent {
    program: NomadProgram,
    group: ProcessGroup,
    http_port: u16,
}

impl UiAgent {
    /// Starts the agent, and waits until it answers.
    pub fn start(program: NomadProgram) -> Result<Self, UiError> {
        let mut agent = UiAgent { program, group: ProcessGroup::new()?, http_port: 0 };
        agent.run_nomad(&["tls", "ca", "create"])?;
        agent.run_nomad(&["tls", "cert", "create", "-server"])?;
        for _ in 0..ATTEMPTS {
            let process = agent.spawn()?;
            if agent.wait_until_ready(process)? {
                return Ok(agent);
            }
        }
        Err(UiError::NotStarted(last_line(&fs::read(agent.group.folder().join(LOG))?)))
    }

    /// Requests a path from the agent, and returns the body of its answer.
    pub fn get(&self, path: &str) -> Result<Vec<u8>, UiError> {
        self.run_nomad(&["operator", "api", "-X", "GET", path])
    }

    fn spawn(&mut self) -> io::Result<Child> {
        let folder = self.group.folder();
        let [http, rpc, serf] = free_ports()?;
        let key = STANDARD.encode(random_bytes::<32>()?);
        let settings = json!({"ports": {"http": http, "rpc": rpc, "serf": serf}, "server": {"encrypt": key}});
        fs::write(folder.join("agent.hcl"), include_str!("agent.hcl"))?;
        fs::write(folder.join("run.json"), settings.to_string())?;
        let log = File::create(folder.join(LOG))?;
        let mut command = self.nomad(&["agent", "-config", "agent.hcl", "-config", "run.json", "-data-dir"]);
        command.arg(folder.join("data")).stderr(log.try_clone()?).stdout(log);
        self.http_port = http;
        command.spawn()
    }

    /// Waits until the agent answers. Returns false if its process ends first.
    fn wait_until_ready(&self, mut process: Child) -> Result<bool, UiError> {
        let start = Instant::now();
        while process.try_wait()?.is_none() {
            thread::sleep(Duration::from_millis(100));
            match self.get("/ui/") {
                Ok(_) => return Ok(true),
                Err(error) if start.elapsed() > START_LIMIT => return Err(error),
                Err(_) => {}
            }
        }
        Ok(false)
    }

    /// Builds a `nomad` command without the user's environment, which can name real clusters, tokens and proxies.
    fn nomad(&self, args: &[&str]) -> Command {
        let mut command = self.group.command(&self.program.0);
        // A version manager needs these to find the real program.
        let kept = env::vars_os().filter(|(name, _)| name == "PATH" || name == "HOME");
        command.args(args).env_clear().envs(kept);
        command
    }

    /// Runs a `nomad` command against the agent, and returns its stdout.
    fn run_nomad(&self, args: &[&str]) -> Result<Vec<u8>, UiError> {
        let output = self
            .nomad(args)
            .env("NOMAD_ADDR", format!("https://127.0.0.1:{}", self.http_port))
            .env("NOMAD_CACERT", "nomad-agent-ca.pem")
            .env("NOMAD_CLIENT_CERT", "global-server-nomad.pem")
            .env("NOMAD_CLIENT_KEY", "global-server-nomad-key.pem")
            .output()?;
        if output.status.success() {
            return Ok(output.stdout);
        }
        Err(UiError::Command { command: args.join(" "), reason: last_line(&output.stderr) })
    }
}

fn free_ports() -> io::Result<[u16; 3]> {
    // The listeners stay open until all three are bound, so that their ports differ.
    let bind = || TcpListener::bind((Ipv4Addr::LOCALHOST, 0));
    let [first, second, third] = [bind()?, bind()?, bind()?];
    Ok([first.local_addr()?.port(), second.local_addr()?.port(), third.local_addr()?.port()])
}

fn last_line(output: &[u8]) -> String {
    let text = String::from_utf8_lossy(output);
    text.lines().map(str::trim).rfind(|line| !line.is_empty()).unwrap_or("it gave no reason").to_owned()
}
