//! One view of an incident for every output that people read: the terminal, Markdown, HTML, alerts and the web UI.
//!
//! The view decides what is said, and with which counts and times. An output only lays it out, and escapes it.

use foldhash::HashSet;
use jiff::Timestamp;

use super::attribution::CauseAttribution;
use super::ending::EndingView;
use super::repeats::RepeatSummary;
use super::report::DoctorReport;
use super::screen::IncidentClaim;
use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::FIRST_ATTEMPT;
use crate::cluster::words::{counted, times};
use crate::doctor::checks::{CheckFamily, CheckId};
use crate::doctor::incidents::Incident;
use crate::doctor::problems::headline::{Account, ViewHeadline};
use crate::doctor::problems::hint::ProblemHint;
use crate::doctor::problems::problem::Problem;
use crate::doctor::problems::repair::ProblemRepair;
use crate::doctor::types::period::{Length, Period};
use crate::doctor::types::terms::ProblemSeverity;
use crate::doctor::types::wording::Audience;

/// If a filter leaves at most this many problems of an incident, the view is about them and not about the incident.
const FEW_PROBLEMS: usize = 4;

/// The moment from which a view looks at its incident.
#[derive(Clone, Copy, Debug)]
pub struct ViewClock {
    /// Open problems last until this moment.
    pub now: Mark,
    /// Times of this day need no date and no zone, because the output gives those elsewhere.
    pub today: Option<Timestamp>,
    /// False for a running cluster, whose entries the reader cannot open.
    pub cites_entries: bool,
}

impl ViewClock {
    /// `11:09:21, entry 411 or earlier`, or only the time. It is `None` if the reader would learn nothing from either.
    pub fn moment(self, mark: Mark) -> Option<String> {
        if self.cites_entries {
            return Some(mark.words(self.today));
        }
        if self.is_unknown(mark) {
            return None;
        }
        Some(format!("{}{}", times::beside(mark.time?, self.today), if mark.or_earlier { " or earlier" } else { "" }))
    }

    /// Returns true if the mark says only that something happened before now.
    pub(super) fn is_unknown(self, mark: Mark) -> bool {
        mark.or_earlier && mark.time.is_some() && mark.time == self.now.time
    }

    fn audience(self) -> Audience {
        Audience::Person { today: self.today, cites_entries: self.cites_entries }
    }
}

/// When a problem or an incident was open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ViewPeriod {
    pub since: Mark,
    /// `None` while it is open.
    pub until: Option<Mark>,
    /// Set if it ended in a gap, between this moment and `until`.
    earliest_end: Option<Mark>,
    may_have_continued: bool,
    /// `None` if the log has no times.
    pub seconds: Option<i64>,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ProblemView<'p> {
    pub problem: &'p Problem,
    pub headline: ViewHeadline,
    /// A sentence without its full stop. `None` if the headline says it all.
    pub reason: Option<String>,
    pub period: ViewPeriod,
    /// Only those that the view of the incident lacks.
    pub attributions: Vec<CauseAttribution<'p>>,
    /// `None` also if the view of the incident says how the problem ended.
    pub ending: Option<EndingView<'p>>,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct IncidentView<'p> {
    pub id: &'p str,
    /// The worst among the listed problems that are open, or among all of them if none is open.
    pub severity: ProblemSeverity,
    /// True if a listed problem is open.
    pub is_open: bool,
    pub headline: ViewHeadline,
    /// A sentence without its full stop. `None` if the headline says it all.
    pub reason: Option<String>,
    /// The problem that the headline and the reason describe, if they describe one.
    pub lead: Option<&'p Problem>,
    pub period: ViewPeriod,
    /// The start of the incident, if `period` is that of a problem which began later.
    pub earlier_start: Option<Mark>,
    /// Set if `period` is that of a problem which ended before its object had recovered.
    later_end: Option<LaterEnd>,
    /// It is empty if the cause only repeats the headline, or if several objects have no known cause.
    pub attributions: Vec<CauseAttribution<'p>>,
    /// `None` while a listed problem is open, and if the evidence does not show how the incident ended.
    pub ending: Option<EndingView<'p>>,
    /// When the cause happened, if the headline begins with it.
    pub cause_in_headline: Option<Mark>,
    /// The objects that the headline counts. It is empty if the view is about single problems.
    pub names: &'p [String],
    /// The headline of the whole incident, if the view is about a part of it.
    pub part_of: Option<String>,
    /// A command that shows more. It is never one of the repairs.
    pub next: Option<&'p str>,
    pub repairs: Vec<&'p ProblemRepair>,
    pub hints: Vec<ProblemHint>,
    /// The listed problems apart from `lead`. There can be thousands, so [`IncidentView::members`] words them on demand.
    pub(super) others: Vec<&'p Problem>,
    /// Set if the view also stands for later incidents with the same problems.
    pub repeats: Option<RepeatSummary>,
    /// The listed problems that also stand for others of this incident.
    pub(super) folded: Vec<(&'p Problem, RepeatSummary)>,
    /// This period covers all listed problems. `period` can be shorter.
    pub(super) whole_period: ViewPeriod,
    pub(super) clock: ViewClock,
    pub(super) is_short: bool,
    pub(super) omits_settings: bool,
}

#[derive(Clone, Copy, Debug)]
enum LaterEnd {
    At(Mark),
    StillOpen,
}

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

    /// `3 errors and 1 warning`; `None` if no problem is open.
    pub fn open_words(self) -> Option<String> {
        let counts = [(self.errors, "error"), (self.warnings, "warning")].into_iter().filter(|(count, _)| *count > 0);
        (self.open() > 0).then(|| counts.map(|(count, noun)| counted(count, noun)).collect::<Vec<_>>().join(" and "))
    }

    /// `2 incidents with 3 errors and 1 warning`, or only the problems if each is an incident of its own.
    pub fn open_words_with_incidents(self) -> Option<String> {
        let problems = self.open_words()?;
        let incidents = counted(self.incidents, "incident");
        Some(if self.incidents < self.open() { format!("{incidents} with {problems}") } else { problems })
    }

    /// `2 earlier problems ended`; `None` if none did.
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
        match self.totals().open_words_with_incidents() {
            Some(count) => count,
            None if !self.complete => "Nothing was found".to_owned(),
            None if unlisted > 0 => "No matching problem is open".to_owned(),
            None => "No problem is open".to_owned(),
        }
    }

    /// The sentence that follows the totals if the evidence is incomplete.
    #[doc(hidden)]
    pub fn doubt_words(&self) -> Option<&str> {
        match &self.coverage {
            Some(limits) if !limits.text.is_empty() => Some(&limits.text),
            _ if self.complete => None,
            _ => Some("Part of the evidence is missing or unreadable, so a problem could hide there."),
        }
    }

    /// The clock for an output that gives the date and the zone of the moment that was diagnosed.
    #[doc(hidden)]
    pub fn clock(&self) -> ViewClock {
        ViewClock { now: self.at, today: self.at.time, cites_entries: !self.is_live() }
    }
}

impl Mark {
    /// `11:09:21, entry 411 or earlier`. The date and the zone appear unless they are those of `today`.
    #[doc(hidden)]
    pub fn words(self, today: Option<Timestamp>) -> String {
        let time = self.time.map(|time| format!("{}, ", times::beside(time, today))).unwrap_or_default();
        format!("{time}entry {}{}", self.index, if self.or_earlier { " or earlier" } else { "" })
    }
}

impl ViewPeriod {
    fn new(since: Mark, until: Option<Mark>, clock: ViewClock) -> Self {
        let seconds = Period::new(since, until, clock.now).seconds;
        ViewPeriod { since, until, earliest_end: None, may_have_continued: false, seconds }
    }

    pub(super) fn of(problem: &Problem, clock: ViewClock) -> Self {
        ViewPeriod {
            earliest_end: problem.earliest_end,
            may_have_continued: problem.may_have_continued,
            ..ViewPeriod::new(problem.since, problem.until, clock)
        }
    }

    /// Returns the two moments between which the period ended, if a gap hides its end.
    pub fn ended_between(self) -> Option<[Mark; 2]> {
        Some([self.earliest_end?, Mark { or_earlier: false, ..self.until? }])
    }

    /// Returns the clause that must follow those two moments.
    pub fn doubt(self) -> &'static str {
        if self.may_have_continued { ", unless it outlasted that gap" } else { "" }
    }

    /// `7 min`, `at least 7 min` or `2 min to 7 min`; `None` if the evidence does not show the length or any bound of it.
    pub fn length(self) -> Option<String> {
        let ViewPeriod { since, until, earliest_end, may_have_continued, seconds } = self;
        let length = Period { since, until, earliest_end, may_have_continued, seconds }.length();
        (length != Length::Unknown).then(|| length.to_string())
    }
}

/// The entry of a bound can be much later than its time.
fn is_clearly_before(start: Mark, other: Mark) -> bool {
    start.index < other.index && !(other.or_earlier && other.is_within(FIRST_ATTEMPT, start))
}

fn is_maintenance(problem: &Problem) -> bool {
    CheckId::named(&problem.check).is_some_and(|check| check.info().family == CheckFamily::Maintenance)
}

impl<'p> Incident<'p> {
    #[doc(hidden)]
    pub fn view(&self, clock: ViewClock) -> IncidentView<'p> {
        let is_open = self.problems.iter().any(|problem| problem.open);
        let current = self.problems.iter().filter(|problem| problem.open == is_open);
        let repairs = self.repairs();
        let period = self.period(is_open, clock);
        let whole = IncidentView {
            id: self.id,
            severity: current.map(|problem| problem.severity).min().unwrap_or(self.severity),
            is_open,
            headline: ViewHeadline::of_clause(self.brief.map_or(self.text, |brief| &brief.headline).to_owned()),
            reason: None,
            lead: None,
            period,
            earlier_start: None,
            later_end: None,
            attributions: Vec::new(),
            ending: EndingView::of_incident(self),
            cause_in_headline: None,
            names: &[],
            part_of: None,
            next: self.next_command().filter(|next| repairs.iter().all(|repair| repair.command != *next)),
            repairs,
            hints: self.hints(),
            others: self.problems.clone(),
            repeats: None,
            folded: Vec::new(),
            whole_period: period,
            clock,
            is_short: false,
            omits_settings: false,
        };
        let Some(first) = self.problems.first() else { return whole };
        let is_of_first = |other: &&Problem| (&other.namespace, &other.object) == (&first.namespace, &first.object);
        let is_about_first = self.problems.iter().all(is_of_first)
            || if self.is_whole { self.objects == 1 } else { self.problems.len() <= FEW_PROBLEMS };
        if is_about_first { self.view_of_problem(first, whole) } else { self.view_of_several(whole) }
    }

    /// Returns true if nodes were drained, the drains have ended, and nothing else belongs to the incident.
    pub(crate) fn is_routine_drain(&self) -> bool {
        !self.open
            && self.problems.iter().all(|problem| is_maintenance(problem))
            && self.problems.iter().any(|problem| problem.check == CheckId::DrainUnfinished.name())
    }

    /// The problems apart from drains and ineligible nodes, or all of them if the incident has no others.
    pub(crate) fn notable_problems(&self) -> Vec<&'p Problem> {
        let others: Vec<_> = self.problems.iter().copied().filter(|problem| !is_maintenance(problem)).collect();
        if others.is_empty() { self.problems.clone() } else { others }
    }

    fn period(&self, is_open: bool, clock: ViewClock) -> ViewPeriod {
        if is_open {
            return ViewPeriod::new(self.since, None, clock);
        }
        let since = self.problems.iter().map(|problem| problem.since).min_by_key(|since| since.index);
        let until = self.problems.iter().filter_map(|problem| problem.until).max_by_key(|until| until.index);
        let earliest_ends = self.problems.iter().filter_map(|problem| problem.earliest_end.or(problem.until));
        let earliest_end =
            earliest_ends.max_by_key(|end| end.index).filter(|end| !end.or_earlier && Some(*end) != until);
        let may_have_continued = self.problems.iter().any(|problem| problem.may_have_continued);
        ViewPeriod { earliest_end, may_have_continued, ..ViewPeriod::new(since.unwrap_or(self.since), until, clock) }
    }

    fn view_of_problem(&self, first: &'p Problem, whole: IncidentView<'p>) -> IncidentView<'p> {
        let is_all_of_it = self.is_whole && self.objects == 1;
        let is_part =
            !self.is_whole && self.objects > 1 && first.open && self.brief.is_none_or(|brief| !brief.only_counts_jobs);
        let mut view = IncidentView {
            period: ViewPeriod::of(first, whole.clock),
            earlier_start: Some(self.since).filter(|since| is_all_of_it && is_clearly_before(*since, first.since)),
            attributions: first.attributions(),
            ending: EndingView::of(first),
            part_of: is_part.then(|| whole.headline.to_string()),
            ..whole
        };
        // A deployment that has stalled is no better when Nomad fails it, so it lasts until its incident ends.
        if first.check == CheckId::DeploymentStalled.name() && view.ending.is_none() && whole.ending.is_some() {
            view.period = whole.period;
            view.ending = whole.ending;
            view.earlier_start = None;
        }
        view.later_end = view.period.until.and_then(|until| self.end_after(first, until));
        view.lead_with(first);
        // A quoted line can give the cause even if it has no sign of an error.
        if view.quoted_problem().is_some() {
            view.attributions.retain(|attribution| !attribution.is_unknown());
        }
        if let Some(note) = self.brief.and_then(|brief| brief.reason.as_ref()).filter(|_| is_all_of_it) {
            let start = view.reason.take().map_or(format!("{}:", first.object_name()), |reason| reason + ";");
            view.reason = Some(format!("{start} {note}"));
        }
        view
    }

    /// Returns the later end of the incident, if the lead's symptom returned or was never mended. An incident of several
    /// objects can be open because of another one.
    fn end_after(&self, lead: &Problem, until: Mark) -> Option<LaterEnd> {
        if self.open && self.objects == 1 && lead.has_ended_unmended() {
            return Some(LaterEnd::StillOpen);
        }
        let repeats = self.problems.iter().filter(|other| other.key() == lead.key());
        let last = repeats.filter_map(|problem| problem.until).max_by_key(|end| end.index)?;
        (last.index > until.index).then_some(LaterEnd::At(last))
    }

    fn view_of_several(&self, whole: IncidentView<'p>) -> IncidentView<'p> {
        let mut view = IncidentView { names: self.names, attributions: self.attributions(), ..whole };
        view.attributions.retain(|attribution| !attribution.names_nothing());
        if self.open && !view.is_open {
            view.headline.subject.insert_str(0, "Earlier problems of an open incident: ");
            view.names = &[];
        }
        let Some(brief) = self.brief else { return view };
        view.cause_in_headline = self.cause.filter(|_| brief.names_cause).map(|cause| cause.at());
        match self.problems.iter().find(|problem| brief.quoted.as_ref() == Some(&problem.id)) {
            Some(quoted) => {
                view.lead_with(quoted);
                view.headline.harm += &brief.harm_to_others;
            }
            None if self.open == view.is_open => view.reason.clone_from(&brief.reason),
            None => {}
        }
        view
    }
}

impl<'p> IncidentView<'p> {
    fn lead_with(&mut self, lead: &'p Problem) {
        let Account { headline, reason } = lead.account(self.clock.audience());
        self.headline = headline;
        self.reason = reason;
        self.lead = Some(lead);
        self.attributions.retain(|attribution| !attribution.restates(lead));
        self.others.retain(|other| !std::ptr::eq(*other, lead));
    }

    /// Returns the clause that follows the period if the incident has outlasted it, and otherwise an empty string.
    #[doc(hidden)]
    pub fn later_end_words(&self, moment: impl FnOnce(Mark) -> String) -> String {
        match self.later_end {
            Some(LaterEnd::At(end)) => format!("; the incident went on until {}", moment(end)),
            Some(LaterEnd::StillOpen) => "; the incident is still open".to_owned(),
            None => String::new(),
        }
    }

    pub(super) fn problems(&self) -> impl Iterator<Item = &'p Problem> {
        self.lead.iter().chain(&self.others).copied()
    }

    /// The listed problems apart from `lead`. The one that says most is first.
    pub fn members(&self) -> impl ExactSizeIterator<Item = ProblemView<'p>> {
        self.others.iter().map(|&problem| {
            let Account { mut headline, reason } = problem.account(self.clock.audience());
            // Each output gives the period of a member right after its headline.
            headline.lasted = None;
            let mut attributions = problem.attributions();
            attributions.retain(|own| own.is_of_stage() || !own.is_unknown());
            attributions.retain(|own| !own.restates(problem) && own.adds_to(&self.attributions));
            attributions
                .retain(|own| !((self.is_short && own.is_routine()) || (self.omits_settings && own.is_setting())));
            let period = ViewPeriod::of(problem, self.clock);
            let is_told = self.ending.is_some_and(|ending| ending.speaks_for(problem));
            let ending = if is_told { None } else { EndingView::of(problem) };
            ProblemView { problem, headline, reason, period, attributions, ending }
        })
    }

    /// Returns true if a listed problem other than `lead` quotes the output of a task or a check.
    pub fn has_quoted_members(&self) -> bool {
        self.others.iter().any(|problem| problem.has_quoted_lines())
    }

    /// Returns the problem whose output stands for the incident if there is no room to list its problems.
    pub fn quoted_problem(&self) -> Option<&'p Problem> {
        let quoted = self.problems().filter(|problem| problem.has_quoted_lines());
        quoted.min_by_key(|problem| !problem.quotes_error())
    }

    pub fn claim(&self) -> IncidentClaim {
        let mut causes = self.attributions.iter().filter_map(CauseAttribution::act);
        IncidentClaim {
            is_error: self.severity == ProblemSeverity::Error,
            // A headline that begins with its cause needs no further line for it.
            has_proven_cause: self.cause_in_headline.is_none() && causes.any(|cause| cause.is_proven()),
        }
    }

    /// The attributions that add something to the headline.
    pub(crate) fn informative_attributions(&self) -> impl Iterator<Item = &CauseAttribution<'p>> {
        self.attributions.iter().filter(|one| !one.names_nothing())
    }
}

impl<'p> Incident<'p> {
    /// Returns the repairs of the incident's problems, each command once.
    pub(crate) fn repairs(&self) -> Vec<&'p ProblemRepair> {
        let mut seen = HashSet::default();
        let repairs = self.problems.iter().filter_map(|problem| problem.repair.as_ref());
        repairs.filter(|repair| seen.insert(&repair.command)).collect()
    }

    /// Returns the hints of the incident's problems, each once. The first hint of every problem comes before the others.
    pub(crate) fn hints(&self) -> Vec<ProblemHint> {
        let mut hints: Vec<_> =
            self.problems.iter().flat_map(|problem| problem.links.hints.iter().cloned().enumerate()).collect();
        hints.sort_by_key(|(position, _)| *position);
        let mut seen = HashSet::default();
        hints.into_iter().map(|(_, hint)| hint).filter(|hint| seen.insert(hint.clone())).collect()
    }
}
