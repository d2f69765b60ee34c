//! The one way to ask: `[NAME] [PATH]`, `--namespace`, `--by` and `--filter`, of a log or a ledger.

use std::cell::OnceCell;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use clap::Args;
use raftscope::audit::words::job_name;
use raftscope::cluster::words::first_of;
use raftscope::doctor::IdPrefix;
use raftscope::entry::message_type::MessageTypes;
use raftscope::error::Error;
use raftscope::evidence::{self, EvidenceError};
use raftscope::ledger::LedgerFile;
use raftscope::query::filter::Filter;
use raftscope::query::filter::attribution::roster::JobRoster;
use raftscope::query::history::subject::{self, Haystack, JobLookup, Subject, unambiguous_name};
use raftscope::replay::range::LogMoment;
use raftscope::replay::{self, Replay};
use raftscope::types::{JobKey, suggest};

use super::operands::Operands;
use crate::cli::args::paths::one_path;
use crate::cli::error::CommandError;
use crate::cli::error::OperandError;

#[derive(Args, Debug, Default)]
pub struct NamespaceFlag {
    /// Look only in this namespace.
    #[arg(long, value_name = "NAME")]
    pub namespace: Option<String>,
}

#[derive(Args, Debug)]
pub struct AskFlags {
    /// NAME is a job (`web`, `shop/web`), a node, or the name or ID of another object. If several objects share a name,
    /// add the kind, as in `node:web`. PATH is a server's data directory, a copy of its log, a log in JSON, a backup, a printed state
    /// or a ledger; it defaults to the current directory.
    #[arg(value_name = "NAME PATH", allow_negative_numbers = true)]
    pub operands: Vec<PathBuf>,
    #[command(flatten)]
    pub namespace: NamespaceFlag,
    /// Show only what this sender did or caused. Give a token's name or accessor, `server` or `client`. `history` also
    /// takes `job:NAME` for a job's workload identities.
    #[arg(long, value_name = "NAME")]
    pub by: Option<String>,
}

/// A name from the command line that is still to be looked up.
#[derive(Clone, Debug)]
pub struct AskedName {
    pub text: String,
    /// What to say if nothing has the name, where it looks like a misplaced path, moment or filter.
    mistake: Option<OperandError>,
    /// True if the command selects only jobs.
    pub(super) is_job: bool,
    roster: OnceCell<JobRoster>,
}

/// A name that no object has, and that only a diagnosis can show to be the ID of a page, an incident or a problem.
#[derive(Debug)]
pub struct AskedId {
    pub prefix: IdPrefix,
    /// What to say if it is no such ID either.
    complaint: String,
    /// This is set if the name also looks like a misplaced moment.
    mistake: Option<OperandError>,
}

impl AskedId {
    /// Returns the error for a name that is no such ID either.
    pub fn refusal(&self) -> CommandError {
        match &self.mistake {
            Some(mistake) => mistake.clone().into(),
            None => CommandError::usage(self.complaint.clone()),
        }
    }
}

impl AskedName {
    pub fn new(command: &str, name: &Path) -> Result<Self, CommandError> {
        let text =
            name.to_str().ok_or_else(|| CommandError::usage(format!("{command}: {} is not text", name.display())))?;
        Ok(AskedName { text: text.to_owned(), mistake: None, is_job: false, roster: OnceCell::new() })
    }

    /// Limits the lookup to jobs. `mistake` is the error for a name that is not the whole name of a job.
    pub fn of_job(self, mistake: Option<OperandError>) -> Self {
        AskedName { mistake: self.mistake.or(mistake), is_job: true, ..self }
    }

    /// Returns the jobs of the log in which JOB was looked up.
    pub fn roster(&self) -> Option<&JobRoster> {
        self.roster.get()
    }

    /// Takes the name for an ID, if it can be one and `error` only says that no object has the name.
    pub(super) fn as_id(&self, error: &CommandError) -> Option<AskedId> {
        if !matches!(error.cause, Error::Usage(_)) {
            return None;
        }
        let mistake = if error.mistake.is_some() { self.mistake.clone() } else { None };
        Some(AskedId { prefix: IdPrefix::parse(&self.text)?, complaint: error.to_string(), mistake })
    }

    pub(super) fn find_in_log(&self, namespace: Option<&str>, replay: &Replay) -> Result<Subject, CommandError> {
        if !self.is_job {
            return self.confirm(subject::find(&self.text, namespace, Haystack::Log(replay)));
        }
        let JobLookup { job, roster } = JobLookup::in_log(&self.text, namespace, replay)?;
        let roster = self.roster.get_or_init(|| roster);
        let found = job.map(Subject::Job);
        match self.mistake_in(&found) {
            Some(mistake) if self.can_be_mistyped_job() => Err(self.with_hint(mistake, namespace, roster).into()),
            Some(mistake) => Err(mistake.into()),
            None => Ok(found?),
        }
    }

    /// True if only the whole name of a job counts, and the text does not look like anything else.
    fn can_be_mistyped_job(&self) -> bool {
        let operand = Path::new(&self.text);
        self.is_job && self.mistake.is_some() && !operand.exists() && !is_misplaced_option(operand)
    }

    /// Adds the jobs with a similar name to a mistake.
    fn with_hint(&self, mistake: OperandError, namespace: Option<&str>, roster: &JobRoster) -> OperandError {
        const LISTED: usize = 5;
        let is_in_scope = |job: &&JobKey| namespace.is_none_or(|wanted| wanted == "*" || *job.namespace == *wanted);
        let jobs = roster.submitted.iter().filter(is_in_scope);
        let is_begun = |job: &&JobKey| job.id.starts_with(&self.text) || job_name(job).starts_with(&self.text);
        let mut similar: Vec<_> = jobs.clone().filter(is_begun).collect();
        if similar.is_empty() {
            let nearest = suggest::nearest(&self.text, jobs.clone().map(|job| &*job.id));
            similar.extend(jobs.filter(|job| Some(&*job.id) == nearest));
        }
        match similar[..] {
            [] => mistake,
            [only] => mistake.suggesting_job(&self.text, job_name(only)),
            _ => {
                let names: Vec<_> = similar.into_iter().map(unambiguous_name).collect();
                mistake.with_hint(format!("give one of {}", first_of(&names, LISTED)))
            }
        }
    }

    pub(super) fn find_in_ledger(&self, namespace: Option<&str>, ledger: &LedgerFile) -> Result<Subject, CommandError> {
        if !self.is_job {
            return self.confirm(ledger.find(&self.text, namespace));
        }
        let found = ledger.look_up_job(&self.text, namespace)?.job.map(Subject::Job);
        let Some(mistake) = self.mistake_in(&found) else { return Ok(found?) };
        Err(CommandError::from(match found {
            Ok(Subject::Job(job)) if self.can_be_mistyped_job() => mistake.suggesting_job(&self.text, job_name(&job)),
            Err(error) if self.can_be_mistyped_job() => mistake.with_hint(error.to_string()),
            _ => mistake,
        }))
    }

    fn confirm(&self, found: Result<Subject, Error>) -> Result<Subject, CommandError> {
        match self.mistake_in(&found) {
            Some(mistake) => Err(mistake.into()),
            None => Ok(found?),
        }
    }

    /// Returns `None` if the result of a lookup stands, even if it is an error.
    fn mistake_in(&self, found: &Result<Subject, Error>) -> Option<OperandError> {
        const SHORT_ID: usize = 8;
        // `70` is more likely an index than the beginning of an ID.
        let is_meant = match found {
            Ok(Subject::Job(key)) => {
                let spellings = [key.id.to_string(), key.to_string(), unambiguous_name(key)];
                spellings.iter().any(|name| *name == self.text || self.text.strip_prefix("job:") == Some(name))
            }
            Ok(Subject::Node(_, name)) if *name == self.text => true,
            Ok(_) => self.text.len() >= SHORT_ID,
            Err(error) => !matches!(error, Error::Usage(_)),
        };
        if is_meant { None } else { self.mistake.clone() }
    }
}

/// Splits `[NAME] [PATH]`.
pub(super) fn name_and_path(command: &str, operands: &[PathBuf]) -> Result<Operands, CommandError> {
    let operands = name_first(operands);
    let (name, path) = match &operands[..] {
        [only] if !is_path(only) => (only, PathBuf::from(".")),
        [name, path] if !is_spelled_as_path(name) => (name, path.clone()),
        [name, paths @ ..] if paths.len() > 1 && !name.exists() => (name, one_path(command, paths)?),
        paths => return Ok(Operands::new(None, one_path(command, paths)?)),
    };
    let is_misplaced = name.exists() || is_misplaced_option(name);
    let mistake = if is_misplaced { one_path(command, &operands).err() } else { None };
    Ok(Operands::new(Some(AskedName { mistake, ..AskedName::new(command, name)? }), path))
}

/// Turns `PATH NAME` into `NAME PATH`, if the second operand cannot be a path and the first is a log or a ledger.
pub fn name_first(operands: &[PathBuf]) -> Vec<PathBuf> {
    match operands {
        [path, name]
            if !name.exists() && !is_spelled_as_path(name) && crate::cli::args::source::is_log_or_ledger(path) =>
        {
            vec![name.clone(), path.clone()]
        }
        _ => operands.to_vec(),
    }
}

/// True if the operand looks like the value of `--filter` or `--until`.
pub fn is_misplaced_option(operand: &Path) -> bool {
    operand.to_str().is_some_and(|text| text.contains('=') || text.parse::<LogMoment>().is_ok())
}

/// `--filter` of the commands that print acts.
#[derive(Args, Debug)]
pub struct ActFilterFlag {
    /// Print only the acts that match KEY=VALUE or KEY!=VALUE; `*` is a wildcard. The keys are job (web, shop/web),
    /// parent, namespace, node (a name or an ID), alloc, eval, deployment, by, type, term and index (5, 5..9, ~10).
    #[arg(long, value_name = "KEY=VALUE")]
    filter: Vec<String>,
}

impl ActFilterFlag {
    pub fn parse(&self, types: &MessageTypes) -> Result<Filter, CommandError> {
        let filter = Filter::parse(self.filter.iter().map(String::as_str), types).map_err(CommandError::usage)?;
        if filter.needs_status() {
            return Err(CommandError::usage("--filter: an act has no status; try `raftscope timeline`"));
        }
        Ok(filter)
    }
}

/// Whether a lone operand is PATH. It is a name only if the working directory has a log to look it up in; a directory
/// without a log then does not hide the job that it is named after.
fn is_path(operand: &Path) -> bool {
    let holds_log = |path: &Path| replay::open(path).is_ok();
    is_spelled_as_path(operand)
        || is_in_closed_dir(operand)
        || (operand.exists() && !operand.is_dir())
        || matches!(evidence::last_entry(operand), Ok(_) | Err(EvidenceError::Unreadable { .. }))
        || !holds_log(Path::new("."))
        || holds_log(operand)
}

/// Returns true if the user may not find out whether the path exists.
pub(super) fn is_in_closed_dir(operand: &Path) -> bool {
    operand.try_exists().is_err_and(|error| error.kind() == ErrorKind::PermissionDenied)
}

pub fn is_spelled_as_path(operand: &Path) -> bool {
    operand.has_root() || operand.starts_with(".") || operand.starts_with("..") || operand.as_os_str() == "-"
}
