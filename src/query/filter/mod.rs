//! Implements `--filter KEY=VALUE`, which selects the rows to print. A filter never limits the replay.
//!
//! `parse.rs` reads the conditions, and `asked.rs` adds those that come from a name, `--namespace` or `--by`.
//! `known.rs` checks that the named objects exist, so that a typo does not look like a clean result.
//! `attribution/` finds the jobs of an entry that does not name them, and `rows.rs` the job of a row of the state.
//!
//! A filter sees only the [`Facts`] of a row, and an entry can carry several facts of one kind. This module does not
//! know how rows are made or printed. The rules are:
//!
//! - Conditions on different keys must all hold. If one key has several `KEY=` conditions, one of them must hold.
//! - `KEY=VALUE` holds if any fact of that key has the value. `parent`, `job`, `namespace` and `status` must all hold
//!   for the same job: a plan that touches `a` in one namespace and `b` in another does not match `a` in the namespace
//!   of `b`.
//! - `KEY!=VALUE` holds if no fact of that key has the value, even if the row has no such fact. Several `KEY!=`
//!   conditions must all hold.
//! - IDs match by prefix, as everywhere in Nomad.
//! - A job or parent can have its namespace, as in `shop/web` or `web@shop`, and a node can be given by name.
//! - Whitespace around a name is ignored, unless the evidence has that very name.
//! - Keys, types, statuses, IDs and node names are case-insensitive. Other names are case-sensitive.

use std::borrow::Cow;
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use clap::ValueEnum;

use crate::cluster::acts::Subject;
use crate::types::{ChildId, Index, Term};

mod asked;
#[doc(hidden)]
pub mod attribution;
mod known;
mod parse;
#[doc(hidden)]
pub mod rows;
mod senders;
#[cfg(test)]
mod tests;

#[doc(hidden)]
pub use crate::cluster::acts::senders::TOKENLESS_SENDERS;
pub use crate::cluster::acts::{EntryType, Facts, JobFact, carried};
pub(crate) use known::StoredName;
pub use parse::StatusOwner;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Key {
    Parent,
    Job,
    Namespace,
    Type,
    Term,
    Index,
    Status,
    By,
    Eval,
    Alloc,
    Node,
    Deployment,
}

impl Key {
    fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    /// The values of a row for the keys that do not describe jobs.
    fn of_row<'f, 'a>(self, facts: &'f Facts<'a>) -> &'f [Cow<'a, str>] {
        match self {
            Key::Eval => &facts.evals,
            Key::Alloc => &facts.allocs,
            Key::Node => &facts.nodes,
            Key::Deployment => &facts.deployments,
            _ => &[],
        }
    }

    /// The value of a job for the keys that describe jobs.
    fn of_job<'f>(self, job: &'f JobFact<'_>) -> Option<&'f str> {
        match self {
            Key::Parent => job.parent.as_deref().or_else(|| ChildId::parent_of(job.job.as_deref()?)),
            Key::Job => job.job.as_deref(),
            Key::Namespace => job.namespace.as_deref().map(|n| if n.is_empty() { "default" } else { n }),
            Key::Status => job.status.as_deref(),
            _ => None,
        }
    }

    fn fits(self, value: &Value, text: &str) -> bool {
        if !self.is_id() {
            return value.fits(text);
        }
        let fits = |id: &str| value.fits(id) || value.begins(id);
        // A request can spell a UUID in capitals.
        fits(text) || (text.bytes().any(|byte| byte.is_ascii_uppercase()) && fits(&text.to_ascii_lowercase()))
    }

    fn fits_job(self, value: &Value, job: &JobFact<'_>) -> bool {
        let Some(text) = self.of_job(job) else { return false };
        if value.fits(text) {
            return true;
        }
        matches!(self, Key::Job | Key::Parent)
            && Key::Namespace.of_job(job).is_some_and(|namespace| value.fits_in_namespace(text, namespace))
    }

    fn is_id(self) -> bool {
        matches!(self, Key::Eval | Key::Alloc | Key::Node | Key::Deployment)
    }

    fn identifies_job(self) -> bool {
        matches!(self, Key::Parent | Key::Job | Key::Namespace)
    }

    fn describes_job(self) -> bool {
        self.identifies_job() || self == Key::Status
    }

    /// Returns true if the index, term and type of an entry are not enough to check this key.
    fn needs_body(self) -> bool {
        !matches!(self, Key::Type | Key::Term | Key::Index)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Value {
    /// The pieces of text between the wildcards (`*`). A value without a wildcard must match exactly.
    Text(Vec<String>),
    /// A name with whitespace around it. It fits with and without that whitespace, unless it `is_exact`.
    Padded {
        typed: Vec<String>,
        trimmed: Vec<String>,
        is_exact: Cell<bool>,
    },
    Type(EntryType),
    /// A range of indexes or terms, including both ends.
    Numbers(u64, u64),
    /// The last N indexes of the log.
    Last(u64),
}

impl Value {
    /// Returns the text between the stars, or `None` if the value is not text.
    fn pieces(&self) -> Option<&[String]> {
        match self {
            Value::Text(pieces) => Some(pieces),
            Value::Padded { typed, trimmed, is_exact } => Some(if is_exact.get() { typed } else { trimmed }),
            _ => None,
        }
    }

    fn fits(&self, text: &str) -> bool {
        self.pieces().is_some_and(|pieces| pieces_fit(pieces, text))
            || matches!(self, Value::Padded { typed, .. } if pieces_fit(typed, text))
    }

    /// True if the value is `NAMESPACE/NAME` or `NAME@NAMESPACE`. A star cannot stand for the namespace.
    fn fits_in_namespace(&self, name: &str, namespace: &str) -> bool {
        let pieces = self.pieces().unwrap_or_default();
        let after_namespace = pieces.first().and_then(|first| first.strip_prefix(namespace));
        let before_namespace = pieces.last().and_then(|last| last.strip_suffix(namespace));
        (after_namespace.is_some_and(|rest| rest.starts_with('/')) && self.fits(&format!("{namespace}/{name}")))
            || (before_namespace.is_some_and(|rest| rest.ends_with('@')) && self.fits(&format!("{name}@{namespace}")))
    }

    fn typed(&self) -> Option<String> {
        self.pieces().map(|pieces| pieces.join("*"))
    }

    fn is_pattern(&self) -> bool {
        self.pieces().is_some_and(|pieces| pieces.len() > 1)
    }

    /// Returns true if the value is a prefix of this ID.
    fn begins(&self, id: &str) -> bool {
        let Some([prefix]) = self.pieces() else { return false };
        !prefix.is_empty() && id.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix))
    }

    /// Returns the first and the last number that match, in a log that ends at `last`.
    fn bounds(&self, last: Index) -> (u64, u64) {
        match *self {
            Value::Numbers(from, to) => (from, to),
            Value::Last(n) if n > 0 => (last.0.saturating_sub(n).saturating_add(1), last.0),
            _ => (u64::MAX, 0),
        }
    }
}

fn pieces_fit(pieces: &[String], text: &str) -> bool {
    let [first, middle @ .., last] = pieces else {
        return pieces.first().is_some_and(|exact| exact == text);
    };
    let Some(mut text) = text.strip_prefix(first.as_str()) else { return false };
    for piece in middle {
        let Some((_, after)) = text.split_once(piece.as_str()) else { return false };
        text = after;
    }
    text.ends_with(last.as_str())
}

/// All conditions of one key and one sign.
#[derive(Clone, Debug)]
struct Condition {
    key: Key,
    negated: bool,
    values: Vec<Value>,
    /// The secrets of the tokens that `by` names, or the IDs of the nodes that `node` names, once they were looked up.
    learned: RefCell<BTreeSet<String>>,
    /// True if it is an error for the evidence to lack one of the values.
    must_exist: bool,
}

impl Condition {
    fn new(key: Key, negated: bool, values: Vec<Value>) -> Self {
        Condition { key, negated, values, learned: RefCell::default(), must_exist: !negated }
    }

    fn selects_job(&self) -> bool {
        self.key.describes_job() && !self.negated
    }

    fn holds_for(&self, job: &JobFact<'_>) -> bool {
        self.values.iter().any(|value| self.key.fits_job(value, job))
    }

    fn matches_text(&self, text: &str) -> bool {
        let learned = self.learned.borrow();
        let is_learned =
            if self.key == Key::Node { learned.contains(&text.to_ascii_lowercase()) } else { learned.contains(text) };
        is_learned || self.values.iter().any(|value| self.key.fits(value, text))
    }

    fn is_in(&self, facts: &Facts<'_>) -> bool {
        let is_sender = |secret: &str| self.key == Key::By && self.learned.borrow().contains(secret);
        facts.sender.as_deref().is_some_and(is_sender)
            || self.key.of_row(facts).iter().any(|text| self.matches_text(text))
            || facts.jobs.iter().any(|job| self.holds_for(job))
    }
}

/// Everything that `--filter` asked for; the default lets every row through.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    conditions: Vec<Condition>,
    /// The object that the name before PATH refers to, once it has been looked up.
    subject: OnceCell<Subject>,
    /// The subject can be a token, a volume or the like.
    takes_objects: bool,
    /// The secrets of all ACL tokens in the evidence, once a condition on `by` was checked. The keys are in lower
    /// case, because Nomad ignores the case of a secret.
    token_secrets: RefCell<BTreeMap<String, senders::KnownSecret>>,
}

impl Filter {
    /// True when every row passes.
    pub fn is_empty(&self) -> bool {
        self.conditions.is_empty() && self.subject().is_none()
    }

    /// Returns true if the filter needs more facts than the index, term and type of an entry.
    pub fn needs_body(&self) -> bool {
        self.subject().is_some() || self.conditions.iter().any(|condition| condition.key.needs_body())
    }

    /// True if the filter selects by parent, job or namespace. An entry then needs to be attributed to its jobs.
    #[doc(hidden)]
    pub fn needs_jobs(&self) -> bool {
        matches!(self.subject(), Some(Subject::Job(_)))
            || self.conditions.iter().any(|condition| condition.key.identifies_job())
    }

    /// Returns true if the namespace, the ID and the parent of a job decide every condition.
    #[doc(hidden)]
    pub fn selects_only_by_name(&self) -> bool {
        matches!(self.subject(), None | Some(Subject::Job(_)))
            && self.conditions.iter().all(|condition| matches!(condition.key, Key::Namespace | Key::Job | Key::Parent))
    }

    pub fn needs_type(&self) -> bool {
        self.conditions.iter().any(|condition| condition.key == Key::Type)
    }

    pub fn needs_sender(&self) -> bool {
        self.conditions.iter().any(|condition| condition.key == Key::By)
    }

    /// The first and the last index that can match, given those of the log.
    pub fn index_bounds(&self, first: Index, last: Index) -> (Index, Index) {
        let Some(indexes) = self.conditions.iter().find(|c| c.key == Key::Index && !c.negated) else {
            return (first, last);
        };
        let bounds = indexes.values.iter().map(|value| value.bounds(last));
        let (from, to) = bounds.fold((u64::MAX, 0), |(from, to), (a, b)| (from.min(a), to.max(b)));
        (first.max(Index(from)), last.min(Index(to)))
    }

    /// Checks only the index, term and type, and returns false if no row of this entry can match. `last` is the last
    /// index of the log, from which `~N` counts.
    pub fn may_match(&self, index: Index, term: Term, kind: EntryType, last: Index) -> bool {
        self.conditions.iter().filter(|condition| !condition.key.needs_body()).all(|condition| {
            let number = if condition.key == Key::Term { term.0 } else { index.0 };
            let holds = |value: &Value| match value {
                Value::Type(wanted) => *wanted == kind,
                numbers => {
                    let (from, to) = numbers.bounds(last);
                    (from..=to).contains(&number)
                }
            };
            condition.values.iter().any(holds) != condition.negated
        })
    }

    /// True when a row with these facts is to be printed.
    pub fn matches(&self, facts: &Facts<'_>, last: Index) -> bool {
        self.matches_apart_from_job(facts, last) && self.has_wanted_job(facts)
    }

    /// True if the answer of [`Filter::matches`] could change if the row had one more job, without a status.
    #[doc(hidden)]
    pub fn depends_on_other_jobs(&self, facts: &Facts<'_>, last: Index) -> bool {
        if !self.matches_apart_from_job(facts, last) {
            false
        } else if self.has_wanted_job(facts) {
            self.conditions.iter().any(|condition| condition.negated && condition.key.identifies_job())
        } else {
            self.job_conditions().all(|condition| condition.key.identifies_job())
        }
    }

    /// The conditions that must all hold for the same job.
    fn job_conditions(&self) -> impl Iterator<Item = &Condition> {
        self.conditions.iter().filter(|condition| condition.selects_job())
    }

    /// True if this job of a row fits the name and all conditions that select jobs.
    #[doc(hidden)]
    pub fn asks_for(&self, job: &JobFact<'_>) -> bool {
        if let Some(Subject::Job(key)) = self.subject()
            && !asked::is_job_or_child(job, key)
        {
            return false;
        }
        self.job_conditions().all(|condition| condition.holds_for(job))
    }

    fn has_wanted_job(&self, facts: &Facts<'_>) -> bool {
        let fits = |job: &JobFact<'_>| self.job_conditions().all(|condition| condition.holds_for(job));
        let job_subject = self.subject().filter(|subject| matches!(subject, Subject::Job(_)));
        job_subject.is_none_or(|subject| asked::is_about(facts, subject))
            && (self.job_conditions().next().is_none() || facts.jobs.iter().any(fits))
    }

    /// Checks everything that [`Filter::has_wanted_job`] does not check.
    fn matches_apart_from_job(&self, facts: &Facts<'_>, last: Index) -> bool {
        let mut others = self.conditions.iter().filter(|c| c.key.needs_body() && !c.selects_job());
        self.may_match(facts.index, facts.term, facts.kind, last)
            && others.all(|condition| condition.is_in(facts) != condition.negated)
            && self
                .subject()
                .is_none_or(|subject| matches!(subject, Subject::Job(_)) || asked::is_about(facts, subject))
    }
}
