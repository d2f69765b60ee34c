//! Gives each streamed event an ID that is the same on every server and in every run.

use std::collections::HashMap;
use std::fmt;
use std::str::FromStr;

use serde::{Serialize, Serializer};
use sha2::{Digest, Sha256};

use crate::cluster::words::Event;
use crate::types::{Index, Term};

/// The index and term of an event's entry, and a hash of its object, as in `1609-3-9f2c41ab77d0`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct EventId {
    pub index: Index,
    pub term: Term,
    digest: u64,
}

const DIGEST_BYTES: usize = 6;

impl EventId {
    /// Returns the ID of each event. `events` must have all events of their entries, up to some scope.
    ///
    /// Kind, text and sender can depend on the state that a replay started from, so only the object counts.
    pub fn of_all(events: &[Event]) -> Vec<EventId> {
        let mut counts: HashMap<(Index, String), u64> = HashMap::new();
        let mut ids = Vec::with_capacity(events.len());
        for event in events {
            let object = if event.kind.starts_with("shortfall") {
                format!("{}\0{}\0{}", event.kind, event.namespace, event.job)
            } else if event.object.is_empty() {
                format!("{}\0{}", event.namespace, event.job)
            } else {
                event.object.clone()
            };
            let name = format!("{}\0{object}", event.scope as u8);
            // The events of one entry that are about the same object are numbered.
            let count = counts.entry((event.index, name.clone())).or_default();
            *count += 1;
            let digest = Sha256::digest(format!("{name}\0{count}"));
            let digest = digest.iter().take(DIGEST_BYTES).fold(0, |digest, byte| digest << 8 | u64::from(*byte));
            ids.push(EventId { index: event.index, term: event.term, digest });
        }
        ids
    }
}

impl fmt::Display for EventId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{:0width$x}", self.index, self.term, self.digest, width = 2 * DIGEST_BYTES)
    }
}

impl Serialize for EventId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl FromStr for EventId {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parse = || {
            let [index, term, digest] = text.split('-').collect::<Vec<_>>()[..] else { return None };
            if digest.len() != 2 * DIGEST_BYTES {
                return None;
            }
            let digest = u64::from_str_radix(digest, 16).ok()?;
            Some(EventId { index: Index(index.parse().ok()?), term: Term(term.parse().ok()?), digest })
        };
        parse().ok_or_else(|| format!("invalid event ID {text:?}"))
    }
}
