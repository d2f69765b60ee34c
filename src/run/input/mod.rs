//! Opens the evidence of a command, alters it as the options ask, and starts its replay.
//!
//! ```text
//! Input::at → Input::open → OpenedInput::alter → OpenedInput::start_replay
//! ```
//!
//! [`Input::at`] decides whether a path is a ledger, which needs none of the later steps. `open` reads a log or a
//! state, with `salvage.rs` for a damaged log and `servers.rs` for the logs of several servers. The caller can then
//! check the evidence with `checks.rs`. `alter` adds backups and changes the log, with `append.rs` for further entries.

mod append;
mod checks;
mod salvage;
mod servers;

use std::cell::RefCell;
use std::fs::File;
use std::path::{Path, PathBuf};

use crate::cluster::words::json_log;
use crate::entry::message_type::{MessageTypes, number_of};
use crate::error::Error;
use crate::evidence::excerpt::Excerpt;
use crate::evidence::salvage::Carver;
use crate::evidence::{self, Evidence};
use crate::ledger::LedgerFile;
use crate::query::compare::ServerLog;
use crate::replay::notes::Notes;
use crate::replay::whatif::Alterations;
use crate::replay::{self, Replay, ReplayPlan, ReplaySource, StartOptions};
use crate::support::jq::Expression;
use crate::types::Index;
pub use checks::{EvidenceChecks, IdentityChecks};
pub use salvage::{NOTHING_TO_CARVE, OVERTAKEN};

/// The evidence that a command answers from.
pub struct Input {
    paths: Vec<PathBuf>,
    content: Content,
}

enum Content {
    /// The files of a log or a state are read only by [`Input::open`], because a follower can wait for them.
    Files,
    Ledger {
        path: PathBuf,
        file: Box<LedgerFile>,
    },
    /// The state that a running cluster has given. [`Input::open`] takes it.
    Cluster(Box<RefCell<Option<Evidence>>>),
}

/// Says how to open and alter a log. The default takes it as it is.
pub struct InputOptions {
    /// Entries that are carved from the files take the place of those that the log has lost.
    pub salvage: bool,
    /// These backups, or folders of backups, give the replay more states to start from.
    pub backups: Vec<PathBuf>,
    /// The entries that are not proven to be committed are left out.
    pub committed_only: bool,
    /// The entries in these files follow the last one of the log.
    pub append: Vec<PathBuf>,
    /// The log is an excerpt, whose missing entries are taken to have changed nothing.
    pub ignore_gaps: bool,
    /// The answer itself says what was assumed about an excerpt, so no warning has to.
    pub answer_states_assumptions: bool,
    pub alterations: Alterations<Expression>,
}

impl Default for InputOptions {
    fn default() -> Self {
        InputOptions {
            salvage: false,
            backups: Vec::new(),
            committed_only: false,
            append: Vec::new(),
            ignore_gaps: false,
            answer_states_assumptions: false,
            alterations: Alterations { skip: Vec::new(), patch: Vec::new() },
        }
    }
}

impl Input {
    /// Finds out whether the evidence is a ledger. Several paths are the logs of several servers; if one of them is a
    /// ledger, the input is that ledger. A ledger that cannot be read is an error only if the caller `reads_ledger`.
    pub fn at(paths: Vec<PathBuf>, reads_ledger: bool) -> Result<Self, Error> {
        for path in &paths {
            match LedgerFile::open(path) {
                Ok(Some(file)) => {
                    let content = Content::Ledger { path: path.clone(), file: Box::new(file) };
                    return Ok(Input { paths, content });
                }
                // The reader of logs gives better advice about a file that cannot be opened at all.
                Err(error) if reads_ledger && File::open(path).is_ok() => return Err(error.into()),
                Ok(None) | Err(_) => {}
            }
        }
        Ok(Input { paths, content: Content::Files })
    }

    /// Takes the state of a running cluster. `name` stands where a path would.
    pub fn of_cluster(name: &str, evidence: Evidence) -> Self {
        Input { paths: vec![name.into()], content: Content::Cluster(Box::new(RefCell::new(Some(evidence)))) }
    }

    /// Returns the first path, as suggested commands repeat it.
    pub fn path(&self) -> &Path {
        self.paths.first().map_or(Path::new("."), PathBuf::as_path)
    }

    pub fn paths(&self) -> &[PathBuf] {
        &self.paths
    }

    pub fn ledger(&self) -> Option<&LedgerFile> {
        if let Content::Ledger { file, .. } = &self.content { Some(file) } else { None }
    }

    /// Returns the path that has turned out to be a ledger.
    pub fn ledger_path(&self) -> Option<&Path> {
        if let Content::Ledger { path, .. } = &self.content { Some(path) } else { None }
    }

    /// Moves the ledger out of the input, for an export, which consumes it.
    pub fn take_ledger(&mut self) -> Option<LedgerFile> {
        match std::mem::replace(&mut self.content, Content::Files) {
            Content::Ledger { file, .. } => Some(*file),
            content => {
                self.content = content;
                None
            }
        }
    }

    /// Reads a log or a state. Of several servers, it takes the most up-to-date log.
    pub fn open(&self, options: InputOptions, notes: impl Notes) -> Result<OpenedInput, Error> {
        let source = match &self.content {
            Content::Cluster(evidence) => {
                let evidence =
                    evidence.take().ok_or_else(|| Error::Internal("the cluster's answer was replayed twice".into()))?;
                ReplaySource { evidence, proven: Index(0), altered: Vec::new() }
            }
            Content::Files | Content::Ledger { .. } => self.open_files(&options, notes)?,
        };
        Ok(OpenedInput { source, options, lacks_json_entries: false })
    }

    fn open_files(&self, options: &InputOptions, notes: impl Notes) -> Result<ReplaySource, Error> {
        match &self.paths[..] {
            [path] if options.salvage => salvage::open(path, notes),
            [path] if options.alterations.is_empty() && options.append.is_empty() => {
                Ok(ReplaySource::open_unverified(path, notes)?)
            }
            // An alteration drops the later snapshots, which still prove that entries were committed.
            [path] => Ok(ReplaySource::open(path, notes)?),
            _ if options.salvage => Err(Error::Usage("--salvage takes one PATH".into())),
            _ if options.ignore_gaps => Err(Error::Usage("--ignore-gaps takes one PATH".into())),
            paths => servers::most_up_to_date(paths, notes),
        }
    }

    /// Reads the files as they are, with a carver for the entries that the log has dropped.
    pub fn open_to_carve(&self, mut notes: impl Notes) -> Result<(Evidence, Option<Carver>), Error> {
        let (evidence, carver) = evidence::salvage::open(self.path(), number_of)?;
        for note in &evidence.window.notes {
            notes.note(note.as_str());
        }
        Ok((evidence, carver))
    }

    /// Reads the log of each server as it is, for a comparison.
    pub fn open_servers(&self, notes: impl Notes) -> Result<Vec<ServerLog>, Error> {
        servers::open(&self.paths, notes)
    }
}

/// A log or a state that has been read, and is not replayed yet.
pub struct OpenedInput {
    pub source: ReplaySource,
    options: InputOptions,
    /// [`OpenedInput::alter`] sets this to the result of [`lacks_json_entries`] once it has added the backups.
    pub lacks_json_entries: bool,
}

impl OpenedInput {
    /// Adds the backups, and changes the log as the options ask.
    pub fn alter(&mut self, types: &MessageTypes, mut notes: impl Notes) -> Result<(), Error> {
        let OpenedInput { source, options, .. } = self;
        source.add_backups(&options.backups, &mut notes)?;
        self.lacks_json_entries = lacks_json_entries(&source.evidence);
        if options.committed_only {
            source.leave_out_uncommitted(&mut notes)?;
        }
        source.altered.extend(append::apply(&options.append, &mut source.evidence, types, &mut notes)?);
        if options.ignore_gaps {
            source.ignore_gaps(&mut notes)?;
        }
        if let Some(excerpt) = source.evidence.log.facts().excerpt
            && !options.answer_states_assumptions
        {
            warn_of_assumptions(excerpt, &mut notes);
        }
        source.altered.extend(options.alterations.apply(&mut source.evidence, notes)?);
        Ok(())
    }

    /// Brings a replay to its base. Returns `None` for an empty range, which the notes explain.
    pub fn start_replay(
        self,
        plan: &ReplayPlan,
        start: StartOptions<'_>,
        notes: impl Notes,
    ) -> Result<Option<Replay>, Error> {
        let Some(mut replay) = self.source.start(plan, start, notes)? else { return Ok(None) };
        replay.suggests_salvage = !self.options.salvage;
        Ok(Some(replay))
    }
}

/// Returns true if a log in JSON lacks entries, and no snapshot takes the replay past the last of them.
pub fn lacks_json_entries(evidence: &Evidence) -> bool {
    let Some(last_missing) = evidence.log.facts().json.and_then(|json| json.last_missing()) else { return false };
    evidence.snapshots.iter().all(|snapshot| snapshot.info().index < last_missing)
}

/// Says what was assumed about an excerpt, even in a quiet run.
pub fn warn_of_assumptions(excerpt: &Excerpt, mut notes: impl Notes) {
    for clause in json_log::assumptions(excerpt) {
        notes.warn_despite_quiet(clause);
    }
}

/// Returns true if a command could read this path. A ledger that cannot be opened counts, so that it gets its own
/// error.
pub fn is_log_or_ledger(path: &Path) -> bool {
    replay::open(path).is_ok() || !matches!(LedgerFile::open(path), Ok(None))
}
