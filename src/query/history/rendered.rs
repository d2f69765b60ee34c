//! Provides a history as events, which are acts rendered as text.

use std::sync::Arc;

use super::stretches::StretchAct;
use super::{ActHistory, Wanted};
use crate::cluster::acts::senders::Namesakes;
use crate::cluster::acts::{Act, ActReader, Scope};
use crate::cluster::words::Event;
use crate::evidence::{Evidence, Record};
use crate::fsm::state::State;
use crate::replay::clock::EntryTime;
use crate::replay::{Rebased, Replay, Replayed, Subscriber};
use crate::rows::Bodies;
use crate::types::{Index, Term};

/// Says what each entry of a replay did. The events wait in `events`, in order of index.
pub struct History<'b> {
    pub events: Vec<Event>,
    /// The time of the latest entry that has one.
    pub time: Option<EntryTime>,
    source: ActHistory<'b>,
}

/// A restart or a shortfall. Its event is at its first entry.
#[derive(Clone, Debug, PartialEq)]
pub struct Stretch {
    pub event: Event,
    /// The last entry of the stretch so far.
    pub last: Index,
}

/// The result of [`History::drain`].
#[derive(Debug, Default)]
pub struct Drained {
    /// The events since the last call.
    pub acts: Vec<Event>,
    /// Restarts and shortfalls that have become final.
    pub settled: Vec<Stretch>,
    /// The restarts and shortfalls that later entries can still change.
    pub open: Vec<Stretch>,
}

impl<'b> History<'b> {
    /// Creates a history of the entries after the base. `bodies` must come from the replayed log. Events beyond `scope`
    /// are left out.
    pub fn new(bodies: &'b dyn Bodies, scope: Scope) -> Self {
        History::of(ActHistory::around(ActReader::new(bodies, scope), bodies))
    }

    /// Creates a history of every entry in the log of `replay`, which has not run yet.
    pub fn of_log(replay: &Replay, bodies: &'b dyn Bodies, scope: Scope) -> Self {
        History::of(ActHistory::of_log(replay, bodies, scope))
    }

    /// Creates the history that answers a question. It includes what the snapshot shows of the time before the log.
    pub fn answering(wanted: &Wanted, replay: &Replay, bodies: &'b dyn Bodies) -> Self {
        History::of(ActHistory::answering(wanted, replay, bodies))
    }

    /// Creates a history of the requests that were refused with an error. `text` is a part of that error, or the line
    /// that a server logged.
    pub fn of_error(text: &str, replay: &Replay, bodies: &'b dyn Bodies) -> Self {
        History::of(ActHistory::of_error(text, replay, bodies))
    }

    fn of(source: ActHistory<'b>) -> Self {
        let mut history = History { events: Vec::new(), time: None, source };
        history.forward(|_| {});
        history
    }

    /// The tokens that were seen so far and share a name.
    pub fn namesakes(&self) -> &Namesakes {
        self.source.namesakes()
    }

    /// Takes all collected events, in order, with job restarts and shortfalls if they are wanted. A job restart
    /// replaces the stops and restarts of single allocations that it consists of.
    pub fn finish(&mut self) -> Vec<Event> {
        let summaries = self.source.summaries();
        self.events.retain(|event| !summaries.has_step(event.scope, event.index, &event.object));
        self.take_with(&summaries.acts)
    }

    /// Takes the events for a store that can replace what it has saved. `state` is the state of the replay.
    pub fn drain(&mut self, state: &State) -> Drained {
        let stretches = self.source.drain_stretches(state);
        let stretch = |StretchAct { act, last }: StretchAct| Stretch { event: Event::from(&act), last };
        let [settled, open] = [stretches.settled, stretches.open].map(|list| list.into_iter().map(stretch).collect());
        Drained { acts: std::mem::take(&mut self.events), settled, open }
    }

    /// Takes the events since the last call, in order, for a stream. A shortfall has one event where it begins and one
    /// where it ends. A job restart has one event, after the events of its allocations.
    pub fn news(&mut self, state: &State) -> Vec<Event> {
        let news = self.source.news(state);
        self.take_with(&news)
    }

    fn take_with(&mut self, more: &[Act]) -> Vec<Event> {
        let mut events = std::mem::take(&mut self.events);
        events.extend(more.iter().map(Event::from));
        events.sort_by_key(|event| event.index);
        events
    }

    /// Applies an update to the history of acts, and renders the new acts as events.
    fn forward(&mut self, update: impl FnOnce(&mut ActHistory<'b>)) {
        update(&mut self.source);
        self.time = self.source.time();
        self.events.extend(self.source.acts.drain(..).map(|act| Event::from(&act)));
    }
}

impl Subscriber for History<'_> {
    fn wants_unreplayed(&self) -> bool {
        self.source.wants_unreplayed()
    }

    fn refreshed(&mut self, evidence: &Arc<Evidence>) {
        self.source.refreshed(evidence);
    }

    fn unreplayed(&mut self, record: &Record<'_>) {
        self.forward(|source| source.unreplayed(record));
    }

    fn base(&mut self, state: &State, index: Index, term: Term) {
        self.forward(|source| source.base(state, index, term));
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.forward(|source| source.rebase(rebased));
    }

    fn restore(&mut self, restored: Rebased<'_>) {
        self.forward(|source| source.restore(restored));
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        self.forward(|source| source.entry(entry));
    }
}
