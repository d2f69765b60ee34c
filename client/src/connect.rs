//! Sets up connections to Nomad and Consul, over TCP, TLS or a unix socket, and reads environment variables for them.

use std::collections::BTreeMap;
use std::env;
use std::fs;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;
use ureq::ProxyProtocol;
use ureq::tls::{Certificate, ClientCert, PemItem, PrivateKey, RootCerts, TlsConfig, parse_pem};

use crate::{address, proxy, server_name};

/// The default address of a local Nomad agent.
pub const DEFAULT_ADDRESS: &str = "http://127.0.0.1:4646";

/// A program sends at most this many requests at once, and keeps as many connections open. Nomad allows 100 from one
/// address.
pub const MOST_CONNECTIONS: usize = 16;

#[derive(clap::Args, Clone)]
pub struct Tls {
    /// The CA certificate that the server's is verified with
    #[arg(long, env = "NOMAD_CACERT", value_name = "FILE")]
    pub ca_cert: Option<String>,
    /// A directory of CA certificates; --ca-cert wins
    #[arg(long, env = "NOMAD_CAPATH", value_name = "DIR")]
    pub ca_path: Option<String>,
    /// The client certificate
    #[arg(long, env = "NOMAD_CLIENT_CERT", value_name = "FILE")]
    pub client_cert: Option<String>,
    /// The key of the client certificate
    #[arg(long, env = "NOMAD_CLIENT_KEY", value_name = "FILE")]
    pub client_key: Option<String>,
    /// The name to expect in the server's certificate
    #[arg(long, env = "NOMAD_TLS_SERVER_NAME", value_name = "NAME")]
    pub tls_server_name: Option<String>,
    /// Do not verify the server's certificate [env: NOMAD_SKIP_VERIFY]
    #[arg(long)]
    pub tls_skip_verify: bool,
}

/// An HTTP agent and the address to which it sends requests.
#[derive(Clone)]
pub struct Connection {
    pub agent: ureq::Agent,
    /// The part of each URL that precedes `/v1/`.
    pub base: String,
    /// The address for messages, which has no password.
    pub shown: String,
    /// The address for errors of the connection. It also names the variable of any proxy, which can be at fault too.
    pub route: String,
}

static OVERRIDES: OnceLock<BTreeMap<&'static str, String>> = OnceLock::new();

/// Makes [`variable`] return these values, because safe code cannot change the environment. Only the first call counts.
pub fn override_variables(values: BTreeMap<&'static str, String>) {
    OVERRIDES.get_or_init(|| values);
}

/// Returns the value of an environment variable, unless it is unset or empty.
pub fn variable(name: &str) -> Option<String> {
    if let Some(value) = OVERRIDES.get().and_then(|values| values.get(name)) {
        return Some(value.clone());
    }
    // A value that is not UTF-8 must not look unset, or the request would go to another address.
    env::var_os(name).filter(|value| !value.is_empty()).map(|value| value.to_string_lossy().into_owned())
}

/// Returns the value of an option, unless it is missing or empty.
pub fn non_empty(option: &Option<String>) -> Option<&str> {
    option.as_deref().filter(|value| !value.is_empty())
}

/// Returns the value of an environment variable, or `None` if it is unset or is not a boolean.
pub fn boolean_variable(name: &str) -> Option<bool> {
    parse_boolean(&variable(name)?)
}

/// Accepts the spellings of a boolean that Go programs accept, in any case.
pub fn parse_boolean(text: &str) -> Option<bool> {
    match &*text.to_lowercase() {
        "1" | "t" | "true" => Some(true),
        "0" | "f" | "false" => Some(false),
        _ => None,
    }
}

/// Prepares the connection to an address, but does not open it. `setting` is the option or variable that gave the
/// address, and an error names it.
pub fn connect(address: &str, setting: &str, options: &Tls) -> Result<Connection, String> {
    // Redirects are not followed: they would take the token elsewhere.
    let config = ureq::Agent::config_builder().http_status_as_error(false).max_redirects(0);
    let config = config.max_idle_connections(MOST_CONNECTIONS).max_idle_connections_per_host(MOST_CONNECTIONS);
    if let Some(path) = address.strip_prefix("unix://") {
        let agent = socket::agent(config.proxy(None).build(), path)?;
        return Ok(Connection { agent, base: "http://localhost".into(), shown: address.into(), route: address.into() });
    }
    let invalid = || format!("invalid address in {setting}; try {DEFAULT_ADDRESS}");
    // An empty variable counts as unset.
    let uri = address::parse(if address.is_empty() { DEFAULT_ADDRESS } else { address }).ok_or_else(invalid)?;
    let (Some(scheme @ ("http" | "https")), Some(authority)) = (uri.scheme_str(), uri.authority()) else {
        return Err(invalid());
    };
    let base = format!("{scheme}://{authority}{}", address::api_prefix(uri.path()));
    let port = uri.port_u16().map(|port| format!(":{port}")).unwrap_or_default();
    let shown = format!("{scheme}://{}{port}", authority.host());
    let chosen = proxy::for_address(&uri)?;
    let route = match &chosen {
        Some(chosen) => format!("{shown} (through {})", chosen.variable),
        None => shown.clone(),
    };
    let has_secure_proxy = chosen.as_ref().is_some_and(|chosen| chosen.proxy.protocol() == ProxyProtocol::Https);
    let mut config = config.proxy(chosen.map(|chosen| chosen.proxy));
    if scheme == "https" || has_secure_proxy {
        config = config.tls_config(tls_config(options)?);
    }
    let agent = match non_empty(&options.tls_server_name) {
        Some(name) if scheme == "https" => server_name::agent(config.build(), uri, name)?,
        _ => config.build().new_agent(),
    };
    Ok(Connection { agent, base, shown, route })
}

/// `ring` is called deprecated because it lacks post-quantum algorithms. The alternative is a large C library.
#[allow(deprecated)]
fn crypto_provider() -> Arc<rustls::crypto::CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

fn tls_config(options: &Tls) -> Result<TlsConfig, String> {
    let mut roots = Vec::new();
    if let Some(file) = non_empty(&options.ca_cert) {
        roots.extend(read_certificates(file.as_ref())?);
    } else if let Some(folder) = non_empty(&options.ca_path) {
        for entry in fs::read_dir(folder).map_err(|e| format!("{folder}: {e}"))? {
            let path = entry.map_err(|e| format!("{folder}: {e}"))?.path();
            if path.is_file() {
                roots.extend(read_certificates(&path)?);
            }
        }
    }
    if roots.is_empty() {
        let system = rustls_native_certs::load_native_certs().certs;
        roots.extend(system.iter().map(|der| Certificate::from_der(der).to_owned()));
    }
    let client = match (non_empty(&options.client_cert), non_empty(&options.client_key)) {
        (Some(cert), Some(key)) => Some(client_certificate(cert, key)?),
        (None, None) => None,
        _ => return Err("set both the client certificate and its key, or neither".into()),
    };
    let config = TlsConfig::builder().root_certs(RootCerts::Specific(Arc::new(roots))).client_cert(client);
    Ok(config
        .disable_verification(options.tls_skip_verify)
        .unversioned_rustls_crypto_provider(crypto_provider())
        .build())
}

fn read_certificates(path: &Path) -> Result<Vec<Certificate<'static>>, String> {
    let pem = fs::read(path).map_err(|e| format!("{}: {e}", path.display()))?;
    let mut certificates = Vec::new();
    for item in parse_pem(&pem) {
        if let PemItem::Certificate(certificate) = item.map_err(|e| format!("{}: {e}", path.display()))? {
            certificates.push(certificate);
        }
    }
    if certificates.is_empty() { Err(format!("{} has no certificate", path.display())) } else { Ok(certificates) }
}

fn client_certificate(cert: &str, key: &str) -> Result<ClientCert, String> {
    let chain = read_certificates(cert.as_ref())?;
    let pem = fs::read(key).map_err(|e| format!("{key}: {e}"))?;
    let private_key = PrivateKey::from_pem(&pem).map_err(|e| format!("{key}: {e}"))?;
    check_key(&chain, &pem).map_err(|error| match crate::certificates::advice_on(&error, "NOMAD") {
        Some(advice) => format!("cannot use {cert} and {key}: {advice}"),
        None => format!("{cert} and {key} do not work together: {error}"),
    })?;
    Ok(ClientCert::new_with_certs(&chain, private_key))
}

/// Fails if the key does not match the certificate, or is not of the kind that its PEM label says. ureq would panic in
/// both cases.
fn check_key(chain: &[Certificate<'static>], key_pem: &[u8]) -> Result<(), String> {
    let ders = chain.iter().map(|certificate| certificate.der().to_vec().into()).collect();
    let key = PrivateKeyDer::from_pem_slice(key_pem).map_err(|e| e.to_string())?;
    let config = rustls::ClientConfig::builder_with_provider(crypto_provider());
    let config = config.with_safe_default_protocol_versions().map_err(|e| e.to_string())?;
    let config = config.with_root_certificates(rustls::RootCertStore::empty());
    config.with_client_auth_cert(ders, key).map_err(|e| e.to_string())?;
    Ok(())
}

#[cfg(not(unix))]
mod socket {
    pub fn agent(_: ureq::config::Config, path: &str) -> Result<ureq::Agent, String> {
        Err(format!("unix sockets do not work on this system: {path}"))
    }
}

#[cfg(unix)]
mod socket {
    use std::io::{self, Read, Write};
    use std::net::SocketAddr;
    use std::os::unix::net::UnixStream;
    use std::path::PathBuf;

    use ureq::config::Config;
    use ureq::http::Uri;
    use ureq::unversioned::resolver::{ResolvedSocketAddrs, Resolver};
    use ureq::unversioned::transport::{Buffers, ConnectionDetails, Connector, LazyBuffers, NextTimeout, Transport};
    use ureq::{Agent, Error};

    pub fn agent(config: Config, path: &str) -> Result<Agent, String> {
        Ok(Agent::with_parts(config, Socket(path.into()), PlaceholderResolver))
    }

    /// Returns a placeholder, because ureq needs a network address and a unix socket has none.
    #[derive(Debug)]
    struct PlaceholderResolver;

    impl Resolver for PlaceholderResolver {
        fn resolve(&self, _: &Uri, _: &Config, _: NextTimeout) -> Result<ResolvedSocketAddrs, Error> {
            let mut addresses = self.empty();
            addresses.push(SocketAddr::from(([127, 0, 0, 1], 0)));
            Ok(addresses)
        }
    }

    #[derive(Debug)]
    struct Socket(PathBuf);

    impl Connector for Socket {
        type Out = SocketTransport;

        fn connect(&self, details: &ConnectionDetails, _: Option<()>) -> Result<Option<SocketTransport>, Error> {
            let stream = UnixStream::connect(&self.0)?;
            let buffers = LazyBuffers::new(details.config.input_buffer_size(), details.config.output_buffer_size());
            Ok(Some(SocketTransport { stream, buffers }))
        }
    }

    #[derive(Debug)]
    struct SocketTransport {
        stream: UnixStream,
        buffers: LazyBuffers,
    }

    fn convert_timeout<T>(result: io::Result<T>, timeout: NextTimeout) -> Result<T, Error> {
        result.map_err(|e| match e.kind() {
            io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut => Error::Timeout(timeout.reason),
            _ => Error::Io(e),
        })
    }

    impl Transport for SocketTransport {
        fn buffers(&mut self) -> &mut dyn Buffers {
            &mut self.buffers
        }

        fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
            self.stream.set_write_timeout(timeout.not_zero().map(|time| *time))?;
            convert_timeout(self.stream.write_all(&self.buffers.output()[..amount]), timeout)
        }

        fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
            self.stream.set_read_timeout(timeout.not_zero().map(|time| *time))?;
            let amount = convert_timeout(self.stream.read(self.buffers.input_append_buf()), timeout)?;
            self.buffers.input_appended(amount);
            Ok(amount > 0)
        }

        /// Each request gets a connection of its own.
        fn is_open(&mut self) -> bool {
            false
        }
    }
}
