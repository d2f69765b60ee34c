//! The error for operands that a command cannot use. `guess/files.rs` turns it into the command line that works.

use raftscope::error::RoomError;

#[derive(Clone, Debug, thiserror::Error)]
#[error("{complaint}{}", advice.as_ref().map(|advice| format!("; {advice}")).unwrap_or_default())]
pub struct OperandMistake {
    pub kind: OperandFlaw,
    pub complaint: String,
    /// This clause follows the complaint, unless a whole command line can take its place.
    pub advice: Option<String>,
}

#[derive(Clone, Debug)]
pub enum OperandFlaw {
    /// There are more operands than the command takes.
    Surplus,
    /// PATH is a ledger, which the command cannot read.
    Ledger,
    /// This operand is neither a path nor the whole name of a job.
    Unknown(String),
    /// The operand `typed` resembles the name of exactly one job.
    Misspelt { typed: String, meant: String },
}

impl RoomError for OperandMistake {}

impl OperandMistake {
    pub fn with_advice(self, advice: String) -> Self {
        OperandMistake { advice: Some(advice), ..self }
    }

    pub fn suggesting(self, typed: &str, meant: String) -> Self {
        let advised = self.with_advice(format!("did you mean `{meant}`?"));
        OperandMistake { kind: OperandFlaw::Misspelt { typed: typed.to_owned(), meant }, ..advised }
    }
}
