//! Describes job restarts and shortfalls. A shortfall is a period in which too few allocations of a job ran.

use super::acts::line;
use super::{Event, counted, time_span};
use crate::cluster::acts::{
    ActSummary, Horizon, RestartSummary, RunChange, RunVerb, RunningCount, ShortfallCause, ShortfallOutcome,
    ShortfallSummary, short,
};

pub(super) fn summary(summary: &ActSummary) -> Event {
    match summary {
        ActSummary::Restarted(restart) => line("restarted", restarted(restart)),
        ActSummary::Shortfall(summary) => shortfall(summary),
    }
}

fn restarted(restart: &RestartSummary) -> String {
    let what = match restart.replaced {
        Some(count) => format!("{} replaced", counted(count, "allocation")),
        None => "restarted in place".to_owned(),
    };
    let is_intervention = |change: &&RunChange| {
        change.verb.is_interruption() || matches!(change.verb, RunVerb::Resumed | RunVerb::TakenOver)
    };
    let mut outcome: Vec<String> = restart.changes.iter().filter(is_intervention).map(run_change).collect();
    let is_interrupted = restart.changes.last().is_some_and(|last| last.verb.is_interruption());
    if !is_interrupted {
        match restart.status.as_deref() {
            Some("complete") if !restart.is_driven => {}
            Some(status) => outcome.push(status.to_owned()),
            None => outcome.push("ending unknown".to_owned()),
        }
    }
    let outcome: String = outcome.iter().map(|change| format!("; {change}")).collect();
    format!("{what}{}{}{outcome}", pace(restart), lowest_count(restart))
}

/// Describes the lowest count of running allocations. If only parts of the restart were seen, no count is certain to be
/// the lowest, except for 0.
fn lowest_count(restart: &RestartSummary) -> String {
    let group = restart.group.as_ref().map(|group| format!(" {group}")).unwrap_or_default();
    match restart.lowest_seen() {
        Some(RunningCount { running: 0, wanted }) => format!("; down to 0 of {wanted}{group} running"),
        Some(RunningCount { running, wanted }) if restart.least.is_some() => {
            format!("; at least {running} of {wanted}{group} running (not necessarily serving)")
        }
        _ => String::new(),
    }
}

/// Describes the batch size. That is only how many allocations were asked to restart at once, so more can be down if
/// batches overlap.
fn pace(restart: &RestartSummary) -> String {
    let Some(size) = restart.batch_size else { return String::new() };
    let down = restart.lowest_seen().and_then(|least| u64::try_from(least.wanted.saturating_sub(least.running)).ok());
    match down {
        Some(down) if down > size => {
            let took = restart.nanos.map(|nanos| format!(", which took {}", time_span(nanos))).unwrap_or_default();
            let may_be_more = restart.least_in_parts.is_some_and(|least| least.running > 0);
            let or_more = if may_be_more { " or more" } else { "" };
            format!("{took}; requested in batches of {size}, but {down}{or_more} were down together")
        }
        _ => format!(", {size} at a time"),
    }
}

/// Describes a change of a restart's status, as in `paused by alice`.
pub(crate) fn run_change(change: &RunChange) -> String {
    let verb = match change.verb {
        RunVerb::Started => "started",
        RunVerb::Paused => "paused",
        RunVerb::Resumed => "resumed",
        RunVerb::TakenOver => "taken over",
        RunVerb::Cancelled => "cancelled",
        RunVerb::Failed => return "failed".to_owned(),
        RunVerb::Completed => return "completed".to_owned(),
    };
    if change.by.is_empty() { verb.to_owned() } else { format!("{verb} by {}", change.by) }
}

fn shortfall(shortfall: &ShortfallSummary) -> Event {
    let ShortfallSummary {
        group,
        least: RunningCount { running, wanted },
        unknown,
        counts_working,
        has_varied,
        is_partial,
        times,
        outcome,
        cause,
    } = shortfall;
    let down_to = if *has_varied || *times > 1 { "down to " } else { "" };
    let often = if *times > 1 { format!(" in all, {times} times") } else { String::new() };
    let group_after = |prefix: &str| group.as_ref().map(|group| format!("{prefix}{group}")).unwrap_or_default();
    let state = match cause {
        _ if *unknown > 0 => "known to work",
        Some(ShortfallCause::FailedChecks(_)) => "working",
        _ if *counts_working => "with all tasks running",
        _ => "running",
    };
    let running = format!("{down_to}{running} of {wanted}{} {state}", group_after(" "));
    let at_least = if *is_partial { "at least " } else { "" };
    let lasted = |nanos: &Option<i64>| {
        nanos.map_or("an unknown time".to_owned(), |nanos| at_least.to_owned() + &time_span(nanos))
    };
    let what = match outcome {
        ShortfallOutcome::Began if *unknown > 0 => format!("too few allocations{} known to work", group_after(" of ")),
        ShortfallOutcome::Began => format!("too few allocations{} running", group_after(" of ")),
        ShortfallOutcome::Lasted { nanos } => format!("{running} for {}{often}", lasted(nanos)),
        ShortfallOutcome::Open(horizon) if !down_to.is_empty() => {
            let end = match horizon {
                Horizon::Log => "the end of the log".to_owned(),
                Horizon::Range => "the end of the range".to_owned(),
                Horizon::Entry(last) => format!("entry {last}"),
            };
            format!("{running}, and not recovered by {end}")
        }
        ShortfallOutcome::Open(Horizon::Log) => format!("{running} to the end of the log"),
        ShortfallOutcome::Open(Horizon::Range) => format!("{running} to the end of the range"),
        ShortfallOutcome::Open(Horizon::Entry(last)) => format!("{running} at least until entry {last}"),
        ShortfallOutcome::Ended { nanos } => {
            return line("shortfall_ended", format!("shortfall ended: {running} for {}{often}", lasted(nanos)));
        }
    };
    let cause = cause.as_ref().map(|cause| format!(", {}", shortfall_cause(cause, *times)));
    line("shortfall", what + &cause.unwrap_or_default())
}

fn shortfall_cause(cause: &ShortfallCause, times: usize) -> String {
    let alloc = |id| if times > 1 { "allocations".to_owned() } else { format!("allocation {}", short(id)) };
    match cause {
        ShortfallCause::Drain(node) => format!("during the drain of node {}", node.name),
        ShortfallCause::LostNode(node) => format!("after node {} was lost", node.name),
        ShortfallCause::Deployment { version, has_failed } => {
            format!("during the deployment of version {version}{}", if *has_failed { ", which failed" } else { "" })
        }
        ShortfallCause::StoppedByScheduler(id) => format!("after the scheduler stopped {}", alloc(id)),
        ShortfallCause::Preemption(id) => format!("after the preemption of {}", alloc(id)),
        ShortfallCause::Request(id) => format!("after the stop of {}", alloc(id)),
        ShortfallCause::Failure(id) => format!("after {} failed", alloc(id)),
        ShortfallCause::Restart(id) => format!("while {} restarted", alloc(id)),
        ShortfallCause::FailedChecks(id) => format!("because {} did not pass the health checks", alloc(id)),
        ShortfallCause::End(id) => format!("after {} ended", alloc(id)),
    }
}
