//! An allocation runs, but one of its Nomad services is not registered, so other jobs cannot find it.

use super::*;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ServiceUnregistered {
    service: String,
    /// The short IDs of the allocations that lack its registration.
    pub allocs: NameList,
}

impl Check for ServiceUnregistered {
    const INFO: CheckInfo = CheckInfo {
        plural: Some(PluralPhrase { present: "lack a service registration", past: "lacked a service registration" }),
        ..CheckInfo::new("service_unregistered")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let mut missing = job.all_missing_registrations().into_iter();
        let first = missing.next()?;
        found(move || {
            let others = missing.filter(|other| other.service == first.service).map(|other| other.alloc.row);
            let allocs: Vec<_> = others.chain([first.alloc.row]).collect();
            let names = NameList::of(allocs.iter().map(|alloc| short(&alloc.id)));
            Diagnosis::new(first.since, ServiceUnregistered { service: first.service.to_owned(), allocs: names })
                .effect(SymptomEffect::delay(first.since))
                .magnitude(allocs.len())
                .in_allocs(allocs)
                .next_why(&first.alloc.row.id)
                .set_by(move || first.deletion)
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!("{} a registration of its service {}", tense.pick("lacks", "lacked"), self.service)
    }

    fn reason(&self, Wording { tense, .. }: Wording) -> Option<String> {
        let noun = if self.allocs.len() == 1 { "allocation" } else { "allocations" };
        Some(format!("other jobs {} find the running {noun} {}", tense.pick("cannot", "could not"), self.allocs))
    }
}
