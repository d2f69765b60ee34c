//! raftscope cannot tell when a periodic job is due, so it cannot tell whether launches are missing.

use super::*;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ScheduleUnreadable;

impl Check for ScheduleUnreadable {
    const INFO: CheckInfo = CheckInfo::new("schedule_unreadable");
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Never,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        if !job.is_scheduled() || job.model()?.periodic().is_readable() {
            return None;
        }
        found(move || {
            let key = &job.row.key;
            Diagnosis::new(job.tracked.submitted, ScheduleUnreadable).next_nomad("job status", &key.namespace, &key.id)
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!(
            "{} a schedule that raftscope cannot read, so its launches {} not checked",
            tense.has(),
            tense.pick("are", "were")
        )
    }
}
