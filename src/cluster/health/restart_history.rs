//! The restarts of one task in one allocation, with the client's reasons.

use serde::{Deserialize, Serialize};

use super::Mark;
use super::series::EventSeries;
use super::tasks::FailureStreak;
use super::thresholds::{RESTARTS, ROUTINE_TEMPLATE_RESTARTS, TIME_TO_START};
use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::acts::tasks::RestartReason;
use crate::cluster::model::memory::TaskMemory;

/// A task restarts often once this many of its restarts count. [`UnrequestedRestarts`] says which do.
const FREQUENT_RESTARTS: usize = 3;

/// What ended a run of a task that is to be restarted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RestartTrigger {
    pub reason: RestartReason,
    pub at: Mark,
    /// The failure, if the task crashed or a check made the client end it.
    #[serde(rename = "trouble", default, skip_serializing_if = "Option::is_none")]
    issue: Option<TaskIssue>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    memory: Option<TaskMemory>,
    /// The failure continues a crash loop.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_repeated_failure: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RestartHistory {
    pub last: RestartTrigger,
    pub started: Mark,
    pub unrequested: Option<UnrequestedRestarts>,
}

/// The latest series of restarts that nobody asked for.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UnrequestedRestarts {
    pub series: EventSeries,
    pub last: RestartTrigger,
    /// True if all restarts of the series had the reason of the last.
    pub has_one_reason: bool,
    /// The length of the series without routine restarts by a template. A crash loop is reported as a problem by
    /// itself, so it counts once, together with the restarts by a template that interrupt it.
    #[serde(rename = "occasions")]
    counted_restarts: usize,
}

/// The sum of several series of restarts that overlap, in the tasks and allocations of one job.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct RestartTally {
    pub count: usize,
    pub first: Mark,
    pub last: Mark,
    /// `None` unless all the restarts had one reason.
    pub reason: Option<RestartReason>,
}

impl RestartTally {
    pub fn of(restarts: &UnrequestedRestarts) -> Self {
        let EventSeries { count, first, last, .. } = restarts.series;
        RestartTally { count, first, last, reason: restarts.has_one_reason.then_some(restarts.last.reason) }
    }

    pub fn plus(self, other: Self) -> Self {
        RestartTally {
            count: self.count + other.count,
            first: self.first.earliest(other.first),
            last: std::cmp::max_by_key(self.last, other.last, |at| at.time),
            reason: if self.reason == other.reason { self.reason } else { None },
        }
    }

    /// Adds the `earlier` restarts, in allocations that have ended, unless they were over before these restarts began.
    pub fn with_earlier(self, earlier: Option<Self>) -> Self {
        match earlier {
            // An unknown time sorts before every known one.
            Some(earlier) if earlier.last.time >= self.first.time => self.plus(earlier),
            _ => self,
        }
    }
}

impl RestartTrigger {
    pub(super) fn new(reason: RestartReason, at: Mark) -> Self {
        RestartTrigger { reason, at, issue: None, memory: None, is_repeated_failure: false }
    }

    pub(super) fn of_failure(reason: RestartReason, run: &FailureStreak, at: Mark) -> Self {
        let issue = Some(run.issue.clone());
        RestartTrigger { reason, at, issue, memory: run.memory, is_repeated_failure: run.count > 1 }
    }

    /// Returns true if this restart counts separately from the `previous` one.
    fn counts_after(&self, previous: &RestartTrigger) -> bool {
        let follows_within = |time| self.at.is_within(time, previous.at);
        if self.reason == RestartReason::Template {
            let interrupts_crash_loop = previous.is_repeated_failure && follows_within(TIME_TO_START);
            return follows_within(ROUTINE_TEMPLATE_RESTARTS) && !interrupts_crash_loop;
        }
        !self.is_repeated_failure
    }

    /// Returns the reason as a clause that can follow "because".
    pub fn words(&self) -> String {
        match &self.issue {
            Some(issue) => format!("the task {}{}", issue.words(), TaskMemory::suffix(self.memory)),
            None => self.reason.words().to_owned(),
        }
    }
}

impl UnrequestedRestarts {
    /// Adds a restart to the `earlier` series, or begins a new series if that one is over.
    fn with(earlier: Option<Self>, trigger: &RestartTrigger) -> Self {
        let series = EventSeries::with(earlier.as_ref().map(|earlier| earlier.series), trigger.at, RESTARTS);
        let last = trigger.clone();
        match earlier {
            Some(earlier) if series.count > 1 => UnrequestedRestarts {
                series,
                last,
                has_one_reason: earlier.has_one_reason && earlier.last.reason == trigger.reason,
                counted_restarts: earlier.counted_restarts + usize::from(trigger.counts_after(&earlier.last)),
            },
            _ => UnrequestedRestarts { series, last, has_one_reason: true, counted_restarts: 1 },
        }
    }
}

impl RestartHistory {
    pub(super) fn add(history: &mut Option<Box<Self>>, trigger: RestartTrigger, started: Mark) {
        let mut unrequested = history.take().and_then(|history| history.unrequested);
        if trigger.reason != RestartReason::Request {
            unrequested = Some(UnrequestedRestarts::with(unrequested, &trigger));
        }
        *history = Some(Box::new(RestartHistory { last: trigger, started, unrequested }));
    }

    /// Returns the unrequested restarts if they are frequent. The events in a snapshot have room for only two restarts
    /// of a task, so there Nomad's count of `restarts` shows the third.
    pub fn frequent(&self, restarts: u64) -> Option<&UnrequestedRestarts> {
        self.unrequested.as_ref().filter(|unrequested| {
            let EventSeries { first, count, .. } = unrequested.series;
            // The unseen restarts are probably like the seen ones, so they count only if all of those do.
            let has_lost_some = first.or_earlier && restarts > count as u64 && unrequested.counted_restarts == count;
            unrequested.counted_restarts + usize::from(has_lost_some) >= FREQUENT_RESTARTS
        })
    }
}
