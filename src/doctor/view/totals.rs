//! Counts the listed problems of a report, and says what follows from these counts.

use super::report::DoctorReport;
use crate::cluster::words::counted;

/// The totals of a report's listed problems.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ProblemTotals {
    /// The incidents that have an open problem.
    pub incidents: usize,
    pub errors: usize,
    pub warnings: usize,
    pub ended: usize,
}

impl ProblemTotals {
    pub fn open(self) -> usize {
        self.errors + self.warnings
    }

    /// Returns words such as `3 errors and 1 warning`, or `None` if no problem is open.
    pub fn open_words(self) -> Option<String> {
        let counts = [(self.errors, "error"), (self.warnings, "warning")].into_iter().filter(|(count, _)| *count > 0);
        (self.open() > 0).then(|| counts.map(|(count, noun)| counted(count, noun)).collect::<Vec<_>>().join(" and "))
    }

    /// Returns words such as `2 earlier problems ended`, or `None` if none did.
    pub fn ended_words(self) -> Option<String> {
        (self.ended > 0).then(|| format!("{} ended", counted(self.ended, "earlier problem")))
    }
}

impl DoctorReport {
    #[doc(hidden)]
    pub fn totals(&self) -> ProblemTotals {
        let open = self.problems.iter().filter(|problem| problem.open).count();
        let errors = self.problems.iter().filter(|problem| problem.is_open_error()).count();
        let incidents = self.incidents(true).len();
        let ended = self.distinct_problems().count() - open;
        ProblemTotals { incidents, errors, warnings: open - errors, ended }
    }

    /// Says what is open, or what may be concluded if nothing is. `unlisted` open problems are not in the report.
    #[doc(hidden)]
    pub fn outcome_words(&self, unlisted: usize) -> String {
        match self.totals().open_words() {
            Some(count) => count,
            None if !self.complete => "Nothing was found".to_owned(),
            None if unlisted > 0 => "No matching problem is open".to_owned(),
            None => "No problem is open".to_owned(),
        }
    }

    /// Returns the sentence that follows the totals if the evidence is incomplete.
    #[doc(hidden)]
    pub fn doubt_words(&self) -> Option<&str> {
        match &self.coverage {
            Some(limits) if !limits.text.is_empty() => Some(&limits.text),
            _ if self.complete => None,
            _ => Some("Part of the evidence is missing or unreadable, so a problem could hide there."),
        }
    }
}
