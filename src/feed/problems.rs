//! A problem is news when it opens, when its severity changes, and when it ends.

use std::collections::HashSet;

use super::printed::PrintedLines;
use crate::doctor::{Mark, Problem};
use crate::follow::StartCause;
use crate::types::Index;

#[derive(PartialEq, Eq, Hash)]
struct ProblemKey {
    check: String,
    namespace: Option<String>,
    object: String,
}

fn key(problem: &Problem) -> ProblemKey {
    ProblemKey { check: problem.check.clone(), namespace: problem.namespace.clone(), object: problem.object.clone() }
}

pub struct ProblemFeed {
    open: PrintedLines<ProblemKey, Problem>,
}

impl ProblemFeed {
    /// Problems that had ended by the entry `heard` are not announced.
    pub fn after(heard: Index) -> Self {
        let mut open = PrintedLines::default();
        open.reach(heard);
        ProblemFeed { open }
    }

    pub fn start_over(&mut self, cause: StartCause) {
        // A problem is never retracted. It stays open until a replay lacks it.
        for problem in self.open.start_over(cause) {
            self.open.insert(key(&problem), Index(0), problem);
        }
    }

    pub fn news(&mut self, problems: Vec<Problem>, now: Mark) -> Vec<Problem> {
        let (open, mut news): (Vec<_>, Vec<_>) = problems.into_iter().partition(|problem| problem.open);
        news.retain(|problem| problem.until.is_some_and(|until| until.index > self.open.heard()));
        let [ended, listed] = [&news, &open].map(|problems| problems.iter().map(key).collect::<HashSet<_>>());
        self.open.remove_if(|key, _| ended.contains(key));
        for mut gone in self.open.remove_if(|key, _| !listed.contains(key)) {
            (gone.open, gone.until) = (false, Some(Mark { or_earlier: true, ..now }));
            news.push(gone);
        }
        for problem in open {
            let known = self.open.insert(key(&problem), now.index, problem.clone());
            if known.is_none_or(|known| known.severity != problem.severity) {
                news.push(problem);
            }
        }
        self.open.reach(now.index);
        news
    }
}
