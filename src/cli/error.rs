//! The error of a command, with the hints that say what to type instead.

use std::{fmt, io};

use raftscope::error::Error;
use raftscope::evidence::EvidenceError;
use raftscope::query::history::subject::MisspeltName;
use raftscope::replay::JsonLogWithoutBase;
use raftscope::rows::RowError;

/// Says why a command has no answer. It prints as one line: the cause, and then each hint.
#[derive(Debug)]
pub struct CommandError {
    /// The cause gives the message and the exit code.
    pub cause: Error,
    /// This is set if `args/guess/` may be able to find the command line that was meant.
    pub mistake: Option<Mistake>,
    hints: Vec<String>,
}

/// What is wrong with the operands or the options.
#[derive(Clone, Debug)]
pub enum Mistake {
    /// There are more operands than the command takes.
    SurplusOperand,
    /// PATH is a ledger, which the command cannot read.
    Ledger,
    /// This operand is neither a path nor the whole name of a job.
    UnknownOperand(String),
    /// The operand `typed` resembles the name of exactly one job in a log or a ledger.
    MisspeltJob { typed: String, meant: String },
    /// The name resembles that of an object in a running cluster.
    MisspeltInCluster { meant: String },
    /// This path holds no evidence, or does not exist.
    NotEvidence { path: String },
    /// An option needs `--db`, which is missing.
    MissingLedger,
}

impl CommandError {
    pub fn usage(message: impl Into<String>) -> Self {
        Error::Usage(message.into()).into()
    }

    pub fn out_of_evidence(message: impl Into<String>) -> Self {
        Error::OutOfEvidence(message.into()).into()
    }

    pub fn internal(message: impl Into<String>) -> Self {
        Error::Internal(message.into()).into()
    }

    pub fn output(error: io::Error) -> Self {
        Error::Output(error).into()
    }

    /// Adds a clause such as ``run `raftscope audit raft` ``.
    pub fn with_hint(mut self, hint: impl Into<String>) -> Self {
        self.hints.push(hint.into());
        self
    }

    /// Adds a hint before all others.
    pub fn with_first_hint(mut self, hint: String) -> Self {
        self.hints.insert(0, hint);
        self
    }

    pub fn ends_with_question(&self) -> bool {
        self.to_string().ends_with('?')
    }

    /// Returns true if a running server has compacted its log while the command was reading it.
    pub fn is_overtaken(&self) -> bool {
        let Error::Room(cause) = &self.cause else { return false };
        match cause.downcast_ref() {
            Some(RowError::Evidence(error)) => error.is_overtaken(),
            Some(RowError::Missing(_)) => true,
            _ => cause.downcast_ref().is_some_and(EvidenceError::is_overtaken),
        }
    }
}

impl<E: Into<Error>> From<E> for CommandError {
    fn from(error: E) -> Self {
        let without_hints = |cause, mistake| CommandError { cause, mistake, hints: Vec::new() };
        // `Error::Room` boxes an error of any module of the library.
        let boxed = match error.into() {
            Error::Room(boxed) => boxed,
            cause => return without_hints(cause, None),
        };
        let boxed = match boxed.downcast::<MisspeltName>() {
            Ok(name) => return without_hints(name.error, Some(Mistake::MisspeltInCluster { meant: name.meant })),
            Err(boxed) => boxed,
        };
        let boxed = match boxed.downcast::<JsonLogWithoutBase>() {
            Ok(log) => {
                return without_hints(Error::OutOfEvidence(log.reason), None).with_hint(JsonLogWithoutBase::ADVICE);
            }
            Err(boxed) => boxed,
        };
        let mistake = match boxed.downcast_ref() {
            Some(EvidenceError::NotEvidence { path, .. }) => Some(Mistake::NotEvidence { path: path.clone() }),
            _ => None,
        };
        without_hints(Error::Room(boxed), mistake)
    }
}

impl fmt::Display for CommandError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut line = self.cause.to_string();
        for hint in &self.hints {
            line += if line.ends_with('?') { " If so, " } else { "; " };
            line += hint;
        }
        f.write_str(&line)
    }
}

/// The error for an operand that a command cannot use. It is kept until a lookup shows whether the operand is a name.
#[derive(Clone, Debug)]
pub struct OperandError {
    pub mistake: Mistake,
    pub message: String,
    pub hint: Option<String>,
}

impl OperandError {
    pub fn with_hint(self, hint: String) -> Self {
        OperandError { hint: Some(hint), ..self }
    }

    pub fn suggesting_job(self, typed: &str, meant: String) -> Self {
        let error = self.with_hint(format!("did you mean `{meant}`?"));
        OperandError { mistake: Mistake::MisspeltJob { typed: typed.to_owned(), meant }, ..error }
    }
}

impl From<OperandError> for CommandError {
    fn from(error: OperandError) -> Self {
        let hints = error.hint.into_iter().collect();
        CommandError { cause: Error::Usage(error.message), mistake: Some(error.mistake), hints }
    }
}
