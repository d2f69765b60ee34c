//! Splits the operands of a command into PATH, which comes last, and those before it, such as a name or a moment.

use std::path::PathBuf;

use raftscope::replay::Replay;
use raftscope::replay::range::LogMoment;
use raftscope::types::Index;

use super::ask::{self, AskedName};
use super::job_operand::{job_and_path, job_and_servers};
use super::paths::one_path;
use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;

/// The ways in which commands take a name and their evidence.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum OperandForm {
    /// `[PATH]`
    Path,
    /// `[JOB] [PATH]`
    Job,
    /// `[JOB] [PATH]...`
    JobAndServers,
    /// `[NAME] [PATH]`, where NAME can be any object.
    Name,
    /// `JOB [PATH]`
    RequiredJob,
    /// `WHAT [PATH]`, where WHAT can be any text.
    RequiredText,
}

/// The name that a command asks about, if any, and the paths of its evidence.
pub(super) struct Operands {
    pub name: Option<AskedName>,
    pub paths: Vec<PathBuf>,
}

impl Operands {
    pub fn new(name: Option<AskedName>, path: PathBuf) -> Self {
        Operands { name, paths: vec![path] }
    }
}

impl OperandForm {
    pub(super) fn split(self, command: &str, given: &[PathBuf]) -> Result<Operands, CommandError> {
        match self {
            OperandForm::Path => Ok(Operands::new(None, one_path(command, given)?)),
            OperandForm::Job => job_and_path(command, given),
            OperandForm::JobAndServers => job_and_servers(command, given),
            OperandForm::Name => ask::name_and_path(command, given),
            OperandForm::RequiredJob => {
                let ([job], path) = split(command, &ask::name_first(given), ["JOB"])?;
                Ok(Operands::new(Some(AskedName::new(command, job.as_ref())?), path))
            }
            OperandForm::RequiredText => text_and_path(command, given),
        }
    }

    /// Returns the name to look up in a running cluster. With `--live`, the parser has already refused a path and a
    /// second operand.
    pub(super) fn name_in_cluster(self, command: &str, given: &[PathBuf]) -> Result<Option<AskedName>, CommandError> {
        let name = given.first().map(|name| AskedName::new(command, name)).transpose()?;
        let refuse = |reason: &str| Err(CommandError::usage(format!("{command}: {reason}")));
        match (self, name) {
            (OperandForm::Path, Some(_)) => refuse("these options cover every job; leave out JOB"),
            (OperandForm::RequiredJob, None) => {
                refuse(&format!("JOB is missing; write `raftscope {command} --live JOB`"))
            }
            (OperandForm::RequiredText, None) => {
                refuse("WHAT is missing; give a job or an ID, or run `raftscope doctor --live` for the whole cluster")
            }
            (OperandForm::Job | OperandForm::JobAndServers, Some(name)) => Ok(Some(name.of_job(None))),
            (_, name) => Ok(name),
        }
    }
}

/// Splits `WHAT [PATH]`. WHAT is required, so an operand that would otherwise be taken for a path can be WHAT too.
fn text_and_path(command: &str, given: &[PathBuf]) -> Result<Operands, CommandError> {
    // A pasted text can begin like a path, as in `...0x87, 0xa9`.
    let is_pasted =
        matches!(given, [text, _] if text.to_string_lossy().contains(char::is_whitespace) && !text.exists());
    if !is_pasted {
        let operands = ask::name_and_path(command, given)?;
        if operands.name.is_some() {
            return Ok(operands);
        }
    }
    let (text, path) = match given {
        [text, path] => (text, path.clone()),
        [text] if !text.exists() && !text.has_root() => (text, ".".into()),
        _ => {
            return Err(CommandError::usage(format!(
                "{command}: WHAT is missing; write `raftscope {command} WHAT [PATH]`"
            )));
        }
    };
    Ok(Operands::new(Some(AskedName::new(command, text)?), path))
}

/// Returns the text of one leading operand for each of `names`, such as `MOMENT`, and the PATH that follows them.
pub fn split<const N: usize>(
    command: &str,
    given: &[PathBuf],
    names: [&str; N],
) -> Result<([String; N], PathBuf), CommandError> {
    let (texts, paths) = split_off(command, given, names)?;
    Ok((texts, one_path(command, paths)?))
}

/// Returns the text of one leading operand for each of `names`, and the remaining operands.
pub fn split_off<'g, const N: usize>(
    command: &str,
    given: &'g [PathBuf],
    names: [&str; N],
) -> Result<([String; N], &'g [PathBuf]), CommandError> {
    let usage = || format!("write `raftscope {command} {} [PATH]`", names.join(" "));
    let Some((leading, rest)) = given.split_at_checked(N) else {
        let missing = names.get(given.len()..).unwrap_or_default().join(" and ");
        return Err(CommandError::usage(format!("{command}: {missing} is missing; {}", usage())));
    };
    let mut texts = [const { String::new() }; N];
    for ((text, operand), name) in texts.iter_mut().zip(leading).zip(names) {
        let Some(valid) = operand.to_str() else {
            return Err(CommandError::usage(format!("{command}: {name} is not valid text; {}", usage())));
        };
        valid.clone_into(text);
    }
    Ok((texts, rest))
}

/// Parses the operand that the command's usage calls `name`.
pub fn moment(command: &str, name: &str, text: &str) -> Result<LogMoment, CommandError> {
    text.parse().map_err(|error| CommandError::usage(format!("{command}: {name}: {error}")))
}

/// Returns the index of the entry that a moment means. It must lie between the replay's base and its last entry.
pub fn resolve(at: LogMoment, replay: &mut Replay, reporter: &Reporter) -> Result<Index, CommandError> {
    let first = replay.base.index().max(Index(1));
    let resolved = at.resolve_with_notes(&*replay.evidence.log, first, replay.last(), reporter);
    let entry = resolved.map_err(|error| replay.explain_refusal(at, error))?;
    replay.doubt_gap_after(at, entry)?;
    Ok(entry)
}
