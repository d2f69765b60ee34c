//! How the facts of a symptom become words: in which tense, and for whom.

use std::borrow::Cow;

use jiff::Timestamp;

use super::excerpt::excerpt;
use crate::cluster::health::runs::FailedTaskFacts;
use crate::cluster::words::{Tense, times};

#[derive(Clone, Copy)]
pub(crate) struct Wording {
    pub tense: Tense,
    pub audience: Audience,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Audience {
    /// The `text` in JSON and in ledgers has whole errors, and times in UTC.
    Program,
    /// A page that has room for whole errors gives them with local times.
    Page,
    /// A person gets the informative part of a long error, and local times. Those of `today` need no date.
    Person { today: Option<Timestamp>, cites_entries: bool },
}

impl Audience {
    pub fn cites_entries(self) -> bool {
        !matches!(self, Audience::Person { cites_entries: false, .. })
    }

    pub fn wants_brevity(self) -> bool {
        matches!(self, Audience::Person { .. })
    }
}

impl Wording {
    pub fn time(self, time: Timestamp) -> String {
        match self.audience {
            Audience::Program => times::in_utc(time),
            Audience::Page => times::beside(time, None),
            Audience::Person { today, .. } => times::beside(time, today),
        }
    }

    /// Quotes the message of a client or a server.
    pub fn message(self, message: &str) -> Cow<'_, str> {
        if self.audience.wants_brevity() { excerpt(message) } else { message.into() }
    }

    /// Returns words such as `task main ended with exit code 3`.
    pub fn failure(self, failure: &FailedTaskFacts) -> String {
        let mut quoted = failure.clone();
        if let Some(message) = quoted.issue.message_mut() {
            *message = self.message(message).into_owned();
        }
        quoted.to_string()
    }
}

/// A symptom in words, without the name of its object.
pub(crate) struct SymptomPhrase {
    /// What is wrong, such as `is crash-looping`.
    pub state: String,
    /// What stands between the state and the reason in a sentence.
    pub separator: &'static str,
    /// Why it is wrong, such as `task main ended with exit code 3, 4 restarts`.
    pub reason: Option<String>,
}

impl SymptomPhrase {
    pub fn words(&self) -> String {
        match &self.reason {
            Some(reason) => format!("{}{}{reason}", self.state, self.separator),
            None => self.state.clone(),
        }
    }
}
