//! Tells the user about the entries whose effect the replay could not decide.

use std::mem::discriminant;

use super::Replay;
use super::notes::Notes;
use crate::fsm::doubt::DoubtfulEntry;

impl Replay {
    /// Gives one warning for each kind of doubt that has arisen since the last call.
    pub(super) fn warn_of_doubts(&mut self, mut notes: impl Notes) {
        let all = &self.fsm.state().doubts;
        let stated = all.partition_point(|entry| entry.index <= self.doubts_stated_up_to);
        let mut left: Vec<&DoubtfulEntry> = all.iter().skip(stated).collect();
        if let Some(last) = left.last() {
            self.doubts_stated_up_to = last.index;
        }
        while let Some(&DoubtfulEntry { index, doubt, .. }) = left.first() {
            let alike: Vec<_> =
                left.extract_if(.., |entry| discriminant(&entry.doubt) == discriminant(doubt)).collect();
            let others = match alike.as_slice() {
                [] | [_] => String::new(),
                [_, other] => format!(" (entry {} has a similar doubt)", other.index),
                [.., last] => format!(" ({} more entries up to {} have similar doubts)", alike.len() - 1, last.index),
            };
            notes.warn(format!("entry {index}: {doubt}{others}"));
        }
    }
}
