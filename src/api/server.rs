//! Turns HTTP requests into calls of the API, and its answers into responses.

use std::convert::Infallible;
use std::io;
use std::rc::Rc;
use std::sync::mpsc;
use std::time::Duration;

use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::{Request, Response};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::task::LocalSet;
use tokio::time::sleep;

use super::ReadApi;
use super::callers::Caller;
use super::reply::{ApiError, ApiResult};
use super::request::ApiRequest;
use crate::entry::json_text;
use crate::types::Index;

/// The largest request body that is read, in bytes. Only searches and the list of job statuses use a body.
const BODY_LIMIT: usize = 1 << 20;

pub(super) type HttpResponse = Response<Full<Bytes>>;

/// Runs a server on this thread.
pub(super) fn run<T>(server: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().enable_time().build()?;
    LocalSet::new().block_on(&runtime, server)
}

pub(super) type Work = Box<dyn FnOnce() + Send>;

/// Runs `serve` with `work` in a box, and returns the result of `work`. The server therefore need not be generic, so
/// hyper and tokio are not compiled again for each caller.
pub(super) fn with_result<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
    serve: impl FnOnce(Work) -> io::Result<()>,
) -> io::Result<T> {
    let (sender, receiver) = mpsc::channel();
    serve(Box::new(move || {
        let _ = sender.send(work());
    }))?;
    receiver.recv().map_err(io::Error::other)
}

/// Waits after a failed `accept`. That call fails if no file descriptors are left, so open connections get time to
/// finish.
pub(super) async fn pause_accepting() {
    sleep(Duration::from_millis(50)).await;
}

pub(super) async fn infallible(response: impl Future<Output = HttpResponse>) -> Result<HttpResponse, Infallible> {
    Ok(response.await)
}

/// Answers from the state that the replay has reached.
pub(super) async fn respond(api: Rc<ReadApi>, request: Request<Incoming>, caller: Caller) -> HttpResponse {
    let request = read(request, caller).await;
    let index = api.replay.reached.index;
    response(&request, api.answer(&request, api.replay.state(), index), index).await
}

pub(super) async fn read(request: Request<Incoming>, caller: Caller) -> ApiRequest {
    let (head, body) = request.into_parts();
    let body = Limited::new(body, BODY_LIMIT).collect().await.map(|body| body.to_bytes()).unwrap_or_default();
    ApiRequest::new(head.method, &head.uri, body, caller)
}

/// Converts an answer to an HTTP response. For a blocking query, it first waits until the query's time is up.
pub(super) async fn response(request: &ApiRequest, answer: ApiResult, state_index: Index) -> HttpResponse {
    let mut index = state_index;
    let mut response = match answer {
        Ok(reply) => {
            if !reply.delay.is_zero() {
                sleep(reply.delay).await;
            }
            index = reply.index.unwrap_or(index);
            let json = if request.is_pretty() { indented(&reply.json) } else { reply.json };
            let mut response = content("application/json", json);
            if let Some(Ok(token)) = reply.next_token.map(HeaderValue::try_from) {
                response.headers_mut().insert("x-nomad-nexttoken", token);
            }
            if let Some(caveat) = reply.caveat {
                response.headers_mut().insert("x-raftscope-caveat", HeaderValue::from_static(caveat));
            }
            response
        }
        Err(error) => refusal(&error),
    };
    let headers = response.headers_mut();
    headers.insert("x-nomad-index", index.0.into());
    headers.insert("x-nomad-lastcontact", HeaderValue::from_static("0"));
    headers.insert("x-nomad-knownleader", HeaderValue::from_static("true"));
    response
}

pub(super) fn content(media_type: &'static str, body: impl Into<Bytes>) -> HttpResponse {
    let mut response = Response::new(Full::new(body.into()));
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(media_type));
    response
}

pub(super) fn refusal(error: &ApiError) -> HttpResponse {
    let mut response = content("text/plain; charset=utf-8", error.body());
    // The time bar in the web UI shows the reason from this header, which lacks the prefix `raftscope:`.
    if let Ok(reason) = HeaderValue::try_from(utf8_percent_encode(&error.to_string(), NON_ALPHANUMERIC).to_string()) {
        response.headers_mut().insert("x-raftscope-reason", reason);
    }
    *response.status_mut() = error.status();
    response
}

fn indented(json: &[u8]) -> Vec<u8> {
    let mut text = Vec::new();
    json_text::indent(json, &mut text, 0);
    text.push(b'\n');
    text
}
