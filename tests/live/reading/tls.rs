//! A server without ACLs that demands a client certificate.

use std::process::Command;

use super::cluster::Reply;
use crate::agent::{eventually, stdout_of};
use crate::process::{AgentProcess, Ports, Role, Settings, program};

pub fn requires_both_certificates(version: &str) {
    let dir = tempfile::tempdir().unwrap();
    let ports = Ports::free();
    for line in ["tls ca create", "tls cert create -server", "tls cert create -cli"] {
        stdout_of(Command::new(program(version)).env_clear().args(line.split(' ')).current_dir(dir.path()));
    }
    let [ca, server, server_key, client, client_key] = [
        "nomad-agent-ca",
        "global-server-nomad",
        "global-server-nomad-key",
        "global-cli-nomad",
        "global-cli-nomad-key",
    ]
    .map(|name| format!("{}/{name}.pem", dir.path().display()));
    let more = &format!(
        "tls {{\nhttp = true\nrpc = true\nverify_https_client = true\n\
         ca_file = \"{ca}\"\ncert_file = \"{server}\"\nkey_file = \"{server_key}\"\n}}"
    );
    let settings = Settings { version, name: "tls", role: Role::Server, ports, more };
    let _process = AgentProcess::spawn_without_acls(&settings, &dir.path().join("data"));
    let address = format!("https://127.0.0.1:{}", ports.http);
    let run = |overrides: &[(&str, &str)]| {
        let right = [
            ("NOMAD_ADDR", &*address),
            ("NOMAD_CACERT", &ca),
            ("NOMAD_CLIENT_CERT", &client),
            ("NOMAD_CLIENT_KEY", &client_key),
            ("NOMAD_TLS_SERVER_NAME", "server.global.nomad"),
        ];
        Reply::of(&[&right, overrides].concat(), "doctor --live --json")
    };
    let reply =
        eventually(|| Some(run(&[])).filter(|reply| reply.code == 0)).unwrap_or_else(|| panic!("{}", run(&[]).stderr));
    assert!(reply.stdout.starts_with("{\"complete\":true"), "{}", reply.stdout);
    for (wrong, advice) in [
        (&[("NOMAD_CLIENT_CERT", ""), ("NOMAD_CLIENT_KEY", "")][..], "NOMAD_CLIENT_CERT"),
        (&[("NOMAD_CACERT", &*client)], "NOMAD_CACERT"),
        (&[("NOMAD_TLS_SERVER_NAME", "other.example")], "set NOMAD_TLS_SERVER_NAME"),
        (&[("NOMAD_ADDR", &address.replace("https", "http"))], "NOMAD_ADDR"),
    ] {
        let reply = run(wrong);
        assert!(reply.code == 2 && reply.stderr.contains(advice), "{wrong:?}: {}", reply.stderr);
    }
}
