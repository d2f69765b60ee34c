//! The restarts of one task in one allocation, with the client's reasons.

use serde::{Deserialize, Serialize};

use super::Mark;
use super::series::EventSeries;
use super::tasks::FailureRun;
use super::thresholds::{RESTARTS, ROUTINE_TEMPLATE_RESTARTS, TIME_TO_START};
use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::acts::tasks::RestartReason;
use crate::cluster::model::memory::TaskMemory;

/// A task restarts often once it has had this many separate reasons to.
const FREQUENT: usize = 3;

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
    /// The length of the series without routine restarts by a template. A crash loop, which is a problem of its own,
    /// counts once, together with the restarts by a template that interrupt it.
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
            reason: self.reason.filter(|_| self.reason == other.reason),
        }
    }

    /// Adds the restarts of allocations that have ended, unless those were over before these began.
    pub fn with_earlier(self, earlier: Option<Self>) -> Self {
        earlier.filter(|earlier| earlier.last.time >= self.first.time).map_or(self, |earlier| self.plus(earlier))
    }
}

impl RestartTrigger {
    pub(super) fn new(reason: RestartReason, at: Mark) -> Self {
        RestartTrigger { reason, at, issue: None, memory: None, is_repeated_failure: false }
    }

    pub(super) fn of_failure(reason: RestartReason, run: &FailureRun, at: Mark) -> Self {
        let issue = Some(run.issue.clone());
        RestartTrigger { reason, at, issue, memory: run.memory, is_repeated_failure: run.count > 1 }
    }

    fn counts_after(&self, previous: &RestartTrigger) -> bool {
        let follows_within = |time| self.at.is_within(time, previous.at);
        if self.reason == RestartReason::Template {
            let interrupts_crash_loop = previous.is_repeated_failure && follows_within(TIME_TO_START);
            return follows_within(ROUTINE_TEMPLATE_RESTARTS) && !interrupts_crash_loop;
        }
        !self.is_repeated_failure
    }

    /// The clause that follows "because".
    pub fn words(&self) -> String {
        match &self.issue {
            Some(issue) => format!("the task {}{}", issue.words(), TaskMemory::suffix(self.memory)),
            None => self.reason.words().to_owned(),
        }
    }
}

impl RestartHistory {
    pub(super) fn add(history: &mut Option<Box<Self>>, trigger: RestartTrigger, started: Mark) {
        let mut unrequested = history.take().and_then(|history| history.unrequested);
        if trigger.reason != RestartReason::Request {
            let series = EventSeries::with(unrequested.as_ref().map(|earlier| earlier.series), trigger.at, RESTARTS);
            let earlier = unrequested.filter(|_| series.count > 1);
            unrequested = Some(UnrequestedRestarts {
                series,
                has_one_reason: earlier
                    .as_ref()
                    .is_none_or(|old| old.has_one_reason && old.last.reason == trigger.reason),
                counted_restarts: earlier
                    .map_or(1, |earlier| earlier.counted_restarts + usize::from(trigger.counts_after(&earlier.last))),
                last: trigger.clone(),
            });
        }
        *history = Some(Box::new(RestartHistory { last: trigger, started, unrequested }));
    }

    /// A snapshot has room for only two restarts of a task, so there Nomad's own count of `restarts` shows the third.
    pub fn frequent(&self, restarts: u64) -> Option<&UnrequestedRestarts> {
        self.unrequested.as_ref().filter(|unrequested| {
            let EventSeries { first, count, .. } = unrequested.series;
            // The unseen restarts are probably like the seen ones, so they count only if all of those do.
            let has_lost_some = first.or_earlier && restarts > count as u64 && unrequested.counted_restarts == count;
            unrequested.counted_restarts + usize::from(has_lost_some) >= FREQUENT
        })
    }
}
