//! The errors of reading a cluster. Each prints as one line that says what to try.

use std::fmt;
use std::io::{self, ErrorKind};

use raftscope_client::certificates::advice_on;
use raftscope_client::connect::variable;
use raftscope_client::read_only::{is_connect_timeout, is_timeout};

use crate::error::RoomError;
use crate::types::text::cut;

/// What went wrong with one request.
#[derive(Debug)]
pub(super) enum RequestFailure {
    /// No connection was made. The reason comes from the operating system.
    Unreachable {
        reason: String,
        is_timeout: bool,
    },
    /// The connection was closed before the answer began.
    Dropped(String),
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
    /// The answer began, and then came too slowly.
    Stalled,
    /// The answer exceeds the size limit, or repeats a row.
    Endless,
}

impl RequestFailure {
    pub fn of_connection(error: &io::Error) -> Self {
        use ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, UnexpectedEof};
        if is_timeout(error) && !is_connect_timeout(error) {
            return RequestFailure::TimedOut;
        }
        match error.kind() {
            BrokenPipe | ConnectionAborted | ConnectionReset | UnexpectedEof => {
                RequestFailure::Dropped(error.to_string())
            }
            _ => RequestFailure::Unreachable { reason: error.to_string(), is_timeout: is_timeout(error) },
        }
    }

    pub fn of_body(error: &io::Error) -> Self {
        match (error.kind(), RequestFailure::of_connection(error)) {
            (ErrorKind::FileTooLarge, _) => RequestFailure::Endless,
            (_, RequestFailure::TimedOut) => RequestFailure::Stalled,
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
    /// Another request has had an answer, so the address is right.
    pub was_reached: bool,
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
    #[error(
        "the cluster has no leader and has refused the token; without a leader it may refuse even a valid token{servers}"
    )]
    UnverifiedToken { servers: String },
    #[error("the rest was not read, because too many requests had failed")]
    GivenUp,
    #[error("the job changed while it was read")]
    JobChanged,
    #[error("the answers of the cluster cannot be used: {0}")]
    Conversion(#[from] io::Error),
}

impl RoomError for LiveError {}

impl From<serde_json::Error> for LiveError {
    /// Drops the parser's message, because it can quote a secret.
    fn from(_: serde_json::Error) -> Self {
        LiveError::Conversion(ErrorKind::InvalidData.into())
    }
}

impl LiveError {
    pub fn failure(&self) -> Option<&RequestFailure> {
        if let LiveError::Request(request) = self { Some(&request.failure) } else { None }
    }

    /// Returns true if the server refused the request with a text that contains these words.
    pub fn is_refusal_with(&self, words: &str) -> bool {
        matches!(self.failure(), Some(RequestFailure::Refused { text, .. }) if text.contains(words))
    }

    /// Returns true if the token was refused. Some endpoints do that with the status 500.
    pub fn is_denied(&self) -> bool {
        matches!(self.failure(), Some(RequestFailure::Refused { status: 403, .. }))
            || self.is_refusal_with("Permission denied")
    }

    /// Returns true if the same request may work a little later, as after an election or the restart of a server.
    pub fn is_temporary(&self) -> bool {
        match self.failure() {
            None => matches!(self, LiveError::NoLeader | LiveError::JobChanged | LiveError::GivenUp),
            Some(RequestFailure::Refused { status, .. }) => {
                [408, 429, 500, 502, 503, 504].contains(status)
                    && !self.is_denied()
                    && !self.is_refusal_with("ACL token")
            }
            Some(RequestFailure::Redirected | RequestFailure::Foreign) => false,
            Some(_) => true,
        }
    }

    pub fn is_timeout(&self) -> bool {
        matches!(self.failure(), Some(RequestFailure::TimedOut | RequestFailure::Stalled | RequestFailure::Endless))
    }

    pub fn is_overload(&self) -> bool {
        matches!(
            self.failure(),
            Some(
                RequestFailure::Refused { status: 429 | 503, .. }
                    | RequestFailure::Unreachable { is_timeout: true, .. }
            )
        )
    }

    pub fn is_no_leader(&self) -> bool {
        self.is_refusal_with("No cluster leader")
    }

    /// Returns true if the servers have no connection to the client or the region in question.
    pub fn is_no_path(&self) -> bool {
        self.is_refusal_with("No path to")
    }

    pub fn is_missing(&self) -> bool {
        matches!(self.failure(), Some(RequestFailure::Refused { status: 404, .. }))
            || self.is_refusal_with("Unknown allocation")
    }
}

/// Returns `None` in place of an error that is `expected`.
pub(super) fn none_if<T>(
    result: Result<T, LiveError>,
    expected: fn(&LiveError) -> bool,
) -> Result<Option<T>, LiveError> {
    match result {
        Err(error) if expected(&error) => Ok(None),
        other => other.map(Some),
    }
}

/// Returns the option if it has overridden the environment variable, and otherwise the variable's name.
fn source_of(name: &'static str, option: &'static str) -> &'static str {
    if variable(name).is_some_and(|value| std::env::var(name) != Ok(value)) { option } else { name }
}

impl fmt::Display for FailedRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let FailedRequest { owner, address, path, failure, was_reached } = self;
        let (name, prefix, address_setting, token_variable) = match owner {
            ApiOwner::Nomad => ("Nomad", "NOMAD", source_of("NOMAD_ADDR", "--address"), "NOMAD_TOKEN"),
            ApiOwner::Consul => ("Consul", "CONSUL", "CONSUL_HTTP_ADDR", "CONSUL_HTTP_TOKEN"),
        };
        let wrong_address = format!("{address_setting} must lead straight to {name}'s API");
        if let RequestFailure::Unreachable { reason, .. } = failure
            && let Some(advice) = advice_on(reason, prefix)
        {
            let reason = reason.split(" {").next().unwrap_or_default();
            return write!(f, "cannot connect to {address}: {advice} ({})", cut(reason, 200));
        }
        match failure {
            RequestFailure::Unreachable { reason, .. } | RequestFailure::Dropped(reason) if *was_reached => {
                write!(f, "the connection to {address} failed for /v1/{path}: {reason}; try again")
            }
            RequestFailure::TimedOut if *was_reached => {
                write!(f, "{address} did not answer /v1/{path} in time; its servers may be busy or electing a leader")
            }
            RequestFailure::Unreachable { reason, .. } | RequestFailure::Dropped(reason)
                if address.starts_with("https:") =>
            {
                write!(
                    f,
                    "cannot connect to {address}: {reason}; check {address_setting}, and the certificates in \
                 {prefix}_CACERT, {prefix}_CLIENT_CERT and {prefix}_CLIENT_KEY"
                )
            }
            RequestFailure::Unreachable { reason, .. } | RequestFailure::Dropped(reason) => {
                write!(f, "cannot connect to {address}: {reason}; check {address_setting}")
            }
            RequestFailure::TimedOut => {
                write!(f, "{address} did not answer /v1/{path} in time; check {address_setting}, or try again")
            }
            RequestFailure::Refused { status: status @ 502..=504, text } => write!(
                f,
                "{address} is overloaded or cannot reach {name} for /v1/{path}: {text} (HTTP {status}); try again"
            ),
            RequestFailure::Refused { status: 500, text }
                if ["leader", "failed to get conn", "no servers"].iter().any(|words| text.contains(words)) =>
            {
                write!(f, "{address} cannot reach a leader: {text}; the servers are down or electing one")
            }
            RequestFailure::Refused { status, text }
                if [401, 403].contains(status) || text.contains("token") || text.contains("Permission denied") =>
            {
                write!(f, "{address} denies access: {text} (HTTP {status}); check {token_variable}")
            }
            RequestFailure::Refused { status: 400, text } if text.contains("HTTPS") => {
                write!(f, "{address} expects TLS; begin {address_setting} with https://")
            }
            RequestFailure::Refused { text, .. } if text.contains("region") => {
                write!(f, "{address} cannot reach the region: {text}; check {}", source_of("NOMAD_REGION", "--region"))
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
            RequestFailure::Stalled | RequestFailure::Endless => {
                write!(f, "the answer of {address} to /v1/{path} does not end: it is too long or too slow")
            }
        }
    }
}
