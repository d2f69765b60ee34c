//! Decides what a run does with one entry. It reads and writes nothing.
//!
//! A *run* merges one copy of the log into the ledger. Its plan (`plan.rs`) knows only which ranges each copy has, so
//! it cannot foresee an entry whose content differs from the ledger's, or the counts that follow from one. The decision
//! therefore follows the plan only where both copies agree, or where something else explains their difference.

use super::plan::{RangeActions, RowAction};

/// All that the decision about a replayed entry depends on.
#[derive(Clone, Copy)]
pub(super) struct EntryFacts {
    /// This is `None` if the ledger lacks the entry.
    pub stored: Option<StoredEntryFacts>,
    pub outcome: ReplayOutcome,
    /// True if the entry is too large to be one of those with which every cluster begins.
    pub identifies_cluster: bool,
    pub copy: CopyFacts,
}

/// How the entry compares with the one that the ledger has from the same leader.
#[derive(Clone, Copy)]
pub(super) struct StoredEntryFacts {
    /// True if the bytes differ. One copy is then damaged, or was printed as JSON.
    pub has_other_bytes: bool,
    pub effect: EffectComparison,
    /// What the plan says of the entry's range.
    pub planned: RangeActions,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum EffectComparison {
    /// No earlier run has replayed the entry, so there is nothing to compare.
    Unknown,
    /// The effect is the same, or the decision [does not depend on it](CopyFacts::needs_comparison).
    Same,
    /// The effect differs, but other rules, lost entries or a missing snapshot can be the reason.
    Explained,
    /// The effect differs, and nothing but damage to one of the copies explains that.
    Unexplained,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ReplayOutcome {
    /// The entry is empty or cannot be decoded.
    Unreadable,
    Refused,
    Other,
}

/// What the run knows of its copy before this entry.
#[derive(Clone, Copy, Default)]
pub(super) struct CopyFacts {
    /// True if the log was printed as JSON, which lacks the leader's times and can hide secrets.
    pub is_json: bool,
    /// False if the copy is damaged or is replayed under other rules, so that the ledger's replay may be better.
    pub is_trusted: bool,
    /// True if an earlier entry has had other bytes than the ledger's.
    pub has_other_bytes: bool,
    /// True if an earlier effect was [`EffectComparison::Explained`]. Later differences can follow from that one.
    pub has_explained_difference: bool,
    /// True if the run has corrected an entry or a state on which the ledger's next rows rest.
    pub is_correcting: bool,
}

impl CopyFacts {
    /// Returns false if the decision is the same whether or not the entry has the stored effect.
    pub fn needs_comparison(self) -> bool {
        !self.is_correcting && !self.has_explained_difference
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct EntryDecision {
    pub actions: RangeActions,
    /// The action for the specifications that the entry submits.
    pub specs: RowAction,
    /// True if the ledger's row is to describe this copy's bytes, even if it keeps its outcome.
    pub replaces_bytes: bool,
    pub conclusion: Conclusion,
    pub cluster: ClusterSign,
}

/// What the entry shows about the run's copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Conclusion {
    Nothing,
    /// The ledger has the entry, and this copy has bytes in its place that cannot be read.
    CopyIsDamaged,
    /// The replay has departed from the ledger's rows for another reason than the entry's content.
    DifferenceIsExplained,
    /// The copies disagree on the entry. Nothing shows which of them is intact, so the later one wins.
    Disputed,
}

/// What the entry shows about the cluster that the copy belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClusterSign {
    Nothing,
    /// Other bytes have the same effect, so this is probably the same entry in another encoding.
    LikelySame,
    /// Other bytes have another effect. Only a common cluster ID can now show that the cluster is the same.
    Doubtful,
}

pub(super) fn decide(facts: EntryFacts) -> EntryDecision {
    let Some(stored) = facts.stored else { return EntryDecision::of(RangeActions::ADD) };
    let mut decision = decide_rows(facts, stored);
    if !stored.has_other_bytes {
        return decision;
    }
    // JSON can hide the secrets in a specification, so the server's own bytes win unless the copies disagree.
    if !facts.copy.is_json && decision.actions.acts != RowAction::Keep {
        decision.replaces_bytes = true;
        decision.specs = RowAction::Replace;
    } else if stored.effect == EffectComparison::Unknown && facts.outcome != ReplayOutcome::Refused {
        decision.specs = RowAction::Keep;
    }
    decision
}

/// Decides on the counts and the acts of an entry that the ledger has. The first rule that applies wins.
fn decide_rows(facts: EntryFacts, stored: StoredEntryFacts) -> EntryDecision {
    use RangeActions as Actions;
    let copy = facts.copy;
    let has_other_bytes = copy.has_other_bytes || stored.has_other_bytes;
    let sign_of_difference = if has_other_bytes { ClusterSign::Doubtful } else { ClusterSign::Nothing };
    match stored.effect {
        _ if stored.has_other_bytes && facts.outcome == ReplayOutcome::Unreadable => {
            EntryDecision::of(Actions::KEEP).showing(Conclusion::CopyIsDamaged, ClusterSign::Doubtful)
        }
        _ if copy.is_correcting => EntryDecision::of(Actions::REPLACE),
        EffectComparison::Unknown if stored.has_other_bytes => EntryDecision::of(Actions::REPLACE),
        EffectComparison::Unknown => EntryDecision::of(stored.planned),
        _ if copy.has_explained_difference => EntryDecision::of(stored.planned),
        EffectComparison::Explained => {
            EntryDecision::of(stored.planned).showing(Conclusion::DifferenceIsExplained, sign_of_difference)
        }
        EffectComparison::Unexplained => {
            EntryDecision::of(Actions::REPLACE).showing(Conclusion::Disputed, sign_of_difference)
        }
        EffectComparison::Same => {
            // The ledger's acts may have come from JSON, which knows less than a server's own log.
            let knows_more = has_other_bytes && copy.is_trusted && !copy.is_json;
            let actions = if knows_more { Actions::REPLACE_ACTS } else { stored.planned };
            let is_sign = stored.has_other_bytes && facts.identifies_cluster;
            EntryDecision {
                cluster: if is_sign { ClusterSign::LikelySame } else { ClusterSign::Nothing },
                ..EntryDecision::of(actions)
            }
        }
    }
}

impl EntryDecision {
    fn of(actions: RangeActions) -> Self {
        EntryDecision {
            actions,
            specs: actions.entries,
            replaces_bytes: false,
            conclusion: Conclusion::Nothing,
            cluster: ClusterSign::Nothing,
        }
    }

    fn showing(self, conclusion: Conclusion, cluster: ClusterSign) -> Self {
        EntryDecision { conclusion, cluster, ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::EffectComparison::{Explained, Same, Unexplained, Unknown};
    use super::*;

    const TRUSTED: CopyFacts = CopyFacts {
        is_json: false,
        is_trusted: true,
        has_other_bytes: false,
        has_explained_difference: false,
        is_correcting: false,
    };
    const JSON: CopyFacts = CopyFacts { is_json: true, ..TRUSTED };

    /// The plan is to keep the entry's rows.
    fn same_bytes(effect: EffectComparison, copy: CopyFacts) -> EntryFacts {
        let stored = StoredEntryFacts { has_other_bytes: false, effect, planned: RangeActions::KEEP };
        EntryFacts { stored: Some(stored), outcome: ReplayOutcome::Other, identifies_cluster: true, copy }
    }

    fn other_bytes(effect: EffectComparison, copy: CopyFacts) -> EntryFacts {
        let stored = StoredEntryFacts { has_other_bytes: true, effect, planned: RangeActions::KEEP };
        EntryFacts { stored: Some(stored), ..same_bytes(effect, copy) }
    }

    #[test]
    fn a_new_entry_is_added_even_if_it_cannot_be_read() {
        let facts = EntryFacts { stored: None, outcome: ReplayOutcome::Unreadable, ..same_bytes(Same, TRUSTED) };
        assert_eq!(decide(facts), EntryDecision::of(RangeActions::ADD));
    }

    #[test]
    fn the_plan_decides_unless_the_copies_differ() {
        for planned in [RangeActions::KEEP, RangeActions::REPLACE_ACTS, RangeActions::REPLACE] {
            for effect in [Same, Unknown] {
                let stored = Some(StoredEntryFacts { has_other_bytes: false, effect, planned });
                assert_eq!(decide(EntryFacts { stored, ..same_bytes(effect, TRUSTED) }), EntryDecision::of(planned));
            }
        }
    }

    #[test]
    fn unreadable_bytes_replace_nothing_even_during_a_correction() {
        let facts = other_bytes(Unexplained, CopyFacts { is_correcting: true, ..TRUSTED });
        let expected = EntryDecision::of(RangeActions::KEEP).showing(Conclusion::CopyIsDamaged, ClusterSign::Doubtful);
        assert_eq!(decide(EntryFacts { outcome: ReplayOutcome::Unreadable, ..facts }), expected);
    }

    #[test]
    fn the_later_copy_wins_a_dispute_and_only_other_bytes_put_its_cluster_in_doubt() {
        for (facts, cluster) in [
            (same_bytes(Unexplained, TRUSTED), ClusterSign::Nothing),
            (other_bytes(Unexplained, TRUSTED), ClusterSign::Doubtful),
            (same_bytes(Unexplained, CopyFacts { has_other_bytes: true, ..TRUSTED }), ClusterSign::Doubtful),
        ] {
            let decision = decide(facts);
            assert_eq!(decision.actions, RangeActions::REPLACE);
            assert_eq!((decision.conclusion, decision.cluster), (Conclusion::Disputed, cluster));
        }
    }

    #[test]
    fn a_correction_replaces_later_rows_without_another_dispute() {
        for effect in [Same, Explained, Unexplained] {
            let facts = same_bytes(effect, CopyFacts { is_correcting: true, ..TRUSTED });
            assert_eq!(decide(facts), EntryDecision::of(RangeActions::REPLACE));
        }
    }

    #[test]
    fn an_explained_difference_keeps_the_rows_and_explains_later_ones() {
        let kept = EntryDecision::of(RangeActions::KEEP);
        assert_eq!(
            decide(same_bytes(Explained, TRUSTED)),
            kept.showing(Conclusion::DifferenceIsExplained, ClusterSign::Nothing)
        );
        assert_eq!(decide(same_bytes(Unexplained, CopyFacts { has_explained_difference: true, ..TRUSTED })), kept);
    }

    #[test]
    fn a_comparison_that_is_not_needed_changes_no_decision() {
        for copy in [CopyFacts { is_correcting: true, ..TRUSTED }, CopyFacts { has_explained_difference: true, ..JSON }]
        {
            assert!(!copy.needs_comparison());
            for effect in [Explained, Unexplained] {
                assert_eq!(decide(same_bytes(effect, copy)), decide(same_bytes(Same, copy)));
                assert_eq!(decide(other_bytes(effect, copy)), decide(other_bytes(Same, copy)));
            }
        }
    }

    #[test]
    fn only_a_trusted_log_of_a_server_replaces_what_json_has_supplied() {
        let decision = decide(other_bytes(Same, TRUSTED));
        assert_eq!((decision.actions, decision.specs), (RangeActions::REPLACE_ACTS, RowAction::Replace));
        assert!(decision.replaces_bytes);
        for copy in [JSON, CopyFacts { is_trusted: false, ..TRUSTED }] {
            let expected = EntryDecision { cluster: ClusterSign::LikelySame, ..EntryDecision::of(RangeActions::KEEP) };
            assert_eq!(decide(other_bytes(Same, copy)), expected);
        }
    }

    #[test]
    fn json_supplies_missing_counts_but_keeps_a_specification_unless_it_was_refused() {
        let facts = other_bytes(Unknown, JSON);
        assert_eq!(decide(facts), EntryDecision { specs: RowAction::Keep, ..EntryDecision::of(RangeActions::REPLACE) });
        assert_eq!(decide(EntryFacts { outcome: ReplayOutcome::Refused, ..facts }).specs, RowAction::Replace);
    }
}
