//! Why a cluster could not be read, in one line that says what to try.

use std::fmt;
use std::io::{self, ErrorKind};

use raftscope_client::read_only::is_timeout;

use crate::error::RoomError;

/// What went wrong with one request.
#[derive(Debug)]
pub(super) enum RequestFailure {
    /// No connection was made, or the server sent nothing. The text is the system's reason.
    Unreachable(String),
    TimedOut,
    /// The text is the first line of the server's answer, without our own secrets.
    Refused {
        status: u16,
        text: String,
    },
    Redirected,
    /// The answer is not the JSON that was expected. It is never quoted, because it can hold secrets.
    Foreign,
    Empty,
    Truncated,
    Endless,
}

impl RequestFailure {
    pub fn of_connection(error: &io::Error) -> Self {
        if is_timeout(error) { RequestFailure::TimedOut } else { RequestFailure::Unreachable(error.to_string()) }
    }

    pub fn of_body(error: &io::Error) -> Self {
        match (error.kind(), RequestFailure::of_connection(error)) {
            (ErrorKind::FileTooLarge, _) | (_, RequestFailure::TimedOut) => RequestFailure::Endless,
            _ => RequestFailure::Truncated,
        }
    }

    pub fn of_json(error: serde_json::Error) -> Self {
        match error.classify() {
            serde_json::error::Category::Io => RequestFailure::of_body(&error.into()),
            serde_json::error::Category::Eof if (error.line(), error.column()) == (1, 0) => RequestFailure::Empty,
            serde_json::error::Category::Eof => RequestFailure::Truncated,
            _ => RequestFailure::Foreign,
        }
    }
}

/// The program that a request was for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ApiOwner {
    Nomad,
    Consul,
}

#[derive(Debug)]
pub(super) struct FailedRequest {
    pub owner: ApiOwner,
    pub address: String,
    /// The path without its query.
    pub path: String,
    pub failure: RequestFailure,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum LiveError {
    #[error("{0}")]
    Request(Box<FailedRequest>),
    /// The environment does not describe a connection.
    #[error("{0}")]
    Settings(String),
    #[error("the cluster has no leader")]
    NoLeader,
    #[error("the job changed while it was read")]
    JobChanged,
    #[error("the answers of the cluster cannot be used: {0}")]
    Conversion(#[from] io::Error),
}

impl RoomError for LiveError {}

impl From<serde_json::Error> for LiveError {
    /// The parser's message can quote a secret.
    fn from(_: serde_json::Error) -> Self {
        LiveError::Conversion(ErrorKind::InvalidData.into())
    }
}

impl LiveError {
    pub fn failure(&self) -> Option<&RequestFailure> {
        if let LiveError::Request(request) = self { Some(&request.failure) } else { None }
    }

    pub fn says(&self, words: &str) -> bool {
        matches!(self.failure(), Some(RequestFailure::Refused { text, .. }) if text.contains(words))
    }

    /// Some endpoints refuse a token with the status 500.
    pub fn is_denied(&self) -> bool {
        matches!(self.failure(), Some(RequestFailure::Refused { status: 403, .. })) || self.says("Permission denied")
    }

    /// Returns true if the same request may work a little later, as after an election or the restart of a server.
    pub fn may_pass(&self) -> bool {
        match self.failure() {
            None => matches!(self, LiveError::NoLeader | LiveError::JobChanged),
            Some(RequestFailure::Refused { status, .. }) => {
                [429, 500, 502, 503, 504].contains(status) && !self.is_denied() && !self.says("ACL token")
            }
            Some(RequestFailure::Redirected | RequestFailure::Foreign) => false,
            Some(_) => true,
        }
    }

    pub fn is_timeout(&self) -> bool {
        matches!(self.failure(), Some(RequestFailure::TimedOut | RequestFailure::Endless))
    }

    pub fn is_missing(&self) -> bool {
        matches!(self.failure(), Some(RequestFailure::Refused { status: 404, .. })) || self.says("Unknown allocation")
    }
}

/// Returns `None` in place of an error that is `expected`.
pub(super) fn unless<T>(
    result: Result<T, LiveError>,
    expected: fn(&LiveError) -> bool,
) -> Result<Option<T>, LiveError> {
    match result {
        Err(error) if expected(&error) => Ok(None),
        other => other.map(Some),
    }
}

impl fmt::Display for FailedRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let FailedRequest { owner, address, path, failure } = self;
        let (name, prefix, address_variable, token_variable) = match owner {
            ApiOwner::Nomad => ("Nomad", "NOMAD", "NOMAD_ADDR", "NOMAD_TOKEN"),
            ApiOwner::Consul => ("Consul", "CONSUL", "CONSUL_HTTP_ADDR", "CONSUL_HTTP_TOKEN"),
        };
        let wrong_address = format!("{address_variable} must lead straight to {name}'s API");
        match failure {
            RequestFailure::Unreachable(reason) if address.starts_with("https:") => write!(
                f,
                "cannot connect to {address}: {reason}; check {address_variable}, and the certificates in \
                 {prefix}_CACERT, {prefix}_CLIENT_CERT and {prefix}_CLIENT_KEY"
            ),
            RequestFailure::Unreachable(reason) => {
                write!(f, "cannot connect to {address}: {reason}; check {address_variable}")
            }
            RequestFailure::TimedOut => {
                write!(f, "{address} did not answer /v1/{path} in time; check {address_variable}, or try again")
            }
            RequestFailure::Refused { status, text }
                if [401, 403].contains(status) || text.contains("token") || text.contains("Permission denied") =>
            {
                write!(f, "{address} denies access: {text} (HTTP {status}); check {token_variable}")
            }
            RequestFailure::Refused { status: 400, text } if text.contains("HTTPS") => {
                write!(f, "{address} expects TLS; begin {address_variable} with https://")
            }
            RequestFailure::Refused { text, .. } if text.contains("region") => {
                write!(f, "{address} cannot reach the region: {text}; check NOMAD_REGION")
            }
            RequestFailure::Refused { status: 429, .. } => {
                write!(f, "{address} has too many requests or connections (HTTP 429); try again later")
            }
            RequestFailure::Refused { status: 404, text } => {
                write!(f, "{address} does not know /v1/{path}: {text} (HTTP 404); {wrong_address}")
            }
            RequestFailure::Refused { status, text } => {
                write!(f, "{address} refuses /v1/{path}: {text} (HTTP {status})")
            }
            RequestFailure::Redirected => write!(
                f,
                "{address} answers /v1/{path} with a redirect, perhaps to a login page, and raftscope follows none; \
                 {wrong_address}"
            ),
            RequestFailure::Foreign => write!(
                f,
                "{address} answers /v1/{path} with something other than {name}'s JSON, perhaps a login page; \
                 {wrong_address}"
            ),
            RequestFailure::Empty | RequestFailure::Truncated => {
                write!(f, "the answer of {address} to /v1/{path} is truncated; try again")
            }
            RequestFailure::Endless => {
                write!(f, "the answer of {address} to /v1/{path} does not end: it is too long or too slow")
            }
        }
    }
}
