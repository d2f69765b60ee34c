//! What a client's error says about where to look for its cause.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::aspects::ChangedField;
use crate::rows::Row;

/// An image can have any name, so the registry is looked for first.
const SIGNS: [(ExternalSystem, &[&str]); 3] = [
    (ExternalSystem::Registry, &["failed to pull", "error pulling", "pull access denied", "unable to pull"]),
    (
        ExternalSystem::Vault,
        &["vault.read(", "vault.write(", "vault.list(", "vault.pki(", "vault: ", "vault token", "vault is "],
    ),
    (
        ExternalSystem::Consul,
        &["kv.block(", "kv.get(", "kv.list(", "kv.keys(", "consul: ", "consul token", "consul agent"],
    ),
];

/// These words say that a system did not answer at all, whatever it was asked.
const UNAVAILABLE: &[&str] = &[
    "connection refused",
    "connection reset",
    "no such host",
    "no route to host",
    "network is unreachable",
    "timeout",
    "timeout exceeded",
    "timed out",
    "deadline exceeded",
    "is sealed",
    "no cluster leader",
    "toomanyrequests",
    "too many requests",
    "service unavailable",
    "bad gateway",
    "internal server error",
    "code: 5",
    DOCKER_ERROR,
    "certificate has expired",
    "unexpected eof",
];

/// These words say that a system refused what it was asked. Docker reports that with the code of a server error.
const REFUSED: &[&str] = &["not found", "manifest unknown", "access denied", "permission denied", "unauthorized"];

/// These words say that a system did not accept the login.
const LOGIN_REFUSED: &[&str] = &[
    "unauthorized",
    "forbidden",
    "authentication required",
    "no basic auth credentials",
    "access denied",
    "resource is denied",
    "code: 401",
    "code: 403",
];

/// These words say that the node, or its Docker engine, could not do its part.
const NODE_FAULTS: &[&str] = &[
    "no space left on device",
    "disk quota exceeded",
    "input/output error",
    "too many open files",
    "cannot allocate memory",
    "connect to the docker daemon",
    "connect to docker",
    "dial unix",
    "no ip addresses available",
];

/// Docker gives this code to most errors, so it says something about a registry only during a pull.
const DOCKER_ERROR: &str = "api error (5";

/// Shorter words occur in an error by chance.
const SHORTEST_NAME: usize = 4;

/// An error that names a system outside Nomad.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExternalError {
    pub system: ExternalSystem,
    pub is_unavailable: bool,
}

impl ExternalError {
    pub fn of(message: &str) -> Option<Self> {
        let message = message.to_lowercase();
        let has_any = |signs: &[&str]| signs.iter().any(|sign| message.contains(sign));
        let is_unavailable = is_unanswered(&message);
        let named = SIGNS.iter().find(|(_, signs)| has_any(signs)).map(|(system, _)| *system);
        // A service that Consul does not list can be a job's. Only a query that fails is Consul's fault.
        let queried = (is_unavailable && has_any(&["health.service(", "catalog."])).then_some(ExternalSystem::Consul);
        Some(ExternalError { system: named.or(queried)?, is_unavailable })
    }
}

/// A fault that an error names, and that does not depend on what the task runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutsideFault {
    Node,
    Unreachable,
    LoginRefused,
}

impl OutsideFault {
    pub fn of(message: &str) -> Option<Self> {
        let mut message = message.to_lowercase();
        if ExternalError::of(&message).is_none() {
            message = message.replace(DOCKER_ERROR, "");
        }
        if says_any(&message, NODE_FAULTS) {
            Some(OutsideFault::Node)
        } else if says_any(&message, LOGIN_REFUSED) {
            Some(OutsideFault::LoginRefused)
        } else {
            is_unanswered(&message).then_some(OutsideFault::Unreachable)
        }
    }
}

/// Returns true if a message in lower case has one of the phrases. A single word does not count inside a name or a path.
fn says_any(message: &str, phrases: &[&str]) -> bool {
    let words = || message.split_whitespace().map(|word| word.trim_matches(['(', ')', ':', ',', '.']));
    phrases
        .iter()
        .any(|phrase| message.contains(phrase) && (phrase.contains(' ') || words().any(|word| word == *phrase)))
}

/// `message` is in lower case.
fn is_unanswered(message: &str) -> bool {
    says_any(message, UNAVAILABLE) && !says_any(message, REFUSED)
}

/// Whether the error has a name, path or address that is new in these fields. If a system does not answer, every
/// request fails, so then only a new host counts.
pub fn names_change(message: &str, fields: &[ChangedField<'_>]) -> bool {
    if is_unanswered(&message.to_lowercase()) {
        return has_new_name(message, fields, host);
    }
    has_new_name(message, fields, |name| Some(name))
}

/// Returns true if the host that does not answer, or the repository or path that is refused, is new in these fields.
pub fn names_new_address(message: &str, fault: OutsideFault, fields: &[ChangedField<'_>]) -> bool {
    has_new_name(message, fields, if fault == OutsideFault::LoginRefused { protected_part } else { host })
}

/// `part` returns the part of a name that is compared.
fn has_new_name(message: &str, fields: &[ChangedField<'_>], part: fn(&str) -> Option<&str>) -> bool {
    let collect =
        |text: &str, found: &mut BTreeSet<String>| found.extend(names(text).filter_map(part).map(str::to_owned));
    let (mut old, mut new, mut said) = Default::default();
    for field in fields {
        each_text(field.old, &mut |text| collect(text, &mut old));
        each_text(field.new, &mut |text| collect(text, &mut new));
    }
    collect(message, &mut said);
    // An ordinary word of a script or a template says nothing, unless the error quotes it.
    let is_distinctive = |name: &str| {
        name.contains(|c: char| !c.is_alphabetic())
            || ['"', '`', '\''].iter().any(|quote| message.contains(&format!("{quote}{name}{quote}")))
    };
    BTreeSet::difference(&new, &old).any(|name| said.contains(name) && is_distinctive(name))
}

fn names(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c: char| !c.is_alphanumeric() && !"/._-:".contains(c));
    words.map(|word| word.trim_end_matches(['.', ':'])).filter(|word| word.len() >= SHORTEST_NAME)
}

/// The host of a URL or of an image.
fn host(name: &str) -> Option<&str> {
    let (host, _) = name.split_once("://").map_or(name, |(_, rest)| rest).split_once('/')?;
    host.contains(['.', ':']).then_some(host)
}

/// Returns what a login gives access to: the host of a URL, an image without its tag, or the path of a secret.
fn protected_part(name: &str) -> Option<&str> {
    match name.rsplit_once(':') {
        _ if name.contains("://") => host(name),
        Some((repository, tag)) if !tag.contains('/') => Some(repository),
        _ => Some(name),
    }
}

pub fn each_text(value: &Row, visit: &mut dyn FnMut(&str)) {
    match value {
        Row::Text(text) => visit(text),
        Row::List(items) => items.iter().for_each(|item| each_text(item, visit)),
        Row::Object(fields) => fields.iter().for_each(|(_, field)| each_text(field, visit)),
        Row::Null | Row::Bool(_) | Row::Number(_) => {}
    }
}

/// A system that jobs depend on, and whose changes are not in Nomad's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ExternalSystem {
    Vault,
    Consul,
    /// A registry of container images.
    Registry,
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn names_image(message: &str, old: &str, new: &str) -> bool {
        let [old, new] = [old, new].map(|image| Row::from(json!({"image": image})));
        names_change(message, &[ChangedField { old: &old, new: &new }])
    }

    #[test]
    fn a_missing_image_is_named_by_its_error() {
        let message = "Failed to pull `hub.test/web:2`: API error (500): manifest for hub.test/web:2 not found";
        assert!(names_image(message, "hub.test/web:1", "hub.test/web:2"));
        assert!(!names_image(message, "hub.test/web:2", "hub.test/web:3"));
    }

    #[test]
    fn a_registry_that_does_not_answer_blames_only_a_new_host() {
        let message = "Failed to pull `hub.test/web:2`: dial tcp 10.0.0.9:443: connect: connection refused";
        assert!(!names_image(message, "hub.test/web:1", "hub.test/web:2"));
        assert!(names_image(message, "old.test/web:2", "hub.test/web:2"));
    }

    #[test]
    fn an_outside_fault_is_read_from_the_words_and_not_from_the_names() {
        for (message, fault) in [
            ("Failed to pull `hub.test/web:2`: write /var/lib/x: no space left on device", Some(OutsideFault::Node)),
            ("Failed to pull `hub.test/web:2`: dial tcp 10.0.0.9:443: i/o timeout", Some(OutsideFault::Unreachable)),
            (
                "Failed to pull `hub.test/web:2`: API error (500): unauthorized: expired",
                Some(OutsideFault::LoginRefused),
            ),
            ("Failed to pull `hub.test/forbidden:2`: API error (500): manifest unknown", None),
            ("Failed to start container: API error (500): unable to find user app", None),
            ("Missing: kv.block(timeout)", None),
        ] {
            assert_eq!(OutsideFault::of(message), fault, "{message}");
        }
    }

    #[test]
    fn a_refused_login_blames_a_new_repository_but_not_a_new_tag() {
        let is_blamed = |old: &str| {
            let [old, new] = [old, "hub.test:5000/web:2"].map(|image| Row::from(json!({"image": image})));
            let message = "Failed to pull `hub.test:5000/web:2`: unauthorized";
            names_new_address(message, OutsideFault::LoginRefused, &[ChangedField { old: &old, new: &new }])
        };
        assert_eq!([is_blamed("hub.test:5000/web:1"), is_blamed("hub.test:5000/shop:1")], [false, true]);
    }

    #[test]
    fn a_name_alone_is_not_a_system() {
        let system = |message| ExternalError::of(message).map(|error| error.system);
        assert_eq!(system("Failed to pull `hashicorp/vault:1`: not found"), Some(ExternalSystem::Registry));
        assert_eq!(system("file /usr/bin/vault not found"), None);
        assert_eq!(system("Missing: health.service(db|passing)"), None);
        assert_eq!(system("Missing: kv.block(web/rates)"), Some(ExternalSystem::Consul));
    }
}
