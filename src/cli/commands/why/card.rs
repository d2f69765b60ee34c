//! Fills in the card of one entry, from a log or from a ledger.

use raftscope::audit::answer::broken::BrokenCount;
use raftscope::cluster::words::counted;
use raftscope::cluster::words::times::TimeStyle;
use raftscope::query::history::entry_words::{EntryWords, MAX_EVENTS};
use raftscope::render::card::{Card, Sign};
use raftscope::types::Term;

/// The headline has the first count that the entry broke, or else its first event, or else its outcome.
pub fn of_entry(entry: &EntryWords, broken: &[BrokenCount]) -> Card {
    let index = entry.index;
    let mut broken = broken.iter();
    let mut events = entry.events.iter().take(MAX_EVENTS);
    let mut outcome = entry.outcome.as_ref();
    let mut card = if let Some(count) = broken.next() {
        Card::signed(Sign::Error, format!("entry {index} {count}"))
    } else if let Some(event) = events.next() {
        Card::new(format!("entry {index}: {event}"))
    } else if let Some(outcome) = outcome.take() {
        Card::new(format!("entry {index} {outcome}"))
    } else {
        Card::new(format!("the effect of entry {index} is unknown"))
    };
    for count in broken {
        card.fact("Also", format!("it {count}"));
    }
    card.fact("Time", entry.time.map(|time| TimeStyle::Full.of(time)));
    let term = if entry.term > Term(0) { format!(" (term {})", entry.term) } else { String::new() };
    card.fact("Type", format!("{}{term}", entry.entry_type));
    card.fact("Sender", &entry.sender);
    for event in events {
        card.fact("Event", event);
    }
    if entry.events.len() > MAX_EVENTS {
        card.fact("Omitted", format!("{}; see --json", counted(entry.events.len() - MAX_EVENTS, "more event")));
    }
    card.fact("Outcome", outcome.map(|outcome| format!("it {outcome}")));
    card.fact("Status", entry.preset_status.as_ref());
    for counts in &entry.counts {
        card.fact("Counts", counts);
    }
    for remark in &entry.remarks {
        card.fact("Note", remark);
    }
    card.abbreviated()
}
