//! The servers refuse to register, scale and dispatch jobs.

use super::*;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RegistrationRejected;

impl Check for RegistrationRejected {
    const INFO: CheckInfo = CheckInfo {
        is_restated_by: |act| matches!(act, ActChange::SwitchedOn { .. }),
        ..CheckInfo::new("registration_rejected")
    };
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Never,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn scheduler<'e>(cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        let switch = cluster.tracker.scheduler.rejecting.as_ref()?;
        found(move || {
            Diagnosis::new(switch.at, RegistrationRejected)
                .set_by(|| Some(cluster.switch(switch, "RejectJobRegistration")))
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!("{} job registration, except with a management token", tense.pick("rejects", "rejected"))
    }
}
