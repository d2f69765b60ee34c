//! Parses the path and the query parameters of a request.

use std::collections::BTreeMap;
use std::time::Duration;

use hyper::body::Bytes;
use hyper::{Method, Uri};
use jiff::SignedDuration;
use percent_encoding::percent_decode_str;

use super::callers::Caller;
use super::reply::{ApiError, ApiResult};
use crate::fsm::id::Id;
use crate::types::JobKey;

/// Clients send these parameters to any endpoint.
const COMMON_PARAMETERS: &str = "namespace region stale index wait pretty";

/// How long a blocking query stays open, as on a server.
const DEFAULT_WAIT: Duration = Duration::from_secs(300);
const MAX_WAIT: Duration = Duration::from_secs(600);

pub(super) struct ApiRequest {
    pub method: Method,
    /// The path with its percent escapes decoded. Job IDs can contain slashes, whether or not the client escaped them.
    pub path: String,
    pub body: Bytes,
    pub caller: Caller,
    parameters: BTreeMap<String, String>,
}

impl ApiRequest {
    pub fn new(method: Method, uri: &Uri, body: Bytes, caller: Caller) -> Self {
        let parameters = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()).into_owned().collect();
        ApiRequest { method, path: percent_decode_str(uri.path()).decode_utf8_lossy().into(), body, caller, parameters }
    }

    /// Fails if the request has a parameter other than the common ones and those in `names`, which are separated by
    /// spaces. Ignoring such a parameter would answer a different question.
    pub fn allow_only(&self, names: &str) -> ApiResult<()> {
        let is_allowed =
            |name: &str| names.split_whitespace().chain(COMMON_PARAMETERS.split(' ')).any(|allowed| allowed == name);
        let mut given = self.parameters.keys().filter(|name| self.text(name).is_some());
        let Some(name) = given.find(|name| !is_allowed(name)) else { return Ok(()) };
        let hint = if name == "filter" { "; use -json and jq instead" } else { "" };
        Err(ApiError::BadRequest(format!("the query parameter {name:?} is not supported for {}{hint}", self.path)))
    }

    pub fn is_pretty(&self) -> bool {
        self.parameters.get("pretty").is_some_and(|value| !["0", "false"].contains(&value.as_str()))
    }

    /// Returns the value of a parameter. An empty parameter counts as absent.
    pub fn text(&self, name: &str) -> Option<&str> {
        self.parameters.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    pub fn number(&self, name: &str) -> ApiResult<Option<u64>> {
        self.text(name).map(|text| text.parse().map_err(|_| invalid(name, text, "a number"))).transpose()
    }

    pub fn flag(&self, name: &str) -> ApiResult<bool> {
        match self.text(name).map(str::to_lowercase).as_deref() {
            None | Some("false" | "f" | "0") => Ok(false),
            Some("true" | "t" | "1") => Ok(true),
            Some(text) => Err(invalid(name, text, "true or false")),
        }
    }

    pub fn wait(&self) -> ApiResult<Duration> {
        let Some(text) = self.text("wait") else { return Ok(DEFAULT_WAIT) };
        let wait = text.parse::<SignedDuration>().map_err(|_| invalid("wait", text, "a duration such as 30s"))?;
        Ok(if wait.is_positive() { wait.unsigned_abs().min(MAX_WAIT) } else { DEFAULT_WAIT })
    }

    fn namespace(&self) -> &str {
        self.text("namespace").unwrap_or("default")
    }

    /// Returns the key of the job, or of any other namespaced row, that has this ID in the requested namespace.
    pub fn job_key(&self, id: &str) -> JobKey {
        JobKey::new(self.namespace(), id)
    }

    pub fn matches_namespace(&self, key: &JobKey) -> bool {
        ["*", &key.namespace].contains(&self.namespace())
    }

    /// Returns true if a name begins with the parameter `prefix`, or if there is no such parameter.
    pub fn matches_name(&self, name: &str) -> bool {
        self.text("prefix").is_none_or(|prefix| name.starts_with(prefix))
    }

    pub fn matches_id(&self, id: &Id) -> bool {
        self.text("prefix").is_none_or(|prefix| id.to_string().starts_with(&prefix.to_lowercase()))
    }
}

pub(super) fn invalid(name: &str, value: &str, wanted: &str) -> ApiError {
    ApiError::BadRequest(format!("invalid {name} {value:?}; use {wanted}"))
}
