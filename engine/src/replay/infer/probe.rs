//! A *probe* is one replay for all candidate versions. It branches where a switch in the rules decides something, and
//! drops the branches that later entries or snapshots contradict.

use super::terms::Exclusion;
use super::witness::{Testimony, Witness, witnesses};
use crate::entry::message::Message;
use crate::evidence::Record;
use crate::evidence::msgpack::Result as Decoded;
use crate::fsm::Fsm;
use crate::fsm::outcome::{FsmStep, Outcome, RowChange};
use crate::fsm::rules::Rules;
use crate::fsm::state::State;
use crate::replay::excerpt;
use crate::replay::lookup::LogLookup;
use crate::replay::rules::{Dissent, DissentKind};
use crate::types::{Index, Version};

/// The result in one branch of an entry on which the branches disagree.
#[derive(Clone, Copy)]
struct DisputedEntry {
    index: Index,
    /// Branches that agree with each other on this entry have the same number here.
    group: usize,
    /// Branches that agree on everything but the status of jobs have the same number here.
    group_ignoring_status: usize,
    is_refused: bool,
}

struct Branch {
    fsm: Fsm,
    /// Every branch lists the same entries.
    disputed: Vec<DisputedEntry>,
}

impl Branch {
    /// Returns true if the switches that separated two branches have made no difference.
    fn is_equivalent_to(&self, other: &Branch) -> bool {
        self.disputed.iter().zip(&other.disputed).all(|(ours, theirs)| ours.group == theirs.group)
            && self.fsm.state().has_equal_rows(other.fsm.state())
    }
}

#[derive(Default)]
pub(super) struct Probe {
    /// The first branch is the *lead*. It applies the likeliest rules, unless those have been ruled out.
    branches: Vec<Branch>,
    /// The first entry whose version is sought. Another version wrote the earlier ones, so they only build the state.
    first: Index,
    /// The last index that ruled out a version before the `conflict`.
    pub narrowed_at: Option<Index>,
    pub narrowed_by_snapshot: bool,
    pub exclusions: Vec<Exclusion>,
    /// The first index that contradicts all versions that earlier evidence left.
    pub conflict: Option<Index>,
}

impl Probe {
    /// `candidates` must be sorted by version.
    pub fn new(mut candidates: Vec<Rules>, likeliest: Version, first: Index) -> Self {
        // A state machine applies the last of its rules.
        candidates.sort_by_key(|rules| rules.version == likeliest);
        let branch = Fsm::for_all(candidates, State::default).map(|fsm| Branch { fsm, disputed: Vec::new() });
        Probe { branches: branch.into_iter().collect(), first, ..Probe::default() }
    }

    pub fn go_on_from(&mut self, state: State) {
        let copies = std::iter::repeat_n(state, self.branches.len());
        for (branch, state) in self.branches.iter_mut().zip(copies) {
            branch.fsm.go_on_from(state);
        }
    }

    pub fn lead(&mut self) -> Option<&mut Fsm> {
        self.branches.first_mut().map(|branch| &mut branch.fsm)
    }

    /// Applies an entry in every branch, and returns the lead with its step. A probe without candidates has no lead.
    pub fn entry(
        &mut self,
        record: &Record<'_>,
        message: Option<&Decoded<Message<'_>>>,
        lookup: &LogLookup<'_>,
    ) -> Option<(&Fsm, FsmStep)> {
        let is_evidence = record.index >= self.first;
        if is_evidence && let Some(Ok(message)) = message {
            witnesses(message, |witness| self.check_witness(record.index, witness));
        }
        let mut steps = Vec::with_capacity(self.branches.len());
        while let Some(branch) = self.branches.get_mut(steps.len()) {
            let step = excerpt::apply(&mut branch.fsm, record, message, lookup);
            if let Some(fsm) = branch.fsm.split_off(&step) {
                let disputed = branch.disputed.clone();
                self.branches.push(Branch { fsm, disputed });
            }
            steps.push(step);
        }
        if is_evidence && steps.len() > 1 {
            self.note_disagreement(record.index, &steps);
        }
        Some((&self.branches.first()?.fsm, steps.into_iter().next()?))
    }

    /// Merges the lead with the branches that are equivalent to it. Many switches take another path to the same rows.
    pub fn rejoin_equivalent_branches(&mut self) {
        for branch in std::mem::take(&mut self.branches) {
            match self.branches.first_mut() {
                Some(lead) if branch.is_equivalent_to(lead) => lead.fsm.rejoin(branch.fsm),
                _ => self.branches.push(branch),
            }
        }
    }

    /// Keeps the branches that reproduce a snapshot. If none does, or after a doubt, all continue from it.
    pub fn snapshot(&mut self, index: Index, snapshot: &State) {
        let before = self.branches.len();
        let judge = |branch: &Branch| match branch.fsm.state().unexplained_differences(snapshot).as_slice() {
            [] => Testimony::Confirms,
            _ => Testimony::Contradicts,
        };
        let testimonies: Vec<Testimony> = self.branches.iter().map(judge).collect();
        self.rule_out(index, &testimonies);
        if self.branches.len() > 1 {
            // The other tables only decide between versions: a difference there is too weak a sign of an upgrade.
            let judge = |Branch { fsm, .. }: &Branch| match fsm.state().mismatch(snapshot, index, fsm.rules()) {
                None => Testimony::Confirms,
                Some(_) => Testimony::Contradicts,
            };
            let testimonies: Vec<Testimony> = self.branches.iter().map(judge).collect();
            if testimonies.contains(&Testimony::Confirms) {
                self.rule_out(index, &testimonies);
            }
        }
        self.narrowed_by_snapshot |= self.branches.len() < before;
        let is_in_doubt = |branch: &Branch| branch.fsm.state().doubts.iter().any(|entry| !entry.is_settled);
        if !testimonies.contains(&Testimony::Confirms) || self.branches.iter().any(is_in_doubt) {
            self.go_on_from(snapshot.clone());
        }
    }

    fn check_witness(&mut self, index: Index, witness: Witness<'_>) {
        if self.branches.len() > 1 || self.narrowed_at.is_some() {
            let testimonies: Vec<Testimony> = self.branches.iter().map(|branch| witness(branch.fsm.state())).collect();
            self.rule_out(index, &testimonies);
        }
    }

    /// Drops the branches that the evidence refutes. `testimonies` has one item for each branch. Evidence that confirms
    /// no branch rules out none, because the log may be damaged or altered.
    fn rule_out(&mut self, index: Index, testimonies: &[Testimony]) {
        if testimonies.contains(&Testimony::Confirms) {
            let mut testimony = testimonies.iter();
            let is_refuted =
                |_: &mut Branch| !matches!(testimony.next(), Some(Testimony::Confirms | Testimony::Silent));
            for refuted in self.branches.extract_if(.., is_refuted) {
                self.exclusions.push(Exclusion { at: index, versions: refuted.fsm.versions() });
            }
            if self.branches.len() < testimonies.len() && self.conflict.is_none() {
                self.narrowed_at = Some(index);
            }
        } else if self.narrowed_at.is_some() && testimonies.iter().all(|testimony| *testimony == Testimony::Contradicts)
        {
            self.conflict.get_or_insert(index);
        }
    }

    fn note_disagreement(&mut self, index: Index, steps: &[FsmStep]) {
        let groups = self.groups(steps, State::agrees_on);
        if groups.iter().all(|group| *group == 0) {
            return;
        }
        let groups_ignoring_status = self.groups(steps, State::agrees_apart_from_job_status);
        let both_groups = groups.into_iter().zip(groups_ignoring_status);
        for ((branch, step), (group, group_ignoring_status)) in self.branches.iter_mut().zip(steps).zip(both_groups) {
            let is_refused =
                matches!(step.outcome, Outcome::Refused(_) | Outcome::PartiallyApplied(_)) || step.outcome.crashes();
            branch.disputed.push(DisputedEntry { index, group, group_ignoring_status, is_refused });
        }
    }

    /// Returns, for each branch, the position of the first branch that agrees with it on this entry.
    fn groups(&self, steps: &[FsmStep], agrees: fn(&State, &RowChange, &State) -> bool) -> Vec<usize> {
        let results = || self.branches.iter().map(|branch| branch.fsm.state()).zip(steps);
        let group = |(ours, our_step): (&State, &FsmStep)| {
            results().position(|(theirs, their_step)| {
                if std::ptr::eq(ours, theirs) {
                    return true;
                }
                let mut changes = our_step.changes.iter().chain(&their_step.changes);
                our_step.outcome.word() == their_step.outcome.word()
                    && changes.all(|change| agrees(ours, change, theirs))
            })
        };
        results().filter_map(group).collect()
    }

    /// The versions that nothing has ruled out, oldest first.
    pub fn fitting(&self) -> Vec<Version> {
        let mut versions: Vec<Version> = self.branches.iter().flat_map(|branch| branch.fsm.versions()).collect();
        versions.sort();
        versions
    }

    /// Returns the entries that the other fitting versions treat differently from `chosen`.
    pub fn dissents(&self, chosen: Version) -> Vec<Dissent> {
        let chosen_branch = self.branches.iter().find(|branch| branch.fsm.versions().contains(&chosen));
        let Some(chosen_branch) = chosen_branch else { return Vec::new() };
        let dissent = |other: &Branch| {
            let differing =
                chosen_branch.disputed.iter().zip(&other.disputed).filter(|(ours, theirs)| ours.group != theirs.group);
            let entries = differing.map(|(ours, theirs)| match (ours.is_refused, theirs.is_refused) {
                (false, true) => (ours.index, DissentKind::Refuses),
                (true, false) => (ours.index, DissentKind::Accepts),
                _ if ours.group_ignoring_status == theirs.group_ignoring_status => (ours.index, DissentKind::JobStatus),
                _ => (ours.index, DissentKind::Counts),
            });
            Dissent { versions: other.fsm.versions(), entries: entries.collect() }
        };
        self.branches.iter().map(dissent).filter(|dissent| !dissent.entries.is_empty()).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::evidence::LogType;
    use crate::replay::rules::releases;

    /// Tries all releases on the first entries of a recording, and calls `between` before each entry.
    fn probe(fixture: &str, mut between: impl FnMut(&mut Probe)) -> Probe {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../fixtures").join(fixture);
        let evidence = crate::replay::open(&path).unwrap();
        let lookup = LogLookup::new(&*evidence.log, &evidence.snapshots);
        let mut probe = Probe::new(releases().map(Rules::for_version).collect(), Version::NEWEST, Index(1));
        let entries = Index(1)..=Index(150);
        let scan = evidence.log.entries(entries, &mut |record| {
            between(&mut probe);
            let message = if record.kind == LogType::Command { Message::read(record.data) } else { None };
            probe.entry(&record, message.as_ref(), &lookup);
        });
        scan.unwrap();
        probe
    }

    /// Returns each version that fits, with the entries on which it differs from the newest of them.
    fn conclusion(probe: &Probe) -> Vec<(Version, Vec<(Index, DissentKind)>)> {
        let fitting = probe.fitting();
        let dissents = probe.dissents(*fitting.last().unwrap());
        let differences = |version: Version| {
            let dissent = dissents.iter().find(|dissent| dissent.versions.contains(&version));
            (version, dissent.map(|dissent| dissent.entries.clone()).unwrap_or_default())
        };
        fitting.into_iter().map(differences).collect()
    }

    #[test]
    fn rejoining_branches_does_not_change_the_inferred_versions() {
        let mut rejoined = 0;
        for fixture in ["horizontal_hey", "oracles/real-2.0.5/s1"] {
            let with_rejoins = probe(fixture, |probe| {
                let before = probe.branches.len();
                probe.rejoin_equivalent_branches();
                rejoined += before - probe.branches.len();
            });
            assert_eq!(conclusion(&with_rejoins), conclusion(&probe(fixture, |_| {})), "{fixture}");
        }
        assert!(rejoined > 0);
    }
}
