//! Chooses a proxy as the `nomad` command does: by the address's scheme, and never for loopback.

use std::net::IpAddr;

use ipnet::IpNet;
use ureq::Proxy;
use ureq::http::Uri;

use crate::connect::variable;

pub struct ChosenProxy {
    pub proxy: Proxy,
    /// The name of the environment variable that has the proxy's address.
    pub variable: &'static str,
}

/// Returns the proxy for a server's address, or `None` if the connection is direct.
pub fn for_address(uri: &Uri) -> Result<Option<ChosenProxy>, String> {
    let is_secure = uri.scheme_str() == Some("https");
    let port = uri.port_u16().unwrap_or(if is_secure { 443 } else { 80 });
    let exceptions = ["NO_PROXY", "no_proxy"].into_iter().find_map(variable).unwrap_or_default();
    if is_direct(uri.host().unwrap_or_default(), port, &exceptions) {
        return Ok(None);
    }
    let names = if is_secure { ["HTTPS_PROXY", "https_proxy"] } else { ["HTTP_PROXY", "http_proxy"] };
    for name in names {
        let Some(address) = variable(name) else { continue };
        let proxy = parse(&address).ok_or_else(|| {
            format!(
                "{name} is not the address of a supported proxy; use http://, https:// or socks5://, followed by \
                 HOST:PORT"
            )
        })?;
        return Ok(Some(ChosenProxy { proxy, variable: name }));
    }
    Ok(None)
}

fn parse(address: &str) -> Option<Proxy> {
    let uri = crate::address::parse(address)?;
    let scheme = uri.scheme_str()?.to_lowercase();
    let scheme = match &*scheme {
        "http" | "https" => &*scheme,
        // `nomad` always lets the proxy resolve the server's name.
        "socks5" | "socks5h" => "socks5h",
        _ => return None,
    };
    Proxy::new(&format!("{scheme}://{}", uri.authority()?)).ok()
}

/// Returns true if a host is reached without a proxy. `exceptions` is the value of `NO_PROXY`.
fn is_direct(host: &str, port: u16, exceptions: &str) -> bool {
    let host = host.trim_matches(['[', ']']).to_lowercase();
    let ip = host.parse::<IpAddr>().ok();
    let is_excepted = |entry: &str| {
        let entry = entry.strip_suffix(&format!(":{port}")).unwrap_or(entry).trim_matches(['[', ']']);
        if entry == "*" || entry == host {
            return true;
        }
        match ip {
            Some(ip) => entry.parse::<IpNet>().is_ok_and(|network| network.contains(&ip)),
            None => host.ends_with(&format!(".{}", entry.trim_start_matches(['*', '.']))),
        }
    };
    host == "localhost"
        || ip.is_some_and(|ip| ip.is_loopback())
        || exceptions.to_lowercase().split(',').map(str::trim).filter(|entry| !entry.is_empty()).any(is_excepted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loopback_and_exceptions_are_direct() {
        let exceptions = "a.example, .b.example,192.0.2.0/28,c.example:4646,d.example:80";
        for host in
            ["localhost", "127.0.0.2", "[::1]", "A.example", "x.a.example", "x.b.example", "192.0.2.1", "c.example"]
        {
            assert!(is_direct(host, 4646, exceptions), "{host}");
        }
        for host in ["xa.example", "b.example", "192.0.2.99", "d.example"] {
            assert!(!is_direct(host, 4646, exceptions), "{host}");
        }
    }
}
