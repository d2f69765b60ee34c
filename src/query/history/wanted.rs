//! Selects the acts of a history that answer a user's question.

use crate::cluster::acts::object::ClusterObject;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Act, Action, ObjectRef, Scope, Subject, Target, TargetKind, parent_by_name};
use crate::cluster::words::{Event, kind};
use crate::types::{ChildId, JobKey};

pub type EventTest = Box<dyn Fn(&Event) -> bool>;

/// The events that a user asked for. The default selects what people did to the cluster.
#[derive(Default)]
pub struct Wanted {
    pub subject: Option<Subject>,
    /// The sender: `server`, `client`, or what [`find_token`](super::subject::find_token) returns.
    pub by: Option<String>,
    /// True to include what servers and clients do by themselves.
    pub all: bool,
    /// If this test is set, it overrides all other fields.
    pub only: Option<EventTest>,
}

impl Wanted {
    pub fn scope(&self) -> Scope {
        match self.subject {
            _ if self.only.is_some() => Scope::Object,
            None | Some(Subject::Token(..)) if !self.all => Scope::Cluster,
            Some(Subject::Job(_)) if !self.all => Scope::Job,
            _ => Scope::Object,
        }
    }

    pub fn takes(&self, event: &Event) -> bool {
        match &self.only {
            Some(only) => only(event),
            None => self.takes_act(&Act::of_event(event.clone())),
        }
    }

    #[doc(hidden)]
    pub fn takes_act(&self, act: &Act) -> bool {
        if let Some(only) = &self.only {
            return only(&Event::from(act));
        }
        act.listed_in() <= self.scope()
            && self.by.as_ref().is_none_or(|by| act.sender.is(by))
            && self.subject.as_ref().is_none_or(|subject| {
                act.is_gap() || is_about(act, subject) || (self.all && is_about_child(act, subject))
            })
    }
}

fn is_about(act: &Act, subject: &Subject) -> bool {
    let target = act.target();
    match subject {
        Subject::Job(key) => {
            let is_child = *target.object == *key.id && !target.job.is_empty() && key.id.contains('/');
            let is_job = |related: &ObjectRef| {
                related.kind == TargetKind::Job && *related.namespace == *key.namespace && *related.id == *key.id
            };
            (*target.namespace == *key.namespace && (*target.job == *key.id || is_child || is_grandchild(&target, key)))
                || act.related.iter().any(is_job)
        }
        Subject::Token(accessor, name) if accessor.is_empty() => {
            matches!(&act.sender, Sender::Token(owner) if owner.shown() == name)
        }
        Subject::Token(accessor, _) => {
            act.sender.accessor() == accessor || target.object == *accessor || act.is_related_to(accessor)
        }
        Subject::Object(object) => {
            is_about_object(act, &target, object) || act.related.contains(&ObjectRef::of(object))
        }
        Subject::Alloc(id) | Subject::Eval(id) | Subject::Deployment(id) | Subject::Node(id, _) => {
            let id = id.to_string();
            target.object == id || act.is_related_to(&id)
        }
    }
}

fn is_about_child(act: &Act, subject: &Subject) -> bool {
    let Subject::Job(parent) = subject else { return false };
    let target = act.target();
    ChildId::is_child_of(&target.job, &parent.id)
        && JobKey::canonical(&target.namespace, &target.job).namespace == parent.namespace
}

/// Each dispatched child of a parameterized periodic job is a schedule that launches children of its own.
fn is_grandchild(target: &Target, key: &JobKey) -> bool {
    target.object.starts_with(&*key.id)
        && parent_by_name(&JobKey::canonical(&key.namespace, &target.object)).as_ref().and_then(parent_by_name).as_ref()
            == Some(key)
}

fn is_about_object(act: &Act, target: &Target, object: &ClusterObject) -> bool {
    // Older ledgers did not record the kind of object in a refused request.
    let is_kind = target.kind == TargetKind::Object(object.kind)
        || matches!(&act.action, Action::Released(event) if event.kind == kind::REFUSED);
    is_kind && *target.object == *object.key.id && *target.namespace == *object.key.namespace
}
