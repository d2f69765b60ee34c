//! Defines the events of a restart. The driver prints them and keeps them in the record, from which `--attach` prints
//! them again.

use std::cmp::Reverse;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::record::Status;
use crate::reporter::excerpt;

/// The events take at most this much, because each write of the record puts all of them into the raft log again.
const LOG_BYTES: usize = 32 << 10;
const TEXT_BYTES: usize = 2000;
/// This many of the newest events are kept in preference to older ones, because `--attach` may not have read them yet.
const NEWEST_KEPT: u64 = 20;
/// This many of the newest events that explain a failure are kept in preference to any other. Without a limit, such
/// events could fill the log for good.
const FAILURE_REASONS_KEPT: usize = 20;
/// The record omits a longer list of allocations, which would displace the other events.
const MAX_LISTED_ALLOCS: usize = 100;

/// The value of `event` in JSON.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EventKind {
    Abandoned,
    Advice,
    Attached,
    Cancelled,
    Complete,
    Connected,
    Detached,
    Failed,
    Gone,
    Healthy,
    Interrupted,
    Overlap,
    Paused,
    Plan,
    Repeated,
    Restarting,
    Resumed,
    Running,
    Skipped,
    Started,
    Stopped,
    TakenOver,
    TaskEvent,
    /// A request to Nomad or Consul has failed.
    Trouble,
    Unreplaced,
    Waiting,
    Warning,
    /// A kind from a later release is read as a note too.
    #[serde(other)]
    Note,
}

impl EventKind {
    /// Returns the kind for an allocation that is up. Only checks can show that it is healthy.
    pub fn up(is_checked: bool) -> EventKind {
        if is_checked { EventKind::Healthy } else { EventKind::Running }
    }

    /// Returns true if the text already counts or names the allocations, so that only JSON lists them.
    pub fn describes_allocs(self) -> bool {
        matches!(self, EventKind::Plan | EventKind::Unreplaced)
    }

    fn explains_failure(self) -> bool {
        matches!(self, EventKind::Failed | EventKind::TaskEvent | EventKind::Advice)
    }

    fn is_routine(self) -> bool {
        matches!(self, EventKind::Restarting | EventKind::Waiting | EventKind::Healthy | EventKind::Running)
    }
}

impl From<Status> for EventKind {
    fn from(status: Status) -> EventKind {
        match status {
            Status::Running => EventKind::Running,
            Status::Paused => EventKind::Paused,
            Status::Cancelled => EventKind::Cancelled,
            Status::Failed => EventKind::Failed,
            Status::Complete => EventKind::Complete,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Event {
    pub time: Timestamp,
    #[serde(rename = "event")]
    pub kind: EventKind,
    pub allocs: Vec<String>,
    pub text: String,
}

impl Event {
    pub fn new(kind: EventKind, allocs: &[&str], text: &str) -> Event {
        let now = Timestamp::now();
        let time = now.round(jiff::Unit::Millisecond).unwrap_or(now);
        Event { time, kind, allocs: allocs.iter().map(|id| (*id).to_owned()).collect(), text: text.to_owned() }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NumberedEvent {
    /// The events of a restart are numbered from 1, across its drivers. A gap shows that some were dropped.
    pub number: u64,
    #[serde(flatten)]
    pub event: Event,
}

impl NumberedEvent {
    fn line(&self) -> String {
        format!("{}\n", json!(self))
    }
}

/// The events in a record, oldest first. It is empty if a release before 0.9.0 wrote the record last.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct EventLog(Vec<NumberedEvent>);

impl EventLog {
    /// Parses one event from each line. A damaged line counts as dropped, because a restart can go on without it.
    pub fn read(text: &str) -> EventLog {
        EventLog(text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect())
    }

    /// Returns one line of JSON for each event that fits into `bytes`.
    pub fn text(&self, bytes: usize) -> String {
        self.within(bytes).into_iter().map(NumberedEvent::line).collect()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn last_number(&self) -> u64 {
        self.0.last().map_or(0, |last| last.number)
    }

    pub fn after(&self, number: u64) -> impl Iterator<Item = &NumberedEvent> {
        self.0.iter().filter(move |stored| stored.number > number)
    }

    /// Returns true if the last driver has reported this status.
    pub fn reports(&self, status: Status) -> bool {
        let kinds = self.0.iter().rev().map(|stored| stored.event.kind);
        kinds.take_while(|kind| *kind != EventKind::Resumed).any(|kind| kind == status.into())
    }

    pub fn append(&mut self, events: Vec<Event>) {
        if events.is_empty() {
            return;
        }
        for mut event in events {
            event.text = excerpt(&event.text, TEXT_BYTES);
            if event.allocs.len() > MAX_LISTED_ALLOCS {
                event.allocs.clear();
            }
            self.0.push(NumberedEvent { number: self.last_number().saturating_add(1), event });
        }
        self.0 = self.within(LOG_BYTES).into_iter().cloned().collect();
    }

    /// Returns the events that fit into `bytes`, oldest first. It drops old routine events first, and then other events
    /// from the oldest on. It drops the reasons for failures last, and the newest event after those, because the next
    /// number follows from it.
    fn within(&self, mut bytes: usize) -> Vec<&NumberedEvent> {
        let last_old = self.last_number().saturating_sub(NEWEST_KEPT);
        let reasons =
            self.0.iter().rev().filter(|stored| stored.event.kind.explains_failure()).take(FAILURE_REASONS_KEPT);
        let essential: Vec<_> = reasons.chain(self.0.last()).map(|stored| stored.number).collect();
        let mut by_priority: Vec<_> = self.0.iter().collect();
        by_priority.sort_by_key(|stored| {
            let is_old_routine = stored.number <= last_old && stored.event.kind.is_routine();
            (!essential.contains(&stored.number), is_old_routine, Reverse(stored.number))
        });
        let mut kept = Vec::new();
        for stored in by_priority {
            if let Some(left) = bytes.checked_sub(stored.line().len()) {
                bytes = left;
                kept.push(stored);
            }
        }
        kept.sort_by_key(|stored| stored.number);
        kept
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_log_drops_old_progress_and_keeps_warnings() {
        let mut log = EventLog::default();
        log.append(vec![Event::new(EventKind::Overlap, &["a"], "failed during a batch")]);
        log.append(vec![Event::new(EventKind::Healthy, &["b"], "healthy"); 1000]);
        let text = log.text(usize::MAX);
        assert!(text.len() <= LOG_BYTES);
        assert_eq!(EventLog::read(&text), log);
        assert_eq!((log.0[0].number, log.last_number()), (1, 1001));
        assert_eq!(log.after(901).count(), 100);
    }

    #[test]
    fn warnings_do_not_displace_the_reason_for_a_failure() {
        let reasons = [EventKind::Failed, EventKind::TaskEvent, EventKind::Advice];
        let mut log = EventLog::default();
        log.append(reasons.map(|kind| Event::new(kind, &["a"], "its tasks failed")).into());
        log.append(vec![Event::new(EventKind::Warning, &[], "again"); 1000]);
        assert_eq!(log.after(0).take(3).map(|stored| stored.event.kind).collect::<Vec<_>>(), reasons);
    }

    #[test]
    fn many_failures_do_not_displace_fresh_progress() {
        let mut log = EventLog::default();
        log.append(vec![Event::new(EventKind::Failed, &["a"], "failed"); 1000]);
        log.append(vec![Event::new(EventKind::Healthy, &["b"], "healthy"); 5]);
        assert_eq!(log.after(1000).count(), 5);
    }

    #[test]
    fn damaged_lines_and_unknown_kinds_are_tolerated() {
        let later = r#"{"number":2,"time":"2027-01-01T00:00:00Z","event":"new","allocs":[],"text":"a","more":1}"#;
        let log = EventLog::read(&format!("{{\n{later}"));
        assert_eq!(log.after(0).map(|stored| stored.event.kind).collect::<Vec<_>>(), [EventKind::Note]);
    }
}
