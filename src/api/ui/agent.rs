//! An empty Nomad agent that serves the files of the web UI. `nomad` also fetches them, so raftscope connects nowhere.
//!
//! The agent is a server without a client, and never becomes a leader. It listens on three ports of 127.0.0.1. HTTP and
//! RPC require a client certificate, and gossip requires a key. Both are new for each run, and stay in a folder with mode
//! 0700. Of our environment, `nomad` gets only `PATH` and `HOME`.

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

/// Another program can take a port before the agent listens on it.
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

/// The user's `nomad`.
#[derive(Clone)]
pub struct NomadProgram(pub(super) PathBuf);

impl NomadProgram {
    pub fn find() -> Result<Self, UiError> {
        let can_run =
            |file: &PathBuf| file.metadata().is_ok_and(|it| it.is_file() && it.permissions().mode() & 0o111 != 0);
        let folders = env::var_os("PATH").unwrap_or_default();
        let found = env::split_paths(&folders).map(|folder| folder.join("nomad")).find(can_run);
        Ok(NomadProgram(path::absolute(found.ok_or(UiError::NoProgram)?)?))
    }
}

pub(super) struct UiAgent {
    program: NomadProgram,
    group: ProcessGroup,
    http_port: u16,
}

impl UiAgent {
    /// Returns when the agent answers.
    pub fn start(program: NomadProgram) -> Result<Self, UiError> {
        let mut agent = UiAgent { program, group: ProcessGroup::new()?, http_port: 0 };
        agent.output(&["tls", "ca", "create"])?;
        agent.output(&["tls", "cert", "create", "-server"])?;
        for _ in 0..ATTEMPTS {
            let process = agent.spawn()?;
            if agent.comes_up(process)? {
                return Ok(agent);
            }
        }
        Err(UiError::NotStarted(last_line(&fs::read(agent.group.folder().join(LOG))?)))
    }

    /// The body of the agent's answer.
    pub fn get(&self, path: &str) -> Result<Vec<u8>, UiError> {
        self.output(&["operator", "api", "-X", "GET", path])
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

    /// False if the process ends first.
    fn comes_up(&self, mut process: Child) -> Result<bool, UiError> {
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

    /// None of the user's settings reach it: they name real clusters, tokens and proxies.
    fn nomad(&self, words: &[&str]) -> Command {
        let mut command = self.group.command(&self.program.0);
        // A version manager needs these to find the real program.
        let kept = env::vars_os().filter(|(name, _)| name == "PATH" || name == "HOME");
        command.args(words).env_clear().envs(kept);
        command
    }

    fn output(&self, words: &[&str]) -> Result<Vec<u8>, UiError> {
        let output = (self.nomad(words))
            .env("NOMAD_ADDR", format!("https://127.0.0.1:{}", self.http_port))
            .env("NOMAD_CACERT", "nomad-agent-ca.pem")
            .env("NOMAD_CLIENT_CERT", "global-server-nomad.pem")
            .env("NOMAD_CLIENT_KEY", "global-server-nomad-key.pem")
            .output()?;
        if output.status.success() {
            return Ok(output.stdout);
        }
        Err(UiError::Command { command: words.join(" "), reason: last_line(&output.stderr) })
    }
}

fn free_ports() -> io::Result<[u16; 3]> {
    let bind = || TcpListener::bind((Ipv4Addr::LOCALHOST, 0));
    let [first, second, third] = [bind()?, bind()?, bind()?].each_ref().map(TcpListener::local_addr);
    Ok([first?.port(), second?.port(), third?.port()])
}

fn last_line(output: &[u8]) -> String {
    let text = String::from_utf8_lossy(output);
    text.lines().map(str::trim).rfind(|line| !line.is_empty()).unwrap_or("it gave no reason").to_owned()
}
