//! What every output says of a cause. One such statement is an *attribution*.
//!
//! `choice.rs` chooses the attributions of a problem or an incident, and `words.rs` words them. A *stage* is one symptom
//! of a problem, and each stage can have its own cause.

mod choice;
mod words;

use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::causes::room::FreeRoom;
use crate::doctor::cluster::errors::ExternalSystem;
use crate::doctor::problems::facts::{ProblemFacts, WordedSetting};
use crate::doctor::problems::problem::{Problem, ProblemStage};
use crate::doctor::problems::reasoning::Exposure;
pub use words::AttributionWords;

/// What is known of why a symptom, a problem or an incident came about.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct CauseAttribution<'p> {
    finding: CauseFinding<'p>,
    /// The stage that the finding belongs to. It is set only if the problem's stages differ in their causes, or if the
    /// act came after the problem had begun.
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
    /// An act only made the job start again, which exposed an older fault.
    Exposure(&'p Exposure),
    /// Other jobs hold the capacity that the job needs.
    Room(&'p FreeRoom),
    /// A setting explains Nomad's reaction to the problem.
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

impl<'p> CauseAttribution<'p> {
    fn of(finding: CauseFinding<'p>) -> Self {
        CauseAttribution { finding, stage: None, order: StageOrder::Unspecified }
    }

    /// Returns the act that the attribution names, whether it is proven or suspected.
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
        let (Some(act), Some(check)) = (&cause.act, problem.record.check.info()) else { return false };
        let is_the_symptom = (check.is_restated_by)(&act.change);
        is_the_symptom && cause.by.is_none() && cause.operation.is_none() && cause.index == problem.since.index
    }

    /// Returns true if this attribution says something that none of the `known` ones has said.
    pub fn adds_to(&self, known: &[CauseAttribution<'_>]) -> bool {
        known.iter().all(|known| self.differs_from(known))
    }

    fn differs_from(&self, known: &CauseAttribution<'_>) -> bool {
        match (self.finding, known.finding) {
            _ if self.stage.is_some() => self != known,
            (CauseFinding::Act(cause), CauseFinding::Act(known)) => {
                // One entry can turn on two settings of one object.
                cause.identity() != known.identity()
                    || (cause.operation.is_none() && cause.act != known.act)
                    || cause.basis != known.basis
                    || (cause.through.is_some() && cause.text != known.text)
            }
            (CauseFinding::Unknown, _)
            | (CauseFinding::Room(_), CauseFinding::Room(_))
            | (CauseFinding::NeverWorked { .. }, CauseFinding::NeverWorked { .. }) => false,
            (finding, known) => finding != known,
        }
    }
}
