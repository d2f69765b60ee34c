//! Starts a new restart or resumes a stored one.
//!
//! Both first refuse what cannot succeed, and print the plan. They then hand over to the driver in `run`.

use jiff::Timestamp;

use crate::api::Api;
use crate::decide::Decider;
use crate::delay::RestartDelay;
use crate::event::EventKind;
use crate::http::Error;
use crate::lookup::{self, StoredRecord};
use crate::model::Job;
use crate::observe::Observer;
use crate::reading::{JobState, Reading};
use crate::record::{OLD_VARIABLE_BYTES, Record, Status};
use crate::reporter::{Reporter, has_terminal};
use crate::risk::Risk;
use crate::run::{Driver, End, catch_interrupts};
use crate::settings::{BatchWait, OnError, Options, Scope, Settings};
use crate::source::Source;
use crate::{consul, expiry, parent};

mod preview;

pub fn start(api: &Api, reporter: &Reporter, options: &Options) -> Result<End, Error> {
    let id = &reporter.job;
    let settings = options.applied_to(&Settings { scope: options.scope.clone(), ..Settings::default() });
    check_settings(reporter, &settings)?;
    let mut observer = Observer::new(api);
    let state = observer.job(id)?.ok_or_else(|| Error::Other(format!("no job {id:?} in this namespace")))?;
    check_scope(&state, &settings.scope).map_err(Error::Other)?;
    let earlier = lookup::closed_record_of(api, id)?;
    if let Some(text) = earlier.as_ref().and_then(|earlier| conflict_with(earlier, &state.job)) {
        return Err(Error::Other(text));
    }
    let record = Record::begin(&state, settings, earlier.as_ref().map(|earlier| &earlier.record));
    check_delays(reporter, &state, &record)?;
    let mut decider = Decider::new(record, api.time().instant);
    let Plan { reading, risks } = make_plan(api, reporter, &mut observer, &mut decider, state)?;
    let state = &reading.state;
    let record = &decider.record;
    if let Some(why) = decider.refusal(&reading) {
        reporter.report(EventKind::Failed, &[], &format!("{why}; nothing was restarted"));
        reporter.how_to_keep_versions(&reading);
        if earlier.is_some_and(|earlier| earlier.record.status == Status::Failed) {
            reporter.how_to_settle(record, &reading);
        }
        return Ok(End::Failed);
    }
    if record.has_no_work() {
        let why = if state.job.is_parent() { parent::explain(api, reporter) } else { decider.nothing_runs(&reading) };
        reporter.report(EventKind::Complete, &[], &format!("nothing to restart: {why}"));
        return Ok(End::Complete);
    }
    if !record.has_room(OLD_VARIABLE_BYTES) && !record.has_room(api.variable_bytes(id)?) {
        let total = record.total;
        return Err(Error::Other(format!(
            "{total} allocations are too many for one record; use --group or a smaller --batch-size"
        )));
    }
    // Scripts pass `-on-error=fail` to tell `nomad job restart` that nobody can be asked. That command has no
    // `-detach`, so a detached restart cannot come from such a script.
    let is_script = options.on_error == Some(OnError::Fail) && !has_terminal() && !reporter.detach;
    if !is_script && !reporter.ask(&format!("Restart {id}?")).map_err(Error::Other)? {
        return Ok(End::Cancelled);
    }
    reporter.set_restart_id(&record.id);
    let interrupts = catch_interrupts()?;
    reporter.report(EventKind::Started, &[], &format!("restart {} of {id}", record.id));
    // Nothing was read while the question was open, so that time does not count.
    decider.ignore_gap(state.time.instant.elapsed());
    let index = earlier.map_or(0, |earlier| earlier.index);
    Driver::new(api, observer, reporter, index, decider, interrupts).drive(risks)
}

/// Continues a restart that nobody drives.
pub fn resume(api: &Api, reporter: &Reporter, options: &Options, stored: StoredRecord) -> Result<End, Error> {
    let mut record = stored.record;
    record.settings = options.applied_to(&record.settings);
    check_settings(reporter, &record.settings)?;
    if record.consul && !consul::is_configured() {
        return Err(Error::Other("this restart waits for Consul's checks; set CONSUL_HTTP_ADDR".into()));
    }
    // A failed restart does not block the next one, so it needs no `--cancel`, which would give up the slots it owes.
    let new_run = if record.status == Status::Failed { "in a new restart" } else { "after a --cancel of this restart" };
    let mut observer = Observer::new(api);
    let state = observer.job(&record.job)?.filter(|state| record.is_of(&state.job) && !state.job.stop);
    let mut decider = Decider::resume(record, api.time());
    let mut risks = Vec::new();
    // If the job is gone, the driver ends the record.
    if let Some(state) = state {
        let record = &mut decider.record;
        record.locate_slots(&state);
        check_delays(reporter, &state, record).map_err(|e| Error::Other(format!("{e}, {new_run}")))?;
        let plan = make_plan(api, reporter, &mut observer, &mut decider, state)?;
        decider.ignore_gap(plan.reading.state.time.instant.elapsed());
        risks = plan.risks;
    }
    let interrupts = catch_interrupts()?;
    reporter.report(EventKind::Resumed, &[], &format!("going on: {}", decider.record.progress()));
    Driver::new(api, observer, reporter, stored.index, decider, interrupts).drive(risks)
}

struct Plan {
    reading: Reading,
    risks: Vec<Risk>,
}

/// Gives the decider its first reading, and prints the plan.
fn make_plan(
    api: &Api,
    reporter: &Reporter,
    observer: &mut Observer,
    decider: &mut Decider,
    state: JobState,
) -> Result<Plan, Error> {
    preview::warn_of_consul_settings(reporter, &state.job);
    let reading = observer.read_all(state, &decider.record)?;
    decider.record.consul |= observer.uses_consul();
    let unsettled = decider.review(&reading);
    let risks = preview::print(api, reporter, decider, &reading, &unsettled)?;
    Ok(Plan { reading, risks })
}

/// Returns an error message if an earlier restart has to end before a new one can begin.
fn conflict_with(earlier: &StoredRecord, job: &Job) -> Option<String> {
    if !earlier.record.is_of(job) {
        return None;
    }
    let Record { job: id, driver, status, .. } = &earlier.record;
    let progress = earlier.record.progress();
    let expired = expiry::clause_about_driver(earlier);
    match status {
        Status::Paused => Some(format!("a restart of {id} is paused ({progress}); use --resume or --cancel")),
        Status::Running if earlier.looks_driven() && earlier.fatal_expiry().is_none() => {
            Some(format!("{driver} is restarting {id} ({progress}); use --attach to follow it"))
        }
        Status::Running => Some(format!(
            "a restart of {id} seems to have lost its driver ({progress}){expired}; use --resume or --cancel"
        )),
        _ => None,
    }
}

/// Refuses settings that need a question which nobody can answer, and warns of options that have no effect.
fn check_settings(reporter: &Reporter, settings: &Settings) -> Result<(), Error> {
    let scope = &settings.scope;
    let asks_between = settings.batch_wait == BatchWait::Ask;
    for (asks, option) in [(asks_between, "--batch-wait"), (settings.on_error == OnError::Ask, "--on-error")] {
        if asks && reporter.detach {
            return Err(Error::Other(format!(
                "a detached restart cannot ask, so {option}=ask does not work; use another {option}"
            )));
        }
        if asks && !reporter.yes && !has_terminal() {
            return Err(Error::Other(format!("{option}=ask needs a terminal; use --yes or another {option}")));
        }
    }
    for (applies, text) in [
        (asks_between && reporter.yes, "--yes answers --batch-wait=ask, so there is no wait between batches"),
        (scope.no_shutdown_delay && !scope.replace, "--no-shutdown-delay has no effect without --reschedule"),
        (scope.all_tasks && scope.replace, "--all-tasks has no effect: a replacement runs all tasks anyway"),
    ] {
        if applies {
            reporter.report(EventKind::Warning, &[], text);
        }
    }
    Ok(())
}

fn check_scope(state: &JobState, scope: &Scope) -> Result<(), String> {
    if scope.replace && state.job.kind == "sysbatch" {
        return Err("Nomad does not replace allocations of sysbatch jobs; omit --replace".into());
    }
    if let Some(name) = scope.groups.iter().find(|name| state.job.group(name).is_none()) {
        let names: Vec<_> = state.job.task_groups.iter().map(|group| &*group.name).collect();
        return Err(format!("the job has no group {name:?}; it has {}", names.join(", ")));
    }
    for name in &scope.tasks {
        if !state.job.task_groups.iter().any(|group| scope.has_group(&group.name) && group.has_task(name)) {
            return Err(format!("no task {name:?} in the groups to restart"));
        }
        if state.job.task_groups.iter().any(|group| scope.has_group(&group.name) && group.is_poststop(name)) {
            return Err(format!(
                "task {name:?} is a poststop task, which runs only when its allocation stops; use --replace in place of \
                 --task"
            ));
        }
        let mut chosen = state.allocs.iter().filter(|alloc| alloc.is_live() && scope.covers(alloc));
        if let Some(alloc) = chosen.find(|alloc| alloc.task(name).is_some_and(|task| task.is_done())) {
            return Err(format!("task {name:?} of {} has finished; use --all-tasks to run it again", alloc.short()));
        }
    }
    Ok(())
}

/// Refuses a restart in place that would fail at a task whose restart delay outlasts the deadline. A shorter delay, or
/// `--on-error=ask`, gives only a warning.
fn check_delays(reporter: &Reporter, state: &JobState, record: &Record) -> Result<(), Error> {
    let Settings { scope, healthy_deadline, on_error, .. } = &record.settings;
    if scope.replace {
        return Ok(());
    }
    let due = state.allocs.iter().filter(|alloc| record.is_due(alloc));
    let delays = due.filter_map(|alloc| RestartDelay::of(alloc, Timestamp::now()));
    let Some(delay) = delays.max_by_key(|delay| delay.remaining) else { return Ok(()) };
    let advice = if scope.tasks.is_empty() { "use --replace" } else { "use --replace in place of --task" };
    let text = format!("{delay}; to start it now, {advice}");
    if delay.remaining > healthy_deadline.0 && *on_error == OnError::Fail {
        return Err(Error::Other(text));
    }
    reporter.report(EventKind::Warning, &[], &text);
    Ok(())
}
