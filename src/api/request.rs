//! The path and the query parameters of a request.

use std::collections::BTreeMap;

use hyper::body::Bytes;
use hyper::{Method, Uri};
use percent_encoding::percent_decode_str;

use super::reply::{ApiError, ApiResult};
use crate::fsm::id::Id;
use crate::types::JobKey;

/// Clients send these to any endpoint.
const COMMON_PARAMETERS: &str = "namespace region stale index wait pretty";

pub(super) struct ApiRequest {
    pub method: Method,
    /// Decoded. Job IDs contain slashes, whether or not the client escaped them.
    pub path: String,
    pub body: Bytes,
    /// The process that sent it, if the system says so.
    pub pid: Option<i32>,
    parameters: BTreeMap<String, String>,
}

impl ApiRequest {
    pub fn new(method: Method, uri: &Uri, body: Bytes, pid: Option<i32>) -> Self {
        let parameters = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()).into_owned().collect();
        ApiRequest { method, path: percent_decode_str(uri.path()).decode_utf8_lossy().into(), body, pid, parameters }
    }

    /// Refuses all other parameters: ignoring one would answer a different question.
    pub fn accept(&self, names: &str) -> ApiResult<()> {
        let known = || names.split_whitespace().chain(COMMON_PARAMETERS.split(' '));
        let Some(name) = self.parameters.keys().find(|name| known().all(|known| known != *name)) else { return Ok(()) };
        let hint = if name == "filter" { "; use -json and jq instead" } else { "" };
        Err(ApiError::BadRequest(format!("the query parameter {name:?} is not supported for {}{hint}", self.path)))
    }

    pub fn is_pretty(&self) -> bool {
        self.parameters.get("pretty").is_some_and(|value| !["0", "false"].contains(&value.as_str()))
    }

    /// An empty parameter counts as absent.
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

    fn namespace(&self) -> &str {
        self.text("namespace").unwrap_or("default")
    }

    pub fn job_key(&self, id: &str) -> JobKey {
        JobKey::new(self.namespace(), id)
    }

    pub fn matches_namespace(&self, key: &JobKey) -> bool {
        ["*", &key.namespace].contains(&self.namespace())
    }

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
