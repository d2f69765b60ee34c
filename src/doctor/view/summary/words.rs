//! The sentence of a status summary.

use jiff::Timestamp;

use super::StatusSummary;
use crate::cluster::acts::senders::sender_words;
use crate::cluster::acts::{Subject, job_name, short};
use crate::cluster::health::Mark;
use crate::cluster::health::evals::StatusHold;
use crate::cluster::health::restores::RevivedRun;
use crate::cluster::health::runs::{RunEnd, RunOutcome};
use crate::cluster::health::timeline::WorkingCount;
use crate::cluster::words::{Tense, counted, first_few, time_span, times};
use crate::doctor::checks::Symptom;
use crate::doctor::status::{
    DisconnectedCopies, HealthStatus, Idle, IdleAct, IdleReason, LastRestart, NoLaunch, ParentStatus, Working,
    WorkingChecks,
};
use crate::doctor::types::wording::{Audience, Wording};
use crate::doctor::view::clock::ViewClock;

impl StatusSummary {
    /// Says how a job stands without calling it healthy, because a warning could hide in a table that was not read.
    pub(super) fn sentence_without_all_clear(&self, clock: ViewClock) -> String {
        match (&self.subject, self.status.as_ref()) {
            (Subject::Job(key), Some(HealthStatus::Working(working))) if working.is_steady(clock.now) => {
                format!("{} {}", job_name(key), working.words(Some(working.since), false, clock))
            }
            (Subject::Job(key), Some(HealthStatus::Parent(parent))) => {
                format!("{} {}", job_name(key), parent.words(Some("has no known problem".to_owned()), clock))
            }
            _ => self.sentence(None, clock),
        }
    }

    /// `healthy_since` is `None` unless the object is healthy now.
    pub(super) fn sentence(&self, healthy_since: Option<Mark>, clock: ViewClock) -> String {
        let name = match &self.subject {
            Subject::Job(key) => job_name(key),
            Subject::Node(id, name) => format!("node {}", if name.is_empty() { short(id) } else { name.clone() }),
            Subject::Token(_, name) => format!("ACL token {name}"),
            Subject::Object(volume) if self.holders.is_some() => {
                format!("volume {}", volume.name)
            }
            other => other.to_string(),
        };
        let rest = match (&self.status, &self.holders, &self.subject) {
            (Some(status), ..) => status.words(healthy_since, self.allocs, clock),
            (_, Some(holders), _) if holders.is_empty() => "is not in use".to_owned(),
            (_, Some(holders), _) => {
                format!("is held by {}", first_few(&holders.iter().map(ToString::to_string).collect::<Vec<_>>()))
            }
            (.., Subject::Token(..)) => "has no problem; --by shows the problems that it caused".to_owned(),
            (.., Subject::Object(_)) => {
                "was not examined, because no check looks at such objects; `raftscope history` shows what happened to it"
                    .to_owned()
            }
            _ if clock.cites_entries => format!("does not exist at entry {}", clock.now.index),
            _ => "does not exist".to_owned(),
        };
        format!("{name} {rest}")
    }
}

fn moment(mark: Mark, clock: ViewClock) -> String {
    clock.moment(mark).unwrap_or_else(|| "an unknown time".to_owned())
}

/// `has been healthy since 11:09:21`, or `is healthy` if the evidence does not show since when.
fn lasting(state: &str, since: Mark, clock: ViewClock) -> String {
    if clock.is_unknown(since) {
        format!("is {state}")
    } else {
        format!("has been {state} since {}", moment(since, clock))
    }
}

/// For a start that only a snapshot shows. Its rows say how long the object has been in this state, but not which other
/// problems have come and gone since.
fn healthy_now(state: &str, since: Mark, clock: ViewClock) -> String {
    if clock.is_unknown(since) {
        return "is healthy".to_owned();
    }
    format!("is healthy, and {}", lasting(state, since, clock))
}

/// Returns the clause about the evaluation that keeps `job` pending.
pub(super) fn holding(hold: &StatusHold, job: &str, clock: ViewClock) -> String {
    let wait = match hold.until {
        Some(until) if clock.now.time.is_some_and(|now| now > until) => {
            format!(", and was due at {}", times::beside(until, clock.today))
        }
        Some(until) => format!(" until {}", times::beside(until, clock.today)),
        None => " while it is blocked".to_owned(),
    };
    format!("{} keeps {job} pending{wait}", hold.name())
}

fn with_working_count(words: &str, working_count: Option<&WorkingCount>) -> String {
    working_count
        .map_or_else(|| words.to_owned(), |working_count| format!("{words}: {}", working_count.words(Tense::Present)))
}

/// Returns the words that follow the name of a run which a restore has brought back.
pub(super) fn revival(run: &RevivedRun, clock: ViewClock) -> String {
    let end = match &run.end {
        Some(end) if end.outcome == RunOutcome::Succeeded => format!("succeeded at {}", moment(end.at, clock)),
        Some(end) => format!("{} (at {})", end.outcome.words(), moment(end.at, clock)),
        None => "had ended".to_owned(),
    };
    format!("{end}, but the restore of a backup at {} brought it back as unfinished", moment(run.restore, clock))
}

/// Returns the clause, with its separator, for a run that has gone on after this restore.
fn earlier_end(restore: Option<Mark>, clock: ViewClock) -> String {
    let Some(at) = restore else { return String::new() };
    format!("; it had ended before, and the restore of a backup at {} brought it back", moment(at, clock))
}

/// Returns the clauses that say if a batch job ran more or less often than it was asked to, each with its separator.
fn remarks_on(end: &RunEnd, clock: ViewClock) -> String {
    let mut text = earlier_end(end.revived, clock);
    if let Some(duplicate) = &end.duplicate {
        let alloc = short(&duplicate.alloc);
        let at = moment(duplicate.at, clock);
        text += &format!(
            "; work was done twice: allocation {alloc} reported success at {at}, and its replacement succeeded too"
        );
    }
    if let Some(entry) = end.resubmitted {
        let request =
            if clock.cites_entries { format!("the request in entry {entry}") } else { "a later request".into() };
        text += &format!("; {request} did not change the job, so Nomad did not run it again");
    }
    if let Some(hold) = &end.hold {
        text += &format!("; {}", holding(hold, "the job", clock));
    }
    text
}

impl HealthStatus {
    fn words(&self, healthy_since: Option<Mark>, allocs: Option<usize>, clock: ViewClock) -> String {
        let healthy = healthy_since.map(|since| lasting("healthy", since, clock));
        match self {
            HealthStatus::Working(working) => working.words(healthy_since, true, clock),
            HealthStatus::Deploying { working_count, setting, .. } => {
                let setting = setting.as_ref().map(|setting| format!("; {}", setting.words())).unwrap_or_default();
                with_working_count("is being deployed", working_count.as_ref()) + &setting
            }
            HealthStatus::Starting(working_count) => with_working_count("is starting", working_count.as_ref()),
            HealthStatus::BetweenRuns(working_count) => {
                with_working_count("waits for the restart of a task that exited with 0", working_count.as_ref())
            }
            HealthStatus::Degraded { since, working_count: None } => {
                format!("has not completed: it was interrupted at {}, and has not run again", moment(*since, clock))
            }
            HealthStatus::Degraded { since, working_count } => with_working_count(
                &format!("has lacked working allocations since {}", moment(*since, clock)),
                working_count.as_ref(),
            ),
            HealthStatus::Running { since, revived } => {
                format!("has been running since {}, and has not finished", moment(*since, clock))
                    + &earlier_end(*revived, clock)
            }
            HealthStatus::Revived(run) => revival(run, clock),
            HealthStatus::NeverPlaced => "never ran: it has ended without an allocation on any node".to_owned(),
            HealthStatus::Ended(Some(end)) if end.outcome == RunOutcome::Succeeded => {
                format!("has finished: it succeeded at {}{}", moment(end.at, clock), remarks_on(end, clock))
            }
            HealthStatus::Ended(Some(end)) => {
                format!(
                    "did not complete, and has not run again: at {}, it {}{}",
                    moment(end.at, clock),
                    end.outcome.words(),
                    remarks_on(end, clock)
                )
            }
            HealthStatus::Ended(None) => "has ended, but no allocation shows whether it did its work".to_owned(),
            HealthStatus::Parent(parent) => parent.words(healthy, clock),
            HealthStatus::Idle(idle) => idle.words(clock),
            HealthStatus::ReadyNode { since, is_backdated } => {
                let is_unexamined = *is_backdated && healthy_since == Some(*since);
                let healthy = if is_unexamined { Some(healthy_now("ready", *since, clock)) } else { healthy };
                let allocs = allocs.map(|count| format!(": it has {}", counted(count, "allocation")));
                healthy.unwrap_or_default() + &allocs.unwrap_or_default()
            }
            HealthStatus::UnreadyNode { status, is_retired: true } => format!("was drained, and is {status}"),
            HealthStatus::UnreadyNode { status, .. } => format!("is {status}"),
            HealthStatus::Unrecorded { since } => {
                let since = moment(healthy_since.unwrap_or(*since), clock);
                format!("is of unknown health, which this ledger did not record; it has had no problem since {since}")
            }
        }
    }
}

impl Working {
    fn words(&self, steady_since: Option<Mark>, is_all_clear: bool, clock: ViewClock) -> String {
        let state = match (steady_since, &self.checks) {
            (Some(since), WorkingChecks::None) if is_all_clear && since.or_earlier => {
                healthy_now("running", since, clock)
            }
            (Some(since), WorkingChecks::None) if is_all_clear => lasting("healthy", since, clock),
            (Some(since), _) => lasting("running", since, clock),
            (None, WorkingChecks::None) => {
                format!("has worked again since {}, but not yet steadily", moment(self.since, clock))
            }
            (None, _) => format!("has run again since {}, but not yet steadily", moment(self.since, clock)),
        };
        let mut text = with_working_count(&state, self.working_count.as_ref());
        if let Some(DisconnectedCopies { count, nodes, setting }) = &self.disconnected {
            text += &format!("; Nomad has no contact with {} on {nodes}", counted(*count, "replaced allocation"));
            text.extend(setting.iter().map(|setting| format!("; {}", setting.words())));
        }
        if let Some(rollback) = &self.rollback {
            let wording = Wording { tense: Tense::Past, audience: Audience::Program };
            text += &format!("; it {}", Symptom::from(rollback.clone()).phrase(wording).words());
        }
        if let Some(LastRestart { task, alloc, restarts, trigger }) = &self.restart {
            let often = if *restarts > 1 { format!(" {restarts} times, the last time") } else { String::new() };
            let at = moment(trigger.at, clock);
            let reason = trigger.words();
            text += &format!("; task {task} of allocation {alloc} was restarted{often} at {at}, because {reason}");
        }
        text + &self.checks.remark()
    }
}

impl WorkingChecks {
    /// Returns the clause that ends a status summary, with its separator.
    fn remark(&self) -> String {
        let place = match self {
            WorkingChecks::None | WorkingChecks::Unrecorded => return String::new(),
            WorkingChecks::Passing => return "; it passes its health checks".to_owned(),
            WorkingChecks::PartlyPassing => return "; not all of its health checks pass".to_owned(),
            WorkingChecks::Starting => return "; it has yet to pass its health checks".to_owned(),
            WorkingChecks::Unread => return "; it is unknown whether it passes its health checks".to_owned(),
            WorkingChecks::InNomad { command, in_consul: false } => format!("`{}`", command.line()),
            WorkingChecks::InNomad { command, in_consul: true } => format!("`{}` and Consul", command.line()),
            WorkingChecks::InConsul => "Consul".to_owned(),
        };
        format!("; the log does not show whether it passes its health checks, so see {place}")
    }
}

impl NoLaunch {
    fn words(self) -> &'static str {
        match self {
            NoLaunch::Disabled => "will not launch, because it is disabled (periodic.enabled = false)",
            NoLaunch::NeverDue => "will never launch, because no future date matches",
            NoLaunch::NotDispatched => "will not launch until it is dispatched, because it is also parameterized",
        }
    }
}

impl ParentStatus {
    /// Returns the clause about the runs that a restore has brought back.
    pub(super) fn revival(&self, clock: ViewClock) -> Option<String> {
        let revived = self.revived.as_ref()?;
        let mut clause = format!("its run {} {}", revived.example.id, revival(&revived.example, clock));
        if revived.others > 0 {
            clause += &format!(", together with {}", counted(revived.others, "other run"));
        }
        Some(clause)
    }

    /// Returns a sentence about the next launch, for an answer that has no status summary.
    pub(super) fn outlook(&self, scheduled: Option<Timestamp>, clock: ViewClock) -> Option<String> {
        if let Some(reason) = self.no_launch {
            return Some(format!("The job {}.", reason.words()));
        }
        let due = self.next_launch.filter(|due| clock.now.time.is_some_and(|now| now < *due)).or(scheduled)?;
        Some(format!("The next launch is due at {}.", times::beside(due, clock.today)))
    }

    fn words(&self, healthy: Option<String>, clock: ViewClock) -> String {
        let untried = || "has no problem, but the evidence has no run of it that succeeded".to_owned();
        let healthy = self.no_launch.map(|reason| reason.words().to_owned()).or(healthy);
        let are_all_revived = self.revived.as_ref().is_some_and(|revived| revived.others + 1 == self.live_runs);
        let mut text = match self.schedules.len() {
            1.. if self.no_launch.is_some() => healthy.unwrap_or_default(),
            0 if (self.live_runs == 0 && self.schedule.is_some()) || are_all_revived => healthy.unwrap_or_else(untried),
            0 => format!("{}: {} under way", healthy.unwrap_or_else(untried), counted(self.live_runs, "run")),
            1 => format!(
                "has no problem; its dispatch made the periodic job {}, which has not been stopped",
                self.schedules
            ),
            _ => {
                format!(
                    "has no problem; its dispatches made the periodic jobs {}, which have not been stopped",
                    self.schedules
                )
            }
        };
        if let Some(clause) = self.revival(clock) {
            text += &format!("; {clause}");
        }
        if let Some(run) = &self.held {
            text += &format!("; {}", holding(&run.hold, &format!("its ended run {}", run.id), clock));
        }
        if let Some(success) = self.last_success {
            text += &format!("; it last succeeded at {}", moment(success, clock));
        }
        if let Some(failed) = &self.failed {
            text +=
                &format!("; at {}, its run {} {}", moment(failed.end.at, clock), failed.id, failed.end.outcome.words());
        }
        if let Some(seconds) = self.late_by {
            text +=
                &format!("; its last scheduled launch was {} late", time_span(seconds.saturating_mul(1_000_000_000)));
        }
        if let Some(schedule) = &self.schedule {
            text += &format!("; its schedule is {schedule}");
        }
        if let Some(due) = self.next_launch {
            let tense = if clock.now.time.is_some_and(|now| now > due) { Tense::Past } else { Tense::Present };
            text += &format!(", and the next run {} due at {}", tense.is(), times::beside(due, None));
        }
        text
    }
}

impl Idle {
    fn words(&self, clock: ViewClock) -> String {
        let mut text = match self.reason {
            IdleReason::Stopped => "was stopped",
            IdleReason::RegisteredWithZero => "was registered with a count of 0",
            IdleReason::ScaledToZero => "was scaled to 0",
            IdleReason::HasZero => "has a count of 0",
            IdleReason::GroupScaledToZero => "had a group scaled to 0",
            IdleReason::WithoutNodes => {
                return "runs nowhere: no ready and eligible node is known to fit it".to_owned();
            }
            IdleReason::Purged => "was purged",
            IdleReason::Collected => "was garbage-collected",
            IdleReason::Gone => "was removed",
        }
        .to_owned();
        text += &match &self.act {
            Some(IdleAct { at, by: Some(sender) }) => format!(" by {} at {}", sender_words(sender), moment(*at, clock)),
            Some(IdleAct { at, by: None }) => format!(" at {}", moment(*at, clock)),
            None if clock.cites_entries => "; the entry that did it is unknown".to_owned(),
            None => String::new(),
        };
        if let Some(end) = &self.end {
            text += &format!("; at {}, it {}", moment(end.at, clock), end.outcome.words());
        }
        let verb = |count| if count == 1 { "has" } else { "have" };
        if self.stopping > 0 {
            text += &format!("; {} {} not ended yet", counted(self.stopping, "allocation"), verb(self.stopping));
        }
        if self.live_children > 0 {
            text += &format!("; {} of its children {} not ended", self.live_children, verb(self.live_children));
        }
        if let Some(hold) = &self.hold {
            text += &format!("; {}", holding(hold, "the job", clock));
        }
        text
    }
}
