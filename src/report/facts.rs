//! The labelled facts of an incident or a problem, which HTML and Markdown only lay out and escape.

use std::collections::BTreeSet;

use super::length;
use super::outline::ReportClock;
use crate::audit::words::facts::FaultFact;
use crate::audit::words::prose::{Prose, ProsePart};
use crate::doctor::{
    CauseAttribution, EndingView, IncidentView, Mark, Period, ProblemHint, ProblemRepair, ProblemView,
};
use crate::types::Index;

const REPAIR: &str = "Repair";
const COMMAND_STARTS: [&str; 3] = ["`nomad ", "`raftscope ", "`--"];

/// A line such as `Cause: ci updated web (00:41:03, entry 212)`.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct ReportFact {
    pub label: String,
    pub parts: Vec<FactPart>,
    /// The fact names a default that explains nothing, so a short report leaves it out.
    pub is_routine: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum FactPart {
    /// The text is not escaped, and has the spaces that separate it from its neighbours.
    Text(String),
    Command(String),
    Moment(Mark),
    /// The number of an entry, without the word before it.
    Entry(Index),
}

impl ReportFact {
    pub fn new(label: impl Into<String>, text: impl Into<String>) -> Self {
        ReportFact { label: label.into(), parts: Vec::new(), is_routine: false }.text(text)
    }

    fn text(mut self, text: impl Into<String>) -> Self {
        let text = text.into();
        if !text.is_empty() {
            self.parts.push(FactPart::Text(text));
        }
        self
    }

    fn command(mut self, command: &str) -> Self {
        self.parts.push(FactPart::Command(command.to_owned()));
        self
    }

    fn moment(mut self, mark: Mark) -> Self {
        self.parts.push(FactPart::Moment(mark));
        self
    }

    /// Appends a text that has its commands in backticks. Any other backtick is part of a name, and stays.
    fn text_with_commands(mut self, mut text: &str) -> Self {
        while let Some(start) = COMMAND_STARTS.iter().filter_map(|start| text.find(start)).min()
            && let Some((command, rest)) = text.split_at(start + 1).1.split_once('`')
        {
            self = self.text(text.split_at(start).0).command(command);
            text = rest;
        }
        self.text(text)
    }

    /// Marks the commands in a text of the audit, and the numbers of these `entries`.
    pub fn with_entries(label: &str, text: &str, entries: &BTreeSet<Index>) -> Self {
        let mut fact = ReportFact::new(label, "");
        for part in Prose::mentioning(text, entries).parts() {
            match part {
                ProsePart::Text(text) => fact = fact.text_with_commands(text),
                ProsePart::Entry(index) => fact.parts.push(FactPart::Entry(*index)),
            }
        }
        fact
    }

    pub fn of_fault(fact: &FaultFact, entries: &BTreeSet<Index>) -> Self {
        let words = ReportFact::with_entries(fact.label, &fact.text, entries);
        match fact.command {
            Some(command) if fact.text.is_empty() => words.command(command),
            Some(command) => words.text(" ").command(command),
            None => words,
        }
    }

    pub fn is_repair(&self) -> bool {
        self.label == REPAIR
    }

    pub fn next(command: &str) -> Self {
        ReportFact::new("Next", "").command(command)
    }

    pub fn of_reason(reason: &str) -> Self {
        ReportFact::new("Reason", reason)
    }

    /// Words an ending without the moment of its act.
    pub fn of_ending_briefly(ending: EndingView<'_>) -> Self {
        ReportFact::new("End", ending.short_sentence())
    }

    pub fn of_repair(repair: &ProblemRepair) -> Self {
        let note = repair.note.as_ref().map(|note| format!(" ({})", note.trim_end_matches('.')));
        ReportFact::new(REPAIR, "").command(&repair.command).text(note.unwrap_or_default())
    }

    pub fn of_hint(hint: &ProblemHint) -> Self {
        if let Some(command) = &hint.command {
            return ReportFact::new("Hint", &hint.before).command(command).text(&hint.after);
        }
        // A ledger has only the text of the hint for a wrong count, and an older ledger only that of any hint.
        ReportFact::new("Hint", "").text_with_commands(&hint.before).text(&hint.after)
    }

    /// Words an attribution without the moment of its act.
    pub fn of_attribution_briefly(attribution: &CauseAttribution<'_>, clock: ReportClock) -> Self {
        let words = attribution.words(clock.today.time);
        ReportFact { is_routine: attribution.is_routine(), ..ReportFact::new(words.label, words.clause) }
    }

    pub fn of_attribution(attribution: &CauseAttribution<'_>, clock: ReportClock) -> Self {
        let fact = ReportFact::of_attribution_briefly(attribution, clock);
        match attribution.words(clock.today.time).at {
            Some(at) => fact.text(" (").moment(at).text(")"),
            None => fact,
        }
    }

    fn of_period(period: Period) -> Self {
        let from = || ReportFact::new("When", "from ").moment(period.since);
        let fact = match (period.ended_between(), period.until) {
            (Some([earliest, latest]), _) => {
                from().text(" to between ").moment(earliest).text(", and ").moment(latest).text(period.doubt())
            }
            (None, Some(until)) => from().text(" to ").moment(until),
            (None, None) => ReportFact::new("Since", "").moment(period.since),
        };
        fact.text(length::of_period(period).map(|length| format!(" ({length})")).unwrap_or_default())
    }
}

/// Returns the facts about how an incident began and ended. They do not include any advice.
pub(super) fn of_incident(view: &IncidentView<'_>, clock: ReportClock) -> Vec<ReportFact> {
    let mut period = ReportFact::of_period(view.period);
    if let Some(start) = view.earlier_start {
        period = period.text("; the incident began at ").moment(start);
    }
    let mut facts = vec![period.text(view.later_end_words(|end| clock.at(end)))];
    let mut attributions = view.attributions.clone();
    attributions.retain(|attribution| !repeats_headline(attribution, view));
    facts.extend(explanation(view.reason.as_deref(), &attributions, view.ending, clock));
    facts.extend(view.part_of.as_ref().map(|whole| ReportFact::new("Part of", whole)));
    facts
}

/// Returns true if the headline and the start of the incident say all that the line of this proven cause would.
fn repeats_headline(attribution: &CauseAttribution<'_>, view: &IncidentView<'_>) -> bool {
    let Some(cause) = attribution.act() else { return false };
    cause.is_proven()
        && view.cause_in_headline.is_some()
        && cause.shown_at() == view.period.since
        && view.headline.subject.starts_with(&cause.text)
}

/// Returns the facts about how one problem of an incident began and ended. They do not include any advice.
pub(super) fn of_member(view: &ProblemView<'_>, clock: ReportClock) -> Vec<ReportFact> {
    let mut facts = vec![ReportFact::of_period(view.period)];
    facts.extend(explanation(view.reason.as_deref(), &view.attributions, view.ending, clock));
    facts
}

fn explanation(
    reason: Option<&str>,
    attributions: &[CauseAttribution<'_>],
    ending: Option<EndingView<'_>>,
    clock: ReportClock,
) -> Vec<ReportFact> {
    let mut facts: Vec<_> = reason.map(ReportFact::of_reason).into_iter().collect();
    let listed = attributions.iter().filter(|attribution| !is_omitted(attribution));
    facts.extend(listed.map(|attribution| ReportFact::of_attribution(attribution, clock)));
    facts.extend(ending.map(|ending| ReportFact::new("End", ending.sentence(clock.today.time))));
    facts
}

/// An unknown cause gets no line, because the reason can explain a problem to which no act is linked. The exception is
/// one stage of a problem, which would otherwise seem to have the cause of another.
fn is_omitted(attribution: &CauseAttribution<'_>) -> bool {
    attribution.is_unknown() && !attribution.is_of_stage()
}

/// Returns the first `most` repairs of an incident, beginning with that of the problem in its headline.
pub(super) fn repairs(view: &IncidentView<'_>, most: usize) -> Vec<ReportFact> {
    let leading = view.lead.and_then(|lead| lead.repair.as_ref());
    let mut repairs = view.repairs.clone();
    repairs.sort_by_key(|repair| leading.is_none_or(|leading| leading.command != repair.command));
    repairs.into_iter().take(most).map(ReportFact::of_repair).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_hint_shows_its_command_and_a_name_keeps_its_backticks() {
        let fact = ReportFact::of_hint(&ProblemHint::plain("Stop a`b`, then run `nomad system gc`."));
        assert_eq!(fact, ReportFact::new("Hint", "Stop a`b`, then run ").command("nomad system gc").text("."));
    }
}
