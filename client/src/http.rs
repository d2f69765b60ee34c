//! Sends requests of any method to Nomad or Consul, and describes their errors.

use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde_json::Value;
use ureq::http::{HeaderMap, HeaderValue, Request};

use crate::connect::{self, Connection, Tls};
use crate::consul::ConsulTransport;

/// The limit for an ordinary request. A server answers reads at once, so one that takes longer counts as unreachable.
pub const TIMEOUT: Duration = Duration::from_secs(15);
const MAX_BODY_BYTES: u64 = 256 << 20;
/// A shorter token is not hidden in errors, because it is a placeholder and could match an ordinary word.
const SHORTEST_SECRET: usize = 8;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{text} (HTTP {status})")]
    Refused { status: u16, text: String },
    #[error("no answer from {address}: {text}")]
    NoAnswer { address: String, text: String },
    #[error("Nomad refuses the token after connection trouble (HTTP 403)")]
    TokenNotLoaded,
    #[error("cannot read checks from Consul: {0}")]
    Consul(Box<Error>),
    #[error("{0}")]
    Other(String),
}

impl Error {
    /// Returns true if the request may work a little later, as after a lost connection, an election or an overload.
    pub fn is_transient(&self) -> bool {
        match self {
            Error::Refused { status, .. } => *status == 429 || *status >= 500,
            Error::NoAnswer { .. } | Error::TokenNotLoaded => true,
            Error::Consul(cause) => cause.is_transient(),
            Error::Other(_) => false,
        }
    }

    pub fn is_denied(&self) -> bool {
        matches!(self, Error::Refused { status: 403, .. })
    }

    pub fn is_missing(&self) -> bool {
        matches!(self, Error::Refused { status: 404, .. })
    }
}

#[derive(Clone)]
pub struct Client {
    pub(crate) connection: Connection,
    pub(crate) headers: Vec<(&'static str, String)>,
}

/// The body and the time of a successful response.
pub struct Answer {
    text: String,
    /// The `Date` header.
    pub time: Option<Timestamp>,
}

impl Client {
    /// `setting` is the option or variable that gave the address, and an error names it. `login` is `user:password` for
    /// basic authentication.
    pub fn new(address: &str, setting: &str, tls: &Tls, login: Option<String>) -> Result<Client, Error> {
        let connection = connect::connect(address, setting, tls).map_err(Error::Other)?;
        let mut headers = Vec::new();
        if let Some(login) = login {
            let login = if login.contains(':') { login } else { login + ":" };
            headers.push(("Authorization", format!("Basic {}", BASE64_STANDARD.encode(login))));
        }
        Ok(Client { connection, headers })
    }

    /// Adds the token to every request. `setting` says where the token came from, and an error names it.
    pub fn with_token(mut self, header: &'static str, token: Option<String>, setting: &str) -> Result<Client, Error> {
        let Some(token) = token else { return Ok(self) };
        if HeaderValue::from_str(&token).is_err() {
            return Err(Error::Other(format!("{setting} has characters that no token has, such as a line break")));
        }
        self.headers.push((header, token));
        Ok(self)
    }

    /// Returns the token and the login as they are sent.
    pub(crate) fn secrets(&self) -> impl Iterator<Item = &str> {
        let values = self.headers.iter().map(|(_, value)| value.strip_prefix("Basic ").unwrap_or(value).trim());
        values.filter(|secret| !secret.is_empty())
    }

    /// Sends a request to `/v1/PATH`. A status other than success is an error.
    pub fn send(&self, method: &str, path: &str, body: Option<Value>, timeout: Duration) -> Result<Answer, Error> {
        let Connection { agent, base, shown, route } = &self.connection;
        let mut request = Request::builder().method(method).uri(format!("{base}/v1/{path}"));
        for (name, value) in &self.headers {
            request = request.header(*name, value);
        }
        let body = body.map(|body| body.to_string()).unwrap_or_default();
        let request = request.body(body).map_err(|e| Error::Other(format!("{shown}: {e}")))?;
        let request = agent.configure_request(request).timeout_global(Some(timeout)).build();
        let no_answer = |e: ureq::Error| Error::NoAnswer { address: route.clone(), text: e.to_string() };
        let mut response = agent.run(request).map_err(no_answer)?;
        let status = response.status();
        let text = response.body_mut().with_config().limit(MAX_BODY_BYTES).lossy_utf8(true).read_to_string();
        let text = text.map_err(no_answer)?;
        if !status.is_success() {
            let text = text.trim();
            let text = if text.is_empty() { status.canonical_reason().unwrap_or("no reason given") } else { text };
            // A proxy can quote the request in its answer.
            let secrets = self.secrets().filter(|secret| secret.len() >= SHORTEST_SECRET);
            let text = secrets.fold(text.to_owned(), |text, secret| text.replace(secret, "[Token]"));
            return Err(Error::Refused { status: status.as_u16(), text });
        }
        Ok(Answer { text, time: date_of(response.headers()) })
    }

    /// Parses an answer as JSON. `path` is only for the error.
    pub fn read<T: DeserializeOwned>(&self, path: &str, answer: &Answer) -> Result<T, Error> {
        let address = &self.connection.shown;
        serde_json::from_str(&answer.text)
            .map_err(|e| Error::Other(format!("{address} answered /v1/{path} with something else: {e}")))
    }
}

impl ConsulTransport for Client {
    type Error = Error;

    fn says(error: &Error, words: &str) -> bool {
        matches!(error, Error::Refused { text, .. } if text.contains(words))
    }

    fn object<T: DeserializeOwned>(&self, path: &str) -> Result<T, Error> {
        let without_query = path.split('?').next().unwrap_or(path);
        self.read(without_query, &self.send("GET", path, None, TIMEOUT)?)
    }
}

pub(crate) fn date_of(headers: &HeaderMap) -> Option<Timestamp> {
    Some(jiff::fmt::rfc2822::parse(headers.get("Date")?.to_str().ok()?).ok()?.timestamp())
}

/// Appends a query parameter, if it has a value.
pub fn with_query(path: &str, key: &str, value: Option<&str>) -> String {
    let Some(value) = value else { return path.to_owned() };
    let separator = if path.contains('?') { '&' } else { '?' };
    format!("{path}{separator}{key}={}", escape(value))
}

/// Percent-encodes one part of a path or query. Job names may have slashes and spaces.
pub fn escape(text: &str) -> String {
    let is_unreserved = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte);
    text.bytes().map(|b| if is_unreserved(b) { char::from(b).to_string() } else { format!("%{b:02X}") }).collect()
}
