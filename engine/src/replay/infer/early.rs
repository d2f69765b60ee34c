//! Ends the inference early if the rest of the log cannot change the state that was asked for.
//!
//! Later entries only rule out versions. So if all versions that still fit give the same state, it does not matter
//! which of them the whole log would leave. The probe cannot show that, because it does not branch on switches that
//! change only a time or an index. The few entries that lead to the state are therefore replayed with each set of rules.

use super::Inference;
use super::run::ProbeRun;
use super::survey::Era;
use crate::evidence::EvidenceError;
use crate::fsm::Fsm;
use crate::fsm::rules::Rules;
use crate::fsm::state::State;
use crate::replay::base::Base;
use crate::replay::rules::distinct;
use crate::replay::{Reached, UncomparedSnapshots, replay};
use crate::types::{Index, Version};

/// The state after the entry at `index`. No snapshot lies between `base` and that entry.
#[derive(Clone, Copy)]
pub(super) struct WantedState {
    pub base: Base,
    pub index: Index,
}

impl WantedState {
    /// Returns true if fewer entries lead to the state than the probe would apply after it.
    pub fn is_early_in(self, run: &ProbeRun) -> bool {
        self.entries() < run.end.0.saturating_sub(self.index.0)
    }

    fn entries(self) -> u64 {
        self.index.0.saturating_sub(self.base.index().0)
    }
}

impl Inference<'_> {
    /// Advances the probe until the versions that fit agree on the state, and stops it there.
    pub(super) fn probe_for(
        &mut self,
        era: &Era,
        run: &mut ProbeRun,
        wanted: WantedState,
    ) -> Result<(), EvidenceError> {
        let mut disagreeing = Vec::new();
        let mut stride = wanted.entries().max(1);
        self.advance(run, wanted.index)?;
        while !run.is_finished() {
            let versions = distinct(&run.probe.fitting());
            let saves_work = wanted.entries().saturating_mul(versions.len() as u64) < run.end.0 - run.position.0;
            if saves_work && versions != disagreeing && !can_readmit_versions(era, run, wanted.index) {
                if self.agree_on(wanted, &versions, &run.rules)? {
                    run.end = run.position;
                    break;
                }
                disagreeing = versions;
            }
            self.advance(run, Index(run.position.0.saturating_add(stride)))?;
            stride = stride.saturating_mul(2);
        }
        Ok(())
    }

    /// Returns true if all these versions give the same state. `decoded_as` are the rules that decoded the snapshots.
    fn agree_on(
        &mut self,
        wanted: WantedState,
        versions: &[Version],
        decoded_as: &Rules,
    ) -> Result<bool, EvidenceError> {
        let all_rules: Vec<_> = versions.iter().map(|version| self.rules(*version)).collect();
        let [first, other_rules @ ..] = all_rules.as_slice() else { return Ok(false) };
        if other_rules.is_empty() {
            return Ok(true);
        }
        // Decoding a snapshot again would take longer than the rest of the probe.
        if !all_rules.iter().all(|rules| rules.restores_like(decoded_as)) {
            return Ok(false);
        }
        let (first_state, first_reached) = self.replay_to(wanted, first)?;
        for rules in other_rules {
            let (state, reached) = self.replay_to(wanted, rules)?;
            if !state.has_equal_rows(&first_state) || reached.reasons() != first_reached.reasons() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn replay_to(&mut self, wanted: WantedState, rules: &Rules) -> Result<(State, Reached), EvidenceError> {
        let WantedState { base, index } = wanted;
        let mut fsm = Fsm::from_state(rules.clone(), self.snapshots.state(self.evidence, base, rules)?);
        let start = (base.index(), base.term(self.evidence));
        let snapshots = &mut UncomparedSnapshots(&self.evidence.snapshots);
        let reached = replay(&*self.evidence.log, &mut fsm, start, index, snapshots, &mut [])?;
        Ok((fsm.into_state(), reached))
    }
}

/// Returns true if a version that is ruled out can still turn out to have written the entry at `index`. That happens if
/// the log shows an upgrade between that entry and the evidence against the version.
fn can_readmit_versions(era: &Era, run: &ProbeRun, index: Index) -> bool {
    let has_election_since =
        |narrowed: Index| era.terms.iter().any(|term| narrowed < term.first && term.first <= index);
    run.probe.conflict.is_some()
        || run.probe.narrowed_at.is_some_and(has_election_since)
        || run.unable_to_read.iter().any(|exclusion| exclusion.at > index)
}
