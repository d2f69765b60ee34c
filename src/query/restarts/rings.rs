//! Finds restarts in place in the task events of client updates.
//!
//! A client keeps the last ten events of each task, its *ring*, and sends all of them in each report. So an event is
//! new only if the previous ring did not have it. If no event of the previous ring is left, some events were lost in
//! between. The task's count of restarts then shows how many restarts are missing.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use super::clock::{Clocks, SECOND};
use super::{Member, Moment};
use crate::cluster::acts::tasks::RestartEvent;
use crate::entry::body::task_events::{AllocTasks, RING};
use crate::fsm::id::Id;
use crate::fsm::row::Alloc;
use crate::fsm::state::State;
use crate::types::JobKey;

/// A user's restart of one task. Its times are by the client's clock.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Signal {
    pub member: Member,
    pub node: Id,
    pub task: Arc<str>,
    /// When the client went on to start the task again.
    resumed: Option<i64>,
}

impl Signal {
    /// Returns true if `next` had to wait for this signal. A busy node runs simultaneous restarts one after the other.
    pub fn held_up(&self, next: &Signal) -> bool {
        let (Some(resumed), Some(down), Some(asked)) =
            (self.resumed, self.member.down.and_then(|down| down.time), next.member.asked.time)
        else {
            return false;
        };
        self.node == next.node && resumed - down > SECOND / 2 && (0..SECOND / 10).contains(&(asked - resumed))
    }

    pub fn time(&self, clocks: &Clocks) -> i64 {
        clocks.corrected(&self.node, self.member.asked.time.unwrap_or_default())
    }
}

pub(super) struct AllocReport<'a> {
    pub alloc: &'a Alloc,
    pub at: Moment,
    /// The allocation's client status in the report.
    pub status: &'a str,
    /// Events before this time happened before the log begins.
    pub oldest: Option<i64>,
}

#[derive(Debug, Default)]
struct Task {
    ring: Vec<(RestartEvent, i64)>,
    restarts: u64,
    /// The position of the task's last signal in the job's list, while that restart is under way.
    open: Option<usize>,
}

/// The rings of the tasks that were ever restarted.
#[derive(Debug, Default)]
pub(super) struct Rings {
    allocs: HashMap<Id, HashMap<Arc<str>, Task>>,
    /// The number of task restarts of which no event is left.
    pub lost: u64,
    /// The number of signals that are older than the log.
    pub too_old: u64,
}

impl Rings {
    pub(super) fn forget(&mut self, alloc: &Id) {
        self.allocs.remove(alloc);
    }

    /// Forgets the allocations that `state` lacks, and the signals of `settled` jobs.
    pub(super) fn forget_settled(&mut self, state: &State, settled: &HashSet<JobKey>) {
        self.allocs.retain(|id, tasks| {
            let Some(alloc) = state.alloc(id) else { return false };
            if settled.contains(&alloc.job_key) {
                for task in tasks.values_mut() {
                    task.open = None;
                }
            }
            true
        });
    }

    /// Returns the position of the allocation's oldest signal that a report can still change.
    pub(super) fn first_open(&self, alloc: &Id) -> Option<usize> {
        self.allocs.get(alloc)?.values().filter_map(|task| task.open).min()
    }

    /// Reads a report. It updates the job's `signals` that are under way, and adds new ones. Returns the time of the
    /// last new event, by the client's clock.
    pub(super) fn report(
        &mut self,
        AllocReport { alloc, at, status, oldest }: AllocReport<'_>,
        tasks: &AllocTasks<'_>,
        signals: &mut Vec<Signal>,
    ) -> Option<i64> {
        let known_tasks = self.allocs.entry(alloc.id.clone()).or_default();
        let mut newest = None;
        for (name, state) in &tasks.tasks.0 {
            let task = known_tasks.entry((**name).into()).or_default();
            let ring: Vec<(RestartEvent, i64)> = state.events.iter().map(|e| (RestartEvent::of(e), e.time)).collect();
            let new: Vec<(RestartEvent, i64)> = ring.iter().filter(|e| !task.ring.contains(e)).copied().collect();
            if new.len() >= RING && new.first().is_some_and(|(event, _)| *event != RestartEvent::Received) {
                let shown = new.iter().filter(|(event, _)| *event == RestartEvent::Restarting).count() as u64;
                self.lost += state.restarts.saturating_sub(task.restarts).saturating_sub(shown);
                task.open = None;
            }
            for &(event, time) in &new {
                let at = Moment { time: Some(time), ..at };
                match event {
                    RestartEvent::UserSignal if oldest.is_some_and(|oldest| time < oldest) => self.too_old += 1,
                    RestartEvent::UserSignal => {
                        task.open = Some(signals.len());
                        let member = Member {
                            alloc: alloc.id.clone(),
                            group: alloc.task_group.clone(),
                            asked: at,
                            ..Member::default()
                        };
                        signals.push(Signal {
                            member,
                            node: alloc.node_id.clone(),
                            task: (**name).into(),
                            resumed: None,
                        });
                    }
                    _ => task.follow(event, at, signals),
                }
            }
            if ["failed", "lost", "complete"].contains(&status)
                && let Some(signal) = task.open.and_then(|open| signals.get_mut(open))
            {
                signal.member.failed = signal.member.back.is_none();
            }
            // Take the last event of the ring, not the latest by time, because the client's clock can have been set
            // back.
            newest = newest.max(new.last().map(|(_, time)| *time));
            task.ring = ring;
            task.restarts = state.restarts;
        }
        newest
    }
}

impl Task {
    /// Applies an event to the restart that is under way.
    fn follow(&mut self, event: RestartEvent, at: Moment, signals: &mut [Signal]) {
        let Some(signal) = self.open.and_then(|open| signals.get_mut(open)) else { return };
        match event {
            RestartEvent::Terminated => {
                signal.member.down.get_or_insert(at);
            }
            RestartEvent::Restarting => signal.resumed = at.time,
            RestartEvent::Started => {
                signal.member.back = Some(at);
                self.open = None;
            }
            RestartEvent::OtherSignal => self.open = None,
            _ => {}
        }
    }
}
