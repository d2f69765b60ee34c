//! Serves everything that the browser requests: Nomad's page and files, the data of the time bar, and the API at the
//! moment that each page shows.
//!
//! A browser sends the cookies of 127.0.0.1 to every port, including those of other users. So the cookie gives access
//! only to the UI's files. Any data from the log needs the token, which a page keeps in the storage of its own origin.

use std::cell::RefCell;
use std::collections::HashMap;
use std::io;
use std::rc::Rc;
use std::sync::Arc;

use hyper::body::Incoming;
use hyper::header::{ACCEPT, CACHE_CONTROL, COOKIE, HeaderValue, LOCATION, SET_COOKIE};
use hyper::{Request, StatusCode};
use percent_encoding::percent_decode_str;
use serde::Serialize;
use tokio::task;

use super::diagnoses::{DiagnosisQueue, PageQuestion};
use super::files::{self, UiFiles};
use super::incidents::node_name;
use super::marks::PendingMarks;
use super::moments::{self, MomentRange};
use super::states::{PastState, SavedStates};
use crate::api::access::{AccessToken, header_texts};
use crate::api::callers::Caller;
use crate::api::reply::{ApiError, ApiResult};
use crate::api::request::ApiRequest;
use crate::api::server::{self, HttpResponse};
use crate::api::{ApiPort, ReadApi};
use crate::cluster::acts::Subject;
use crate::cluster::words::times;
use crate::error::Error;
use crate::fsm::id::Id;
use crate::rows::LogBodies;
use crate::types::Index;

/// A page names its moment in this header, in the same form as in its URL. An empty value means [`UiSubject::start`].
const MOMENT_HEADER: &str = "x-raftscope-at";

const BAR_PATH: &str = "/raftscope/bar";
const MARKS_PATH: &str = "/raftscope/marks";
const DIAGNOSIS_PATH: &str = "/raftscope/diagnosis";
const WRITER_PATH: &str = "/raftscope/writer";

/// The script that is added to each page. Its files share one scope, and each uses names from the files before it.
const SCRIPT: &str = concat!(
    "'use strict';\n{\n",
    include_str!("page/notices.js"),
    include_str!("page/requests.js"),
    include_str!("page/links.js"),
    include_str!("page/steps.js"),
    include_str!("page/bar.js"),
    include_str!("page/incidents.js"),
    include_str!("page/lists.js"),
    include_str!("page/buttons.js"),
    "}\n"
);

/// The security headers of every response.
const SECURITY_HEADERS: [(&str, &str); 5] = [
    (
        "content-security-policy",
        "default-src 'none'; connect-src 'self'; script-src 'self'; style-src 'self' 'unsafe-inline'; \
         img-src 'self' data:; font-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    ),
    ("cross-origin-resource-policy", "same-origin"),
    ("referrer-policy", "same-origin"),
    ("x-content-type-options", "nosniff"),
    ("x-dns-prefetch-control", "off"),
];

/// The log that the pages show, and the means to get its state at any moment.
pub struct UiSubject {
    /// The API, whose replay must have run to its end.
    pub api: ReadApi,
    pub states: SavedStates,
    pub range: MomentRange,
    pub diagnoses: DiagnosisQueue,
    /// The moment that is shown if a URL names none.
    pub start: Index,
}

pub struct UiSite {
    subject: RefCell<UiSubject>,
    /// The reasons to doubt every answer, with one sentence for each.
    warnings: Vec<String>,
    /// Caches the entry for each moment that pages have named, because finding the entry of a time reads the whole log.
    resolved_moments: RefCell<HashMap<String, Index>>,
    marks: PendingMarks,
    files: Arc<UiFiles>,
    token: AccessToken,
    cookie: AccessToken,
    cookie_name: String,
}

/// The data that the time bar shows.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct BarContent<'s> {
    source: &'s str,
    warnings: &'s [String],
    now: TimedEntry,
    /// The time of `now`, from which the page counts relative times.
    unix_milliseconds: Option<i64>,
    first: TimedEntry,
    last: TimedEntry,
    previous_entry: Option<Index>,
    next_entry: Option<Index>,
}

#[derive(Serialize)]
struct TimedEntry {
    index: Index,
    time: Option<String>,
}

impl UiSite {
    /// Fails if the evidence has no state for the moment at which the UI starts.
    pub fn new(mut subject: UiSubject, marks: PendingMarks, files: UiFiles, port: &ApiPort) -> Result<Self, Error> {
        let UiSubject { api: ReadApi { replay, .. }, states, start, .. } = &mut subject;
        let altered = replay.altered.iter().map(|change| format!("this is not what happened: {change}"));
        let warnings = altered.chain(replay.reached.reasons()).collect();
        states.remember(replay);
        states.at(*start, replay)?;
        Ok(UiSite {
            subject: subject.into(),
            warnings,
            resolved_moments: RefCell::default(),
            marks,
            files: Arc::new(files),
            token: port.token.clone(),
            cookie: AccessToken::random().map_err(|error| Error::Room(error.into()))?,
            cookie_name: format!("raftscope-{}", port.number),
        })
    }

    /// Returns the URL of the front page at the starting moment, with the token.
    pub fn url(&self, port: &ApiPort) -> String {
        format!("{}/ui/jobs?at={}&token={}", port.address(), self.subject.borrow().start, port.token())
    }

    /// Runs until the process is ended.
    pub fn serve(self, port: ApiPort) -> io::Result<()> {
        let site = Rc::new(self);
        server::run(async {
            port.accept(move |request, caller| site.clone().respond(request, caller))?.await;
            Ok(())
        })
    }

    async fn respond(self: Rc<Self>, request: Request<Incoming>, caller: Caller) -> HttpResponse {
        let mut response = self.route(request, caller).await.unwrap_or_else(|error| server::refusal(&error));
        let headers = response.headers_mut();
        for (name, value) in SECURITY_HEADERS {
            headers.insert(name, HeaderValue::from_static(value));
        }
        headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
        response
    }

    async fn route(&self, request: Request<Incoming>, caller: Caller) -> ApiResult<HttpResponse> {
        let path = request.uri().path();
        let headers = request.headers();
        let has_token = self.token.is_in(headers);
        let is_data = path.starts_with("/v1/") || [BAR_PATH, MARKS_PATH, DIAGNOSIS_PATH, WRITER_PATH].contains(&path);
        let mut query = form_urlencoded::parse(request.uri().query().unwrap_or_default().as_bytes());
        let has_token_in_url = query.any(|(name, value)| name == "token" && self.token.matches(&value));
        // The files of the UI also accept the token in the URL, or the cookie.
        let is_allowed = has_token || (!is_data && (has_token_in_url || self.has_cookie(&request)));
        if !is_allowed {
            return Err(ApiError::Forbidden("the token is missing or wrong; open the URL that `raftscope ui` printed"));
        }
        if is_data {
            return self.data(request, caller).await;
        }
        if !request.method().is_safe() {
            return Err(ApiError::ReadOnly);
        }
        let mut response = self.page_or_file(&request).await?;
        if has_token_in_url {
            let cookie = format!("{}={}; Path=/; HttpOnly; SameSite=Strict", self.cookie_name, self.cookie.as_str());
            if let Ok(cookie) = HeaderValue::try_from(cookie) {
                response.headers_mut().insert(SET_COOKIE, cookie);
            }
        }
        Ok(response)
    }

    fn has_cookie(&self, request: &Request<Incoming>) -> bool {
        let cookies = header_texts(request.headers(), COOKIE.as_str()).flat_map(|text| text.split(';'));
        let mut pairs = cookies.filter_map(|cookie| cookie.trim().split_once('='));
        pairs.any(|(name, value)| name == self.cookie_name && self.cookie.matches(value))
    }

    async fn page_or_file(&self, request: &Request<Incoming>) -> ApiResult<HttpResponse> {
        let path = request.uri().path();
        if path == "/raftscope/page.js" {
            return Ok(server::content("text/javascript; charset=utf-8", SCRIPT));
        }
        if path == "/" || path == "/ui" {
            return Ok(redirect(format!("/ui/?{}", request.uri().query().unwrap_or_default())));
        }
        // The name of a job can end like that of a file, so the path alone does not show which is wanted.
        let wants_page = header_texts(request.headers(), ACCEPT.as_str()).any(|types| types.contains("text/html"));
        if !wants_page && let Some(media_type) = files::media_type(path) {
            return self.file(path.to_owned(), media_type).await;
        }
        if path.starts_with("/ui/") {
            return Ok(server::content("text/html; charset=utf-8", self.files.page.clone()));
        }
        Err(ApiError::NotFound("page"))
    }

    async fn file(&self, path: String, media_type: &'static str) -> ApiResult<HttpResponse> {
        let files = self.files.clone();
        let fetched = task::spawn_blocking(move || files.get(&path)).await.map_err(internal)?;
        let file = fetched.map_err(internal)?.ok_or(ApiError::NotFound("file"))?;
        let mut response = server::content(media_type, file);
        // Each step in time loads the page again, so the browser should cache its files.
        response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("private, max-age=86400"));
        Ok(response)
    }

    /// Answers a request for data from the log, at the moment that the request names.
    async fn data(&self, request: Request<Incoming>, caller: Caller) -> ApiResult<HttpResponse> {
        let moment = header_texts(request.headers(), MOMENT_HEADER).next();
        let moment = moment.map(|text| percent_decode_str(text).decode_utf8_lossy().into_owned());
        let request = server::read(request, if moment.is_some() { Caller::Page } else { caller }).await;
        let past = self.state(&moment.unwrap_or_default()).map_err(|error| ApiError::BadRequest(error.to_string()))?;
        let index = past.index;
        if request.path == BAR_PATH {
            return self.bar(index).map_err(internal);
        }
        if request.path == MARKS_PATH {
            let marks = self.marks.wait().await.as_ref().map_err(internal)?;
            return json(&marks.around(index, &self.subject.borrow().range)).map_err(internal);
        }
        if request.path == WRITER_PATH {
            request.allow_only("entry")?;
            let entry = request.number("entry")?.map_or(index, Index);
            let marks = self.marks.wait().await.as_ref().map_err(internal)?;
            return json(&marks.writers.at(entry)).map_err(internal);
        }
        if request.path == DIAGNOSIS_PATH {
            let question = PageQuestion { index, subject: self.asked_object(&request, &past)? };
            drop(past);
            let diagnoses = self.subject.borrow().diagnoses.clone();
            return Ok(server::content("application/json", diagnoses.ask(question).await?));
        }
        let answer = self.subject.borrow().api.answer(&request, &past.state, index);
        // A blocking query must not keep its state alive.
        drop(past);
        Ok(server::response(&request, answer, index).await)
    }

    /// Returns the job or node that a request for a diagnosis names.
    fn asked_object(&self, request: &ApiRequest, past: &PastState) -> ApiResult<Option<Subject>> {
        request.allow_only("job node")?;
        let Some(id) = request.text("node").map(Id::new) else {
            return Ok(request.text("job").map(|id| Subject::Job(request.job_key(id))));
        };
        let name = node_name(&id, &past.state, &LogBodies::of(&self.subject.borrow().api.replay.evidence));
        Ok(Some(Subject::Node(id, name.unwrap_or_default())))
    }

    /// Returns the state at a moment, which is given as the text from a page's URL.
    fn state(&self, moment: &str) -> Result<Rc<PastState>, Error> {
        let UiSubject { api, states, range, start, .. } = &mut *self.subject.borrow_mut();
        let mut resolved = self.resolved_moments.borrow_mut();
        let index = match resolved.get(moment) {
            Some(index) => *index,
            None if moment.is_empty() => *start,
            None => range.resolve_text(moment, &api.replay)?,
        };
        resolved.insert(moment.to_owned(), index);
        states.at(index, &mut api.replay)
    }

    fn bar(&self, index: Index) -> Result<HttpResponse, Error> {
        let UiSubject { api: ReadApi { replay, .. }, range, .. } = &*self.subject.borrow();
        let timed =
            |index| Ok::<_, Error>(TimedEntry { index, time: moments::time_of(index, replay)?.map(times::of_entry) });
        json(&BarContent {
            source: &replay.evidence.window.path,
            warnings: &self.warnings,
            now: timed(index)?,
            unix_milliseconds: moments::time_of(index, replay)?.map(|at| at.time.as_millisecond()),
            first: timed(range.first())?,
            last: timed(range.last())?,
            previous_entry: range.before(index),
            next_entry: range.after(index),
        })
    }
}

fn redirect(target: String) -> HttpResponse {
    let mut response = HttpResponse::default();
    *response.status_mut() = StatusCode::TEMPORARY_REDIRECT;
    if let Ok(target) = HeaderValue::try_from(target) {
        response.headers_mut().insert(LOCATION, target);
    }
    response
}

fn json(value: &impl Serialize) -> Result<HttpResponse, Error> {
    let text = serde_json::to_vec(value).map_err(|error| Error::Internal(error.to_string()))?;
    Ok(server::content("application/json", text))
}

fn internal(error: impl ToString) -> ApiError {
    ApiError::Internal(error.to_string())
}
