//! Fills in the card of one incident.
//!
//! An incident can have a *lead*, the problem that its headline describes, and *members*, which get smaller cards
//! below its facts.

use raftscope::cluster::words::{counted, first_of};
use raftscope::doctor::{
    CauseAttribution, DoctorReport, EndingView, IncidentView, Period, ProblemSeverity, ProblemView, RepeatSummary,
    ViewClock,
};
use raftscope::render::card::{Card, Sign, Value};

use super::output;

/// Without `--all`, an incident lists at most this many problems or repairs. If it has more problems, it gives names.
const MAX_PROBLEMS: usize = 4;
/// An incident that does not list its problems gives at most this many names.
const MAX_NAMES: usize = 3;
/// The hints for the jobs of one incident are much alike, so it lists only this many without `--all`.
const MAX_HINTS: usize = 2;

pub fn sign(is_open: bool, severity: ProblemSeverity) -> Sign {
    match severity {
        _ if !is_open => Sign::Ended,
        ProblemSeverity::Error => Sign::Error,
        ProblemSeverity::Warning => Sign::Warning,
    }
}

/// Says how many more items `--all` would list, if there are any.
pub fn count_omitted(card: &mut Card, count: usize, noun: &str) {
    if count > 0 {
        card.fact("Omitted", format!("{}; see --all", counted(count, &format!("more {noun}"))));
    }
}

pub struct IncidentCard<'v> {
    pub view: &'v IncidentView<'v>,
    pub report: &'v DoctorReport,
    pub clock: ViewClock,
    /// True to list every problem, repair and hint.
    pub lists_all: bool,
}

impl IncidentCard<'_> {
    pub fn fill(&self) -> Card {
        let view = self.view;
        let lists_members = self.lists_members();
        let mut card = Card::signed(sign(view.is_open, view.severity), view.headline_beside_period().to_string());
        card.fact(period_label(view.period), self.times());
        if !lists_members {
            card.fact("Affects", first_of(view.names, MAX_NAMES));
        }
        card.fact("Reason", view.reason_below_headline.as_ref());
        card.fact("Note", view.caveat);
        for fact in view.facts_in(self.report) {
            card.fact("Detail", fact);
        }
        self.add_output(&mut card, lists_members);
        for attribution in &view.attributions {
            if attribution.is_background() || view.cause_in_headline.is_none() {
                self.add_attribution(&mut card, attribution);
            }
        }
        self.add_ending(&mut card, view.ending);
        self.add_repeats(&mut card, "this problem", view.lead.and_then(|lead| view.repeats_of(lead)));
        self.add_repeats(&mut card, "an incident like this", view.repeats);
        card.fact("Part of", view.part_of.as_ref());
        self.add_advice(&mut card);
        if lists_members {
            for member in view.members() {
                card.member(self.member(&member));
            }
        }
        card
    }

    fn lists_members(&self) -> bool {
        let view = self.view;
        let problems = view.members().len() + usize::from(view.lead.is_some());
        self.lists_all || problems <= MAX_PROBLEMS || view.names.is_empty() || view.has_quoted_members()
    }

    /// Returns the period of the incident, followed by any moments that lie outside it.
    fn times(&self) -> Option<String> {
        let view = self.view;
        let moment = |mark| self.clock.moment_or_unknown(mark);
        let mut times = match self.period(view.period) {
            Some(period) => period,
            None if view.earlier_start.is_some() => moment(view.period.since),
            None => return None,
        };
        if let Some(start) = view.earlier_start {
            times += &format!("; the incident began at {}", moment(start));
        }
        times += &view.later_end_words(moment);
        if let Some(cause) = view.cause_in_headline
            && cause.index != view.period.since.index
        {
            // A node fails before Nomad misses its heartbeat, so the effects can come first.
            let verb = match (cause.time, view.period.since.time) {
                (Some(cause_time), Some(start)) if cause_time > start => "was noticed",
                _ => "was",
            };
            times += &format!("; the cause {verb} at {}", moment(cause));
        }
        Some(times)
    }

    /// Returns the words that follow [`period_label`], or `None` if the start is unknown.
    fn period(&self, period: Period) -> Option<String> {
        let Some(until) = period.until else { return self.clock.start(period) };
        let moment = |mark| self.clock.moment_or_unknown(mark);
        let length = period.length_words().map(|length| format!("{length}, ")).unwrap_or_default();
        let end = match period.ended_between() {
            Some([earliest, latest]) => {
                format!("; it ended between {}, and {}{}", moment(earliest), moment(latest), period.doubt())
            }
            None => format!(", until {}", moment(until)),
        };
        Some(format!("{length}from {}{end}", self.clock.moment(period.since)?))
    }

    /// Quotes the output of the lead. If the members are not listed, it quotes the most informative problem instead.
    fn add_output(&self, card: &mut Card, lists_members: bool) {
        let view = self.view;
        let quoted = if lists_members { view.lead } else { view.quoted_problem() };
        let Some(problem) = quoted else { return };
        let is_of_headline = view.names.is_empty() || view.lead.is_some_and(|lead| lead.object == problem.object);
        let owner = if is_of_headline { None } else { Some(problem.object_name()) };
        output::add_excerpts(card, &problem.output, owner.as_deref());
    }

    fn add_attribution(&self, card: &mut Card, attribution: &CauseAttribution<'_>) {
        let words = attribution.words(self.clock.today);
        let at = words.at.and_then(|at| self.clock.moment(at)).map(|at| format!(" ({at})")).unwrap_or_default();
        card.fact(words.label, words.clause + &at);
    }

    fn add_ending(&self, card: &mut Card, ending: Option<EndingView<'_>>) {
        card.fact("Outcome", ending.map(|ending| ending.clause(self.clock.today)));
    }

    fn add_repeats(&self, card: &mut Card, subject: &str, repeats: Option<RepeatSummary>) {
        if let Some(repeats) = repeats {
            let words = repeats.words(|mark| self.clock.moment_or_unknown(mark));
            card.fact("Repeats", format!("{subject} {words}; -v lists them all"));
        }
    }

    /// Adds the repairs and hints of the incident's problems, and the command that shows more.
    fn add_advice(&self, card: &mut Card) {
        let view = self.view;
        let max_repairs = if self.lists_all { usize::MAX } else { MAX_PROBLEMS };
        for repair in view.repairs.iter().take(max_repairs) {
            card.fact("Repair", Value::command(&repair.command));
            card.fact("Note", view.note_of(repair));
        }
        count_omitted(card, view.repairs.len().saturating_sub(max_repairs), "repair");
        let max_hints = if self.lists_all { usize::MAX } else { MAX_HINTS };
        for hint in view.hints.iter().take(max_hints) {
            card.fact("Hint", hint.to_string());
        }
        count_omitted(card, view.hints.len().saturating_sub(max_hints), "hint");
        card.fact("Next", view.next.map(Value::command));
    }

    fn member(&self, member: &ProblemView<'_>) -> Card {
        let problem = member.problem;
        let mut card = Card::signed(sign(problem.open, problem.severity), member.headline.to_string());
        if member.period != self.view.period {
            card.fact(period_label(member.period), self.period(member.period));
        }
        if member.reason_below_headline != self.view.reason_below_headline {
            card.fact("Reason", member.reason_below_headline.as_ref());
        }
        output::add_excerpts(&mut card, &problem.output, None);
        for attribution in &member.attributions {
            self.add_attribution(&mut card, attribution);
        }
        self.add_ending(&mut card, member.ending);
        self.add_repeats(&mut card, "this problem", self.view.repeats_of(problem));
        card
    }
}

fn period_label(period: Period) -> &'static str {
    if period.until.is_some() { "Lasted" } else { "Since" }
}
