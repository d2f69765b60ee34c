//! Leaves out of an incident's view the lines that would not change what its reader does. `-v` and JSON keep them.

use super::attribution::CauseAttribution;
use super::incident::IncidentView;
use super::report::DoctorReport;
use crate::doctor::checks::{CheckId, Symptom};
use crate::doctor::problems::problem::Problem;
use crate::doctor::problems::repair::{ProblemRepair, RepairBasis};

impl Problem {
    /// Returns true if the problem's reason says what to change, even if nobody is known to have caused it.
    fn has_answer_in_reason(&self) -> bool {
        let mut stages = self.links.facts.iter().flat_map(|facts| facts.described_stages());
        stages.any(|stage| match &stage.symptom {
            Symptom::CheckFailing(failing) => !failing.0.kind.is_about_job(),
            Symptom::TooFewRunning(shortfall) => shortfall.is_kept_from_node(),
            other => other.check().info().has_answer_in_reason,
        })
    }

    /// Returns true if the plain facts of the job's allocations would add nothing.
    pub(super) fn is_explained(&self) -> bool {
        let mut stages = self.links.facts.iter().flat_map(|facts| facts.described_stages());
        self.has_answer_in_reason()
            || stages.any(|stage| match &stage.symptom {
                Symptom::TooFewRunning(shortfall) => shortfall.is_waiting_to_start(),
                other => other.failure().is_some() || other.check() == CheckId::TasksEnded,
            })
            || self.cause.as_ref().is_some_and(|cause| cause.is_proven())
    }
}

impl<'p> IncidentView<'p> {
    /// `report` is the one that has the incident.
    pub fn shorten(&mut self, report: &DoctorReport) {
        let is_answered = self.lead.is_some_and(Problem::has_answer_in_reason)
            || (report.answer.do_facts_answer && !self.facts_in(report).is_empty());
        self.omits_settings = !self.is_open && !report.answer.is_about_job;
        self.attributions.retain(|one| {
            !(one.is_routine() || (self.omits_settings && one.is_setting()) || (is_answered && one.is_unknown()))
        });
        if self.problems().any(|problem| Some(&*problem.next) == self.next && problem.links.is_next_redundant) {
            self.next = None;
        }
        self.is_short = true;
    }

    /// Returns what else a repair changes. A short view does not list the changes of its cause a second time.
    pub fn note_of(&self, repair: &'p ProblemRepair) -> Option<&'p str> {
        let mut causes = self.attributions.iter().filter_map(CauseAttribution::act);
        if self.is_short
            && let Some(owner) = self.problems().find(|problem| problem.repair.as_ref() == Some(repair))
            && let Some(note) = &owner.links.note_beside_cause
            && causes.any(|cause| owner.links.repair_basis == Some(RepairBasis::Update(cause.index)))
        {
            return Some(note.as_str()).filter(|note| !note.is_empty());
        }
        repair.note.as_deref()
    }

    /// Returns the plain facts of the named job, which belong under the first open incident of the report.
    pub fn facts_in<'r>(&self, report: &'r DoctorReport) -> &'r [String] {
        let is_first = self.is_open && report.problems.first().is_some_and(|first| first.incident == self.id);
        if is_first { &report.answer.facts } else { &[] }
    }
}
