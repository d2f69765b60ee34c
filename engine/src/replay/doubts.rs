//! Tells the user about the entries whose effect the replay could not decide.

use std::mem::discriminant;

use super::Replay;
use super::notes::Notes;
use crate::fsm::doubt::DoubtfulEntry;
use crate::types::Index;

impl Replay {
    /// Returns one sentence for each kind of doubt about the entries after `since`.
    #[doc(hidden)]
    pub fn doubts_after(&self, since: Index) -> Vec<String> {
        let mut remaining: Vec<&DoubtfulEntry> =
            self.state().doubts.iter().filter(|entry| entry.index > since).collect();
        let mut sentences = Vec::new();
        while let Some(&DoubtfulEntry { index, doubt, .. }) = remaining.first() {
            let alike: Vec<_> =
                remaining.extract_if(.., |entry| discriminant(&entry.doubt) == discriminant(doubt)).collect();
            let others = match alike.as_slice() {
                [] | [_] => String::new(),
                [_, other] => format!(" (entry {} has a similar doubt)", other.index),
                [.., last] => format!(" ({} more entries up to {} have similar doubts)", alike.len() - 1, last.index),
            };
            sentences.push(format!("entry {index}: {doubt}{others}"));
        }
        sentences
    }

    /// Warns of the doubts that have arisen since the last call.
    pub(super) fn warn_of_doubts(&mut self, mut notes: impl Notes) {
        for sentence in self.doubts_after(self.doubts_stated_up_to) {
            notes.warn(sentence);
        }
        if let Some(last) = self.fsm.state().doubts.last() {
            self.doubts_stated_up_to = self.doubts_stated_up_to.max(last.index);
        }
    }
}
