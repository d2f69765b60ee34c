//! A command's own operands, which come first, and PATH, which comes last.

use std::path::PathBuf;

use raftscope::replay::Replay;
use raftscope::replay::range::LogMoment;
use raftscope::types::Index;

use super::ask::{self, AskedName};
use super::job_operand::{job_and_path, job_and_servers};
use crate::cli::args::paths::one_path;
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

    /// Returns the name for `--live`. The parser has refused a path and a second operand.
    pub(super) fn name_in_cluster(self, command: &str, given: &[PathBuf]) -> Result<Option<AskedName>, CommandError> {
        let name = given.first().map(|name| AskedName::new(command, name)).transpose()?;
        let mistake = match (self, name) {
            (OperandForm::Path, Some(_)) => "these options cover every job; leave out JOB".into(),
            (OperandForm::RequiredJob, None) => format!("JOB is missing; write `raftscope {command} --live JOB`"),
            (OperandForm::RequiredText, None) => {
                "WHAT is missing; give a job or an ID, or run `raftscope doctor --live` for the whole cluster".into()
            }
            (OperandForm::Job | OperandForm::JobAndServers, Some(name)) => return Ok(Some(name.of_job(None))),
            (_, name) => return Ok(name),
        };
        Err(CommandError::usage(format!("{command}: {mistake}")))
    }
}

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

/// Takes the operands that `names` tells apart from the path behind them.
pub fn split<const N: usize>(
    command: &str,
    given: &[PathBuf],
    names: [&str; N],
) -> Result<([String; N], PathBuf), CommandError> {
    let (own, paths) = split_off(command, given, names)?;
    Ok((own, one_path(command, paths)?))
}

/// Takes the operands that `names` lists, and also returns those after them.
pub fn split_off<'g, const N: usize>(
    command: &str,
    given: &'g [PathBuf],
    names: [&str; N],
) -> Result<([String; N], &'g [PathBuf]), CommandError> {
    let usage = || format!("write `raftscope {command} {} [PATH]`", names.join(" "));
    let Some((own, paths)) = given.split_at_checked(N) else {
        let missing = names.get(given.len()..).unwrap_or_default().join(" and ");
        return Err(CommandError::usage(format!("{command}: {missing} is missing; {}", usage())));
    };
    let mut operands = [const { String::new() }; N];
    for ((operand, own), name) in operands.iter_mut().zip(own).zip(names) {
        let text = own
            .to_str()
            .ok_or_else(|| CommandError::usage(format!("{command}: {name} is not valid text; {}", usage())))?;
        text.clone_into(operand);
    }
    Ok((operands, paths))
}

pub fn moment(command: &str, name: &str, text: &str) -> Result<LogMoment, CommandError> {
    text.parse().map_err(|error| CommandError::usage(format!("{command}: {name}: {error}")))
}

/// The entry that is meant, of those from the replay's base on.
pub fn resolve(at: LogMoment, replay: &mut Replay, reporter: &Reporter) -> Result<Index, CommandError> {
    let entry =
        at.resolve_with_notes(&*replay.evidence.log, replay.base.index().max(Index(1)), replay.last(), reporter);
    let entry = entry.map_err(|error| replay.explain_refusal(at, error))?;
    replay.doubt_gap_after(at, entry)?;
    Ok(entry)
}
