//! Serves the metrics of a follower, which reads a running server's log, over HTTP on a thread of its own.

use std::convert::Infallible;
use std::net::{SocketAddr, TcpListener};
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use std::{io, thread};

use http_body_util::Full;
use hyper::body::Bytes;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use jiff::Timestamp;
use tokio::task::{self, LocalSet};
use tokio::time;

use super::{FollowerHealth, Observation};

// These two limits keep idle clients from using up the file descriptors that the follower needs.
const MAX_CONNECTIONS: usize = 64;
const MAX_CONNECTION_TIME: Duration = Duration::from_secs(10);

/// Making an observation takes time in proportion to its problems, so the next one is due only after this pause for
/// each.
const PAUSE_PER_PROBLEM: Duration = Duration::from_millis(5);
const MAX_PAUSE: Duration = Duration::from_secs(5);

/// An HTTP server for `/metrics`. It keeps serving until the program ends, even if this value is dropped.
pub struct MetricsServer {
    address: SocketAddr,
    published: Shared,
}

/// The data that the follower has last handed to the server's thread.
#[derive(Clone, Default)]
struct Published {
    observation: Option<Arc<Observation>>,
    renewal_due: Option<Instant>,
    health: FollowerHealth,
}

#[derive(Clone, Default)]
struct Shared(Arc<Mutex<Published>>);

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Published> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl MetricsServer {
    /// Starts the server at `address`, which is `HOST:PORT`. As in Prometheus's exporters, `:PORT` means every
    /// interface.
    pub fn start(address: &str, limit: usize) -> io::Result<Self> {
        let host = if address.starts_with(':') { "0.0.0.0" } else { "" };
        let listener = TcpListener::bind(format!("{host}{address}"))?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;
        let published = Shared::default();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let listener = {
            let _context = runtime.enter();
            tokio::net::TcpListener::from_std(listener)?
        };
        let shared = published.clone();
        thread::Builder::new().spawn(move || LocalSet::new().block_on(&runtime, accept(listener, shared, limit)))?;
        Ok(MetricsServer { address, published })
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns true if the published observation is old enough to be worth renewing.
    #[doc(hidden)]
    pub fn wants_observation(&self) -> bool {
        self.published.lock().renewal_due.is_none_or(|due| due <= Instant::now())
    }

    /// Reports that the follower has read the log. If there is no new observation, the previous one stays published.
    pub fn publish(&self, observation: Option<Observation>, failed_reads: u64) {
        let mut published = self.published.lock();
        published.health.last_diagnosis = Some(Timestamp::now());
        published.health.failed_reads = failed_reads;
        let Some(mut observation) = observation else { return };
        if let Some(earlier) = published.observation.take() {
            // If the log has no times, the age of its last entry is counted from here.
            let has_no_time = published.health.last_growth.is_none() && observation.last_entry_time.is_none();
            if earlier.report.at.index != observation.report.at.index || has_no_time {
                published.health.last_growth = Some(Instant::now());
            }
            observation = observation.reaching_back_to(&earlier);
        }
        let problems = u32::try_from(observation.report.problems.len()).unwrap_or(u32::MAX);
        published.renewal_due = Some(Instant::now() + PAUSE_PER_PROBLEM.saturating_mul(problems).min(MAX_PAUSE));
        published.observation = Some(Arc::new(observation));
    }
}

async fn accept(listener: tokio::net::TcpListener, shared: Shared, limit: usize) {
    const PAUSE: Duration = Duration::from_millis(50);
    // Each connection holds one reference, so the reference count limits the connections.
    let shared = Rc::new(shared);
    loop {
        let is_full = Rc::strong_count(&shared) > MAX_CONNECTIONS;
        let accepted = if is_full { None } else { listener.accept().await.ok() };
        let Some((stream, _)) = accepted else {
            time::sleep(PAUSE).await;
            continue;
        };
        let shared = shared.clone();
        let service = service_fn(move |request| std::future::ready(respond(&request, &shared, limit)));
        let connection =
            http1::Builder::new().half_close(true).keep_alive(false).serve_connection(TokioIo::new(stream), service);
        task::spawn_local(time::timeout(MAX_CONNECTION_TIME, connection));
    }
}

fn respond<B>(request: &Request<B>, shared: &Shared, limit: usize) -> Result<Response<Full<Bytes>>, Infallible> {
    let (status, text) = match (request.method(), request.uri().path()) {
        (&Method::GET | &Method::HEAD, "/metrics") => {
            let Published { observation, health, .. } = shared.lock().clone();
            match super::text_of_follower(observation.as_deref(), &health, limit) {
                Ok(text) => (StatusCode::OK, text),
                Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n")),
            }
        }
        (_, "/metrics") => (StatusCode::METHOD_NOT_ALLOWED, "use GET\n".to_owned()),
        _ => (StatusCode::NOT_FOUND, "the metrics are at /metrics\n".to_owned()),
    };
    let mut response = Response::new(Full::from(text));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8"));
    Ok(response)
}
