//! Chooses a proxy as the `nomad` command does: by the address's scheme, and never for loopback.

use std::net::IpAddr;

use ipnet::IpNet;
use ureq::Proxy;
use ureq::http::Uri;

use crate::connect::variable;

pub fn for_address(uri: &Uri) -> Result<Option<Proxy>, String> {
    let either_case = |name: &str| variable(name).or_else(|| variable(&name.to_lowercase()));
    let (name, port) = if uri.scheme_str() == Some("https") { ("HTTPS_PROXY", 443) } else { ("HTTP_PROXY", 80) };
    let exceptions = either_case("NO_PROXY").unwrap_or_default();
    if is_direct(uri.host().unwrap_or_default(), uri.port_u16().unwrap_or(port), &exceptions) {
        return Ok(None);
    }
    either_case(name).map(|url| Proxy::new(&url).map_err(|_| format!("{name} is not a valid address"))).transpose()
}

fn is_direct(host: &str, port: u16, exceptions: &str) -> bool {
    let host = host.trim_matches(['[', ']']).to_lowercase();
    let ip = host.parse::<IpAddr>().ok();
    let is_excepted = |entry: &str| {
        let entry = entry.strip_suffix(&format!(":{port}")).unwrap_or(entry).trim_matches(['[', ']']);
        match (entry.parse::<IpNet>(), ip) {
            _ if entry == "*" || entry == host => true,
            (network, Some(ip)) => network.is_ok_and(|network| network.contains(&ip)),
            (_, None) => host.ends_with(&format!(".{}", entry.trim_start_matches(['*', '.']))),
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
