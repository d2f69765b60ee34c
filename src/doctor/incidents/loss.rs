//! Ranks problems and incidents by how much has been lost.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::doctor::problems::record::ProblemRecord;
use crate::doctor::types::terms::{ProblemObject, ProblemSeverity};

/// What kind of loss a problem is. The worst sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LossLevel {
    /// The servers may lose their quorum, without which no job can be repaired.
    Quorum,
    /// A job that worked has a group in which nothing runs steadily.
    Down,
    /// Something that worked has any other error.
    Degraded,
    NeverWorked,
    /// A summary misleads its readers, but no work is lost.
    WrongCount,
    Warning,
}

/// The greatest loss sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct IncidentLoss {
    level: LossLevel,
    jobs_down: Reverse<usize>,
    missing_allocations: Reverse<i64>,
    objects: Reverse<usize>,
}

/// What one object has lost. The greatest loss sorts first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ObjectLoss {
    level: LossLevel,
    missing: Reverse<i64>,
}

impl LossLevel {
    pub fn of(problem: &ProblemRecord) -> Self {
        match problem.severity {
            ProblemSeverity::Warning => LossLevel::Warning,
            ProblemSeverity::Error if problem.object_kind == ProblemObject::Servers => LossLevel::Quorum,
            ProblemSeverity::Error if problem.is_wrong_count() => LossLevel::WrongCount,
            ProblemSeverity::Error if problem.never_worked => LossLevel::NeverWorked,
            ProblemSeverity::Error if problem.outage => LossLevel::Down,
            ProblemSeverity::Error => LossLevel::Degraded,
        }
    }
}

impl IncidentLoss {
    /// Returns `None` if no problem is open. A job with several problems counts once.
    pub fn of<'p>(problems: impl Iterator<Item = &'p ProblemRecord>) -> Option<Self> {
        let mut objects = BTreeMap::new();
        for problem in problems.filter(|problem| problem.open) {
            let loss = ObjectLoss { level: LossLevel::of(problem), missing: Reverse(missing_allocations(problem)) };
            let worst = objects.entry((problem.object_kind, &problem.namespace, &problem.object)).or_insert(loss);
            *worst = loss.min(*worst);
        }
        let level = objects.values().map(|loss| loss.level).min()?;
        // What never worked adds nothing to the loss of what did.
        let lost = objects.values().filter(|loss| loss.level == level || loss.level != LossLevel::NeverWorked);
        Some(IncidentLoss {
            level,
            jobs_down: Reverse(objects.values().filter(|loss| loss.level == LossLevel::Down).count()),
            missing_allocations: Reverse(lost.map(|loss| loss.missing.0).fold(0, i64::saturating_add)),
            objects: Reverse(objects.len()),
        })
    }
}

/// A job that has no number to keep up, or whose allocations all run between two crashes, counts as lacking one.
fn missing_allocations(problem: &ProblemRecord) -> i64 {
    if problem.object_kind != ProblemObject::Job || problem.is_wrong_count() {
        return 0;
    }
    problem.working_count().map_or(0, |working_count| working_count.wanted.saturating_sub(working_count.running)).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::health::Mark;
    use crate::doctor::checks::CheckId;
    use crate::doctor::problems::check::ProblemCheck;
    use crate::fsm::table::RowKey;

    #[test]
    fn a_wrong_count_ranks_below_a_job_that_has_never_worked() {
        let problem = |check: ProblemCheck| {
            ProblemRecord::new(check, ProblemObject::Job, &RowKey::new("default", "web"), Mark::default())
        };
        let down = ProblemRecord { never_worked: true, outage: true, ..problem(CheckId::CrashLoop.into()) };
        assert!(LossLevel::of(&down) < LossLevel::of(&problem(ProblemCheck::WrongCount)));
    }
}
