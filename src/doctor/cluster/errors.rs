//! Parses the errors of clients and of the scheduler: what failed, why, and the names that the error is about.
//!
//! Users choose the names in an error, so a key can be called `timeout` and an image `denied`. The parser first takes
//! the names out, and compares only the remaining words with the phrases in `phrases.rs`.

mod phrases;

use std::rc::Rc;

use serde::{Deserialize, Serialize};

use super::view::ClusterView;
use crate::cluster::acts::cache::Cache;
use phrases::{NAMES, REASONS, STEPS};

/// This character stands for a name, in the phrases and in [`ClientError::words`].
const NAME: char = '…';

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

/// What a client was doing for a task when it met an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FailedStep {
    Pull,
    Download,
    Mount,
    /// The client looked for a CNI plugin, to set up a network of its own for the allocation.
    NetworkPlugin,
    VaultLogin,
    VaultRead,
    ConsulLogin,
    ConsulRead,
    /// A template asked Consul for the instances of a service.
    ServiceQuery,
    VariableRead,
    /// The client parsed or rendered a template.
    Render,
    Other,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FailureReason {
    /// The node could not do its part, as when its disk is full.
    NodeFault,
    /// The Docker engine of the node does not answer.
    DriverDown,
    Unreachable,
    Denied,
    NotFound,
    Invalid,
    /// A template has no value yet. Clients say that both of a missing key and of a server that does not answer.
    Waiting,
    Unknown,
}

/// An error without its names, which can be secret. Ledgers store it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErrorKind {
    pub step: FailedStep,
    pub reason: FailureReason,
}

impl ErrorKind {
    /// Returns the outside system that gave the error.
    pub fn system(self) -> Option<ExternalSystem> {
        match (self.step, self.reason) {
            (_, FailureReason::NodeFault | FailureReason::DriverDown) => None,
            (FailedStep::Pull, _) => Some(ExternalSystem::Registry),
            (FailedStep::VaultLogin | FailedStep::VaultRead, _) => Some(ExternalSystem::Vault),
            (FailedStep::ConsulLogin | FailedStep::ConsulRead, _) => Some(ExternalSystem::Consul),
            // A service that Consul does not list can be a job's, so only a query that fails is Consul's fault.
            (FailedStep::ServiceQuery, FailureReason::Unreachable | FailureReason::Denied) => {
                Some(ExternalSystem::Consul)
            }
            _ => None,
        }
    }

    /// Returns true if the error does not depend on what the task runs.
    pub fn is_outside_fault(self) -> bool {
        matches!(
            self.reason,
            FailureReason::NodeFault | FailureReason::DriverDown | FailureReason::Unreachable | FailureReason::Denied
        )
    }
}

/// A parsed error message.
pub struct ClientError {
    pub kind: ErrorKind,
    /// The words of Nomad, the driver or the outside system, with `…` in place of each name.
    pub words: String,
    /// The names at which the reason points, such as the image that was not found or the host that did not answer.
    /// It is empty if the error is not recognised.
    pub subjects: Vec<String>,
    /// The host of the image or the artifact that could not be fetched.
    pub server: Option<String>,
    /// The Nomad variables in the error, each as `path@namespace.region`.
    pub variables: Vec<String>,
}

/// A message whose names have been taken out.
struct SplitMessage<'m> {
    /// The message with `…` in place of each name.
    words: String,
    /// `words` in lower case.
    lowercase: String,
    /// The names, in the order of their places in `words`.
    names: Vec<&'m str>,
}

impl<'m> SplitMessage<'m> {
    fn of(message: &'m str) -> Self {
        let mut words = String::new();
        let mut names = Vec::new();
        let mut end = 0;
        for captures in NAMES.iter().flat_map(|pattern| pattern.captures_iter(message)) {
            let Some(name) = captures.iter().skip(1).flatten().next() else { continue };
            words += message.get(end..name.start()).unwrap_or_default();
            words.push(NAME);
            names.push(name.as_str().trim_matches(['"', '`', '\'']));
            end = name.end();
        }
        words += message.get(end..).unwrap_or_default();
        let words = words.split_whitespace().collect::<Vec<_>>().join(" ");
        SplitMessage { lowercase: words.to_lowercase(), words, names }
    }

    /// Returns the name in each place where the message has this phrase.
    fn names_in(&self, phrase: &str) -> Vec<&'m str> {
        let mut names = Vec::new();
        // This counts the names before the current place.
        let mut position = 0;
        let mut parts = self.lowercase.split(phrase).peekable();
        while let Some(before) = parts.next() {
            position += before.matches(NAME).count();
            if parts.peek().is_some() && phrase.contains(NAME) {
                names.extend(self.names.get(position));
            }
            position += phrase.matches(NAME).count();
        }
        names
    }

    /// Returns the first of these phrases that the message has.
    fn first_of(&self, phrases: &[&'static str]) -> Option<&'static str> {
        phrases.iter().copied().find(|phrase| self.lowercase.contains(phrase))
    }
}

impl ClientError {
    pub fn parse(message: &str) -> Self {
        let message = SplitMessage::of(message);
        let mut kind = ErrorKind { step: FailedStep::Other, reason: FailureReason::Unknown };
        let mut names = Vec::new();
        // The rules are applied from the last to the first, so that the first which fits sets the step.
        for rule in STEPS.iter().rev() {
            if message.first_of(rule.phrases).is_some() {
                kind.step = rule.step;
                names.extend(rule.phrases.iter().flat_map(|phrase| message.names_in(phrase)));
            }
        }
        for rule in REASONS.iter().filter(|rule| rule.steps.is_empty() || rule.steps.contains(&kind.step)) {
            if let Some(phrase) = message.first_of(rule.phrases) {
                kind.reason = rule.reason;
                if names.is_empty() {
                    names = message.names_in(phrase);
                }
                break;
            }
        }
        let server = match (kind.step, names.first()) {
            (FailedStep::Pull, Some(image)) => Some(registry_of(image).to_owned()),
            (FailedStep::Download, Some(source)) => host(source).map(str::to_owned),
            _ => None,
        };
        let mut subjects: Vec<_> =
            names.into_iter().filter_map(|name| subject(name, kind)).map(str::to_owned).collect();
        subjects.dedup();
        let variables = message.names_in(phrases::VARIABLE_CALL).into_iter().map(str::to_owned).collect();
        ClientError { kind, words: message.words, subjects, server, variables }
    }

    /// Returns true if the error says only that a health check has failed, which can have any reason.
    pub fn is_failed_check(&self) -> bool {
        self.words.starts_with("healthcheck")
    }

    /// Returns true if the error calls one thing missing or forbidden, even if it is not recognised otherwise.
    pub fn is_refusal(&self) -> bool {
        let words = self.words.to_lowercase();
        phrases::REFUSALS.iter().any(|refusal| words.contains(refusal))
    }
}

/// Returns the part of a name that the reason is about. A server that does not answer fails for every tag and key, and
/// a login is refused for a whole repository.
fn subject(name: &str, kind: ErrorKind) -> Option<&str> {
    use FailedStep::{ConsulRead, Download, Other, Pull, ServiceQuery, VariableRead, VaultRead};
    use FailureReason::{Denied, DriverDown, NodeFault, Unknown, Unreachable};
    let part = match (kind.step, kind.reason) {
        (Pull | Download | Other, Unreachable) | (Download, Denied) => host(name)?,
        (_, NodeFault | DriverDown | Unreachable | Unknown) => return None,
        (Pull, Denied) => repository(name),
        (ConsulRead | ServiceQuery | VariableRead | VaultRead, _) => name.split(['@', '|', '?', ' ']).next()?,
        _ => name,
    };
    (!part.is_empty()).then_some(part)
}

pub fn registry_of(image: &str) -> &str {
    host(image).unwrap_or("docker.io")
}

/// Returns the host of a URL or of an image. An image such as `redis:7` has none.
pub fn host(name: &str) -> Option<&str> {
    let address = name.split_once("://").map_or(name, |(_, rest)| rest);
    match address.split_once('/') {
        Some((authority, _)) => authority.rsplit('@').next().filter(|host| host.contains(['.', ':'])),
        None => address.parse::<std::net::SocketAddr>().is_ok().then_some(address),
    }
}

/// Returns an image without its tag or digest.
fn repository(image: &str) -> &str {
    let image = image.split_once('@').map_or(image, |(name, _)| name);
    match image.rsplit_once(':') {
        Some((repository, tag)) if !tag.contains('/') => repository,
        _ => image,
    }
}

/// The errors that have been parsed lately. The checks meet the same message after every entry of a failing job.
pub type ParsedErrors = Cache<String, Rc<ClientError>, 1024>;

impl ClusterView<'_> {
    /// Parses an error message, or takes the result from the cache.
    pub fn error(&self, message: &str) -> Rc<ClientError> {
        self.tracker.errors.get(message.to_owned(), || Rc::new(ClientError::parse(message)))
    }
}

#[cfg(test)]
mod tests;
