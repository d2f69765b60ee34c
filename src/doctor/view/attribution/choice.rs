//! Chooses the attributions of a problem and of an incident.

use std::collections::BTreeSet;

use super::{CauseAttribution, CauseFinding, StageOrder};
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::causes::room::FreeRoom;
use crate::doctor::checks::CheckId;
use crate::doctor::incidents::Incident;
use crate::doctor::problems::problem::{Problem, ProblemStage};

impl Problem {
    /// Returns what is known of the problem's cause. The first item is about its leading symptom, and always exists.
    #[doc(hidden)]
    pub fn attributions(&self) -> Vec<CauseAttribution<'_>> {
        let never_worked =
            self.never_worked.then_some(CauseFinding::NeverWorked { is_one_job: true, is_open: self.open });
        let known = self.cause.as_ref().map(CauseFinding::Act).or(self.outside_log.map(CauseFinding::OutsideLog));
        let finding = known.or(never_worked).unwrap_or(CauseFinding::Unknown);
        let has_cause = |stage: &&ProblemStage| has_same_act(stage.cause.as_ref(), self.cause.as_ref());
        let leading = self.links.facts.as_ref().and_then(|facts| self.stages.get(*facts.described.first()?));
        // A vague stage, such as the first failure of a crash loop, says nothing new unless the text begins with it.
        let is_distinct = |stage: &&ProblemStage| {
            stage.cause.is_some()
                || Some(*stage) == leading
                || CheckId::named(&stage.check).is_none_or(|check| !check.info().is_vague)
        };
        let mut others: Vec<_> = self.stages.iter().filter(is_distinct).filter(|stage| !has_cause(stage)).collect();
        let owner = leading.into_iter().chain(self.stages.iter().filter(is_distinct)).find(has_cause);
        let stage = owner.filter(|_| !others.is_empty() && Some(finding) != never_worked);
        let mut all = vec![self.attribution(finding, stage)];
        let second_suspect = self.cause.as_ref().and_then(|cause| cause.alternative.as_deref());
        all.extend(second_suspect.map(|suspect| self.attribution(CauseFinding::Act(suspect), stage)));
        // Of two stages with one cause, the one that still lasts says more.
        others.sort_by_key(|stage| stage.until.is_some());
        for stage in others {
            let Some(cause) = &stage.cause else { continue };
            if !all.iter().any(|known| has_same_act(known.act(), Some(cause))) {
                all.push(self.attribution(CauseFinding::Act(cause), Some(stage)));
            }
        }
        all.extend(self.exposed_by.as_ref().map(CauseFinding::Exposure).map(CauseAttribution::of));
        all.extend(self.relevant_room().map(CauseFinding::Room).map(CauseAttribution::of));
        all.extend(never_worked.filter(|_| known.is_some()).map(CauseAttribution::of));
        let with_errors = self.links.facts.as_deref().filter(|facts| !facts.errors.is_empty());
        all.extend(with_errors.map(CauseFinding::Errors).map(CauseAttribution::of));
        all.extend(self.setting.as_deref().map(CauseFinding::Setting).map(CauseAttribution::of));
        all
    }

    fn attribution<'p>(&self, finding: CauseFinding<'p>, stage: Option<&'p ProblemStage>) -> CauseAttribution<'p> {
        let order = match (stage, finding) {
            (Some(stage), _) if self.open && stage.until.is_some() => StageOrder::Earlier,
            (Some(_), CauseFinding::Act(cause)) if cause.index > self.since.index => StageOrder::Later,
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

    /// The causes and suspects of all stages, that of the leading symptom first.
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
        let has_cause = |problem: &&&Problem| {
            self.cause.is_none() || problem.all_causes().any(|own| has_same_act(Some(own), self.cause))
        };
        let is_quoted = |id| self.brief.is_none_or(|brief| brief.quoted.as_ref() == Some(id));
        let described = self.problems.iter().find(|problem| self.objects == 1 && is_quoted(&problem.id));
        if let Some(problem) = described.filter(has_cause) {
            return problem.attributions();
        }
        let first = self.problems.first();
        // The proven cause of a whole incident already says what took the room.
        let room = first.and_then(|problem| problem.relevant_room());
        let room = if self.cause.is_some_and(ProblemCause::is_proven) { None } else { room };
        let setting = first.and_then(|problem| problem.setting.as_deref());
        let setting = setting.filter(|own| self.problems.iter().all(|other| other.setting.as_deref() == Some(own)));
        let background = room.map(CauseFinding::Room).into_iter().chain(setting.map(CauseFinding::Setting));
        std::iter::once(self.shared_attribution()).chain(background.map(CauseAttribution::of)).collect()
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

    fn shared_attribution(&self) -> CauseAttribution<'p> {
        let all = |test: &dyn Fn(&Problem) -> bool| self.problems.iter().all(|problem| test(problem));
        let system = self.problems.iter().find_map(|problem| problem.outside_log);
        CauseAttribution::of(match (self.cause, system) {
            (Some(cause), _) => CauseFinding::Act(cause),
            _ if !all(&|problem| problem.cause.is_none()) => {
                self.acts_of_one_sender().unwrap_or(CauseFinding::NotShared)
            }
            (_, Some(system)) if all(&|problem| problem.outside_log.is_none_or(|own| own == system)) => {
                CauseFinding::OutsideLog(system)
            }
            (_, Some(_)) => CauseFinding::NotShared,
            _ if all(&|problem| problem.never_worked) => {
                CauseFinding::NeverWorked { is_one_job: self.objects <= 1, is_open: all(&|problem| problem.open) }
            }
            _ => CauseFinding::Unknown,
        })
    }
}
