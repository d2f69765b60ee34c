//! What only a stretch of the log shows of a job: restarts, and other times in which too few allocations ran.

use std::collections::{HashMap, HashSet};

use super::act::{Act, Action, AllocAction, NodeAction, Stamp};
use super::object::ObjectKind;
use super::senders::Sender;
use super::words::line;
use super::{Event, History, Scope, short};
use crate::fsm::id::Id;
use crate::fsm::row::Deployment;
use crate::replay::clock::EntryTime;
use crate::restarts::counts::{Loss, LossKind, Shortfall};
use crate::restarts::{Member, Moment, Restart, RestartKind, RestartStatus};
use crate::types::{Index, JobKey};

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

    fn rollout(&self, job: &JobKey, at: Index) -> Option<&Rollout> {
        let rollouts = self.rollouts.get(job)?.values();
        rollouts.filter(|r| r.first <= at && r.last.is_none_or(|last| at <= last)).max_by_key(|r| r.first)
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
        let mut restarts = self.restarts.finish(None).restarts;
        if !self.groups_restarts {
            // The record of nomad-restart adds what no single allocation shows: the sender and the ending.
            restarts.retain(|restart| !restart.driver.entries.is_empty());
        }
        let mut steps = HashSet::new();
        for restart in restarts.iter().filter(|_| self.groups_restarts) {
            for member in members(restart) {
                steps.extend(self.causes.steps(restart, member).map(|at| (at.index, member.alloc.to_string())));
            }
        }
        events.retain(|event| event.scope > Scope::Cluster || !steps.contains(&(event.index, event.object.clone())));
        events.extend(restarts.iter().map(|restart| self.restarted(restart)));
        for (job, shortfall) in self.restarts.shortfalls() {
            let at = shortfall.from.index;
            if !restarts.iter().any(|restart| restart.job == job && (restart.first..=restart.last).contains(&at)) {
                events.push(Event { scope: Scope::Job, ..self.shortfall(&job, &shortfall).of_job(Some(&job)) });
            }
        }
        events.sort_by_key(|event| event.index);
        events
    }

    fn shortfall(&self, job: &JobKey, shortfall: &Shortfall) -> Event {
        let said = |cause: &str| line("shortfall", format!("{}{cause}", running(shortfall)));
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
                    let end = if *has_failed { ", which failed" } else { "" };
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
