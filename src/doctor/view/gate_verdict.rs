//! How the wait for a deploy has ended. JSON has it under the key `gate`.

use serde::Serialize;

use crate::types::Index;

#[derive(Clone, Debug, Serialize)]
pub struct GateVerdict {
    pub outcome: GateOutcome,
    /// The version of the job that was judged.
    pub version: u64,
    /// The entry that submitted it.
    pub index: Index,
    /// A whole sentence.
    pub text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum GateOutcome {
    Passed,
    Failed,
    Unknown,
}
