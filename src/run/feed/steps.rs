//! Decides which steps of job restarts are new.

use std::collections::HashSet;

use super::printed::PrintedLines;
use crate::query::restarts::Restart;
use crate::query::restarts::listing::ListedRestart;
use crate::query::restarts::story::RestartStep;
use crate::replay::follow::StartCause;
use crate::types::{Index, Term};

/// A step without its batch and time, which later entries can correct.
#[derive(PartialEq, Eq, Hash)]
struct StepKey {
    index: Index,
    term: Term,
    alloc: Option<String>,
    what: String,
}

#[derive(Default)]
pub struct StepFeed {
    /// The printed steps of the restarts that are still remembered.
    printed: PrintedLines<StepKey>,
}

impl StepFeed {
    pub fn start_over(&mut self, cause: StartCause) {
        self.printed.start_over(cause);
    }

    /// Returns the steps that have not been printed. `restarts` must have every restart that is remembered at `now`.
    pub fn news<'r>(&mut self, restarts: &'r [ListedRestart], now: Index) -> Vec<(&'r Restart, RestartStep)> {
        let mut news = Vec::new();
        let mut listed = HashSet::new();
        for restart in restarts {
            for step in restart.story() {
                let key =
                    StepKey { index: step.index, term: step.term, alloc: step.alloc.clone(), what: step.what.clone() };
                if !self.printed.is_repeated(step.index) && !self.printed.contains(&key) {
                    news.push((&restart.restart, step));
                }
                listed.insert(key);
            }
        }
        self.printed.remove_if(|_, _| true);
        for key in listed {
            let index = key.index;
            self.printed.insert(key, index, ());
        }
        self.printed.reach(now);
        news
    }
}
