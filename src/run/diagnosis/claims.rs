//! Limits what an answer from a running cluster claims about the rows that were not read.

use crate::doctor::{DoctorReport, Incident, IncidentView, ViewClock};

impl DoctorReport {
    /// Notes that a running cluster was asked only for the jobs that the question's name selects.
    pub(super) fn limit_to_named_object(&mut self) {
        if !self.is_live() {
            return;
        }
        let counts_others = self.incidents(true).iter().any(|incident| !incident.is_whole);
        let Some(limits) = &mut self.coverage else { return };
        limits.is_for_one_object = true;
        if counts_others && (self.complete || !limits.text.is_empty()) {
            limits.add_detail("An incident counts only the jobs that were read.");
        }
    }

    /// Returns true if it is unknown how many problems are open apart from those of the named object.
    #[doc(hidden)]
    pub fn is_for_one_object(&self) -> bool {
        self.coverage.as_ref().is_some_and(|limits| limits.is_for_one_object)
    }

    /// Returns the view of one of this report's incidents.
    #[doc(hidden)]
    pub fn view_of<'p>(&self, incident: &Incident<'p>, clock: ViewClock) -> IncidentView<'p> {
        let mut view = incident.view(clock);
        if self.is_for_one_object()
            && let Some(whole) = &mut view.part_of
        {
            whole.push_str(" (among the jobs that were read)");
        }
        view
    }

    /// Returns true if the evidence lacks something that could change the answer. Nearly every answer of a running
    /// cluster lacks a table that does not matter, such as the root keys.
    pub(crate) fn has_relevant_gap(&self) -> bool {
        if self.complete {
            return false;
        }
        match &self.coverage {
            Some(limits) if self.is_live() => !limits.answered || !limits.short_text.is_empty(),
            _ => true,
        }
    }
}
