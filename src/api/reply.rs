//! Writes the API's answers as JSON with their secrets hidden, and defines its errors.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::StatusCode;
use serde_json::Value;

use super::ApiCall;
use crate::entry::json_text;
use crate::entry::redact::{Redactor, Secrecy, SecretCollector};
use crate::rows::{Row, RowError};
use crate::types::Index;

/// Clients send names and IDs back in later requests, so these fields are never hidden, even if they look like
/// credentials.
const VERBATIM: &[&str] =
    &["ID", "JobID", "ParentID", "NodeID", "Name", "Namespace", "Path", "TaskGroup", "ServiceName"];

pub(super) type ApiResult<T = ApiReply> = Result<T, ApiError>;

#[derive(Default)]
pub(super) struct ApiReply {
    pub json: Vec<u8>,
    pub next_token: Option<String>,
    /// The value for `X-Nomad-Index`. If it is `None`, the index of the whole state is sent.
    pub index: Option<Index>,
    /// How long a blocking query stays open before it gets this answer.
    pub delay: Duration,
    /// Says what the answer lacks because no log holds it. The web UI shows this text in raftscope's time bar.
    pub caveat: Option<&'static str>,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum ApiError {
    /// This message has Nomad's wording, because clients look for it.
    #[error("{0} not found")]
    NotFound(&'static str),
    #[error("{0}")]
    BadRequest(String),
    #[error("{0}")]
    Forbidden(&'static str),
    #[error("{0}")]
    Internal(String),
    #[error("this is a read-only view of the past; nothing can be changed or planned")]
    ReadOnly,
    #[error("a raft log does not hold {0}")]
    NotRecorded(&'static str),
    #[error("variables are encrypted; `nomad var list` shows their paths and times")]
    Encrypted,
    #[error("{0} is not served; `raftscope state` prints every table")]
    NotServed(String),
    #[error("the state is fixed at entry {0}, so there is nothing to wait for")]
    Frozen(Index),
    #[error("{0}")]
    Unreadable(#[from] RowError),
}

impl ApiError {
    /// Returns the body of the response. Clients print it, so a refusal that Nomad would not give begins with our name.
    pub fn body(&self) -> String {
        match self {
            ApiError::NotFound(_) => self.to_string(),
            _ => format!("raftscope: {self}"),
        }
    }

    pub fn status(&self) -> StatusCode {
        match self {
            ApiError::NotFound(_) => StatusCode::NOT_FOUND,
            ApiError::BadRequest(_) | ApiError::Frozen(_) => StatusCode::BAD_REQUEST,
            ApiError::Forbidden(_) => StatusCode::FORBIDDEN,
            ApiError::ReadOnly => StatusCode::METHOD_NOT_ALLOWED,
            ApiError::NotRecorded(_) | ApiError::Encrypted | ApiError::NotServed(_) => StatusCode::NOT_IMPLEMENTED,
            ApiError::Unreadable(_) | ApiError::Internal(_) => StatusCode::INTERNAL_SERVER_ERROR,
        }
    }
}

impl ApiCall<'_> {
    pub(super) fn reply(&self, row: &Row) -> ApiResult {
        self.reply_as(row, Secrecy::ROW)
    }

    pub(super) fn reply_as(&self, row: &Row, secrecy: Secrecy) -> ApiResult {
        let mut reply = ApiReply::default();
        write(row, secrecy, &mut self.api.redactor.borrow_mut(), &mut reply.json);
        Ok(reply)
    }

    /// Writes a list of rows, with only one built row in memory at a time.
    pub(super) fn reply_list(&self, rows: impl Iterator<Item = ApiResult<Row>>) -> ApiResult {
        let mut json = vec![b'['];
        for (i, row) in rows.enumerate() {
            if i > 0 {
                json.push(b',');
            }
            write(&row?, Secrecy::ROW, &mut self.api.redactor.borrow_mut(), &mut json);
        }
        json.push(b']');
        Ok(ApiReply { json, ..ApiReply::default() })
    }

    /// Returns the wanted fields of a row as an answer would show them, with their secrets hidden.
    pub(super) fn shown_fields(&self, row: &Row, is_wanted: &dyn Fn(&str) -> bool) -> ApiResult<Value> {
        let mut json = Vec::new();
        write_fields(row, is_wanted, Secrecy::ROW, &mut self.api.redactor.borrow_mut(), &mut json);
        serde_json::from_slice(&json).map_err(|error| ApiError::Internal(format!("a row cannot be filtered: {error}")))
    }
}

fn write(row: &Row, secrecy: Secrecy, redactor: &mut Redactor, out: &mut Vec<u8>) {
    match row {
        Row::Object(_) => write_fields(row, &|_| true, secrecy, redactor, out),
        Row::List(items) => {
            out.push(b'[');
            for (i, item) in items.iter().enumerate() {
                if i > 0 {
                    out.push(b',');
                }
                write(item, secrecy, redactor, out);
            }
            out.push(b']');
        }
        scalar => scalar.write(secrecy, redactor, out),
    }
}

/// Writes the wanted fields of an object. A secret in any of its fields is also hidden where another field repeats it.
fn write_fields(
    row: &Row,
    is_wanted: &dyn Fn(&str) -> bool,
    secrecy: Secrecy,
    redactor: &mut Redactor,
    out: &mut Vec<u8>,
) {
    let mut secrets = SecretCollector::default();
    // Each version of a job is written as an object with its own secrets, and a diff has already hidden its secrets.
    for (key, value) in row.fields().filter(|(key, _)| !matches!(&**key, "Versions" | "Diffs")) {
        let (field_secrecy, _form) = secrecy.value(key.as_bytes());
        value.collect_secrets(field_secrecy, &mut secrets);
    }
    redactor.enter_record(secrets.finish());
    out.push(b'{');
    for (i, (key, value)) in row.fields().filter(|(key, _)| is_wanted(key)).enumerate() {
        if i > 0 {
            out.push(b',');
        }
        json_text::string_or_base64(out, key.as_bytes());
        out.push(b':');
        match &**key {
            // These fields contain rows of their own.
            "Allocations" | "Job" | "JobSummary" | "Versions" => write(value, secrecy, redactor, out),
            "Payload" => write_payload(value, redactor, out),
            // The secrets in a diff were hidden when it was made.
            "Diffs" => value.write(Secrecy::Open, redactor, out),
            key if VERBATIM.contains(&key) => value.write(Secrecy::Open, redactor, out),
            key => {
                let (field_secrecy, _form) = secrecy.value(key.as_bytes());
                value.write(field_secrecy, redactor, out);
            }
        }
    }
    out.push(b'}');
    redactor.leave_record();
}

/// Clients reject a payload that is not base64, so its marker is encoded too.
fn write_payload(payload: &Row, redactor: &mut Redactor, out: &mut Vec<u8>) {
    let secrecy = Secrecy::Secret("Payload");
    match payload.as_text().and_then(|text| redactor.hide(secrecy, text.as_bytes())) {
        Some(marker) => json_text::string_or_base64(out, STANDARD.encode(marker.to_string()).as_bytes()),
        None => payload.write(secrecy, redactor, out),
    }
}
