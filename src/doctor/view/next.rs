//! Chooses the command that shows more about a problem or an incident.

use crate::acts::object::ObjectKind;
use crate::acts::operations::{Operation, OperationKind};
use crate::acts::short;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::checks::support::commands::NextCommand;
use crate::doctor::cluster::acts::{ActChange, ChangedObject};
use crate::doctor::incidents::Incident;
use crate::doctor::problems::problem::Problem;
use crate::fsm::id::Id;
use crate::shell::quote;

impl NextCommand {
    /// Returns a history that shows the act of a cause, or `None` if an older release stored only its text.
    ///
    /// The history begins with the act, so that the act is neither far down nor folded into earlier ones of its kind.
    fn showing(cause: &ProblemCause) -> Option<Self> {
        let act = cause.act.as_ref()?;
        if let Some(operation) = cause.operation.as_deref().filter(|operation| sender_of(operation).is_some()) {
            return Some(NextCommand::showing_operation(operation));
        }
        let entry = cause.index.to_string();
        let selection = match (&act.object, &act.change) {
            // A history has no line for a configuration that only a snapshot shows.
            (_, ActChange::SwitchedOn { is_exact: false, .. }) => return Some(NextCommand::SchedulerConfig),
            // The history of a parent leaves out the allocations of its runs.
            (ChangedObject::Job(key), ActChange::RunsPlaced { .. } | ActChange::RunsOverdue { .. }) => {
                vec!["--all".to_owned(), "--filter".to_owned(), format!("parent={key}")]
            }
            (ChangedObject::Job(key), ActChange::Failed | ActChange::Placed | ActChange::Signalled { .. }) => {
                vec!["--all".to_owned(), format!("job:{key}")]
            }
            (ChangedObject::Job(key), _) => vec![format!("job:{key}")],
            (ChangedObject::Deployment { id } | ChangedObject::Node { id, .. }, _) => vec![short(&Id::new(id))],
            (ChangedObject::Variable(key), _) => vec![format!("{}:{key}", ObjectKind::Variable.prefix())],
            (ChangedObject::Policy { name }, _) => vec![format!("{}:{name}", ObjectKind::Policy.prefix())],
            (ChangedObject::RootKey { id }, _) => vec![format!("{}:{id}", ObjectKind::RootKey.prefix())],
            // Several volumes can have one name.
            (ChangedObject::Volume { .. }, _) => vec!["--until".to_owned(), entry.clone()],
            (ChangedObject::SchedulerConfig | ChangedObject::Cluster, _) => Vec::new(),
        };
        Some(NextCommand::History([vec!["--since".to_owned(), entry], selection].concat()))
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

    pub fn evidence_use(&self) -> EvidenceUse {
        match self {
            NextCommand::History(_)
            | NextCommand::Why(_)
            | NextCommand::Audit { .. }
            | NextCommand::SchedulerConfig => EvidenceUse::Replays,
            NextCommand::EntryTypes => EvidenceUse::Reads,
            NextCommand::Nomad(_) | NextCommand::Repair(_) => EvidenceUse::Nothing,
        }
    }
}

/// Returns who sent the acts of an operation. The nodes of an upgrade or a replacement register by themselves.
fn sender_of(operation: &Operation) -> Option<&str> {
    match operation.kind {
        OperationKind::NodeUpgrade { .. } | OperationKind::NodeReplacement { .. } => None,
        _ => Some(&operation.sender.as_ref()?.name),
    }
}

/// Returns the command for an incident whose cause stands for a whole operation. `path` is that of the evidence.
pub(crate) fn operation_history(cause: &ProblemCause, path: &str) -> Option<String> {
    let operation = cause.operation.as_deref().filter(|_| cause.act.is_none())?;
    Some(format!("{} {}", NextCommand::showing_operation(operation).line(), quote(path)))
}

/// What a suggested command does with the evidence, which decides the arguments that it needs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum EvidenceUse {
    Nothing,
    /// The command needs the path.
    Reads,
    /// The command needs the path and the backups.
    Replays,
}

impl EvidenceUse {
    /// Migrates the problems of older ledgers, which have only the text of their command.
    pub fn of_released_command(line: &str) -> Self {
        match Vec::from_iter(line.split(' ').take(2))[..] {
            ["raftscope", "info"] => EvidenceUse::Reads,
            ["raftscope", _] => EvidenceUse::Replays,
            _ => EvidenceUse::Nothing,
        }
    }
}

impl Problem {
    pub(crate) fn evidence_use(&self) -> EvidenceUse {
        let next = self.links.next.as_ref();
        next.map_or_else(|| EvidenceUse::of_released_command(&self.next), NextCommand::evidence_use)
    }

    fn suggest(&mut self, command: NextCommand) {
        (self.next, self.links.next) = (command.line(), Some(command));
    }

    /// Settles the commands that a report prints for the problem. `path` is that of the evidence.
    pub(crate) fn suggest_commands(&mut self, path: &str) {
        match (self.cause.as_ref().and_then(NextCommand::showing), &self.repair, &self.links.next) {
            (Some(history), ..) => self.suggest(history),
            (None, Some(repair), Some(NextCommand::History(_))) => {
                self.suggest(NextCommand::Repair(repair.command.clone()))
            }
            _ => {}
        }
        if self.evidence_use() != EvidenceUse::Nothing {
            self.next += &format!(" {}", quote(path));
        }
    }
}

impl<'p> Incident<'p> {
    /// Returns the command that shows the cause of an open incident, or else that of one of its worst problems.
    #[doc(hidden)]
    pub fn next_command(&self) -> Option<&'p str> {
        let has_cause = |problem: &Problem| {
            problem.cause.as_ref().zip(self.cause).is_some_and(|(own, shared)| own.index == shared.index)
        };
        let open = self.problems.iter().filter(|problem| problem.open);
        let lead = open.min_by_key(|problem| (!has_cause(problem), problem.severity))?;
        Some(self.operation_history.unwrap_or(&lead.next))
    }
}
