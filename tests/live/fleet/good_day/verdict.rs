//! The verdict on one day, and the score of several.

use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};

use super::shares::ShareVerdict;

pub struct FalseError {
    pub check: String,
    pub text: String,
    pub since: u64,
    /// The command line of the first answer that has the error.
    pub command: String,
}

/// A worker that exits by design has several problems in one answer.
pub struct RepeatedWarning {
    pub job: String,
    pub problems: usize,
    pub command: String,
}

pub struct DayVerdict {
    pub fault: String,
    /// The time from the fault's first harm to the first answer with its error, if that came before the deadline.
    pub seconds_to_error: Option<u32>,
    pub false_errors: Vec<FalseError>,
    pub repeated_warnings: Vec<RepeatedWarning>,
    /// How many outages must be listed.
    pub outages: usize,
    pub unlisted_outages: Vec<String>,
    pub shares: ShareVerdict,
    /// The command line that lists the problems of the whole day.
    pub command: String,
}

impl DayVerdict {
    pub fn is_pass(&self) -> bool {
        self.seconds_to_error.is_some()
            && self.false_errors.is_empty()
            && self.repeated_warnings.is_empty()
            && self.unlisted_outages.is_empty()
            && self.shares.disagreements.is_empty()
    }

    fn listed_outages(&self) -> usize {
        self.outages - self.unlisted_outages.len()
    }
}

impl Display for DayVerdict {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for FalseError { check, text, since, command } in &self.false_errors {
            writeln!(f, "  FALSE ERROR {check}, since entry {since}: {text}\n    {command}")?;
        }
        for RepeatedWarning { job, problems, command } in &self.repeated_warnings {
            writeln!(f, "  REPEATED WARNING {job} exits by design, and has {problems} problems\n    {command}")?;
        }
        for outage in &self.unlisted_outages {
            writeln!(f, "  UNLISTED OUTAGE {outage}")?;
        }
        for disagreement in &self.shares.disagreements {
            writeln!(f, "  WRONG SHARE {disagreement}")?;
        }
        match self.seconds_to_error {
            Some(seconds) => writeln!(f, "  the fault was an error within {seconds} s: {}", self.fault)?,
            None => writeln!(f, "  MISSED FAULT {}", self.fault)?,
        }
        writeln!(f, "  {} of {} outages are listed by {}", self.listed_outages(), self.outages, self.command)
    }
}

pub struct DayScore<'a>(pub &'a [DayVerdict]);

impl Display for DayScore<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let days = self.0;
        let quiet = days.iter().filter(|day| day.false_errors.is_empty()).count();
        writeln!(f, "  {quiet} of {} days had no false error", days.len())?;
        let mut by_check: BTreeMap<&str, usize> = BTreeMap::new();
        for error in days.iter().flat_map(|day| &day.false_errors) {
            *by_check.entry(&error.check).or_default() += 1;
        }
        for (check, count) in by_check {
            writeln!(f, "    false errors of {check}: {count}")?;
        }
        let repeated: usize = days.iter().map(|day| day.repeated_warnings.len()).sum();
        writeln!(f, "  {repeated} workers that exit by design had more than one problem")?;
        let found = days.iter().filter(|day| day.seconds_to_error.is_some()).count();
        writeln!(f, "  {found} of {} faults were errors in time", days.len())?;
        let services: usize = days.iter().map(|day| day.shares.services).sum();
        let wrong: usize = days.iter().map(|day| day.shares.disagreements.len()).sum();
        writeln!(f, "  {wrong} figures in the reviews of {services} services disagree with the samples")?;
        let listed: usize = days.iter().map(DayVerdict::listed_outages).sum();
        let outages: usize = days.iter().map(|day| day.outages).sum();
        writeln!(f, "  {listed} of {outages} outages are listed")
    }
}
