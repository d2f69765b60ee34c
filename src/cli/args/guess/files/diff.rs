//! Corrects the operands of `diff`, which takes two moments or two paths.

use std::path::Path;

use clap::Command;
use raftscope::replay::range::LogMoment;

use super::options::RANGE_OPTIONS;
use super::suggestion::{advice, as_command};
use crate::cli::args::guess::can_be_name;
use crate::cli::args::line::TypedLine;
use crate::cli::args::source::is_log_or_ledger;
use crate::cli::error::CommandError;

/// Returns the error for `diff 1608..1609`, which has both moments in one operand.
pub fn correct_range(line: &TypedLine, program: &Command) -> Option<CommandError> {
    let compares_rules = line.options.iter().filter(|option| option.name == "rules").count() > 1;
    if !is_diff(line) || compares_rules || line.operands.iter().any(|operand| is_moment(operand)) {
        return None;
    }
    for (position, operand) in line.operands.iter().enumerate() {
        let Some(moments) = two_moments(operand) else { continue };
        let mut meant = line.clone();
        meant.operands.remove(position);
        // Two moments must be in one log.
        if meant.operands.iter().filter(|operand| !can_be_name(operand)).count() > 1 {
            return None;
        }
        meant.operands.splice(..0, moments);
        // The two moments are the range, so `diff` refuses any other.
        meant.options.retain(|option| !RANGE_OPTIONS.contains(&option.name.as_str()));
        let error = CommandError::usage(format!("diff: `{operand}` is one operand, but A and B are two"));
        return Some(error.with_hint(advice(&meant, program)?));
    }
    None
}

/// Returns the advice for `diff JOB PATH`, where `name` was taken for a second path and does not exist.
pub(super) fn as_history(name: &str, line: &TypedLine, program: &Command) -> Option<String> {
    let path = match line.operands.as_slice() {
        [first, path] if first == name => path,
        [path, last] if last == name => path,
        _ => return None,
    };
    if !can_be_name(name) || !is_log_or_ledger(Path::new(path)) {
        return None;
    }
    let mut meant = as_command("history", &[], line.options.clone(), program);
    meant.operands = vec![name.to_owned(), path.clone()];
    Some(format!("to see how a job of that name changed, {}", advice(&meant, program)?))
}

pub(super) fn is_diff(line: &TypedLine) -> bool {
    line.command.as_deref() == Some("diff")
}

/// Splits an operand such as `1608..1609` or `1608-1609`, unless a file has that name.
fn two_moments(operand: &str) -> Option<[String; 2]> {
    if Path::new(operand).exists() {
        return None;
    }
    let mut splits = ["...", "..", "-"].into_iter().filter_map(|separator| operand.split_once(separator));
    let (a, b) = splits.find(|(a, b)| is_moment(a) && is_moment(b))?;
    Some([a.to_owned(), b.to_owned()])
}

fn is_moment(text: &str) -> bool {
    text.parse::<LogMoment>().is_ok()
}
