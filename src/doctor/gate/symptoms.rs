//! Keeps what was wrong with the allocations of a deploy. When a deployment fails, Nomad stops them, and their checks
//! are gone.

use jiff::Timestamp;

use super::moment::{AllocFacts, AllocStage, CheckFacts, CheckSymptom, LastTaskFailure, TaskSlot};
use crate::fsm::id::Id;
use crate::types::Index;

#[derive(Clone, Debug, Default)]
pub(super) struct SeenSymptoms {
    failure: Option<LastTaskFailure>,
    check: Option<LastUnsoundCheck>,
}

#[derive(Clone, Debug)]
struct LastUnsoundCheck {
    alloc: Id,
    placed: Index,
    /// A replacement has the same slot.
    slot: Option<TaskSlot>,
    symptom: CheckSymptom,
    is_present: bool,
    /// A failure says more than a later check that is only pending.
    has_failed: bool,
}

impl LastUnsoundCheck {
    fn is_replaced_by(&self, alloc: &AllocFacts) -> bool {
        alloc.placed > self.placed && alloc.tasks.iter().any(|task| self.slot.as_ref() == Some(&task.slot))
    }
}

impl SeenSymptoms {
    /// `allocs` are those of the deploy, which was submitted at `since`.
    pub fn note(&mut self, allocs: &[&AllocFacts], since: Timestamp) {
        let failures = allocs.iter().filter_map(|alloc| {
            let is_over = matches!(alloc.stage, AllocStage::Running | AllocStage::Gone);
            alloc.failure.clone().filter(|failure| failure.time >= since || !is_over)
        });
        self.failure = self.failure.take().into_iter().chain(failures).max_by_key(|failure| failure.time);

        // The oldest allocation has had the most time to pass its checks.
        let has_failed = self.check.as_ref().is_some_and(|last| last.has_failed);
        let telling = allocs.iter().filter(|alloc| !has_failed || alloc.checks != CheckFacts::Pending);
        let unsound = telling.filter_map(|alloc| Some((alloc, alloc.unsound_check.as_ref()?)));
        if let Some((alloc, symptom)) =
            unsound.min_by_key(|(alloc, _)| (alloc.checks == CheckFacts::Pending, alloc.placed, &alloc.id))
        {
            self.check = Some(LastUnsoundCheck {
                alloc: alloc.id.clone(),
                slot: alloc.tasks.first().map(|task| task.slot.clone()),
                placed: alloc.placed,
                symptom: symptom.clone(),
                is_present: true,
                has_failed: alloc.checks == CheckFacts::Failing,
            });
        } else if let Some(last) = &mut self.check {
            last.is_present = false;
            let mut running = allocs.iter().filter(|alloc| alloc.stage == AllocStage::Running);
            if running
                .any(|alloc| (alloc.id == last.alloc || last.is_replaced_by(alloc)) && alloc.checks == CheckFacts::Fine)
            {
                self.check = None;
            }
        }
    }

    /// Returns the clauses, each after a semicolon.
    pub fn words(&self) -> String {
        let failure = self.failure.as_ref().map(|failure| &failure.clause);
        let check =
            self.check.as_ref().map(|last| if last.is_present { &last.symptom.present } else { &last.symptom.past });
        failure.into_iter().chain(check).flat_map(|clause| ["; ", clause]).collect()
    }
}
