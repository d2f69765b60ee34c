//! What a problem can have in common with others, and the other facts that its JSON leaves out.
//!
//! Ledgers store these types, so a new field needs a default.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::advice::RepairBasis;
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
    pub(super) repair_basis: Option<RepairBasis>,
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

/// An error in the form in which it is compared with the errors of other objects.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct SharedError {
    pub text: String,
    /// The text without IDs, addresses and names.
    pub pattern: String,
    /// The key, path or image that the error calls missing or forbidden. Errors about two such things are two errors,
    /// although they have one pattern.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub subject: String,
    /// The error says more than an exit code, so two objects hardly have it by chance.
    #[serde(rename = "is_telling")]
    pub is_distinctive: bool,
    /// The scheduler found too little of a resource. Either the pool is full, or the job asks for too much.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_shortage: bool,
}

/// The nodes that have the problem.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Place {
    /// The traits that all these nodes have, and that the nodes on which the job works lack.
    pub traits: Vec<NodeTrait>,
    /// The IDs of the nodes on which a job has failed, also in its earlier attempts. It is empty without `traits`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
    /// The pool of these nodes, if they are all in one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pool: Option<String>,
    /// The name of the node, if there is only one and the job does not also work on it.
    pub node: Option<String>,
    /// Most allocations on `node` do not work.
    pub is_node_failing: bool,
    /// The job's current version works on another node.
    pub works_elsewhere: bool,
    /// How many nodes the cluster has.
    pub cluster_size: usize,
}

impl Place {
    /// For a symptom that does not depend on the node, such as a missing key.
    pub fn only_pool(self) -> Self {
        Place { pool: self.pool, ..Place::default() }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct NodeTrait {
    /// `meta.rack = r7`.
    pub text: String,
    /// How many nodes had the trait when the problem was last described.
    pub nodes: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct NeededObject {
    pub kind: ProblemObject,
    /// As [`Problem::object_name`](super::Problem::object_name) has it.
    pub name: String,
}

/// The words with which clients, drivers, registries, Vault and Consul say that one thing is missing or forbidden.
const REFUSALS: [&str; 9] = [
    "not found",
    "not be found",
    "does not exist",
    "no such file",
    "no such image",
    "no secret exists",
    "manifest unknown",
    "denied",
    "code: 404",
];

impl SharedError {
    /// An error that a client or a server reported. `names` are those of the job, its parts and its nodes.
    pub fn reported(text: &str, names: &[&str]) -> Self {
        // In `vault.read(secret/web)`, the function counts.
        let words = text
            .split_whitespace()
            .map(|word| String::from_iter(word.split_inclusive('(').map(|part| masked(part, names))));
        let lowercase = text.to_lowercase();
        let is_refusal = REFUSALS.iter().any(|refusal| lowercase.contains(refusal));
        let subject = if is_refusal { named_things(text) } else { String::new() };
        SharedError { pattern: Vec::from_iter(words).join(" "), subject, ..SharedError::exact(text) }
    }

    /// An error in which every word counts.
    pub fn exact(text: &str) -> Self {
        let (text, pattern) = (text.to_owned(), text.to_owned());
        SharedError { text, pattern, subject: String::new(), is_distinctive: true, is_shortage: false }
    }

    /// An error that unrelated jobs can have.
    pub fn common(text: &str) -> Self {
        SharedError { is_distinctive: false, ..SharedError::exact(text) }
    }

    /// Names the thing that is missing.
    pub fn about(self, subject: String) -> Self {
        SharedError { subject, ..self }
    }

    /// Two errors are the same if their signatures are equal.
    pub fn signature(&self) -> ErrorSignature<'_> {
        ErrorSignature { pattern: &self.pattern, subject: &self.subject }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct ErrorSignature<'e> {
    pattern: &'e str,
    subject: &'e str,
}

fn is_punctuation(c: char) -> bool {
    ",.:;()".contains(c)
}

fn is_quoted(word: &str) -> bool {
    word.len() > 2 && ['"', '`', '\''].iter().any(|&quote| word.starts_with(quote) && word.ends_with(quote))
}

/// Returns the paths, quoted names and function calls in an error. A URL counts without its host, which can be the
/// address of the node's own agent, and a path counts without the ID of an allocation or a container.
fn named_things(text: &str) -> String {
    let words = text.split_whitespace().map(|word| word.trim_matches(is_punctuation));
    let names = words.filter(|word| is_quoted(word) || word.contains(['/', '('])).map(|name| {
        let path = name.split_once("://").and_then(|(_, address)| address.split_once('/'));
        let is_id = |part: &&str| part.len() >= 32 && part.bytes().all(|byte| byte == b'-' || byte.is_ascii_hexdigit());
        let parts = path.map_or(name, |(_, path)| path).split(['/', '"']);
        Vec::from_iter(parts.filter(|part| !is_id(part))).join("/")
    });
    Vec::from_iter(names).join(" ")
}

fn masked(word: &str, names: &[&str]) -> String {
    let core = word.trim_matches(is_punctuation);
    let is_status_code = core.len() <= 3 && core.bytes().all(|byte| byte.is_ascii_digit());
    let is_short_id = core.len() == 8 && core.bytes().all(|byte| byte.is_ascii_hexdigit());
    let has_name = |name: &&str| {
        let mut found = core.match_indices(*name).filter_map(|(at, _)| core.get(..at).zip(core.get(at + name.len()..)));
        !name.is_empty()
            && found.any(|(before, after)| {
                !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric)
            })
    };
    let varies = is_quoted(core)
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
        SharedError::reported(text, &["web", "birch"]).pattern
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

    fn are_same(a: &str, b: &str) -> bool {
        let [a, b] = [a, b].map(|text| SharedError::reported(text, &["web", "api"]));
        assert_eq!(a.pattern, b.pattern);
        a.signature() == b.signature()
    }

    #[test]
    fn two_missing_things_are_two_errors() {
        assert!(!are_same("manifest for hub/web:2 not found", "manifest for hub/api:7 not found"));
        assert!(!are_same("role \"web\" could not be found", "role \"api\" could not be found"));
        assert!(!are_same("vault.read(web): permission denied", "vault.read(api): permission denied"));
    }

    #[test]
    fn one_missing_thing_or_one_dead_server_is_one_error() {
        assert!(are_same("GET http://10.0.0.1/kv/db: Code: 404", "GET http://10.0.0.2/kv/db: Code: 404"));
        let [a, b] = ["1", "2"].map(|digit| format!("open /alloc/{}/resolv.conf: no such file", digit.repeat(32)));
        assert!(are_same(&a, &b));
        assert!(are_same("pull hub/web:2: connection refused", "pull hub/api:7: connection refused"));
    }
}
