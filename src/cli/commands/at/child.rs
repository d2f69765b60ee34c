//! Runs the command that `at` is given, and handles its environment, its signals and its exit code.

use std::ffi::OsStr;
use std::io::{self, ErrorKind};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Child, Command, ExitStatus};
use std::rc::Rc;
use std::{env, mem};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use raftscope::api::{ApiPort, ApiSocket, ReadApi};
use raftscope::entry::redact::Redactor;
use raftscope::error::Error;
use raftscope::replay::Replay;
use raftscope::types::Index;
use signal_hook::consts::{SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM};
use signal_hook::iterator::SignalsInfo;
use signal_hook::iterator::exfiltrator::WithOrigin;

use super::AtCommand;
use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;

type Signals = SignalsInfo<WithOrigin>;

enum Listener {
    Socket(ApiSocket),
    Port(ApiPort),
}

/// Runs the command, or a shell if there is none, and returns the exit code that a shell would report.
pub fn run_with_api(at: &AtCommand, replay: Replay, redactor: Redactor, reporter: &Reporter) -> Result<i32, Error> {
    let words = &at.command;
    let endpoint = if at.tcp { "a loopback port" } else { "a temporary socket" };
    let failed = |error: io::Error| Error::Room(format!("cannot serve the API on {endpoint}: {error}").into());
    // The signals are caught before the socket's folder exists, so that no signal leaves that folder behind.
    let signals = Signals::new([SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM]).map_err(failed)?;
    let listener = if at.tcp { ApiPort::bind(0).map(Listener::Port) } else { ApiSocket::bind().map(Listener::Socket) };
    let listener = listener.map_err(failed)?;
    let index = replay.reached.index;
    let mut command = words.first().map_or_else(|| shell(index), Command::new);
    command.args(words.iter().skip(1));
    for (name, _) in env::vars_os().filter(|(name, _)| is_cluster_setting(&name.to_string_lossy())) {
        command.env_remove(name);
    }
    command.env("RAFTSCOPE_AT", index.to_string());
    match &listener {
        Listener::Socket(socket) => command.env("NOMAD_ADDR", socket.address()),
        Listener::Port(port) => command.env("NOMAD_ADDR", port.address()).env("NOMAD_TOKEN", port.token()),
    };
    let program = command.get_program().to_owned();
    // An interactive shell ignores SIGTERM.
    let terminate = if words.is_empty() { Signal::SIGHUP } else { Signal::SIGTERM };
    let api = Rc::new(ReadApi::new(replay, redactor));
    let run = move || supervise(command.spawn()?, signals, terminate);
    let ended = match listener {
        Listener::Socket(socket) => socket.serve_during(api.clone(), run),
        Listener::Port(port) => port.serve_during(api.clone(), run),
    };
    // `nomad eval status -monitor` reports any error as a missing evaluation.
    if api.has_refused_poll() {
        reporter.note(format!("a command waited for a change and got an error: the state is fixed at entry {index}"));
    }
    // Freeing a large state takes longer than most commands.
    mem::forget(api);
    Ok(match ended.map_err(failed)? {
        Ok(status) => status.code().unwrap_or_else(|| 128 + status.signal().unwrap_or_default()),
        Err(error) => {
            reporter.error(&CommandError::usage(format!("cannot run {}: {error}", program.display())));
            if error.kind() == ErrorKind::NotFound { 127 } else { 126 }
        }
    })
}

/// Returns true for a variable such as a token or a TLS setting. Only the harmless variables are listed, so that those
/// of later releases are removed too.
fn is_cluster_setting(name: &str) -> bool {
    name.starts_with("NOMAD_") && name != "NOMAD_NAMESPACE" && !name.starts_with("NOMAD_CLI_")
}

/// Returns the user's shell without its start-up files, which often point `NOMAD_ADDR` and `NOMAD_TOKEN` at a real
/// cluster.
fn shell(index: Index) -> Command {
    let preferred = env::var_os("SHELL").unwrap_or_default();
    let flag = match Path::new(&preferred).file_name().and_then(OsStr::to_str) {
        Some("bash") => Some("--norc"),
        Some("zsh" | "csh" | "tcsh") => Some("-f"),
        Some("fish") => Some("--no-config"),
        _ => None,
    };
    let mut shell = Command::new(if preferred.is_empty() { "/bin/sh".into() } else { preferred });
    shell.args(flag).env("ENV", "/dev/null").env_remove("BASH_ENV").env_remove("PROMPT_COMMAND");
    shell.env("PS1", format!("(at {index}) $ "));
    shell
}

/// Passes signals on until the command ends.
fn supervise(mut child: Child, mut signals: Signals, terminate: Signal) -> io::Result<ExitStatus> {
    for origin in signals.forever() {
        if let Some(status) = child.try_wait()? {
            return Ok(status);
        }
        let signal = match origin.signal {
            SIGCHLD => continue,
            // The terminal has sent it to the command as well.
            SIGINT | SIGQUIT if origin.process.is_none() => continue,
            SIGTERM => terminate,
            other => Signal::try_from(other)?,
        };
        // This fails if the command has changed its user. The loop then still waits for it.
        let _ = kill(Pid::from_raw(child.id().cast_signed()), signal);
    }
    child.wait()
}
