//! Checks a server's certificate against another name than the host of its address.

use std::net::Ipv6Addr;

use ureq::config::Config;
use ureq::http::Uri;
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{
    ConnectProxyConnector, ConnectionDetails, Connector, RustlsConnector, SocksConnector, TcpConnector, Transport,
};
use ureq::{Agent, Error};

/// Returns an agent that expects `name` in the certificate of `server`. Only the TLS handshake uses that name, whereas
/// a proxy and the `Host` header get the real address.
pub(crate) fn agent(config: Config, server: Uri, name: &str) -> Result<Agent, String> {
    let host = if name.parse::<Ipv6Addr>().is_ok() { format!("[{name}]") } else { name.to_owned() };
    let named = crate::address::parse(&format!("https://{host}"))
        .ok_or_else(|| format!("invalid TLS server name {name:?}; try server.global.nomad"))?;
    let plain = ().chain(SocksConnector::default()).chain(ConnectProxyConnector::default());
    let tls = NamedTls { server, named, tls: RustlsConnector::default() };
    Ok(Agent::with_parts(config, plain.chain(TcpConnector::default()).chain(tls), DefaultResolver::default()))
}

/// A TLS connector that replaces the server's address with another for the handshake.
#[derive(Debug)]
struct NamedTls {
    server: Uri,
    /// An address whose host is the name to expect in the certificate.
    named: Uri,
    tls: RustlsConnector,
}

impl<In: Transport> Connector<In> for NamedTls {
    type Out = <RustlsConnector as Connector<In>>::Out;

    fn connect(&self, details: &ConnectionDetails, chained: Option<In>) -> Result<Option<Self::Out>, Error> {
        // The connection to a proxy comes through here too.
        if !details.needs_tls() || details.uri.authority() != self.server.authority() {
            return self.tls.connect(details, chained);
        }
        let renamed = ConnectionDetails {
            uri: &self.named,
            addrs: details.addrs.clone(),
            current_time: details.current_time.clone(),
            run_connector: details.run_connector.clone(),
            register_shutdown: details.register_shutdown.clone(),
            ..*details
        };
        self.tls.connect(&renamed, chained)
    }
}
