//! Prints a suggested command with the arguments that give it its evidence.

use std::path::Path;

use crate::doctor::checks::support::commands::NextCommand;
use crate::evidence::Evidence;
use crate::shell;

/// The evidence as the reader of a report can name it.
#[derive(Clone, Debug)]
pub(super) struct CommandEvidence {
    path: String,
    /// Each option follows a space.
    backup_options: String,
}

impl CommandEvidence {
    pub fn at(path: &Path) -> Self {
        CommandEvidence { path: path.to_string_lossy().into_owned(), backup_options: String::new() }
    }

    pub fn add_backups(&mut self, evidence: &Evidence) {
        self.backup_options = shell::backup_options(evidence);
    }

    pub fn line(&self, command: &NextCommand) -> String {
        let (start, path) = (command.line(), shell::quote(&self.path));
        match EvidenceUse::of(command) {
            EvidenceUse::Nothing => start,
            EvidenceUse::Reads => format!("{start} {path}"),
            EvidenceUse::Replays => format!("{start} {path}{}", self.backup_options),
        }
    }
}

/// What a suggested command does with the evidence, which decides the arguments that it needs.
enum EvidenceUse {
    Nothing,
    /// The command needs the path.
    Reads,
    /// The command needs the path and the backups.
    Replays,
}

impl EvidenceUse {
    fn of(command: &NextCommand) -> Self {
        match command {
            NextCommand::History(_) | NextCommand::Why(_) | NextCommand::Audit { .. } | NextCommand::JobDiff { .. } => {
                EvidenceUse::Replays
            }
            NextCommand::EntryTypes => EvidenceUse::Reads,
            NextCommand::Nomad(_) | NextCommand::Repair(_) => EvidenceUse::Nothing,
            NextCommand::Released(line) => match Vec::from_iter(line.split(' ').take(2))[..] {
                ["raftscope", "info"] => EvidenceUse::Reads,
                ["raftscope", _] => EvidenceUse::Replays,
                _ => EvidenceUse::Nothing,
            },
        }
    }
}
