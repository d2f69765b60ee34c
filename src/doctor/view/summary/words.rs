//! Words a status summary. Most functions return a predicate, to which the name of the object is added last.

use jiff::Timestamp;

use super::{StatusSummary, StatusWords};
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
    /// Describes a job without calling it healthy, because a warning could hide in a table that was not read.
    pub(super) fn words_without_all_clear(&self, clock: ViewClock) -> StatusWords {
        match (&self.subject, self.status.as_ref()) {
            (Subject::Job(key), Some(HealthStatus::Working(working))) if working.is_steady(clock.now) => {
                working.words(Some(working.since), false, clock).about(&job_name(key))
            }
            (Subject::Job(key), Some(HealthStatus::Parent(parent))) => {
                parent.words(Some("has no known problem".to_owned()), clock).about(&job_name(key))
            }
            _ => self.words(None, clock),
        }
    }

    /// `healthy_since` is `None` unless the object is healthy now.
    pub(super) fn words(&self, healthy_since: Option<Mark>, clock: ViewClock) -> StatusWords {
        let name = match &self.subject {
            Subject::Job(key) => job_name(key),
            Subject::Node(id, name) => format!("node {}", if name.is_empty() { short(id) } else { name.clone() }),
            Subject::Token(_, name) => format!("ACL token {name}"),
            Subject::Object(volume) if self.holders.is_some() => {
                format!("volume {}", volume.name)
            }
            other => other.to_string(),
        };
        match &self.status {
            Some(status) => status.words(healthy_since, self.allocs, clock).about(&name),
            None => self.words_without_status(clock).about(&name),
        }
    }

    fn words_without_status(&self, clock: ViewClock) -> StatusWords {
        match (&self.holders, &self.subject) {
            (Some(holders), _) if holders.is_empty() => StatusWords::new("is not in use"),
            (Some(holders), _) => {
                let names: Vec<_> = holders.iter().map(ToString::to_string).collect();
                StatusWords::new(format!("is held by {}", first_few(&names)))
            }
            (None, Subject::Token(..)) => {
                let mut words = StatusWords::new("has no problem");
                words.add("Hint", "--by shows the problems that it caused");
                words
            }
            (None, Subject::Object(_)) => {
                let mut words = StatusWords::new("was not examined, because no check looks at such objects");
                words.add("Hint", "`raftscope history` shows what happened to it");
                words
            }
            _ if clock.cites_entries => StatusWords::new(format!("does not exist at entry {}", clock.now.index)),
            _ => StatusWords::new("does not exist"),
        }
    }
}

/// Returns `has been healthy since 11:09:21`, or `is healthy` if the evidence does not show since when.
fn lasting(state: &str, since: Mark, clock: ViewClock) -> String {
    if clock.is_unknown(since) {
        format!("is {state}")
    } else {
        format!("has been {state} since {}", clock.moment_or_unknown(since))
    }
}

/// Words a healthy state whose start only a snapshot shows. Its rows say how long the object has been in this state, but
/// not which other problems have come and gone since.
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

fn with_working_count(state: &str, working_count: Option<&WorkingCount>) -> StatusWords {
    match working_count {
        Some(count) => StatusWords::new(format!("{state}: {}", count.words(Tense::Present))),
        None => StatusWords::new(state),
    }
}

/// Returns the words that follow the name of a run which a restore has brought back.
pub(super) fn revival(run: &RevivedRun, clock: ViewClock) -> String {
    let end = match &run.end {
        Some(end) if end.outcome == RunOutcome::Succeeded => {
            format!("succeeded at {}", clock.moment_or_unknown(end.at))
        }
        Some(end) => format!("{} (at {})", end.outcome.words(), clock.moment_or_unknown(end.at)),
        None => "had ended".to_owned(),
    };
    format!(
        "{end}, but the restore of a backup at {} brought it back as unfinished",
        clock.moment_or_unknown(run.restore)
    )
}

/// Adds that a run had already ended, if a restore has brought it back.
fn add_earlier_end(words: &mut StatusWords, restore: Option<Mark>, clock: ViewClock) {
    if let Some(at) = restore {
        let clause = format!(
            "it had ended before, and the restore of a backup at {} brought it back",
            clock.moment_or_unknown(at)
        );
        words.add("Restore", clause);
    }
}

/// Describes the end of a batch job, and whether it ran more or less often than it was asked to.
fn end_of_run(end: &RunEnd, clock: ViewClock) -> StatusWords {
    let at = clock.moment_or_unknown(end.at);
    let mut words = StatusWords::new(if end.outcome == RunOutcome::Succeeded {
        format!("has finished: it succeeded at {at}")
    } else {
        format!("did not complete, and has not run again: at {at}, it {}", end.outcome.words())
    });
    add_earlier_end(&mut words, end.revived, clock);
    if let Some(duplicate) = &end.duplicate {
        let alloc = short(&duplicate.alloc);
        let at = clock.moment_or_unknown(duplicate.at);
        let clause = format!(
            "work was done twice: allocation {alloc} reported success at {at}, and its replacement succeeded too"
        );
        words.add("Detail", clause);
    }
    if let Some(entry) = end.resubmitted {
        let request =
            if clock.cites_entries { format!("the request in entry {entry}") } else { "a later request".into() };
        words.add("Detail", format!("{request} did not change the job, so Nomad did not run it again"));
    }
    if let Some(hold) = &end.hold {
        words.add("Detail", holding(hold, "the job", clock));
    }
    words
}

impl HealthStatus {
    fn words(&self, healthy_since: Option<Mark>, allocs: Option<usize>, clock: ViewClock) -> StatusWords {
        let healthy = healthy_since.map(|since| lasting("healthy", since, clock));
        match self {
            HealthStatus::Working(working) => working.words(healthy_since, true, clock),
            HealthStatus::Deploying { working_count, setting, .. } => {
                let mut words = with_working_count("is being deployed", working_count.as_ref());
                if let Some(setting) = setting {
                    words.add("Setting", setting.words());
                }
                words
            }
            HealthStatus::Starting(working_count) => with_working_count("is starting", working_count.as_ref()),
            HealthStatus::BetweenRuns(working_count) => {
                with_working_count("waits for the restart of a task that exited with 0", working_count.as_ref())
            }
            HealthStatus::Degraded { since, working_count: None } => StatusWords::new(format!(
                "has not completed: it was interrupted at {}, and has not run again",
                clock.moment_or_unknown(*since)
            )),
            HealthStatus::Degraded { since, working_count } => with_working_count(
                &format!("has lacked working allocations since {}", clock.moment_or_unknown(*since)),
                working_count.as_ref(),
            ),
            HealthStatus::Running { since, revived } => {
                let since = clock.moment_or_unknown(*since);
                let mut words = StatusWords::new(format!("has been running since {since}, and has not finished"));
                add_earlier_end(&mut words, *revived, clock);
                words
            }
            HealthStatus::Revived(run) => StatusWords::new(revival(run, clock)),
            HealthStatus::NeverPlaced => StatusWords::new("never ran: it has ended without an allocation on any node"),
            HealthStatus::Ended(Some(end)) => end_of_run(end, clock),
            HealthStatus::Ended(None) => StatusWords::new("has ended, but no allocation shows whether it did its work"),
            HealthStatus::Parent(parent) => parent.words(healthy, clock),
            HealthStatus::Idle(idle) => idle.words(clock),
            HealthStatus::ReadyNode { since, is_backdated } => {
                let is_unexamined = *is_backdated && healthy_since == Some(*since);
                let healthy = if is_unexamined { Some(healthy_now("ready", *since, clock)) } else { healthy };
                let allocs = allocs.map(|count| format!(": it has {}", counted(count, "allocation")));
                StatusWords::new(healthy.unwrap_or_default() + &allocs.unwrap_or_default())
            }
            HealthStatus::UnreadyNode { status, is_retired: true } => {
                StatusWords::new(format!("was drained, and is {status}"))
            }
            HealthStatus::UnreadyNode { status, .. } => StatusWords::new(format!("is {status}")),
            HealthStatus::Unrecorded { since } => {
                let since = clock.moment_or_unknown(healthy_since.unwrap_or(*since));
                let mut words = StatusWords::new("is of unknown health, which this ledger did not record");
                words.add("History", format!("it has had no problem since {since}"));
                words
            }
        }
    }
}

impl Working {
    fn words(&self, steady_since: Option<Mark>, is_all_clear: bool, clock: ViewClock) -> StatusWords {
        let state = match (steady_since, &self.checks) {
            (Some(since), WorkingChecks::None) if is_all_clear && since.or_earlier => {
                healthy_now("running", since, clock)
            }
            (Some(since), WorkingChecks::None) if is_all_clear => lasting("healthy", since, clock),
            (Some(since), _) => lasting("running", since, clock),
            (None, WorkingChecks::None) => {
                format!("has worked again since {}, but not yet steadily", clock.moment_or_unknown(self.since))
            }
            (None, _) => format!("has run again since {}, but not yet steadily", clock.moment_or_unknown(self.since)),
        };
        let mut words = with_working_count(&state, self.working_count.as_ref());
        if let Some(DisconnectedCopies { count, nodes, setting }) = &self.disconnected {
            words.add(
                "Detail",
                format!("Nomad has no contact with {} on {nodes}", counted(*count, "replaced allocation")),
            );
            if let Some(setting) = setting {
                words.add("Setting", setting.words());
            }
        }
        if let Some(rollback) = &self.rollback {
            let wording = Wording { tense: Tense::Past, audience: Audience::Program };
            words.add("History", format!("it {}", Symptom::from(rollback.clone()).phrase(wording).words()));
        }
        if let Some(LastRestart { task, alloc, restarts, trigger }) = &self.restart {
            let often = if *restarts > 1 { format!(" {restarts} times, the last time") } else { String::new() };
            let at = clock.moment_or_unknown(trigger.at);
            let reason = trigger.words();
            words.add(
                "Restart",
                format!("task {task} of allocation {alloc} was restarted{often} at {at}, because {reason}"),
            );
        }
        if let Some(clause) = self.checks.clause() {
            words.add("Checks", clause);
        }
        words
    }
}

impl WorkingChecks {
    /// Says whether the job passes its health checks, or where to find that out.
    fn clause(&self) -> Option<String> {
        let see = |place: &str| format!("the log does not show whether it passes its health checks, so see {place}");
        Some(match self {
            WorkingChecks::None | WorkingChecks::Unrecorded => return None,
            WorkingChecks::Passing => "it passes its health checks".to_owned(),
            WorkingChecks::PartlyPassing => "not all of its health checks pass".to_owned(),
            WorkingChecks::Starting => "it has yet to pass its health checks".to_owned(),
            WorkingChecks::Unread => "it is unknown whether it passes its health checks".to_owned(),
            WorkingChecks::InNomad { command, in_consul: false } => see(&format!("`{}`", command.line())),
            WorkingChecks::InNomad { command, in_consul: true } => see(&format!("`{}` and Consul", command.line())),
            WorkingChecks::InConsul => see("Consul"),
        })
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

    /// Returns the first words about a parent. `healthy` is the predicate for one that is known to be healthy.
    fn first_words(&self, healthy: Option<String>) -> StatusWords {
        let untried = || "has no problem, but the evidence has no run of it that succeeded".to_owned();
        let healthy = self.no_launch.map(|reason| reason.words().to_owned()).or(healthy);
        let are_all_revived = self.revived.as_ref().is_some_and(|revived| revived.others + 1 == self.live_runs);
        let schedules = &self.schedules;
        match schedules.len() {
            1.. if self.no_launch.is_some() => StatusWords::new(healthy.unwrap_or_default()),
            0 if (self.live_runs == 0 && self.schedule.is_some()) || are_all_revived => {
                StatusWords::new(healthy.unwrap_or_else(untried))
            }
            0 => StatusWords::new(format!(
                "{}: {} under way",
                healthy.unwrap_or_else(untried),
                counted(self.live_runs, "run")
            )),
            count => {
                let mut words = StatusWords::new("has no problem");
                let clause = if count == 1 {
                    format!("its dispatch made the periodic job {schedules}, which has not been stopped")
                } else {
                    format!("its dispatches made the periodic jobs {schedules}, which have not been stopped")
                };
                words.add("Detail", clause);
                words
            }
        }
    }

    fn words(&self, healthy: Option<String>, clock: ViewClock) -> StatusWords {
        let mut words = self.first_words(healthy);
        if let Some(clause) = self.revival(clock) {
            words.add("Restore", clause);
        }
        if let Some(run) = &self.held {
            words.add("Detail", holding(&run.hold, &format!("its ended run {}", run.id), clock));
        }
        if let Some(success) = self.last_success {
            words.add("History", format!("it last succeeded at {}", clock.moment_or_unknown(success)));
        }
        if let Some(failed) = &self.failed {
            let at = clock.moment_or_unknown(failed.end.at);
            words.add("Failure", format!("at {at}, its run {} {}", failed.id, failed.end.outcome.words()));
        }
        if let Some(seconds) = self.late_by {
            let delay = time_span(seconds.saturating_mul(1_000_000_000));
            words.add("Delay", format!("its last scheduled launch was {delay} late"));
        }
        if let Some(schedule) = &self.schedule {
            words.add("Launch", format!("its schedule is {schedule}"));
        }
        if let Some(due) = self.next_launch {
            let tense = if clock.now.time.is_some_and(|now| now > due) { Tense::Past } else { Tense::Present };
            words.continue_with(&format!(", and the next run {} due at {}", tense.is(), times::beside(due, None)));
        }
        words
    }
}

impl Idle {
    fn words(&self, clock: ViewClock) -> StatusWords {
        let mut words = StatusWords::new(match self.reason {
            IdleReason::Stopped => "was stopped",
            IdleReason::RegisteredWithZero => "was registered with a count of 0",
            IdleReason::ScaledToZero => "was scaled to 0",
            IdleReason::HasZero => "has a count of 0",
            IdleReason::GroupScaledToZero => "had a group scaled to 0",
            IdleReason::WithoutNodes => {
                return StatusWords::new("runs nowhere: no ready and eligible node is known to fit it");
            }
            IdleReason::Purged => "was purged",
            IdleReason::Collected => "was garbage-collected",
            IdleReason::Gone => "was removed",
        });
        if let Some(IdleAct { at, by }) = &self.act {
            let by = by.as_ref().map(|sender| format!(" by {}", sender_words(sender))).unwrap_or_default();
            words.continue_with(&format!("{by} at {}", clock.moment_or_unknown(*at)));
        } else if clock.cites_entries {
            words.add("Detail", "the entry that did it is unknown");
        }
        if let Some(end) = &self.end {
            words.add("History", format!("at {}, it {}", clock.moment_or_unknown(end.at), end.outcome.words()));
        }
        let verb = |count| if count == 1 { "has" } else { "have" };
        if self.stopping > 0 {
            let allocs = counted(self.stopping, "allocation");
            words.add("Detail", format!("{allocs} {} not ended yet", verb(self.stopping)));
        }
        if self.live_children > 0 {
            words.add(
                "Detail",
                format!("{} of its children {} not ended", self.live_children, verb(self.live_children)),
            );
        }
        if let Some(hold) = &self.hold {
            words.add("Detail", holding(hold, "the job", clock));
        }
        words
    }
}
