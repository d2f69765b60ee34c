//! The site that the browser sees: Nomad's page and files, the time bar, and the API at each page's moment.
//!
//! A browser sends the cookies of 127.0.0.1 to every port, also to another user's. So the cookie opens only the UI's
//! files. Whatever comes from the log needs the token, which a page keeps in the storage of its own origin.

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

/// A page names its moment in this header, as its URL does. Without a value it is the first moment.
const MOMENT_HEADER: &str = "x-raftscope-at";

const BAR_PATH: &str = "/raftscope/bar";
const MARKS_PATH: &str = "/raftscope/marks";
const DIAGNOSIS_PATH: &str = "/raftscope/diagnosis";
const WRITER_PATH: &str = "/raftscope/writer";

/// The files share one scope, and each uses names of those before it.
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

const HEADERS: [(&str, &str); 5] = [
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

/// What the pages are about.
pub struct UiSubject {
    /// With a replay that has run to its end.
    pub api: ReadApi,
    pub states: SavedStates,
    pub range: MomentRange,
    pub diagnoses: DiagnosisQueue,
    /// The moment of a URL that names none.
    pub start: Index,
}

pub struct UiSite {
    subject: RefCell<UiSubject>,
    /// What makes every answer unsure, a sentence each.
    warnings: Vec<String>,
    /// Finding the entry of a time reads the whole log.
    typed_moments: RefCell<HashMap<String, Index>>,
    marks: PendingMarks,
    files: Arc<UiFiles>,
    token: AccessToken,
    cookie: AccessToken,
    cookie_name: String,
}

/// What the time bar shows.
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
    /// Fails if the evidence has no state for the first moment.
    pub fn new(mut subject: UiSubject, marks: PendingMarks, files: UiFiles, port: &ApiPort) -> Result<Self, Error> {
        let UiSubject { api: ReadApi { replay, .. }, states, start, .. } = &mut subject;
        let altered = replay.altered.iter().map(|change| format!("this is not what happened: {change}"));
        let warnings = altered.chain(replay.reached.reasons()).collect();
        states.remember(replay);
        states.at(*start, replay)?;
        Ok(UiSite {
            subject: subject.into(),
            warnings,
            typed_moments: RefCell::default(),
            marks,
            files: Arc::new(files),
            token: port.token.clone(),
            cookie: AccessToken::random().map_err(|error| Error::Room(error.into()))?,
            cookie_name: format!("raftscope-{}", port.number),
        })
    }

    /// The front page at the first moment, with the token.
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
        for (name, value) in HEADERS {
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
        let signs_in = query.any(|(name, value)| name == "token" && self.token.is(&value));
        if !has_token && (is_data || !(signs_in || self.has_cookie(&request))) {
            return Err(ApiError::Forbidden("the token is missing or wrong; open the URL that `raftscope ui` printed"));
        }
        if is_data {
            return self.data(request, caller).await;
        }
        if !request.method().is_safe() {
            return Err(ApiError::ReadOnly);
        }
        let mut response = self.page_or_file(&request).await?;
        let cookie = format!("{}={}; Path=/; HttpOnly; SameSite=Strict", self.cookie_name, self.cookie.as_str());
        response
            .headers_mut()
            .extend(HeaderValue::try_from(cookie).ok().filter(|_| signs_in).map(|it| (SET_COOKIE, it)));
        Ok(response)
    }

    fn has_cookie(&self, request: &Request<Incoming>) -> bool {
        let cookies = header_texts(request.headers(), COOKIE.as_str()).flat_map(|text| text.split(';'));
        let mut pairs = cookies.filter_map(|cookie| cookie.trim().split_once('='));
        pairs.any(|(name, value)| name == self.cookie_name && self.cookie.is(value))
    }

    async fn page_or_file(&self, request: &Request<Incoming>) -> ApiResult<HttpResponse> {
        let path = request.uri().path();
        // The name of a job can end like that of a file.
        let wants_page = header_texts(request.headers(), ACCEPT.as_str()).any(|types| types.contains("text/html"));
        match (path, files::media_type(path).filter(|_| !wants_page)) {
            ("/raftscope/page.js", _) => Ok(server::content("text/javascript; charset=utf-8", SCRIPT)),
            ("/" | "/ui", _) => {
                let mut response = HttpResponse::default();
                *response.status_mut() = StatusCode::TEMPORARY_REDIRECT;
                let target = HeaderValue::try_from(format!("/ui/?{}", request.uri().query().unwrap_or_default()));
                response.headers_mut().extend(target.ok().map(|target| (LOCATION, target)));
                Ok(response)
            }
            (_, Some(media_type)) => {
                let files = self.files.clone();
                let path = path.to_owned();
                let fetched = task::spawn_blocking(move || files.get(&path)).await.map_err(internal)?;
                let mut response =
                    server::content(media_type, fetched.map_err(internal)?.ok_or(ApiError::NotFound("file"))?);
                // Each step in time loads the page again.
                response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("private, max-age=86400"));
                Ok(response)
            }
            _ if path.starts_with("/ui/") => Ok(server::content("text/html; charset=utf-8", self.files.page.clone())),
            _ => Err(ApiError::NotFound("page")),
        }
    }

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
            request.accept("entry")?;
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

    /// The job or node that a request for a diagnosis names.
    fn asked_object(&self, request: &ApiRequest, past: &PastState) -> ApiResult<Option<Subject>> {
        request.accept("job node")?;
        let Some(id) = request.text("node").map(Id::new) else {
            return Ok(request.text("job").map(|id| Subject::Job(request.job_key(id))));
        };
        let name = node_name(&id, &past.state, &LogBodies::of(&self.subject.borrow().api.replay.evidence));
        Ok(Some(Subject::Node(id, name.unwrap_or_default())))
    }

    fn state(&self, moment: &str) -> Result<Rc<PastState>, Error> {
        let UiSubject { api, states, range, start, .. } = &mut *self.subject.borrow_mut();
        let mut typed = self.typed_moments.borrow_mut();
        let index = match typed.get(moment) {
            Some(index) => *index,
            None if moment.is_empty() => *start,
            None => range.typed(moment, &api.replay)?,
        };
        typed.insert(moment.to_owned(), index);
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

fn json(value: &impl Serialize) -> Result<HttpResponse, Error> {
    let text = serde_json::to_vec(value).map_err(|error| Error::Internal(error.to_string()))?;
    Ok(server::content("application/json", text))
}

fn internal(error: impl ToString) -> ApiError {
    ApiError::Internal(error.to_string())
}
