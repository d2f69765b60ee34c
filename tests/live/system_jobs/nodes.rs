//! Clients that differ in all that a system job can choose its nodes by.

use std::fs;

use serde_json::{Value, json};

use crate::agent::{Agent, eventually};
use crate::dice::Dice;
use crate::process::{AgentProcess, Ports, Role, Settings};

pub const VERSION: &str = "1.11.3";
pub const NAMES: [&str; 5] = ["alpha", "beta", "gamma", "delta", "epsilon"];

pub const RACKS: [&str; 3] = ["r1", "r2", "r10"];
pub const CLASSES: [&str; 3] = ["", "large", "small"];
pub const SIZES: [&str; 7] = ["9", "10", "010", "9.5", "-1", "1e1", "big"];
pub const RELEASES: [&str; 9] = ["1.2", "1.2.0", "1.2.3", "1.10.0", "v1.3.1", "2", "2.0.1+ent", "0.9.12", "1.2.3.4"];
pub const ODD_RELEASES: [&str; 3] = ["1.2.3-beta1", "1.10.0-dev", "latest"];
pub const TAGS: [&str; 4] = ["a", "a,b", "b, c", "c,a,b"];

pub fn pick(dice: &mut Dice, choices: &[&'static str]) -> &'static str {
    choices[dice.below(choices.len())]
}

fn settings(server: &Agent, name: &str, dice: &mut Dice) -> String {
    let directory = server.path(&format!("{name}-files"));
    fs::create_dir(&directory).unwrap();
    let mut lines = vec![
        format!("servers = [\"127.0.0.1:{}\"]", server.ports.rpc),
        format!("node_class = \"{}\"", pick(dice, &CLASSES)),
        format!("node_pool = \"{}\"", pick(dice, &["default", "default", "default", "edge"])),
        format!("cni_config_dir = \"{directory}\""),
        // Nomad judges networks only once for all nodes with equal attributes and metadata.
        format!("meta {{\nhost = \"{name}\""),
    ];
    let metadata: [(&str, &[&str]); 5] =
        [("rack", &RACKS), ("size", &SIZES), ("release", &RELEASES), ("build", &ODD_RELEASES), ("tags", &TAGS)];
    for (key, values) in metadata {
        if dice.below(6) > 0 {
            lines.push(format!("{key} = \"{}\"", pick(dice, values)));
        }
    }
    lines.push(format!("network = \"{}\"\n}}", pick(dice, &["inner", "outer"])));
    for volume in ["data", "logs"] {
        if dice.below(4) > 0 {
            let is_read_only = dice.below(2) == 0;
            lines.push(format!("host_volume \"{volume}\" {{\npath = \"{directory}\"\nread_only = {is_read_only}\n}}"));
        }
    }
    for network in ["inner", "outer"] {
        if dice.below(3) > 0 {
            lines.push(format!("host_network \"{network}\" {{\ncidr = \"127.0.0.1/32\"\n}}"));
        }
    }
    for network in ["blue", "green"] {
        if dice.below(3) > 0 {
            let config = json!({"cniVersion": "0.4.0", "name": network, "plugins": [{"type": "loopback"}]});
            fs::write(format!("{directory}/{network}.conflist"), config.to_string()).unwrap();
        }
    }
    let datacenter = pick(dice, &["east-1", "east-2", "west-1"]);
    format!("datacenter = \"{datacenter}\"\nclient {{\n{}\n}}", lines.join("\n"))
}

/// Returns when all are ready.
pub fn start(server: &Agent, dice: &mut Dice) -> [AgentProcess; 5] {
    let processes = NAMES.map(|name| {
        let more = &settings(server, name, dice);
        let settings = Settings { version: VERSION, name, role: Role::Client, ports: Ports::free(), more };
        AgentProcess::spawn(&settings, server.path(name).as_ref())
    });
    for name in NAMES {
        let is_ready = |node: &Value| node["Name"] == name && node["Status"] == "ready";
        eventually(|| server.get("nodes").as_array()?.iter().any(is_ready).then_some(())).expect("a client is missing");
    }
    processes
}
