//! What every output says of a cause. Only a proven cause is called the cause; a suspect is what came before.

use std::collections::BTreeSet;

use jiff::Timestamp;

use crate::cluster::health::Mark;
use crate::cluster::words::{capitalized, counted, times};
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::causes::room::FreeRoom;
use crate::doctor::checks::CheckId;
use crate::doctor::cluster::errors::ExternalSystem;
use crate::doctor::incidents::Incident;
use crate::doctor::problems::facts::{ProblemFacts, WordedSetting};
use crate::doctor::problems::problem::{Problem, ProblemStage};
use crate::doctor::problems::reasoning::Exposure;

/// What is known of why a symptom, a problem or an incident came about.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct CauseAttribution<'p> {
    finding: CauseFinding<'p>,
    /// The stage that the finding belongs to. It is set only if the problem's stages differ in their causes.
    stage: Option<&'p ProblemStage>,
    order: StageOrder,
}

/// Where a stage lies in its problem.
#[derive(Clone, Copy, Debug, PartialEq)]
enum StageOrder {
    /// The stage has ended, although its problem is open.
    Earlier,
    /// The stage's cause came after the problem had begun.
    Later,
    Unspecified,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum CauseFinding<'p> {
    Act(&'p ProblemCause),
    /// The problems of an incident have different acts of one sender as their causes. `first` has the weakest basis.
    ActsOfSender {
        first: &'p ProblemCause,
        others: usize,
    },
    Exposure(&'p Exposure),
    Room(&'p FreeRoom),
    Setting(&'p WordedSetting),
    /// The outage has had several different errors.
    Errors(&'p ProblemFacts),
    OutsideLog(ExternalSystem),
    NeverWorked {
        is_one_job: bool,
        /// A job whose problem has ended may have worked since.
        is_open: bool,
    },
    /// The problems of an incident have different causes.
    NotShared,
    Unknown,
}

/// An attribution in words. A list prints the label and the clause, and running text prints the sentence.
pub struct AttributionWords {
    /// `Cause`, or `What came before the crash loop`.
    pub label: String,
    pub clause: String,
    /// The whole statement, without the time of the act and without a full stop.
    pub sentence: String,
    /// When the act happened, if the attribution names one.
    pub at: Option<Mark>,
}

impl<'p> CauseAttribution<'p> {
    fn of(finding: CauseFinding<'p>) -> Self {
        CauseAttribution { finding, stage: None, order: StageOrder::Unspecified }
    }

    /// The act that the attribution names, whether it is proven or suspected.
    pub fn act(&self) -> Option<&'p ProblemCause> {
        if let CauseFinding::Act(cause) = self.finding { Some(cause) } else { None }
    }

    /// Returns true if the attribution adds details, and says neither what caused the problem nor that nothing is known.
    pub fn is_background(&self) -> bool {
        use CauseFinding::{Errors, Exposure, Room, Setting};
        matches!(self.finding, Exposure(_) | Room(_) | Setting(_) | Errors(_))
    }

    /// Returns true if the attribution says how the problem went on, and nothing about how it came about.
    pub(crate) fn is_about_reaction(&self) -> bool {
        matches!(self.finding, CauseFinding::Setting(_) | CauseFinding::Errors(_))
    }

    /// Returns true if the attribution is about only one of the problem's stages.
    pub(crate) fn is_of_stage(&self) -> bool {
        self.stage.is_some()
    }

    pub(crate) fn is_unexplained_stage(&self) -> bool {
        self.is_of_stage() && self.is_unknown()
    }

    /// Returns true if the attribution names a default that explains nothing beyond the problem's reason.
    pub(crate) fn is_routine(&self) -> bool {
        matches!(self.finding, CauseFinding::Setting(worded) if worded.setting.is_routine())
    }

    pub(super) fn is_setting(&self) -> bool {
        matches!(self.finding, CauseFinding::Setting(_))
    }

    pub fn is_unknown(&self) -> bool {
        self.finding == CauseFinding::Unknown
    }

    /// Returns true if the attribution says no more than that the cause is unknown, or that no cause is shared.
    pub fn names_nothing(&self) -> bool {
        matches!(self.finding, CauseFinding::Unknown | CauseFinding::NotShared)
    }

    /// Returns true if the act is the problem itself, and adds neither a sender nor an earlier time. The missed heartbeat
    /// of a dead node is an example. The explanation of a wrong count already says that its cause is unknown.
    pub(crate) fn restates(&self, problem: &Problem) -> bool {
        let Some(cause) = self.act() else { return self.is_unknown() && !problem.count_explanation.is_empty() };
        let (Some(act), Some(check)) = (&cause.act, CheckId::named(&problem.check)) else { return false };
        let is_the_symptom = (check.info().is_restated_by)(&act.change);
        is_the_symptom && cause.by.is_none() && cause.operation.is_none() && cause.index == problem.since.index
    }

    /// Returns true if a heading that has printed the attributions `known` leaves something for this one to say.
    pub fn adds_to(&self, known: &[CauseAttribution<'_>]) -> bool {
        known.iter().all(|known| self.differs_from(known))
    }

    fn differs_from(&self, known: &CauseAttribution<'_>) -> bool {
        match (self.finding, known.finding) {
            _ if self.stage.is_some() => self != known,
            (CauseFinding::Act(own), CauseFinding::Act(known)) => {
                // One entry can turn on two settings of one object.
                own.identity() != known.identity()
                    || (own.operation.is_none() && own.act != known.act)
                    || own.basis != known.basis
                    || (own.through.is_some() && own.text != known.text)
            }
            (CauseFinding::Unknown, _)
            | (CauseFinding::Room(_), CauseFinding::Room(_))
            | (CauseFinding::NeverWorked { .. }, CauseFinding::NeverWorked { .. }) => false,
            (own, known) => own != known,
        }
    }

    /// Words the attribution. The times of errors need no date if they have that of `today`.
    pub fn words(&self, today: Option<Timestamp>) -> AttributionWords {
        let moment = |at: Mark| {
            let moment = at.time.map_or_else(|| format!("entry {}", at.index), |time| times::beside(time, today));
            if at.or_earlier { format!("{moment} or earlier") } else { moment }
        };
        let order = match self.order {
            StageOrder::Earlier => "earlier ",
            StageOrder::Later => "later ",
            StageOrder::Unspecified => "",
        };
        let symptom = self.stage.map(|stage| format!("the {order}{}", check_words(&stage.check)));
        let of_symptom = symptom.as_ref().map(|symptom| format!(" of {symptom}")).unwrap_or_default();
        let label = match self.finding {
            CauseFinding::Exposure(_) => "Exposed by".to_owned(),
            CauseFinding::Room(_) => "Capacity".to_owned(),
            CauseFinding::Setting(_) => "Setting".to_owned(),
            CauseFinding::Errors(_) => "Errors".to_owned(),
            CauseFinding::Act(cause) | CauseFinding::ActsOfSender { first: cause, .. } if !cause.is_proven() => {
                format!("What came before{}", symptom.map(|symptom| format!(" {symptom}")).unwrap_or_default())
            }
            _ => format!("Cause{of_symptom}"),
        };
        let clause = match self.finding {
            CauseFinding::Act(cause) => cause.text.clone(),
            CauseFinding::ActsOfSender { first, others } => {
                format!("{}, and sent {}", first.text, counted(others, "similar request"))
            }
            CauseFinding::Exposure(exposure) => format!("{}, which only made the job start again", exposure.text),
            CauseFinding::Room(room) => room.words(),
            CauseFinding::Setting(setting) => setting.text.clone(),
            CauseFinding::Errors(facts) => {
                let errors = facts.errors.iter().map(|error| {
                    format!("{} (from {})", facts.words_beside_reason(&error.failure, today), moment(error.since))
                });
                errors.into_iter().collect::<Vec<_>>().join(", and then ")
            }
            CauseFinding::OutsideLog(system) => format!("outside the log; the error names {}", system.noun()),
            CauseFinding::NeverWorked { is_one_job, is_open } => match (is_one_job, is_open) {
                (true, true) => "the job has never worked",
                (false, true) => "these jobs have never worked",
                (true, false) => "the job had not worked before",
                (false, false) => "these jobs had not worked before",
            }
            .to_owned(),
            CauseFinding::NotShared => "no common cause is known".to_owned(),
            CauseFinding::Unknown => "unknown".to_owned(),
        };
        let (label, sentence) = match self.finding {
            CauseFinding::Act(_)
            | CauseFinding::ActsOfSender { .. }
            | CauseFinding::Exposure(_)
            | CauseFinding::Room(_)
            | CauseFinding::Setting(_)
            | CauseFinding::Errors(_) => (label.clone(), format!("{label}: {clause}")),
            CauseFinding::OutsideLog(_) | CauseFinding::Unknown => {
                (label, format!("The cause{of_symptom} is {clause}"))
            }
            CauseFinding::NeverWorked { .. } => ("Background".to_owned(), capitalized(&clause)),
            CauseFinding::NotShared => (label, capitalized(&clause)),
        };
        let at = match self.finding {
            CauseFinding::Act(cause) | CauseFinding::ActsOfSender { first: cause, .. } => Some(cause.shown_at()),
            CauseFinding::Exposure(exposure) => Some(exposure.at),
            CauseFinding::Room(room) => Some(room.at),
            _ => None,
        };
        AttributionWords { label, clause, sentence, at }
    }
}

/// Returns a noun for the symptom of a check, such as `failed placement` for `unplaceable`.
pub(crate) fn check_words(check: &str) -> String {
    let noun = CheckId::named(check).and_then(|check| check.info().noun);
    noun.map_or_else(|| check.replace('_', " "), str::to_owned)
}

impl ExternalSystem {
    fn noun(self) -> &'static str {
        match self {
            ExternalSystem::Vault => "Vault",
            ExternalSystem::Consul => "Consul",
            ExternalSystem::Registry => "a registry",
        }
    }
}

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
