//! Which cause each stage of a problem has. A cause is found when its symptom appears, while the evidence is fresh.

use std::sync::Arc;

use super::Episode;
use crate::acts::operations::Operation;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::checks::support::diagnosis::CauseScope;
use crate::doctor::checks::{CheckId, CheckRole};
use crate::doctor::episodes::description::Description;
use crate::types::Index;

impl Episode {
    pub fn causes(&self) -> impl Iterator<Item = &ProblemCause> {
        self.stages.iter().filter_map(|stage| stage.shown().cause.as_ref())
    }

    pub(super) fn causes_mut(&mut self) -> impl Iterator<Item = &mut Option<ProblemCause>> {
        self.stages.iter_mut().flat_map(|stage| [&mut stage.latest.cause, &mut stage.worst.cause])
    }

    /// Whether the symptom is new, has come back, or has changed so much that its cause may no longer explain it.
    pub fn needs_cause(&self, check: CheckId, scope: &CauseScope) -> bool {
        let stage = self.current().find(|stage| stage.check() == check);
        let known = stage.map(|stage| &stage.latest.cause_scope);
        match known {
            _ if stage.is_some_and(|stage| stage.is_cause_outdated) => true,
            // The wait for a retry or for the repair is a stage too, but what it waits for is not to blame.
            _ if check.info().role == CheckRole::LastResort => {
                scope.reason.is_some() && known.is_none_or(|known| known.reason != scope.reason)
            }
            Some(known) => scope.has_other_reason(known) || scope.has_older_version(known),
            None => true,
        }
    }

    /// Combines the cause in a new description with what is known of the same symptom.
    pub(super) fn settle_cause(&mut self, description: &mut Description) {
        let (check, scope) = (description.symptom.check(), &mut description.cause_scope);
        let own = self.stages.iter().find(|stage| stage.check() == check).map(|stage| &stage.latest);
        // A deployment fails with the error of its tasks, long after the evidence for their cause was fresh.
        let of_tasks = || {
            let mut earlier = self.stages.iter().map(|stage| &stage.latest).filter(|_| scope.reason.is_some());
            earlier.rfind(|other| other.cause_scope.reason == scope.reason)
        };
        let earlier = own.or_else(|| of_tasks().filter(|_| check.info().role == CheckRole::Deployment));
        let Some(earlier) = earlier.filter(|earlier| !scope.has_other_reason(&earlier.cause_scope)) else { return };
        let (known, found) = (earlier.cause.clone(), description.cause.take());
        let has_spread = scope.has_older_version(&earlier.cause_scope);
        scope.reason = scope.reason.take().or_else(|| earlier.cause_scope.reason.clone());
        scope.oldest_version = scope.oldest_version.into_iter().chain(earlier.cause_scope.oldest_version).min();
        description.cause = match (known, found) {
            (Some(update), found) if has_spread && update.version.is_some() => {
                let blamed =
                    self.causes_mut().filter(|cause| cause.as_ref().is_some_and(|own| own.index == update.index));
                blamed.for_each(|cause| cause.clone_from(&found));
                found
            }
            (Some(known), Some(found)) if found.index == known.index && found.basis > known.basis => Some(found),
            (Some(known), Some(found)) if known.operation.is_none() && found.operation.is_some() => Some(found),
            (known, found) => known.or(found),
        };
    }

    /// An operation is recognised only after its first acts, which may already have taken the capacity that a group lacks.
    /// Returns whether the cause of such a shortage must be looked for again.
    pub fn reconsider(&mut self, operation: &Operation) -> bool {
        let shortage = self.stages.iter_mut().find(|stage| {
            stage.until.is_none()
                && stage.check() == CheckId::Unplaceable
                && (stage.known_operation.next()..=stage.since.index).contains(&operation.id())
                && stage.latest.cause.as_ref().is_none_or(|cause| cause.operation.is_none())
        });
        let Some(stage) = shortage else { return false };
        (stage.known_operation, stage.is_cause_outdated) = (operation.id(), true);
        true
    }

    /// Updates the causes whose acts are members of an operation that has grown. Returns whether there are any.
    pub fn set_operation(&mut self, operation: &Arc<Operation>, is_member: impl Fn(Index) -> bool) -> bool {
        let mut has_changed = false;
        for cause in self.causes_mut().flatten() {
            let alternative = cause.alternative.as_mut().filter(|other| is_member(other.index));
            if let Some(alternative) = alternative {
                Arc::make_mut(alternative).set_operation(operation.clone());
                has_changed = true;
            }
            if is_member(cause.index) {
                cause.set_operation(operation.clone());
                has_changed = true;
            }
        }
        has_changed
    }
}
