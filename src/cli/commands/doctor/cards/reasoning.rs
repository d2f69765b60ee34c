//! Fills in the cards with which `-v` shows how a diagnosis was reached.

use raftscope::doctor::{NodeTableRow, Problem, ViewClock};
use raftscope::render::Cell;
use raftscope::render::card::{Card, CardTable};
use raftscope::render::table::Heading;

/// For each task group that cannot be placed, returns a table of what the nodes lack.
pub fn node_tables(problems: &[Problem]) -> Vec<Card> {
    let mut cards = Vec::new();
    for problem in problems {
        for nodes in &problem.node_tables {
            let mut table = CardTable::new(["nodes", "unmet need", "what they have"].map(Heading::text));
            for NodeTableRow { nodes, need, has } in nodes.rows() {
                table.row([nodes, need, has].map(Cell::from).into());
            }
            let mut card =
                Card::new(format!("Nodes for group {} of {}, the nearest first:", nodes.group, problem.object_name()));
            card.table(table);
            cards.push(card);
        }
    }
    cards
}

/// Returns the candidate causes of a problem. Stages (symptoms) with the same candidates share one card.
pub fn candidates(problem: &Problem, clock: ViewClock) -> Vec<Card> {
    let informative: Vec<_> =
        problem.stages.iter().filter(|stage| stage.check == problem.check || !stage.candidates.is_empty()).collect();
    let mut cards = Vec::new();
    for stages in informative.chunk_by(|a, b| a.candidates == b.candidates) {
        let Some(first) = stages.first() else { continue };
        let symptoms = stages.iter().map(|stage| stage.check_in_words()).collect::<Vec<_>>().join(", ");
        let since = clock.moment_or_unknown(first.since);
        let mut card = Card::new(format!("Reasoning for {} ({symptoms}; since {since}):", problem.object_name()));
        if first.candidates.is_empty() {
            card.sentences("No candidate is known.");
        }
        for candidate in &first.candidates {
            card.fact(candidate.label(), format!("{} ({})", candidate.text, clock.moment_or_unknown(candidate.at)));
            for clause in &candidate.evidence_for {
                card.fact("For", clause.to_string());
            }
            for clause in &candidate.evidence_against {
                card.fact("Against", clause.to_string());
            }
        }
        cards.push(card);
    }
    cards
}
