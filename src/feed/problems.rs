//! A problem is news when it opens, when its severity or its check changes, and when it ends.

use std::collections::HashSet;

use super::printed::PrintedLines;
use crate::doctor::{DoctorReport, Mark, Problem};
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
    /// The ended problems of open incidents.
    earlier: Vec<Problem>,
}

impl ProblemFeed {
    /// Problems that had ended by the entry `heard` are not announced.
    pub fn after(heard: Index) -> Self {
        let mut open = PrintedLines::default();
        open.reach(heard);
        ProblemFeed { open, earlier: Vec::new() }
    }

    pub fn start_over(&mut self, cause: StartCause) {
        // A problem is never retracted. It stays open until a replay lacks it.
        for problem in self.open.start_over(cause) {
            self.open.insert(key(&problem), Index(0), problem);
        }
        self.earlier.clear();
    }

    /// The next report needs these ended problems, so that an incident keeps its ID when its first problem ends.
    pub fn earlier(&self) -> &[Problem] {
        &self.earlier
    }

    /// Takes a report before any problem is removed from it.
    pub fn remember(&mut self, report: &DoctorReport) {
        let open: HashSet<_> =
            report.problems.iter().filter(|problem| problem.open).map(|problem| &problem.incident).collect();
        self.earlier = report
            .problems
            .iter()
            .filter(|problem| !problem.open && open.contains(&problem.incident))
            .cloned()
            .collect();
    }

    pub fn news(&mut self, problems: Vec<Problem>, now: Mark) -> Vec<Problem> {
        let (open, mut news): (Vec<_>, Vec<_>) = problems.into_iter().partition(|problem| problem.open);
        news.retain(|problem| problem.until.is_some_and(|until| until.index > self.open.heard()));
        let [ended, listed] = [&news, &open].map(|problems| problems.iter().map(key).collect::<HashSet<_>>());
        self.open.remove_if(|key, _| ended.contains(key));
        let ids: HashSet<String> = news.iter().chain(&open).map(|problem| problem.id.clone()).collect();
        // One that goes on under another check has not ended.
        for mut gone in
            self.open.remove_if(|key, _| !listed.contains(key)).into_iter().filter(|gone| !ids.contains(&gone.id))
        {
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
