//! What a problem can have in common with others, and the other facts that its JSON leaves out.
//!
//! Ledgers store these types, so a new field needs a default.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::commands::NextCommand;
use super::facts::ProblemFacts;
use super::{ExternalSystem, ProblemObject};
use crate::health::capacity::LowestCapacity;
use crate::types::Index;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ProblemLinks {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) error: Option<SharedError>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) place: Option<Place>,
    /// A broken object that the problem's own object needs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) needs: Option<NeededObject>,
    /// The system outside Nomad that the error names.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) external: Option<ExternalSystem>,
    pub(super) is_in_past_tense: bool,
    /// The command that the check suggests. An older ledger has only its text.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) next: Option<NextCommand>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) lowest: Option<LowestCapacity>,
    /// `None` for a wrong count, and for a problem that an older release stored as text. Copies of a problem share the
    /// facts, because a long log has many thousands of problems.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) facts: Option<Arc<ProblemFacts>>,
    /// The entry at which the doctor knew that the problem had ended, if that is not the entry at which it ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) closed: Option<Index>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct SharedError {
    pub text: String,
    /// The text without IDs, addresses and names.
    pub pattern: String,
    /// It says more than an exit code, so two objects hardly have it by chance.
    pub is_telling: bool,
}

/// The nodes that have the problem.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Place {
    /// What they all have, and the nodes on which the job works lack.
    pub traits: Vec<NodeTrait>,
    /// The only one, unless the job works on it too.
    pub node: Option<String>,
    /// Most allocations on that node do not work.
    pub is_node_failing: bool,
    pub works_elsewhere: bool,
    /// How many nodes the cluster has.
    pub cluster_size: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct NodeTrait {
    /// `meta.rack = r7`.
    pub text: String,
    /// How many nodes of the cluster have it.
    pub nodes: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct NeededObject {
    pub kind: ProblemObject,
    /// As [`Problem::object_name`](super::Problem::object_name) has it.
    pub name: String,
}

impl SharedError {
    /// `names` are those of the job, its parts and its nodes.
    pub fn telling(text: &str, names: &[&str]) -> Self {
        // In `vault.read(secret/web)`, the function counts.
        let words = text
            .split_whitespace()
            .map(|word| String::from_iter(word.split_inclusive('(').map(|part| masked(part, names))));
        SharedError { text: text.to_owned(), pattern: Vec::from_iter(words).join(" "), is_telling: true }
    }

    /// One in which the names matter, such as that of a missing key.
    pub fn exact(text: &str) -> Self {
        SharedError { text: text.to_owned(), pattern: text.to_owned(), is_telling: true }
    }

    /// One that unrelated jobs can have.
    pub fn common(text: &str) -> Self {
        SharedError { is_telling: false, ..SharedError::exact(text) }
    }
}

fn masked(word: &str, names: &[&str]) -> String {
    let is_punctuation = |c| ",.:;()".contains(c);
    let core = word.trim_matches(is_punctuation);
    let is_status_code = core.len() <= 3 && core.bytes().all(|byte| byte.is_ascii_digit());
    let is_quoted =
        core.len() > 2 && ['"', '`', '\''].iter().any(|&quote| core.starts_with(quote) && core.ends_with(quote));
    let is_short_id = core.len() == 8 && core.bytes().all(|byte| byte.is_ascii_hexdigit());
    let has_name = |name: &&str| {
        let mut found = core.match_indices(*name).filter_map(|(at, _)| core.get(..at).zip(core.get(at + name.len()..)));
        !name.is_empty()
            && found.any(|(before, after)| {
                !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric)
            })
    };
    let varies = is_quoted
        || is_short_id
        || core.contains('/')
        || (!is_status_code && core.contains(|c: char| c.is_ascii_digit()))
        || names.iter().any(has_name);
    if varies { word.replacen(core, "…", 1) } else { word.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pattern(text: &str) -> String {
        SharedError::telling(text, &["web", "birch"]).pattern
    }

    #[test]
    fn ids_addresses_and_names_do_not_count() {
        assert_eq!(pattern("dial tcp 10.0.3.7:8200: connection refused"), "dial tcp …: connection refused");
        assert_eq!(pattern("no role web-reader for 7bf19917 (deadbeef) on birch"), "no role … for … (…) on …");
        assert_eq!(pattern("volume \"pgdata\" is not in /srv/data"), "volume … is not in …");
    }

    #[test]
    fn status_codes_and_other_words_count() {
        assert_ne!(pattern("Code: 503."), pattern("Code: 403."));
        assert_eq!(pattern("missing vault.read(secret/web)"), "missing vault.read(…)");
        assert_eq!(pattern("the webhook timed out"), "the webhook timed out");
    }
}
