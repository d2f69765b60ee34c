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

/// Only searches and lists of jobs have a body that matters.
const BODY_LIMIT: usize = 1 << 20;

pub(super) type HttpResponse = Response<Full<Bytes>>;

/// Runs a server on this thread.
pub(super) fn run<T>(server: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().enable_time().build()?;
    LocalSet::new().block_on(&runtime, server)
}

pub(super) type Work = Box<dyn FnOnce() + Send>;

/// Passes `work` to a server that is not generic, so that hyper and tokio are not compiled again for each caller.
pub(super) fn with_result<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
    serve: impl FnOnce(Work) -> io::Result<()>,
) -> io::Result<T> {
    let (sender, receiver) = mpsc::channel();
    serve(Box::new(move || drop(sender.send(work()))))?;
    receiver.recv().map_err(io::Error::other)
}

/// An accept fails if there are no file descriptors left: let open connections finish.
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

/// `index` is that of the state.
pub(super) async fn response(request: &ApiRequest, answer: ApiResult, mut index: Index) -> HttpResponse {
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
    // The time bar shows the reason without the program's name.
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
