//! A history that never ends: it hands out its events again and again, and forgets what no later entry can change.

use std::collections::{HashMap, HashSet};
use std::fmt;
use std::str::FromStr;

use serde::{Serialize, Serializer};
use sha2::{Digest, Sha256};

use super::recall::Recall;
use super::stretches::Stretch;
use super::{Event, History, Scope};
use crate::fsm::state::State;
use crate::types::{Index, Term};

/// The result of [`History::drain`].
#[derive(Debug, Default)]
pub struct Drained {
    /// Those since the last call.
    pub acts: Vec<Event>,
    /// Restarts and shortfalls that have become final.
    pub settled: Vec<Stretch>,
    /// All others, which later entries can still change.
    pub open: Vec<Stretch>,
}

/// What [`History::news`] has said of stretches.
#[derive(Default)]
pub(super) struct Announced {
    shortfalls_until: Index,
    /// The ID and last entry of each restart.
    restarts: HashSet<(String, Index)>,
}

impl History<'_> {
    /// For a store that can replace what it has saved. `state` is that of the replay.
    pub fn drain(&mut self, state: &State) -> Drained {
        let (mut open, mut settled) = (self.stretches(&self.wanted_restarts()), Vec::new());
        if self.forget_settled(state) {
            settled = std::mem::replace(&mut open, self.stretches(&self.wanted_restarts()));
            settled.retain(|stretch| !open.contains(stretch));
        }
        Drained { acts: std::mem::take(&mut self.events), settled, open }
    }

    /// For a stream: the events since the last call, in order. A shortfall has one where it begins and one where it
    /// ends; a job restart has one after those of its allocations.
    pub fn news(&mut self, state: &State) -> Vec<Event> {
        let mut events = std::mem::take(&mut self.events);
        if self.scope >= Scope::Job {
            events.extend(self.shortfall_edges(self.announced.shortfalls_until));
            let mut restarts = HashSet::new();
            for restart in self.wanted_restarts().iter().filter(|restart| !restart.goes_on()) {
                let key = (restart.id.clone(), restart.last);
                if !self.announced.restarts.contains(&key) {
                    events.push(self.restart_ended(restart));
                }
                restarts.insert(key);
            }
            self.announced = Announced { shortfalls_until: self.restarts.now().index, restarts };
            events.sort_by_key(|event| event.index);
        }
        self.forget_settled(state);
        events
    }

    fn forget_settled(&mut self, state: &State) -> bool {
        if !self.restarts.forget_settled(state) {
            return false;
        }
        let shortfalls = self.restarts.shortfalls();
        let lost: HashSet<_> =
            shortfalls.iter().filter_map(|(_, shortfall)| Some(&shortfall.loss.as_ref()?.object)).collect();
        self.nodes.retain(|id, _| state.node(id).is_some() || lost.contains(id));
        self.causes.forget_unused(&self.restarts, &shortfalls, state);
        self.without_eval.retain(|key| state.job(key).is_some());
        if self.restarts.now().index == self.at.index {
            self.recall = Recall::default();
        }
        true
    }
}

/// Names an event alike on every server and in every run: `1609-3-9f2c41ab77d0`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EventId {
    pub index: Index,
    pub term: Term,
    digest: u64,
}

const DIGEST_BYTES: usize = 6;

impl EventId {
    /// The IDs of events that include all of each entry's, up to some scope.
    ///
    /// Kind, text and sender can depend on the state that a replay started from, so only the object counts.
    pub fn of_all(events: &[Event]) -> Vec<EventId> {
        let mut counts: HashMap<(Index, String), u64> = HashMap::new();
        let id = |event: &Event| {
            let object = match event.object.as_str() {
                _ if event.kind.starts_with("shortfall") => {
                    format!("{}\0{}\0{}", event.kind, event.namespace, event.job)
                }
                "" => format!("{}\0{}", event.namespace, event.job),
                object => object.to_owned(),
            };
            let name = format!("{}\0{object}", event.scope as u8);
            let count = counts.entry((event.index, name.clone())).or_default();
            *count += 1;
            let digest = Sha256::digest(format!("{name}\0{count}"));
            let digest = digest.iter().take(DIGEST_BYTES).fold(0, |digest, byte| digest << 8 | u64::from(*byte));
            EventId { index: event.index, term: event.term, digest }
        };
        events.iter().map(id).collect()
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
            let digest = u64::from_str_radix(digest, 16).ok().filter(|_| digest.len() == 2 * DIGEST_BYTES)?;
            Some(EventId { index: Index(index.parse().ok()?), term: Term(term.parse().ok()?), digest })
        };
        parse().ok_or_else(|| format!("invalid event ID {text:?}"))
    }
}
