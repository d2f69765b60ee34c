//! Splits an act into the columns `verb` and `facts` of the table `event`, and puts it together again.
//!
//! An action is serialized as `"verb"` or as `{"verb": details}`. The verb gets its own column, so that queries can
//! select by it. The details go into `facts`, with all else that no other column has.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::cluster::acts::hidden_values::RepeatedValue;
use crate::cluster::acts::node_facts::NodeFacts;
use crate::cluster::acts::object::ClusterObject;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Act, Action, Effect, JobPart, JobTarget, NodeTarget, ObjectRef, Target, TargetKind};
use crate::fsm::id::Id;
use crate::replay::clock::TimeSource;
use crate::types::JobKey;

/// The column `facts` has this JSON.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct StoredFacts {
    /// The fields of the action.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub details: Option<Value>,
    /// This is `None` if the entry was simply applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub effect: Option<Effect>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub related: Vec<ObjectRef>,
    /// The sender, if that is a task with a workload identity.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub workload: Option<StoredWorkload>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_from: Option<TimeSource>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<Box<NodeFacts>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub repeated_values: Vec<RepeatedValue>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct StoredWorkload {
    pub job: JobKey,
    pub task: String,
    pub allocation: String,
}

/// Every refused request has this verb.
const REFUSED: &str = "refused";

pub(crate) struct VerbFacts {
    pub verb: String,
    /// This is `None` for an act of which only the text is known.
    pub facts: Option<String>,
}

impl VerbFacts {
    pub fn of(act: &Act) -> Self {
        let tagged = match &act.action {
            Action::Cluster(action) => json!(action),
            Action::Job(_, action) => json!(action),
            Action::Alloc(_, action) => json!(action),
            Action::Eval(_, action) => json!({ "evaluation": action }),
            Action::Deployment(_, action) => json!(action),
            Action::Node(_, action) => json!(action),
            Action::Object(_, action) => json!(action),
            Action::Refused(request) => json!({ REFUSED: request }),
            Action::Summary(_, summary) => json!(summary),
            Action::Released(event) => return VerbFacts { verb: event.kind.clone(), facts: None },
        };
        let (verb, details) = match tagged {
            Value::String(verb) => (verb, None),
            Value::Object(map) => map.into_iter().next().map(|(verb, rest)| (verb, Some(rest))).unwrap_or_default(),
            _ => Default::default(),
        };
        // Null would read as no details at all, so it gets brackets.
        let details = details.map(|details| if details.is_null() { json!([null]) } else { details });
        let workload = match act.sender.clone() {
            Sender::Workload { job, task, alloc } => Some(StoredWorkload { job, task, allocation: alloc }),
            _ => None,
        };
        let facts = StoredFacts {
            details,
            effect: (act.effect != Effect::Applied).then_some(act.effect),
            related: act.related.clone(),
            workload,
            time_from: act.at.time.and_then(|at| at.time_from),
            node: act.node.clone(),
            repeated_values: act.repeated_values.clone(),
        };
        VerbFacts { verb, facts: Some(json!(facts).to_string()) }
    }
}

/// Returns the action that a row describes, or `None` if this release does not know its verb or its details.
pub(super) fn action(target: &Target, verb: String, details: Option<Value>) -> Option<Action> {
    fn parse<T: DeserializeOwned>(value: &Value) -> Option<T> {
        T::deserialize(value).ok()
    }
    let details = details.map(|details| if details == json!([null]) { Value::Null } else { details });
    let Target { kind, namespace, job, object, name } = target;
    let key = |id: &str| JobKey::new(&**namespace, id);
    let part = || JobPart { id: Id::new(object), job: (!job.is_empty()).then(|| key(job)) };
    let tagged = match details {
        Some(details) if verb == REFUSED => return parse(&details).map(Action::Refused),
        Some(details) if *kind == TargetKind::Evaluation => return Some(Action::Eval(part(), parse(&details)?)),
        Some(details) => json!({ verb: details }),
        None => Value::String(verb),
    };
    Some(match *kind {
        TargetKind::Cluster => Action::Cluster(parse(&tagged)?),
        TargetKind::Job => match parse(&tagged) {
            Some(summary) => Action::Summary(key(job), summary),
            None if object.is_empty() => Action::Job(JobTarget { key: key(job), parent: None }, parse(&tagged)?),
            None => Action::Job(JobTarget { key: key(object), parent: Some(key(job)) }, parse(&tagged)?),
        },
        TargetKind::Allocation => Action::Alloc(part(), parse(&tagged)?),
        TargetKind::Evaluation => return None,
        TargetKind::Deployment => Action::Deployment(part(), parse(&tagged)?),
        TargetKind::Node => Action::Node(NodeTarget { id: Id::new(object), name: name.clone() }, parse(&tagged)?),
        TargetKind::Object(kind) => {
            let name = if name.is_empty() { object } else { name }.clone();
            Action::Object(ClusterObject { kind, key: key(object), name }, parse(&tagged)?)
        }
    })
}
