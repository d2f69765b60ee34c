//! Keeps the first release's `entry::json::BodyWriter` working. Its methods have since become free functions.

use crate::entry::json::{check_body, write_body};
use crate::entry::redact::Redactor;
use crate::evidence::LogType;
use crate::evidence::msgpack::Result;

#[derive(Debug, Default)]
pub struct StatelessBodyWriter;

impl StatelessBodyWriter {
    pub fn new() -> Self {
        Self
    }

    /// See [`write_body`].
    pub fn record(&mut self, kind: LogType, data: &[u8], redactor: &mut Redactor, out: &mut Vec<u8>) -> Result<bool> {
        write_body(kind, data, redactor, out)
    }

    /// See [`check_body`].
    pub fn check(kind: LogType, data: &[u8]) -> Result<()> {
        check_body(kind, data)
    }
}
