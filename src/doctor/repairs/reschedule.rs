//! Failed allocations need not wait for their next attempt if what broke them has been undone.

use super::ProblemRepair;
use crate::doctor::Problem;
use crate::doctor::checked_job::CheckedJob;

pub(super) fn find<'e>(job: &'e CheckedJob<'e>, problem: &Problem) -> Option<ProblemRepair> {
    problem.cause.as_ref().filter(|_| false).map(|_| ProblemRepair::reschedule(&job.row.key))
}
