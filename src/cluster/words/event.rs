//! The rendered form of an act, as outputs and the library's users have it.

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
    /// That of the latest entry before it which has one, if its own has none.
    #[serde(flatten)]
    pub time: Option<EntryTime>,
    /// `registered`, `scaled`, `purged` and so on.
    pub kind: Cow<'static, str>,
    /// The token's name or accessor, a workload, `unknown token`, `server` or `client`; empty if the entry does not say.
    pub by: String,
    /// Of the token; empty without one.
    pub accessor: String,
    /// Empty for what has no namespace.
    pub namespace: String,
    /// For what happened to a child as a whole, its parent.
    pub job: String,
    /// The ID or name of the child, allocation, evaluation, deployment, node, token or the like that it is about.
    pub object: String,
    pub text: String,
    pub scope: Scope,
}

impl Event {
    /// With its job, for a reader who sees nothing else of it.
    pub fn sentence(&self) -> String {
        match self.namespace.as_str() {
            _ if self.job.is_empty() => self.text.clone(),
            "" | "default" => format!("{} {}", self.job, self.text),
            namespace => format!("{namespace}/{} {}", self.job, self.text),
        }
    }
}

impl Act {
    /// Migrates an event whose act is not at hand.
    pub(crate) fn of_event(event: Event) -> Self {
        let Event { index, term, time, kind, by, accessor, namespace, job, object, text, scope } = event;
        let target = Target { namespace, job, object, ..Target::default() };
        let action = Action::Released(ReleasedEvent::new(target, kind.into(), text, scope));
        Act::new(Stamp { index, term, time }, released::sender(&by, &accessor), action)
    }
}

impl Namesakes {
    pub fn among(events: &[Event]) -> Self {
        let mut namesakes = Namesakes::default();
        for e in events.iter().filter(|event| !event.accessor.is_empty()) {
            namesakes.add(&e.by, &e.accessor);
        }
        namesakes
    }
}
