//! Fills in the cards of a diagnosis.
//!
//! The library groups problems into incidents, and puts each into words as an `IncidentView`. This file decides which
//! cards an answer has. `incident.rs` fills in the card of one incident, `output.rs` quotes what tasks have printed, and
//! `reasoning.rs` adds the cards of `-v`.

mod incident;
mod output;
mod reasoning;
mod retries;

use raftscope::cluster::words::counted;
use raftscope::doctor::{DoctorReport, Incident, IncidentView, Mark, Problem, ProblemObject, ViewClock};
use raftscope::render::card::Card;

use super::tally::ProblemTally;
use crate::cli::args::source::live::EarlierFailure;
use incident::{IncidentCard, sign};

/// An answer with more open incidents than this begins with a list of their headlines.
const FEW_INCIDENTS: usize = 3;
/// The front page counts the incidents beyond this number.
const MAX_FRONT_PAGE_INCIDENTS: usize = 12;

pub struct DiagnosisCards<'r> {
    report: &'r DoctorReport,
    clock: ViewClock,
    is_verbose: bool,
}

impl<'r> DiagnosisCards<'r> {
    /// Verbose cards keep the facts that seldom matter, and cite entries even for a running cluster.
    pub fn new(report: &'r DoctorReport, is_verbose: bool) -> Self {
        let mut clock = report.clock();
        clock.cites_entries |= is_verbose;
        DiagnosisCards { report, clock, is_verbose }
    }

    /// Returns the status of the named object, with the facts that no open problem will show. The card can be empty.
    pub fn status(&self) -> Card {
        let answer = &self.report.answer;
        let mut card = Card::default();
        if let Some(status) = &answer.status {
            card = Card::new(&status.headline);
            for detail in &status.details {
                card.fact(detail.label, &detail.clause);
            }
        }
        if self.report.totals().open() == 0 {
            for fact in &answer.facts {
                if self.is_verbose || answer.routine_fact.as_ref() != Some(fact) {
                    card.fact("Detail", fact);
                }
            }
        }
        card
    }

    /// Returns the cards between the status and the totals. `all` adds the ended incidents, and every problem.
    pub fn findings(&self, all: bool, earlier_failure: Option<&EarlierFailure>) -> Vec<Card> {
        let mut open = self.views(true);
        let mut cards = vec![list_of_headlines(&open)];
        cards.extend(output::without_problem(self.report, earlier_failure));
        let retries = retries::take_from(&mut open, all);
        cards.extend(open.iter().map(|view| self.incident(view, all)));
        cards.push(retries);
        if all {
            let ended = self.views(false);
            cards.extend(self.ended(&if self.is_verbose { ended } else { IncidentView::fold_repeats(ended) }));
        }
        if self.is_verbose {
            cards.extend(reasoning::node_tables(&self.report.problems));
            cards.extend(output::last_lines(self.report, earlier_failure));
            for problem in self.report.problems.iter().filter(|problem| all || problem.open) {
                cards.extend(reasoning::candidates(problem, self.clock));
            }
        }
        cards
    }

    /// Returns the cards for `--follow`, whose report has only the problems that have changed.
    pub fn news(mut self) -> Vec<Card> {
        // No totals follow to give the date and the zone, so each time needs its own.
        self.clock.today = None;
        let mut cards = self.ended(&self.views(false));
        cards.extend(self.views(true).iter().map(|view| self.incident(view, false)));
        cards.push(Card::blank_line());
        cards
    }

    /// Returns the headline and the reason of each open incident, for the front page.
    pub fn overview(&self) -> Card {
        let incidents = self.report.incidents(true);
        let (listed, rest) = incidents.split_at(incidents.len().min(MAX_FRONT_PAGE_INCIDENTS));
        let mut card = Card::default();
        for incident in listed {
            let view = incident.view(self.clock);
            let mut member = headline(&view);
            member.fact("Reason", view.reason_below_headline);
            card.member(member);
        }
        if !rest.is_empty() {
            card.sentences(format!("and {}; see `raftscope doctor`", count_with_objects(rest)));
        }
        card
    }

    /// Returns the counts of the problems, and then the caveats.
    pub fn totals(&self, tally: &ProblemTally) -> Card {
        let dated_clock = ViewClock { today: None, ..self.clock };
        let mut counts = match dated_clock.moment(Mark { or_earlier: false, ..self.report.at }) {
            Some(moment) => format!("{} at {moment}.", tally.outcome),
            None => format!("{}.", tally.outcome),
        };
        if let Some(unlisted) = &tally.unlisted {
            counts += &format!(" Not listed: {unlisted}.");
        }
        if let Some(ended) = &tally.ended {
            counts += &format!(" {ended}; see --all.");
        }
        let mut card = Card::of_sentences([counts]);
        card.sentences(tally.returning.as_ref());
        card.sentences(match &self.report.coverage {
            Some(limits) if !self.is_verbose && !limits.text.is_empty() => Some(&*limits.short_text),
            _ => self.report.doubt_words(),
        });
        card.sentences(tally.origin.as_ref());
        card
    }

    fn views(&self, open: bool) -> Vec<IncidentView<'r>> {
        let mut views: Vec<_> =
            self.report.incidents(open).iter().map(|incident| self.report.view_of(incident, self.clock)).collect();
        if !self.is_verbose {
            for view in &mut views {
                view.shorten(self.report);
            }
        }
        views
    }

    fn incident(&self, view: &IncidentView<'_>, lists_all: bool) -> Card {
        IncidentCard { view, report: self.report, clock: self.clock, lists_all }.fill()
    }

    fn ended(&self, views: &[IncidentView<'_>]) -> Vec<Card> {
        let mut cards: Vec<_> = views.iter().map(|view| self.incident(view, true)).collect();
        if !cards.is_empty() {
            cards.insert(0, Card::new("Ended:"));
        }
        cards
    }
}

fn headline(view: &IncidentView<'_>) -> Card {
    Card::signed(sign(view.is_open, view.severity), view.headline.to_string())
}

/// The list is indented, so that a search for the signs at the margin still finds each incident once.
fn list_of_headlines(views: &[IncidentView<'_>]) -> Card {
    if views.len() <= FEW_INCIDENTS {
        return Card::default();
    }
    let mut card = Card::new(format!("{} incidents:", views.len()));
    for view in views {
        card.member(headline(view));
    }
    card
}

/// Returns a phrase such as `2 problems of prod/cache` or `397 problems of 199 jobs`.
fn count_with_objects(incidents: &[Incident<'_>]) -> String {
    let problems: Vec<&Problem> = incidents.iter().flat_map(|incident| incident.problems.iter().copied()).collect();
    let mut names: Vec<String> = problems.iter().map(|problem| problem.object_name()).collect();
    names.sort();
    names.dedup();
    let noun = if problems.iter().all(|problem| problem.object_kind == ProblemObject::Job) { "job" } else { "object" };
    let owners = if names.len() <= 3 { names.join(", ") } else { counted(names.len(), noun) };
    format!("{} of {owners}", counted(problems.len(), "problem"))
}
