//! Decides which incidents a post-mortem describes in full, and how it refers to incidents and to points in the log.
//!
//! An *incident* is a group of problems that belong together. If there are many, those that are not serious are
//! *minor*, and get only one line.

use std::cmp::Reverse;

use super::facts::ReportFact;
use super::impact::JobImpact;
use super::postmortem::{PostMortem, ReportSubject};
use super::title;
use crate::cluster::health::thresholds::TIME_TO_START;
use crate::cluster::words::{first_of, times};
use crate::doctor::{Incident, IncidentView, Mark, Period, Problem, ProblemSeverity};
use crate::run::diagnosis::open_and_ended;

/// If a report has more incidents than this, only the serious ones get a section.
const FEW_INCIDENTS: usize = 8;
/// A summary names the objects of an incident if it has at most this many.
const FEW_NAMES: usize = 4;

pub(super) struct ReportOutline<'p> {
    /// The title also covers the incidents beyond the limit.
    pub title: String,
    pub incidents: Vec<NumberedIncident<'p>>,
    /// The limit leaves out these incidents.
    pub beyond_limit: Vec<NumberedIncident<'p>>,
    /// The drains that ended without harm. They get no number.
    pub routine_drains: Vec<Incident<'p>>,
    pub impact: JobImpact<'p>,
    pub clock: ReportClock,
    pub is_filtered: bool,
}

/// An incident with all its listed problems, open or not, and the number by which the report refers to it.
pub(super) struct NumberedIncident<'p> {
    pub number: usize,
    pub incident: Incident<'p>,
    pub view: IncidentView<'p>,
    /// The incident gets one line in place of a section, and the timeline has only its start and its causes.
    pub is_minor: bool,
    pub rank: IncidentRank,
}

/// The order of a report's incidents, in which every open error comes before any warning and anything that has ended.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum IncidentRank {
    OpenError,
    /// The incident is minor, because its open errors are in jobs that have never worked.
    NeverWorked,
    OpenWarning,
    Ended,
    /// A summary only counts these minor incidents.
    Rest,
}

impl IncidentRank {
    fn of(incident: &Incident<'_>, is_minor: bool) -> Self {
        match (incident.problems.iter().any(|problem| problem.is_open_error()), is_minor) {
            (true, false) => IncidentRank::OpenError,
            (true, true) => IncidentRank::NeverWorked,
            (false, false) if incident.open => IncidentRank::OpenWarning,
            (false, false) => IncidentRank::Ended,
            (false, true) => IncidentRank::Rest,
        }
    }
}

impl<'p> ReportOutline<'p> {
    /// In a filtered report no drain is routine, because the reader may have asked about it.
    pub fn of(mortem: &'p PostMortem, is_filtered: bool) -> Self {
        let all = mortem.doctor.whole_incidents().into_iter();
        let (routine_drains, others) = all.partition(|incident| !is_filtered && incident.is_routine_drain());
        let incidents = numbered(others, mortem);
        let clock = ReportClock { today: mortem.doctor.at };
        let impact = JobImpact::of(&incidents, mortem, clock);
        let mut outline = ReportOutline {
            title: String::new(),
            incidents,
            beyond_limit: Vec::new(),
            routine_drains,
            impact,
            clock,
            is_filtered,
        };
        outline.title = title::of(mortem, &outline);
        outline.beyond_limit = outline.incidents.split_off(mortem.limit.min(outline.incidents.len()));
        outline.impact.last_listed_incident = outline.incidents.len();
        outline
    }

    /// Returns the sentence about the problems that a reader of this report could miss.
    pub fn omission(&self, mortem: &PostMortem) -> Option<String> {
        let omitted: Vec<_> = self.beyond_limit.iter().flat_map(|numbered| &numbered.incident.problems).collect();
        let ended = omitted.iter().filter(|problem| !problem.open).count();
        let filtered = if mortem.subject == ReportSubject::Cluster { mortem.unlisted } else { 0 };
        let problems = open_and_ended(filtered + omitted.len() - ended, ended)?;
        Some(format!("The filter or limit leaves out {problems}."))
    }

    pub fn lists_problems(&self) -> bool {
        !self.incidents.is_empty() || !self.routine_drains.is_empty()
    }

    /// If this is true, the details of the incident come first, and no summary repeats them.
    pub fn has_one_incident(&self) -> bool {
        self.incidents.len() == 1 && self.beyond_limit.is_empty()
    }

    /// Returns at most `most` of the incidents that are serious or have an open error. If there are none, it returns
    /// minor ones.
    pub fn shown_first(&self, most: usize) -> &[NumberedIncident<'p>] {
        let (leading, rest) = self.leading_and_rest();
        let shown = if leading.is_empty() { rest } else { leading };
        shown.get(..most).unwrap_or(shown)
    }

    /// Splits the incidents into the leading ones and those of the rank [`IncidentRank::Rest`].
    pub fn leading_and_rest(&self) -> (&[NumberedIncident<'p>], &[NumberedIncident<'p>]) {
        self.incidents.split_at(self.incidents.partition_point(|numbered| numbered.rank != IncidentRank::Rest))
    }
}

impl NumberedIncident<'_> {
    /// Words the period that follows the headline. If the headline was not true for all of that time, the words say
    /// whether they mean the incident or the problem.
    pub fn when(&self, clock: ReportClock) -> String {
        let IncidentView { period, headline, names, is_open, .. } = &self.view;
        match (names.is_empty(), is_open) {
            (false, true) => format!("the incident began at {}", clock.time(period.since)),
            (false, false) => format!("the incident lasted from {}", clock.span(*period)),
            (true, true) if headline.time_of_count.is_some() => {
                format!("the problem began at {}", clock.time(period.since))
            }
            (true, _) => clock.span(*period) + &self.view.later_end_words(|end| clock.time(end)),
        }
    }

    /// Returns the facts that follow the headline in a summary.
    pub fn explanation(&self, clock: ReportClock) -> Vec<ReportFact> {
        let view = &self.view;
        let reason = view.reason.as_deref().map(ReportFact::of_reason);
        let mut facts = Vec::new();
        if (2..=FEW_NAMES).contains(&view.names.len()) {
            facts.push(ReportFact::new("Affected", view.names.join(", ")));
        }
        if view.cause_in_headline.is_none() {
            // A proven cause of the main symptom makes the reason unnecessary.
            let main = view.attributions.first();
            if !main.and_then(|main| main.act()).is_some_and(|cause| cause.is_proven()) {
                facts.extend(reason);
            }
            // The cause of another symptom must not read as the cause of the main one.
            let unexplained = main.filter(|main| main.is_unexplained_stage());
            let cause = view.informative_attributions().find(|cause| !cause.is_about_reaction());
            for attribution in unexplained.into_iter().chain(cause) {
                facts.push(ReportFact::of_attribution_briefly(attribution, clock));
            }
        } else if !view.is_open {
            facts.extend(reason);
        }
        facts.extend(view.ending.map(ReportFact::of_ending_briefly));
        facts
    }
}

/// Sorts the incidents by rank and numbers them from 1. Incidents of one rank keep their order.
fn numbered<'p>(mut incidents: Vec<Incident<'p>>, mortem: &PostMortem) -> Vec<NumberedIncident<'p>> {
    let are_many = incidents.len() > FEW_INCIDENTS;
    let is_minor = |incident: &Incident<'_>| are_many && !is_serious(incident);
    incidents.sort_by_cached_key(|incident| IncidentRank::of(incident, is_minor(incident)));
    let number = |(incident, number): (Incident<'p>, usize)| NumberedIncident {
        number,
        view: mortem.doctor.view_of(&incident, mortem.doctor.clock()),
        is_minor: is_minor(&incident),
        rank: IncidentRank::of(&incident, is_minor(&incident)),
        incident,
    };
    incidents.into_iter().zip(1..).map(number).collect()
}

/// An incident is serious if it has had an error or more downtime than a start takes, or still has a fault. Jobs that
/// have never worked do not count.
fn is_serious(incident: &Incident<'_>) -> bool {
    let was_down_for_long = |problem: &Problem| {
        let (Some(lowest), Some(end)) = (problem.record.lowest(None), problem.until) else { return false };
        i128::from(lowest.downtime_by(end)) > TIME_TO_START.as_nanos()
    };
    incident.problems.iter().filter(|problem| !problem.never_worked).any(|problem| {
        problem.severity == ProblemSeverity::Error
            || was_down_for_long(problem)
            || (problem.open && problem.record.links.is_fault)
    })
}

/// Returns true if no problem of the incident has a cause or a suspect, inside the log or outside it.
pub(super) fn lacks_cause(incident: &Incident<'_>) -> bool {
    incident.problems.iter().all(|problem| problem.cause.is_none() && problem.outside_log.is_none())
}

/// Returns a sort key that puts open problems first, then outages, then errors. Ties go to the problem with the larger
/// share and number of missing allocations.
pub(super) fn worst_first(problem: &Problem) -> impl Ord + use<> {
    let working_count = problem.record.links.facts.as_ref().and_then(|facts| facts.working_count.as_ref());
    let lacking = working_count.map_or((0, 0), |working_count| {
        let count = working_count.wanted.saturating_sub(working_count.running);
        (count.saturating_mul(100) / working_count.wanted.max(1), count)
    });
    (!problem.open, !problem.outage, problem.severity, Reverse(lacking))
}

/// Writes points in the log for a reader who knows the date and the zone of `today`.
#[derive(Clone, Copy)]
pub(super) struct ReportClock {
    pub today: Mark,
}

impl ReportClock {
    /// Returns a time such as `18:18:32 or earlier`, or the entry's number if it has no time.
    pub fn time(self, mark: Mark) -> String {
        let time = mark.time.map(|time| times::beside(time, self.today.time));
        time.unwrap_or_else(|| format!("entry {}", mark.index)) + if mark.or_earlier { " or earlier" } else { "" }
    }

    /// Returns words such as `since 18:18:32` or `18:18:32 to 18:20:47`.
    pub fn span(self, period: Period) -> String {
        if let Some([earliest, latest]) = period.ended_between().map(|ends| ends.map(|end| self.time(end))) {
            return format!("{} to between {earliest} and {latest}{}", self.time(period.since), period.doubt());
        }
        match period.until {
            Some(until) => format!("{} to {}", self.time(period.since), self.time(until)),
            None => format!("since {}", self.time(period.since)),
        }
    }

    /// Returns words such as `18:18:32, entry 192`.
    pub fn at(self, mark: Mark) -> String {
        mark.words(self.today.time)
    }
}

/// The numbers of incidents, for a cell of a table.
pub(super) fn numbers(incidents: impl IntoIterator<Item = usize>) -> String {
    first_of(&incidents.into_iter().map(|number| number.to_string()).collect::<Vec<_>>(), 4)
}
