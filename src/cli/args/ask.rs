//! The operands `[NAME] [PATH]`, and the options that narrow a question: `--namespace`, `--by` and `--filter`.
//!
//! Both operands are optional, so a word can be a name, a path or a mistake. `name_and_path` decides what it can from
//! the spelling and the file system. If a name could also be a mistake, [`AskedName`] keeps the error for that mistake
//! until a lookup in the log or the ledger shows whether anything has the name.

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
use raftscope::replay::{self, Replay, ReplayPlan, ReplaySource};
use raftscope::types::{JobKey, suggest};

use super::guess::can_be_name;
use super::operands::Operands;
use super::paths::one_path;
use super::source::is_log_or_ledger;
use crate::cli::error::{CommandError, OperandError};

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

/// A name from the command line that has not been looked up yet.
#[derive(Clone, Debug)]
pub struct AskedName {
    pub text: String,
    /// This is set if the text could also be a path, a moment or a filter. It is the error to report unless the lookup
    /// finds an object with exactly this name.
    mistake: Option<OperandError>,
    /// True if the command selects only jobs.
    pub(super) is_job: bool,
    roster: OnceCell<JobRoster>,
}

/// A name that no object has, but that may be the ID of a page, an incident or a problem. Only a diagnosis can tell.
#[derive(Debug)]
pub struct AskedId {
    pub prefix: IdPrefix,
    /// The message of the lookup that found no object with this name.
    lookup_message: String,
    /// This is set if the name also looks like a misplaced moment.
    mistake: Option<OperandError>,
}

impl AskedId {
    /// Returns the error to report if the diagnosis has nothing with this ID either.
    pub fn refusal(&self) -> CommandError {
        match &self.mistake {
            Some(mistake) => mistake.clone().into(),
            None => CommandError::usage(self.lookup_message.clone()),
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

    /// Returns all jobs of the log, once this name has been looked up in it as a job.
    pub fn roster(&self) -> Option<&JobRoster> {
        self.roster.get()
    }

    /// Returns the name as an ID, if it has the form of one and `error` says only that no object has the name.
    pub(super) fn as_id(&self, error: &CommandError) -> Option<AskedId> {
        if !matches!(error.cause, Error::Usage(_)) {
            return None;
        }
        let mistake = if error.mistake.is_some() { self.mistake.clone() } else { None };
        Some(AskedId { prefix: IdPrefix::parse(&self.text)?, lookup_message: error.to_string(), mistake })
    }

    pub(super) fn find_in_log(&self, namespace: Option<&str>, replay: &Replay) -> Result<Subject, CommandError> {
        if !self.is_job {
            return self.unless_mistaken(subject::find(&self.text, namespace, Haystack::Log(replay)));
        }
        let JobLookup { job, roster } = JobLookup::in_log(&self.text, namespace, replay)?;
        let roster = self.roster.get_or_init(|| roster);
        let lookup = job.map(Subject::Job);
        match self.mistake_after(&lookup) {
            Some(mistake) if self.can_be_mistyped_job() => {
                Err(self.with_similar_jobs(mistake, namespace, roster).into())
            }
            Some(mistake) => Err(mistake.into()),
            None => Ok(lookup?),
        }
    }

    pub(super) fn find_in_ledger(&self, namespace: Option<&str>, ledger: &LedgerFile) -> Result<Subject, CommandError> {
        if !self.is_job {
            return self.unless_mistaken(ledger.find(&self.text, namespace));
        }
        let lookup = ledger.look_up_job(&self.text, namespace)?.job.map(Subject::Job);
        let Some(mistake) = self.mistake_after(&lookup) else { return Ok(lookup?) };
        Err(CommandError::from(match lookup {
            Ok(Subject::Job(job)) if self.can_be_mistyped_job() => mistake.suggesting_job(&self.text, job_name(&job)),
            Err(error) if self.can_be_mistyped_job() => mistake.with_hint(error.to_string()),
            _ => mistake,
        }))
    }

    /// Returns true if the text must be the whole name of a job, and is not a path, a moment or a filter instead.
    fn can_be_mistyped_job(&self) -> bool {
        let operand = Path::new(&self.text);
        self.is_job && self.mistake.is_some() && !operand.exists() && !is_misplaced_option(operand)
    }

    /// Adds a hint with the jobs whose names begin with the text, or else with those whose name is nearest to it.
    fn with_similar_jobs(&self, mistake: OperandError, namespace: Option<&str>, roster: &JobRoster) -> OperandError {
        const MAX_LISTED: usize = 5;
        let is_in_scope = |job: &&JobKey| namespace.is_none_or(|wanted| wanted == "*" || *job.namespace == *wanted);
        let jobs = roster.submitted.iter().filter(is_in_scope);
        let begins_with_text = |job: &&JobKey| job.id.starts_with(&self.text) || job_name(job).starts_with(&self.text);
        let mut similar: Vec<_> = jobs.clone().filter(begins_with_text).collect();
        if similar.is_empty() {
            let nearest = suggest::nearest(&self.text, jobs.clone().map(|job| &*job.id));
            similar.extend(jobs.filter(|job| Some(&*job.id) == nearest));
        }
        match similar[..] {
            [] => mistake,
            [only] => mistake.suggesting_job(&self.text, job_name(only)),
            _ => {
                let names: Vec<_> = similar.into_iter().map(unambiguous_name).collect();
                mistake.with_hint(format!("give one of {}", first_of(&names, MAX_LISTED)))
            }
        }
    }

    fn unless_mistaken(&self, lookup: Result<Subject, Error>) -> Result<Subject, CommandError> {
        match self.mistake_after(&lookup) {
            Some(mistake) => Err(mistake.into()),
            None => Ok(lookup?),
        }
    }

    /// Returns the mistake to report in place of the result of a lookup, or `None` if that result is to be used.
    fn mistake_after(&self, lookup: &Result<Subject, Error>) -> Option<OperandError> {
        const SHORT_ID_LEN: usize = 8;
        let is_conclusive = match lookup {
            Ok(Subject::Job(job)) => is_whole_name(&self.text, job),
            Ok(Subject::Node(_, name)) if *name == self.text => true,
            // A shorter text, such as `70`, is more likely an index than the beginning of an ID.
            Ok(_) => self.text.len() >= SHORT_ID_LEN,
            // An error that is not about the name, such as an unreadable log, must be reported as it is.
            Err(error) => !matches!(error, Error::Usage(_)),
        };
        if is_conclusive { None } else { self.mistake.clone() }
    }
}

/// Returns true if `text` is the job's name in any of its spellings, and not just the beginning of it.
fn is_whole_name(text: &str, job: &JobKey) -> bool {
    let spellings = [job.id.to_string(), job.to_string(), unambiguous_name(job)];
    spellings.iter().any(|name| name == text || text.strip_prefix("job:") == Some(name))
}

/// Splits `[NAME] [PATH]`.
pub(super) fn name_and_path(command: &str, operands: &[PathBuf]) -> Result<Operands, CommandError> {
    let operands = name_first(operands);
    let (name, path) = match &operands[..] {
        [only] if !is_lone_path(only) => (only, PathBuf::from(".")),
        [name, path] if !is_spelled_as_path(name) => (name, path.clone()),
        [name, paths @ ..] if paths.len() > 1 && !name.exists() => (name, one_path(command, paths)?),
        paths => return Ok(Operands::new(None, one_path(command, paths)?)),
    };
    // If such a name is not found, the user has probably given one operand too many, and `one_path` has that error.
    let can_be_surplus = name.exists() || is_misplaced_option(name);
    let mistake = if can_be_surplus { one_path(command, &operands).err() } else { None };
    Ok(Operands::new(Some(AskedName { mistake, ..AskedName::new(command, name)? }), path))
}

/// Turns `PATH NAME` into `NAME PATH`, if the second operand cannot be a path and the first is a log or a ledger.
pub fn name_first(operands: &[PathBuf]) -> Vec<PathBuf> {
    if let [path, name] = operands
        && !is_spelled_as_path(name)
        && (!name.exists() || is_folder_named_after_job(name, path))
        && is_log_or_ledger(path)
    {
        return vec![name.clone(), path.clone()];
    }
    operands.to_vec()
}

/// Returns true if the operand looks like the value of `--filter` or `--until`.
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

/// Returns true if the only operand is PATH. Otherwise it is a name, which is looked up in the current directory.
fn is_lone_path(operand: &Path) -> bool {
    let current_dir = Path::new(".");
    if is_spelled_as_path(operand) || is_in_closed_dir(operand) {
        return true;
    }
    if is_folder_with_slash(operand) {
        return !is_folder_named_after_job(operand, current_dir);
    }
    // A folder without evidence, such as one with a job's files, does not hide the job that it is named after.
    let is_file = operand.exists() && !operand.is_dir();
    if is_file || holds_evidence(operand) {
        return true;
    }
    match replay::open(current_dir) {
        Ok(_) => false,
        // The user then needs the error that lists the logs in the current directory.
        Err(error) if error.is_search_cut_short() => !can_be_name(&operand.to_string_lossy()),
        Err(_) => true,
    }
}

/// Returns true if the path holds evidence, even if that is damaged.
fn holds_evidence(path: &Path) -> bool {
    matches!(evidence::last_entry(path), Ok(_) | Err(EvidenceError::Unreadable { .. })) || replay::open(path).is_ok()
}

fn is_folder_with_slash(operand: &Path) -> bool {
    operand.to_string_lossy().contains(std::path::is_separator) && operand.is_dir()
}

/// Returns true if the operand is a folder such as `report/periodic-123` that holds no evidence, and the evidence at
/// `evidence_path` has a job with exactly that name. The lookup prints nothing, because the user may not have meant
/// that evidence at all.
pub(super) fn is_folder_named_after_job(operand: &Path, evidence_path: &Path) -> bool {
    let Some(text) = operand.to_str() else { return false };
    if is_spelled_as_path(operand) || !is_folder_with_slash(operand) || holds_evidence(operand) {
        return false;
    }
    let Ok(source) = ReplaySource::open(evidence_path, ()) else { return false };
    let plan = ReplayPlan { from_nothing: true, ..ReplayPlan::default() };
    let Ok(Some(replay)) = source.replay_whole_log(&plan, ()) else { return false };
    match JobLookup::in_log(text, None, &replay) {
        Ok(lookup) => lookup.job.is_ok_and(|job| is_whole_name(text, &job)),
        // Several namespaces have a job with this name.
        Err(error) => matches!(error, Error::Usage(_)),
    }
}

/// Returns true if the user may not find out whether the path exists.
pub(super) fn is_in_closed_dir(operand: &Path) -> bool {
    operand.try_exists().is_err_and(|error| error.kind() == ErrorKind::PermissionDenied)
}

/// Returns true for an absolute path, one that begins with `.` or `..`, and `-`, which is standard input.
pub fn is_spelled_as_path(operand: &Path) -> bool {
    operand.has_root() || operand.starts_with(".") || operand.starts_with("..") || operand.as_os_str() == "-"
}
