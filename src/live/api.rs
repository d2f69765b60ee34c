//! Sends requests to Nomad and Consul: a few at once, each within limits, and stale ones if there is no leader.

use std::cell::Cell;
use std::collections::HashSet;
use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, BufReader, Read};
use std::ops::{Deref, Range};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use jiff::Timestamp;
use raftscope_client::connect::{MOST_CONNECTIONS, variable};
use raftscope_client::consul::ConsulTransport;
use raftscope_client::http::{escape, with_query};
use raftscope_client::read_only::{ReadOnlyClient, Reply, ReplyLimits};
use rayon::prelude::*;
use serde::Deserialize;
use serde::de::{DeserializeOwned, Deserializer, Error as _, SeqAccess, Visitor};
use serde_json::value::RawValue;

use super::ReadMode;
use super::clients::SilentClients;
use super::failure::{ApiOwner, FailedRequest, LiveError, RequestFailure};
use crate::evidence::coverage::StaleRead;
use crate::types::text::cut;

/// The limits for one object, and for the first request, which must soon show whether the address is right.
const SMALL: ReplyLimits = ReplyLimits { time: seconds(10), head: seconds(10), pause: None, bytes: 32 << 20 };
const LIST: ReplyLimits =
    ReplyLimits { time: seconds(120), head: seconds(20), pause: Some(seconds(8)), bytes: 512 << 20 };
/// A diagnosis is of use without Consul, so it does not wait long for it.
const OF_CONSUL: ReplyLimits = ReplyLimits { head: seconds(4), ..LIST };
/// A server waits 15 seconds or more for a frozen client.
const OF_CLIENT: ReplyLimits = ReplyLimits { time: seconds(2), head: seconds(2), pause: None, bytes: 1 << 20 };

const fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

/// The pauses before a request that got the status 429 is sent again.
const PAUSES: [Duration; 3] = [seconds(1), seconds(2), seconds(4)];

#[derive(Clone, Copy, Debug)]
pub enum LiveProgress {
    /// `what` is a plural noun. `total` is 0 while it is unknown.
    Reading {
        what: &'static str,
        done: usize,
        total: usize,
    },
    Done,
}

pub type ProgressListener = Box<dyn Fn(LiveProgress) + Send + Sync>;

/// The path and the query of a request, without `/v1/`.
#[derive(Clone)]
pub(super) struct ApiPath(String);

impl ApiPath {
    pub fn new(path: &'static str) -> Self {
        ApiPath(path.to_owned())
    }

    /// Returns the path of one object. Its name comes from the user or from an answer, and so is always escaped.
    pub fn of(kind: &'static str, name: &str, suffix: &'static str) -> Self {
        ApiPath(format!("{kind}/{}{suffix}", escape(name)))
    }

    pub fn with(self, key: &'static str, value: &str) -> Self {
        ApiPath(with_query(&self.0, key, Some(value)))
    }

    /// Without this parameter, Nomad assumes `default`. `None` stands for all namespaces.
    pub fn in_namespace<'n>(self, namespace: impl Into<Option<&'n str>>) -> Self {
        self.with("namespace", namespace.into().unwrap_or("*"))
    }
}

/// A row as the server sent it, with the fields that decide what else is read.
pub(super) struct ListedRow<T> {
    fields: T,
    json: Box<RawValue>,
}

impl<T: DeserializeOwned> ListedRow<T> {
    pub fn parse(json: Box<RawValue>) -> serde_json::Result<Self> {
        Ok(ListedRow { fields: serde_json::from_str(json.get())?, json })
    }
}

impl<T> ListedRow<T> {
    pub fn text(&self) -> &str {
        self.json.get()
    }
}

impl<T> Deref for ListedRow<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.fields
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for ListedRow<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        ListedRow::parse(Deserialize::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

/// The address of Nomad or of Consul.
pub(super) struct ApiEndpoint {
    client: ReadOnlyClient,
    owner: ApiOwner,
}

impl ApiEndpoint {
    pub fn from_environment(owner: ApiOwner) -> Result<Self, LiveError> {
        let client = match owner {
            ApiOwner::Nomad => ReadOnlyClient::of_nomad(),
            ApiOwner::Consul => ReadOnlyClient::of_consul(),
        };
        Ok(ApiEndpoint { client: client.map_err(|error| LiveError::Settings(error.to_string()))?, owner })
    }

    pub fn without_own_secrets(&self, text: &str) -> String {
        self.client.without_own_secrets(text)
    }

    fn error(&self, path: &ApiPath, failure: RequestFailure) -> LiveError {
        let path = path.0.split('?').next().unwrap_or_default().to_owned();
        LiveError::Request(Box::new(FailedRequest {
            owner: self.owner,
            address: self.client.address().into(),
            path,
            failure,
        }))
    }

    /// Returns a successful answer.
    fn open(&self, path: &ApiPath, limits: ReplyLimits) -> Result<Reply, LiveError> {
        let mut pauses = PAUSES.into_iter();
        loop {
            let reply = self.client.get(&path.0, limits);
            let reply = reply.map_err(|error| self.error(path, RequestFailure::of_connection(&error)))?;
            match (reply.status, pauses.next()) {
                (200..300, _) => return Ok(reply),
                (300..400, _) => return Err(self.error(path, RequestFailure::Redirected)),
                (429, Some(pause)) => std::thread::sleep(pause),
                _ => return Err(self.error(path, self.refusal(reply))),
            }
        }
    }

    fn refusal(&self, reply: Reply) -> RequestFailure {
        let mut body = Vec::new();
        // A part of the reason is better than none.
        let _ = reply.body.take(8192).read_to_end(&mut body);
        let text = self.without_own_secrets(&String::from_utf8_lossy(&body));
        let line = Vec::from_iter(text.split_whitespace()).join(" ");
        let text = match line.chars().next() {
            None => "it gives no reason".to_owned(),
            Some('<') => "it sends a web page, perhaps a login page".to_owned(),
            Some(_) => cut(&line, 200).into_owned(),
        };
        RequestFailure::Refused { status: reply.status, text }
    }
}

impl ConsulTransport for &ApiEndpoint {
    type Error = LiveError;

    fn says(error: &LiveError, words: &str) -> bool {
        error.says(words)
    }

    fn object<T: DeserializeOwned>(&self, path: &str) -> Result<T, LiveError> {
        let path = ApiPath(path.to_owned());
        let body = BufReader::new(self.open(&path, ReplyLimits { head: OF_CONSUL.head, ..SMALL })?.body);
        serde_json::from_reader(body).map_err(|error| self.error(&path, RequestFailure::of_json(error)))
    }

    fn list<T: DeserializeOwned>(&self, path: &str) -> Result<Vec<T>, LiveError> {
        let path = ApiPath(path.to_owned());
        let rows = rows_of(self.open(&path, OF_CONSUL)?.body).map_err(|failure| self.error(&path, failure))?;
        Ok(rows.into_iter().map(|row| row.fields).collect())
    }
}

/// Reads a list as a stream, and stops at the first sign that it will not end.
fn rows_of<T: DeserializeOwned>(body: impl Read) -> Result<Vec<ListedRow<T>>, RequestFailure> {
    let (room, is_repeating) = (Cell::new(SMALL.bytes), Cell::new(false));
    let reader = BufReader::with_capacity(64 << 10, RowLimit { body, room: &room });
    let mut json = serde_json::Deserializer::from_reader(reader);
    let rows = json.deserialize_any(RowCollector { rows: Vec::new(), room: &room, is_repeating: &is_repeating });
    match rows.and_then(|rows| json.end().map(|()| rows)) {
        Err(_) if is_repeating.get() => Err(RequestFailure::Endless),
        other => other.map_err(RequestFailure::of_json),
    }
}

/// Fails if more bytes are read than `room` allows. The reader of rows renews that after each row.
struct RowLimit<'r, R> {
    body: R,
    room: &'r Cell<u64>,
}

impl<R: Read> Read for RowLimit<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.body.read(buffer)?;
        self.room.set(self.room.get().checked_sub(count as u64).ok_or(io::ErrorKind::FileTooLarge)?);
        Ok(count)
    }
}

struct RowCollector<'r, T> {
    rows: Vec<ListedRow<T>>,
    room: &'r Cell<u64>,
    /// No list of Nomad or Consul has the same row twice.
    is_repeating: &'r Cell<bool>,
}

impl<'de, T: DeserializeOwned> Visitor<'de> for RowCollector<'_, T> {
    type Value = Vec<ListedRow<T>>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list")
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(self.rows)
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut items: A) -> Result<Self::Value, A::Error> {
        let (hasher, mut seen) = (RandomState::new(), HashSet::new());
        while let Some(row) = items.next_element::<ListedRow<T>>()? {
            if !seen.insert(hasher.hash_one(row.text())) {
                self.is_repeating.set(true);
                return Err(A::Error::custom("a row is repeated"));
            }
            self.room.set(SMALL.bytes);
            self.rows.push(row);
        }
        Ok(self.rows)
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct NamedRow {
    pub name: String,
}

/// What the first request shows.
pub(super) struct FirstAnswer {
    /// The present time on the server's clock. All rows are read later, so none is older than it seems.
    pub time: Timestamp,
    /// The namespaces in which the token has any right.
    pub namespaces: Vec<ListedRow<NamedRow>>,
}

pub(super) struct NomadApi {
    pub endpoint: ApiEndpoint,
    region: Option<String>,
    may_be_stale: bool,
    /// Once this is set, every request allows a stale answer.
    stale: OnceLock<StaleRead>,
    pub silent_clients: SilentClients,
    workers: rayon::ThreadPool,
    progress: ProgressListener,
}

impl NomadApi {
    pub fn from_environment(mode: ReadMode, progress: ProgressListener) -> Result<Self, LiveError> {
        let workers =
            rayon::ThreadPoolBuilder::new().num_threads(MOST_CONNECTIONS).build().map_err(io::Error::other)?;
        let endpoint = ApiEndpoint::from_environment(ApiOwner::Nomad)?;
        Ok(NomadApi {
            endpoint,
            region: variable("NOMAD_REGION"),
            may_be_stale: mode == ReadMode::Once,
            stale: OnceLock::new(),
            silent_clients: SilentClients::default(),
            workers,
            progress,
        })
    }

    pub fn address(&self) -> &str {
        self.endpoint.client.address()
    }

    pub fn stale_read(&self) -> Option<StaleRead> {
        self.stale.get().copied()
    }

    pub fn report(&self, progress: LiveProgress) {
        (self.progress)(progress);
    }

    /// Sends the first request. It allows a stale answer if it may, because a server without a leader would keep it waiting.
    pub fn greet(&self) -> Result<FirstAnswer, LiveError> {
        self.report(LiveProgress::Reading { what: "namespaces", done: 0, total: 0 });
        let path = ApiPath::new("namespaces");
        let reply = self.endpoint.open(&self.complete(&path, self.may_be_stale), SMALL)?;
        if reply.header("X-Nomad-KnownLeader") == Some("false") {
            if !self.may_be_stale {
                return Err(LiveError::NoLeader);
            }
            self.note_stale(&reply);
        }
        let time = reply.time().unwrap_or_else(Timestamp::now);
        let namespaces = rows_of(reply.body).map_err(|failure| self.endpoint.error(&path, failure))?;
        Ok(FirstAnswer { time, namespaces })
    }

    fn complete(&self, path: &ApiPath, is_stale: bool) -> ApiPath {
        let path = with_query(&path.0, "region", self.region.as_deref());
        ApiPath(with_query(&path, "stale", is_stale.then_some("true")))
    }

    fn note_stale(&self, reply: &Reply) {
        // A server that has never heard from a leader gives an age of centuries.
        let millis = reply.header("X-Nomad-LastContact").and_then(|millis| millis.parse::<u64>().ok());
        let age_seconds = millis.filter(|millis| *millis > 0).and_then(|millis| u32::try_from(millis / 1000).ok());
        self.stale.get_or_init(|| StaleRead { age_seconds });
    }

    fn open(&self, path: &ApiPath, limits: ReplyLimits) -> Result<Reply, LiveError> {
        match self.endpoint.open(&self.complete(path, self.stale.get().is_some()), limits) {
            Err(error) if self.may_be_stale && error.says("No cluster leader") => {
                self.endpoint.open(&self.complete(path, true), limits).inspect(|reply| self.note_stale(reply))
            }
            other => other,
        }
    }

    fn bytes(&self, path: &ApiPath, limits: ReplyLimits) -> Result<Vec<u8>, LiveError> {
        let mut body = Vec::new();
        let read = self.open(path, limits)?.body.read_to_end(&mut body);
        read.map(|_| body).map_err(|error| self.endpoint.error(path, RequestFailure::of_body(&error)))
    }

    fn parse<T: DeserializeOwned>(&self, path: &ApiPath, body: &[u8]) -> Result<T, LiveError> {
        serde_json::from_slice(body).map_err(|error| self.endpoint.error(path, RequestFailure::of_json(error)))
    }

    pub fn get<T: DeserializeOwned>(&self, path: &ApiPath) -> Result<T, LiveError> {
        self.parse(path, &self.bytes(path, SMALL)?)
    }

    /// Reads a whole list. Lists are never paged, because the pages of Nomad before 1.10.2 can repeat for ever.
    pub fn list<T: DeserializeOwned>(
        &self,
        what: &'static str,
        path: &ApiPath,
    ) -> Result<Vec<ListedRow<T>>, LiveError> {
        self.report(LiveProgress::Reading { what, done: 0, total: 0 });
        rows_of(self.open(path, LIST)?.body).map_err(|failure| self.endpoint.error(path, failure))
    }

    /// Reads something that the server has to fetch from a client.
    pub fn bytes_of_client(&self, path: &ApiPath) -> Result<Vec<u8>, LiveError> {
        self.bytes(path, OF_CLIENT)
    }

    pub fn get_of_client<T: DeserializeOwned>(&self, path: &ApiPath) -> Result<T, LiveError> {
        self.parse(path, &self.bytes_of_client(path)?)
    }

    /// Runs `read` for each item, for a few at once, and stops at the first error.
    pub fn each<I: Sync, T: Send>(
        &self,
        what: &'static str,
        items: &[I],
        read: impl Fn(&I) -> Result<T, LiveError> + Sync,
    ) -> Result<Vec<T>, LiveError> {
        self.each_of_more(what, items, 0..items.len(), read)
    }

    /// Does what [`NomadApi::each`] does, for the first items of those that are `left` of a longer task.
    pub fn each_of_more<I: Sync, T: Send>(
        &self,
        what: &'static str,
        items: &[I],
        left: Range<usize>,
        read: impl Fn(&I) -> Result<T, LiveError> + Sync,
    ) -> Result<Vec<T>, LiveError> {
        let begun = AtomicUsize::new(left.start);
        let read = |item: &I| {
            self.report(LiveProgress::Reading { what, done: begun.fetch_add(1, Ordering::Relaxed), total: left.end });
            read(item)
        };
        self.workers.install(|| items.par_iter().with_max_len(1).map(read).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(body: impl Read) -> Result<Vec<String>, RequestFailure> {
        rows_of::<NamedRow>(body).map(|rows| rows.iter().map(|row| row.name.clone()).collect())
    }

    #[test]
    fn a_list_is_read_whole_or_not_at_all() {
        let list = br#"[{"Name":"a"}, {"Name":"b"}]"#;
        assert_eq!(names(&list[..]).unwrap(), ["a", "b"]);
        assert!(names(&b"null"[..]).unwrap().is_empty());
        assert!(matches!(names(&b""[..]), Err(RequestFailure::Empty)));
        for end in 1..list.len() {
            assert!(matches!(names(&list[..end]), Err(RequestFailure::Truncated)), "{end}");
        }
        for foreign in ["<html>", r#"{"login":"/sso"}"#, r#"[{"Other":1}]"#, "[] []"] {
            assert!(matches!(names(foreign.as_bytes()), Err(RequestFailure::Foreign)), "{foreign}");
        }
        assert!(matches!(names(&br#"[{"Name":"a"},{"Name":"a"},"#[..]), Err(RequestFailure::Endless)));
    }

    #[test]
    fn a_name_stays_one_part_of_a_path() {
        let path = ApiPath::of("job", "../var/a?b#c", "/versions").in_namespace("a&b").with("all", "true");
        assert_eq!(path.0, "job/..%2Fvar%2Fa%3Fb%23c/versions?namespace=a%26b&all=true");
    }
}
