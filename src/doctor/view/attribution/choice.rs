//! Chooses the attributions of a problem and of an incident.

use std::collections::BTreeSet;

use super::{CauseAttribution, CauseFinding, StageOrder};
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::causes::room::FreeRoom;
use crate::doctor::incidents::Incident;
use crate::doctor::problems::problem::{Problem, ProblemStage};

impl Problem {
    /// Returns what is known of the problem's cause. The first item is about its leading symptom, and always exists.
    #[doc(hidden)]
    pub fn attributions(&self) -> Vec<CauseAttribution<'_>> {
        let mut all = self.attributions_of_stages();
        if let Some(exposure) = &self.exposed_by {
            all.push(CauseAttribution::of(CauseFinding::Exposure(exposure)));
        }
        if let Some(room) = self.relevant_room() {
            all.push(CauseAttribution::of(CauseFinding::Room(room)));
        }
        // Without a known cause, the first attribution already says that the job has never worked.
        if self.never_worked && self.known_cause().is_some() {
            all.push(CauseAttribution::of(self.never_worked_finding()));
        }
        if let Some(facts) = self.record.links.facts.as_deref()
            && !facts.errors.is_empty()
        {
            all.push(CauseAttribution::of(CauseFinding::Errors(facts)));
        }
        if let Some(setting) = self.setting.as_deref() {
            all.push(CauseAttribution::of(CauseFinding::Setting(setting)));
        }
        all
    }

    fn known_cause(&self) -> Option<CauseFinding<'_>> {
        self.cause.as_ref().map(CauseFinding::Act).or(self.outside_log.map(CauseFinding::OutsideLog))
    }

    fn never_worked_finding(&self) -> CauseFinding<'_> {
        CauseFinding::NeverWorked { is_one_job: true, is_open: self.open }
    }

    /// Returns the problem's own cause, then its second suspect, and then the other causes of its stages.
    fn attributions_of_stages(&self) -> Vec<CauseAttribution<'_>> {
        let shares_cause = |stage: &&ProblemStage| has_same_act(stage.cause.as_ref(), self.cause.as_ref());
        let leading = self.record.links.facts.as_ref().and_then(|facts| self.stages.get(*facts.described.first()?));
        // A vague stage, such as the first failure of a crash loop, says nothing new unless the text begins with it.
        let is_distinct =
            |stage: &&ProblemStage| stage.cause.is_some() || Some(*stage) == leading || !stage.check_id.info().is_vague;
        let explained = leading.into_iter().chain(self.stages.iter().filter(is_distinct)).find(shares_cause);
        let mut other_stages: Vec<_> =
            self.stages.iter().filter(is_distinct).filter(|stage| !shares_cause(stage)).collect();
        let named_stage = |finding| match explained {
            Some(stage) if !other_stages.is_empty() || self.began_before(finding, stage) => Some(stage),
            _ => None,
        };
        let mut all = vec![match self.known_cause() {
            Some(finding) => self.attribution(finding, named_stage(finding)),
            None if self.never_worked => CauseAttribution::of(self.never_worked_finding()),
            None => self.attribution(CauseFinding::Unknown, named_stage(CauseFinding::Unknown)),
        }];
        if let Some(second_suspect) = self.cause.as_ref().and_then(|cause| cause.alternative.as_deref()) {
            let finding = CauseFinding::Act(second_suspect);
            all.push(self.attribution(finding, named_stage(finding)));
        }
        // Of two stages with one cause, the one that still lasts says more.
        other_stages.sort_by_key(|stage| stage.until.is_some());
        for stage in other_stages {
            let Some(cause) = &stage.cause else { continue };
            if !all.iter().any(|known| has_same_act(known.act(), Some(cause))) {
                all.push(self.attribution(CauseFinding::Act(cause), Some(stage)));
            }
        }
        all
    }

    /// Returns true if the finding names an act between the problem's start and that of the stage, so that the act
    /// cannot explain the whole problem.
    fn began_before(&self, finding: CauseFinding<'_>, stage: &ProblemStage) -> bool {
        let CauseFinding::Act(cause) = finding else { return false };
        let act = cause.shown_at();
        !act.or_earlier && act.is_after(self.since) && !act.is_after(stage.since)
    }

    fn attribution<'p>(&self, finding: CauseFinding<'p>, stage: Option<&'p ProblemStage>) -> CauseAttribution<'p> {
        let order = match (stage, finding) {
            (Some(stage), _) if self.open && stage.until.is_some() => StageOrder::Earlier,
            (Some(_), CauseFinding::Act(cause)) if cause.at().is_after(self.since) => StageOrder::Later,
            _ => StageOrder::Unspecified,
        };
        CauseAttribution { finding, stage, order }
    }

    /// Returns the free room unless its holders are not in the way, as for a job that is larger than every node.
    fn relevant_room(&self) -> Option<&FreeRoom> {
        let room = self.room.as_deref()?;
        let is_crowded_out = self.placement.iter().any(|group| group.compared.nodes.are_crowded(room.resource));
        (is_crowded_out || self.placement.is_empty()).then_some(room)
    }

    /// Returns the causes and suspects of all stages, beginning with the leading symptom.
    pub(crate) fn all_causes(&self) -> impl Iterator<Item = &ProblemCause> {
        self.attributions().into_iter().filter_map(|attribution| attribution.act())
    }
}

fn has_same_act(a: Option<&ProblemCause>, b: Option<&ProblemCause>) -> bool {
    a.map(ProblemCause::identity) == b.map(ProblemCause::identity)
}

impl<'p> Incident<'p> {
    /// Returns what is known of the cause that the incident's problems share. The first item always exists. An incident
    /// of one object has the attributions of the problem that its text describes.
    #[doc(hidden)]
    pub fn attributions(&self) -> Vec<CauseAttribution<'p>> {
        if let Some(problem) = self.described_problem()
            && (self.cause.is_none() || problem.all_causes().any(|cause| has_same_act(Some(cause), self.cause)))
        {
            return problem.attributions();
        }
        let mut all = vec![CauseAttribution::of(self.shared_finding())];
        let Some(first) = self.problems.first() else { return all };
        // The proven cause of a whole incident already says what took the room.
        if !self.cause.is_some_and(ProblemCause::is_proven)
            && let Some(room) = first.relevant_room()
        {
            all.push(CauseAttribution::of(CauseFinding::Room(room)));
        }
        if let Some(setting) = first.setting.as_deref()
            && self.problems.iter().all(|other| other.setting.as_deref() == Some(setting))
        {
            all.push(CauseAttribution::of(CauseFinding::Setting(setting)));
        }
        all
    }

    /// Returns the problem that the text describes, if the incident has only one object.
    fn described_problem(&self) -> Option<&'p Problem> {
        let is_quoted = |id| self.brief.is_none_or(|brief| brief.quoted.as_ref() == Some(id));
        self.problems.iter().copied().find(|problem| self.objects == 1 && is_quoted(&problem.id))
    }

    /// A snapshot shows no operations, but it can show that one sender drained every node of the incident.
    fn acts_of_one_sender(&self) -> Option<CauseFinding<'p>> {
        let causes = self.problems.iter().map(|problem| problem.cause.as_ref()).collect::<Option<Vec<_>>>()?;
        let first = *causes.iter().min_by_key(|cause| (cause.basis, cause.links.len(), cause.index))?;
        let kind = |cause: &ProblemCause| cause.act.as_ref().map(|act| std::mem::discriminant(&act.change));
        let are_alike = causes.iter().all(|cause| cause.accessor == first.accessor && kind(cause) == kind(first));
        let others = causes.iter().map(|cause| cause.index).collect::<BTreeSet<_>>().len() - 1;
        (first.accessor.is_some() && are_alike && others > 0).then_some(CauseFinding::ActsOfSender { first, others })
    }

    fn shared_finding(&self) -> CauseFinding<'p> {
        if let Some(cause) = self.cause {
            return CauseFinding::Act(cause);
        }
        if self.problems.iter().any(|problem| problem.cause.is_some()) {
            return self.acts_of_one_sender().unwrap_or(CauseFinding::NotShared);
        }
        let mut systems = self.problems.iter().filter_map(|problem| problem.outside_log);
        if let Some(system) = systems.next() {
            let is_shared = systems.all(|other| other == system);
            return if is_shared { CauseFinding::OutsideLog(system) } else { CauseFinding::NotShared };
        }
        if self.problems.iter().all(|problem| problem.never_worked) {
            let is_open = self.problems.iter().all(|problem| problem.open);
            return CauseFinding::NeverWorked { is_one_job: self.objects <= 1, is_open };
        }
        CauseFinding::Unknown
    }
}
