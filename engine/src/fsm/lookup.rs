//! Lets the state machine read values from the evidence that only rare entries need. Rows would be too large if they
//! kept those values.

use serde_json::Value;

use super::row::{Eval, Origin};
use crate::evidence::Record;
use crate::evidence::msgpack::DecodeError;

pub(crate) trait EvidenceLookup {
    /// Returns bytes that begin with the msgpack value at `origin`.
    fn value(&self, origin: Origin) -> Option<Vec<u8>>;

    /// Returns an evaluation with all its fields.
    fn whole_eval(&self, eval: &Eval) -> Option<Value>;

    /// Returns true if the evidence has an entry or a record of Nomad Enterprise, or cannot be searched for one.
    fn may_be_enterprise(&self) -> bool;

    /// Says where the file has the mistake behind a decoding error, if the offset in the error does not show that.
    fn explain(&self, _record: &Record<'_>, _error: DecodeError) -> Option<String> {
        None
    }
}

/// A lookup that finds nothing, for a caller that has only the entry that it applies.
pub(crate) struct NoEvidence;

impl EvidenceLookup for NoEvidence {
    fn value(&self, _: Origin) -> Option<Vec<u8>> {
        None
    }

    fn whole_eval(&self, _: &Eval) -> Option<Value> {
        None
    }

    fn may_be_enterprise(&self) -> bool {
        false
    }
}
