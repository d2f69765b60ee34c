//! The evidence that the reader of a report has, and the command line that a suggestion becomes for that reader.

use std::ops::RangeInclusive;
use std::path::Path;

use crate::doctor::problems::problem::Problem;
use crate::doctor::types::commands::{NextCommand, NomadCommand};
use crate::doctor::types::terms::ProblemObject;
use crate::replay::Replay;
use crate::replay::base::Base;
use crate::support::shell;
use crate::types::Index;

#[derive(Clone, Copy)]
pub(crate) enum CommandSource<'s> {
    /// The reader has the files that were diagnosed.
    Files,
    /// The reader should ask a recorder's ledger where it can answer. `knows_id` says whether it has an object's events.
    Ledger { path: &'s Path, knows_id: &'s dyn Fn(&str) -> bool },
    /// The reader has asked a running cluster. `has_output` says that the problems already quote their tasks.
    Cluster { has_output: bool },
}

/// The files that were diagnosed, as the reader of a report can name them.
#[derive(Clone, Debug)]
pub(super) struct CommandEvidence {
    path: String,
    /// Each option follows a space.
    backup_options: String,
    /// No snapshot precedes the log, so a replay needs `--allow-incomplete`.
    lacks_base: bool,
    /// The entries for which a replay can give the states before and after them.
    pub replayable: Option<RangeInclusive<Index>>,
}

impl CommandEvidence {
    pub fn at(path: &Path) -> Self {
        CommandEvidence {
            path: path.to_string_lossy().into_owned(),
            backup_options: String::new(),
            lacks_base: false,
            replayable: None,
        }
    }

    pub fn add_log(&mut self, replay: &Replay) {
        let evidence = &replay.evidence;
        self.lacks_base = matches!(replay.base, Base::Nothing(_));
        self.backup_options = shell::backup_options(evidence);
        let Some((first, last)) = evidence.log.bounds() else { return };
        let bases = evidence.snapshots.iter().map(|snapshot| snapshot.info().index).chain([Index(0)]);
        self.replayable = bases.map(Index::next).filter(|start| first <= *start).min().map(|start| start..=last);
    }

    pub fn hide_paths(&mut self) {
        "PATH".clone_into(&mut self.path);
        self.backup_options.clear();
    }

    fn line(&self, command: &NextCommand) -> String {
        let options = match command {
            NextCommand::Nomad(_) | NextCommand::Repair(_) => return command.line(),
            NextCommand::Released(line) if !line.starts_with("raftscope ") => return command.line(),
            NextCommand::Released(line) if line.starts_with("raftscope info") => "",
            NextCommand::EntryTypes => "",
            _ if self.lacks_base => &format!("{} --allow-incomplete", self.backup_options),
            _ => &self.backup_options,
        };
        format!("{} {}{options}", command.line(), shell::quote(&self.path))
    }
}

impl CommandSource<'_> {
    /// Returns `None` if the command needs a log that the reader lacks.
    pub(super) fn line(self, command: &NextCommand, files: &CommandEvidence) -> Option<String> {
        Some(match (self, command) {
            (Self::Cluster { .. }, NextCommand::Nomad(_) | NextCommand::Repair(_)) => command.line(),
            (Self::Cluster { .. }, NextCommand::Audit { .. }) => format!("{} --live", command.line()),
            (Self::Cluster { .. }, _) => return None,
            (Self::Ledger { knows_id, .. }, NextCommand::Why(id)) if !knows_id(id) => files.line(command),
            (Self::Ledger { path, .. }, NextCommand::History(_) | NextCommand::Why(_)) => {
                CommandEvidence::at(path).line(command)
            }
            _ => files.line(command),
        })
    }
}

/// Returns the command of Nomad's that takes the place of one which needs a log.
pub(super) fn status_command(problem: &Problem, command: &NextCommand) -> NomadCommand {
    if let NextCommand::Why(id) = command
        && problem.evidence.allocations.iter().any(|alloc| alloc.starts_with(id))
    {
        return NomadCommand::new("alloc status").with(id);
    }
    let of_object = |subcommand| NomadCommand::new(subcommand).with(&problem.object);
    match problem.object_kind {
        ProblemObject::Job => of_object("job status"),
        ProblemObject::Node => {
            let id = problem.evidence.nodes.first().map(|id| id.get(..8).unwrap_or(id));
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
