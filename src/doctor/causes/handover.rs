//! Chooses between the cause that an earlier replay stored for a problem, and the one that a later replay finds.
//!
//! The later replay began at a snapshot, and may not see the cause. So the stored cause stays for as long as the
//! symptom does, unless an earlier release only guessed it and the later replay knows better.

use super::cause::ProblemCause;
use super::evidence::CauseEvidence;
use super::explanation::CauseExplanation;
use crate::cluster::health::Mark;
use crate::doctor::cluster::acts::ActChange;
use crate::types::Index;

pub struct CauseHandover<'h> {
    /// The explanation that the earlier replay stored.
    pub stored: &'h CauseExplanation,
    /// The explanation that the later replay has found.
    pub found: &'h CauseExplanation,
    /// The start of the stored symptom.
    pub since: Mark,
    /// Both replays saw the same symptom.
    pub is_same_symptom: bool,
    /// The later replay has an error that names a system outside Nomad.
    pub names_outside_system: bool,
    /// The later replay has seen every act after this entry.
    pub replayed_from: Option<Index>,
}

impl CauseHandover<'_> {
    pub fn choose(&self) -> CauseExplanation {
        let CauseHandover { stored, found, since, .. } = *self;
        // An act that came after the symptom began cannot have caused it.
        let late = found.cause().filter(|cause| cause.index > since.index);
        if !self.is_same_symptom {
            // A restore brings back only what was wrong before, so it is not the cause of the new symptom.
            return if late.is_some_and(ProblemCause::is_restore) {
                CauseExplanation::default()
            } else {
                found.clone()
            };
        }
        let Some(cause) = stored.cause().filter(|cause| !cause.is_first_registration()) else {
            // Nothing worth keeping was stored. The new candidates are weighed if there are any. A cause without
            // candidates, such as that of a wrong count, is taken as it is, unless it came too late.
            return match (stored.cause(), late) {
                (None, _) if !found.is_from_earlier_release() => stored.with_later(found, since),
                (_, None) => found.clone(),
                (_, Some(_)) => CauseExplanation::default(),
            };
        };
        let has_answer = found.cause().is_some_and(|cause| cause.act.is_some()) || self.names_outside_system;
        let knows_better = self.replayed_from.is_some_and(|first| cause.index > first)
            || (cause.act.is_none() && has_answer)
            || found.supersedes(stored);
        if stored.is_from_earlier_release() && late.is_none() && knows_better {
            return found.clone();
        }
        // 0.4.0 proved an update too readily, and this replay cannot check it.
        let doubted = stored.revised(|candidates| {
            let updates = candidates.iter_mut().filter(|candidate| candidate.version.is_some());
            for update in updates.filter(|candidate| candidate.has(CauseEvidence::StoredAsProven)) {
                update.add(CauseEvidence::UnseenActs);
            }
        });
        doubted.unwrap_or_else(|| stored.clone())
    }
}

impl CauseExplanation {
    /// Returns true if today's rules have judged an act that an earlier release only guessed, or proved too readily.
    pub fn supersedes(&self, stored: &CauseExplanation) -> bool {
        let Some(cause) = stored.cause() else { return false };
        stored.is_from_earlier_release()
            && (cause.act.is_none() || cause.version.is_some())
            && self.candidates().iter().any(|candidate| candidate.act.index == cause.index)
    }
}

impl ProblemCause {
    /// Older releases blamed a job's first registration, which is no cause.
    pub(crate) fn is_first_registration(&self) -> bool {
        self.act.is_none() && self.version == Some(0)
    }

    pub(crate) fn is_restore(&self) -> bool {
        self.act.as_ref().is_some_and(|act| act.change == ActChange::Restored)
    }
}

#[cfg(test)]
mod tests;
