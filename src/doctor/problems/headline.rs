//! What a person reads of a problem: a headline that says what is down and how badly, and the reason.
//!
//! The reason begins with the name of its object again, so that a search for the name also finds the error.

use std::fmt;

use super::facts::{ProblemFacts, StageFacts};
use super::harm::JobHarm;
use super::problem::Problem;
use crate::cluster::health::timeline::{ServiceState, WorkingCount};
use crate::cluster::words::Tense;

use crate::doctor::checks::name_in_words;
use crate::doctor::checks::support::failures::FailureScope;
use crate::doctor::types::excerpt::excerpt;
use crate::doctor::types::wording::{Audience, Wording};

/// The longest headline in characters, without the sign of its severity.
pub(crate) const LONGEST_HEADLINE: usize = 118;
/// A sentence of this many characters fits one line of a narrow terminal, so it needs no second line for its reason.
const SHORT_SENTENCE: usize = 78;

/// Says what is down, and how badly.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ViewHeadline {
    /// The object, such as `shop/cart`. If a headline does not begin with one object, this is its whole first clause.
    pub subject: String,
    /// What is wrong, such as `is down`.
    pub state: Option<String>,
    /// How much works, such as `0 of 2 running`.
    pub count: Option<String>,
    /// The length of the outage, such as `7 min`, if the job has had that count throughout.
    pub lasted: Option<String>,
    /// The time of the count, such as `since 12:32:31` or `for 12 s`, if the job has had it for only a part of the
    /// outage.
    pub(crate) time_of_count: Option<String>,
    /// Further clauses, each with its separator: `; 3 other jobs are affected`.
    pub harm: String,
}

impl ViewHeadline {
    pub(crate) fn of_clause(subject: String) -> Self {
        ViewHeadline { subject, ..ViewHeadline::default() }
    }

    /// Returns the words that follow the subject, with the space before them.
    pub fn predicate(&self) -> String {
        let parts = [(" ", &self.state), (": ", &self.count), (" for ", &self.lasted), (" ", &self.time_of_count)];
        let parts = parts.into_iter().filter_map(|(before, part)| Some(format!("{before}{}", part.as_ref()?)));
        parts.collect::<String>() + &self.harm
    }
}

impl fmt::Display for ViewHeadline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.subject, self.predicate())
    }
}

/// A headline and its reason.
#[derive(Clone, Debug)]
pub(crate) struct Account {
    pub headline: ViewHeadline,
    /// A sentence without its full stop. `None` if the headline says it all.
    pub reason: Option<String>,
    /// True if the headline states the leading symptom, so that a reason below it need not.
    pub has_symptom_in_headline: bool,
}

pub(crate) fn fits_headline(text: &str) -> bool {
    text.chars().count() <= LONGEST_HEADLINE
}

impl Problem {
    pub(crate) fn account(&self, audience: Audience) -> Account {
        let mut account = match &self.record.links.facts {
            Some(facts) => self.account_of_facts(facts, audience),
            None => self.account_of_sentence(),
        };
        if !self.count_explanation.is_empty() {
            let start = account.reason.map(|reason| reason + ". ").unwrap_or_default();
            account.reason = Some(start + self.count_explanation.trim_end_matches('.'));
        }
        // The mark keeps an ended problem that is worded in the present tense from reading as open.
        if !self.open && !self.record.links.is_in_past_tense && !self.record.is_wrong_count() {
            account.headline.subject.insert_str(0, "[resolved] ");
        }
        account
    }

    fn tense(&self) -> Tense {
        if self.open { Tense::Present } else { Tense::Past }
    }

    /// An outage gets a headline about the state of its job, with the symptoms as the reason. Any other problem has its
    /// leading symptom in the headline, or its whole sentence if that is short.
    fn account_of_facts(&self, facts: &ProblemFacts, audience: Audience) -> Account {
        let subject = &facts.subject;
        let mut headline = ViewHeadline::of_clause(subject.clone());
        let sentence = format!("{subject}{} {}", facts.own_start(audience), facts.symptoms(audience));
        let mut count = facts.count(self.open);
        let remarks = facts.remarks(self.open);
        let is_recovering = facts.is_recovering(self.open);
        let shortfall = facts
            .working_count
            .as_ref()
            .filter(|working_count| facts.is_outage && working_count.is_short() && !is_recovering);
        if shortfall.is_some_and(|working_count| self.is_between_crashes(working_count)) {
            count = None;
        } else if let Some(working_count) = shortfall {
            let time_of_count = self.time_of_count(working_count, Wording { tense: self.tense(), audience });
            if !self.was_mostly_whole() {
                let unknown_time = self.unknown_time(working_count);
                let absence = self.absence_from_nodes(facts, working_count);
                headline.state = Some(self.state_of_job(working_count, absence));
                headline.count = count;
                headline.lasted = self.unbroken_time_at(working_count);
                headline.time_of_count = if unknown_time.is_none() { time_of_count } else { None };
                let longer_time = self.longer_downtime(working_count).or_else(|| self.longer_shortfall(working_count));
                headline.harm = remarks + &unknown_time.unwrap_or_default() + &longer_time.unwrap_or_default();
                // The headline has the problem's tense. If the absence has ended while the problem is open, the reason
                // must state it again in the past tense.
                let has_symptom_in_headline = absence.is_some_and(|lead| lead.until.is_none() == self.open);
                return Account { headline, reason: Some(sentence), has_symptom_in_headline };
            }
            count = Some(count.into_iter().chain(time_of_count).collect::<Vec<_>>().join(" "));
        }
        let has_count = count.is_some();
        let worst = if has_count || is_recovering { String::new() } else { self.worst_count().unwrap_or_default() };
        let harm = count.map(|count| format!("; {count}")).unwrap_or_default() + &remarks + &worst;
        let whole = facts.predicate(self.open, audience);
        let Some(lead) = facts.described_stages().next() else { return self.account_of_sentence() };
        if shortfall.is_none() && subject.chars().count() + whole.chars().count() <= SHORT_SENTENCE {
            headline.state = Some(whole.trim_start().to_owned());
            headline.harm = worst;
            return Account { headline, reason: None, has_symptom_in_headline: true };
        }
        let mut phrase = lead.symptom.phrase(lead.wording(audience));
        // Without a count beside it, the failure of a canary would read as an outage.
        if !has_count && let Some(canaries) = lead.symptom.scope().and_then(FailureScope::canary_words) {
            phrase.state += &format!(" {canaries}");
        }
        let (state, reason) = if is_recovering {
            (ProblemFacts::RECOVERING.to_owned(), Some(sentence))
        } else if lead.symptom.is_older() {
            (self.state_of_check(), Some(self.with_excerpt(&sentence)))
        } else {
            let details = facts.details(audience);
            (phrase.state, (!details.is_empty()).then(|| format!("{subject}{}: {details}", facts.own_start(audience))))
        };
        let has_symptom_in_headline = !is_recovering && !lead.symptom.is_older();
        Account { headline: ViewHeadline { state: Some(state), harm, ..headline }, reason, has_symptom_in_headline }
    }

    /// Returns a clause for the lowest count of an open problem. The count between two crashes says little, so the
    /// headline of a crash loop then says how bad it has been.
    fn worst_count(&self) -> Option<String> {
        let lowest = self.shortfall.filter(|lowest| self.open && lowest.working < lowest.wanted)?;
        let bound = if lowest.partial && lowest.working > 0 { "at times only" } else { "at worst" };
        let state = if lowest.unknown > 0 { "known to work" } else { "working" };
        let was_down = self.record.lowest(None).is_some_and(|measure| measure.worst_state() == ServiceState::Down);
        let group = if was_down && lowest.working > 0 { ", and none in one group" } else { "" };
        let time = self.time_at_lowest(self.record.lowest(None)?).map(|time| format!(" {time}")).unwrap_or_default();
        Some(format!("; {bound} {} of {} {state}{time}{group}", lowest.working, lowest.wanted))
    }

    /// Returns the leading stage if a system job is degraded because it is missing from certain nodes. The headline
    /// then says that in place of `is degraded`.
    fn absence_from_nodes<'f>(&self, facts: &'f ProblemFacts, working_count: &WorkingCount) -> Option<&'f StageFacts> {
        if !matches!(self.record.harm(), JobHarm::Degraded) || working_count.capacity().missing() == 0 {
            return None;
        }
        facts.described_stages().next().filter(|lead| lead.symptom.is_missing_from_nodes())
    }

    fn state_of_job(&self, working_count: &WorkingCount, absence: Option<&StageFacts>) -> String {
        let tense = self.tense();
        if let Some(lead) = absence {
            return lead.symptom.phrase(Wording { tense, audience: Audience::Program }).state;
        }
        let may_be = tense.pick("may be", "may have been");
        match self.record.harm() {
            JobHarm::Down => format!("{} down", tense.is()),
            JobHarm::GroupDown => format!("{} a group down", tense.has()),
            JobHarm::Unknown if working_count.group.is_none() => format!("{may_be} down"),
            JobHarm::Unknown => format!("{} a group down", tense.pick("may have", "may have had")),
            JobHarm::Degraded if working_count.capacity().missing() == 0 => format!("{may_be} degraded"),
            JobHarm::Degraded => format!("{} degraded", tense.is()),
        }
    }

    /// A wrong count, and a problem that an older release stored, have only their sentence.
    fn account_of_sentence(&self) -> Account {
        if fits_headline(&self.text) {
            let headline = ViewHeadline::of_clause(self.text.clone());
            return Account { headline, reason: None, has_symptom_in_headline: true };
        }
        let state = Some(self.state_of_check());
        let headline = ViewHeadline { state, ..ViewHeadline::of_clause(self.object_name()) };
        Account { headline, reason: Some(self.with_excerpt(&self.text)), has_symptom_in_headline: false }
    }

    /// Returns what is known of a problem without the facts of its symptom.
    fn state_of_check(&self) -> String {
        let what = if self.outage { "an outage" } else { "a problem" };
        format!("{} {what} ({})", self.tense().has(), name_in_words(&self.check))
    }

    /// Shortens the error in the sentence of an older release, which stored that error beside it.
    fn with_excerpt(&self, sentence: &str) -> String {
        match &self.record.links.clues.error {
            Some(error) => sentence.replace(&error.text, &excerpt(&error.text)),
            None => sentence.to_owned(),
        }
    }
}
