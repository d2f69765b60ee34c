//! A command's own operands, which come first, and PATH, which comes last.

use std::ffi::OsString;
use std::path::PathBuf;

use raftscope::error::Error;
use raftscope::replay::Replay;
use raftscope::replay::range::LogMoment;
use raftscope::types::Index;

use crate::cli::args::paths::one_path;
use crate::cli::output::terminal::Reporter;

/// Takes the operands that `names` tells apart from the path behind them.
pub fn split<const N: usize>(
    command: &str,
    given: &[PathBuf],
    names: [&str; N],
) -> Result<([String; N], PathBuf), Error> {
    let (own, paths) = split_off(command, given, names)?;
    Ok((own, one_path(command, paths)?))
}

/// Takes the operands that `names` lists, and also returns those after them.
pub fn split_off<'g, const N: usize>(
    command: &str,
    given: &'g [PathBuf],
    names: [&str; N],
) -> Result<([String; N], &'g [PathBuf]), Error> {
    let usage = || format!("write `raftscope {command} {} [PATH]`", names.join(" "));
    let Some((own, paths)) = given.split_at_checked(N) else {
        let missing = names.get(given.len()..).unwrap_or_default().join(" and ");
        return Err(Error::Usage(format!("{command}: {missing} is missing; {}", usage())));
    };
    let mut operands = [const { String::new() }; N];
    for ((operand, own), name) in operands.iter_mut().zip(own).zip(names) {
        let text = own.to_str().ok_or_else(|| Error::Usage(format!("{command}: {name} is no text; {}", usage())))?;
        text.clone_into(operand);
    }
    Ok((operands, paths))
}

pub fn moment(command: &str, name: &str, text: &str) -> Result<LogMoment, Error> {
    text.parse().map_err(|error| Error::Usage(format!("{command}: {name}: {error}")))
}

/// The entry that is meant, of those from the replay's base on.
pub fn resolve(at: LogMoment, replay: &mut Replay, reporter: &Reporter) -> Result<Index, Error> {
    let entry =
        at.resolve_with_notes(&*replay.evidence.log, replay.base.index().max(Index(1)), replay.last(), reporter);
    let entry = entry.map_err(|error| replay.explain_refusal(at, error))?;
    replay.doubt_gap_after(at, entry)?;
    Ok(entry)
}

/// Drops the dash of an operand such as `-15m`, which clap would take for options. `15m` means the same.
pub fn undash_durations(args: &mut [OsString], command: &clap::Command) {
    let Some(command) = args.iter().skip(1).find_map(|word| command.find_subcommand(word)) else { return };
    let takes_value = |word: &OsString| {
        let long = word.to_str().and_then(|word| word.strip_prefix("--"));
        command.get_arguments().any(|arg| long.is_some() && arg.get_long() == long && arg.get_action().takes_values())
    };
    let mut is_value = false;
    for word in args {
        let text = word.to_str().and_then(|text| text.strip_prefix('-')).filter(|_| !is_value);
        let is_duration = |text: &&str| !text.starts_with('-') && matches!(text.parse(), Ok(LogMoment::Ago(_)));
        if let Some(duration) = text.filter(is_duration) {
            *word = duration.into();
        }
        is_value = takes_value(word);
    }
}
