//! The target of an act is the object that it is about. This file gives it one form for all kinds of act.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use super::object::{ClusterObject, ObjectKind};
use super::{Act, ActSummary, Action, JobAction, JobPart, ObjectAction, ShortfallCause};
use crate::fsm::id::Id;
use crate::types::JobKey;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum TargetKind {
    #[default]
    Cluster,
    Job,
    Allocation,
    Evaluation,
    Deployment,
    Node,
    #[serde(untagged)]
    Object(ObjectKind),
}

/// The object that an act is about. Fields that do not apply, or are unknown, are empty.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Target {
    pub kind: TargetKind,
    pub namespace: String,
    /// The ID of the job. For an act on a child job itself, this is the parent, and `object` is the child.
    pub job: String,
    /// The ID of the child, allocation, node, token or the like.
    pub object: String,
    /// The name of a node or object, if that is not its ID.
    pub name: String,
}

/// A reference to a job, node or other object that has a history.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct ObjectRef {
    pub kind: TargetKind,
    /// This is empty if the object has no namespace.
    pub namespace: String,
    pub id: String,
}

impl TargetKind {
    pub const TOKEN: Self = TargetKind::Object(ObjectKind::Token);
}

impl ObjectRef {
    /// Returns a reference to a node, an allocation or another object that its ID alone identifies.
    pub fn by_id(kind: TargetKind, id: &Id) -> Self {
        ObjectRef { kind, namespace: String::new(), id: id.to_string() }
    }

    pub fn of_job(key: &JobKey) -> Self {
        ObjectRef { kind: TargetKind::Job, namespace: key.namespace.to_string(), id: key.id.to_string() }
    }

    pub fn of(object: &ClusterObject) -> Self {
        let namespace = object.key.namespace.to_string();
        let id = object.key.id.to_string();
        ObjectRef { kind: TargetKind::Object(object.kind), namespace, id }
    }
}

impl Target {
    fn in_job(kind: TargetKind, job: Option<&JobKey>) -> Self {
        let Some(job) = job else { return Target { kind, ..Target::default() } };
        let namespace = if job.namespace.is_empty() { "default" } else { &*job.namespace };
        Target { kind, namespace: namespace.to_owned(), job: job.id.to_string(), ..Target::default() }
    }

    fn of_part(kind: TargetKind, part: &JobPart) -> Self {
        Target { object: part.id.to_string(), ..Target::in_job(kind, part.job.as_ref()) }
    }

    fn of_object(object: &ClusterObject, job: Option<&JobKey>) -> Self {
        let ObjectRef { kind, namespace, id } = ObjectRef::of(object);
        let name = if object.name == id { String::new() } else { object.name.clone() };
        Target { namespace, object: id, name, ..Target::in_job(kind, job) }
    }
}

impl Act {
    pub(crate) fn target(&self) -> Target {
        let of_job = |key| Target::in_job(TargetKind::Job, Some(key));
        match &self.action {
            Action::Cluster(_) => Target::default(),
            Action::Job(job, _) => match &job.parent {
                Some(parent) => Target { object: job.key.id.to_string(), ..of_job(parent) },
                None => of_job(&job.key),
            },
            Action::Alloc(part, _) => Target::of_part(TargetKind::Allocation, part),
            Action::Eval(part, _) => Target::of_part(TargetKind::Evaluation, part),
            Action::Deployment(part, _) => Target::of_part(TargetKind::Deployment, part),
            Action::Node(node, _) => Target {
                kind: TargetKind::Node,
                object: node.id.to_string(),
                name: node.name.clone(),
                ..Target::default()
            },
            Action::Object(object, action) => Target::of_object(object, action.job()),
            Action::Refused(request) => match (&request.object, &request.job) {
                (Some(object), job) => Target::of_object(object, job.as_ref()),
                (None, Some(job)) => of_job(job),
                (None, None) => Target::default(),
            },
            Action::Summary(job, ActSummary::Restarted(restart)) => {
                Target { object: restart.id.clone(), ..of_job(job) }
            }
            Action::Summary(job, ActSummary::Shortfall(shortfall)) => match &shortfall.cause {
                Some(ShortfallCause::Drain(node)) => Target { object: node.id.to_string(), ..of_job(job) },
                _ => of_job(job),
            },
            Action::Released(event) => event.target.clone(),
        }
    }
}

impl ObjectAction {
    /// Returns the job of the allocation that serves or claims the object.
    fn job(&self) -> Option<&JobKey> {
        match self {
            ObjectAction::Serving { alloc, .. }
            | ObjectAction::NotServing { alloc }
            | ObjectAction::Releasing { alloc, .. }
            | ObjectAction::Claimed { alloc, .. } => alloc.job.as_ref(),
            _ => None,
        }
    }
}

impl Act {
    /// Returns true if the history of the object with this ID includes the act, although it is about something else.
    pub fn is_related_to(&self, id: &str) -> bool {
        self.related.iter().any(|related| related.id == id)
    }

    /// Returns what the act did to this job itself, even if an earlier release recorded only its sentence.
    pub(crate) fn on_job(&self, job: &JobKey) -> Option<Cow<'_, JobAction>> {
        match &self.action {
            Action::Job(target, action) if target.key == *job => Some(Cow::Borrowed(action)),
            Action::Released(event) if JobKey::canonical(&event.target.namespace, &event.target.job) == *job => {
                event.job_action().map(Cow::Owned)
            }
            _ => None,
        }
    }
}
