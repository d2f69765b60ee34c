//! Decides who may use the API on a loopback port. The checks are needed because every local user can connect to such a
//! port, and so can every page in a browser.

use std::io;

use hyper::HeaderMap;
use hyper::header::{AUTHORIZATION, HOST, ORIGIN};
use sha2::{Digest, Sha256};

use super::reply::{ApiError, ApiResult};

/// A secret that is valid for one run.
#[derive(Clone)]
pub(super) struct AccessToken(String);

impl AccessToken {
    /// Generates a token in the form of a Nomad token, because some clients check that form.
    pub fn random() -> io::Result<Self> {
        let hex = format!("{:032x}", u128::from_be_bytes(random_bytes()?));
        Ok(AccessToken([&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns true if `text` is this token. It compares digests, so that the time it takes reveals nothing about the
    /// token.
    pub fn matches(&self, text: &str) -> bool {
        Sha256::digest(&self.0) == Sha256::digest(text)
    }

    /// Returns true if a request has this token in one of the headers that Nomad reads tokens from.
    pub fn is_in(&self, headers: &HeaderMap) -> bool {
        let bearers = header_texts(headers, AUTHORIZATION.as_str()).filter_map(|text| text.strip_prefix("Bearer "));
        header_texts(headers, "x-nomad-token").chain(bearers).any(|text| self.matches(text))
    }
}

pub(super) fn random_bytes<const N: usize>() -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|error| io::Error::other(error.to_string()))?;
    Ok(bytes)
}

pub(super) fn header_texts<'h>(headers: &'h HeaderMap, name: &str) -> impl Iterator<Item = &'h str> + use<'h> {
    headers.get_all(name).into_iter().filter_map(|value| value.to_str().ok())
}

/// Refuses requests from the pages of other sites. The check of `Host` also stops a site that has pointed its own DNS
/// name at 127.0.0.1.
pub(super) fn check_site(headers: &HeaderMap, port: u16) -> ApiResult<()> {
    // Clients leave HTTP's default port out.
    let suffix = if port == 80 { String::new() } else { format!(":{port}") };
    let is_this_server = |host: &str| matches!(host.strip_suffix(&suffix), Some("127.0.0.1" | "localhost"));
    let hosts: Vec<_> = header_texts(headers, HOST.as_str()).collect();
    let host = match hosts[..] {
        [host] if is_this_server(host) => host,
        _ => return Err(ApiError::Forbidden("the Host header must be 127.0.0.1 or localhost, with raftscope's port")),
    };
    if headers.get_all(ORIGIN).iter().any(|origin| *origin != format!("http://{host}")) {
        return Err(ApiError::Forbidden("requests from the pages of other sites are refused"));
    }
    Ok(())
}
