//! Reads the address of a server or a proxy. No error quotes it, because it can have a password.

use ureq::http::Uri;

/// Returns `None` unless the text has a host, and a valid port or none. The default scheme is `http`.
pub(crate) fn parse(text: &str) -> Option<Uri> {
    let scheme = if text.contains("://") { "" } else { "http://" };
    let uri: Uri = format!("{scheme}{text}").parse().ok()?;
    let host = uri.host().filter(|host| !host.is_empty())?;
    // The library would use the default port in place of an invalid one.
    let host_and_port = uri.authority()?.as_str().rsplit('@').next()?;
    let has_no_port = host_and_port.trim_end_matches(':') == host;
    (has_no_port || uri.port_u16().is_some()).then_some(uri)
}

/// Returns the part of a path that comes before `/v1/` in a request. People copy addresses from the web UI and from
/// `curl` commands, but any other path can be the prefix of a reverse proxy.
pub(crate) fn api_prefix(path: &str) -> &str {
    if let Some((prefix, _page)) = path.split_once("/ui/") {
        return prefix.trim_end_matches('/');
    }
    let path = path.trim_end_matches('/');
    match path.rsplit_once('/') {
        Some((prefix, "ui" | "v1")) => prefix.trim_end_matches('/'),
        _ => path,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_api_version_and_pages_of_the_ui_are_removed() {
        for prefix in ["", "/nomad", "/api/v1/nomad", "/gui", "/uix", "/v10"] {
            for end in ["", "/", "/v1", "/v1/", "/ui", "/ui/", "/ui/jobs/v1", "/ui/jobs/ui/a@default?x=/y#z"] {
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
