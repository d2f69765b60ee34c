//! `CONSUL_HTTP_SSL` keeps Consul's token off a plain connection. raftscope makes its client with the same function.

use std::io::Read;
use std::net::TcpListener;
use std::os::unix::net::UnixListener;
use std::sync::mpsc::channel;
use std::thread;

use crate::program::{Running, has, lacks};
use crate::scenarios::command;
use crate::stand_in::{Cluster, Service};

const TOKEN: &str = "consul-secret";
/// The first byte of a TLS handshake.
const HANDSHAKE: char = '\x16';

/// Returns what the program sends to Consul before it waits for an answer.
fn first_message<S: Read>(address: &str, ssl: &str, accept: impl FnOnce() -> S + Send + 'static) -> String {
    let (sender, messages) = channel();
    thread::spawn(move || {
        let mut stream = accept();
        let mut bytes = [0; 8192];
        let length = stream.read(&mut bytes).unwrap();
        sender.send(String::from_utf8_lossy(&bytes[..length]).into_owned()).unwrap();
    });
    let cluster = Cluster::new("service", 2);
    cluster.state().service = Service::InConsul;
    let mut command = command(&cluster, &["--yes", "web"]);
    command.envs([("CONSUL_HTTP_ADDR", address), ("CONSUL_HTTP_SSL", ssl), ("CONSUL_HTTP_TOKEN", TOKEN)]);
    has(&Running::new(command).exits(2), "cannot read checks from Consul");
    messages.try_recv().unwrap()
}

fn over_tcp(scheme: &str, ssl: &str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    first_message(&format!("{scheme}{}", listener.local_addr().unwrap()), ssl, move || listener.accept().unwrap().0)
}

#[test]
fn a_plain_listener_gets_no_token() {
    for scheme in ["", "http://", "HTTP://", "https://"] {
        let message = over_tcp(scheme, "true");
        assert!(message.starts_with(HANDSHAKE), "{scheme}: {message}");
        lacks(&message, TOKEN);
    }
}

#[test]
fn without_the_variable_the_scheme_decides() {
    has(&over_tcp("http://", "false"), TOKEN);
    assert!(over_tcp("https://", "false").starts_with(HANDSHAKE));
}

#[test]
fn a_unix_socket_stays_plain() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("consul");
    let listener = UnixListener::bind(&path).unwrap();
    has(&first_message(&format!("unix://{}", path.display()), "true", move || listener.accept().unwrap().0), TOKEN);
}
