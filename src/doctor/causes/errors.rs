//! What a client's error says about where to look for its cause.

use std::collections::BTreeSet;

use super::versions::ChangedField;
use crate::doctor::ExternalSystem;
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
    "api error (5",
    "certificate has expired",
    "unexpected eof",
];

/// These words say that a system refused what it was asked. Docker reports that with the code of a server error.
const REFUSED: &[&str] = &["not found", "manifest unknown", "access denied", "permission denied", "unauthorized"];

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

/// `message` is in lower case.
fn is_unanswered(message: &str) -> bool {
    let has_any = |signs: &[&str]| signs.iter().any(|sign| message.contains(sign));
    has_any(UNAVAILABLE) && !has_any(REFUSED)
}

/// Whether the error has a name, path or address that is new in these fields. If a system does not answer, every
/// request fails, so then only a new host counts.
pub fn names_change(message: &str, fields: &[ChangedField<'_>]) -> bool {
    let is_unanswered = is_unanswered(&message.to_lowercase());
    let collect = |text: &str, found: &mut BTreeSet<String>| match is_unanswered {
        true => found.extend(names(text).filter_map(host).map(str::to_owned)),
        false => found.extend(names(text).map(str::to_owned)),
    };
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

pub fn each_text(value: &Row, visit: &mut dyn FnMut(&str)) {
    match value {
        Row::Text(text) => visit(text),
        Row::List(items) => items.iter().for_each(|item| each_text(item, visit)),
        Row::Object(fields) => fields.iter().for_each(|(_, field)| each_text(field, visit)),
        Row::Null | Row::Bool(_) | Row::Number(_) => {}
    }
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
    fn a_name_alone_is_not_a_system() {
        let system = |message| ExternalError::of(message).map(|error| error.system);
        assert_eq!(system("Failed to pull `hashicorp/vault:1`: not found"), Some(ExternalSystem::Registry));
        assert_eq!(system("file /usr/bin/vault not found"), None);
        assert_eq!(system("Missing: health.service(db|passing)"), None);
        assert_eq!(system("Missing: kv.block(web/rates)"), Some(ExternalSystem::Consul));
    }
}
