//! A voter has left the raft configuration, and those that remain can tolerate fewer failures.

use super::*;
use crate::doctor::cluster::tracker::voters::{VoterLoss, VoterRemoval, WITHOUT_RESERVE};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct VoterLost {
    /// The addresses of the voters that have left.
    addresses: NameList,
    /// How many voters remain.
    voters: usize,
    /// This is `None` if the entry at which the problem began has removed all of these voters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    removals: Option<NameList<VoterRemoval>>,
}

impl Symptom {
    /// Returns true if the symptom is a loss of voters that this change in their number ends.
    pub fn ends_with_voters(&self, change: isize) -> bool {
        let Symptom::VoterLost(lost) = self else { return false };
        lost.loss(Mark::default()).is_over(lost.voters.saturating_add_signed(change))
    }
}

impl VoterLost {
    fn loss(&self, since: Mark) -> VoterLoss {
        let addresses = self.addresses.shown().cloned().collect();
        let removals = self.removals.iter().flat_map(NameList::shown).cloned().collect();
        VoterLoss { since, addresses, before: self.voters + self.addresses.len(), removals }
    }
}

impl Check for VoterLost {
    const INFO: CheckInfo = CheckInfo::new("voter_lost");
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSigns(|_| vec![EndingSign::VotersRestored, EndingSign::Gap]),
        reload: Some(reload),
    };

    fn servers<'e>(cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        let voters = cluster.tracker.voters.count();
        let loss = cluster.tracker.voters.loss.as_ref()?;
        found(move || {
            let has_later_removal = loss.removals.iter().any(|removal| removal.entry != loss.since.index);
            let removals = has_later_removal.then(|| NameList::of(loss.removals.iter().cloned()));
            let symptom = VoterLost { addresses: NameList::of(loss.addresses.iter().cloned()), voters, removals };
            Diagnosis::new(loss.since, symptom)
                .effect(SymptomEffect::VotersLeft(voters))
                .magnitude(loss.addresses.len())
                // The cluster may have no leader to answer.
                .next_nomad("operator raft list-peers -stale", "", "")
        })
    }

    fn words(&self, tense: Tense) -> String {
        let noun = if self.addresses.len() == 1 { "voter" } else { "voters" };
        let risk = if self.voters <= WITHOUT_RESERVE {
            format!("; one more failure {} the cluster", tense.pick("stops", "would have stopped"))
        } else {
            String::new()
        };
        let left = counted(self.voters, "voter");
        format!("lost the {noun} {}, and {} {left} left{risk}", self.addresses, tense.pick("have", "had"))
    }

    fn reason(&self, _: Wording) -> Option<String> {
        Some(self.removals.as_ref()?.words(|removal| format!("entry {} removed {}", removal.entry, removal.address)))
    }

    fn outlasts_collection(cluster: &ClusterView<'_>) -> bool {
        cluster.tracker.voters.count() <= WITHOUT_RESERVE
    }
}

/// A snapshot shows who the voters are, but not that there have been more.
fn reload(recorded: RecordedSymptom<'_>, tracker: &mut Tracker) {
    if let Symptom::VoterLost(lost) = recorded.symptom {
        tracker.voters.reload(lost.loss(recorded.since));
    }
}
