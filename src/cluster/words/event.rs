//! An event is the rendered form of an act. Outputs print events, and the library returns them to its users.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use crate::cluster::acts::released::{self, ReleasedEvent};
use crate::cluster::acts::senders::Namesakes;
use crate::cluster::acts::{Act, Action, Scope, Stamp, Target};
use crate::replay::clock::EntryTime;
use crate::types::{Index, Term};

/// Kinds of events that readers of a ledger need to recognise.
pub(crate) mod kind {
    pub const GAP: &str = "gap";
    pub const OLDER: &str = "older";
    pub const REFUSED: &str = "refused";
    pub const PURGED: &str = "purged";
    pub const COLLECTED: &str = "collected";
    pub const DELETED: &str = "deleted";
    pub const RESTORED: &str = "restored";
    /// A restore removed the job, node or object.
    pub const UNDONE: &str = "undone";
}

/// One line of a history.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Event {
    pub index: Index,
    pub term: Term,
    /// The time of the entry, or of the latest entry before it that has a time.
    #[serde(flatten)]
    pub time: Option<EntryTime>,
    /// The kind of event, such as `registered`, `scaled` or `purged`.
    pub kind: Cow<'static, str>,
    /// The token's name or accessor, a workload, `unknown token`, `server` or `client`; empty if the entry does not
    /// say.
    pub by: String,
    /// The accessor of the sender's token. It is empty without a token.
    pub accessor: String,
    /// This is empty if the event's object has no namespace.
    pub namespace: String,
    /// The ID of the job. For an event on a child job itself, this is the parent, and `object` is the child.
    pub job: String,
    /// The ID or name of the child, allocation, evaluation, deployment, node, token or other object of the event.
    pub object: String,
    pub text: String,
    pub scope: Scope,
}

impl Event {
    /// Returns the text with the job before it, for a reader who sees no other field of the event.
    pub fn sentence(&self) -> String {
        match self.namespace.as_str() {
            _ if self.job.is_empty() => self.text.clone(),
            "" | "default" => format!("{} {}", self.job, self.text),
            namespace => format!("{namespace}/{} {}", self.job, self.text),
        }
    }
}

impl Act {
    /// Converts an event back into an act, where the original act was not kept.
    pub(crate) fn of_event(event: Event) -> Self {
        let Event { index, term, time, kind, by, accessor, namespace, job, object, text, scope } = event;
        let target = Target { namespace, job, object, ..Target::default() };
        let action = Action::Released(ReleasedEvent::new(target, kind.into(), text, scope));
        Act::new(Stamp { index, term, time }, released::sender(&by, &accessor), action)
    }
}

impl Namesakes {
    /// Collects the names and accessors of the tokens that sent these events.
    pub fn among(events: &[Event]) -> Self {
        let mut namesakes = Namesakes::default();
        for event in events.iter().filter(|event| !event.accessor.is_empty()) {
            namesakes.add(&event.by, &event.accessor);
        }
        namesakes
    }
}
