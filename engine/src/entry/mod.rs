//! This module decodes Nomad's messages from bytes into typed values, converts them to JSON and back, and knows which
//! of their fields are secret. It knows the wire format, but neither files nor state.
//!
//! Several decoders share one msgpack reader, because a single decoder would make each replay pay for printing. `body`
//! reads only the fields that the state machine needs, `json` writes every field straight to text, and `writer` reads
//! the keys that identify a release.
//!
//! `message` chooses the body for a command's type byte, and `wire` has the macros that declare bodies. `redact`
//! replaces secrets with markers, and `encode` turns edited JSON back into msgpack.

pub mod body;
pub(crate) mod content;
pub mod encode;
pub mod json;
pub mod json_text;
pub mod message;
pub mod message_type;
pub(crate) mod miscased;
pub(crate) mod record_type;
pub mod redact;
pub mod wire;
pub mod writer;

/// The parts of a raft command (docs/nomad/fsm.md 1).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RaftCommand<'a> {
    /// The message type, 0 to 127.
    pub kind: u8,
    /// True if a server that does not know the type may skip the entry. Without this flag, such a server crashes.
    pub ignore_unknown: bool,
    /// The request, as msgpack.
    pub body: &'a [u8],
}

/// Splits the payload of a command entry into its parts. Returns `None` if it is empty, which Nomad never writes.
pub fn split(data: &[u8]) -> Option<RaftCommand<'_>> {
    let (&type_byte, body) = data.split_first()?;
    Some(RaftCommand { kind: type_byte & 0x7f, ignore_unknown: type_byte & 0x80 != 0, body })
}
