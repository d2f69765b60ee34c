//! Decides when to print a problem: when it opens, when its severity or its check changes, and when it ends.

use std::collections::HashSet;

use super::printed::PrintedLines;
use crate::doctor::{Mark, Problem, ProblemKey};
use crate::replay::follow::StartCause;
use crate::types::Index;

pub struct ProblemFeed {
    open: PrintedLines<ProblemKey, Problem>,
    /// The IDs of problems that time alone has ended. The next entry ends them again.
    ended_early: HashSet<String>,
}

impl ProblemFeed {
    /// Creates a feed that does not announce problems that had ended by the given entry.
    pub fn after(last_reported: Index) -> Self {
        let mut open = PrintedLines::default();
        open.reach(last_reported);
        ProblemFeed { open, ended_early: HashSet::new() }
    }

    pub fn start_over(&mut self, cause: StartCause) {
        // A problem is never retracted. It stays open until a replay lacks it.
        for problem in self.open.start_over(cause) {
            self.open.insert(problem.record.key(), Index(0), problem);
        }
    }

    pub fn news(&mut self, problems: Vec<Problem>, now: Mark) -> Vec<Problem> {
        let (open, mut news): (Vec<_>, Vec<_>) = problems.into_iter().partition(|problem| problem.open);
        self.keep_newly_ended(&mut news, &open, now.index);
        let [ended, listed] =
            [&news, &open].map(|problems| problems.iter().map(|problem| problem.record.key()).collect::<HashSet<_>>());
        self.open.remove_if(|key, _| ended.contains(key));
        for mut gone in self.open.remove_if(|key, _| !listed.contains(key)) {
            gone.open = false;
            gone.until = Some(Mark { or_earlier: true, ..now });
            gone.record.open = false;
            gone.record.until = gone.until;
            news.push(gone);
        }
        for problem in open {
            let previous = self.open.insert(problem.record.key(), now.index, problem.clone());
            if previous.is_none_or(|previous| previous.severity != problem.severity || previous.check != problem.check)
            {
                news.push(problem);
            }
        }
        self.open.reach(now.index);
        news
    }

    /// Removes the problems from `ended` whose end needs no line, because it is old or has been printed already.
    fn keep_newly_ended(&mut self, ended: &mut Vec<Problem>, open: &[Problem], now: Index) {
        let last_reported = self.open.last_reported();
        let already_printed = std::mem::take(&mut self.ended_early);
        if now != last_reported {
            ended.retain(|problem| {
                problem.record.closed().unwrap_or(now) > last_reported && !already_printed.contains(&problem.id)
            });
            return;
        }
        // No entry has arrived, so only the passing of time can have ended a problem.
        for problem in std::mem::take(ended) {
            let was_open = self.open.get(&problem.record.key()).is_some_and(|printed| printed.id == problem.id);
            let has_just_ended = was_open && open.iter().all(|still_open| still_open.id != problem.id);
            if has_just_ended || already_printed.contains(&problem.id) {
                self.ended_early.insert(problem.id.clone());
            }
            if has_just_ended {
                ended.push(problem);
            }
        }
    }
}
