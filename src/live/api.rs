//! Sends requests to Nomad and Consul. Each request has limits on its time and size, and is retried if it fails.
//!
//! [`ApiEndpoint`] does that for either program. [`NomadApi`] adds the region, falls back to stale reads if there is no
//! leader, and caches the answers that would otherwise be requested twice.

use std::cell::Cell;
use std::collections::{HashMap, HashSet};
use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, BufReader, Read};
use std::ops::{Deref, Range};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use jiff::Timestamp;
use raftscope_client::connect::variable;
use raftscope_client::consul::ConsulTransport;
use raftscope_client::http::{escape, with_query};
use raftscope_client::read_only::{ReadOnlyClient, Reply, ReplyLimits};
use serde::Deserialize;
use serde::de::{DeserializeOwned, Deserializer, Error as _, SeqAccess, Visitor};
use serde_json::value::RawValue;

use super::ReadMode;
use super::clients::SilentClients;
use super::failure::{ApiOwner, FailedRequest, LiveError, RequestFailure};
use super::retries::{RetryBudget, RetryPolicy};
use super::traffic::{Throttle, each_together, locked};
use crate::evidence::coverage::StaleRead;
use crate::types::text::cut;

/// The limits for one object, and for the first request, which must soon show whether the address is right.
const SMALL: ReplyLimits = ReplyLimits { time: seconds(10), head: seconds(10), pause: None, bytes: 32 << 20 };
const LIST: ReplyLimits =
    ReplyLimits { time: seconds(120), head: seconds(20), pause: Some(seconds(8)), bytes: 512 << 20 };
/// A diagnosis is of use without Consul, so it does not wait long for it.
const CONSUL_LIST: ReplyLimits = ReplyLimits { head: seconds(4), ..LIST };
/// A server waits 15 seconds or more for a frozen client.
const FROM_CLIENT: ReplyLimits = ReplyLimits { time: seconds(2), head: seconds(2), pause: None, bytes: 1 << 20 };

const fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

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
#[derive(Clone, PartialEq, Eq, Hash)]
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

/// The connection to Nomad or to Consul.
pub(super) struct ApiEndpoint {
    client: ReadOnlyClient,
    owner: ApiOwner,
    throttle: Throttle,
    has_answered: AtomicBool,
    budget: Arc<Mutex<RetryBudget>>,
}

impl ApiEndpoint {
    pub fn from_environment(owner: ApiOwner) -> Result<Self, LiveError> {
        let client = match owner {
            ApiOwner::Nomad => ReadOnlyClient::of_nomad(),
            ApiOwner::Consul => ReadOnlyClient::of_consul(),
        };
        let client = client.map_err(|error| LiveError::Settings(error.to_string()))?;
        Ok(ApiEndpoint {
            client,
            owner,
            throttle: Throttle::default(),
            has_answered: false.into(),
            budget: Arc::default(),
        })
    }

    pub fn sharing_budget_of(self, other: &ApiEndpoint) -> Self {
        ApiEndpoint { budget: other.budget.clone(), ..self }
    }

    pub fn without_own_secrets(&self, text: &str) -> String {
        self.client.without_own_secrets(text)
    }

    fn error(&self, path: &ApiPath, failure: RequestFailure) -> LiveError {
        let path = path.0.split('?').next().unwrap_or_default().to_owned();
        LiveError::Request(Box::new(FailedRequest {
            owner: self.owner,
            address: self.client.route().into(),
            path,
            failure,
            was_reached: self.owner == ApiOwner::Nomad && self.has_answered.load(Ordering::Relaxed),
        }))
    }

    /// Sends a request until `read` accepts a successful answer, or until no retry is left.
    fn fetch<T>(
        &self,
        path: &ApiPath,
        limits: ReplyLimits,
        policy: RetryPolicy,
        read: impl Fn(Reply) -> Result<T, RequestFailure>,
    ) -> Result<T, LiveError> {
        let mut spent = Duration::ZERO;
        let mut retries = 0;
        loop {
            let permit = self.throttle.acquire();
            if locked(&self.budget).is_given_up() {
                return Err(LiveError::GivenUp);
            }
            std::thread::sleep(permit.spacing);
            let start = Instant::now();
            let error = match self.open(path, limits).and_then(&read) {
                Ok(answer) => {
                    permit.note_success();
                    self.has_answered.store(true, Ordering::Relaxed);
                    locked(&self.budget).note_success();
                    return Ok(answer);
                }
                Err(failure) => self.error(path, failure),
            };
            spent += start.elapsed();
            // A silent client says nothing about the load on the servers.
            let is_of_server = policy != RetryPolicy::Forwarded;
            if error.is_overload() || (is_of_server && error.is_timeout()) {
                permit.note_overload();
            }
            drop(permit);
            let mut budget = locked(&self.budget);
            if is_of_server && error.is_temporary() {
                budget.note_failure(error.is_timeout(), Instant::now());
            }
            let is_address_wrong = !self.has_answered.load(Ordering::Relaxed)
                && matches!(error.failure(), Some(RequestFailure::Unreachable { .. }));
            let Some(pause) = policy.pause_after(&error, retries) else { return Err(error) };
            // The time allows for a second attempt after a timeout, but not for a third.
            if is_address_wrong || spent > limits.head * 3 / 2 || !budget.take_retry() {
                return Err(error);
            }
            drop(budget);
            std::thread::sleep(pause);
            retries += 1;
        }
    }

    /// Sends one request, and turns any status other than a success into an error.
    fn open(&self, path: &ApiPath, limits: ReplyLimits) -> Result<Reply, RequestFailure> {
        let reply = self.client.get(&path.0, limits).map_err(|error| RequestFailure::of_connection(&error))?;
        match reply.status {
            200..300 => Ok(reply),
            300..400 => Err(RequestFailure::Redirected),
            _ => Err(self.refusal(reply)),
        }
    }

    fn refusal(&self, reply: Reply) -> RequestFailure {
        let mut body = Vec::new();
        // A part of the reason is better than none.
        let _ = reply.body.take(8192).read_to_end(&mut body);
        let text = self.without_own_secrets(&String::from_utf8_lossy(&body));
        let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
        let text = match line.chars().next() {
            None => "it gives no reason".to_owned(),
            Some('<') if reply.status >= 500 => "it sends an error page".to_owned(),
            Some('<') => "it sends a web page, perhaps a login page".to_owned(),
            Some(_) => cut(&line, 200).into_owned(),
        };
        RequestFailure::Refused { status: reply.status, text }
    }
}

impl ConsulTransport for &ApiEndpoint {
    type Error = LiveError;

    fn is_refusal_with(error: &LiveError, words: &str) -> bool {
        error.is_refusal_with(words)
    }

    fn object<T: DeserializeOwned>(&self, path: &str) -> Result<T, LiveError> {
        let path = ApiPath(path.to_owned());
        self.fetch(&path, ReplyLimits { head: CONSUL_LIST.head, ..SMALL }, RetryPolicy::Forwarded, object_of)
    }

    fn list<T: DeserializeOwned>(&self, path: &str) -> Result<Vec<T>, LiveError> {
        let path = ApiPath(path.to_owned());
        let rows = self.fetch(&path, CONSUL_LIST, RetryPolicy::Forwarded, |reply| rows_of(reply.body))?;
        Ok(rows.into_iter().map(|row| row.fields).collect())
    }
}

fn bytes_of(mut reply: Reply) -> Result<Vec<u8>, RequestFailure> {
    let mut body = Vec::new();
    reply.body.read_to_end(&mut body).map_err(|error| RequestFailure::of_body(&error))?;
    Ok(body)
}

fn object_of<T: DeserializeOwned>(reply: Reply) -> Result<T, RequestFailure> {
    serde_json::from_slice(&bytes_of(reply)?).map_err(RequestFailure::of_json)
}

/// Reads a list as a stream, and stops at the first sign that it will not end.
fn rows_of<T: DeserializeOwned>(body: impl Read) -> Result<Vec<ListedRow<T>>, RequestFailure> {
    let room = Cell::new(SMALL.bytes);
    let is_repeating = Cell::new(false);
    let reader = BufReader::with_capacity(64 << 10, RowLimit { body, room: &room });
    let mut json = serde_json::Deserializer::from_reader(reader);
    let rows = json.deserialize_any(RowCollector { rows: Vec::new(), room: &room, is_repeating: &is_repeating });
    match rows.and_then(|rows| json.end().map(|()| rows)) {
        Err(_) if is_repeating.get() => Err(RequestFailure::Endless),
        other => other.map_err(RequestFailure::of_json),
    }
}

/// A reader that fails if more bytes are read than `room` allows. [`RowCollector`] resets `room` after each row.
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
    /// This is set if a row repeats. No real list of Nomad or Consul has the same row twice.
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
        let hasher = RandomState::new();
        let mut seen = HashSet::new();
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

struct CachedAnswer {
    /// The index that a list gave the object, or 0 if there is none.
    revision: u64,
    json: Arc<RawValue>,
}

#[derive(Clone, Default)]
pub(super) struct AnswerCache(Arc<Mutex<HashMap<ApiPath, CachedAnswer>>>);

pub(super) struct NomadApi {
    pub endpoint: ApiEndpoint,
    region: Option<String>,
    pub may_be_stale: bool,
    /// Once this is set, every request allows a stale answer.
    stale: OnceLock<StaleRead>,
    pub silent_clients: SilentClients,
    policy: RetryPolicy,
    cache: AnswerCache,
    progress: ProgressListener,
}

impl NomadApi {
    pub fn from_environment(mode: ReadMode, progress: ProgressListener) -> Result<Self, LiveError> {
        let endpoint = ApiEndpoint::from_environment(ApiOwner::Nomad)?;
        Ok(NomadApi {
            endpoint,
            region: variable("NOMAD_REGION"),
            may_be_stale: mode == ReadMode::Once,
            stale: OnceLock::new(),
            silent_clients: SilentClients::default(),
            policy: if mode == ReadMode::Once { RetryPolicy::Patient } else { RetryPolicy::Polling },
            cache: AnswerCache::default(),
            progress,
        })
    }

    pub fn address(&self) -> &str {
        self.endpoint.client.address()
    }

    /// Takes over the cache of earlier readings. An answer with the revision 0 may have changed, and is dropped.
    pub fn reuse(&mut self, cache: &AnswerCache) {
        locked(&cache.0).retain(|_, answer| answer.revision > 0);
        self.cache = cache.clone();
    }

    /// Reads the token or its policies. They are cached for all later readings.
    pub fn get_of_token<T: DeserializeOwned>(&self, path: &ApiPath) -> Result<T, LiveError> {
        self.cached(path, u64::MAX, || self.get_early(path))
    }

    pub fn region(&self) -> Option<&str> {
        self.region.as_deref()
    }

    pub fn stale_read(&self) -> Option<StaleRead> {
        self.stale.get().copied()
    }

    pub fn report(&self, progress: LiveProgress) {
        (self.progress)(progress);
    }

    /// Sends the first request. It allows a stale answer if the mode does, because a server without a leader would keep
    /// it waiting.
    pub fn first_request(&self) -> Result<FirstAnswer, LiveError> {
        self.report(LiveProgress::Reading { what: "namespaces", done: 0, total: 0 });
        let path = self.with_region_and_stale(&ApiPath::new("namespaces"), self.may_be_stale);
        let first = self.endpoint.fetch(&path, SMALL, self.policy, |reply| {
            if reply.header("X-Nomad-KnownLeader") == Some("false") {
                self.note_stale(&reply);
            }
            Ok(FirstAnswer { time: reply.time().unwrap_or_else(Timestamp::now), namespaces: rows_of(reply.body)? })
        })?;
        if self.stale.get().is_some() && !self.may_be_stale { Err(LiveError::NoLeader) } else { Ok(first) }
    }

    /// Reads an object before the first answer has shown whether there is a leader.
    fn get_early<T: DeserializeOwned>(&self, path: &ApiPath) -> Result<T, LiveError> {
        self.endpoint.fetch(&self.with_region_and_stale(path, self.may_be_stale), SMALL, self.policy, object_of)
    }

    /// Reads an optional object with a short timeout, because the whole command waits for it.
    pub fn get_promptly<T: DeserializeOwned>(&self, path: &ApiPath) -> Result<T, LiveError> {
        let limits = ReplyLimits { time: seconds(4), head: seconds(4), ..SMALL };
        self.endpoint.fetch(
            &self.with_region_and_stale(path, self.may_be_stale),
            limits,
            RetryPolicy::Polling,
            object_of,
        )
    }

    /// Reads an object that only adds detail to a message, and so is not retried after a timeout.
    pub fn get_optional<T: DeserializeOwned>(&self, path: &ApiPath) -> Option<T> {
        self.endpoint
            .fetch(&self.with_region_and_stale(path, self.may_be_stale), SMALL, RetryPolicy::Forwarded, object_of)
            .ok()
    }

    fn with_region_and_stale(&self, path: &ApiPath, is_stale: bool) -> ApiPath {
        let path = with_query(&path.0, "region", self.region.as_deref());
        ApiPath(with_query(&path, "stale", is_stale.then_some("true")))
    }

    fn note_stale(&self, reply: &Reply) {
        // A server that has never heard from a leader gives an age of centuries.
        let millis = reply.header("X-Nomad-LastContact").and_then(|millis| millis.parse::<u64>().ok());
        let age_seconds = millis.filter(|millis| *millis > 0).and_then(|millis| u32::try_from(millis / 1000).ok());
        self.stale.get_or_init(|| StaleRead { age_seconds });
    }

    /// Sends a request, and repeats it as a stale read if the cluster has no leader and the mode allows that.
    fn fetch<T>(
        &self,
        path: &ApiPath,
        limits: ReplyLimits,
        policy: RetryPolicy,
        read: impl Fn(Reply) -> Result<T, RequestFailure>,
    ) -> Result<T, LiveError> {
        match self.endpoint.fetch(&self.with_region_and_stale(path, self.stale.get().is_some()), limits, policy, &read)
        {
            Err(error) if self.may_be_stale && error.is_no_leader() => {
                self.endpoint.fetch(&self.with_region_and_stale(path, true), limits, policy, |reply| {
                    // The election may have ended by now.
                    if reply.header("X-Nomad-KnownLeader") != Some("true") {
                        self.note_stale(&reply);
                    }
                    read(reply)
                })
            }
            other => other,
        }
    }

    pub fn get<T: DeserializeOwned>(&self, path: &ApiPath) -> Result<T, LiveError> {
        self.fetch(path, SMALL, self.policy, object_of)
    }

    /// Returns the cached answer if the path has been read at this `revision`, and otherwise calls `get` and caches its
    /// result. The revision is the index that a list gives the object.
    pub fn cached<T: DeserializeOwned>(
        &self,
        path: &ApiPath,
        revision: u64,
        get: impl FnOnce() -> Result<Box<RawValue>, LiveError>,
    ) -> Result<T, LiveError> {
        let cached = match locked(&self.cache.0).get(path) {
            Some(answer) if answer.revision == revision => Some(answer.json.clone()),
            _ => None,
        };
        let json = match cached {
            Some(json) => json,
            None => get()?.into(),
        };
        locked(&self.cache.0).insert(path.clone(), CachedAnswer { revision, json: json.clone() });
        serde_json::from_str(json.get()).map_err(|error| self.endpoint.error(path, RequestFailure::of_json(error)))
    }

    /// Reads a whole list. Lists are never paged, because the pages of Nomad before 1.10.2 can repeat for ever.
    pub fn list<T: DeserializeOwned>(
        &self,
        what: &'static str,
        path: &ApiPath,
    ) -> Result<Vec<ListedRow<T>>, LiveError> {
        self.report(LiveProgress::Reading { what, done: 0, total: 0 });
        self.fetch(path, LIST, self.policy, |reply| rows_of(reply.body))
    }

    /// Reads something that the server has to fetch from a client.
    pub fn bytes_of_client(&self, path: &ApiPath) -> Result<Vec<u8>, LiveError> {
        self.fetch(path, FROM_CLIENT, RetryPolicy::Forwarded, bytes_of)
    }

    pub fn get_of_client<T: DeserializeOwned>(&self, path: &ApiPath) -> Result<T, LiveError> {
        self.cached(path, 0, || self.fetch(path, FROM_CLIENT, RetryPolicy::Forwarded, object_of))
    }

    /// Runs `read` for each item, several at once, and stops at the first error. `what` names the items in the
    /// progress.
    pub fn each<I: Sync, T: Send>(
        &self,
        what: &'static str,
        items: &[I],
        read: impl Fn(&I) -> Result<T, LiveError> + Sync,
    ) -> Result<Vec<T>, LiveError> {
        self.each_in_batch(what, items, 0..items.len(), read)
    }

    /// Works like [`NomadApi::each`] on one batch of a longer task. `progress` runs from the number of items that
    /// earlier batches had to the number of all items.
    pub fn each_in_batch<I: Sync, T: Send>(
        &self,
        what: &'static str,
        items: &[I],
        progress: Range<usize>,
        read: impl Fn(&I) -> Result<T, LiveError> + Sync,
    ) -> Result<Vec<T>, LiveError> {
        let begun = AtomicUsize::new(progress.start);
        let read = |item: &I| {
            self.report(LiveProgress::Reading {
                what,
                done: begun.fetch_add(1, Ordering::Relaxed),
                total: progress.end,
            });
            read(item)
        };
        each_together(items, read)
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
