//! `doctor --follow` prints a problem when it opens, when its severity changes, and when it ends.

use std::collections::BTreeMap;
use std::path::Path;

use raftscope::audit::Audit;
use raftscope::doctor::{Doctor, DoctorReport, Mark, Problem};
use raftscope::error::Error;
use raftscope::render::Format;
use raftscope::types::Index;

use super::text::ProblemText;
use super::{COLUMNS, DoctorCommand};
use crate::cli::exit::Exit;
use crate::cli::follow::{Following, check_format};
use crate::cli::terminal::Reporter;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ProblemKey {
    check: String,
    namespace: Option<String>,
    object: String,
}

/// What was printed so far. It outlasts a replay that starts over.
struct Announced {
    open: BTreeMap<ProblemKey, Problem>,
    /// Problems that ended by this entry are no news.
    heard: Index,
}

impl Announced {
    fn news(&mut self, problems: Vec<Problem>, now: Mark) -> Vec<Problem> {
        let key = |p: &Problem| ProblemKey {
            check: p.check.clone(),
            namespace: p.namespace.clone(),
            object: p.object.clone(),
        };
        let (open, mut news): (Vec<_>, Vec<_>) = problems.into_iter().partition(|problem| problem.open);
        news.retain(|problem| problem.until.is_some_and(|until| until.index > self.heard));
        let mut before = std::mem::take(&mut self.open);
        news.iter().for_each(|problem| drop(before.remove(&key(problem))));
        for problem in open {
            if before.remove(&key(&problem)).is_none_or(|known| known.severity != problem.severity) {
                news.push(problem.clone());
            }
            self.open.insert(key(&problem), problem);
        }
        for mut gone in before.into_values() {
            (gone.open, gone.until) = (false, Some(Mark { or_earlier: true, ..now }));
            news.push(gone);
        }
        self.heard = now.index;
        news.sort_by_key(|problem| problem.open);
        news
    }
}

impl DoctorCommand {
    pub(super) fn follow_log(&self, path: &Path, reporter: &Reporter) -> Result<Exit, Error> {
        check_format(&self.output, "problems")?;
        let (rows, reporter) = (&self.query.rows, &reporter.immediate());
        let plan = self.query.replay.follow_plan(self.query.range.get(), &rows.types)?;
        let mut following = Following::open(path, plan, reporter)?;
        let (bodies, mut announced) = (following.bodies(), None);
        while let Some(mut replay) = following.start()? {
            if announced.is_none() {
                rows.filter.check(&replay.evidence)?;
            }
            let heard = if self.all { replay.since().unwrap_or_default().prev() } else { Index(u64::MAX) };
            let announced = announced.get_or_insert(Announced { open: BTreeMap::new(), heard });
            let mut doctor = Doctor::new(&replay, &bodies);
            let mut audit = Audit::of_log(&replay, &bodies, rows.types.clone(), None);
            let (mut faults, mut revision) = (Vec::new(), None);
            while following.advance(&mut replay, &mut [&mut doctor, &mut audit])? {
                if revision.replace(audit.revision()) != Some(audit.revision()) {
                    faults = audit.so_far(replay.state()).faults;
                    audit.forget_settled(replay.state());
                }
                let (problems, is_sure) = (doctor.problems(replay.state()), replay.reached.is_sure());
                let mut report = DoctorReport::new(problems, &faults, doctor.now(), is_sure, path);
                doctor.forget_resolved();
                report.filter(&rows.filter, Some(&replay))?;
                report.problems = announced.news(report.problems, report.at);
                self.print_news(&report)?;
            }
        }
        Ok(following.exit())
    }

    fn print_news(&self, news: &DoctorReport) -> Result<(), Error> {
        match self.output.style.format {
            _ if news.problems.is_empty() => Ok(()),
            Format::Table => {
                let mut words = ProblemText::new(news, &self.output.style).with_full_times();
                words.resolved();
                words.open(true);
                self.output.ready_text(&words.text)
            }
            _ => self.output.records(COLUMNS, &news.problems),
        }
    }
}
