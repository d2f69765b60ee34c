//! This client can send only GET requests. It asks for gzip, and limits the time and the size of each answer.

use std::io::{self, Read};
use std::time::Duration;

use flate2::read::MultiGzDecoder;
use jiff::Timestamp;
use ureq::http::HeaderMap;

use crate::body_limits::{self, BoundedBody};
use crate::http::{Client, Error, date_of};

/// If no connection is made within this time, the address is taken to be wrong.
const TIME_TO_CONNECT: Duration = Duration::from_secs(5);

pub struct ReadOnlyClient(Client);

#[derive(Clone, Copy)]
pub struct ReplyLimits {
    /// The time for the whole answer.
    pub time: Duration,
    /// The time until the answer begins.
    pub head: Duration,
    /// The longest pause in the body. It is worth setting only if `time` is long, because it costs a thread.
    pub pause: Option<Duration>,
    /// The size of the body after it has been unpacked.
    pub bytes: u64,
}

/// An answer with any status. A redirect is never followed.
pub struct Reply {
    pub status: u16,
    headers: HeaderMap,
    pub body: Box<dyn Read + Send>,
}

impl Reply {
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    /// Returns the time on the server's clock.
    pub fn time(&self) -> Option<Timestamp> {
        date_of(&self.headers)
    }
}

/// Returns true if a request, or the reading of its body, has run out of time.
pub fn is_timeout(error: &io::Error) -> bool {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<ureq::Error>());
    error.kind() == io::ErrorKind::TimedOut || matches!(cause, Some(ureq::Error::Timeout(_)))
}

/// Returns true if the time has run out before there was a connection.
pub fn is_connect_timeout(error: &io::Error) -> bool {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<ureq::Error>());
    matches!(cause, Some(ureq::Error::Timeout(ureq::Timeout::Connect | ureq::Timeout::Resolve)))
}

impl ReadOnlyClient {
    /// Reads `NOMAD_ADDR` and the other variables of the `nomad` command.
    pub fn of_nomad() -> Result<Self, Error> {
        Client::of_nomad().map(ReadOnlyClient)
    }

    /// Reads `CONSUL_HTTP_ADDR` and the other variables of the `consul` command.
    pub fn of_consul() -> Result<Self, Error> {
        Client::of_consul().map(ReadOnlyClient)
    }

    /// Returns the address without a password.
    pub fn address(&self) -> &str {
        &self.0.connection.shown
    }

    /// Returns the address for an error, with the variable of its proxy.
    pub fn route(&self) -> &str {
        &self.0.connection.route
    }

    /// Hides the token and the login of this client in a text that a server has sent.
    pub fn without_own_secrets(&self, text: &str) -> String {
        self.0.secrets().fold(text.to_owned(), |text, secret| text.replace(secret, "[Token]"))
    }

    /// Sends a GET request to `/v1/PATH`.
    pub fn get(&self, path: &str, limits: ReplyLimits) -> io::Result<Reply> {
        let Client { connection, headers } = &self.0;
        let mut request = connection.agent.get(format!("{}/v1/{path}", connection.base));
        for (name, value) in headers {
            request = request.header(*name, value);
        }
        let config = request.header("Accept-Encoding", "gzip").config().timeout_connect(Some(TIME_TO_CONNECT));
        let config = config.timeout_recv_response(Some(limits.head)).timeout_global(Some(limits.time));
        let response = config.build().call().map_err(ureq::Error::into_io)?;
        let (head, body) = response.into_parts();
        let mut body: Box<dyn Read + Send> = Box::new(body.into_reader());
        if let Some(pause) = limits.pause {
            body = Box::new(body_limits::with_longest_pause(body, pause)?);
        }
        if head.headers.get("Content-Encoding").is_some_and(|encoding| encoding == "gzip") {
            body = Box::new(MultiGzDecoder::new(body));
        }
        let body = Box::new(BoundedBody::new(body, limits.bytes));
        Ok(Reply { status: head.status.as_u16(), headers: head.headers, body })
    }
}
