//! The diagnosis of a log that is being followed.
//!
//! A doctor forgets the problems that have ended, and a new replay begins later than the last one did. Either would
//! give an open incident another ID. So the watch remembers the ended problems, and has each new doctor adopt the open
//! ones.
//!
//! Between entries, it examines what has become due on a copy of the open problems. The doctor itself moves only with
//! entries, so a ledger does not depend on when its log was read.

mod quiet;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::PathBuf;
use std::time::Instant;

use super::episodes::{DescriptionSource, RecordedProblems};
use super::problems::identity::{ProblemKey, assign_ids};
use super::problems::problem::Problem;
use super::problems::record::ProblemRecord;
use super::problems::wrong_count;
use super::view::report::DoctorReport;
use super::{Doctor, advice, incidents};
use crate::audit::fault::Fault;
use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::DECISION_MEMORY;
use crate::replay::Replay;
use crate::replay::follow::StartCause;
use crate::types::Index;
use quiet::{QuietClock, QuietTime};

/// Makes one report after another on a growing log, in which each incident keeps its ID.
pub struct IncidentWatch {
    /// The path of the log, for suggested commands.
    path: PathBuf,
    /// The ended problems of the incidents that are open, or that a later problem can still continue. It also has those
    /// on which the repair of an open problem rests.
    earlier: BTreeMap<String, ProblemRecord>,
    /// The open problems of the last report.
    open: Vec<ProblemRecord>,
    /// The open problems of the last replay, until the doctor of this one has adopted them.
    recorded: Option<RecordedProblems>,
    /// The wrong counts that were open when the last replay ended. An audit from a later snapshot lacks their starts.
    wrong_counts: HashMap<ProblemKey, ProblemRecord>,
    /// The entry of the last report.
    reported: Index,
    clock: Option<QuietClock>,
}

impl IncidentWatch {
    pub fn new(path: PathBuf) -> Self {
        IncidentWatch {
            path,
            earlier: BTreeMap::new(),
            open: Vec::new(),
            recorded: None,
            wrong_counts: HashMap::new(),
            reported: Index(0),
            clock: None,
        }
    }

    /// Prepares for the doctor of a new replay.
    pub fn start_over(&mut self, cause: StartCause, replay: &Replay) {
        let known_through = match cause {
            StartCause::Replaced => Index(0),
            StartCause::Overwritten(first) => self.reported.min(first.prev()),
            _ => self.reported,
        };
        let mut open = self.recorded.take().map_or_else(|| std::mem::take(&mut self.open), |waiting| waiting.problems);
        open.retain(|problem| problem.since.index <= known_through);
        self.earlier.retain(|_, problem| problem.closed().is_some_and(|closed| closed <= known_through));
        let (wrong_counts, problems): (Vec<_>, _) = open.into_iter().partition(|problem| problem.is_wrong_count());
        self.wrong_counts = wrong_counts.into_iter().map(|problem| (problem.key(), problem)).collect();
        let handed_over = known_through.max(replay.base.index());
        self.recorded = Some(RecordedProblems { problems, known_through, handed_over });
    }

    /// Takes the ended problems of a ledger, in place of all that the watch remembers of earlier replays.
    pub(crate) fn inherit(&mut self, mut ended: Vec<ProblemRecord>) {
        assign_ids(&mut ended);
        self.earlier = ended.into_iter().map(by_id).collect();
        self.recorded = None;
        self.wrong_counts.clear();
    }

    /// Returns the report at the doctor's last entry, and makes the doctor forget its resolved problems.
    pub fn diagnose(&mut self, doctor: &mut Doctor<'_>, faults: &[Fault], replay: &Replay) -> DoctorReport {
        if let Some(recorded) = self.recorded.take().filter(|recorded| recorded.known_through > Index(0)) {
            doctor.adopt(recorded, replay.state());
        }
        let report = self.report(doctor, Vec::new(), faults.iter().map(wrong_count::problem), replay);
        doctor.forget_resolved();
        report
    }

    /// Returns the report at the doctor's last entry. `problems` are those that have ended since the last report, if
    /// the doctor has already forgotten them.
    pub(crate) fn report(
        &mut self,
        doctor: &Doctor<'_>,
        mut problems: Vec<ProblemRecord>,
        wrong_counts: impl Iterator<Item = ProblemRecord>,
        replay: &Replay,
    ) -> DoctorReport {
        // After a hole that no snapshot bridges, the state is not that of the last entry.
        let is_current = replay.reached.index == replay.range.1;
        let quiet = if is_current {
            QuietClock::read(&mut self.clock, doctor.now(), Instant::now())
        } else {
            QuietTime::default()
        };
        let now = doctor.now().after(quiet.passed);
        problems.extend(doctor.problems_after(quiet.known, replay.state(), DescriptionSource::Revisions));
        problems.extend(wrong_counts.map(|problem| match self.wrong_counts.get(&problem.key()) {
            Some(known) if problem.since.or_earlier => known.continued(&problem),
            _ => problem.identified(),
        }));
        self.reported = doctor.now().index;
        let ended;
        (self.open, ended) = problems.into_iter().partition(|problem| problem.open);
        self.earlier.extend(ended.into_iter().map(by_id));
        for problem in &self.open {
            self.earlier.remove(&problem.id);
        }
        let all = self.open.iter().chain(self.earlier.values()).cloned().collect();
        let report = DoctorReport::of_records(all, now, replay.reached.is_sure() && doctor.is_complete(), &self.path);
        self.forget_unneeded(&report, now);
        report.suggesting_log(replay)
    }

    /// Forgets the ended problems on which neither an incident nor a repair in the next report can depend.
    fn forget_unneeded(&mut self, report: &DoctorReport, now: Mark) {
        let may_go_on = |problem: &&Problem| match problem.until {
            None => problem.open,
            Some(until) => incidents::can_be_continued(&problem.record) && now.is_within(DECISION_MEMORY, until),
        };
        let unfinished: HashSet<_> =
            report.problems.iter().filter(may_go_on).map(|problem| &problem.incident).collect();
        let members = report.problems.iter().filter(|problem| unfinished.contains(&problem.incident));
        let recoveries = advice::recoveries(report.problems.iter().map(|problem| &problem.record));
        let needed: HashSet<_> = members.map(|problem| &problem.id).chain(&recoveries).collect();
        self.earlier.retain(|id, _| needed.contains(id));
    }
}

fn by_id(problem: ProblemRecord) -> (String, ProblemRecord) {
    (problem.id.clone(), problem)
}
