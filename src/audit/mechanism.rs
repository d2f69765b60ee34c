//! The mechanisms behind wrong counts, and how a [`Cause`] stores and prints its mechanism.
//!
//! [`Rule`] and [`Cause`] were released as exhaustive types, so neither can grow. A cause with a newer mechanism has
//! the rule [`Rule::Unexplained`], and keeps the mechanism's name in `status`, which that rule has no other use for.
//! Only this file knows that. JSON and the ledger have the name of every mechanism under the key `rule`.
//!
//! To add a mechanism, add a variant, list it in `WITHOUT_RULE`, and add its name to `docs/schema/audit.schema.json`.
//! The compiler asks for its name, its description and its test in `prove.rs`.

use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::finding::{Cause, CauseProof, Rule};
use crate::replay::clock::EntryRef;

/// How a count went wrong. Later releases can add variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Mechanism {
    /// One of the mechanisms that [`Rule`] lists.
    Rule(Rule),
    /// An allocation survived the purge of its job, and a plan moved it to the new job without counting it.
    SurvivedPurge,
}

const WITHOUT_RULE: [Mechanism; 1] = [Mechanism::SurvivedPurge];

impl Mechanism {
    /// Returns the value of `rule` in JSON, and of `cause_rule` in a ledger.
    pub fn name(self) -> &'static str {
        match self {
            Mechanism::Rule(rule) => rule.name(),
            Mechanism::SurvivedPurge => "survived_purge",
        }
    }

    /// Returns one sentence about the mechanism, or an empty text if the mechanism is unknown.
    pub fn description(self) -> &'static str {
        match self {
            Mechanism::Rule(rule) => rule.description(),
            Mechanism::SurvivedPurge => "An allocation survived a purge, and the new job's summary never counted it.",
        }
    }

    pub(crate) fn named(name: &str) -> Option<Self> {
        let rules = Rule::ALL.iter().copied().map(Mechanism::Rule);
        rules.chain(WITHOUT_RULE).find(|mechanism| mechanism.name() == name)
    }
}

impl From<Rule> for Mechanism {
    fn from(rule: Rule) -> Self {
        Mechanism::Rule(rule)
    }
}

impl Serialize for Mechanism {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl<'de> Deserialize<'de> for Mechanism {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = String::deserialize(deserializer)?;
        Mechanism::named(&name).ok_or_else(|| de::Error::custom(format!("unknown rule {name:?}")))
    }
}

impl Cause {
    /// Returns how the count went wrong. Unlike the field `rule`, this covers every mechanism that the audit knows.
    pub fn mechanism(&self) -> Mechanism {
        if self.rule != Rule::Unexplained {
            return Mechanism::Rule(self.rule);
        }
        let newer = WITHOUT_RULE.into_iter().find(|mechanism| Some(mechanism.name()) == self.status.as_deref());
        newer.unwrap_or(Mechanism::Rule(self.rule))
    }

    pub(crate) fn with_mechanism(self, mechanism: Mechanism) -> Self {
        match mechanism {
            Mechanism::Rule(rule) => Cause { rule, ..self },
            newer => Cause { rule: Rule::Unexplained, status: Some(newer.name().into()), ..self },
        }
    }

    /// Returns the status that the entry gave the child.
    pub(crate) fn child_status(&self) -> Option<&Arc<str>> {
        if matches!(self.mechanism(), Mechanism::Rule(_)) { self.status.as_ref() } else { None }
    }
}

/// The form of a [`Cause`] in JSON.
#[derive(Serialize, Deserialize)]
struct CauseJson {
    rule: Mechanism,
    #[serde(flatten)]
    at: EntryRef,
    #[serde(skip_serializing_if = "Option::is_none")]
    namespace: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    job: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<Arc<str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    by: Option<Arc<str>>,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    detail: String,
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    proof: Option<CauseProof>,
}

impl Serialize for Cause {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let rule = self.mechanism();
        let status = self.child_status().cloned();
        let Cause { at, namespace, job, by, detail, proof, .. } = self.clone();
        CauseJson { rule, at, namespace, job, status, by, detail, proof }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Cause {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let CauseJson { rule, at, namespace, job, status, by, detail, proof } = CauseJson::deserialize(deserializer)?;
        Ok(Cause { rule: Rule::Unexplained, at, namespace, job, status, by, detail, proof }.with_mechanism(rule))
    }
}
