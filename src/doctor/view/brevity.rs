//! Leaves out of an incident's view the lines that would not change what its reader does. `-v` and JSON keep them.

use super::attribution::CauseAttribution;
use super::incident::IncidentView;
use super::report::DoctorReport;
use crate::doctor::problems::problem::Problem;
use crate::doctor::problems::repair::{ProblemRepair, RepairBasis};

impl Problem {
    /// Returns true if the problem's reason says what to change, even if nobody is known to have caused it.
    fn has_answer_in_reason(&self) -> bool {
        let mut stages = self.record.links.facts.iter().flat_map(|facts| facts.described_stages());
        stages.any(|stage| stage.symptom.has_answer_in_reason())
    }

    /// Returns true if the plain facts of the job's allocations would add nothing.
    pub(super) fn is_explained(&self) -> bool {
        let mut stages = self.record.links.facts.iter().flat_map(|facts| facts.described_stages());
        self.has_answer_in_reason()
            || stages.any(|stage| stage.symptom.failure().is_some() || stage.symptom.describes_tasks())
            || self.cause.as_ref().is_some_and(|cause| cause.is_proven())
    }
}

impl<'p> IncidentView<'p> {
    /// Leaves out what seldom matters. The incident must belong to `report`.
    pub fn shorten(&mut self, report: &DoctorReport) {
        self.is_short = true;
        self.omits_settings = !self.is_open && !report.answer.is_about_job;
        let is_answered = self.lead.is_some_and(Problem::has_answer_in_reason)
            || (report.answer.do_facts_answer && !self.facts_in(report).is_empty());
        let mut attributions = std::mem::take(&mut self.attributions);
        attributions.retain(|attribution| !self.omits_setting(attribution));
        if is_answered {
            attributions.retain(|attribution| !attribution.is_unknown());
        } else if !report.answer.is_about_job {
            // If only one stage is unexplained, the cause of another stage would pass for that of the whole problem.
            attributions.retain(|attribution| !attribution.is_unknown() || attribution.is_of_stage());
        }
        self.attributions = attributions;
        if self.problems().any(|problem| Some(&*problem.next) == self.next && problem.record.links.is_next_redundant) {
            self.next = None;
        }
    }

    /// Returns true if the attribution names a setting that this view leaves out.
    pub(super) fn omits_setting(&self, attribution: &CauseAttribution<'_>) -> bool {
        (self.is_short && attribution.is_routine()) || (self.omits_settings && attribution.is_setting())
    }

    /// Returns what else a repair changes. A short view does not list the changes of its cause a second time.
    pub fn note_of(&self, repair: &'p ProblemRepair) -> Option<&'p str> {
        let mut causes = self.attributions.iter().filter_map(CauseAttribution::act);
        if self.is_short
            && let Some(owner) = self.problems().find(|problem| problem.repair.as_ref() == Some(repair))
            && let Some(note) = &owner.record.links.note_beside_cause
            && causes.any(|cause| owner.record.links.repair_basis == Some(RepairBasis::Update(cause.index)))
        {
            return if note.is_empty() { None } else { Some(note) };
        }
        repair.note.as_deref()
    }

    /// Returns the plain facts of the named job, which belong under the first open incident of the report.
    pub fn facts_in<'r>(&self, report: &'r DoctorReport) -> &'r [String] {
        let is_first = self.is_open && report.problems.first().is_some_and(|first| first.incident == self.id);
        if is_first { &report.answer.facts } else { &[] }
    }
}
