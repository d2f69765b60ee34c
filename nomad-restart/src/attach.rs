//! What other machines do with a restart: look at it, pause, cancel or resume it, and take over a dead driver's work.

use std::thread;
use std::time::Instant;

use crate::api::{Api, Write};
use crate::health::up_word;
use crate::http::Error;
use crate::lookup::{self, StoredRecord};
use crate::record::{self, DEAD, HEARTBEAT, REACTION, Record, Status};
use crate::run::{End, TICK};
use crate::say::Say;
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
            say.fact(status.name(), &[], &format!("{}: {}", status.name(), record.progress()));
            say.still_restarting(&record.restarting);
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
    summary(say, &stored.record);
    let was_running = stored.record.status == Status::Running;
    let has_changes = options.over(&stored.record.settings) != stored.record.settings;
    if has_changes && (!resume || stored.record.is_over()) {
        say.fact("warning", &[], "the options apply only if this command takes over the restart");
    }
    if was_running && (resume || !stored.looks_driven()) {
        say.fact("waiting", &[], &format!("waiting up to {} s for a sign of life from its driver", DEAD.as_secs()));
    }
    loop {
        let Record { status, driver, .. } = &stored.record;
        if stored.record.is_over() {
            return Ok(End::from(*status));
        }
        // `--resume` does not undo a pause or a failure that comes later.
        if *status != Status::Running && (!resume || was_running) {
            say.how_to_go_on();
            return Ok(End::from(*status));
        }
        if driver.is_empty() {
            break;
        }
        let Some(newer) = next_version(api, say, &stored)? else {
            say.fact("abandoned", &[], &format!("{driver} has stopped writing the record"));
            break;
        };
        tell_changes(say, &stored.record, &newer.record);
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
            Err(e) if e.may_pass() && trouble.is_none_or(|since| since.elapsed() < DEAD) => {
                if trouble.is_none() {
                    say.fact("trouble", &[], &format!("{e}; trying again"));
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

fn summary(say: &Say, record: &Record) {
    let driver = if record.driver.is_empty() { String::new() } else { format!(", driven by {}", record.driver) };
    let text = format!("restart {}: {}, {}{driver}", record.id, record.status.name(), record.progress());
    say.fact("attached", &[], &text);
    if !record.note.is_empty() {
        say.fact("note", &[], &record.note);
    }
}

fn tell_changes(say: &Say, old: &Record, new: &Record) {
    for intent in new.restarting.iter().filter(|intent| !old.restarting.contains(intent)) {
        say.fact("restarting", &[&intent.alloc], "restarting");
    }
    for id in new.restarted.iter().filter(|id| !old.restarted.contains(id)) {
        let word = up_word(new.checked);
        say.fact(word, &[id], &format!("{word} ({})", new.progress()));
    }
    if new.driver != old.driver && !new.driver.is_empty() {
        say.fact("taken_over", &[], &format!("{} goes on", new.driver));
    }
    if new.note != old.note && !new.note.is_empty() {
        say.fact("note", &[], &new.note);
    }
    if new.status != old.status {
        let busy: Vec<_> = new.restarting.iter().map(|intent| say.id(&intent.alloc)).collect();
        let busy = if busy.is_empty() { String::new() } else { format!("; still starting: {}", busy.join(", ")) };
        say.fact(new.status.name(), &[], &format!("{}: {}{busy}", new.status.name(), new.progress()));
    }
}
