//! A periodic job was due, and was not launched although no earlier run was in its way.

use jiff::Timestamp;

use super::*;
use crate::acts::schedule::launches_after;
use crate::fsm::table::TableName;
use crate::rows::Row;

pub const MOST_COUNTED: usize = 100;
/// A new leader makes up for a launch soon after its election.
const LEEWAY: i64 = 30 * SECOND;

pub struct LaunchesMissed;

impl Check for LaunchesMissed {
    fn name(&self) -> &'static str {
        "launches_missed"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow {
            finds: "a periodic launch that is 30 seconds late for another reason than overlap",
            severity: ManualSeverity::WarningIf("it has lasted for less than 5 minutes"),
        }
    }

    fn of_several(&self, tense: Tense) -> Option<&'static str> {
        Some(tense.pick("miss launches", "missed launches"))
    }

    fn job<'e>(&self, job: &'e CheckedJob<'e>) -> Option<Symptom<'e>> {
        let (cluster, row) = (job.cluster, job.row);
        if row.periodic != Some(true) || row.stop || row.parameterized_block != row.dispatched {
            return None;
        }
        let spec = job.spec();
        if prohibits_overlap(&spec) && job.tracked.live_launch.is_some() {
            return None;
        }
        let mark = |time| Mark { time: Some(time), ..cluster.by_now() };
        let mut due = unmade_launches(job, &spec, Timestamp::UNIX_EPOCH);
        let since = Some(mark(due.next()?)).filter(|first| cluster.has_passed(LEEWAY, *first))?;
        let missed = due.take_while(move |time| cluster.has_passed(SECOND, mark(*time)));
        symptom(move || {
            let count = 1 + missed.take(MOST_COUNTED - 1).count();
            Diagnosis::error(since, move |_| format!("missed {} of its schedule", launches(count)))
                .warning_if(!cluster.has_passed(TO_FAIL, since))
                .extent(count)
                .with_error(SharedError::exact("the leader did not launch them on schedule"))
                .next_nomad("job status", &row.key.namespace, &row.key.id)
        })
    }
}

fn prohibits_overlap(spec: &Row) -> bool {
    spec["Periodic"]["ProhibitOverlap"] == Row::Bool(true)
}

/// The times of the schedule after the last launch, and after `earliest`. None if the evidence has no time for the job.
pub fn unmade_launches(
    job: &CheckedJob<'_>,
    spec: &Row,
    earliest: Timestamp,
) -> impl Iterator<Item = Timestamp> + use<> {
    let last = job.cluster.state.row(TableName::PeriodicLaunches, &job.row.key).and_then(|row| *row.launch()?);
    let launched = last.and_then(|time| Mark::of_go_time(job.row.indexes.modify, time).time);
    let overlap_changed = job.tracked.overlap_changed.filter(|_| prohibits_overlap(spec)).and_then(|at| at.time);
    let restored = job.cluster.tracker.restored.and_then(|at| at.time);
    // Before the last update, another schedule may have applied.
    let start = job.tracked.submitted.time.map(|updated| {
        [launched, overlap_changed, restored].into_iter().flatten().fold(updated.max(earliest), Timestamp::max)
    });
    start.map(|start| launches_after(&spec["Periodic"], start)).into_iter().flatten()
}

pub fn launches(count: usize) -> String {
    match count {
        1 => "1 launch".to_owned(),
        MOST_COUNTED => format!("at least {count} launches"),
        _ => format!("{count} launches"),
    }
}
