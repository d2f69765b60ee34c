//! Chooses the command that shows more about a problem or an incident. Its output must add to the problem's cause.

use crate::acts::job_changes::JobChange;
use crate::acts::operations::{Operation, OperationKind};
use crate::acts::short;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::checks::support::commands::{LiveDetail, NextCommand};
use crate::doctor::checks::support::terms::ProblemObject;
use crate::doctor::cluster::acts::{ActChange, ChangedObject};
use crate::doctor::incidents::Incident;
use crate::doctor::problems::problem::Problem;
use crate::evidence::Evidence;
use crate::fsm::id::Id;
use crate::types::{Index, JobKey};

impl NextCommand {
    /// Returns the command for a reader who has no log, or `None` if an older release stored only its text.
    fn choose(problem: &Problem) -> Option<Self> {
        if let Some(question) = problem.question_for_client() {
            return Some(question);
        }
        if let Some(changes) = NextCommand::showing_update(problem, None) {
            return Some(changes);
        }
        if let Some(history) = problem.cause.as_ref().and_then(NextCommand::listing_parts) {
            return Some(history);
        }
        Some(match (problem.links.clues.next.as_ref()?, &problem.cause, &problem.repair) {
            (NextCommand::History(_), None, Some(repair)) => NextCommand::Repair(repair.command.clone()),
            // The cause already says what happened to this allocation, and the history adds what became of its job.
            (NextCommand::Why(_), Some(_), _) if problem.object_kind == ProblemObject::Job => {
                let job = JobKey::new(problem.namespace.as_deref().unwrap_or_default(), &*problem.object);
                NextCommand::History(vec![format!("job:{job}")])
            }
            (NextCommand::History(_), Some(_), _) if problem.object_kind == ProblemObject::Scheduler => {
                NextCommand::History(Vec::new())
            }
            // Several volumes can have one name, so the history is that of the node which the cause names.
            (of_check @ NextCommand::History(_), Some(cause), _) if problem.object_kind == ProblemObject::Volume => {
                match cause.act.as_ref().map(|act| &act.object) {
                    Some(ChangedObject::Node { id, .. }) => NextCommand::History(vec![short(&Id::new(id))]),
                    _ => of_check.clone(),
                }
            }
            (of_check, ..) => of_check.clone(),
        })
    }

    /// Returns a command that prints the fields which the blamed version changed. Without a log, only Nomad can.
    fn showing_update(problem: &Problem, log: Option<&Evidence>) -> Option<Self> {
        let (job, entry) = problem.blamed_update()?;
        let LiveDetail::VersionChanges { entry: known, command } = problem.live_detail()? else { return None };
        if *known != entry {
            return None;
        }
        // `diff` hides the same values as the cause does, so only Nomad can show those.
        let has_hidden_values = problem.cause.as_ref()?.job_changes().iter().any(JobChange::hides_values);
        if !has_hidden_values && log.is_some_and(|log| has_state_before(log, entry)) {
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

    /// The history of a sender lists the acts of an operation one by one. That of the cluster has one line for them.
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

/// Returns true if the log has this entry, and a replay can reach the entry before it.
fn has_state_before(evidence: &Evidence, entry: Index) -> bool {
    let Some((first, last)) = evidence.log.bounds() else { return false };
    let mut bases = evidence.snapshots.iter().map(|snapshot| snapshot.info().index).chain([Index(0)]);
    entry <= last && bases.any(|base| base < entry && first <= base.next())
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
        if self.open { self.links.live_detail.as_deref() } else { None }
    }

    /// Returns the command for what only the client of an allocation knows.
    fn question_for_client(&self) -> Option<NextCommand> {
        let (LiveDetail::TaskLogs(command) | LiveDetail::CheckResults(command)) = self.live_detail()? else {
            return None;
        };
        Some(NextCommand::Nomad(command.clone()))
    }

    /// Replaces the command of the problem's check by the one that adds most to its cause.
    pub(super) fn choose_command(&mut self) {
        self.links.clues.next =
            Some(NextCommand::choose(self).unwrap_or_else(|| NextCommand::Released(self.next.clone())));
    }

    /// Chooses the command again if it depends on whether the reader has a log.
    pub(super) fn choose_command_for(&mut self, log: Option<&Evidence>) {
        if let Some(command) = NextCommand::showing_update(self, log) {
            self.links.clues.next = Some(command);
        }
    }
}

impl<'p> Incident<'p> {
    /// Returns the command for the operation behind an open incident, or else that of one of its worst problems.
    #[doc(hidden)]
    pub fn next_command(&self) -> Option<&'p str> {
        let has_cause = |problem: &Problem| {
            problem.cause.as_ref().zip(self.cause).is_some_and(|(own, shared)| own.index == shared.index)
        };
        let open = self.problems.iter().filter(|problem| problem.open);
        let lead = open.min_by_key(|problem| (!problem.quotes_error(), !has_cause(problem), problem.severity))?;
        if lead.question_for_client().is_some() {
            return Some(&lead.next);
        }
        Some(self.operation_history.unwrap_or(&lead.next))
    }
}
