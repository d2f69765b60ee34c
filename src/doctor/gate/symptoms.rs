//! Keeps what was wrong with the allocations of a deploy. When a deployment fails, Nomad stops them, and their checks
//! are gone.

use jiff::Timestamp;

use super::moment::{AllocFacts, AllocProgress, CheckFacts, LastTaskFailure};

#[derive(Clone, Debug, Default)]
pub(super) struct SeenSymptoms {
    /// The last failure of a task that counts against the deploy.
    failure: Option<LastTaskFailure>,
    /// The last allocation with a check that did not pass, as it was then.
    unsound: Option<AllocFacts>,
    /// True if that check did not pass at the last moment either.
    is_still_unsound: bool,
}

impl AllocFacts {
    fn is_replaced_by(&self, alloc: &AllocFacts) -> bool {
        let slot = self.tasks.first().map(|task| &task.slot);
        alloc.placed > self.placed && alloc.tasks.iter().any(|task| slot == Some(&task.slot))
    }
}

impl SeenSymptoms {
    /// Learns from one moment. `allocs` are those of the deploy, which was submitted at `since`.
    pub fn note(&mut self, allocs: &[&AllocFacts], since: Timestamp) {
        let failures = allocs.iter().filter_map(|alloc| {
            let is_over = matches!(alloc.progress, AllocProgress::Running | AllocProgress::Gone);
            alloc.failure.clone().filter(|failure| failure.time >= since || !is_over)
        });
        self.failure = self.failure.take().into_iter().chain(failures).max_by_key(|failure| failure.time);

        // A failure says more than a pending check, and the oldest allocation has had the most time to pass.
        let has_failed = self.unsound.as_ref().is_some_and(|last| last.checks == CheckFacts::Failing);
        let informative = allocs.iter().filter(|alloc| !has_failed || alloc.checks != CheckFacts::Pending);
        let unsound = informative.copied().filter(|alloc| alloc.unsound_check.is_some());
        if let Some(alloc) = unsound.min_by_key(|alloc| (alloc.checks == CheckFacts::Pending, alloc.placed, &alloc.id))
        {
            self.unsound = Some(alloc.clone());
            self.is_still_unsound = true;
        } else if let Some(last) = &self.unsound {
            self.is_still_unsound = false;
            // The symptom is forgotten once that allocation, or its replacement, passes its checks.
            let mut running = allocs.iter().filter(|alloc| alloc.progress == AllocProgress::Running);
            if running
                .any(|alloc| (alloc.id == last.id || last.is_replaced_by(alloc)) && alloc.checks == CheckFacts::Fine)
            {
                self.unsound = None;
            }
        }
    }

    /// Returns the clauses, each after a semicolon.
    pub fn words(&self) -> String {
        let failure = self.failure.as_ref().map(|failure| &failure.clause);
        let check = self.unsound.as_ref().and_then(|last| {
            let symptom = last.unsound_check.as_ref()?;
            Some(if self.is_still_unsound { &symptom.present } else { &symptom.past })
        });
        failure.into_iter().chain(check).flat_map(|clause| ["; ", clause]).collect()
    }
}
