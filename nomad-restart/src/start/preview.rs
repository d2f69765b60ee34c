//! Prints the plan of a restart, with its warnings.

use std::time::Duration;

use raftscope_client::environment::consul_warnings;

use crate::api::Api;
use crate::consul;
use crate::decide::{Decider, UnsettledSlot, time_to_watch};
use crate::drain::DrainWait;
use crate::event::EventKind;
use crate::expiry::{self, GroupTime};
use crate::health::{Observation, up_word};
use crate::http::Error;
use crate::model::{Group, Job, Provider};
use crate::reading::Reading;
use crate::reporter::Say;
use crate::risk::{Risk, RiskKind};
use crate::run::TICK;
use crate::settings::{Period, Scope, Settings};
use crate::source::Source;

struct GroupPlan {
    time: GroupTime,
    risks: Vec<Risk>,
}

/// These warnings precede the first request to Consul, because they can explain why it fails.
pub fn warn_of_consul_settings(say: &Say, job: &Job) {
    if consul::is_configured() && job.task_groups.iter().any(|group| group.has_checks(Provider::Consul)) {
        for warning in consul_warnings() {
            say.fact(EventKind::Warning, &[], &warning);
        }
    }
}

/// Prints the plan, and notes the token's expiry. Returns the risks that the last lines have to repeat.
pub fn print(
    api: &Api,
    say: &Say,
    decider: &mut Decider,
    reading: &Reading,
    unsettled: &[UnsettledSlot],
) -> Result<Vec<Risk>, Error> {
    let job = &reading.now.job;
    let warn = |text: &str| say.fact(EventKind::Warning, &[], text);
    for slot in unsettled {
        warn(&slot.text);
    }
    for failed in &reading.unreplaced {
        failed.print(job, say);
    }
    let mut times = Vec::new();
    let mut risks = Vec::new();
    for group in &job.task_groups {
        let Some(plan) = print_group(say, decider, reading, group)? else {
            if say.verbose {
                say.fact(EventKind::Skipped, &[], &format!("{}: nothing to restart in this group", group.name));
            }
            continue;
        };
        if let Some(wait) = decider.drains.look(reading, group, &decider.record)
            && !matches!(wait, DrainWait::NextStop)
        {
            warn(&format!("the restart has to wait for {}", wait.subject(&group.name)));
        }
        times.push(plan.time);
        risks.extend(plan.risks);
    }
    if reading.nodes.is_none() && !times.is_empty() {
        warn("the token cannot read nodes, so a drain shows only once it stops an allocation");
    }
    for key in decider.record.excused() {
        warn(&format!("readiness check {key} passes nowhere; it gates nothing until it does"));
    }
    if let Some(token) = api.token_expiry() {
        decider.record.token_expires = Some(token.time);
        if let Some(warning) = token.warning(expiry::least_time(&times, &decider.record, api.time())) {
            warn(&warning);
        }
    }
    Ok(risks)
}

/// Returns `None` if the group has nothing to restart.
fn print_group(say: &Say, decider: &Decider, reading: &Reading, group: &Group) -> Result<Option<GroupPlan>, Error> {
    let name = &group.name;
    let ids: Vec<_> = decider.record.still_ahead(&reading.now, name).map(|alloc| &*alloc.id).collect();
    if ids.is_empty() || decider.record.groups(&reading.now).all(|other| other.name != *name) {
        return Ok(None);
    }
    let settings = &decider.record.settings;
    let budget = decider.budget(group, reading);
    if let Some(why) = budget.dead_end() {
        return Err(Error::Other(why));
    }
    check_intervals(reading, name, settings)?;
    let count = ids.len();
    let floor = budget.floor();
    let batch = settings.batch(budget.want).min(budget.want - floor);
    let how = if settings.scope.replace { "replace" } else { "restart in place" };
    let plural = if count == 1 { "" } else { "s" };
    let text = format!(
        "{name}: {how} {count} allocation{plural}, {batch} at a time, keeping {floor} of {} {} ({} now)",
        budget.want,
        up_word(budget.is_checked),
        budget.up()
    );
    say.fact(EventKind::Plan, &ids, &text);
    let in_consul = confirmation_time(reading, name, Provider::Consul);
    let confirmation = in_consul.max(confirmation_time(reading, name, Provider::Nomad));
    if !confirmation.is_zero() && !settings.min_healthy_time.0.is_zero() {
        let text = format!(
            "{name}: each allocation must stay healthy for {}, and its checks take up to {} more to confirm that",
            settings.min_healthy_time,
            Period(confirmation)
        );
        say.fact(EventKind::Note, &[], &text);
    }
    let has_unseen_checks = reading.observations_of(name).any(|seen| seen.has_unseen_checks);
    let kinds = [
        (floor == 0 && !reading.now.job.is_batch()).then_some(RiskKind::NoFloor),
        has_unseen_checks.then_some(RiskKind::ConsulUnseen),
        (!has_unseen_checks && !budget.is_checked).then_some(RiskKind::NoCheck(settings.min_healthy_time)),
    ];
    let risks: Vec<_> = kinds.into_iter().flatten().map(|kind| Risk { group: name.clone(), kind }).collect();
    for warning in risks.iter().map(Risk::in_plan).chain(budget.irreplaceable()) {
        say.fact(EventKind::Warning, &[], &warning);
    }
    if settings.scope.replace
        && let Some(rules) = reading.observations_of(name).find_map(Observation::verdict_rules)
    {
        say.fact(EventKind::Note, &[], &format!("{name}: its client judges each replacement by {rules}"));
    }
    for warning in shutdown_delay_warnings(group, &settings.scope) {
        say.fact(EventKind::Warning, &[], &format!("{name}: {warning}; --replace avoids that"));
    }
    let batches = u32::try_from(count.div_ceil(batch.max(1))).unwrap_or(u32::MAX);
    // A replacement can start while the old allocation waits out its delay.
    let delay = if settings.scope.replace { Duration::ZERO } else { group.shutdown_delay() };
    // The driver sleeps for a tick before it can see a batch up, and for another before it begins the next one.
    let mut per_batch = (settings.min_healthy_time.0 + 2 * TICK).saturating_add(delay);
    // Nomad's next result can come at once, but the wait for Consul always takes its whole time.
    if !settings.min_healthy_time.0.is_zero() {
        per_batch = per_batch.saturating_add(in_consul);
    }
    Ok(Some(GroupPlan { time: GroupTime { watch: time_to_watch(floor, group, reading), batches, per_batch }, risks }))
}

fn confirmation_time(reading: &Reading, group: &str, provider: Provider) -> Duration {
    reading.observations_of(group).map(|seen| seen.confirmation_time(provider)).max().unwrap_or_default()
}

/// Refuses a deadline that can pass before a check has run even once.
fn check_intervals(reading: &Reading, group: &str, settings: &Settings) -> Result<(), Error> {
    let deadline = settings.healthy_deadline;
    for seen in reading.observations_of(group).filter(|seen| !seen.has_unseen_checks) {
        let checks = seen.group.checks(Provider::Nomad).chain(seen.group.checks(Provider::Consul));
        let Some(slowest) = checks.map(|spec| spec.check).max_by_key(|check| check.interval()) else { continue };
        let interval = Period(slowest.interval());
        if interval.0 > deadline.0 {
            return Err(Error::Other(format!(
                "{group}: a check ({}) has an interval of {interval}, so it may not run within --healthy-deadline \
                 {deadline}; use a --healthy-deadline longer than {interval}",
                slowest.name
            )));
        }
    }
    Ok(())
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
