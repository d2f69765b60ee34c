//! What only a stretch of the log shows of a job: restarts, and other times in which too few allocations ran.

use std::collections::{HashMap, HashSet};

use super::act::{Act, Action, AllocAction, NodeAction, Stamp};
use super::object::ObjectKind;
use super::senders::Sender;
use super::words::line;
use super::{Event, History, Scope, short};
use crate::fsm::id::Id;
use crate::fsm::row::Deployment;
use crate::fsm::state::State;
use crate::replay::clock::EntryTime;
use crate::restarts::counts::{Loss, LossKind, Shortfall};
use crate::restarts::{Collector, Member, Moment, Restart, RestartKind, RestartStatus};
use crate::types::{Index, JobKey};

/// A restart or a shortfall. Its event is at its first entry.
#[derive(Clone, Debug, PartialEq)]
pub struct Stretch {
    pub event: Event,
    /// Its last entry so far.
    pub last: Index,
}

/// The acts and deployments that can explain a stretch.
#[derive(Default)]
pub(super) struct Causes {
    /// When each drain of a node began, and who asked for it.
    drains: HashMap<Id, Vec<SentAt>>,
    /// The requested stops and restarts of each allocation.
    interruptions: HashMap<Id, Vec<Stamp>>,
    /// `nomad-restart` writes a variable before each batch.
    variable_writers: HashMap<Index, Sender>,
    rollouts: HashMap<JobKey, HashMap<Id, Rollout>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Telling {
    /// Only what was known at the first entry.
    Beginning,
    Whole,
}

struct SentAt {
    at: Stamp,
    sender: Sender,
}

struct Rollout {
    version: u64,
    first: Index,
    /// `None` while it runs.
    last: Option<Index>,
    has_failed: bool,
}

impl Rollout {
    fn covers(&self, at: Index) -> bool {
        self.first <= at && self.last.is_none_or(|last| at <= last)
    }
}

impl Causes {
    pub fn act(&mut self, act: &Act) {
        match &act.action {
            Action::Node(node, NodeAction::DrainStarted) => {
                self.drains.entry(node.id.clone()).or_default().push(SentAt { at: act.at, sender: act.sender.clone() });
            }
            Action::Alloc(alloc, AllocAction::Stopped | AllocAction::Restarted) => {
                self.interruptions.entry(alloc.id.clone()).or_default().push(act.at);
            }
            Action::Object(object, _) if object.kind == ObjectKind::Variable => {
                self.variable_writers.insert(act.at.index, act.sender.clone());
            }
            _ => {}
        }
    }

    pub fn deployment(&mut self, deployment: &Deployment) {
        let rollouts = self.rollouts.entry(deployment.job.clone()).or_default();
        if rollouts.get(&deployment.id).is_none_or(|rollout| rollout.last.is_none()) {
            let rollout = Rollout {
                version: deployment.job_version,
                first: deployment.indexes.create,
                last: deployment.is_terminal().then_some(deployment.indexes.modify),
                has_failed: deployment.status == "failed",
            };
            rollouts.insert(deployment.id.clone(), rollout);
        }
    }

    /// Keeps what can explain a later stretch, or one that the collector still has.
    pub fn forget_unused(&mut self, collector: &Collector, shortfalls: &[(JobKey, Shortfall)], state: &State) {
        let (allocs, writes) = (collector.restarted_allocs(), collector.driver_writes());
        self.interruptions.retain(|alloc, _| allocs.contains(alloc));
        self.variable_writers.retain(|index, _| writes.contains(index));
        self.drains.retain(|node, drains| {
            let is_cause =
                shortfalls.iter().filter_map(|(_, shortfall)| shortfall.loss.as_ref()).any(|loss| loss.object == *node);
            if !is_cause {
                drains.drain(..drains.len().saturating_sub(1));
            }
            is_cause || state.node(node).is_some()
        });
        self.rollouts.retain(|job, rollouts| {
            rollouts.retain(|id, rollout| {
                let explains =
                    |(of, shortfall): &(JobKey, Shortfall)| of == job && rollout.covers(shortfall.from.index);
                state.deployment(id).is_some() || shortfalls.iter().any(explains)
            });
            !rollouts.is_empty()
        });
    }

    fn rollout(&self, job: &JobKey, at: Index) -> Option<&Rollout> {
        let rollouts = self.rollouts.get(job)?.values();
        rollouts.filter(|r| r.covers(at)).max_by_key(|r| r.first)
    }

    /// The stops and restarts of one allocation that belong to a job restart.
    fn steps<'c>(&'c self, restart: &'c Restart, member: &Member) -> impl Iterator<Item = &'c Stamp> + use<'c> {
        let all = self.interruptions.get(&member.alloc).into_iter().flatten();
        all.filter(|at| (restart.first..=restart.last).contains(&at.index))
    }
}

impl History<'_> {
    /// All events that wait, in order, with job restarts and shortfalls if they are wanted. A restart stands for the stops
    /// and restarts of single allocations that it consists of.
    pub fn finish(&mut self) -> Vec<Event> {
        let mut events = std::mem::take(&mut self.events);
        if self.scope < Scope::Job {
            return events;
        }
        let restarts = self.wanted_restarts();
        let mut steps = HashSet::new();
        for restart in restarts.iter().filter(|_| self.groups_restarts) {
            for member in members(restart) {
                steps.extend(self.causes.steps(restart, member).map(|at| (at.index, member.alloc.to_string())));
            }
        }
        events.retain(|event| event.scope > Scope::Cluster || !steps.contains(&(event.index, event.object.clone())));
        events.extend(self.stretches(&restarts).into_iter().map(|stretch| stretch.event));
        events.sort_by_key(|event| event.index);
        events
    }

    pub(super) fn wanted_restarts(&self) -> Vec<Restart> {
        let mut restarts = self.restarts.finish(None).restarts;
        // The record of nomad-restart adds what no single allocation shows: the sender and the ending.
        restarts.retain(|restart| self.groups_restarts || !restart.driver.entries.is_empty());
        restarts
    }

    /// The restarts, and the shortfalls outside of them.
    pub(super) fn stretches(&self, restarts: &[Restart]) -> Vec<Stretch> {
        if self.scope < Scope::Job {
            return Vec::new();
        }
        let mut stretches: Vec<Stretch> =
            restarts.iter().map(|restart| Stretch { event: self.restarted(restart), last: restart.last }).collect();
        for (job, shortfall) in self.restarts.shortfalls() {
            let at = shortfall.from.index;
            if !restarts.iter().any(|restart| restart.job == job && (restart.first..=restart.last).contains(&at)) {
                let event = self.shortfall(&job, &shortfall, Telling::Whole);
                stretches.push(Stretch { event, last: shortfall.until.unwrap_or(self.restarts.now()).index });
            }
        }
        stretches
    }

    /// An event for each beginning and each end of a shortfall after an entry.
    pub(super) fn shortfall_edges(&self, after: Index) -> Vec<Event> {
        let mut events = Vec::new();
        for (job, shortfall) in self.restarts.single_shortfalls() {
            // Without a loss, only its length tells a shortfall from an ordinary start.
            if shortfall.from.index > after && shortfall.loss.is_some() {
                events.push(moved(self.shortfall(&job, &shortfall, Telling::Beginning), shortfall.from));
            }
            if let Some(until) = shortfall.until.filter(|until| until.index > after) {
                let event = line("shortfall_ended", format!("shortfall ended: {}", running(&shortfall)));
                events.push(
                    Event { scope: Scope::Job, ..event }.of_job(Some(&job)).stamped(stamp(until), &Sender::Unnamed),
                );
            }
        }
        events
    }

    /// A restart as an event of its last step.
    pub(super) fn restart_ended(&self, restart: &Restart) -> Event {
        let steps = members(restart).flat_map(|member| [Some(member.asked), member.planned, member.down, member.back]);
        let steps = steps.flatten().chain(restart.recorded.iter().map(|recorded| recorded.at));
        moved(self.restarted(restart), steps.max_by_key(|at| (at.index, at.time)).unwrap_or(self.restarts.now()))
    }

    fn shortfall(&self, job: &JobKey, shortfall: &Shortfall, telling: Telling) -> Event {
        let what = match (telling, &shortfall.group) {
            (Telling::Whole, _) => running(shortfall),
            (Telling::Beginning, Some(group)) => format!("too few allocations of {group} running"),
            (Telling::Beginning, None) => "too few allocations running".to_owned(),
        };
        let said =
            |cause: &str| Event { scope: Scope::Job, ..line("shortfall", format!("{what}{cause}")) }.of_job(Some(job));
        let at = stamp(shortfall.from);
        let Some(Loss { kind, object }) = &shortfall.loss else { return said("").stamped(at, &Sender::Server) };
        let alloc =
            if shortfall.times > 1 { "allocations".to_owned() } else { format!("allocation {}", short(object)) };
        let (sender, cause) = match kind {
            LossKind::Drain => {
                let event = said(&format!(", during the drain of node {}", self.node(object).name));
                let event = Event { object: object.to_string(), ..event };
                let mut drains = self.causes.drains.get(object).into_iter().flatten();
                return match drains.rfind(|drain| drain.at.index <= at.index) {
                    Some(drain) => event.stamped(drain.at, &drain.sender),
                    None => event.stamped(at, &Sender::Unnamed),
                };
            }
            LossKind::Update => match self.causes.rollout(job, at.index) {
                Some(Rollout { version, has_failed, .. }) => {
                    let end = if *has_failed && telling == Telling::Whole { ", which failed" } else { "" };
                    (Sender::Server, format!("during the deployment of version {version}{end}"))
                }
                None => (Sender::Server, format!("after the scheduler stopped {alloc}")),
            },
            LossKind::LostNode => (Sender::Server, format!("after node {} was lost", self.node(object).name)),
            LossKind::Preemption => (Sender::Server, format!("after the preemption of {alloc}")),
            LossKind::Request => (Sender::Unnamed, format!("after the stop of {alloc}")),
            LossKind::Failure => (Sender::Client, format!("after {alloc} failed")),
            LossKind::Restart => (Sender::Client, format!("while {alloc} restarted")),
            LossKind::End => (Sender::Client, format!("after {alloc} ended")),
        };
        said(&format!(", {cause}")).stamped(at, &sender)
    }

    fn restarted(&self, restart: &Restart) -> Event {
        let what = match (restart.kind, members(restart).count()) {
            (RestartKind::Reschedule, 1) => "1 allocation replaced".to_owned(),
            (RestartKind::Reschedule, count) => format!("{count} allocations replaced"),
            _ => "restarted in place".to_owned(),
        };
        let size = restart.batch_size.map(|size| format!(", {size} at a time")).unwrap_or_default();
        let worst = restart.batches.iter().filter_map(|batch| batch.worst).min_by_key(|w| w.running - w.count);
        let worst = worst.map(|w| format!("; at least {} of {} running (not necessarily serving)", w.running, w.count));
        let status = match &restart.status {
            RestartStatus::Complete if restart.driver.entries.is_empty() => String::new(),
            status if *status == RestartStatus::unknown() => "; ending unknown".to_owned(),
            status => format!("; {status}"),
        };
        // The times of its allocations are by the clients' clocks, so that of its first entry is better.
        let mut steps = members(restart).flat_map(|member| self.causes.steps(restart, member));
        let at = steps.find(|at| at.index == restart.first).copied().unwrap_or_else(|| {
            let asked = members(restart).map(|member| member.asked).min_by_key(|at| at.index).unwrap_or_default();
            stamp(Moment { index: restart.first, time: restart.started, ..asked })
        });
        let sender = restart.driver.entries.first().and_then(|index| self.causes.variable_writers.get(index));
        let event = line("restarted", format!("{what}{size}{}{status}", worst.unwrap_or_default()));
        Event { object: restart.id.clone(), ..event }
            .of_job(Some(&restart.job))
            .stamped(at, sender.unwrap_or(&Sender::Unnamed))
    }
}

fn members(restart: &Restart) -> impl Iterator<Item = &Member> {
    restart.batches.iter().flat_map(|batch| &batch.members)
}

fn moved(event: Event, to: Moment) -> Event {
    let Stamp { index, term, time } = stamp(to);
    Event { index, term, time, ..event }
}

fn stamp(moment: Moment) -> Stamp {
    Stamp { index: moment.index, term: moment.term, time: moment.time.and_then(EntryTime::of_nanos) }
}

/// `2 of 3 running for 8 s`.
fn running(shortfall: &Shortfall) -> String {
    let Shortfall { least, wanted, times, lasted, .. } = *shortfall;
    let (at_least, often) = match times {
        1 => ("", String::new()),
        _ => ("at least ", format!(" in all, {times} times")),
    };
    let lasted = match shortfall.until {
        Some(_) => format!("for {}{often}", lasted.map_or("an unknown time".to_owned(), duration)),
        None => "to the end of the log".to_owned(),
    };
    let group = shortfall.group.iter().map(|group| format!(" {group}")).collect::<String>();
    format!("{at_least}{least} of {wanted}{group} running {lasted}")
}

/// `8 s`, `12 min`, `3 h`.
fn duration(nanos: i64) -> String {
    let seconds = nanos.saturating_add(500_000_000) / 1_000_000_000;
    match seconds {
        0 => "less than a second".to_owned(),
        1..=119 => format!("{seconds} s"),
        120..=7199 => format!("{} min", seconds / 60),
        _ => format!("{} h", seconds / 3600),
    }
}
