//! The parts of a status summary. A card gives each part a line, and other outputs join them into one sentence.

use std::fmt;

#[derive(Clone, Debug, Default)]
pub struct StatusWords {
    /// The answer, such as `web has been healthy since 11:09:21: 2 of 2 running`.
    pub headline: String,
    pub details: Vec<StatusDetail>,
}

#[derive(Clone, Debug)]
pub struct StatusDetail {
    pub label: &'static str,
    /// The clause makes sense without the label.
    pub clause: String,
}

impl StatusWords {
    pub(super) fn new(headline: impl Into<String>) -> Self {
        StatusWords { headline: headline.into(), details: Vec::new() }
    }

    /// Puts the name of the object before a headline that is only a predicate.
    pub(super) fn about(self, name: &str) -> Self {
        StatusWords { headline: format!("{name} {}", self.headline), ..self }
    }

    pub(super) fn add(&mut self, label: &'static str, clause: impl Into<String>) {
        self.details.push(StatusDetail { label, clause: clause.into() });
    }

    /// Adds words to the last detail, or to the headline if there is no detail.
    pub(super) fn continue_with(&mut self, words: &str) {
        self.details.last_mut().map_or(&mut self.headline, |detail| &mut detail.clause).push_str(words);
    }
}

impl fmt::Display for StatusWords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.headline)?;
        for detail in &self.details {
            write!(f, "; {}", detail.clause)?;
        }
        Ok(())
    }
}
