//! Finds the failures among the acts of entries that have no state, and folds those of one kind into a series. An *act*
//! is one event of `raftscope history`.

use std::collections::BTreeMap;

use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::acts::{
    Act, ActValidity, Action, AllocAction, DeploymentAction, EvalAction, JobAction, NodeAction, NodeLoss, RunEnding,
    TaskRestart, job_name, parent_by_name,
};
use crate::cluster::model::statuses::{DeploymentStatus, EvalStatus, NodeStatus};
use crate::cluster::words::colon;
use crate::doctor::Mark;
use crate::report::postmortem::mark;
use crate::types::JobKey;

/// A failure of a job or a node that one act shows.
pub(in crate::report) struct ReportedFailure {
    object: Option<String>,
    words: FailureWords,
    at: Mark,
}

struct FailureWords {
    /// The failures of one kind have the same words here.
    kind: String,
    /// The details can differ each time.
    details: Option<String>,
    is_wait: bool,
}

impl FailureWords {
    fn new(kind: impl Into<String>, details: Option<String>) -> Self {
        FailureWords { kind: kind.into(), details, is_wait: false }
    }
}

/// The failures of one kind that one job or node had. They are not counted, because a client can omit some.
#[derive(Debug)]
pub(super) struct FailureSeries {
    /// `None` if no entry shows which job it was.
    pub object: Option<String>,
    /// A task only waited for a template. That can be an outage, or a part of an ordinary start.
    pub is_wait: bool,
    /// The text of the first failure.
    pub text: String,
    pub first: Mark,
    pub last: Mark,
}

/// Keeps one series for each object and each kind of failure.
#[derive(Default)]
pub(in crate::report) struct FailureList(BTreeMap<(Option<String>, String), FailureSeries>);

impl FailureList {
    /// The failures must come in order of index.
    pub fn add(&mut self, ReportedFailure { object, words, at }: ReportedFailure) {
        let text = format!("{}{}", words.kind, colon(words.details.as_deref()));
        let series = self.0.entry((object.clone(), words.kind));
        series.or_insert(FailureSeries { object, is_wait: words.is_wait, text, first: at, last: at }).last = at;
    }

    pub(super) fn finish(self) -> Vec<FailureSeries> {
        let mut all: Vec<_> = self.0.into_values().collect();
        all.sort_by_key(|series| series.first.index);
        all
    }
}

impl ReportedFailure {
    pub fn of(act: &Act) -> Option<Self> {
        if !act.effect.has_entry() || act.validity > ActValidity::Unproven {
            return None;
        }
        let (words, object) = match &act.action {
            Action::Job(job, action) => (of_job(action)?, owner_name(Some(&job.key))),
            Action::Alloc(alloc, action) => (of_alloc(action)?, owner_name(alloc.job.as_ref())),
            Action::Eval(eval, action) => (of_eval(action)?, owner_name(eval.job.as_ref())),
            Action::Deployment(deployment, DeploymentAction::Ended { status, description })
                if DeploymentStatus::named(status.as_str()) == DeploymentStatus::Failed =>
            {
                (
                    FailureWords::new("a deployment failed", Some(description.clone())),
                    owner_name(deployment.job.as_ref()),
                )
            }
            Action::Node(node, NodeAction::Status(status)) if NodeStatus::named(status.as_str()).is_lost() => (
                FailureWords::new(format!("its status became {}", status.as_str()), None),
                Some(format!("node {}", node.name)),
            ),
            _ => return None,
        };
        Some(ReportedFailure { object, words, at: mark(act.index(), act.at.time.map(|at| at.time)) })
    }
}

/// Returns the name under which a job's failures are listed. The failures of a child belong to its parent, and those
/// of a grandchild, which a dispatched periodic job launches, belong to the parameterized job.
fn owner_name(job: Option<&JobKey>) -> Option<String> {
    let job = job?;
    let parent = parent_by_name(job);
    let grandparent = parent.as_ref().and_then(parent_by_name);
    Some(job_name(grandparent.as_ref().or(parent.as_ref()).unwrap_or(job)))
}

fn of_job(action: &JobAction) -> Option<FailureWords> {
    match action {
        JobAction::RunEnded { ending, .. } => of_ending("a run", ending),
        JobAction::LostAllocs { node, how: how @ (NodeLoss::Down | NodeLoss::Disconnected), .. } => {
            let participle = if *how == NodeLoss::Down { "lost" } else { "disconnected" };
            let node = node.as_ref().map(|node| node.name.clone());
            Some(FailureWords::new(format!("allocations were {participle} with their node"), node))
        }
        _ => None,
    }
}

fn of_alloc(action: &AllocAction) -> Option<FailureWords> {
    match action {
        AllocAction::TaskIssue(issue) => Some(of_task(&issue.task, issue.what.clone())),
        AllocAction::TaskRestart(TaskRestart { task, issue: Some(issue), .. }) => Some(of_task(task, issue.clone())),
        AllocAction::Unhealthy(report) => {
            Some(FailureWords::new(format!("task {} was reported as unhealthy", report.task), report.message.clone()))
        }
        AllocAction::TimedOut => of_ending("an allocation", &RunEnding::TimedOut),
        AllocAction::Ended { ending, .. } => of_ending("an allocation", ending),
        _ => None,
    }
}

fn of_task(task: &str, mut issue: TaskIssue) -> FailureWords {
    let details = match &mut issue {
        TaskIssue::Killed { message }
        | TaskIssue::NotStarted { message, .. }
        | TaskIssue::WaitsForTemplate { message } => message.take(),
        TaskIssue::Exit { .. } | TaskIssue::OutOfMemory | TaskIssue::NotRestored => None,
    };
    let is_wait = matches!(issue, TaskIssue::WaitsForTemplate { .. });
    FailureWords { kind: format!("task {task} {}", issue.words()), details, is_wait }
}

fn of_ending(subject: &str, ending: &RunEnding) -> Option<FailureWords> {
    let predicate = match ending {
        RunEnding::Failed(_) => "failed",
        RunEnding::TimedOut => "exceeded max_run_duration",
        RunEnding::Lost => "was lost with its node",
        RunEnding::Succeeded | RunEnding::Completed | RunEnding::Stopped => return None,
    };
    Some(FailureWords::new(format!("{subject} {predicate}"), None))
}

fn of_eval(eval: &EvalAction) -> Option<FailureWords> {
    if let Some(group) = eval.unplaced.first() {
        let reasons = group.obstacles.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        return Some(FailureWords::new(format!("group {} could not be placed", group.name), Some(reasons)));
    }
    let has_failed = EvalStatus::named(eval.status.as_str()) == EvalStatus::Failed;
    has_failed.then(|| FailureWords::new("an evaluation failed", eval.error.clone()))
}
