//! Remarks for the person at the terminal. Library code collects them; only the command line prints them.

use super::{Replayed, Subscriber};
use crate::types::Index;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// The remark is only informative, and `--quiet` drops it.
    Note,
    /// The answer may not be what it seems, so the remark is always shown.
    Warning,
}

impl Level {
    /// Returns the word that precedes the text, with or without colour.
    pub fn word(self) -> &'static str {
        match self {
            Level::Note => "note",
            Level::Warning => "warning",
        }
    }
}

pub trait Notes {
    /// Adds a remark. The text is a sentence without a full stop, and names the file, index or option that it is about.
    fn add(&mut self, level: Level, text: String);

    fn note(&mut self, text: impl Into<String>) {
        self.add(Level::Note, text.into());
    }

    fn warn(&mut self, text: impl Into<String>) {
        self.add(Level::Warning, text.into());
    }

    /// False if a short note should replace one that lists versions and entries.
    #[doc(hidden)]
    fn wants_details(&self) -> bool {
        true
    }

    /// Adds a note that is needless if the answer itself says that other versions would give another one.
    #[doc(hidden)]
    fn note_on_version(&mut self, text: String) {
        self.add(Level::Note, text);
    }

    /// Adds a warning that is needless if the answer itself says that other versions would give another one.
    #[doc(hidden)]
    fn warn_of_version(&mut self, text: String) {
        self.add(Level::Warning, text);
    }

    /// Adds a note that matters only if the answer shows the status that Nomad stored for a job.
    #[doc(hidden)]
    fn note_on_job_status(&mut self, text: String) {
        self.add(Level::Note, text);
    }

    /// Adds a warning that must be shown even if the user wants silence and the command succeeds.
    #[doc(hidden)]
    fn warn_despite_quiet(&mut self, text: String) {
        self.add(Level::Warning, text);
    }

    /// Adds a remark for somebody who has asked to see each step. By default, it is dropped.
    #[doc(hidden)]
    fn add_detail(&mut self, _text: String) {}

    /// Returns a subscriber that shows how far a replay of these entries has come, until it is dropped.
    #[doc(hidden)]
    fn replay_progress(&self, _first: Index, _last: Index) -> Box<dyn Subscriber> {
        Box::new(NoProgress)
    }
}

struct NoProgress;

impl Subscriber for NoProgress {
    fn entry(&mut self, _: Replayed<'_>) {}
}

/// Discards all remarks.
impl Notes for () {
    fn add(&mut self, _: Level, _: String) {}
}

impl<N: Notes> Notes for &mut N {
    fn add(&mut self, level: Level, text: String) {
        (**self).add(level, text);
    }

    fn wants_details(&self) -> bool {
        (**self).wants_details()
    }

    fn note_on_version(&mut self, text: String) {
        (**self).note_on_version(text);
    }

    fn warn_of_version(&mut self, text: String) {
        (**self).warn_of_version(text);
    }

    fn note_on_job_status(&mut self, text: String) {
        (**self).note_on_job_status(text);
    }

    fn warn_despite_quiet(&mut self, text: String) {
        (**self).warn_despite_quiet(text);
    }

    fn add_detail(&mut self, text: String) {
        (**self).add_detail(text);
    }

    fn replay_progress(&self, first: Index, last: Index) -> Box<dyn Subscriber> {
        (**self).replay_progress(first, last)
    }
}
