//! Parses the address of a server or a proxy. No error quotes the address, because it can contain a password.

use ureq::http::Uri;

/// These names follow `/ui/` in the paths of Nomad's web UI.
const NOMAD_PAGES: &[&str] = &[
    "access-control",
    "administration",
    "allocations",
    "clients",
    "csi",
    "evaluations",
    "exec",
    "jobs",
    "optimize",
    "policies",
    "servers",
    "settings",
    "storage",
    "topology",
    "variables",
];
/// These names follow `/ui/DATACENTER/` in the paths of Consul's web UI.
const CONSUL_PAGES: &[&str] = &[
    "acls",
    "intentions",
    "kv",
    "namespaces",
    "nodes",
    "overview",
    "partitions",
    "peers",
    "routing-config",
    "services",
];

/// Returns `None` if the text has no host, or has an invalid port. The default scheme is `http`.
pub(crate) fn parse(text: &str) -> Option<Uri> {
    let scheme = if text.contains("://") { "" } else { "http://" };
    let uri: Uri = format!("{scheme}{text}").parse().ok()?;
    let host = uri.host().filter(|host| !host.is_empty())?;
    // ureq would use the default port in place of an invalid one.
    let host_and_port = uri.authority()?.as_str().rsplit('@').next()?;
    let has_no_port = host_and_port.trim_end_matches(':') == host;
    (has_no_port || uri.port_u16().is_some()).then_some(uri)
}

/// Returns the part of a path that comes before `/v1/` in a request. People copy addresses from the web UI and from
/// `curl` commands, but any other path can be the prefix of a reverse proxy.
pub(crate) fn api_prefix(path: &str) -> &str {
    let path = path.trim_end_matches('/');
    let mut splits = path.match_indices('/').map(|(at, _)| path.split_at(at));
    match splits.find(|(_, rest)| *rest == "/v1" || is_ui_page(rest)) {
        Some((prefix, _)) => prefix.trim_end_matches('/'),
        None => path,
    }
}

fn is_ui_page(path: &str) -> bool {
    let segments: Vec<_> = path.split('/').skip(1).collect();
    match segments.as_slice() {
        ["ui"] => true,
        ["ui", page, ..] if NOMAD_PAGES.contains(page) => true,
        ["ui", _datacenter, page, ..] => CONSUL_PAGES.contains(page),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_api_version_and_pages_of_the_ui_are_removed() {
        for prefix in ["", "/nomad", "/api/v1/nomad", "/gui", "/uix", "/v10", "/ui/nomad", "/tools/ui/nomad"] {
            let pages = ["/ui/jobs/v1", "/ui/jobs/ui/a@default?x=/y#z", "/ui/dc1/services/web"];
            for end in ["", "/", "/v1", "/v1/", "/ui", "/ui/"].into_iter().chain(pages) {
                let uri = parse(&format!("nomad.test:4646{prefix}{end}")).unwrap();
                assert_eq!(api_prefix(uri.path()), prefix, "{uri}");
            }
        }
    }

    #[test]
    fn an_address_needs_a_host_and_a_valid_port() {
        for text in ["http://", ":4646", "a:99999", "a:b", "a:a", "http://me:pass/word@a", "a b", "[::1", "/a"] {
            assert_eq!(parse(text), None, "{text}");
        }
        for text in ["a", "a:", "[::1]", "[::1]:1", "https://me:password@a"] {
            assert!(parse(text).is_some(), "{text}");
        }
    }
}
