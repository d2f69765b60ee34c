//! The process of one Nomad agent, and its configuration.

use std::fs::{self, File};
use std::net::{TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

use crate::agent::{eventually, stdout_of};

/// With this variable, a short-lived Go program collects less garbage, which is much of the cost of starting `nomad`.
pub const RARE_GO_GC: (&str, &str) = ("GOGC", "600");

pub fn program(version: &str) -> PathBuf {
    let program = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("target/nomad-{version}/bin/nomad"));
    assert!(program.exists(), "{} is missing; run .ci/tools", program.display());
    program
}

#[derive(Clone, Copy)]
pub struct Ports {
    pub http: u16,
    pub rpc: u16,
    pub serf: u16,
    /// The agent looks for Consul here, where nothing listens.
    pub unused: u16,
}

impl Ports {
    /// They lie below the ports that Nomad gives to tasks and the kernel to connections, so they stay free.
    pub fn free() -> Self {
        static TRIED: AtomicU32 = AtomicU32::new(0);
        let next =
            || 10_000 + ((std::process::id() % 50 * 200 + TRIED.fetch_add(1, Ordering::Relaxed)) % 10_000) as u16;
        let is_free = |port: &u16| {
            TcpListener::bind(("127.0.0.1", *port)).is_ok() && UdpSocket::bind(("127.0.0.1", *port)).is_ok()
        };
        let [http, rpc, serf, unused] = [(); 4].map(|()| std::iter::repeat_with(next).find(is_free).unwrap());
        Ports { http, rpc, serf, unused }
    }
}

#[derive(Clone, Copy, PartialEq)]
pub enum Role {
    Server,
    Client,
    Both,
}

pub struct Settings<'a> {
    pub version: &'a str,
    pub name: &'a str,
    pub role: Role,
    pub ports: Ports,
    /// Overrides `agent.hcl`.
    pub more: &'a str,
}

impl Settings<'_> {
    fn base(&self) -> String {
        let Ports { http, rpc, serf, unused } = self.ports;
        let values = [
            ("NAME", self.name.to_owned()),
            ("HTTP_PORT", http.to_string()),
            ("RPC_PORT", rpc.to_string()),
            ("SERF_PORT", serf.to_string()),
            ("UNUSED_PORT", unused.to_string()),
            ("IS_SERVER", (self.role != Role::Client).to_string()),
            ("IS_CLIENT", (self.role != Role::Server).to_string()),
        ];
        values.iter().fold(include_str!("agent.hcl").to_owned(), |text, (name, value)| text.replace(name, value))
    }
}

/// An agent in process and mount namespaces of its own. It sees no cgroups, which clients would otherwise share, and
/// dropping it is a `kill -9` that also ends its tasks and their mounts.
pub struct AgentProcess {
    unshare: Child,
}

impl AgentProcess {
    /// Its configuration and its log are written beside the directory `data`.
    pub fn spawn(settings: &Settings<'_>, data: &Path) -> Self {
        AgentProcess::spawn_on(&settings.base(), settings, data)
    }

    /// A later file of settings cannot switch ACLs off again.
    #[cfg(feature = "live")]
    pub fn spawn_without_acls(settings: &Settings<'_>, data: &Path) -> Self {
        AgentProcess::spawn_on(&settings.base().replace("acl {\n  enabled = true\n}", ""), settings, data)
    }

    fn spawn_on(base_settings: &str, settings: &Settings<'_>, data: &Path) -> Self {
        let [base, more] = ["hcl", "more.hcl"].map(|extension| data.with_extension(extension));
        fs::write(&base, base_settings).unwrap();
        fs::write(&more, settings.more).unwrap();
        let log = File::options().create(true).append(true).open(data.with_extension("log")).unwrap();
        let mut command = Command::new("unshare");
        command.args(["--pid", "--kill-child", "--mount-proc", "--propagation", "private"]);
        command.args(["sh", "-c", "umount --lazy /sys/fs/cgroup; exec \"$@\"", "sh"]).arg(program(settings.version));
        command.args(["agent", "-config"]).arg(base).arg("-config").arg(more).arg("-data-dir").arg(data);
        command.env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin").current_dir(data.parent().unwrap());
        command.stdin(Stdio::null()).stderr(log.try_clone().unwrap()).stdout(log);
        AgentProcess { unshare: command.spawn().expect("unshare is missing") }
    }

    fn running_id(&self) -> Option<u32> {
        let parent = self.unshare.id();
        fs::read_to_string(format!("/proc/{parent}/task/{parent}/children")).ok()?.trim().parse().ok()
    }

    pub fn id(&self) -> u32 {
        eventually(|| self.running_id()).expect("the agent does not run")
    }

    /// `STOP` freezes the agent, and `CONT` lets it go on.
    pub fn signal(&self, name: &str) {
        stdout_of(Command::new("sh").args(["-c", &format!("kill -{name} {}", self.id())]));
    }
}

impl Drop for AgentProcess {
    fn drop(&mut self) {
        // `unshare` ends after the agent, so its ports and files are free afterwards.
        match self.running_id() {
            Some(id) => drop(Command::new("sh").args(["-c", &format!("kill -KILL {id}")]).status()),
            None => drop(self.unshare.kill()),
        }
        let _ = self.unshare.wait();
    }
}
