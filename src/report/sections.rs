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
    /// Returns the key by which the sections are sorted. A review can move to the very top, and the details of a
    /// report's only incident move up to just after the summary.
    pub fn sort_key(self, mortem: &PostMortem, outline: &ReportOutline<'_>) -> impl Ord + use<> {
        let is_first = self == ReportSection::Review && mortem.begins_with_review();
        let is_early =
            self == ReportSection::Summary || (self == ReportSection::Incidents && outline.has_one_incident());
        (!is_first, !is_early, self)
    }
}
