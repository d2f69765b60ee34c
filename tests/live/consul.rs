//! One real Consul agent on loopback.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};

use crate::agent::eventually;
use crate::http;
use crate::process::Ports;

/// A Consul for one Nomad agent. Nomad clients that shared one would remove each other's services.
pub struct Consul(Child);

impl Consul {
    /// Listens at `port`, and writes its configuration and its log beside the path `stem`.
    pub fn start(port: u16, stem: &str) -> Self {
        Consul::start_with(port, stem, |_| {})
    }

    pub fn start_with(port: u16, stem: &str, change_settings: impl FnOnce(&mut Value)) -> Self {
        let program = Path::new(env!("CARGO_MANIFEST_DIR")).join("target/consul-1.7.3/bin/consul");
        assert!(program.exists(), "{} is missing; run .ci/tools", program.display());
        let Ports { rpc, serf, .. } = Ports::free();
        let mut settings = json!({
            "bind_addr": "127.0.0.1", "client_addr": "127.0.0.1", "disable_update_check": true, "log_level": "err",
            "ports": {"http": port, "server": rpc, "serf_lan": serf, "serf_wan": -1, "dns": -1, "grpc": -1},
        });
        change_settings(&mut settings);
        let file = format!("{stem}.consul.json");
        let log = File::create(format!("{stem}.consul.log")).unwrap();
        fs::write(&file, settings.to_string()).unwrap();
        let mut command = Command::new(program);
        command.args(["agent", "-dev", "-config-file", &file]).env_clear();
        let consul = Consul(command.stdin(Stdio::null()).stderr(log.try_clone().unwrap()).stdout(log).spawn().unwrap());
        eventually(|| http::request(port, "", "GET", "health/state/any", &Value::Null).ok()).expect("no Consul");
        consul
    }
}

impl Drop for Consul {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
