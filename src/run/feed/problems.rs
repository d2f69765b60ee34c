//! A problem is news when it opens, when its severity or its check changes, and when it ends.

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
    pub fn after(heard: Index) -> Self {
        let mut open = PrintedLines::default();
        open.reach(heard);
        ProblemFeed { open, ended_early: HashSet::new() }
    }

    pub fn start_over(&mut self, cause: StartCause) {
        // A problem is never retracted. It stays open until a replay lacks it.
        for problem in self.open.start_over(cause) {
            self.open.insert(problem.key(), Index(0), problem);
        }
    }

    pub fn news(&mut self, problems: Vec<Problem>, now: Mark) -> Vec<Problem> {
        let (open, mut news): (Vec<_>, Vec<_>) = problems.into_iter().partition(|problem| problem.open);
        let heard = self.open.heard();
        let told = std::mem::take(&mut self.ended_early);
        news.retain(|problem| {
            let until = problem.closed().unwrap_or(now.index);
            if now.index != heard {
                return until > heard && !told.contains(&problem.id);
            }
            let was_open = self.open.get(&problem.key()).is_some_and(|known| known.id == problem.id);
            let is_news = was_open && open.iter().all(|other| other.id != problem.id);
            self.ended_early.extend((is_news || told.contains(&problem.id)).then(|| problem.id.clone()));
            is_news
        });
        let [ended, listed] = [&news, &open].map(|problems| problems.iter().map(Problem::key).collect::<HashSet<_>>());
        self.open.remove_if(|key, _| ended.contains(key));
        for mut gone in self.open.remove_if(|key, _| !listed.contains(key)) {
            gone.open = false;
            gone.until = Some(Mark { or_earlier: true, ..now });
            news.push(gone);
        }
        for problem in open {
            let known = self.open.insert(problem.key(), now.index, problem.clone());
            if known.is_none_or(|known| (known.severity, &known.check) != (problem.severity, &problem.check)) {
                news.push(problem);
            }
        }
        self.open.reach(now.index);
        news
    }
}
