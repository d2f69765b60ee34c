//! Builds the acts that sum up several entries: job restarts, and shortfalls, in which too few allocations ran. Both
//! are called *stretches*. This file also finds the cause of each, and the single acts that a restart replaces.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::shortfalls::{ShortfallEdge, ShortfallLine};
use super::{ActHistory, Wanted};
use crate::cluster::acts::object::ObjectKind;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{
    Act, ActSummary, Action, AllocAction, NodeAction, RecordWrites, RestartSummary, RestartedStep, RunningCount, Scope,
    ShortfallCause, ShortfallOutcome, ShortfallSummary, Stamp, Subject,
};
use crate::cluster::health::losses::{Loss, LossKind};
use crate::fsm::id::Id;
use crate::fsm::row::Deployment;
use crate::fsm::state::State;
use crate::query::restarts::runs::RunSenders;
use crate::query::restarts::{Collector, Member, Moment, Restart, RestartKind, RestartStatus};
use crate::replay::clock::EntryTime;
use crate::types::{Index, JobKey};

/// A restart or a shortfall. Its act is at its first entry.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct StretchAct {
    pub act: Act,
    /// The last entry of the stretch so far.
    pub last: Index,
}

/// Selects the acts that a history leaves out, because the line of a restart sums them up.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Folding {
    Nothing,
    /// The history of a job leaves out the stops and restarts of single allocations.
    Restarts,
    /// The history of the cluster leaves out the stops, restarts and variable writes of runs of `nomad-restart`. They
    /// stay if the history does not list their run, because of its sender or its first entry.
    Runs {
        by: Option<String>,
        since: Index,
    },
}

impl Folding {
    /// Chooses the folding for a history that lists the entries from `since`.
    pub fn of(wanted: &Wanted, since: Index) -> Self {
        match &wanted.subject {
            Some(Subject::Job(_)) => Folding::Restarts,
            _ if wanted.scope() > Scope::Cluster => Folding::Nothing,
            Some(Subject::Token(accessor, name)) => {
                Folding::Runs { by: Some(if accessor.is_empty() { name } else { accessor }.clone()), since }
            }
            _ => Folding::Runs { by: wanted.by.clone(), since },
        }
    }

    fn steps(&self, act: &Act) -> Vec<RestartedStep> {
        let Action::Summary(_, ActSummary::Restarted(restart)) = &act.action else { return Vec::new() };
        match (self, &restart.record) {
            (Folding::Restarts, _) => restart.steps.clone(),
            (Folding::Runs { by, since }, Some(RecordWrites { path, entries }))
                if act.at.index >= *since && by.as_ref().is_none_or(|by| act.sender.is(by)) =>
            {
                let writes = entries.iter().map(|&index| RestartedStep { index, object: path.clone() });
                writes.chain(restart.steps.iter().cloned()).collect()
            }
            _ => Vec::new(),
        }
    }
}

/// The restarts and shortfalls that a history lists, from a log or a ledger.
#[derive(Default)]
pub(crate) struct Summaries {
    pub acts: Vec<Act>,
    steps: HashSet<RestartedStep>,
}

impl Summaries {
    pub fn new(mut acts: Vec<Act>, folding: Folding) -> Self {
        if folding != Folding::Restarts {
            acts.retain(|act| !matches!(&act.action, Action::Summary(_, ActSummary::Restarted(run)) if !run.is_driven));
        }
        // The order must not depend on when each was found.
        acts.sort_by_cached_key(|act| match &act.action {
            Action::Summary(job, summary) => {
                let is_shortfall = matches!(summary, ActSummary::Shortfall(_));
                Some((is_shortfall, job.clone(), serde_json::json!(summary).to_string()))
            }
            _ => None,
        });
        Summaries { steps: acts.iter().flat_map(|act| folding.steps(act)).collect(), acts }
    }

    /// Returns true if one of the restarts sums up this act.
    pub fn sums_up(&self, act: &Act) -> bool {
        !self.steps.is_empty() && self.has_step(act.scope(), act.at.index, &act.target().object)
    }

    pub(super) fn has_step(&self, scope: Scope, index: Index, object: &str) -> bool {
        scope == Scope::Cluster && self.steps.contains(&RestartedStep { index, object: object.to_owned() })
    }
}

/// The acts and deployments that can explain a stretch.
#[derive(Default)]
pub(super) struct Causes {
    /// When each drain of a node began, and who asked for it.
    drains: HashMap<Id, Vec<SentAt>>,
    /// The requested stops and restarts of each allocation, in order.
    interruptions: HashMap<Id, Vec<Stamp>>,
    /// The senders of variable writes. `nomad-restart` writes a variable before each batch.
    variable_writers: RunSenders,
    /// The deployments of each job, by the entry that created them.
    deployment_spans: HashMap<JobKey, BTreeMap<Index, DeploymentSpan>>,
}

struct SentAt {
    at: Stamp,
    sender: Sender,
}

struct DeploymentSpan {
    id: Id,
    version: u64,
    first: Index,
    /// `None` while it runs.
    last: Option<Index>,
    has_failed: bool,
}

impl DeploymentSpan {
    fn covers(&self, at: Index) -> bool {
        self.first <= at && self.last.is_none_or(|last| at <= last)
    }
}

impl Causes {
    pub fn act(&mut self, act: &Act) {
        match &act.action {
            Action::Node(node, NodeAction::DrainStarted { .. }) => {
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
        let spans = self.deployment_spans.entry(deployment.job.clone()).or_default();
        if spans.get(&deployment.indexes.create).is_none_or(|span| span.last.is_none()) {
            let span = DeploymentSpan {
                id: deployment.id.clone(),
                version: deployment.job_version,
                first: deployment.indexes.create,
                last: deployment.is_terminal().then_some(deployment.indexes.modify),
                has_failed: deployment.status == "failed",
            };
            spans.insert(span.first, span);
        }
    }

    /// Keeps what can explain a later stretch, or one that the collector still has.
    pub fn forget_unused(&mut self, collector: &Collector, shortfalls: &[(JobKey, ShortfallLine)], state: &State) {
        let allocs = collector.restarted_allocs();
        let writes = collector.driver_writes();
        self.interruptions.retain(|alloc, _| allocs.contains(alloc));
        self.variable_writers.keep_only(&writes);
        self.drains.retain(|node, drains| {
            let is_cause =
                shortfalls.iter().filter_map(|(_, shortfall)| shortfall.loss.as_ref()).any(|loss| loss.object == *node);
            if !is_cause {
                drains.drain(..drains.len().saturating_sub(1));
            }
            is_cause || state.node(node).is_some()
        });
        self.deployment_spans.retain(|job, spans| {
            spans.retain(|_, span| {
                let explains =
                    |(of, shortfall): &(JobKey, ShortfallLine)| of == job && span.covers(shortfall.from.index);
                state.deployment(&span.id).is_some() || shortfalls.iter().any(explains)
            });
            !spans.is_empty()
        });
    }

    fn deployment_span(&self, job: &JobKey, at: Index) -> Option<&DeploymentSpan> {
        self.deployment_spans.get(job)?.range(..=at).map(|(_, span)| span).rfind(|span| span.covers(at))
    }

    /// The stops and restarts of one allocation that belong to a job restart.
    fn steps<'c>(&'c self, restart: &'c Restart, member: &Member) -> impl Iterator<Item = &'c Stamp> + use<'c> {
        let all = self.interruptions.get(&member.alloc).map_or(&[][..], Vec::as_slice);
        // An entry of the early restart design lists an allocation only after its restart.
        let entries = match restart.kind {
            RestartKind::Entry => restart.first..=restart.last,
            _ => member.asked.index..=member.back.map_or(restart.last, |back| back.index).max(member.asked.index),
        };
        let later = &all[all.partition_point(|at| at.index < *entries.start())..];
        later.iter().take_while(move |at| entries.contains(&at.index))
    }
}

/// The entries that the restarts of one job include.
#[derive(Default)]
pub(super) struct RestartCover(Vec<CoveredEntries>);

struct CoveredEntries {
    /// The first entry of a restart.
    first: Index,
    /// The last entry of that restart and of all earlier ones.
    last: Index,
}

impl RestartCover {
    /// The restarts must be added in order of their first entries.
    fn add(&mut self, restart: &Restart) {
        let last = self.0.last().map_or(restart.last, |earlier| earlier.last.max(restart.last));
        self.0.push(CoveredEntries { first: restart.first, last });
    }

    /// Replaces the restarts that begin at the entry `since` or later.
    pub fn replace(&mut self, since: Index, restarts: &[Restart]) {
        self.0.truncate(self.0.partition_point(|entries| entries.first < since));
        for restart in restarts {
            self.add(restart);
        }
    }

    pub fn covers(&self, entry: Index) -> bool {
        let begun = &self.0[..self.0.partition_point(|entries| entries.first <= entry)];
        begun.last().is_some_and(|entries| entry <= entries.last)
    }
}

impl ActHistory<'_> {
    pub(super) fn has_summaries(&self) -> bool {
        self.reader.scope >= Scope::Job || matches!(self.folding, Folding::Runs { .. })
    }

    /// Returns true if [`ActHistory::finish`] can still put a summary before the collected acts, or in their place.
    pub fn may_revise(&self) -> bool {
        self.reader.scope >= Scope::Job || self.has_summaries() && self.restarts.has_runs()
    }

    pub(super) fn wanted_restarts(&self) -> Vec<Restart> {
        let mut restarts = self.restarts.restarts_of(None);
        // The record of nomad-restart adds what no single allocation shows: the sender and the ending.
        restarts.retain(|restart| self.folding == Folding::Restarts || !restart.driver.entries.is_empty());
        restarts
    }

    /// The restarts of all jobs, and the shortfalls outside of them.
    pub(crate) fn stretches(&self) -> Vec<StretchAct> {
        if !self.has_summaries() {
            return Vec::new();
        }
        let restarts = self.wanted_restarts();
        let mut stretches: Vec<StretchAct> =
            restarts.iter().map(|restart| StretchAct { act: self.restarted(restart), last: restart.last }).collect();
        if self.reader.scope < Scope::Job {
            return stretches;
        }
        let mut covers: HashMap<&JobKey, RestartCover> = HashMap::new();
        for restart in &restarts {
            covers.entry(&restart.job).or_default().add(restart);
        }
        for (job, line) in self.shortfalls.lines() {
            if !covers.get(&job).is_some_and(|cover| cover.covers(line.from.index)) {
                stretches.push(self.summed_up(&job, &line));
            }
        }
        stretches
    }

    pub(super) fn summed_up(&self, job: &JobKey, line: &ShortfallLine) -> StretchAct {
        let outcome = match line.until {
            Some(_) => ShortfallOutcome::Lasted { nanos: line.lasted },
            None => ShortfallOutcome::Open(self.horizon),
        };
        let last = line.until.map_or(self.restarts.now().index, |until| until.index);
        StretchAct { act: self.shortfall(job, line, outcome), last }
    }

    /// An act for each beginning and each end of a shortfall since the last call.
    pub(super) fn take_shortfall_edges(&mut self) -> Vec<Act> {
        let edges = std::mem::take(&mut self.shortfalls.edges);
        let act = |ShortfallEdge { job, line }| match line.until {
            None => Act { at: line.from, ..self.shortfall(&job, &line, ShortfallOutcome::Began) },
            Some(until) => Act::new(
                until,
                Sender::Unnamed,
                summary(&job, &line, ShortfallOutcome::Ended { nanos: line.lasted }, None),
            ),
        };
        edges.into_iter().map(act).collect()
    }

    /// Returns the act of a restart, placed at its last step instead of its first.
    pub(super) fn restart_ended(&self, restart: &Restart) -> Act {
        let steps = members(restart).flat_map(|member| [Some(member.asked), member.planned, member.down, member.back]);
        let steps = steps.flatten().chain(restart.recorded.iter().map(|recorded| recorded.at));
        let last = steps.max_by_key(|at| (at.index, at.time)).unwrap_or(self.restarts.now());
        Act { at: stamp(last), ..self.restarted(restart) }
    }

    fn shortfall(&self, job: &JobKey, shortfall: &ShortfallLine, outcome: ShortfallOutcome) -> Act {
        let act = |at, sender, cause| Act::new(at, sender, summary(job, shortfall, outcome, cause));
        let at = shortfall.from;
        let Some(Loss { kind, object }) = shortfall.loss.clone() else { return act(at, Sender::Server, None) };
        let (sender, cause) = match kind {
            LossKind::Drain => {
                let cause = Some(ShortfallCause::Drain(self.reader.node(&object)));
                let mut drains = self.causes.drains.get(&object).into_iter().flatten();
                return match drains.rfind(|drain| drain.at.index <= at.index) {
                    Some(drain) => act(drain.at, drain.sender.clone(), cause),
                    None => act(at, Sender::Unnamed, cause),
                };
            }
            LossKind::Update => match self.causes.deployment_span(job, at.index) {
                Some(&DeploymentSpan { version, has_failed, .. }) => {
                    let has_failed = has_failed && outcome != ShortfallOutcome::Began;
                    (Sender::Server, ShortfallCause::Deployment { version, has_failed })
                }
                None => (Sender::Server, ShortfallCause::StoppedByScheduler(object)),
            },
            LossKind::LostNode => (Sender::Server, ShortfallCause::LostNode(self.reader.node(&object))),
            LossKind::Preemption => (Sender::Server, ShortfallCause::Preemption(object)),
            LossKind::Request => (Sender::Unnamed, ShortfallCause::Request(object)),
            LossKind::Failure => (Sender::Client, ShortfallCause::Failure(object)),
            LossKind::Restart => (Sender::Client, ShortfallCause::Restart(object)),
            LossKind::FailedChecks => (Sender::Client, ShortfallCause::FailedChecks(object)),
            LossKind::End => (Sender::Client, ShortfallCause::End(object)),
        };
        act(at, sender, Some(cause))
    }

    pub(super) fn restarted(&self, restart: &Restart) -> Act {
        let least = self.restarts.least(restart);
        let changes = self.restarts.run_changes(restart, &self.causes.variable_writers);
        let steps = members(restart).flat_map(|member| {
            let step = |at: &Stamp| RestartedStep { index: at.index, object: member.alloc.to_string() };
            self.causes.steps(restart, member).map(step)
        });
        let summary = RestartSummary {
            id: restart.id.clone(),
            replaced: (restart.kind == RestartKind::Reschedule).then(|| members(restart).count()),
            batch_size: restart.batch_size,
            nanos: restart.finished.and(restart.duration),
            least: least.as_ref().map(|least| RunningCount { running: least.value.running, wanted: least.value.count }),
            least_in_parts: None,
            group: if restart.groups.len() > 1 { least.map(|least| least.group.to_string()) } else { None },
            status: (restart.status != RestartStatus::unknown()).then(|| restart.status.to_string()),
            is_driven: !restart.driver.entries.is_empty(),
            steps: steps.collect(),
            record: restart
                .variable
                .as_ref()
                .map(|path| RecordWrites { path: path.to_string(), entries: self.restarts.run_entries(restart) }),
            changes: changes.into_iter().map(|(_, change)| change).collect(),
        };
        // The times of allocations come from the clients' clocks, so prefer the time of the restart's first entry.
        let mut steps = members(restart).flat_map(|member| self.causes.steps(restart, member));
        let at = steps.find(|at| at.index == restart.first).copied().unwrap_or_else(|| {
            let asked = members(restart).map(|member| member.asked).min_by_key(|at| at.index).unwrap_or_default();
            stamp(Moment { index: restart.first, time: restart.started, ..asked })
        });
        let action = Action::Summary(restart.job.clone(), ActSummary::Restarted(summary));
        Act::new(at, self.causes.variable_writers.of_run(restart).clone(), action)
    }
}

fn summary(
    job: &JobKey,
    shortfall: &ShortfallLine,
    outcome: ShortfallOutcome,
    cause: Option<ShortfallCause>,
) -> Action {
    let ShortfallLine { fewest, has_varied, is_partial, times, .. } = shortfall.clone();
    let least = RunningCount { running: fewest.running, wanted: fewest.wanted };
    let summary = ShortfallSummary {
        group: fewest.group,
        least,
        unknown: fewest.unknown,
        counts_working: fewest.counts_working,
        has_varied,
        is_partial,
        times,
        outcome,
        cause,
    };
    Action::Summary(job.clone(), ActSummary::Shortfall(summary))
}

fn members(restart: &Restart) -> impl Iterator<Item = &Member> {
    restart.batches.iter().flat_map(|batch| &batch.members)
}

fn stamp(moment: Moment) -> Stamp {
    Stamp { index: moment.index, term: moment.term, time: moment.time.and_then(EntryTime::of_nanos) }
}
