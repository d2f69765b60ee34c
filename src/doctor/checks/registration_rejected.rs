//! The servers refuse to register, scale and dispatch jobs.

use super::*;

pub struct RegistrationRejected;

impl Check for RegistrationRejected {
    fn name(&self) -> &'static str {
        "registration_rejected"
    }

    #[cfg(test)]
    fn manual(&self) -> ManualRow {
        ManualRow { finds: "`RejectJobRegistration`", severity: ManualSeverity::Warning }
    }

    fn scheduler<'e>(&self, cluster: &'e ClusterView<'e>) -> Option<Symptom<'e>> {
        let switch = cluster.tracker.scheduler.rejecting.as_ref()?;
        symptom(move || {
            Diagnosis::warning(switch.at, |t| {
                format!("{} job registration, except with a management token", t.pick("rejects", "rejected"))
            })
            .because(|| Some(cluster.switch(switch, "RejectJobRegistration")))
            .next("nomad operator scheduler set-config -reject-job-registration=false")
        })
    }
}
