//! Joins a problem that an earlier replay recorded with what this replay has seen of it.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Episode, OutageReading, Stage};
use crate::cluster::health::Mark;
use crate::cluster::health::timeline::WorkingCount;
use crate::doctor::causes::handover::CauseHandover;
use crate::doctor::checks::answer::finding::{CheckFinding, FindingClues};
use crate::doctor::checks::{CheckId, CheckRole};
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::episodes::description::Description;
use crate::doctor::problems::facts::{ProblemFacts, StageFacts};
use crate::doctor::problems::record::ProblemRecord;
use crate::doctor::types::terms::ProblemSeverity;
use crate::types::Index;

/// An older release can have recorded several problems for one outage. Each keeps its ID and start until the end.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct ProblemAlias {
    id: String,
    since: Mark,
    check: Option<CheckId>,
}

impl ProblemAlias {
    /// Narrows the problem of the whole outage to the alias's own symptom, for as long as that is true.
    fn describe(&self, mut problem: ProblemRecord) -> ProblemRecord {
        problem.id = self.id.clone();
        problem.since = self.since;
        let Some(facts) = problem.links.facts.as_mut().map(Arc::make_mut) else { return problem };
        let stage_of_alias = facts.stages.iter().find(|stage| Some(stage.symptom.check()) == self.check).cloned();
        facts.older_check = self.check;
        // A deployment has failed for good, even if garbage collection has removed it.
        let is_true = |stage: &StageFacts| {
            !problem.open || stage.until.is_none() || stage.symptom.check().info().role == CheckRole::Deployment
        };
        if let Some(stage) = stage_of_alias.filter(is_true) {
            problem.check = stage.symptom.check().into();
            problem.cause = stage.cause().cloned();
            facts.stages = vec![StageFacts { until: problem.until, ..stage }];
            facts.described = vec![0];
        }
        problem
    }
}

impl Stage {
    /// Returns the stage as it was at the entry `at`. The record can also show what happened later.
    fn of_recorded(stage: &StageFacts, recorded: &ProblemRecord, subject: &str, at: Index) -> Self {
        // The record has the error and the place of its leading symptom only.
        let is_leading = recorded.check == stage.symptom.check();
        let clues = if is_leading { recorded.links.clues.clone() } else { FindingClues::default() };
        let finding = CheckFinding {
            reason: clues.error.as_ref().map(|error| error.pattern.clone()),
            evidence: recorded.evidence.clone(),
            details: stage.details.clone(),
            clues: FindingClues { next: Some(recorded.command_of_check()), ..clues },
            ..CheckFinding::new(stage.since, stage.symptom.clone())
        };
        let is_outdated = stage.cause().is_some_and(|cause| cause.index > at || cause.is_first_registration());
        let description = Description {
            object: recorded.object_key(),
            object_kind: recorded.object_kind,
            subject: subject.to_owned(),
            finding,
            severity: recorded.severity,
            is_fault: recorded.links.is_fault || recorded.severity == ProblemSeverity::Error,
            is_down: recorded.outage,
            never_worked: recorded.never_worked,
            explanation: if is_outdated { Arc::default() } else { stage.explanation.clone() },
        };
        Stage {
            since: stage.since,
            until: stage.until.filter(|until| until.index <= at),
            known_operation: Index(0),
            is_cause_outdated: false,
            has_several_deployments: false,
            worst: description.clone(),
            latest: description,
        }
    }
}

impl Episode {
    /// Returns an episode without stages, an ID or a start.
    pub fn unseen(target: CheckTarget, subject: &str, is_outage: bool) -> Self {
        Episode {
            outage: is_outage.then(OutageReading::default),
            targets: Rc::new(BTreeSet::from([target.clone()])),
            example: Some(target),
            first_subject: subject.to_owned(),
            ..Episode::default()
        }
    }

    pub fn has_id(&self, id: &str) -> bool {
        self.id == id || self.aliases.iter().any(|alias| alias.id == id)
    }

    /// Gives the episode the ID and the start of a recorded problem. If it already has those of another, `is_first` is
    /// false, and the problem becomes an alias.
    pub fn identify_as(&mut self, recorded: &ProblemRecord, older_check: Option<CheckId>, is_first: bool) {
        let id = recorded.id.clone();
        let since = recorded.since;
        if is_first {
            self.id = id;
            self.since = since;
            self.older_check = older_check;
        } else if !self.has_id(&id) {
            self.aliases.push(ProblemAlias { id, since, check: older_check });
        }
    }

    /// Returns a problem of this episode, and a copy of it for each alias.
    pub fn with_aliases(&self, problem: ProblemRecord) -> Vec<ProblemRecord> {
        let copies: Vec<_> = self.aliases.iter().map(|alias| alias.describe(problem.clone())).collect();
        std::iter::once(problem).chain(copies).collect()
    }

    /// Adds the stages that a recorded problem had at the entry `at`. This replay's first state is at `replayed_from`.
    /// The caller must then examine the target, which ends the stages whose symptoms are gone.
    pub fn add_recorded_stages(
        &mut self,
        recorded: &ProblemRecord,
        facts: &ProblemFacts,
        at: Index,
        replayed_from: Index,
    ) {
        // Without the record, this replay could only say that the job is short.
        self.stages.retain(|stage| stage.check().info().role != CheckRole::LastResort);
        let later_errors = std::mem::take(&mut self.errors);
        self.errors.extend(facts.errors.iter().filter(|error| error.since.index <= at).cloned());
        for stage in facts.stages.iter().filter(|stage| stage.since.index <= at) {
            let known = Stage::of_recorded(stage, recorded, &facts.subject, at);
            self.note_error(&known.latest, known.since);
            // A task that fails once more has the same cause, although a replay that began late sees no loop.
            let is_same_failure = |current: &Stage| {
                current.latest.finding.symptom.scope().is_some()
                    && current.latest.finding.reason.is_some()
                    && current.latest.finding.reason == known.latest.finding.reason
            };
            for current in
                self.stages.iter_mut().filter(|current| current.check() == known.check() || is_same_failure(current))
            {
                let handover = CauseHandover {
                    stored: &known.latest.explanation,
                    found: &current.latest.explanation,
                    since: known.latest.finding.since,
                    is_same_symptom: true,
                    names_outside_system: current.latest.finding.clues.external.is_some(),
                    replayed_from: Some(replayed_from),
                };
                current.latest.explanation = Arc::new(handover.choose());
                current.worst.explanation = current.latest.explanation.clone();
            }
            match self.stages.iter_mut().find(|current| current.check() == known.check()) {
                Some(current) => current.since = known.since,
                None => self.stages.push(known),
            }
        }
        for error in later_errors {
            self.add_error(error);
        }
        self.replace_older_explanations();
        self.stages.sort_by_key(|stage| stage.since.index);
        self.was_down |= recorded.outage;
        self.has_paged |= recorded.severity == ProblemSeverity::Error;
        self.fewest_running = WorkingCount::worse(facts.working_count.clone(), self.fewest_running.take());
        if let Some(outage) = &mut self.outage {
            outage.recorded.measure = outage.recorded.measure.take().or_else(|| recorded.links.lowest.clone());
            outage.recorded.fewest = WorkingCount::worse(facts.working_count.clone(), outage.recorded.fewest.take());
            outage.seen = None;
        }
    }

    /// Replaces the cause that an earlier release stored for a stage, if another stage has judged the same act.
    fn replace_older_explanations(&mut self) {
        let explanations = self.stages.iter().map(|stage| stage.latest.explanation.clone());
        let judged: Vec<_> = explanations.filter(|explanation| !explanation.is_from_earlier_release()).collect();
        for description in self.stages.iter_mut().flat_map(|stage| [&mut stage.latest, &mut stage.worst]) {
            if let Some(better) = judged.iter().find(|other| other.supersedes(&description.explanation)) {
                description.explanation = better.clone();
            }
        }
    }
}
