//! Decides which incidents a post-mortem describes in full, and how it refers to incidents and to points in the log.

use std::cmp::Reverse;

use super::impact::JobImpact;
use super::postmortem::{PostMortem, ReportSubject};
use super::title;
use crate::cluster::health::thresholds::TIME_TO_START;
use crate::cluster::words::{first_of, times};
use crate::doctor::{EndingView, Incident, IncidentView, Mark, Problem, ProblemSeverity, ViewPeriod};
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
        let (routine_drains, others) = all.partition(|one| !is_filtered && one.is_routine_drain());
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
        let cut: Vec<_> = self.beyond_limit.iter().flat_map(|one| &one.incident.problems).collect();
        let ended = cut.iter().filter(|problem| !problem.open).count();
        let filtered = if mortem.subject == ReportSubject::Cluster { mortem.unlisted } else { 0 };
        let problems = open_and_ended(filtered + cut.len() - ended, ended)?;
        Some(format!("The filter or limit leaves out {problems}."))
    }

    pub fn lists_problems(&self) -> bool {
        !self.incidents.is_empty() || !self.routine_drains.is_empty()
    }

    /// If this is true, the details of the incident come first, and no summary repeats them.
    pub fn has_one_incident(&self) -> bool {
        self.incidents.len() == 1 && self.beyond_limit.is_empty()
    }

    /// Returns at most `most` of the leading incidents, or of the rest if there are no others.
    pub fn shown_first(&self, most: usize) -> &[NumberedIncident<'p>] {
        let (([], shown) | (shown, _)) = self.split();
        shown.get(..most).unwrap_or(shown)
    }

    /// Returns the incidents that are serious or have an open error, and then the rest.
    pub fn split(&self) -> (&[NumberedIncident<'p>], &[NumberedIncident<'p>]) {
        self.incidents.split_at(self.incidents.partition_point(|one| one.rank != IncidentRank::Rest))
    }
}

impl NumberedIncident<'_> {
    /// Words the period that follows the headline. If the headline need not hold throughout, it says whose period it is.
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

    /// Returns the sentences that follow the headline in a summary, without their full stops.
    pub fn explanation(&self, clock: ReportClock) -> Vec<String> {
        let mut sentences = Vec::new();
        if (2..=FEW_NAMES).contains(&self.view.names.len()) {
            sentences.push(format!("Affected: {}", self.view.names.join(", ")));
        }
        if self.view.cause_in_headline.is_none() {
            // The error is omitted only if the main stage has a proven cause.
            if !self.view.attributions.first().and_then(|first| first.act()).is_some_and(|cause| cause.is_proven()) {
                sentences.extend(self.view.reason.iter().map(|reason| format!("Reason: {reason}")));
            }
            // The cause of another stage must not read as that of the main one.
            let unexplained = self.view.attributions.first().filter(|main| main.is_unexplained_stage());
            let cause = self.view.informative_attributions().find(|one| !one.is_about_reaction());
            sentences.extend(unexplained.into_iter().chain(cause).map(|cause| cause.words(clock.today.time).sentence));
        } else if !self.view.is_open {
            sentences.extend(self.view.reason.iter().map(|reason| format!("Details: {reason}")));
        }
        sentences.extend(self.view.ending.map(EndingView::short_sentence));
        sentences
    }
}

/// The incidents are numbered by rank. Apart from that, the order stays.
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
        let downtime = problem.lowest(None).zip(problem.until).map_or(0, |(lowest, end)| lowest.downtime_by(end));
        i128::from(downtime) > TIME_TO_START.as_nanos()
    };
    incident.problems.iter().filter(|problem| !problem.never_worked).any(|problem| {
        problem.severity == ProblemSeverity::Error
            || was_down_for_long(problem)
            || (problem.open && problem.links.is_fault)
    })
}

/// Sorts the open problems first, and then by the share and the number of missing allocations in their headlines.
pub(super) fn worst_first(problem: &Problem) -> impl Ord + use<> {
    let working_count = problem.links.facts.as_ref().and_then(|facts| facts.working_count.as_ref());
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
    first_of(&incidents.into_iter().map(|number| number.to_string()).collect::<Vec<_>>(), 4)
}
