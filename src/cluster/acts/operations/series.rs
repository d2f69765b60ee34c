//! A series is a run of acts with the same sender and the same pattern. This file decides when a series ends, and when
//! it has enough acts to be an operation.

use foldhash::HashSet;
use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use super::steps::{StepObject, StepPattern};
use super::{LONGEST_OPERATION, OperationKind, SharedChange};
use crate::cluster::acts::Mark;
use crate::cluster::acts::job_changes::JobField;
use crate::types::Index;

/// Acts on this many objects are an operation if they come within the `few_within` of their pattern.
const FEW: usize = 3;
/// Acts on this many objects are always an operation.
const MANY: usize = 5;

/// How close together the acts of one pattern must be.
struct SeriesPace {
    /// A pause of this length ends a series.
    longest_pause: SignedDuration,
    /// Acts on `FEW` objects are an operation if they all come within this time.
    few_within: SignedDuration,
}

impl StepPattern {
    fn pace(&self) -> SeriesPace {
        use JobField::{Driver, Image, NodePool};
        let minutes = SignedDuration::from_mins;
        let seconds = SignedDuration::from_secs;
        let (longest_pause, few_within) = match self {
            StepPattern::Stop => (minutes(1), seconds(30)),
            StepPattern::JobChange(SharedChange::Value { field: Image | NodePool | Driver, .. }) => {
                (minutes(5), LONGEST_OPERATION)
            }
            // Unrelated updates often choose the same round number, or the same flag.
            StepPattern::JobChange(SharedChange::Value { .. }) | StepPattern::HiddenValue { .. } => {
                (minutes(2), seconds(10))
            }
            StepPattern::JobChange(_) => (minutes(5), LONGEST_OPERATION),
            StepPattern::Drain { .. } => (minutes(10), minutes(1)),
            StepPattern::NodeUpgrade(_) | StepPattern::NodeReplacement { .. } => (minutes(30), LONGEST_OPERATION),
        };
        SeriesPace { longest_pause, few_within }
    }
}

/// An act that is not part of an operation yet.
#[derive(Serialize, Deserialize)]
pub(super) struct WaitingAct {
    pub at: Mark,
    pub object: StepObject,
    pub name: String,
    /// The kind of an operation that would have only this act.
    pub kind: OperationKind,
    /// This is false for an act that only accompanies another one, as a purge accompanies a drain.
    pub is_counted: bool,
}

#[derive(Serialize, Deserialize)]
pub(super) struct ActSeries {
    began: Mark,
    pub last: Mark,
    pub waiting: Vec<WaitingAct>,
    /// The objects of the counted acts, whether they wait or not.
    pub objects: HashSet<StepObject>,
    /// The ID of the operation, once the series has become one.
    pub operation: Option<Index>,
}

impl ActSeries {
    pub fn new(at: Mark) -> Self {
        ActSeries { began: at, last: at, waiting: Vec::new(), objects: HashSet::default(), operation: None }
    }

    /// Returns true if an act at `now` would still belong to this series.
    pub fn is_active(&self, pattern: &StepPattern, now: Mark) -> bool {
        now.is_within(pattern.pace().longest_pause, self.last) && now.is_within(LONGEST_OPERATION, self.began)
    }

    pub fn add(&mut self, act: WaitingAct) {
        if act.is_counted {
            self.objects.insert(act.object.clone());
        }
        self.waiting.push(act);
    }

    /// Forgets the waiting acts that have become part of another operation.
    pub fn drop_waiting(&mut self, is_taken: impl Fn(Index) -> bool) {
        self.waiting.retain(|act| !is_taken(act.at.index));
        self.objects = self.waiting.iter().filter(|act| act.is_counted).map(|act| act.object.clone()).collect();
    }

    /// Returns true if the waiting acts are enough for an operation.
    pub fn is_operation(&self, pattern: &StepPattern) -> bool {
        self.objects.len() >= MANY || self.count_recent_objects(pattern.pace().few_within) >= FEW
    }

    fn count_recent_objects(&self, span: SignedDuration) -> usize {
        let recent = self.waiting.iter().filter(|act| act.is_counted && self.last.is_within(span, act.at));
        recent.map(|act| &act.object).collect::<HashSet<_>>().len()
    }

    /// Removes and returns the waiting acts whose object has at least one counted act.
    pub fn take_members(&mut self) -> Vec<WaitingAct> {
        self.waiting.extract_if(.., |act| self.objects.contains(&act.object)).collect()
    }
}
