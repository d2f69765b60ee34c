//! Proxies, addresses and Consul's variables. raftscope makes its connections with the same code.

use std::ffi::OsStr;
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::os::unix::ffi::OsStrExt;
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::Duration;

use crate::program::{Running, has, lacks};
use crate::scenarios::command;
use crate::stand_in::{Cluster, Service};

/// Only a proxy can reach this address, because no resolver knows the name.
const REMOTE: &str = "http://nomad.test:4646";
/// The program prints this after it has read the job.
const PLAN: &str = "restart in place 2 allocations";

/// Runs the program up to its question, which nobody answers.
fn plan(cluster: &Cluster, variables: &[(&str, &str)]) -> String {
    let mut command = command(cluster, &["web"]);
    command.envs(variables.iter().copied());
    Running::new(command).exits(2)
}

/// A server on loopback.
struct Listener {
    address: String,
    /// What `greet` has returned for each connection.
    greetings: Receiver<String>,
}

/// After `greet`, a connection is relayed to the cluster if there is one, and closed otherwise.
fn listen(cluster: Option<&Cluster>, greet: fn(&mut TcpStream) -> String) -> Listener {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let server = cluster.map(|cluster| cluster.address.replace("http://", ""));
    let (sender, greetings) = channel();
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let _ = sender.send(greet(&mut client));
            let Some(server) = &server else { continue };
            let server = TcpStream::connect(server).unwrap();
            relay(client.try_clone().unwrap(), server.try_clone().unwrap());
            relay(server, client);
        }
    });
    Listener { address, greetings }
}

fn relay(mut from: TcpStream, mut to: TcpStream) {
    thread::spawn(move || io::copy(&mut from, &mut to).and_then(|_| to.shutdown(Shutdown::Write)));
}

/// Waits for a whole TLS record or the whole head of an HTTP request. Returns it, and leaves it in the stream.
fn peek(client: &mut TcpStream) -> String {
    let mut bytes = [0; 8192];
    loop {
        let length = client.peek(&mut bytes).unwrap();
        let is_whole = match &bytes[..length] {
            [] => true,
            [0x16, _, _, high, low, body @ ..] => body.len() >= usize::from(u16::from_be_bytes([*high, *low])),
            head => head.windows(4).any(|end| end == b"\r\n\r\n"),
        };
        if is_whole {
            return String::from_utf8_lossy(&bytes[..length]).into_owned();
        }
        thread::sleep(Duration::from_millis(5));
    }
}

fn read_bytes(client: &mut TcpStream, count: u8) -> Vec<u8> {
    let mut bytes = vec![0; count.into()];
    client.read_exact(&mut bytes).unwrap();
    bytes
}

/// Reads a field whose first byte is its length.
fn read_field(client: &mut TcpStream) -> String {
    let length = read_bytes(client, 1)[0];
    String::from_utf8_lossy(&read_bytes(client, length)).into_owned()
}

/// Accepts a SOCKS5 handshake with a login (RFC 1928 and RFC 1929), and returns the login and the host.
fn socks(client: &mut TcpStream) -> String {
    assert_eq!(read_bytes(client, 1), [5]);
    let _methods = read_field(client);
    client.write_all(&[5, 2]).unwrap();

    assert_eq!(read_bytes(client, 1), [1]);
    let user = read_field(client);
    let password = read_field(client);
    client.write_all(&[1, 0]).unwrap();

    assert_eq!(read_bytes(client, 4), [5, 1, 0, 3], "the client must ask for a host by its name");
    let host = read_field(client);
    let _port = read_bytes(client, 2);
    client.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0]).unwrap();
    format!("{user}:{password}@{host}")
}

#[test]
fn a_socks_proxy_resolves_the_name() {
    let cluster = Cluster::new("service", 2);
    for scheme in ["socks5", "socks5h", "SOCKS5"] {
        let proxy = listen(Some(&cluster), socks);
        let address = format!("{scheme}://me:p%40ss@{}", proxy.address);
        has(&plan(&cluster, &[("NOMAD_ADDR", REMOTE), ("HTTP_PROXY", &address)]), PLAN);
        let greeting = proxy.greetings.try_recv().unwrap();
        has(&greeting, "p@ss");
        has(&greeting, "nomad.test");
    }
}

#[test]
fn an_http_proxy_gets_plain_requests() {
    let cluster = Cluster::new("service", 2);
    let proxy = listen(Some(&cluster), peek);
    has(&plan(&cluster, &[("NOMAD_ADDR", REMOTE), ("http_proxy", &format!("me:hunter2@{}", proxy.address))]), PLAN);
    let request = proxy.greetings.try_recv().unwrap();
    has(&request, &format!("GET {REMOTE}/v1/job/web"));
    has(&request, "Basic bWU6aHVudGVyMg==");
}

#[test]
fn an_https_proxy_gets_tls_even_for_a_plain_server() {
    let proxy = listen(None, peek);
    let variables = [("NOMAD_ADDR", REMOTE), ("HTTP_PROXY", &format!("https://{}", proxy.address))];
    has(&plan(&Cluster::new("service", 2), &variables), "(through HTTP_PROXY)");
    assert!(proxy.greetings.try_recv().unwrap().starts_with('\x16'));
}

#[test]
fn the_proxy_gets_the_address_and_the_handshake_gets_the_server_name() {
    let proxy = listen(None, |client| socks(client) + "then" + &peek(client));
    let variables = [
        ("NOMAD_ADDR", "https://nomad.test:4646"),
        ("NOMAD_TLS_SERVER_NAME", "server.global.nomad"),
        ("HTTPS_PROXY", &format!("socks5://me:pass@{}", proxy.address)),
    ];
    plan(&Cluster::new("service", 2), &variables);
    let greeting = proxy.greetings.try_recv().unwrap();
    let (to_proxy, to_server) = greeting.split_once("then").unwrap();
    has(to_proxy, "nomad.test");
    has(to_server, "server.global.nomad");
}

#[test]
fn an_address_can_be_that_of_the_api_or_of_a_page() {
    let cluster = Cluster::new("service", 2);
    for (path, prefix) in [("/v1", ""), ("/ui/jobs/web@default?a=b", ""), ("/nomad/", "/nomad"), ("/a/ui/", "/a")] {
        let server = listen(Some(&cluster), peek);
        has(&plan(&cluster, &[("NOMAD_ADDR", &format!("{}{path}", server.address))]), PLAN);
        has(&server.greetings.try_recv().unwrap(), &format!("GET {prefix}/v1/job/web"));
    }
}

#[test]
fn an_unusable_address_names_its_variable_and_hides_its_password() {
    let cluster = Cluster::new("service", 2);
    cluster.state().service = Service::InConsul;
    let values: [&[u8]; 7] =
        [b"socks4://me:hush@127.0.0.1:0", b"http://me:hush@", b"127.0.0.1:99999", b"://", b"[::1", b" ", b"\xff"];
    for name in ["NOMAD_ADDR", "HTTP_PROXY", "CONSUL_HTTP_ADDR"] {
        for value in values.map(OsStr::from_bytes) {
            let mut command = command(&cluster, &["web"]);
            command.env("CONSUL_HTTP_ADDR", REMOTE).env("ALL_PROXY", value).env(name, value);
            let text = Running::new(command).exits(2);
            // The parser of the command line reads NOMAD_ADDR.
            has(&text, if name == "NOMAD_ADDR" && value.to_str().is_none() { "UTF-8" } else { name });
            lacks(&text, "hush");
        }
    }
}

#[test]
fn an_empty_token_file_falls_back_and_ignored_variables_get_warnings() {
    let cluster = Cluster::new("service", 2);
    cluster.state().service = Service::InConsul;
    for (content, token) in [(" \n", "from-variable"), ("from-file\n", "from-file")] {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, content).unwrap();
        let consul = listen(None, peek);
        let variables = [
            ("CONSUL_HTTP_ADDR", &*consul.address),
            ("CONSUL_HTTP_TOKEN", "from-variable"),
            ("CONSUL_HTTP_TOKEN_FILE", file.path().to_str().unwrap()),
            ("CONSUL_HTTP_SSL", "yes"),
            ("CONSUL_PARTITION", "shop"),
        ];
        let text = plan(&cluster, &variables);
        has(&text, "CONSUL_HTTP_SSL is ignored");
        has(&text, "CONSUL_PARTITION is ignored");
        has(&consul.greetings.try_recv().unwrap(), token);
    }
}

#[test]
fn a_key_under_the_wrong_label_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("client.pem");
    let server = listen(None, peek);
    let address = format!("https://{}", server.address);
    let file = path.to_str().unwrap();
    for (label, error) in [("PRIVATE KEY", "no answer"), ("RSA PRIVATE KEY", "client.pem")] {
        std::fs::write(&path, include_str!("throwaway-client.pem").replace("PRIVATE KEY", label)).unwrap();
        let variables = [("NOMAD_ADDR", &*address), ("NOMAD_CLIENT_CERT", file), ("NOMAD_CLIENT_KEY", file)];
        has(&plan(&Cluster::new("service", 2), &variables), error);
    }
}

#[test]
fn a_proxy_that_closes_each_connection_is_named() {
    let cluster = Cluster::new("service", 2);
    let proxy = listen(None, |_| String::new());
    for scheme in ["socks5", "socks5h", "https"] {
        let address = format!("{scheme}://me:hush@{}", proxy.address);
        let text = plan(&cluster, &[("NOMAD_ADDR", REMOTE), ("HTTP_PROXY", &address)]);
        has(&text, "(through HTTP_PROXY)");
        lacks(&text, "hush");
    }
}
