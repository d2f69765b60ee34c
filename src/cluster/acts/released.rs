//! Converts events, the rendered form of acts, back into acts. Ledgers up to schema 9, and programs that use the
//! library, have only the sentence of an act.
//!
//! No other code parses our own sentences. The words here are those of the releases that wrote the sentences, so they
//! must never change.

use super::job_changes::JobChange;
use super::object::ObjectKind;
use super::senders::{Sender, TokenOwner};
use super::{GroupCount, JobAction, JobEdit, Scope, Target, TargetKind};
use crate::types::JobKey;

/// An act of which only the rendered form is known.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ReleasedEvent {
    pub target: Target,
    pub kind: String,
    pub text: String,
    pub scope: Scope,
}

/// How the sentence about each kind of object begins.
const NOUNS: [(&str, TargetKind); 18] = [
    ("ACL policy ", TargetKind::Object(ObjectKind::Policy)),
    ("ACL token ", TargetKind::Object(ObjectKind::Token)),
    ("ACL role ", TargetKind::Object(ObjectKind::Role)),
    ("ACL auth method ", TargetKind::Object(ObjectKind::AuthMethod)),
    ("ACL binding rule ", TargetKind::Object(ObjectKind::BindingRule)),
    ("namespace ", TargetKind::Object(ObjectKind::Namespace)),
    ("node pool ", TargetKind::Object(ObjectKind::NodePool)),
    ("variable ", TargetKind::Object(ObjectKind::Variable)),
    ("root key ", TargetKind::Object(ObjectKind::RootKey)),
    ("service ", TargetKind::Object(ObjectKind::Service)),
    ("volume ", TargetKind::Object(ObjectKind::CsiVolume)),
    ("host volume ", TargetKind::Object(ObjectKind::HostVolume)),
    ("scheduler configuration ", TargetKind::Object(ObjectKind::SchedulerConfig)),
    ("autopilot configuration ", TargetKind::Object(ObjectKind::AutopilotConfig)),
    ("node ", TargetKind::Node),
    ("allocation ", TargetKind::Allocation),
    ("evaluation ", TargetKind::Evaluation),
    ("deployment ", TargetKind::Deployment),
];

/// The words that follow the name of a node or object. A name can have spaces.
const VERBS: [&str; 24] = [
    " created",
    " changed",
    " written again",
    " deleted",
    " left unchanged",
    " locked",
    " unlocked",
    " removed",
    " brought back",
    " rolled back",
    " joined",
    " registered",
    " began draining",
    " made ",
    " no longer draining",
    " finished draining",
    " purged",
    " ready",
    " down",
    " disconnected",
    " initializing",
    " deregistered",
    " claimed",
    " released",
];

impl ReleasedEvent {
    /// Adds the kind and the name of the object to a target that has only its IDs.
    pub fn new(mut target: Target, kind: String, text: String, scope: Scope) -> Self {
        let noun = NOUNS.iter().find_map(|(noun, kind)| Some((*kind, text.strip_prefix(noun)?)));
        target.kind = match noun {
            Some((kind, _)) => kind,
            None if target.job.is_empty() => TargetKind::Cluster,
            None if !target.object.is_empty() && ["health", "reverted"].contains(&&*kind) => TargetKind::Deployment,
            None => TargetKind::Job,
        };
        if let Some((noun_kind, rest)) = noun
            && is_called_by_name(noun_kind)
            && !rest.starts_with(&target.object)
        {
            let end = VERBS.iter().filter_map(|verb| rest.find(verb)).min();
            target.name = end.and_then(|end| rest.get(..end)).unwrap_or_default().to_owned();
        }
        ReleasedEvent { target, kind, text, scope }
    }

    /// Gives the object a name, and puts it into the sentence in place of the object's ID.
    pub fn name_object(&mut self, name: &str) {
        self.text = self.text.replace(&self.target.object, name);
        name.clone_into(&mut self.target.name);
    }

    /// Adds to the sentence that a token had expired, if the leader deleted it. The leader deletes only tokens that
    /// have expired, unless it replicates a deletion, which the sentence then says.
    pub fn note_expiry(&mut self, sender: &Sender) {
        if self.target.kind == TargetKind::TOKEN && *sender == Sender::Server && self.text.ends_with(" deleted") {
            self.text += " after it expired";
        }
    }

    /// Returns the sentence without the evaluation's ID, if it is about an evaluation that could not place its job.
    pub fn placement_failure(&self) -> Option<&str> {
        let (_, outcome) = self.text.strip_prefix("evaluation ")?.split_once(' ')?;
        outcome.contains(" not placed: ").then_some(outcome)
    }

    /// Returns what the event did to its job, if it registered, changed, stopped or purged the job.
    pub fn job_action(&self) -> Option<JobAction> {
        let details = self.text.split_once(": ").map(|(_, details)| details.split(", "));
        let is_about_job_itself =
            self.target.kind == TargetKind::Job && ["", &*self.target.job].contains(&&*self.target.object);
        if !is_about_job_itself {
            return None;
        }
        Some(match &*self.kind {
            "registered" => {
                JobAction::Registered(details.and_then(|list| list.map(parse_count).collect()).unwrap_or_default())
            }
            "scaled" if self.text.contains(" ×") => {
                JobAction::ScaledTo(details?.map(parse_count).collect::<Option<_>>()?)
            }
            "scaled" => {
                JobAction::Changed(JobEdit::Scaled, details.map(|list| list.filter_map(parse_count_change).collect()))
            }
            // In these sentences, a change of memory reads like a change of a count, so no change is parsed.
            "updated" | "started" | "reverted" => JobAction::Changed(JobEdit::Updated, None),
            "stopped" => JobAction::Stopped,
            "purged" => JobAction::Purged,
            "collected" => JobAction::Collected,
            _ => return None,
        })
    }

    /// Returns the error of a refused request.
    pub fn error(&self) -> &str {
        self.text.strip_prefix("request refused: ").unwrap_or(&self.text)
    }

    /// Rewrites the sentence of a shortfall that lasted to the end of one log, to say that it was seen only up to the
    /// entry `last`.
    pub fn cut_off(&mut self, last: u64) {
        self.text = self.text.replace("to the end of the log", &format!("at least until entry {last}"));
    }
}

/// Returns true if sentences call an object of this kind by its name, and not by its ID.
fn is_called_by_name(kind: TargetKind) -> bool {
    match kind {
        TargetKind::Object(kind) => kind != ObjectKind::RootKey,
        kind => kind == TargetKind::Node,
    }
}

/// Parses a phrase such as `web ×3`.
fn parse_count(phrase: &str) -> Option<GroupCount> {
    let (name, count) = phrase.rsplit_once(" ×")?;
    Some(GroupCount { name: name.to_owned(), count: count.parse().ok()? })
}

/// Parses a phrase such as `web 3 → 5`.
fn parse_count_change(phrase: &str) -> Option<JobChange> {
    let (rest, to) = phrase.rsplit_once(" → ")?;
    let (group, from) = rest.rsplit_once(' ')?;
    Some(JobChange::Count { group: group.to_owned(), from: from.parse().ok()?, to: to.parse().ok()? })
}

/// Returns the sender of an event, from its fields `by` and `accessor`.
pub(crate) fn sender(by: &str, accessor: &str) -> Sender {
    let token = || Sender::Token(TokenOwner { accessor: accessor.to_owned(), name: by.to_owned() });
    match by {
        _ if !accessor.is_empty() => token(),
        "" => Sender::Unnamed,
        "server" => Sender::Server,
        "client" => Sender::Client,
        "unknown token" => Sender::UnknownToken,
        // Schema 7 has no accessors, so any other name is that of a workload or a token.
        _ => workload(by).unwrap_or_else(token),
    }
}

/// Parses a sender such as `job web, task main, allocation 1a2b3c4d`.
fn workload(by: &str) -> Option<Sender> {
    let (job, alloc) = by.strip_prefix("job ")?.rsplit_once(", allocation ")?;
    let (job, task) = job.rsplit_once(", task ").unwrap_or((job, ""));
    // `prod/web` and a child in the default namespace look alike, and are shown alike.
    Some(Sender::Workload { job: JobKey::canonical("", job), task: task.to_owned(), alloc: alloc.to_owned() })
}
