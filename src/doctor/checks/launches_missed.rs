//! A periodic job was due, and was not launched although no earlier run was in its way.

use super::*;
use crate::cluster::model::schedule::PeriodicModel;
use crate::fsm::table::TableName;

/// A schedule can be due every second, so the count of launches stops here.
pub const MOST_COUNTED: usize = 100;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LaunchesMissed {
    count: usize,
}

impl Check for LaunchesMissed {
    const INFO: CheckInfo = CheckInfo {
        plural: Some(PluralPhrase { present: "miss launches", past: "missed launches" }),
        ..CheckInfo::new("launches_missed")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let cluster = job.cluster;
        let row = job.row;
        if !job.is_scheduled() {
            return None;
        }
        let periodic = job.model()?.periodic();
        if periodic.prohibits_overlap() && job.tracked.runs().live_launch.is_some() {
            return None;
        }
        let mark = |time| Mark { time: Some(time), ..cluster.by_now() };
        let mut due = due_launches(job, periodic);
        let since = mark(due.next()?);
        if !cluster.has_passed(TIME_TO_CATCH_UP, since) {
            return None;
        }
        let missed = due.take_while(move |time| cluster.has_passed(TIME_TO_LAUNCH, mark(*time)));
        found(move || {
            let count = 1 + missed.take(MOST_COUNTED - 1).count();
            Diagnosis::new(since, LaunchesMissed { count })
                .effect(SymptomEffect::delay(since))
                .magnitude(count)
                .with_error(SharedError::exact("the leader did not launch them on schedule"))
                .next_nomad("job status", &row.key.namespace, &row.key.id)
        })
    }

    fn words(&self, _: Tense) -> String {
        format!("missed {} of its schedule", launches(self.count, false))
    }
}

/// Returns the times of the schedule that have had no launch yet, apart from those that an earlier run blocked.
pub fn due_launches(job: &CheckedJob<'_>, periodic: PeriodicModel<'_>) -> impl Iterator<Item = Timestamp> + use<> {
    let overlap_changed = if periodic.prohibits_overlap() { job.tracked.runs().overlap_changed } else { None };
    unmade_launches(job, periodic, overlap_changed.and_then(|at| at.time).unwrap_or(Timestamp::UNIX_EPOCH))
}

/// Returns the times of the schedule after the last launch, and after `earliest`. There are none if the evidence lacks
/// that launch, or has no time for the job.
pub fn unmade_launches(
    job: &CheckedJob<'_>,
    periodic: PeriodicModel<'_>,
    earliest: Timestamp,
) -> impl Iterator<Item = Timestamp> + use<> {
    start_of_schedule(job, earliest).map(|start| periodic.launches_after(start)).into_iter().flatten()
}

/// Returns the latest of `earliest`, the last launch, the last restore and the last update of the job. Before that
/// update, another schedule may have applied.
fn start_of_schedule(job: &CheckedJob<'_>, earliest: Timestamp) -> Option<Timestamp> {
    let state = &job.cluster.state;
    let row = state.row(TableName::PeriodicLaunches, &job.row.key);
    if row.is_none() && !state.has_all_of(TableName::PeriodicLaunches, &job.row.key) {
        return None;
    }
    let last_launch = row.and_then(|row| *row.launch()?);
    let launched = last_launch.and_then(|time| Mark::of_go_time(job.row.indexes.modify, time).time);
    let restored = job.cluster.tracker.restored.and_then(|at| at.time);
    let updated = job.tracked.submitted.time?;
    [launched, restored].into_iter().flatten().chain([updated, earliest]).max()
}

/// Returns words such as `at least 3 launches`.
pub fn launches(count: usize, is_partial: bool) -> String {
    let bound = if is_partial || count == MOST_COUNTED { "at least " } else { "" };
    format!("{bound}{count} {}", if count == 1 { "launch" } else { "launches" })
}
