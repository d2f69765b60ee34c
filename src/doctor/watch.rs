//! The diagnosis of a log that is being followed.
//!
//! A doctor forgets the problems that have ended, and a new replay begins later than the last one did. Either would
//! give an open incident another ID, so the watch remembers what they lose.
//!
//! Between entries, it examines what has become due on a copy of the open problems. The doctor itself moves only with
//! entries, so a ledger does not depend on when its log was read.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::PathBuf;
use std::time::Instant;

use super::checks::wrong_count;
use super::quiet::{QuietClock, QuietTime};
use super::{Doctor, DoctorReport, Problem, incidents};
use crate::audit::fault::Fault;
use crate::follow::StartCause;
use crate::health::thresholds::DECISION_MEMORY;
use crate::replay::Replay;
use crate::types::Index;

pub struct IncidentWatch {
    /// For suggested commands.
    path: PathBuf,
    /// The ended problems of the incidents that are open, or that a later problem can still continue.
    earlier: BTreeMap<String, Problem>,
    /// The open problems of the last report.
    open: Vec<Problem>,
    /// Those that began before the base of this replay, until its first report.
    inherited: Vec<Problem>,
    /// The same, by the ID under which this replay knows them.
    continued: HashMap<String, Problem>,
    base: Index,
    clock: Option<QuietClock>,
}

impl IncidentWatch {
    pub fn new(path: PathBuf) -> Self {
        IncidentWatch {
            path,
            earlier: BTreeMap::new(),
            open: Vec::new(),
            inherited: Vec::new(),
            continued: HashMap::new(),
            base: Index(0),
            clock: None,
        }
    }

    pub fn start_over(&mut self, cause: StartCause, replay: &Replay) {
        let known = std::mem::take(&mut self.earlier).into_values().chain(self.open.drain(..)).collect();
        self.base = replay.base.index();
        self.inherit(if cause == StartCause::Replaced { Vec::new() } else { known });
    }

    /// Takes what is known of the time before the replay, in place of what the watch remembers of it.
    pub(crate) fn inherit(&mut self, mut known: Vec<Problem>) {
        known.retain(|problem| problem.since.index <= self.base);
        let had_ended = |problem: &Problem| problem.closed().is_some_and(|closed| closed <= self.base);
        // Wrong counts, and the problems of an older ledger, have no ID yet.
        known.iter_mut().filter(|problem| problem.id.is_empty()).for_each(|problem| problem.id = problem.own_id());
        let (ended, inherited): (Vec<_>, _) = known.into_iter().partition(had_ended);
        (self.earlier, self.inherited) = (ended.into_iter().map(by_id).collect(), inherited);
        self.continued.clear();
    }

    /// Makes the doctor forget its resolved problems.
    pub fn diagnose(&mut self, doctor: &mut Doctor<'_>, faults: &[Fault], replay: &Replay) -> DoctorReport {
        let report = self.report(doctor, None, faults.iter().map(wrong_count::problem), replay);
        doctor.forget_resolved();
        report
    }

    /// `known` is what the doctor said after a new entry, if it was asked already. It has since forgotten what had ended.
    pub(crate) fn report(
        &mut self,
        doctor: &Doctor<'_>,
        known: Option<Vec<Problem>>,
        wrong_counts: impl Iterator<Item = Problem>,
        replay: &Replay,
    ) -> DoctorReport {
        // After a hole that no snapshot bridges, the state is not that of the last entry.
        let is_current = replay.reached.index == replay.range.1;
        let quiet = match is_current {
            true => QuietClock::read(&mut self.clock, doctor.now(), Instant::now()),
            false => QuietTime::default(),
        };
        let now = doctor.now().after(quiet.passed);
        let is_outdated = known.is_none() || !quiet.known.is_zero();
        let mut problems = known.unwrap_or_default();
        if is_outdated {
            problems.retain(|problem| !problem.open);
            problems.extend(doctor.problems_after(quiet.known, replay.state()));
        }
        problems.extend(wrong_counts.map(|problem| Problem { id: problem.own_id(), ..problem }));
        self.continue_inherited(&mut problems);
        let ended;
        (self.open, ended) = problems.into_iter().partition(|problem| problem.open);
        self.earlier.extend(ended.into_iter().map(by_id));
        self.open.iter().for_each(|problem| _ = self.earlier.remove(&problem.id));
        let all = self.open.iter().chain(self.earlier.values()).cloned().collect();
        let report = DoctorReport::new(all, &[], now, replay.reached.is_sure() && doctor.is_complete(), &self.path);
        let may_go_on = |problem: &&Problem| match problem.until {
            None => problem.open,
            Some(until) => incidents::can_be_continued(problem) && now.is_within(DECISION_MEMORY, until),
        };
        let unfinished: HashSet<_> = report.problems.iter().filter(may_go_on).map(|one| &one.incident).collect();
        let needed = report.problems.iter().filter(|problem| unfinished.contains(&problem.incident));
        let needed: HashSet<_> = needed.map(|problem| &problem.id).collect();
        self.earlier.retain(|id, _| needed.contains(id));
        report.suggesting_backups(&replay.evidence)
    }

    /// Gives each problem whose start this replay lacks the ID, start and cause that were known before.
    fn continue_inherited(&mut self, problems: &mut [Problem]) {
        // An older ledger can have several problems for one outage. The oldest of them goes on.
        self.inherited.sort_by_key(|known| std::cmp::Reverse(known.since.index));
        let mut inherited: HashMap<_, _> = self.inherited.drain(..).map(|known| (known.key(), known)).collect();
        for problem in problems {
            if !inherited.is_empty()
                && (problem.since.index <= self.base || problem.since.or_earlier)
                && let Some(known) = inherited.remove(&problem.key())
            {
                self.continued.insert(problem.id.clone(), known);
            }
            if let Some(known) = self.continued.get(&problem.id) {
                *problem = known.continued(problem);
            }
        }
    }
}

fn by_id(problem: Problem) -> (String, Problem) {
    (problem.id.clone(), problem)
}
