//! Lists the steps of an act. A step is one way in which the act could be part of an operation, such as setting a
//! certain image or draining a node of a certain pool.

use serde::{Deserialize, Serialize};

use super::{OperationKind, SharedChange, StopMethod};
use crate::cluster::acts::hidden_values::HiddenSetting;
use crate::cluster::acts::job_changes::{JobChange, JobField, MapKeyChange};
use crate::cluster::acts::node_changes::{NodeChange, NodeField, NodeSetting, NodeValue, is_version};
use crate::cluster::acts::{Act, Action, JobAction, JobEdit, NodeAction, job_name};
use crate::cluster::model::statuses::NodeEligibility;
use crate::fsm::id::Id;
use crate::types::{Index, JobKey};

/// Acts of one sender can form an operation if they have the same pattern.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum StepPattern {
    JobChange(SharedChange),
    /// A setting got a value that acts do not show. The entry that first set the value identifies it.
    HiddenValue {
        setting: HiddenSetting,
        first: Index,
    },
    Drain {
        pool: Option<String>,
    },
    NodeUpgrade(NodeSetting),
    NodeReplacement {
        pool: String,
        version: NodeSetting,
    },
    Stop,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum StepObject {
    Job(JobKey),
    Node(Id),
}

/// One way in which an act could be part of an operation.
pub(super) struct OperationStep {
    pub pattern: StepPattern,
    /// The kind of an operation that would have only this act.
    pub kind: OperationKind,
    /// This is false for an act that only accompanies another one on the same object, as a purge accompanies a drain.
    pub is_counted: bool,
}

impl OperationStep {
    fn counted(pattern: StepPattern, kind: OperationKind) -> Self {
        OperationStep { pattern, kind, is_counted: true }
    }
}

/// Returns the steps of an act on a job, the most significant first.
pub(super) fn of_job(act: &Act, action: &JobAction) -> Vec<OperationStep> {
    if let Some(way) = StopMethod::of(action) {
        return vec![OperationStep::counted(StepPattern::Stop, OperationKind::Stops { ways: vec![way] })];
    }
    let JobAction::Changed(JobEdit::Updated | JobEdit::Reverted { .. }, Some(changes)) = action else {
        return Vec::new();
    };
    let is_revert = matches!(action, JobAction::Changed(JobEdit::Reverted { .. }, _));
    let mut shared: Vec<_> = changes.iter().filter_map(shared_change).collect();
    // A new image comes first.
    shared.sort_by_key(|(change, _)| !matches!(change, SharedChange::Value { field: JobField::Image, .. }));
    let mut steps = Vec::new();
    for (change, task) in shared {
        let pattern = StepPattern::JobChange(change.clone());
        steps.push(OperationStep::counted(pattern, OperationKind::JobChange { change, task, is_revert }));
    }
    for setting in changes.iter().filter_map(hidden_setting) {
        let repeated = act.repeated_values.iter().find(|repeated| repeated.setting == setting);
        let first = repeated.map_or(act.at.index, |repeated| repeated.first);
        let kind = OperationKind::JobChange { change: SharedChange::Hidden(setting.clone()), task: None, is_revert };
        steps.push(OperationStep::counted(StepPattern::HiddenValue { setting, first }, kind));
    }
    steps
}

impl StopMethod {
    /// Returns how the action stops a job, or `None` if it does not.
    pub(crate) fn of(action: &JobAction) -> Option<Self> {
        match action {
            JobAction::Stopped | JobAction::Changed(JobEdit::Stopped, _) => Some(StopMethod::Stopped),
            JobAction::Purged => Some(StopMethod::Purged),
            JobAction::ScaledTo(groups) => scaled_to_zero(groups.iter().map(|group| group.count)),
            JobAction::Changed(JobEdit::Scaled | JobEdit::Updated, Some(changes)) => {
                // A job that gains a group has moved its work there, so a new group counts as more than zero.
                scaled_to_zero(changes.iter().filter_map(|change| match change {
                    JobChange::Count { to, .. } => Some(*to),
                    JobChange::Group { is_added: true, .. } => Some(1),
                    _ => None,
                }))
            }
            _ => None,
        }
    }
}

/// Returns `ScaledToZero` if the highest of the counts is 0.
fn scaled_to_zero(counts: impl Iterator<Item = i64>) -> Option<StopMethod> {
    (counts.max() == Some(0)).then_some(StopMethod::ScaledToZero)
}

/// Returns the setting if the change gave it a hidden value. The setting's name alone proves nothing: routine deploys
/// change the same variable or template in every job, each to a different value.
fn hidden_setting(change: &JobChange) -> Option<HiddenSetting> {
    match change {
        JobChange::Key { map, key, how: MapKeyChange::Added | MapKeyChange::Changed, .. } => {
            Some(HiddenSetting::Key { map: *map, key: key.clone() })
        }
        JobChange::Block { block, .. } => Some(HiddenSetting::Block(*block)),
        _ => None,
    }
}

/// Returns what the change set, with the name of its task. It returns `None` if the new value is hidden.
fn shared_change(change: &JobChange) -> Option<(SharedChange, Option<String>)> {
    Some(match change.clone() {
        JobChange::Value { field, to: Some(to), task, .. } => (SharedChange::Value { field, to }, task),
        JobChange::Task { name, is_added } => (SharedChange::Task { name, is_added }, None),
        JobChange::Group { name, is_added } => (SharedChange::Group { name, is_added }, None),
        JobChange::Key { map, key, how: MapKeyChange::Removed, .. } => (SharedChange::KeyRemoved { map, key }, None),
        _ => return None,
    })
}

impl SharedChange {
    pub(crate) fn is_made_by(&self, change: &JobChange) -> bool {
        shared_change(change).is_some_and(|(shared, _)| shared == *self)
    }
}

/// Returns the steps of an act on a node, the most significant first. [`of_arrival`] handles a new node.
pub(super) fn of_node(action: &NodeAction, pool: Option<&str>) -> Vec<OperationStep> {
    let drain = |is_counted| {
        let pool = pool.map(str::to_owned);
        let pattern = StepPattern::Drain { pool: pool.clone() };
        vec![OperationStep { pattern, kind: OperationKind::Drains { pool }, is_counted }]
    };
    match action {
        NodeAction::DrainStarted { .. } => drain(true),
        NodeAction::Purged => drain(false),
        NodeAction::Eligibility(eligibility)
            if NodeEligibility::named(eligibility.as_str()) == NodeEligibility::Ineligible =>
        {
            drain(false)
        }
        NodeAction::Rejoined { changes, .. } => {
            let values = by_significance(changes.iter().filter_map(new_setting).collect());
            let kind = OperationKind::NodeUpgrade { values: values.clone() };
            let step = |value| OperationStep::counted(StepPattern::NodeUpgrade(value), kind.clone());
            values.into_iter().map(step).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns the steps of a node's first registration. `versions` are those that have only recently come to its pool.
pub(super) fn of_arrival(pool: &str, versions: Vec<NodeSetting>) -> Vec<OperationStep> {
    let values = by_significance(versions);
    let kind = OperationKind::NodeReplacement { pool: pool.to_owned(), values: values.clone() };
    let pattern = |version| StepPattern::NodeReplacement { pool: pool.to_owned(), version };
    values.into_iter().map(|version| OperationStep::counted(pattern(version), kind.clone())).collect()
}

impl NodeSetting {
    pub(crate) fn is_set_by(&self, change: &NodeChange) -> bool {
        new_setting(change).is_some_and(|setting| setting == *self)
    }
}

/// Returns the value that a change rolled out to a node. A version that appears for the first time is not an upgrade,
/// since a client finds some software only after its start.
fn new_setting(change: &NodeChange) -> Option<NodeSetting> {
    let NodeChange::Value { field, from, to: NodeValue::Text(value) } = change else { return None };
    let is_rolled_out = match field {
        NodeField::Attribute(key) => is_version(key) && *from != NodeValue::Unset,
        _ => change.is_configured(),
    };
    is_rolled_out.then(|| NodeSetting { field: field.clone(), value: value.clone() })
}

fn by_significance(mut values: Vec<NodeSetting>) -> Vec<NodeSetting> {
    values.sort_by_key(|value| value.system_rank().unwrap_or(usize::MAX));
    values
}

impl StepObject {
    /// Returns the object of the act, and its name.
    pub fn of(act: &Act) -> Option<(Self, String)> {
        match &act.action {
            Action::Job(job, _) => Some((StepObject::Job(job.key.clone()), job_name(&job.key))),
            Action::Node(node, _) => Some((StepObject::Node(node.id.clone()), node.name.clone())),
            _ => None,
        }
    }
}
