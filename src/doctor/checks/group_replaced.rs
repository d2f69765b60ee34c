//! A new version has renamed a group. To Nomad that is a new group, so it stops the old one without a rolling update.

use super::*;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct GroupReplaced {
    /// The former name of the group.
    old: String,
    new: String,
}

impl Check for GroupReplaced {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::ExplainsShortfall,
        noun: Some("replacement of the group"),
        family: CheckFamily::Replacement,
        ..CheckInfo::new("group_replaced")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let outage = interrupted::outages_to_list(job).find(|outage| outage.replaced_group.is_some())?;
        let symptom =
            GroupReplaced { old: outage.replaced_group.as_deref()?.to_owned(), new: outage.group.to_string() };
        found(move || {
            let entry = outage.since.index;
            let previous = job.history().current_at(entry).and_then(|renamed| renamed.number().checked_sub(1));
            Diagnosis::new(outage.since, symptom)
                .about(job, previous.map(|version| JobCauseQuery::Replacement { version, entry }))
        })
    }

    fn words(&self, _: Tense) -> String {
        format!("had its group {} renamed to {}", self.old, self.new)
    }

    fn reason(&self, _: Wording) -> Option<String> {
        Some("Nomad treats that as a new group, so it stopped all old allocations at once".to_owned())
    }
}
