//! Gathers the commands that retry failed jobs, so that the answer says only once when to run them.

use raftscope::doctor::{IncidentView, ProblemHint};
use raftscope::render::card::{Card, Value};

use super::incident::count_omitted;

/// Without `--all`, the card lists at most this many commands.
const MAX_COMMANDS: usize = 12;

/// Moves the commands from the hints of the incidents to one card. A single command stays in its hint, and the card is
/// then empty.
pub fn take_from(views: &mut [IncidentView<'_>], lists_all: bool) -> Card {
    if views.iter().flat_map(|view| &view.hints).filter(|hint| hint.retry.is_some()).count() < 2 {
        return Card::default();
    }
    let mut card = Card::new("Once a job's failure is fixed, its command makes Nomad retry without waiting:");
    let limit = if lists_all { usize::MAX } else { MAX_COMMANDS };
    let mut commands = 0;
    for view in views {
        for hint in std::mem::take(&mut view.hints) {
            let ProblemHint { command: Some(command), retry: Some(retry), .. } = hint else {
                view.hints.push(hint);
                continue;
            };
            if let Some(state) = retry.state {
                view.hints.push(ProblemHint::plain(state));
            }
            if commands < limit {
                card.fact("Retry", Value::command(command));
                card.fact("Note", retry.note);
            }
            commands += 1;
        }
    }
    count_omitted(&mut card, commands.saturating_sub(limit), "command");
    card
}
