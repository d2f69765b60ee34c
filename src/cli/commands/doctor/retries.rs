//! Gathers the commands that retry failed jobs, so that the text says only once when to run them.

use raftscope::doctor::{IncidentView, ProblemHint};

pub struct RetryCommand {
    pub command: String,
    pub note: Option<String>,
}

/// Takes the commands out of the hints of the incidents. A single command stays in its hint.
pub fn take_from(views: &mut [IncidentView<'_>]) -> Vec<RetryCommand> {
    let mut commands = Vec::new();
    if views.iter().flat_map(|view| &view.hints).filter(|hint| hint.retry.is_some()).count() < 2 {
        return commands;
    }
    for view in views {
        for hint in std::mem::take(&mut view.hints) {
            match hint {
                ProblemHint { command: Some(command), retry: Some(retry), .. } => {
                    view.hints.extend(retry.state.map(ProblemHint::plain));
                    commands.push(RetryCommand { command, note: retry.note });
                }
                hint => view.hints.push(hint),
            }
        }
    }
    commands
}
