//! What other machines do with a restart: look at it, pause, cancel or resume it, and take over a dead driver's work.

use std::thread;
use std::time::Instant;

use crate::api::{Api, Write};
use crate::event::{Event, EventKind, EventLog, NumberedEvent};
use crate::expiry;
use crate::health::up_word;
use crate::http::Error;
use crate::lookup::{self, StoredRecord};
use crate::record::{self, DEAD, HEARTBEAT, REACTION, Record, Status};
use crate::reporter::Say;
use crate::run::{End, TICK};
use crate::settings::Options;
use crate::start;

/// Tells the driver, wherever it is, to pause or to give up.
pub fn order(api: &Api, say: &Say, mut stored: StoredRecord, status: Status) -> Result<(), Error> {
    loop {
        let present = &stored.record;
        if present.is_over() || present.status == status {
            return Err(Error::Other(format!("the restart of {} is already {}", say.job, present.status.name())));
        }
        let driver = if stored.looks_driven() { present.driver.clone() } else { String::new() };
        let record = Record { status, driver, ..present.clone() };
        if let Write::Done(_) = api.put_record(stored.index, &record)? {
            say.aside(status.into(), &[], &format!("{}: {}", status.name(), record.progress()));
            if present.status != Status::Failed {
                say.still_restarting(&record.restarting);
            }
            if status == Status::Cancelled {
                say.given_up(&record);
            }
            return Ok(());
        }
        stored = same_restart(&record, lookup::record_of(api, &record.job)?)?;
    }
}

/// Follows a restart to its end. Takes over if nobody drives it, and either `resume` is set or a person agrees.
pub fn attach(api: &Api, say: &Say, mut stored: StoredRecord, options: &Options, resume: bool) -> Result<End, Error> {
    if let Some(option) = options.scope.conflict(&stored.record.settings.scope) {
        return Err(Error::Other(format!("{option} cannot change during a restart; use --cancel and start again")));
    }
    print_past(say, &stored, resume);
    let was_running = stored.record.status == Status::Running;
    let has_changes = options.over(&stored.record.settings) != stored.record.settings;
    if has_changes && (!resume || stored.record.is_over()) {
        say.aside(EventKind::Warning, &[], "the options apply only if this command takes over the restart");
    }
    if was_running && (resume || !stored.looks_driven()) {
        say.aside(
            EventKind::Waiting,
            &[],
            &format!("waiting up to {} s for a sign of life from its driver", DEAD.as_secs()),
        );
    }
    loop {
        let Record { status, driver, .. } = &stored.record;
        // `--resume` does not undo a pause or a failure that comes later.
        if stored.record.is_over() || (*status != Status::Running && (!resume || was_running)) {
            return Ok(print_ending(api, say, stored));
        }
        if driver.is_empty() {
            break;
        }
        let Some(newer) = next_version(api, say, &stored)? else {
            let expired = expiry::clause_about_driver(&stored);
            say.aside(EventKind::Abandoned, &[], &format!("{driver} has stopped writing the record{expired}"));
            break;
        };
        print_changes(say, &stored.record, &newer.record);
        if resume && has_changes && newer.record.status == Status::Running {
            return Err(Error::Other(format!(
                "{} is at work; use --pause before you change options",
                newer.record.driver
            )));
        }
        if say.detach && newer.record.status == Status::Running {
            say.release_launcher(&newer.record.id, &format!("{} is already at work", newer.record.driver))?;
            return Ok(End::Complete);
        }
        stored = newer;
    }
    if !resume && !say.ask("Take over and go on?").map_err(Error::Other)? {
        return Ok(End::Paused);
    }
    start::resume(api, say, options, stored)
}

/// Waits for the next write; `None` if the driver is dead. Clocks can shorten the wait, but never below a heartbeat.
fn next_version(api: &Api, say: &Say, known: &StoredRecord) -> Result<Option<StoredRecord>, Error> {
    let mut watched = Instant::now();
    let mut trouble: Option<Instant> = None;
    loop {
        let stored = match StoredRecord::read(api, &record::path(&known.record.job), Some(known.index)) {
            Err(e) if e.is_transient() && trouble.is_none_or(|since| since.elapsed() < DEAD) => {
                if trouble.is_none() {
                    say.aside(EventKind::Trouble, &[], &format!("{e}; trying again"));
                }
                trouble.get_or_insert(Instant::now());
                thread::sleep(TICK);
                // The driver may have the same trouble.
                watched = Instant::now();
                continue;
            }
            stored => same_restart(&known.record, stored?)?,
        };
        trouble = None;
        if stored.index != known.index {
            return Ok(Some(stored));
        }
        let limit = match stored.record.status {
            Status::Running if stored.looks_driven() => DEAD,
            Status::Running => HEARTBEAT + REACTION,
            _ => REACTION,
        };
        if watched.elapsed() >= limit {
            return Ok(None);
        }
    }
}

fn same_restart(known: &Record, stored: Option<StoredRecord>) -> Result<StoredRecord, Error> {
    match stored {
        Some(stored) if stored.record.id == known.id => Ok(stored),
        Some(stored) => {
            Err(Error::Other(format!("restart {} has ended, and {} has begun", known.id, stored.record.id)))
        }
        None => Err(Error::Other("somebody deleted the record".into())),
    }
}

/// Prints the state of a restart and its events so far. Somebody who resumes it gets only the reason why it stopped.
fn print_past(say: &Say, stored: &StoredRecord, resume: bool) {
    let record = &stored.record;
    let mut text = format!("restart {}: {}, {}", record.id, record.status.name(), record.progress());
    if !record.driver.is_empty() {
        text += &format!(", driven by {}{}", record.driver, expiry::clause_about_driver(stored));
    }
    say.print_with_status(&Event::new(EventKind::Attached, &[], &text), Some(record.status));
    if !resume && !record.events.is_empty() {
        print_events(say, &record.events, 0);
    } else if !record.note.is_empty() {
        say.aside(EventKind::Note, &[], &record.note);
    }
}

/// Prints the events after the one with the number `last`.
fn print_events(say: &Say, events: &EventLog, mut last: u64) {
    for NumberedEvent { number, event } in events.after(last) {
        if let dropped @ 1.. = number.saturating_sub(last).saturating_sub(1) {
            let text = format!("the record omits {dropped} line{} here", if dropped == 1 { "" } else { "s" });
            say.print(&Event { time: event.time, ..Event::new(EventKind::Note, &[], &text) });
        }
        say.print(event);
        last = *number;
    }
}

fn print_changes(say: &Say, old: &Record, new: &Record) {
    if new.driver != old.driver && !new.driver.is_empty() {
        say.aside(EventKind::TakenOver, &[], &format!("{} goes on", new.driver));
    }
    if !new.events.is_empty() {
        return print_events(say, &new.events, old.events.last_number());
    }
    // A driver of an earlier release records only its progress and a note.
    for slot in new.restarting.iter().filter(|slot| !old.is_in_batch(&slot.alloc)) {
        say.aside(EventKind::Restarting, &[&slot.alloc], "restarting");
    }
    for id in new.restarted.iter().filter(|id| !old.restarted.contains(id)) {
        say.aside(EventKind::up(new.checked), &[id], &format!("{} ({})", up_word(new.checked), new.progress()));
    }
    if new.note != old.note && !new.note.is_empty() {
        say.aside(EventKind::Note, &[], &new.note);
    }
}

fn print_ending(api: &Api, say: &Say, mut stored: StoredRecord) -> End {
    // A driver writes its last events after somebody has paused or cancelled. The result is known without them.
    if stored.looks_driven()
        && !stored.record.events.is_empty()
        && let Ok(Some(last)) = next_version(api, say, &stored)
        && last.record.status == stored.record.status
    {
        print_changes(say, &stored.record, &last.record);
        stored = last;
    }
    let record = stored.record;
    if !record.events.reports(record.status) {
        let busy: Vec<_> = record.restarting.iter().map(|slot| say.id(&slot.alloc)).collect();
        let busy = if busy.is_empty() { String::new() } else { format!("; unfinished: {}", busy.join(", ")) };
        say.aside(record.status.into(), &[], &format!("{}: {}{busy}", record.status.name(), record.progress()));
    }
    if !record.is_over() {
        say.how_to_go_on();
    }
    say.how_to_look_back();
    record.status.into()
}
