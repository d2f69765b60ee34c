//! Parses and checks the arguments of `--filter`, which have the form `KEY=VALUE` or `KEY!=VALUE`.

use std::cell::Cell;

use clap::ValueEnum;

use super::{Condition, EntryType, Filter, Key, Value};
use crate::entry::message::KNOWN;
use crate::entry::message_type::{MAX_NUMBER, MessageTypes, short};
use crate::evidence::LogType;
use crate::replay::range::parse_number;
use crate::types::suggest;

impl Filter {
    /// Builds one filter from all `KEY=VALUE` and `KEY!=VALUE` arguments. An error says what to type instead.
    pub fn parse<'s>(arguments: impl IntoIterator<Item = &'s str>, types: &MessageTypes) -> Result<Self, String> {
        let mut filter = Filter::default();
        for given in arguments {
            let (key, negated, values) = condition(given, types)
                .map_err(|detail| format!("--filter {given}: {}", list_advice(given).unwrap_or(&detail)))?;
            match filter.conditions.iter_mut().find(|condition| condition.key == key && condition.negated == negated) {
                Some(condition) => condition.values.extend(values),
                None => filter.conditions.push(Condition::new(key, negated, values)),
            }
        }
        Ok(filter)
    }
}

/// The kind of object whose status the rows of a command show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatusOwner {
    Job,
    Restart,
}

impl StatusOwner {
    /// Refuses a `KEY=VALUE` argument with a status that no row can have. [`Filter::parse`] reports other mistakes.
    pub fn check(self, argument: &str) -> Result<(), String> {
        let Ok((Key::Status, _, values)) = condition(argument, &MessageTypes::new()) else { return Ok(()) };
        let (owner, statuses) = match self {
            StatusOwner::Job => ("job", &["pending", "running", "dead"][..]),
            StatusOwner::Restart => ("restart", &["running", "paused", "complete", "cancelled", "failed"][..]),
        };
        // A job is submitted with an empty status.
        if values.iter().all(|value| value.fits("") || statuses.iter().any(|status| value.fits(status))) {
            return Ok(());
        }
        let advice = list_advice(argument).map_or_else(|| format!("use one of {}", statuses.join(", ")), str::to_owned);
        Err(format!("`{argument}` names no status of a {owner}; {advice}"))
    }
}

/// Returns the advice for a text that has failed as a condition, if it looks like a list of them.
pub(super) fn list_advice(text: &str) -> Option<&'static str> {
    text.contains(',').then_some("a comma does not separate conditions, so repeat --filter for each one")
}

/// Parses one argument into its key, whether it is negated, and its values.
fn condition(given: &str, types: &MessageTypes) -> Result<(Key, bool, Vec<Value>), String> {
    let Some((name, value)) = given.split_once('=') else {
        return Err("there is no `=`; write KEY=VALUE or KEY!=VALUE, as in parent=report".into());
    };
    let (name, negated) = name.strip_suffix('!').map_or((name, false), |name| (name, true));
    let name = name.trim();
    let Ok(key) = Key::from_str(name, true) else {
        let names: Vec<String> = Key::value_variants().iter().map(|key| key.name()).collect();
        let hint = suggest::hint(name, names.iter().map(String::as_str));
        let hint = if hint.is_empty() { format!("; there are {}", names.join(", ")) } else { hint };
        return Err(format!("there is no key `{name}`{hint}"));
    };
    // A name can begin with `=`. If `==` was a typo, `Filter::check` finds no such name, and refuses it.
    let is_checked_name = !negated && matches!(key, Key::Parent | Key::Job | Key::By);
    if value.starts_with('=') && !is_checked_name {
        let sign = if negated { "!=" } else { "=" };
        return Err(format!("write one `=`, as in {name}{sign}{}", value.trim_start_matches('=').trim_start()));
    }
    let trimmed = value.trim();
    let values = match key {
        Key::Type => type_values(trimmed, types)?,
        Key::Index => vec![indexes(trimmed)?],
        Key::Term => {
            let term = parse_number(trimmed).ok_or_else(|| format!("`{value}` is no term; a term is a number"))?;
            vec![Value::Numbers(term, term)]
        }
        _ if key == Key::Status || key.is_id() => vec![text(&trimmed.to_ascii_lowercase())],
        _ if trimmed != value && !trimmed.is_empty() => {
            vec![Value::Padded { typed: pieces(value), trimmed: pieces(trimmed), is_exact: Cell::new(false) }]
        }
        _ => vec![text(value)],
    };
    Ok((key, negated, values))
}

fn text(value: &str) -> Value {
    Value::Text(pieces(value))
}

fn pieces(value: &str) -> Vec<String> {
    value.split('*').map(str::to_owned).collect()
}

/// Parses an index or a range, such as `5`, `5..9`, `5..`, `..9` or `~10`.
fn indexes(value: &str) -> Result<Value, String> {
    let bad = || format!("`{value}` is no index or range; write 5, 5..9, 5.., ..9 or ~10 (the last ten)");
    let number = |text: &str| parse_number(text).ok_or_else(bad);
    if let Some(n) = value.strip_prefix('~') {
        return Ok(Value::Last(number(n)?));
    }
    let Some((from, to)) = value.split_once("..") else {
        let n = number(value)?;
        return Ok(Value::Numbers(n, n));
    };
    // A range includes both ends, so `5..=9` means the same as `5..9`.
    let to = to.strip_prefix('=').unwrap_or(to);
    if from.is_empty() && to.is_empty() {
        return Err(bad());
    }
    let from = if from.is_empty() { 0 } else { number(from)? };
    let to = if to.is_empty() { u64::MAX } else { number(to)? };
    if from > to {
        return Err(format!("`{value}` runs backwards; write {to}..{from}"));
    }
    Ok(Value::Numbers(from, to))
}

/// Every entry type that `value` names: a number, a name with or without its ending, or a pattern.
fn type_values(value: &str, types: &MessageTypes) -> Result<Vec<Value>, String> {
    if let Some(number) = types.lookup(value) {
        return Ok(vec![Value::Type(EntryType::Command(number))]);
    }
    if value.parse::<u64>().is_ok() {
        return Err(format!("{value} is no message type; they run from 0 to {MAX_NUMBER}"));
    }
    let pattern = text(&value.to_ascii_lowercase());
    let is_pattern = value.contains('*');
    let fits = |name: &str| pattern.fits(&name.to_ascii_lowercase());
    let is_raft = |(_, name): &(LogType, &str)| fits(name) || fits(name.trim_start_matches("Log"));
    let is_any_command = !is_pattern && is_raft(&LogType::NAMED[0]);
    let commands = (0..=MAX_NUMBER).filter(|number| {
        let name = types.name(*number);
        is_any_command || fits(&name) || fits(short(&name))
    });
    let raft = LogType::NAMED.into_iter().filter(is_raft).map(|(raft, _)| EntryType::Raft(raft));
    // `find` and `audit` show a restored snapshot as "restore".
    let snapshot = (fits("snapshot") || value.eq_ignore_ascii_case("restore")).then_some(EntryType::Snapshot);
    let values: Vec<_> = commands.map(EntryType::Command).chain(raft).chain(snapshot).map(Value::Type).collect();
    if !values.is_empty() {
        return Ok(values);
    }
    if is_pattern {
        return Err(format!("no type is named like `{value}`; `*` stands for any run of characters, as in Job*"));
    }
    let raft = LogType::NAMED.iter().flat_map(|(_, name)| [name.trim_start_matches("Log"), name]);
    let hint = suggest::hint(value, KNOWN.iter().map(|known| short(known.name)).chain(raft));
    let hint = if hint.is_empty() { "; `raftscope info --types` lists those of a log".to_owned() } else { hint };
    Err(format!("there is no type `{value}`{hint}"))
}
