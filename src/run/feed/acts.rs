//! Produces a line for each act as it happens, and another line if a new leader overwrites the act's entry.

use serde::Serialize;

use super::ids::{LineId, UsedIds};
use super::printed::PrintedLines;
use super::resume::ActFate;
use crate::cluster::acts::{Act, ActValidity};
use crate::cluster::words::Event;
use crate::query::filter::{EntryType, Filter};
use crate::query::history::{EventId, Wanted};
use crate::replay::Replay;
use crate::replay::follow::StartCause;
use crate::types::Index;

/// The number of recent lines that can be retracted. A leader without a majority steps down within seconds.
const RETRACTABLE: usize = 4096;

#[derive(Clone, Serialize)]
pub struct FeedLine {
    id: LineId,
    #[serde(flatten)]
    pub event: Event,
    #[serde(rename = "standing", skip_serializing_if = "Option::is_none")]
    validity: Option<ActValidity>,
    #[serde(flatten)]
    retraction: Option<Retraction>,
}

#[derive(Clone, Serialize)]
struct Retraction {
    retracts: LineId,
    overwritten_from: Index,
}

impl FeedLine {
    fn new(id: LineId, event: Event) -> Self {
        FeedLine { id, event, validity: None, retraction: None }
    }

    fn retracted(self, first: Index) -> Self {
        let text = format!("retracted: {} ({})", self.event.text, super::overwritten(first));
        let retracts = LineId { is_retraction: false, ..self.id };
        let event = Event { kind: "retracted".into(), text, ..self.event };
        let line = FeedLine::new(LineId { is_retraction: true, ..retracts }, event);
        FeedLine { retraction: Some(Retraction { retracts, overwritten_from: first }), ..line }
    }
}

#[derive(Default)]
pub struct ActNews {
    pub lines: Vec<FeedLine>,
    /// The last line of the earlier run, if it has just turned out to be of another cluster.
    pub foreign: Option<LineId>,
}

struct Candidate {
    id: EventId,
    event: Event,
    validity: ActValidity,
    is_wanted: bool,
}

pub struct ActFeed {
    pub filter: Filter,
    wanted: Wanted,
    namespace: Option<String>,
    since: Index,
    /// The last line of an earlier run.
    after: Option<LineId>,
    /// The acts that are held back until the log shows what became of the earlier run's last line.
    withheld: Option<Vec<Candidate>>,
    printed: PrintedLines<EventId, FeedLine>,
    ids: UsedIds,
}

impl ActFeed {
    /// Creates a feed that begins at the entry `since`. Within that entry, it begins after the line `after`.
    pub fn new(wanted: Wanted, namespace: Option<String>, since: Index, after: Option<LineId>) -> Self {
        let withheld = after.map(|_| Vec::new());
        ActFeed {
            filter: Filter::default(),
            wanted,
            namespace,
            since,
            after,
            withheld,
            printed: PrintedLines::default(),
            ids: UsedIds::default(),
        }
    }

    /// Returns a line for the gap, if the server has compacted entries that the feed should begin with.
    pub fn missed(&self, replay: &Replay) -> Option<FeedLine> {
        let from = if self.after.is_some() { self.since.next() } else { self.since };
        let last = replay.holdings.bounds.map_or(replay.last(), |(first, _)| first.prev());
        if from == Index(0) || from > last {
            return None;
        }
        let text = format!("entries {from} to {last} are not in this log");
        let gap = Event { index: last, kind: "gap".into(), text, ..Event::default() };
        let id = EventId::of_all(std::slice::from_ref(&gap)).pop()?;
        Some(FeedLine::new(id.into(), gap))
    }

    /// Returns the retractions. The acts of a replaced log did happen, so they get none.
    pub fn start_over(&mut self, cause: StartCause) -> Vec<FeedLine> {
        let lost = self.printed.start_over(cause);
        match cause {
            StartCause::Overwritten(first) => {
                if let Some(acts) = &mut self.withheld {
                    acts.retain(|act| act.id.index < first);
                }
                return lost.into_iter().map(|line| line.retracted(first)).collect();
            }
            StartCause::Replaced => {
                self.ids.end_cluster();
                self.since = Index(0);
                self.after = None;
                self.withheld = None;
            }
            StartCause::First | StartCause::Reinterpreted => {}
        }
        Vec::new()
    }

    /// `acts` are the [news](crate::query::history::ActHistory::news) of a history that subscribes to `replay`.
    pub fn news(&mut self, mut acts: Vec<Act>, replay: &Replay) -> ActNews {
        // The last repeated entry can gain acts, such as a recovery.
        acts.retain(|act| !self.printed.is_repeated(act.index().next()));
        let mut news = ActNews::default();
        let candidates = self.candidates(acts, replay.last());
        let candidates = self.resume(candidates, replay, &mut news);
        let after = self.after.map(|after| after.event);
        let first_unprinted =
            candidates.iter().position(|act| Some(act.id) == after).map_or(0, |position| position + 1);
        for (position, Candidate { id, event, validity, is_wanted }) in candidates.into_iter().enumerate() {
            // Assign an ID even if this run skips the act, because another run can have printed it.
            let line_id = self.ids.assign(id, event.time.map(|at| at.time));
            if position < first_unprinted || id.index < self.since || !is_wanted || self.printed.contains(&id) {
                continue;
            }
            let validity = if validity == ActValidity::Current { None } else { Some(validity) };
            let line = FeedLine { validity, ..FeedLine::new(line_id, event) };
            self.printed.insert(id, id.index, line.clone());
            self.printed.keep_last(RETRACTABLE);
            news.lines.push(line);
        }
        self.printed.reach(replay.range.1);
        news
    }

    fn candidates(&self, acts: Vec<Act>, last: Index) -> Vec<Candidate> {
        let events: Vec<Event> = acts.iter().map(Event::from).collect();
        let ids = EventId::of_all(&events);
        let candidate = |((act, event), id): ((Act, Event), EventId)| {
            let is_in_namespace = self.namespace.as_ref().is_none_or(|namespace| *namespace == event.namespace);
            // A gap can hide acts of any sender and namespace.
            let is_wanted = act.is_gap()
                || is_in_namespace
                    && self.wanted.takes_act(&act)
                    && self.filter.matches_act(&act, EntryType::Snapshot, last);
            Candidate { id, event, validity: act.validity(), is_wanted }
        };
        acts.into_iter().zip(events).zip(ids).map(candidate).collect()
    }

    /// Finds out where the earlier run left off, and holds back all acts until that is known.
    fn resume(&mut self, new: Vec<Candidate>, replay: &Replay, news: &mut ActNews) -> Vec<Candidate> {
        let (Some(after), Some(mut acts)) = (self.after, self.withheld.take()) else { return new };
        let id = after.event;
        let is_found = new.iter().any(|act| act.id == id);
        acts.extend(new);
        let fate = if is_found { ActFate::Kept } else { ActFate::of_missing(id, replay, self.wanted.scope()) };
        match fate {
            ActFate::Kept => {}
            ActFate::Pending => self.withheld = Some(std::mem::take(&mut acts)),
            ActFate::Overwritten(first) => {
                self.since = first;
                self.after = None;
                let event = Event { index: id.index, term: id.term, text: id.to_string(), ..Event::default() };
                news.lines.push(FeedLine::new(after, event).retracted(first));
            }
            ActFate::OtherCluster => {
                self.since = Index(0);
                self.after = None;
                news.foreign = Some(after);
                self.ids.reserve(after);
            }
        }
        acts
    }
}
