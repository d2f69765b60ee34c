//! A periodic job with `prohibit_overlap` skips launches while an earlier run goes on.
//!
//! A skipped launch writes no entry, so the schedule has to show it.

use jiff::SignedDuration;

use super::support::schedule::WrittenSchedule;
use super::*;
use crate::cluster::health::evals::StatusHold;
use crate::cluster::model::schedule::PeriodicModel;
use crate::fsm::row::Job;
use crate::types::ChildId;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LaunchesBlocked {
    /// How many launches were skipped.
    count: usize,
    /// True if the job was updated during the run. The launches that were due before that are not counted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_partial: bool,
    /// The last part of the ID of the run that is in the way.
    run: String,
    /// The status of that run.
    status: String,
    /// `None` if an older release stored the symptom.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    schedule: Option<WrittenSchedule>,
}

impl Check for LaunchesBlocked {
    const INFO: CheckInfo = CheckInfo { rank: CheckRank::Result, ..CheckInfo::new("launches_blocked") };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let cluster = job.cluster;
        let key = &job.row.key;
        if job.row.periodic != Some(true) || job.row.stop {
            return None;
        }
        let runs = job.tracked.runs();
        // The entry that ends a run can be the first to show that it has blocked a launch.
        let ended = if job.open.is_looking_back { runs.launch_ended_at(cluster.now) } else { None };
        let (child, live_since) = match ended {
            Some(ended) => (&ended.child, ended.live_since),
            None => (runs.live_launch.as_ref()?, runs.overlap_changed),
        };
        let child = cluster.state.job(child)?;
        let id = ChildId::parse(&child.key.id)?;
        let launched = Timestamp::from_second(id.scheduled_second()?).ok()?;
        let since = Mark { time: Some(launched), ..Mark::at(child.indexes.create, 0) };
        let periodic = job.model()?.periodic();
        if !periodic.prohibits_overlap() {
            return None;
        }
        // Launches count from the launch of the run, or from the moment since which it has been in the way.
        let start = live_since.and_then(|at| at.time).map_or(launched, |time| time.max(launched));
        let mut due =
            launches_missed::unmade_launches(job, periodic, start).map(move |time| Mark { time: Some(time), ..since });
        if !cluster.has_passed(TIME_TO_LAUNCH, due.next()?) {
            return None;
        }
        found(move || {
            // Once the run has ended, it is known to have blocked every launch that was due before its end.
            let margin = if ended.is_some() { SignedDuration::ZERO } else { TIME_TO_LAUNCH };
            let skipped = due.take_while(|due| cluster.has_passed(margin, *due));
            let count = 1 + skipped.take(launches_missed::MOST_COUNTED - 1).count();
            // A finished run can be started again, and blocks launches only from then on.
            let since = if has_finished_before(child, cluster) { live_since.unwrap_or(since) } else { since };
            let status = if ended.is_some() { "under way".to_owned() } else { child.status.to_string() };
            let schedule = Some(WrittenSchedule::of(periodic));
            let is_partial = job.tracked.submitted.time > Some(start);
            let symptom = LaunchesBlocked { count, is_partial, run: id.name.to_owned(), status, schedule };
            let diagnosis = Diagnosis::new(since, symptom)
                .magnitude(count)
                .effect(SymptomEffect::SkippedLaunches(count))
                .in_child(&child.key)
                .next_nomad("job status", &key.namespace, &child.key.id);
            with_cause(diagnosis, job, child, periodic)
        })
    }

    fn words(&self, _: Tense) -> String {
        format!("skipped {}", launches_missed::launches(self.count, self.is_partial))
    }

    fn reason(&self, Wording { tense, .. }: Wording) -> Option<String> {
        let schedule = self
            .schedule
            .as_ref()
            .map(|schedule| format!("; its schedule {} {schedule}", tense.is()))
            .unwrap_or_default();
        Some(format!("it prohibits overlap, and {} {} still {}{schedule}", self.run, tense.is(), self.status))
    }
}

/// Says why the run does not end. If that changes, the new reason makes the doctor look for the cause again.
fn with_cause<'e>(
    diagnosis: Diagnosis<'e>,
    job: &'e CheckedJob<'e>,
    child: &'e Job,
    periodic: PeriodicModel<'_>,
) -> Diagnosis<'e> {
    let cluster = job.cluster;
    let run = CheckedJob::new(cluster, child);
    if let Some(hold) = blocking_hold(job, &run, periodic) {
        let reason = hold.evaluation.to_string();
        let diagnosis = diagnosis.in_eval(&hold.evaluation).for_reason(reason);
        return diagnosis.set_by(move || run.act_of_hold(hold));
    }
    // The end of the run also removes what held it, so the problem keeps the reason that it had.
    let diagnosis = if job.open.is_looking_back { diagnosis } else { diagnosis.for_reason("it goes on".to_owned()) };
    if let Some(pause) = &cluster.tracker.scheduler.paused
        && cluster.state.allocs_of(&child.key).next().is_none()
    {
        return diagnosis.set_by(move || Some(cluster.switch(pause, scheduler_paused::SETTING)));
    }
    match cluster.health.revived(child) {
        Some(revived) => {
            diagnosis.set_by(move || Some(cluster.event(revived.restore, ChangedObject::Cluster, ActChange::Restored)))
        }
        None => diagnosis.about(job, JobCauseQuery::BlockingRun(child)),
    }
}

/// Returns the evaluation that keeps an ended run pending, if a launch has been due since the run ended.
fn blocking_hold(job: &CheckedJob<'_>, run: &CheckedJob<'_>, periodic: PeriodicModel<'_>) -> Option<StatusHold> {
    let hold = run.status_hold()?;
    let end = run.held_since()?;
    let due = launches_missed::unmade_launches(job, periodic, end.time?).next()?;
    job.cluster.has_passed(TIME_TO_LAUNCH, Mark { time: Some(due), ..end }).then_some(hold)
}

/// Returns true if a later run has succeeded. This one must then have ended, and been started again.
fn has_finished_before(child: &Job, cluster: &ClusterView<'_>) -> bool {
    let parent = child.parent().map(|parent| cluster.health.job(&parent));
    parent.is_some_and(|parent| parent.runs().last_success > child.indexes.create)
}
