//! When the cause of a stage, which is one symptom of a problem, is looked for and decided again.
//!
//! The search runs when a symptom appears, while the evidence is fresh. After that, the stage only gains evidence about
//! the candidates that it has, unless the death of a node or an *operation* comes to light. An operation is a series of
//! acts with one purpose, such as a wave of drains.

use std::sync::Arc;

use super::{Episode, Stage};
use crate::cluster::acts::operations::Operation;
use crate::cluster::health::thresholds::{REPORT_DELAY, TIME_TO_PLACE};
use crate::doctor::causes::cause::{CauseLink, ProblemCause};
use crate::doctor::causes::explanation::CauseExplanation;
use crate::doctor::checks::{CheckFamily, CheckRole};
use crate::doctor::cluster::acts::ActChange;
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::episodes::description::Description;
use crate::doctor::types::cause_query::CauseQuery;
use crate::types::Index;

impl Episode {
    pub fn causes(&self) -> impl Iterator<Item = &ProblemCause> {
        self.stages.iter().filter_map(|stage| stage.shown().explanation.cause())
    }

    /// Gives a new description its explanation, from what is known of the same symptom or from a new search.
    pub fn explain<'e>(
        &self,
        description: &mut Description,
        cause_query: CauseQuery<'e>,
        cluster: &'e ClusterView<'e>,
    ) {
        let check = description.check();
        let is_wait = check.info().role == CheckRole::LastResort;
        let Some(stage) = self.stage_like(description) else {
            // The wait for a retry or for the repair is a stage too, but what it waits for is not to blame.
            if !is_wait || description.finding.reason.is_some() || self.is_only_interrupted() {
                description.explanation =
                    Arc::new(CauseExplanation::find(cause_query, description.finding.since, cluster));
            }
            return;
        };
        let earlier = &stage.latest;
        let mut known =
            earlier.explanation.with_hindsight(&cause_query).map_or_else(|| earlier.explanation.clone(), Arc::new);
        let is_new = if is_wait {
            description.finding.reason.is_some() && earlier.finding.reason.is_none()
        } else {
            stage.until.is_some() || stage.check() != check
        };
        let is_unexplained = is_new && known.cause().is_none();
        // A node dies before Nomad misses its heartbeat, so a job that needs its service can fail first.
        let may_precede_loss = cluster.tracker.provider_lost.is_some_and(|lost| {
            lost.is_after(description.finding.since)
                && lost.is_within(REPORT_DELAY, description.finding.since)
                && cluster.now.is_within(TIME_TO_PLACE, lost)
        });
        if stage.is_cause_outdated || is_unexplained || may_precede_loss {
            let found = CauseExplanation::find(cause_query, description.finding.since, cluster);
            known = with_dead_nodes(&known, &found).map_or(known, Arc::new);
            if is_unexplained && !stage.is_cause_outdated {
                let since = if earlier.finding.symptom.failure().is_some() { stage.since } else { cluster.now };
                known = Arc::new(known.with_later(&found, since));
            } else if stage.is_cause_outdated
                && (known.cause().is_none() || found.cause().is_some_and(|cause| cause.operation.is_some()))
            {
                known = Arc::new(found);
            }
        }
        description.explanation = known;
        if description.finding.reason.is_none() {
            description.finding.reason.clone_from(&earlier.finding.reason);
        }
    }

    /// Returns the stage whose explanation also holds for this description. A first failure, the crash loop and the
    /// failed deployment have one error, and so one cause.
    fn stage_like(&self, description: &Description) -> Option<&Stage> {
        if let Some(same_check) = self.stages.iter().find(|stage| stage.check() == description.check()) {
            return if description.has_other_reason(&same_check.latest) { None } else { Some(same_check) };
        }
        let is_deployment = description.check().info().role == CheckRole::Deployment;
        self.stages.iter().rfind(|stage| {
            description.finding.reason.is_some()
                && stage.latest.finding.reason == description.finding.reason
                && (is_deployment || stage.latest.finding.since == description.finding.since)
        })
    }

    /// Gives the explanation of a description to the stages that had the same one so far.
    pub(super) fn share_explanation(&mut self, description: &Description) {
        let Some(outdated) = self.stage_like(description).map(|stage| stage.latest.explanation.clone()) else { return };
        for other in self.stages.iter_mut().flat_map(|stage| [&mut stage.latest, &mut stage.worst]) {
            if other.explanation == outdated
                && other.finding.reason.is_some()
                && other.finding.reason == description.finding.reason
            {
                other.explanation = description.explanation.clone();
            }
        }
    }

    /// Returns true if the cause of a failed placement must be looked for again. An operation is recognised only after
    /// its first acts, which may already have taken the capacity that a group lacks.
    pub fn reconsider(&mut self, operation: &Operation) -> bool {
        let shortage = self.stages.iter_mut().find(|stage| {
            stage.until.is_none()
                && stage.check().info().family == CheckFamily::FailedPlacement
                && (stage.known_operation.next()..=stage.since.index).contains(&operation.id())
                && stage.latest.explanation.cause().is_none_or(|cause| cause.operation.is_none())
        });
        let Some(stage) = shortage else { return false };
        stage.known_operation = operation.id();
        stage.is_cause_outdated = true;
        true
    }

    /// Updates the candidates whose acts are members of an operation that has grown. Returns whether there are any.
    pub fn set_operation(&mut self, operation: &Arc<Operation>, is_member: impl Fn(Index) -> bool) -> bool {
        let mut has_changed = false;
        for description in self.stages.iter_mut().flat_map(|stage| [&mut stage.latest, &mut stage.worst]) {
            if let Some(explanation) = description.explanation.with_operation(operation, &is_member) {
                description.explanation = Arc::new(explanation);
                has_changed = true;
            }
        }
        has_changed
    }
}

/// Takes the nodes whose death a later search has found, each in place of the unexplained failure of its provider.
/// A proof stays.
fn with_dead_nodes(known: &CauseExplanation, found: &CauseExplanation) -> Option<CauseExplanation> {
    if known.cause().is_some_and(ProblemCause::is_proven) {
        return None;
    }
    known.revised(|candidates| {
        for new in found.candidates().iter() {
            // A restart by a template is proposed only once it clears such a node.
            let is_news = new.links.contains(&CauseLink::NoticedLate)
                || matches!(new.act.what.change, ActChange::Reloaded { .. });
            if is_news && !candidates.iter().any(|old| old.act.is_same(&new.act)) {
                candidates.retain(|old| old.through != new.through || old.act.what.change != ActChange::Failed);
                candidates.push(new.clone());
            }
        }
    })
}
