//! Decides which incidents a post-mortem describes in full, and how it refers to incidents and to points in the log.

use super::postmortem::PostMortem;
use crate::doctor::{Incident, IncidentView, Mark, ProblemSeverity, ViewPeriod};
use crate::words::{first_of, times};

/// If a report has more incidents than this, only the serious ones get a section.
const FEW_INCIDENTS: usize = 8;

pub(super) struct ReportOutline<'p> {
    pub incidents: Vec<NumberedIncident<'p>>,
    /// The drains that ended without harm. They get no number.
    pub routine_drains: Vec<Incident<'p>>,
    pub clock: ReportClock,
}

/// An incident with all its listed problems, open or not, and the number by which the report refers to it.
pub(super) struct NumberedIncident<'p> {
    pub number: usize,
    pub incident: Incident<'p>,
    pub view: IncidentView<'p>,
    /// The incident gets one line in place of a section, and its problems get no rows in the timeline.
    pub is_minor: bool,
}

impl<'p> ReportOutline<'p> {
    /// In a filtered report no drain is routine, because the reader may have asked about it.
    pub fn of(mortem: &'p PostMortem, is_filtered: bool) -> Self {
        let all = mortem.doctor.whole_incidents().into_iter();
        let (routine_drains, others) = all.partition(|one| !is_filtered && one.is_routine_drain());
        ReportOutline {
            incidents: numbered(others, mortem),
            routine_drains,
            clock: ReportClock { today: mortem.doctor.at },
        }
    }
}

/// The minor incidents come last. Apart from that, the order stays.
fn numbered<'p>(mut incidents: Vec<Incident<'p>>, mortem: &PostMortem) -> Vec<NumberedIncident<'p>> {
    let are_many = incidents.len() > FEW_INCIDENTS;
    let is_minor = |incident: &Incident<'_>| are_many && !is_serious(incident);
    incidents.sort_by_cached_key(is_minor);
    let number = |(incident, number): (Incident<'p>, usize)| NumberedIncident {
        number,
        view: incident.view(mortem.doctor.clock()),
        is_minor: is_minor(&incident),
        incident,
    };
    incidents.into_iter().zip(1..).map(number).collect()
}

/// An incident is serious if it has had an error or still has a fault, and not only in jobs that have never worked.
fn is_serious(incident: &Incident<'_>) -> bool {
    let mut problems = incident.problems.iter().filter(|problem| !problem.never_worked);
    problems.any(|problem| problem.severity == ProblemSeverity::Error || (problem.open && problem.links.is_fault))
}

/// `crash loop` for `crash_loop`.
pub(super) fn check_words(check: &str) -> String {
    check.replace('_', " ")
}

/// Writes points in the log for a reader who knows the date and the zone of `today`.
#[derive(Clone, Copy)]
pub(super) struct ReportClock {
    pub today: Mark,
}

impl ReportClock {
    /// `18:18:32 or earlier`, or the entry if it has no time.
    pub fn time(self, mark: Mark) -> String {
        let time = mark.time.map(|time| times::beside(time, self.today.time));
        time.unwrap_or_else(|| format!("entry {}", mark.index)) + if mark.or_earlier { " or earlier" } else { "" }
    }

    /// `since 18:18:32`, or `18:18:32 to 18:20:47`.
    pub fn span(self, period: ViewPeriod) -> String {
        if let Some([earliest, latest]) = period.ended_between().map(|ends| ends.map(|end| self.time(end))) {
            return format!("{} to between {earliest} and {latest}{}", self.time(period.since), period.doubt());
        }
        match period.until {
            Some(until) => format!("{} to {}", self.time(period.since), self.time(until)),
            None => format!("since {}", self.time(period.since)),
        }
    }

    /// `18:18:32, entry 192`.
    pub fn at(self, mark: Mark) -> String {
        mark.words(self.today.time)
    }
}

/// The numbers of incidents, for a cell of a table.
pub(super) fn numbers(incidents: impl IntoIterator<Item = usize>) -> String {
    first_of(&Vec::from_iter(incidents.into_iter().map(|number| number.to_string())), 4)
}
