//! Quotes what tasks have printed and what health checks have answered, for `--task-logs`.

use raftscope::doctor::{DoctorReport, QuotedOutput};
use raftscope::render::card::{Card, Value};
use raftscope::support::task_output::MOST_LINES;

use crate::cli::args::source::live::EarlierFailure;

/// Adds the lines that best explain a failure. `owner` names their job, if the headline of the card does not.
pub fn add_excerpts(card: &mut Card, quotes: &[QuotedOutput], owner: Option<&str>) {
    let of_owner = owner.map(|owner| format!(" of {owner}")).unwrap_or_default();
    for quote in QuotedOutput::best_of(quotes, MOST_LINES) {
        card.fact("Output", Value::from(quote.label() + &of_owner).then_quotation(&quote.excerpt));
    }
}

/// Quotes the output of the named job that belongs to no open problem.
pub fn without_problem(report: &DoctorReport, failure: Option<&EarlierFailure>) -> Vec<Card> {
    let mut cards = Vec::new();
    if let Some(EarlierFailure { job, output, next }) = failure
        && let Some(first) = output.first()
    {
        let headline = format!("Allocation {} of {job} printed this before its task failed:", first.allocation);
        cards.push(excerpt_card(headline, output, next));
    }
    if let Some(rolled_back) = &report.answer.rolled_back {
        let headline = format!("Version {} printed this before it was rolled back:", rolled_back.version);
        cards.push(excerpt_card(headline, &rolled_back.output, &rolled_back.next));
    }
    cards
}

/// The card is empty if there is no line to quote.
fn excerpt_card(headline: String, quotes: &[QuotedOutput], next: &str) -> Card {
    if quotes.iter().all(|quote| quote.excerpt.is_empty()) {
        return Card::default();
    }
    let mut card = Card::new(headline);
    add_excerpts(&mut card, quotes, None);
    card.fact("Next", Value::command(next));
    card
}

/// Quotes the end of each stream that was read.
pub fn last_lines(report: &DoctorReport, failure: Option<&EarlierFailure>) -> Vec<Card> {
    let mut cards = Vec::new();
    if let Some(rolled_back) = &report.answer.rolled_back {
        add_last_lines(&mut cards, &format!("version {}", rolled_back.version), &rolled_back.output);
    }
    if let Some(failure) = failure {
        add_last_lines(&mut cards, &failure.job, &failure.output);
    }
    for problem in &report.problems {
        add_last_lines(&mut cards, &problem.object_name(), &problem.output);
    }
    cards
}

fn add_last_lines(cards: &mut Vec<Card>, owner: &str, quotes: &[QuotedOutput]) {
    for quote in quotes.iter().filter(|quote| !quote.last_lines.is_empty()) {
        let mut card = Card::new(format!("Last lines of the {} ({owner}, {}):", quote.label(), quote.allocation));
        card.sentences(Value::quotation(&quote.last_lines));
        cards.push(card);
    }
}
