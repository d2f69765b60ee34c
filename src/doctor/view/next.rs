//! Chooses the command that shows more about a problem or an incident. Its output must add to the problem's cause.

use std::ops::RangeInclusive;

use super::command_source::{CommandEvidence, CommandSource, status_command};
use crate::cluster::acts::job_changes::JobChange;
use crate::cluster::acts::operations::{Operation, OperationKind};
use crate::cluster::acts::short;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::cluster::acts::{ActChange, ChangedObject};
use crate::doctor::incidents::Incident;
use crate::doctor::problems::problem::Problem;
use crate::doctor::types::commands::{LiveDetail, NextCommand};
use crate::doctor::types::terms::ProblemObject;
use crate::fsm::id::Id;
use crate::support::shell::quote;
use crate::types::Index;

impl NextCommand {
    /// Returns the command that adds most to the problem's cause. The reader can replay the entries `replayable`.
    fn choose(problem: &Problem, replayable: Option<&RangeInclusive<Index>>) -> Self {
        if let Some(question) = problem.question_for_client() {
            return question;
        }
        if let Some(changes) = NextCommand::showing_update(problem, replayable) {
            return changes;
        }
        if let Some(history) = problem.cause.as_ref().and_then(NextCommand::listing_parts) {
            return history;
        }
        match (problem.record.command_of_check(), &problem.cause, &problem.repair) {
            (NextCommand::History(_), None, Some(repair)) => NextCommand::Repair(repair.command.clone()),
            // The cause already says what happened to this allocation, and the history adds what became of its job.
            (NextCommand::Why(_), Some(_), _) if problem.object_kind == ProblemObject::Job => {
                NextCommand::History(vec![format!("job:{}", problem.record.object_key())])
            }
            (NextCommand::History(_), Some(_), _) if problem.object_kind == ProblemObject::Scheduler => {
                NextCommand::History(Vec::new())
            }
            // Several volumes can have one name, so the history is that of the node which the cause names.
            (of_check @ NextCommand::History(_), Some(cause), _) if problem.object_kind == ProblemObject::Volume => {
                match cause.act.as_ref().map(|act| &act.object) {
                    Some(ChangedObject::Node { id, .. }) => NextCommand::History(vec![short(&Id::new(id))]),
                    _ => of_check,
                }
            }
            (of_check, ..) => of_check,
        }
    }

    /// Returns a command that prints the fields which the blamed version changed. Without a log, only Nomad can.
    fn showing_update(problem: &Problem, replayable: Option<&RangeInclusive<Index>>) -> Option<Self> {
        let (job, entry) = problem.record.blamed_update()?;
        let LiveDetail::VersionChanges { entry: submitted, command } = problem.live_detail()? else { return None };
        if *submitted != entry {
            return None;
        }
        // `diff` hides the same values as the cause does, so only Nomad can show those.
        let has_hidden_values = problem.cause.as_ref()?.job_changes().iter().any(JobChange::hides_values);
        if !has_hidden_values && replayable.is_some_and(|entries| entries.contains(&entry)) {
            return Some(NextCommand::JobDiff { job: job.clone(), entry });
        }
        Some(NextCommand::Nomad(command.clone()))
    }

    /// Returns a history that lists the acts or the allocations which a cause only sums up.
    fn listing_parts(cause: &ProblemCause) -> Option<Self> {
        let act = cause.act.as_ref()?;
        if let Some(operation) = cause.operation.as_deref().filter(|operation| sender_of(operation).is_some()) {
            return Some(NextCommand::showing_operation(operation));
        }
        let ChangedObject::Job(key) = &act.object else { return None };
        let mut arguments = vec!["--since".to_owned(), cause.index.to_string(), "--all".to_owned()];
        match act.change {
            // The history of a parent leaves out the allocations of its runs.
            ActChange::RunsPlaced { .. } | ActChange::RunsOverdue { .. } => {
                arguments.extend(["--filter".to_owned(), format!("parent={key}")]);
            }
            ActChange::Failed | ActChange::Placed | ActChange::Signalled { .. } => arguments.push(format!("job:{key}")),
            _ => return None,
        }
        Some(NextCommand::History(arguments))
    }

    /// Returns the history of an operation. It selects the sender if possible, because only that lists each act.
    fn showing_operation(operation: &Operation) -> Self {
        let mut arguments = match sender_of(operation) {
            Some(sender) if sender.starts_with('-') => vec![format!("--by={sender}")],
            Some(sender) => vec!["--by".to_owned(), sender.to_owned()],
            None => Vec::new(),
        };
        for (option, end) in [("--since", operation.first), ("--until", operation.last)] {
            arguments.extend([option.to_owned(), end.index.to_string()]);
        }
        NextCommand::History(arguments)
    }
}

/// Returns who sent the acts of an operation. The nodes of an upgrade or a replacement register by themselves.
fn sender_of(operation: &Operation) -> Option<&str> {
    match operation.kind {
        OperationKind::NodeUpgrade { .. } | OperationKind::NodeReplacement { .. } => None,
        _ => Some(&operation.sender.as_ref()?.name),
    }
}

/// Returns the command for an incident whose cause stands for a whole operation.
pub(super) fn operation_history(cause: &ProblemCause) -> Option<NextCommand> {
    if cause.act.is_some() {
        return None;
    }
    Some(NextCommand::showing_operation(cause.operation.as_deref()?))
}

impl Problem {
    pub(super) fn live_detail(&self) -> Option<&LiveDetail> {
        if self.open { self.record.links.live_detail.as_deref() } else { None }
    }

    /// Returns the command for what only the client of an allocation knows.
    fn question_for_client(&self) -> Option<NextCommand> {
        match self.live_detail()? {
            LiveDetail::TaskLogs(command) | LiveDetail::CheckResults(command) => {
                Some(NextCommand::Nomad(command.clone()))
            }
            LiveDetail::DeletedLogs { alloc } => Some(NextCommand::Why(alloc.clone())),
            LiveDetail::VersionChanges { .. } | LiveDetail::ChecksInConsul => None,
        }
    }

    /// Sets `next`, and notes whether that command would show anything new. Nothing else decides either.
    pub(super) fn suggest(&mut self, source: CommandSource<'_>, files: &CommandEvidence) {
        let replayable = if matches!(source, CommandSource::Files) { files.replayable.as_ref() } else { None };
        let command = NextCommand::choose(self, replayable);
        let namespace = self.namespace.as_deref().unwrap_or_default();
        let lacks_output =
            matches!(source, CommandSource::Cluster { has_output: false }) && self.output_source().is_some();
        self.record.links.is_next_redundant = match &command {
            NextCommand::History(arguments) => {
                arguments.len() == 1 && self.record.check.info().is_some_and(|check| check.has_only_reason_in_history)
            }
            NextCommand::Why(_) => !lacks_output && self.live_detail() == Some(&LiveDetail::ChecksInConsul),
            _ => false,
        };
        self.next = if lacks_output {
            format!("raftscope doctor --live --task-logs {}", quote(&format!("{namespace}/{}", self.object)))
        } else {
            source
                .line(&command, files)
                .unwrap_or_else(|| status_command(self, &command).in_namespace(namespace).line())
        };
    }
}

impl<'p> Incident<'p> {
    /// Returns the command for the operation behind an open incident, or else that of one of its worst problems.
    #[doc(hidden)]
    pub fn next_command(&self) -> Option<&'p str> {
        let has_cause = |problem: &Problem| match (&problem.cause, self.cause) {
            (Some(cause), Some(shared)) => cause.index == shared.index,
            _ => false,
        };
        let open = self.problems.iter().filter(|problem| problem.open);
        let lead = open.min_by_key(|problem| {
            (!problem.quotes_error(), !has_cause(problem), problem.severity, problem.record.links.is_next_redundant)
        })?;
        if lead.question_for_client().is_some() {
            return Some(&lead.next);
        }
        Some(self.operation_history.unwrap_or(&lead.next))
    }
}
