//! One view of an incident for every output that people read: the terminal, Markdown, HTML, alerts and the web UI.
//!
//! The view decides what is said, and with which counts and times. An output only lays it out, and escapes it. The
//! *lead* of a view is the problem that its headline describes, and the other listed problems are its *members*.

use foldhash::HashSet;

use super::attribution::CauseAttribution;
use super::clock::ViewClock;
use super::ending::EndingView;
use super::reason;
use super::repeats::RepeatSummary;
use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::FIRST_ATTEMPT;
use crate::doctor::checks::CheckFamily;
use crate::doctor::incidents::Incident;
use crate::doctor::problems::headline::ViewHeadline;
use crate::doctor::problems::hint::ProblemHint;
use crate::doctor::problems::problem::Problem;
use crate::doctor::problems::repair::ProblemRepair;
use crate::doctor::types::period::Period;
use crate::doctor::types::terms::ProblemSeverity;

/// If a filter leaves at most this many problems of an incident, the view is about them and not about the incident.
const FEW_PROBLEMS: usize = 4;

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ProblemView<'p> {
    pub problem: &'p Problem,
    pub headline: ViewHeadline,
    /// A sentence without its full stop. `None` if the headline says it all.
    pub reason: Option<String>,
    /// The reason without the name that the headline has already given.
    pub reason_below_headline: Option<String>,
    pub period: Period,
    /// The attributions that the view of the incident lacks.
    pub attributions: Vec<CauseAttribution<'p>>,
    /// `None` also if the view of the incident says how the problem ended.
    pub ending: Option<EndingView<'p>>,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct IncidentView<'p> {
    pub id: &'p str,
    /// The worst severity of the listed problems that are open, or of all listed problems if none is open.
    pub severity: ProblemSeverity,
    /// True if a listed problem is open.
    pub is_open: bool,
    pub headline: ViewHeadline,
    /// A sentence without its full stop. `None` if the headline says it all.
    pub reason: Option<String>,
    /// The reason without the name that the headline has already given.
    pub reason_below_headline: Option<String>,
    /// What the counts and times leave out. `reason` ends with it, but `reason_below_headline` does not.
    pub caveat: Option<&'p str>,
    /// The problem that the headline and the reason describe, if they describe one.
    pub lead: Option<&'p Problem>,
    pub period: Period,
    /// The start of the incident, if `period` is that of a problem which began later.
    pub earlier_start: Option<Mark>,
    /// Set if `period` is that of a problem which ended before its object had recovered.
    later_end: Option<LaterEnd>,
    /// The list is empty if the cause only repeats the headline, or if several objects have no known cause.
    pub attributions: Vec<CauseAttribution<'p>>,
    /// `None` while a listed problem is open, and if the evidence does not show how the incident ended.
    pub ending: Option<EndingView<'p>>,
    /// When the cause happened, if the headline begins with it.
    pub cause_in_headline: Option<Mark>,
    /// True if the view lists only ended problems of an open incident, and its headline begins by saying so.
    pub(crate) is_earlier_part: bool,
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
    pub(super) whole_period: Period,
    pub(super) clock: ViewClock,
    /// True once [`IncidentView::shorten`] has been called.
    pub(super) is_short: bool,
    pub(super) omits_settings: bool,
}

#[derive(Clone, Copy, Debug)]
enum LaterEnd {
    At(Mark),
    StillOpen,
}

/// Returns true if `start` is before `other`. If `other` is only a bound, its entry can be much later than its time.
fn is_clearly_before(start: Mark, other: Mark) -> bool {
    start.index < other.index && !(other.or_earlier && other.is_within(FIRST_ATTEMPT, start))
}

fn is_maintenance(problem: &Problem) -> bool {
    problem.record.check.is_of(CheckFamily::Maintenance)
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
            reason_below_headline: None,
            caveat: None,
            lead: None,
            period,
            earlier_start: None,
            later_end: None,
            attributions: Vec::new(),
            ending: EndingView::of_incident(self),
            cause_in_headline: None,
            is_earlier_part: false,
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
        let is_small = if self.is_whole { self.objects == 1 } else { self.problems.len() <= FEW_PROBLEMS };
        if is_small || self.problems.iter().all(is_of_first) {
            self.view_of_problem(first, whole)
        } else {
            self.view_of_several(whole)
        }
    }

    /// Returns true if nodes were drained, the drains have ended, and nothing else belongs to the incident.
    pub(crate) fn is_routine_drain(&self) -> bool {
        !self.open
            && self.problems.iter().all(|problem| is_maintenance(problem))
            && self.problems.iter().any(|problem| problem.record.check.info().is_some_and(|check| check.is_drain))
    }

    /// Returns the problems apart from drains and ineligible nodes, or all of them if the incident has no others.
    pub(crate) fn notable_problems(&self) -> Vec<&'p Problem> {
        let others: Vec<_> = self.problems.iter().copied().filter(|problem| !is_maintenance(problem)).collect();
        if others.is_empty() { self.problems.clone() } else { others }
    }

    fn view_of_problem(&self, first: &'p Problem, whole: IncidentView<'p>) -> IncidentView<'p> {
        let is_all_of_it = self.is_whole && self.objects == 1;
        let is_part =
            !self.is_whole && self.objects > 1 && first.open && self.brief.is_none_or(|brief| !brief.only_counts_jobs);
        let mut view = IncidentView {
            period: first.record.period(whole.clock.now),
            earlier_start: (is_all_of_it && is_clearly_before(self.since, first.since)).then_some(self.since),
            attributions: first.attributions(),
            ending: EndingView::of(first),
            part_of: is_part.then(|| whole.headline.to_string()),
            ..whole
        };
        let lasts_with_incident = first.record.check.info().is_some_and(|check| check.lasts_with_incident);
        if lasts_with_incident && view.ending.is_none() && whole.ending.is_some() {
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
        if is_all_of_it && let Some(brief) = self.brief {
            if let Some(note) = brief.reason_with_caveat() {
                let start = view.reason.take().map_or(format!("{}:", first.object_name()), |reason| reason + ";");
                view.reason = Some(format!("{start} {note}"));
            }
            if let Some(note) = &brief.reason {
                let start = view.reason_below_headline.take().map(|reason| reason + "; ").unwrap_or_default();
                view.reason_below_headline = Some(start + note);
            }
            view.caveat = brief.caveat.as_deref();
        }
        view
    }

    /// Returns the later end of the incident, if the lead's symptom returned or was never mended. An incident of several
    /// objects can be open because of another one.
    fn end_after(&self, lead: &Problem, until: Mark) -> Option<LaterEnd> {
        if self.open && self.objects == 1 && lead.record.has_ended_unmended() {
            return Some(LaterEnd::StillOpen);
        }
        let repeats = self.problems.iter().filter(|other| other.record.key() == lead.record.key());
        let last = repeats.filter_map(|problem| problem.until).max_by_key(|end| end.index)?;
        (last.index > until.index).then_some(LaterEnd::At(last))
    }

    fn view_of_several(&self, whole: IncidentView<'p>) -> IncidentView<'p> {
        let mut view = IncidentView { names: self.names, attributions: self.attributions(), ..whole };
        view.attributions.retain(|attribution| !attribution.names_nothing());
        view.is_earlier_part = self.open && !view.is_open;
        if view.is_earlier_part {
            view.headline.subject.insert_str(0, "Earlier problems of an open incident: ");
            view.names = &[];
        }
        let Some(brief) = self.brief else { return view };
        if brief.names_cause {
            view.cause_in_headline = self.cause.map(|cause| cause.at());
        }
        match self.problems.iter().find(|problem| brief.quoted.as_ref() == Some(&problem.id)) {
            Some(quoted) => {
                view.lead_with(quoted);
                view.headline.harm += &brief.harm_to_others;
            }
            None if self.open == view.is_open => {
                view.reason = brief.reason_with_caveat();
                view.caveat = brief.caveat.as_deref();
                view.reason_below_headline.clone_from(&brief.reason);
            }
            None => {}
        }
        view
    }
}

impl<'p> IncidentView<'p> {
    fn lead_with(&mut self, lead: &'p Problem) {
        let account = lead.account(self.clock.audience());
        self.reason_below_headline = reason::below_headline(lead, &account, self.clock.audience());
        self.headline = account.headline;
        self.reason = account.reason;
        self.lead = Some(lead);
        self.attributions.retain(|attribution| !attribution.restates(lead));
        self.others.retain(|other| !std::ptr::eq(*other, lead));
    }

    /// Returns the headline for an output that also gives the length of the period, so that no length appears twice.
    pub fn headline_beside_period(&self) -> ViewHeadline {
        let mut headline = self.headline.clone();
        if headline.lasted == self.period.length_words() {
            headline.lasted = None;
        }
        headline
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

    /// Returns the listed problems apart from `lead`. The most informative is first.
    pub fn members(&self) -> impl ExactSizeIterator<Item = ProblemView<'p>> {
        self.others.iter().map(|problem| self.member(problem))
    }

    fn member(&self, problem: &'p Problem) -> ProblemView<'p> {
        let account = problem.account(self.clock.audience());
        let reason_below_headline = reason::below_headline(problem, &account, self.clock.audience());
        let mut headline = account.headline;
        // Each output gives the period of a member right after its headline.
        headline.lasted = None;
        let mut attributions = problem.attributions();
        attributions.retain(|attribution| {
            (attribution.is_of_stage() || !attribution.is_unknown())
                && !attribution.restates(problem)
                && attribution.adds_to(&self.attributions)
                && !self.omits_setting(attribution)
        });
        let period = problem.record.period(self.clock.now);
        let shares_ending = self.ending.is_some_and(|ending| ending.speaks_for(problem));
        let ending = if shares_ending { None } else { EndingView::of(problem) };
        ProblemView { problem, headline, reason: account.reason, reason_below_headline, period, attributions, ending }
    }

    /// Returns true if a listed problem other than `lead` quotes the output of a task or a check.
    pub fn has_quoted_members(&self) -> bool {
        self.others.iter().any(|problem| problem.has_quoted_lines())
    }

    /// Returns the problem whose output stands for the incident if its problems are too many to list.
    pub fn quoted_problem(&self) -> Option<&'p Problem> {
        let quoted = self.problems().filter(|problem| problem.has_quoted_lines());
        quoted.min_by_key(|problem| !problem.quotes_error())
    }

    /// Returns the attributions that add something to the headline.
    pub(crate) fn informative_attributions(&self) -> impl Iterator<Item = &CauseAttribution<'p>> {
        self.attributions.iter().filter(|attribution| !attribution.names_nothing())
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
            self.problems.iter().flat_map(|problem| problem.record.links.hints.iter().cloned().enumerate()).collect();
        hints.sort_by_key(|(position, _)| *position);
        let mut seen = HashSet::default();
        hints.into_iter().map(|(_, hint)| hint).filter(|hint| seen.insert(hint.clone())).collect()
    }
}
