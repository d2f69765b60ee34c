//! Chooses the next command for somebody who has asked a running cluster, and so has no log.

use super::report::DoctorReport;
use crate::acts::short;
use crate::doctor::checks::support::commands::{LiveDetail, NextCommand, NomadCommand};
use crate::doctor::checks::support::terms::ProblemObject;
use crate::doctor::problems::problem::Problem;
use crate::evidence::coverage::PartialSource;
use crate::fsm::id::Id;
use crate::shell::quote;

impl DoctorReport {
    pub(crate) fn is_live(&self) -> bool {
        self.coverage.as_ref().is_some_and(|limits| limits.source == PartialSource::Live)
    }

    /// `has_output` says that the problems already quote their tasks.
    pub(crate) fn suggest_without_log(&mut self, has_output: bool) {
        for problem in &mut self.problems {
            problem.next = problem.command_without_log(has_output);
        }
        self.forget_operation_histories();
    }
}

impl Problem {
    /// Suggests the events of an allocation in place of its logs, which its client has deleted.
    #[cfg_attr(not(feature = "live"), expect(dead_code, reason = "only `--task-logs` asks a client for logs"))]
    pub(crate) fn note_deleted_logs(&mut self, alloc: &Id) {
        if matches!(self.live_detail(), Some(LiveDetail::TaskLogs(_))) {
            self.links.clues.next = Some(NextCommand::Why(short(alloc)));
        }
    }

    fn command_without_log(&self, has_output: bool) -> String {
        let namespace = self.namespace.as_deref().unwrap_or_default();
        match &self.links.clues.next {
            _ if !has_output && self.output_source().is_some() => {
                format!("raftscope doctor --live --task-logs {}", quote(&format!("{namespace}/{}", self.object)))
            }
            Some(command @ (NextCommand::Nomad(_) | NextCommand::Repair(_))) => command.line(),
            Some(command @ NextCommand::Audit { .. }) => format!("{} --live", command.line()),
            Some(NextCommand::Why(id)) if self.evidence.allocations.iter().any(|alloc| alloc.starts_with(id)) => {
                NomadCommand::new("alloc status").in_namespace(namespace).with(id).line()
            }
            _ => self.status_command().in_namespace(namespace).line(),
        }
    }

    /// Returns Nomad's command that shows the problem's object.
    fn status_command(&self) -> NomadCommand {
        let of_object = |subcommand| NomadCommand::new(subcommand).with(&self.object);
        match self.object_kind {
            ProblemObject::Job => of_object("job status"),
            ProblemObject::Node => {
                let id = self.evidence.nodes.first().map(|id| id.get(..8).unwrap_or(id));
                NomadCommand::new("node status").with(id.unwrap_or_default())
            }
            ProblemObject::Service => of_object("service info"),
            ProblemObject::Variable => of_object("var list"),
            ProblemObject::Plugin => of_object("plugin status"),
            ProblemObject::Volume => NomadCommand::new("volume status"),
            ProblemObject::Scheduler => NomadCommand::new("operator scheduler get-config"),
            ProblemObject::Token => NomadCommand::new("acl token list"),
            ProblemObject::Servers => NomadCommand::new("server members"),
        }
    }
}
