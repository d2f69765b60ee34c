//! The labelled facts of an incident or a problem, which HTML and Markdown only lay out and escape.

use std::collections::BTreeSet;

use super::backticks::{self, SentenceSpan};
use super::length;
use super::outline::ReportClock;
use crate::audit::words::facts::{FactKind, FaultFact};
use crate::audit::words::prose::{Prose, ProsePart};
use crate::doctor::{
    CauseAttribution, EndingView, IncidentView, Mark, Period, ProblemHint, ProblemRepair, ProblemView,
};
use crate::types::Index;

/// A line such as `Cause: ci updated web (00:41:03, entry 212)`.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct ReportFact {
    /// This is `None` if no layout treats the fact differently from the others.
    pub kind: Option<FactKind>,
    pub label: String,
    pub parts: Vec<FactPart>,
    /// The fact names a default that explains nothing, so a short report leaves it out.
    pub is_routine: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum FactPart {
    /// The text is not escaped, and has the spaces that separate it from its neighbours.
    Text(String),
    /// Words that a sentence has between backticks. They can be part of a name.
    Quoted(String),
    /// A command that the reader may copy and run. It is never taken from a sentence.
    Command(String),
    Moment(Mark),
    /// The number of an entry, without the word before it.
    Entry(Index),
}

impl ReportFact {
    pub fn new(label: impl Into<String>, text: impl Into<String>) -> Self {
        ReportFact { kind: None, label: label.into(), parts: Vec::new(), is_routine: false }.text(text)
    }

    pub fn with_kind(self, kind: FactKind) -> Self {
        ReportFact { kind: Some(kind), ..self }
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

    /// Appends a text that can have words between backticks.
    fn sentence(mut self, text: &str) -> Self {
        for span in backticks::spans(text) {
            match span {
                SentenceSpan::Text(text) => self = self.text(text),
                SentenceSpan::Quoted(text) => self.parts.push(FactPart::Quoted(text.to_owned())),
            }
        }
        self
    }

    /// Marks the quoted words in a text of the audit, and the numbers of these `entries`.
    pub fn with_entries(label: &str, text: &str, entries: &BTreeSet<Index>) -> Self {
        let mut fact = ReportFact::new(label, "");
        for part in Prose::mentioning(text, entries).parts() {
            match part {
                ProsePart::Text(text) => fact = fact.sentence(text),
                ProsePart::Entry(index) => fact.parts.push(FactPart::Entry(*index)),
            }
        }
        fact
    }

    pub fn of_fault(fact: &FaultFact, entries: &BTreeSet<Index>) -> Self {
        let words = ReportFact::with_entries(fact.label, &fact.text, entries).with_kind(fact.kind);
        match fact.command {
            Some(command) if fact.text.is_empty() => words.command(command),
            Some(command) => words.text(" ").command(command),
            None => words,
        }
    }

    pub fn is_repair(&self) -> bool {
        self.kind == Some(FactKind::Repair)
    }

    pub fn next(command: &str) -> Self {
        ReportFact::new("Next", "").command(command)
    }

    pub fn of_reason(reason: &str) -> Self {
        ReportFact::new("Reason", reason)
    }

    /// Words an ending without the moment of its act.
    pub fn of_ending_briefly(ending: EndingView<'_>) -> Self {
        ReportFact::new("Outcome", ending.short_sentence())
    }

    pub fn of_repair(repair: &ProblemRepair) -> Self {
        let note = repair.note.as_ref().map(|note| format!(" ({})", note.trim_end_matches('.')));
        ReportFact::new("Repair", "")
            .with_kind(FactKind::Repair)
            .command(&repair.command)
            .text(note.unwrap_or_default())
    }

    pub fn of_hint(hint: &ProblemHint) -> Self {
        let start = ReportFact::new("Hint", "").sentence(&hint.before);
        match &hint.command {
            Some(command) => start.command(command).sentence(&hint.after),
            None => start.sentence(&hint.after),
        }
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
        && !view.is_earlier_part
        && cause.shown_at() == view.period.since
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
    facts.extend(ending.map(|ending| ReportFact::new("Outcome", ending.sentence(clock.today.time))));
    facts
}

/// An unknown cause gets no line, because the reason can explain a problem to which no act is linked. The exception is
/// one stage of a problem, which would otherwise seem to have the cause of another.
fn is_omitted(attribution: &CauseAttribution<'_>) -> bool {
    attribution.is_unknown() && !attribution.is_of_stage()
}

/// Returns the first `most` repairs of an incident, beginning with that of the problem in its headline.
pub(super) fn repairs<'p>(view: &IncidentView<'p>, most: usize) -> Vec<&'p ProblemRepair> {
    let leading = view.lead.and_then(|lead| lead.repair.as_ref());
    let mut repairs = view.repairs.clone();
    repairs.sort_by_key(|repair| leading.is_none_or(|leading| leading.command != repair.command));
    repairs.truncate(most);
    repairs
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentence_yields_no_command() {
        let sentence = "sent by `nomad job stop -purge web`";
        let parts = [FactPart::Text("sent by ".into()), FactPart::Quoted("nomad job stop -purge web".into())];
        assert_eq!(ReportFact::of_hint(&ProblemHint::plain(sentence)).parts, parts);
        assert_eq!(ReportFact::with_entries("Cause", sentence, &BTreeSet::new()).parts, parts);
    }
}
