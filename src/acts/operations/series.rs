//! Acts of one sender and one pattern that follow each other, and how many of them make an operation.

use foldhash::HashSet;
use jiff::SignedDuration;

use super::steps::{StepObject, StepPattern};
use super::{LONGEST_OPERATION, OperationKind, SharedChange};
use crate::acts::job_changes::JobField;
use crate::health::Mark;
use crate::types::Index;

/// Acts on this many objects can be an operation.
const FEW: usize = 3;
/// Acts that could also coincide by chance need this many objects.
const MANY: usize = 5;
/// A few drains are a wave if they all begin within this time.
const SUDDEN_DRAINS: SignedDuration = SignedDuration::from_mins(1);

impl StepPattern {
    /// True for a change to a number, since unrelated updates often choose the same round number.
    fn is_common_value(&self) -> bool {
        use JobField::{Driver, Image, NodePool};
        matches!(self, StepPattern::JobChange(SharedChange::Value { field, .. }) if !matches!(field, Image | NodePool | Driver))
    }

    /// A pause of this length ends a series.
    fn longest_pause(&self) -> SignedDuration {
        SignedDuration::from_mins(match self {
            StepPattern::Stop => 1,
            StepPattern::JobChange(_) if self.is_common_value() => 2,
            StepPattern::JobChange(_) => 5,
            StepPattern::Drain { .. } => 10,
            StepPattern::NodeUpgrade(_) | StepPattern::NodeReplacement { .. } => 30,
        })
    }
}

/// An act that is not part of an operation yet.
pub(super) struct WaitingAct {
    pub at: Mark,
    pub object: StepObject,
    pub name: String,
    pub kind: OperationKind,
    pub is_counted: bool,
}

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

    pub fn goes_on(&self, pattern: &StepPattern, now: Mark) -> bool {
        now.is_within(pattern.longest_pause(), self.last) && now.is_within(LONGEST_OPERATION, self.began)
    }

    pub fn add(&mut self, act: WaitingAct) {
        if act.is_counted {
            self.objects.insert(act.object.clone());
        }
        self.waiting.push(act);
    }

    /// Forgets the waiting acts that have become part of another operation.
    pub fn release(&mut self, is_taken: impl Fn(Index) -> bool) {
        self.waiting.retain(|act| !is_taken(act.at.index));
        self.objects = self.waiting.iter().filter(|act| act.is_counted).map(|act| act.object.clone()).collect();
    }

    /// True if the waiting acts are enough for an operation.
    pub fn is_operation(&self, pattern: &StepPattern) -> bool {
        match pattern {
            StepPattern::Drain { .. } => self.objects.len() >= MANY || self.recent_objects(SUDDEN_DRAINS) >= FEW,
            _ if pattern.is_common_value() => self.objects.len() >= MANY,
            _ => self.objects.len() >= FEW,
        }
    }

    fn recent_objects(&self, span: SignedDuration) -> usize {
        let recent = self.waiting.iter().filter(|act| act.is_counted && self.last.is_within(span, act.at));
        recent.map(|act| &act.object).collect::<HashSet<_>>().len()
    }

    /// Takes the waiting acts on the objects that count.
    pub fn take_members(&mut self) -> Vec<WaitingAct> {
        self.waiting.extract_if(.., |act| self.objects.contains(&act.object)).collect()
    }
}
