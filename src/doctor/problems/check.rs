//! The check that has found a problem.

use crate::doctor::checks::{CheckFamily, CheckId, CheckInfo, name_in_words};

/// The name of the check that the audit's faults have.
pub(super) const WRONG_COUNT: &str = "wrong_count";

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ProblemCheck {
    Doctor(CheckId),
    /// The audit has found that a job's summary counts wrong.
    WrongCount,
    /// Another release has stored the problem, and this one has no check of that name.
    Unknown(String),
}

impl ProblemCheck {
    /// Parses a name. That is needed only where a problem is read from a ledger or handed in by a caller.
    pub(super) fn named(name: String) -> Self {
        match CheckId::ALL.iter().find(|check| check.name() == name) {
            Some(check) => ProblemCheck::Doctor(*check),
            None if name == WRONG_COUNT => ProblemCheck::WrongCount,
            None => ProblemCheck::Unknown(name),
        }
    }

    pub fn name(&self) -> &str {
        match self {
            ProblemCheck::Doctor(check) => check.name(),
            ProblemCheck::WrongCount => WRONG_COUNT,
            ProblemCheck::Unknown(name) => name,
        }
    }

    /// Returns a noun for the symptom, such as `failed placement` or `wrong count`.
    pub fn noun(&self) -> String {
        self.id().map_or_else(|| name_in_words(self.name()), CheckId::noun)
    }

    /// Returns `None` unless the check is one of the doctor's.
    pub fn id(&self) -> Option<CheckId> {
        if let ProblemCheck::Doctor(check) = self { Some(*check) } else { None }
    }

    pub fn info(&self) -> Option<&'static CheckInfo> {
        self.id().map(CheckId::info)
    }

    pub fn is_of(&self, family: CheckFamily) -> bool {
        self.info().is_some_and(|info| info.family == family)
    }
}

impl From<CheckId> for ProblemCheck {
    fn from(check: CheckId) -> Self {
        ProblemCheck::Doctor(check)
    }
}

impl PartialEq<CheckId> for ProblemCheck {
    fn eq(&self, check: &CheckId) -> bool {
        self.id() == Some(*check)
    }
}
