//! Says what the replay of a log in JSON has assumed, and which of its entries it could not use.
//!
//! Each text is a clause without a capital or a full stop, so that it suits both a warning and a verdict.

use std::collections::BTreeMap;

use super::{counted, first_of, short_job_name};
use crate::evidence::excerpt::Excerpt;
use crate::replay::{Replay, UnusedEntries};
use crate::support::shell::quote;
use crate::types::Index;

/// A list names at most this many objects or entries.
const MAX_NAMED: usize = 3;

/// Describes what the replay of an excerpt assumes about the entries that it lacks.
pub fn assumptions(excerpt: &Excerpt) -> Vec<String> {
    let missing = match excerpt.ignored_entries {
        0 => "no entry is missing".to_owned(),
        1 => "the missing entry changed nothing".to_owned(),
        _ => "the missing entries changed nothing".to_owned(),
    };
    let mut clauses = vec![format!("this answer is for an excerpt: --ignore-gaps assumes that {missing}")];
    for (noun, names) in [("namespace", &excerpt.assumed_namespaces), ("node pool", &excerpt.assumed_node_pools)] {
        match names.as_slice() {
            [] => {}
            [name] => clauses.push(format!("the {noun} {name} is assumed to exist")),
            _ => clauses.push(format!("the {noun}s {} are assumed to exist", first_of(names, MAX_NAMED))),
        }
    }
    let parents: Vec<_> = excerpt.assumed_parents.iter().map(short_job_name).collect();
    let (noun, job) = match parents.as_slice() {
        [] => return clauses,
        [only] => ("parent", quote(only)),
        _ => ("parents", "JOB".into()),
    };
    clauses.push(format!(
        "the excerpt does not begin with the {noun} {}, so the counts are assumed to start at zero; audit the \
         whole log, or, if that has the parent's first entry, export it with `raftscope logs --json {job}`",
        first_of(&parents, MAX_NAMED)
    ));
    let updates: Vec<String> = excerpt.updates_of_older_children.iter().map(Index::to_string).collect();
    match updates.as_slice() {
        [] => {}
        [only] => clauses.push(format!("entry {only} updates a child that is older than the excerpt, and is left out")),
        _ => clauses.push(format!(
            "entries {} update children that are older than the excerpt, and are left out",
            first_of(&updates, MAX_NAMED)
        )),
    }
    clauses
}

/// Describes the refused entries, and the children that no parent counts.
pub fn without_effect(replay: &Replay) -> Vec<String> {
    let unused = replay.unused_entries();
    let option = if replay.evidence.log.facts().excerpt.is_some() { "" } else { ", or add --ignore-gaps to assume it" };
    let mut clauses = with_reasons(&unused.refused, "was refused", "were refused");
    for (parent, child) in unused.missing_parents.iter().take(MAX_NAMED) {
        clauses.push(format!(
            "entry {child} registers a child of {}, but that parent never appears, so its children are not counted; \
             register it first{option}",
            short_job_name(parent)
        ));
    }
    let more = unused.missing_parents.len().saturating_sub(MAX_NAMED);
    if more > 0 {
        clauses.push(format!("the log also lacks {}", counted(more, "other parent")));
    }
    clauses
}

/// Describes the keys that were ignored because of their case.
pub fn miscased_keys(unused: &UnusedEntries) -> Vec<String> {
    const MAX_KEYS: usize = 10;
    let mut keys: Vec<_> = unused.miscased_keys.iter().collect();
    keys.sort_by_key(|(_, index)| **index);
    let mut clauses = Vec::new();
    for (key, index) in keys.iter().take(MAX_KEYS) {
        clauses.push(format!(
            "entry {index}: the key {:?} is ignored, because keys are case-sensitive; write {:?}",
            key.written, key.known
        ));
    }
    if keys.len() > MAX_KEYS {
        clauses.push(format!("the log has {} in the wrong case", counted(keys.len() - MAX_KEYS, "more key")));
    }
    clauses
}

pub fn undecodable(unused: &UnusedEntries) -> Vec<String> {
    with_reasons(&unused.undecodable, "cannot be decoded", "cannot be decoded")
}

/// Returns a clause with the reason for each of the first few entries, and one that counts the rest.
fn with_reasons(entries: &BTreeMap<Index, String>, singular: &str, plural: &str) -> Vec<String> {
    // One more clause takes no more room than the count that would replace it.
    let named = if entries.len() > MAX_NAMED + 1 { MAX_NAMED } else { entries.len() };
    let first = entries.iter().take(named);
    let mut clauses: Vec<_> = first.map(|(index, why)| format!("entry {index} {singular}: {why}")).collect();
    if entries.len() > named {
        clauses.push(format!("{} more entries {plural}; `raftscope audit --all` lists them", entries.len() - named));
    }
    clauses
}
