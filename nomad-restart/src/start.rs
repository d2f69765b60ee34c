//! Before a driver goes to work: what can be refused is refused, and the plan is printed.

use std::time::Duration;

use jiff::Timestamp;
use raftscope_client::environment::consul_warnings;

use crate::api::Api;
use crate::checks::CheckKeys;
use crate::consul;
use crate::delay::RestartDelay;
use crate::drain::DrainWait;
use crate::event::EventKind;
use crate::expiry::{self, GroupTime};
use crate::health::{Observation, up_word};
use crate::http::Error;
use crate::lookup::{self, StoredRecord};
use crate::member::Origin;
use crate::model::{Alloc, Group, Job, Provider};
use crate::observe::{JobNow, Observer};
use crate::parent;
use crate::plan::{GroupNow, Step};
use crate::record::{self, Record, Status};
use crate::risk::{Risk, RiskKind};
use crate::run::{Driver, End, TICK, time_to_watch};
use crate::say::{Say, has_terminal};
use crate::settings::{BatchWait, OnError, Options, Scope, Settings};
use crate::unreplaced::{self, NOTHING_RUNS, Unreplaced};

pub fn start(api: &Api, say: &Say, options: &Options) -> Result<End, Error> {
    let id = &say.job;
    let settings = options.over(&Settings { scope: options.scope.clone(), ..Settings::default() });
    check_settings(say, &settings)?;
    let mut observer = Observer::new(api);
    let now = observer.job(id)?.ok_or_else(|| Error::Other(format!("no job {id:?} in this namespace")))?;
    check_scope(&now, &settings.scope).map_err(Error::Other)?;
    let earlier = lookup::closed_record_of(api, id)?;
    if let Some(text) = earlier.as_ref().and_then(|earlier| obstacle(earlier, &now.job)) {
        return Err(Error::Other(text));
    }
    let last_index = now.allocs.iter().map(|alloc| alloc.create_index).max().unwrap_or(0);
    let mut record = Record::new(id, settings, last_index.max(now.job.create_index));
    check_delays(say, &now, &record)?;
    let Plan { total, risks, dead_end, .. } = plan(&mut observer, say, &now, &mut record)?;
    if let Some(why) = dead_end {
        say.fact(EventKind::Failed, &[], &format!("{why}; nothing was restarted"));
        return Ok(End::Failed);
    }
    if total == 0 {
        let why = if now.job.is_parent() { &parent::explain(api, say) } else { "no allocation is running" };
        say.fact(EventKind::Complete, &[], &format!("nothing to restart: {why}"));
        return Ok(End::Complete);
    }
    if !record::has_room(total, record.settings.batch(total)) {
        return Err(Error::Other(format!(
            "{total} allocations are too many for one record; use --group or a smaller --batch-size"
        )));
    }
    // This is how scripts tell `nomad job restart` that nobody can be asked. That command has no -detach.
    let is_script = options.on_error == Some(OnError::Fail) && !has_terminal() && !say.detach;
    if !is_script && !say.ask(&format!("Restart {id}?")).map_err(Error::Other)? {
        return Ok(End::Cancelled);
    }
    check_evaluation(api, &now.job, &record)?;
    record.total = total;
    say.restart_is(&record.id);
    say.fact(EventKind::Started, &[], &format!("restart {} of {id}", record.id));
    Driver::new(observer, say, earlier.map_or(0, |earlier| earlier.index), record, Origin::FirstDriver)?.drive(risks)
}

/// Continues a restart that nobody drives.
pub fn resume(api: &Api, say: &Say, options: &Options, stored: StoredRecord) -> Result<End, Error> {
    let mut record = stored.record;
    record.settings = options.over(&record.settings);
    check_settings(say, &record.settings)?;
    if record.consul && !consul::is_configured() {
        return Err(Error::Other("this restart waits for Consul's checks; set CONSUL_HTTP_ADDR".into()));
    }
    (record.status, record.driver, record.note) = (Status::Running, record::driver(), String::new());
    record.token_expires = None;
    record.restarting.append(&mut record.skipped);
    // The last driver's clock may be ahead.
    record.batch_ended = record.batch_ended.map(|ended| ended.min(Timestamp::now()));
    let mut observer = Observer::new(api);
    let mut risks = Vec::new();
    // If the job is gone, the driver ends the record.
    if let Some(now) = observer.job(&record.job)?.filter(|now| record.is_of(&now.job) && !now.job.stop) {
        check_delays(say, &now, &record).map_err(|e| Error::Other(format!("{e}, after a --cancel of this restart")))?;
        risks = plan(&mut observer, say, &now, &mut record)?.risks;
        check_evaluation(api, &now.job, &record)?;
    }
    say.fact(EventKind::Resumed, &[], &format!("going on: {}", record.progress()));
    Driver::new(observer, say, stored.index, record, Origin::LaterDriver)?.drive(risks)
}

/// Why an earlier restart has to end first.
fn obstacle(earlier: &StoredRecord, job: &Job) -> Option<String> {
    let (Record { job: id, driver, status, .. }, progress) = (&earlier.record, earlier.record.progress());
    let expired = expiry::clause_about_driver(earlier);
    match status {
        _ if !earlier.record.is_of(job) => None,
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

fn check_settings(say: &Say, settings: &Settings) -> Result<(), Error> {
    let (scope, asks_between) = (&settings.scope, settings.batch_wait == BatchWait::Ask);
    for (asks, option) in [(asks_between, "--batch-wait"), (settings.on_error == OnError::Ask, "--on-error")] {
        if asks && say.detach {
            return Err(Error::Other(format!(
                "a detached restart cannot ask, so {option}=ask does not work; use another {option}"
            )));
        }
        if asks && !say.yes && !has_terminal() {
            return Err(Error::Other(format!("{option}=ask needs a terminal; use --yes or another {option}")));
        }
    }
    for (applies, text) in [
        (asks_between && say.yes, "--yes answers --batch-wait=ask, so there is no wait between batches"),
        (scope.no_shutdown_delay && !scope.replace, "--no-shutdown-delay has no effect without --reschedule"),
        (scope.all_tasks && scope.replace, "--all-tasks has no effect: a replacement runs all tasks anyway"),
    ] {
        if applies {
            say.fact(EventKind::Warning, &[], text);
        }
    }
    Ok(())
}

fn check_scope(now: &JobNow, scope: &Scope) -> Result<(), String> {
    if scope.replace && now.job.kind == "sysbatch" {
        return Err("Nomad does not replace allocations of sysbatch jobs; omit --replace".into());
    }
    if let Some(name) = scope.groups.iter().find(|name| now.job.group(name).is_none()) {
        let known: Vec<_> = now.job.task_groups.iter().map(|group| &*group.name).collect();
        return Err(format!("the job has no group {name:?}; it has {}", known.join(", ")));
    }
    for name in &scope.tasks {
        if !now.job.task_groups.iter().any(|group| scope.has_group(&group.name) && group.has_task(name)) {
            return Err(format!("no task {name:?} in the groups to restart"));
        }
        let mut chosen = now.allocs.iter().filter(|alloc| alloc.is_live() && scope.covers(alloc));
        if let Some(alloc) = chosen.find(|alloc| alloc.task(name).is_some_and(|task| task.is_done())) {
            return Err(format!("task {name:?} of {} has finished; use --all-tasks to run it again", alloc.short()));
        }
    }
    Ok(())
}

/// Refuses a restart in place that would stop at a task whose restart delay outlasts the deadline.
fn check_delays(say: &Say, now: &JobNow, record: &Record) -> Result<(), Error> {
    let Settings { scope, healthy_deadline, on_error, .. } = &record.settings;
    let due = now.allocs.iter().filter(|alloc| !scope.replace && record.is_due(alloc));
    let delays = due.filter_map(|alloc| RestartDelay::of(alloc, Timestamp::now()));
    let Some(delay) = delays.max_by_key(|delay| delay.remaining) else { return Ok(()) };
    let advice = if scope.tasks.is_empty() { "use --replace" } else { "use --replace in place of --task" };
    let text = format!("{delay}; to start it now, {advice}");
    if delay.remaining > healthy_deadline.0 && *on_error == OnError::Fail {
        return Err(Error::Other(text));
    }
    say.fact(EventKind::Warning, &[], &text);
    Ok(())
}

/// Only an evaluation replaces a stopped system allocation, so the token must prove first that it can ask for one.
fn check_evaluation(api: &Api, job: &Job, record: &Record) -> Result<(), Error> {
    if !(job.is_system() && record.settings.scope.replace) {
        return Ok(());
    }
    api.evaluate(&record.job).map_err(|e| match e.is_denied() {
        true => Error::Other("replacing the allocations of a system job needs the capability submit-job".into()),
        false => e,
    })
}

#[derive(Default)]
struct Plan {
    /// The number of allocations to restart.
    total: usize,
    times: Vec<GroupTime>,
    risks: Vec<Risk>,
    /// Why failed allocations keep the restart from beginning.
    dead_end: Option<String>,
}

/// Notes in the record which checks gate the restart, and prints the plan.
fn plan(observer: &mut Observer, say: &Say, now: &JobNow, record: &mut Record) -> Result<Plan, Error> {
    if consul::is_configured() && now.job.task_groups.iter().any(|group| group.has_checks(Provider::Consul)) {
        for warning in consul_warnings() {
            say.fact(EventKind::Warning, &[], &warning);
        }
    }
    let mut groups = Vec::new();
    for group in &now.job.task_groups {
        if now.want(group) > 0 && now.live(&group.name).any(|alloc| record.settings.scope.covers(alloc)) {
            groups.push((group, observer.group(now, group)?));
        } else if say.verbose {
            say.fact(EventKind::Skipped, &[], &format!("{}: nothing to restart in this group", group.name));
        }
    }
    record.consul |= observer.uses_consul();
    let unready = groups.iter().flat_map(|(_, seen)| seen).flat_map(Observation::unready);
    record.never_ready.get_or_insert_with(|| unready.cloned().collect::<CheckKeys>());
    let mut plan = Plan::default();
    let mut unreplaced = unreplaced::find(observer.api, now, &record.settings.scope)?;
    if groups.is_empty() && !unreplaced.is_empty() {
        plan.dead_end = Some(NOTHING_RUNS.into());
    }
    for failed in &unreplaced {
        failed.print(say);
    }
    // With --replace, the restart itself begins with an evaluation.
    unreplaced.retain(|failed| !(record.settings.scope.replace && failed.needs_only_evaluation()));
    for (group, seen) in &groups {
        record.expect_readiness(seen);
        let Plan { total, times, risks, dead_end } = plan_group(say, now, record, group, seen, &unreplaced)?;
        if total > 0
            && let Some(wait) = observer.drains.look(observer.api, now, group, record)?
            && !matches!(wait, DrainWait::NextStop)
        {
            say.fact(EventKind::Warning, &[], &format!("the restart has to wait for {}", wait.subject(&group.name)));
        }
        plan.total += total;
        plan.times.extend(times);
        plan.dead_end = plan.dead_end.or(dead_end);
        plan.risks.extend(risks);
    }
    if observer.drains.lacks_nodes() {
        say.fact(
            EventKind::Warning,
            &[],
            "the token cannot read nodes, so a drain shows only once it stops an allocation",
        );
    }
    for key in record.excused() {
        say.fact(
            EventKind::Warning,
            &[],
            &format!("readiness check {key} passes nowhere; it gates nothing until it does"),
        );
    }
    if let Some(token) = observer.api.token_expiry() {
        record.token_expires = Some(token.time);
        if let Some(warning) = token.warning(expiry::least_time(&plan.times, record)) {
            say.fact(EventKind::Warning, &[], &warning);
        }
    }
    Ok(plan)
}

fn plan_group(
    say: &Say,
    now: &JobNow,
    record: &Record,
    group: &Group,
    seen: &[Observation],
    unreplaced: &[Unreplaced],
) -> Result<Plan, Error> {
    let is_ahead =
        |alloc: &&Alloc| record.is_due(alloc) && record.restarting.iter().all(|intent| intent.alloc != alloc.id);
    let ids: Vec<_> = now.live(&group.name).filter(is_ahead).map(|alloc| &*alloc.id).collect();
    if ids.is_empty() {
        return Ok(Plan::default());
    }
    let (settings, name, want) = (&record.settings, &group.name, now.want(group));
    let survey = GroupNow::new(name, want, seen, settings, record.excused());
    if let Some(why) = survey.dead_end() {
        return Err(Error::Other(why));
    }
    let (count, floor) = (ids.len(), settings.floor(want));
    let batch = settings.batch(want).min(want - floor);
    let how = if settings.scope.replace { "replace" } else { "restart in place" };
    let (plural, word, up) = (if count == 1 { "" } else { "s" }, up_word(survey.is_checked), survey.up());
    let text = format!(
        "{name}: {how} {count} allocation{plural}, {batch} at a time, keeping {floor} of {want} {word} ({up} now)"
    );
    say.fact(EventKind::Plan, &ids, &text);
    let has_unseen_checks = seen.iter().any(|seen| seen.has_unseen_checks);
    let kinds = [
        (floor == 0 && !now.job.is_batch()).then_some(RiskKind::NoFloor),
        has_unseen_checks.then_some(RiskKind::ConsulUnseen),
        (!has_unseen_checks && !survey.is_checked).then_some(RiskKind::NoCheck(settings.min_healthy_time)),
    ];
    let risks: Vec<_> = kinds.into_iter().flatten().map(|kind| Risk { group: name.clone(), kind }).collect();
    for risk in &risks {
        say.fact(EventKind::Warning, &[], &risk.in_plan());
    }
    for warning in shutdown_delay_warnings(group, &settings.scope) {
        say.fact(EventKind::Warning, &[], &format!("{name}: {warning}; --replace avoids that"));
    }
    let is_due = |alloc: &Alloc| record.is_due(alloc);
    let dead_end = match survey.next(is_due) {
        Step::Restart(_) => None,
        _ => survey.dead_end_without(unreplaced::count_in(unreplaced, group), is_due),
    };
    let batches = u32::try_from(count.div_ceil(batch.max(1))).unwrap_or(u32::MAX);
    // A replacement can start while the old allocation waits out its delay.
    let delay = if settings.scope.replace { Duration::ZERO } else { group.shutdown_delay() };
    // The driver sleeps for a tick before it can see a batch up, and for another before it begins the next one.
    let per_batch = (settings.min_healthy_time.0 + 2 * TICK).saturating_add(delay);
    let time = GroupTime { watch: time_to_watch(floor, seen), batches, per_batch };
    Ok(Plan { total: count, times: vec![time], risks, dead_end })
}

/// A restart in place honours neither kind of `shutdown_delay` in full.
fn shutdown_delay_warnings(group: &Group, scope: &Scope) -> Vec<String> {
    let mut warnings = Vec::new();
    if scope.replace {
        return warnings;
    }
    if !group.shutdown_delay().is_zero() {
        warnings.push("despite its shutdown_delay, Nomad registers its services while they restart".to_owned());
    }
    let restarted = group
        .delayed_tasks()
        .filter(|task| !group.is_brief(task) && (scope.tasks.is_empty() || scope.names_task(task)));
    warnings.extend(restarted.map(|task| {
        format!(
            "a restart in place skips the shutdown_delay of task {task}, so its ports close while they are registered"
        )
    }));
    warnings
}
