//! Follows, pauses, cancels or resumes an existing restart, from any machine.
//!
//! All of this goes through the restart's record in a Nomad variable. The process that performs the restart is its
//! driver. If the driver has stopped writing the record, this process can take over.

use std::thread;
use std::time::Instant;

use crate::api::{Api, WriteOutcome};
use crate::event::{Event, EventKind, EventLog, NumberedEvent};
use crate::expiry;
use crate::health::up_word;
use crate::http::Error;
use crate::lookup::{self, StoredRecord};
use crate::record::{self, DRIVER_TIMEOUT, HEARTBEAT, REACTION_TIME, Record, Status};
use crate::reporter::Reporter;
use crate::run::{End, TICK};
use crate::settings::Options;
use crate::start;

/// Writes `status` into the record, which tells the driver to pause or cancel the restart.
pub fn pause_or_cancel(api: &Api, reporter: &Reporter, mut stored: StoredRecord, status: Status) -> Result<(), Error> {
    loop {
        let current = &stored.record;
        if current.is_over() || current.status == status {
            return Err(Error::Other(format!("the restart of {} is already {}", reporter.job, current.status.name())));
        }
        let driver = if stored.looks_driven() { current.driver.clone() } else { String::new() };
        let record = Record { status, driver, ..current.clone() };
        if let WriteOutcome::Done(_) = api.put_record(stored.index, &record)? {
            reporter.report_locally(status.into(), &[], &format!("{}: {}", status.name(), record.progress()));
            if current.status != Status::Failed {
                reporter.still_restarting(&record.restarting);
            }
            if status == Status::Cancelled {
                reporter.slots_given_up(&record);
            }
            return Ok(());
        }
        // Somebody else has written first, so the next attempt starts from that version.
        stored = same_restart(&record, lookup::record_of(api, &record.job)?)?;
    }
}

/// Follows a restart to its end. If nobody drives it, this process takes over, provided that `resume` is set or the
/// user agrees.
pub fn attach(
    api: &Api,
    reporter: &Reporter,
    mut stored: StoredRecord,
    options: &Options,
    resume: bool,
) -> Result<End, Error> {
    if let Some(option) = options.scope.conflict(&stored.record.settings.scope) {
        return Err(Error::Other(format!("{option} cannot change during a restart; use --cancel and start again")));
    }
    print_history(reporter, &stored, resume);
    let was_running = stored.record.status == Status::Running;
    let has_changes = options.applied_to(&stored.record.settings) != stored.record.settings;
    if has_changes && (!resume || stored.record.is_over()) {
        reporter.report_locally(
            EventKind::Warning,
            &[],
            "the options apply only if this command takes over the restart",
        );
    }
    if was_running && (resume || !stored.looks_driven()) {
        reporter.report_locally(
            EventKind::Waiting,
            &[],
            &format!("waiting up to {} s for a sign of life from its driver", DRIVER_TIMEOUT.as_secs()),
        );
    }
    loop {
        let Record { status, driver, .. } = &stored.record;
        // `--resume` does not undo a pause or a failure that comes later.
        if stored.record.is_over() || (*status != Status::Running && (!resume || was_running)) {
            return Ok(print_ending(api, reporter, stored));
        }
        if driver.is_empty() {
            break;
        }
        let Some(newer) = next_version(api, reporter, &stored)? else {
            let expired = expiry::clause_about_driver(&stored);
            reporter.report_locally(
                EventKind::Abandoned,
                &[],
                &format!("{driver} has stopped writing the record{expired}"),
            );
            break;
        };
        print_changes(reporter, &stored.record, &newer.record);
        if resume && has_changes && newer.record.status == Status::Running {
            return Err(Error::Other(format!(
                "{} is at work; use --pause before you change options",
                newer.record.driver
            )));
        }
        if reporter.detach && newer.record.status == Status::Running {
            reporter.release_launcher(&newer.record.id, &format!("{} is already at work", newer.record.driver))?;
            return Ok(End::Complete);
        }
        stored = newer;
    }
    if !resume && !reporter.ask("Take over and go on?").map_err(Error::Other)? {
        return Ok(End::Paused);
    }
    start::resume(api, reporter, options, stored)
}

/// Waits for the next write of the record, and returns `None` if the driver is dead. If the clocks show that the record
/// is already old, the wait is shorter, but for a running restart it always covers a heartbeat.
fn next_version(api: &Api, reporter: &Reporter, known: &StoredRecord) -> Result<Option<StoredRecord>, Error> {
    let mut waiting_since = Instant::now();
    let mut failing_since: Option<Instant> = None;
    loop {
        let stored = match StoredRecord::read(api, &record::path(&known.record.job), Some(known.index)) {
            Err(e) if e.is_transient() && failing_since.is_none_or(|since| since.elapsed() < DRIVER_TIMEOUT) => {
                if failing_since.is_none() {
                    reporter.report_locally(EventKind::Trouble, &[], &format!("{e}; trying again"));
                    failing_since = Some(Instant::now());
                }
                thread::sleep(TICK);
                // The driver may be unable to reach Nomad too, so the wait begins again.
                waiting_since = Instant::now();
                continue;
            }
            stored => same_restart(&known.record, stored?)?,
        };
        failing_since = None;
        if stored.index != known.index {
            return Ok(Some(stored));
        }
        let limit = match stored.record.status {
            Status::Running if stored.looks_driven() => DRIVER_TIMEOUT,
            Status::Running => HEARTBEAT + REACTION_TIME,
            _ => REACTION_TIME,
        };
        if waiting_since.elapsed() >= limit {
            return Ok(None);
        }
    }
}

/// Returns the newly read record, or an error if it is gone or belongs to a later restart.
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
fn print_history(reporter: &Reporter, stored: &StoredRecord, resume: bool) {
    let record = &stored.record;
    let mut text = format!("restart {}: {}, {}", record.id, record.status.name(), record.progress());
    if !record.driver.is_empty() {
        text += &format!(", driven by {}{}", record.driver, expiry::clause_about_driver(stored));
    }
    reporter.print_with_status(&Event::new(EventKind::Attached, &[], &text), Some(record.status));
    if !resume && !record.events.is_empty() {
        print_events(reporter, &record.events, 0);
    } else if !record.note.is_empty() {
        reporter.report_locally(EventKind::Note, &[], &record.note);
    }
}

/// Prints the events after the one with the number `last`.
fn print_events(reporter: &Reporter, events: &EventLog, mut last: u64) {
    for NumberedEvent { number, event } in events.after(last) {
        let dropped = number.saturating_sub(last).saturating_sub(1);
        if dropped > 0 {
            let text = format!("the record omits {dropped} line{} here", if dropped == 1 { "" } else { "s" });
            reporter.print(&Event { time: event.time, ..Event::new(EventKind::Note, &[], &text) });
        }
        reporter.print(event);
        last = *number;
    }
}

fn print_changes(reporter: &Reporter, old: &Record, new: &Record) {
    if new.driver != old.driver && !new.driver.is_empty() {
        reporter.report_locally(EventKind::TakenOver, &[], &format!("{} goes on", new.driver));
    }
    if !new.events.is_empty() {
        return print_events(reporter, &new.events, old.events.last_number());
    }
    // A driver of an earlier release records only its progress and a note.
    for slot in new.restarting.iter().filter(|slot| !old.is_in_batch(&slot.alloc)) {
        reporter.report_locally(EventKind::Restarting, &[&slot.alloc], "restarting");
    }
    for id in new.restarted.iter().filter(|id| !old.restarted.contains(id)) {
        reporter.report_locally(
            EventKind::up(new.checked),
            &[id],
            &format!("{} ({})", up_word(new.checked), new.progress()),
        );
    }
    if new.note != old.note && !new.note.is_empty() {
        reporter.report_locally(EventKind::Note, &[], &new.note);
    }
}

fn print_ending(api: &Api, reporter: &Reporter, mut stored: StoredRecord) -> End {
    // A driver writes its last events after somebody has paused or cancelled. The result is known without them.
    if stored.looks_driven()
        && !stored.record.events.is_empty()
        && let Ok(Some(last)) = next_version(api, reporter, &stored)
        && last.record.status == stored.record.status
    {
        print_changes(reporter, &stored.record, &last.record);
        stored = last;
    }
    let record = stored.record;
    if !record.events.reports(record.status) {
        let unfinished: Vec<_> = record.restarting.iter().map(|slot| reporter.id(&slot.alloc)).collect();
        let unfinished =
            if unfinished.is_empty() { String::new() } else { format!("; unfinished: {}", unfinished.join(", ")) };
        reporter.report_locally(
            record.status.into(),
            &[],
            &format!("{}: {}{unfinished}", record.status.name(), record.progress()),
        );
    }
    if !record.is_over() {
        reporter.how_to_go_on();
    }
    reporter.how_to_look_back();
    record.status.into()
}
