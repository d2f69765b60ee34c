//! The order of a report's sections, which is the same in both formats.

use super::outline::ReportOutline;
use super::postmortem::PostMortem;

/// The variants are in their usual order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ReportSection {
    Summary,
    Impact,
    Incidents,
    Unexamined,
    Review,
    Timeline,
}

impl ReportSection {
    /// Returns the key by which the sections are sorted.
    pub fn place(self, mortem: &PostMortem, outline: &ReportOutline<'_>) -> impl Ord + use<> {
        let is_first = self == ReportSection::Review && mortem.begins_with_review();
        let is_early =
            self == ReportSection::Summary || (self == ReportSection::Incidents && outline.has_one_incident());
        (!is_first, !is_early, self)
    }
}
