//! Allocations that their group needs run, but fail a health check now.

use super::support::unsound_check::UnsoundCheck;
use super::*;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CheckFailing(pub(crate) UnsoundCheck);

impl Check for CheckFailing {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::ExplainsShortfall,
        plural: Some(PluralPhrase { present: "fail a health check", past: "failed a health check" }),
        ..CheckInfo::new("check_failing")
    };
    const GATE: GateRole = GateRole::JudgedByAllocations;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let allocs: Vec<_> = job.failing_checks().filter(|alloc| job.is_group_short(*alloc)).collect();
        let first = *allocs.first()?;
        let check = UnsoundCheck::of(job, &allocs)?;
        found(move || {
            // An allocation that passed its deployment stays healthy for Nomad, which a setting explains.
            let healthy = allocs.iter().find(|alloc| check.kind.is_about_job() && alloc.is_healthy() == Some(true));
            job.diagnose_checks(first, &allocs, CheckFailing(check))
                .effect(SymptomEffect::Stuck)
                .decided_by(healthy.and_then(|alloc| job.setting_of(*alloc, NomadReaction::OverlooksCheck)))
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!("{} a health check", tense.pick("fails", "failed"))
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        Some(self.0.words(wording.tense))
    }

    fn has_answer_in_reason(&self) -> bool {
        !self.0.kind.is_about_job()
    }
}
