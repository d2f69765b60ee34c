//! Errors in the form in which those of different objects are compared. Ledgers store them.

use serde::{Deserialize, Serialize};

use crate::doctor::cluster::errors::{ClientError, FailureReason};

/// An error in the form in which it is compared with the errors of other objects.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct SharedError {
    pub text: String,
    /// The text without IDs, addresses and names.
    pub pattern: String,
    /// The key, path or image that the error calls missing or forbidden, or the server that does not answer. Errors
    /// about two such things are two errors, although they have one pattern.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub subject: String,
    /// True if the error says more than an exit code or a failed health check does, so that two objects hardly have it
    /// by chance.
    #[serde(rename = "is_telling")]
    pub is_distinctive: bool,
    /// True if the scheduler found too little of a resource. Either the pool is full, or the job asks for too much.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_shortage: bool,
}

impl SharedError {
    /// Returns the error that a client or a server reported as `text`. `names` are those of the job, its parts and its
    /// nodes, which the pattern leaves out.
    pub fn reported(text: &str, error: &ClientError, names: &[&str]) -> Self {
        // The parser has found all names in an error that it recognises, and a job can be called like one of its words.
        let names = if error.kind.reason == FailureReason::Unknown { names } else { &[] };
        let words: Vec<_> = error.words.split(' ').map(|word| masked(word, names)).collect();
        let subject = match &error.server {
            _ if error.is_refusal() => named_things(text),
            Some(server) if error.kind.reason == FailureReason::Unreachable => server.clone(),
            _ => String::new(),
        };
        SharedError {
            pattern: words.join(" "),
            subject,
            is_distinctive: !error.is_failed_check(),
            ..SharedError::exact(text)
        }
    }

    /// Returns an error in which every word counts.
    pub fn exact(text: &str) -> Self {
        SharedError {
            text: text.to_owned(),
            pattern: text.to_owned(),
            subject: String::new(),
            is_distinctive: true,
            is_shortage: false,
        }
    }

    /// Returns an error that unrelated jobs can have.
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
pub(crate) struct ErrorSignature<'e> {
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
        parts.filter(|part| !is_id(part)).collect::<Vec<_>>().join("/")
    });
    names.collect::<Vec<_>>().join(" ")
}

/// Puts `…` in place of a word that differs between jobs with the same error: an ID, a path, a number or one of the
/// `names`.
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
    let varies = is_short_id
        || core.contains('/')
        || (!is_status_code && core.contains(|c: char| c.is_ascii_digit()))
        || names.iter().any(has_name);
    // The name of a function, as in `vault.read(…)`, is not the user's.
    if varies && !word.contains("(…)") { word.replacen(core, "…", 1) } else { word.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pattern(text: &str) -> String {
        SharedError::reported(text, &ClientError::parse(text), &["web", "birch"]).pattern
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
        let [a, b] = [a, b].map(|text| SharedError::reported(text, &ClientError::parse(text), &["web", "api"]));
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
