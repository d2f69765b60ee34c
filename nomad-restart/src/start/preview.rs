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
use crate::plan::Budget;
use crate::reading::Reading;
use crate::reporter::Reporter;
use crate::risk::{Risk, RiskKind};
use crate::run::TICK;
use crate::settings::{Period, Scope, Settings};
use crate::source::Source;

struct GroupPlan {
    time: GroupTime,
    risks: Vec<Risk>,
}

/// Warns of Consul's variables that have no effect. This precedes the first request to Consul, because the warnings can
/// explain why it fails.
pub fn warn_of_consul_settings(reporter: &Reporter, job: &Job) {
    if consul::is_configured() && job.task_groups.iter().any(|group| group.has_checks(Provider::Consul)) {
        for warning in consul_warnings() {
            reporter.report(EventKind::Warning, &[], &warning);
        }
    }
}

/// Prints the plan, and notes the token's expiry in the record. Returns the risks, which are repeated at the end.
pub fn print(
    api: &Api,
    reporter: &Reporter,
    decider: &mut Decider,
    reading: &Reading,
    unsettled: &[UnsettledSlot],
) -> Result<Vec<Risk>, Error> {
    let job = &reading.state.job;
    let warn = |text: &str| reporter.report(EventKind::Warning, &[], text);
    for slot in unsettled {
        warn(&slot.text);
    }
    for failed in &reading.unreplaced {
        failed.print(job, reporter);
    }
    let mut times = Vec::new();
    let mut risks = Vec::new();
    for group in &job.task_groups {
        let Some(plan) = print_group(reporter, decider, reading, group)? else {
            if reporter.verbose {
                reporter.report(EventKind::Skipped, &[], &format!("{}: nothing to restart in this group", group.name));
            }
            continue;
        };
        if let Some(wait) = decider.drains.wait_for(reading, group, &decider.record)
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
        if let Some(warning) = token.warning(expiry::shortest_time(&times, &decider.record, api.time())) {
            warn(&warning);
        }
    }
    Ok(risks)
}

/// Prints the plan for one group. Returns `None` if the group has nothing to restart.
fn print_group(
    reporter: &Reporter,
    decider: &Decider,
    reading: &Reading,
    group: &Group,
) -> Result<Option<GroupPlan>, Error> {
    let name = &group.name;
    let ids: Vec<_> = decider.record.remaining_allocs(&reading.state, name).map(|alloc| &*alloc.id).collect();
    if ids.is_empty() || decider.record.groups(&reading.state).all(|other| other.name != *name) {
        return Ok(None);
    }
    let settings = &decider.record.settings;
    let budget = decider.budget(group, reading);
    if let Some(why) = budget.why_impossible() {
        return Err(Error::Other(why));
    }
    check_intervals(reading, name, settings)?;
    let count = ids.len();
    let floor = budget.floor();
    let batch = settings.batch(budget.wanted_count).min(budget.wanted_count - floor);
    let how = if settings.scope.replace { "replace" } else { "restart in place" };
    let plural = if count == 1 { "" } else { "s" };
    let text = format!(
        "{name}: {how} {count} allocation{plural}, {batch} at a time, keeping {floor} of {} {} ({} now)",
        budget.wanted_count,
        up_word(budget.is_checked),
        budget.up()
    );
    reporter.report(EventKind::Plan, &ids, &text);
    let in_consul = confirmation_time(reading, name, Provider::Consul);
    let confirmation = in_consul.max(confirmation_time(reading, name, Provider::Nomad));
    if !confirmation.is_zero() && !settings.min_healthy_time.0.is_zero() {
        let text = format!(
            "{name}: each allocation must stay healthy for {}, and its checks take up to {} more to confirm that",
            settings.min_healthy_time,
            Period(confirmation)
        );
        reporter.report(EventKind::Note, &[], &text);
    }
    let risks = risks_of(name, &budget, reading, settings);
    for warning in risks.iter().map(Risk::in_plan).chain(budget.irreplaceable()) {
        reporter.report(EventKind::Warning, &[], &warning);
    }
    if settings.scope.replace
        && let Some(rules) = reading.observations_of(name).find_map(Observation::verdict_rules)
    {
        reporter.report(EventKind::Note, &[], &format!("{name}: its client judges each replacement by {rules}"));
    }
    for warning in shutdown_delay_warnings(group, &settings.scope) {
        reporter.report(EventKind::Warning, &[], &format!("{name}: {warning}; --replace avoids that"));
    }
    let batches = u32::try_from(count.div_ceil(batch.max(1))).unwrap_or(u32::MAX);
    let per_batch = time_per_batch(group, settings, in_consul);
    let time = GroupTime { watch: time_to_watch(floor, group, reading), batches, per_batch };
    Ok(Some(GroupPlan { time, risks }))
}

fn risks_of(group: &str, budget: &Budget, reading: &Reading, settings: &Settings) -> Vec<Risk> {
    let mut kinds = Vec::new();
    if budget.floor() == 0 && !reading.state.job.is_batch() {
        kinds.push(RiskKind::NoFloor);
    }
    if reading.observations_of(group).any(|observation| observation.has_unseen_checks) {
        kinds.push(RiskKind::ConsulUnseen);
    } else if !budget.is_checked {
        kinds.push(RiskKind::NoCheck(settings.min_healthy_time));
    }
    kinds.into_iter().map(|kind| Risk { group: group.to_owned(), kind }).collect()
}

/// Returns the shortest time that a batch can take. `in_consul` is the time that Consul's checks need to confirm
/// health.
fn time_per_batch(group: &Group, settings: &Settings, in_consul: Duration) -> Duration {
    // A replacement can start while the old allocation waits out its delay.
    let delay = if settings.scope.replace { Duration::ZERO } else { group.shutdown_delay() };
    // The driver sleeps for a tick before it can see a batch up, and for another before it begins the next one.
    let time = (settings.min_healthy_time.0 + 2 * TICK).saturating_add(delay);
    // Nomad's next result can come at once, but the wait for Consul always takes its whole time.
    if settings.min_healthy_time.0.is_zero() { time } else { time.saturating_add(in_consul) }
}

fn confirmation_time(reading: &Reading, group: &str, provider: Provider) -> Duration {
    reading.observations_of(group).map(|observation| observation.confirmation_time(provider)).max().unwrap_or_default()
}

/// Refuses a deadline that can pass before a check has run even once.
fn check_intervals(reading: &Reading, group: &str, settings: &Settings) -> Result<(), Error> {
    let deadline = settings.healthy_deadline;
    for observation in reading.observations_of(group).filter(|observation| !observation.has_unseen_checks) {
        let checks = observation.group.checks(Provider::Nomad).chain(observation.group.checks(Provider::Consul));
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

/// Warns that a restart in place fully honours neither the `shutdown_delay` of a group nor that of a task.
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
        .filter(|task| !group.is_ephemeral(task) && (scope.tasks.is_empty() || scope.names_task(task)));
    warnings.extend(restarted.map(|task| {
        format!(
            "a restart in place skips the shutdown_delay of task {task}, so its ports close while they are registered"
        )
    }));
    warnings
}
