//! Merges the periods in which a run and the ledger have seen the same *symptom*, which is a fault or one wrong
//! counter.
//!
//! A period claims more than anybody has seen, because it is taken to go on across a gap. So each period is first
//! reduced to what it proves: the indexes at which the symptom was *seen*, and those at which it had *ended* or was
//! *absent*. A merged period then runs from a sighting to the next proof that the symptom was gone. That one rule joins
//! two periods across a gap, splits a period when a later copy shows a repair in its gap, and lets an exact start or
//! end replace a bound. The result does not depend on which side is the ledger.

use super::authority::{Authority, Side};
use crate::types::Index;

/// One row's account of when the symptom was there.
pub(super) struct Period {
    /// This says whether the ledger or the run gives this account.
    pub side: Side,
    pub start: Index,
    /// An earlier index at which the symptom is known to have been absent.
    pub absent_at: Option<Index>,
    /// This is `None` while the symptom lasts.
    pub end: Option<PeriodEnd>,
    /// Further indexes without a state at which the symptom is known to have been there.
    pub seen_at: Vec<Index>,
    /// True if the last numbers of the symptom are known.
    pub has_numbers: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PeriodEnd {
    /// The first index without the symptom.
    pub index: Index,
    pub kind: PeriodEndKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum PeriodEndKind {
    /// The entry at this index ended the symptom.
    Exact,
    /// The state at this index lacks the symptom, which may have ended earlier.
    AtTheLatest,
    /// The entry replaced the count, and no later state showed the result.
    UnknownResult,
}

/// The position of a period in the list that is merged.
pub(super) type PeriodNumber = usize;

/// One period proves the symptom at all of these indexes.
#[derive(Clone, Copy)]
pub(super) struct Sighting {
    pub period: PeriodNumber,
    pub first: Index,
    pub last: Index,
}

/// One unbroken time with the symptom, according to all accounts together.
pub(super) struct MergedPeriod {
    pub start: Index,
    pub end: Option<Index>,
    /// The period whose own end this is. It is `None` if the symptom was only found to be absent.
    pub ended_with: Option<PeriodNumber>,
    /// The sightings are in order of their first index.
    pub sightings: Vec<Sighting>,
    /// The periods that overlap this one, and no earlier merged period. It inherits their IDs.
    pub predecessors: Vec<PeriodNumber>,
    /// The periods that began in this one, and were seen only in it.
    pub contained: Vec<PeriodNumber>,
    /// The period of the first sighting.
    pub first_seen: PeriodNumber,
    /// The period with the latest numbers.
    pub last_seen: PeriodNumber,
    /// True if that period was seen again later, so that its numbers are those of another time.
    pub has_later_numbers: bool,
}

impl MergedPeriod {
    pub fn contains(&self, index: Index) -> bool {
        self.start <= index && self.end.is_none_or(|end| index < end)
    }

    /// Returns true unless the latest numbers come from a period that was split. Their worst count could then belong
    /// to another part.
    pub fn has_own_worst(&self) -> bool {
        !self.has_later_numbers && self.predecessors.contains(&self.last_seen)
    }

    /// Returns true if this is a later part of a period that has been split.
    pub fn is_later_part(&self) -> bool {
        !self.predecessors.contains(&self.first_seen)
    }
}

/// What is proven at one index. The variants are in the order in which they apply there. An end comes before a
/// sighting, because a snapshot can end one period and begin the next. An absence comes last, so that it never
/// outweighs a sighting.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Proof {
    /// This period says that it has ended.
    Ended(PeriodEndKind, PeriodNumber),
    /// This period has seen the symptom from here up to the given index.
    SeenThrough(Index, PeriodNumber),
    /// The symptom is not there, unless a sighting covers this index.
    Absent,
}

impl Period {
    pub fn contains(&self, index: Index) -> bool {
        self.start <= index && self.end.is_none_or(|end| index < end.index)
    }

    fn add_proofs(&self, number: PeriodNumber, authority: &Authority, proofs: &mut Vec<(Index, Proof)>) {
        let last = self.end.map_or(Index(u64::MAX), |end| end.index.prev().max(self.start));
        // The period proves the symptom in every state for which its side decides.
        for range in authority.states_from(self.start).iter().take_while(|range| *range.indexes.start() <= last) {
            if range.side == self.side {
                let first = self.start.max(*range.indexes.start());
                proofs.push((first, Proof::SeenThrough(last.min(*range.indexes.end()), number)));
            }
        }
        // Where no side has a state, it proves the symptom only at single indexes.
        let mut single_indexes = self.seen_at.clone();
        single_indexes.push(self.start);
        if self.end.is_some_and(|end| end.kind == PeriodEndKind::Exact) {
            single_indexes.push(last);
        }
        for index in single_indexes {
            if authority.side_at(index).is_none() && !authority.overrules(self.side, index) {
                proofs.push((index, Proof::SeenThrough(index, number)));
            }
        }
        if let Some(index) = self.absent_at
            && !authority.overrules(self.side, index)
        {
            proofs.push((index, Proof::Absent));
        }
        if let Some(end) = self.end
            && !self.is_end_outdated(end, authority)
        {
            proofs.push((end.index.max(last.next()), Proof::Ended(end.kind, number)));
        }
    }

    /// Returns true if both periods end at the same index, or are both open at the last entry.
    fn ends_with(&self, merged: &MergedPeriod, latest: &[Side]) -> bool {
        match self.end {
            Some(end) => merged.end == Some(end.index),
            None => merged.end.is_none() && latest.contains(&self.side),
        }
    }

    /// Returns true if the other side has replayed the ending entry, or has a later state that shows its result.
    fn is_end_outdated(&self, end: PeriodEnd, authority: &Authority) -> bool {
        let has_later_state = || authority.states_from(end.index).iter().any(|range| range.side != self.side);
        authority.overrules_entry(self.side, end.index)
            || (end.kind == PeriodEndKind::UnknownResult && has_later_state())
    }
}

/// Returns the merged periods in order. `absences` are further indexes at which the symptom is known to have been
/// absent.
pub(super) fn merge(periods: &[Period], absences: &[Index], authority: &Authority) -> Vec<MergedPeriod> {
    // Each range of states begins with an absence. If the symptom is there, a sighting at that index outweighs it.
    let states = authority.states.iter().map(|range| *range.indexes.start());
    let mut proofs: Vec<_> = states.chain(absences.iter().copied()).map(|index| (index, Proof::Absent)).collect();
    for (number, period) in periods.iter().enumerate() {
        period.add_proofs(number, authority, &mut proofs);
    }
    proofs.sort();
    let mut merged = follow_proofs(proofs);
    for (number, period) in periods.iter().enumerate() {
        let position = merged.partition_point(|candidate| candidate.end.is_some_and(|end| end <= period.start));
        if let Some(successor) = merged.get_mut(position)
            && (successor.contains(period.start) || period.contains(successor.start))
        {
            successor.predecessors.push(number);
        }
    }
    choose_latest_numbers(&mut merged, periods, authority.latest);
    merged
}

/// Goes through the sorted proofs. A sighting opens a period or prolongs it, and a proof past all sightings ends it.
fn follow_proofs(proofs: Vec<(Index, Proof)>) -> Vec<MergedPeriod> {
    let mut merged: Vec<MergedPeriod> = Vec::new();
    let mut seen_through = Index(0);
    for (index, proof) in proofs {
        let open = merged.last_mut().filter(|last| last.end.is_none());
        match (proof, open) {
            (Proof::SeenThrough(last, period), open) => {
                let sighting = Sighting { period, first: index, last };
                match open {
                    Some(open) => open.sightings.push(sighting),
                    None => merged.push(MergedPeriod::begin(sighting)),
                }
                seen_through = seen_through.max(last);
            }
            (Proof::Ended(kind, period), Some(open)) if index > seen_through => {
                // An exact end shows the symptom at the entry before it, even if the other side speaks for that entry.
                let follows_sighting = kind == PeriodEndKind::Exact && index == seen_through.next();
                if follows_sighting || open.has_seen(period) {
                    open.end = Some(index);
                    open.ended_with = Some(period);
                }
            }
            (Proof::Absent, Some(open)) if index > seen_through => open.end = Some(index),
            _ => {}
        }
    }
    merged
}

impl MergedPeriod {
    fn begin(sighting: Sighting) -> Self {
        MergedPeriod {
            start: sighting.first,
            end: None,
            ended_with: None,
            sightings: vec![sighting],
            predecessors: Vec::new(),
            contained: Vec::new(),
            first_seen: sighting.period,
            last_seen: sighting.period,
            has_later_numbers: false,
        }
    }

    /// Searches the periods that were seen in this one, and then its predecessors.
    fn find_member(&self, periods: &[Period], is_wanted: impl Fn(&Period) -> bool) -> Option<PeriodNumber> {
        let mut members = self.sightings.iter().map(|seen| seen.period).chain(self.predecessors.iter().copied());
        members.find(|number| periods.get(*number).is_some_and(&is_wanted))
    }

    pub fn has_seen(&self, period: PeriodNumber) -> bool {
        self.sightings.iter().any(|sighting| sighting.period == period)
    }
}

/// Takes the numbers of the period that was seen last. Known numbers beat unknown ones, but only if they are as recent.
fn choose_latest_numbers(merged: &mut [MergedPeriod], periods: &[Period], latest: &[Side]) {
    let mut is_seen_later = vec![false; periods.len()];
    for current in merged.iter_mut().rev() {
        current.last_seen = seen_last(current, periods, latest);
        if periods.get(current.last_seen).is_some_and(|period| !period.has_numbers) {
            let with_numbers =
                current.find_member(periods, |period| period.has_numbers && period.ends_with(current, latest));
            current.last_seen = with_numbers.unwrap_or(current.last_seen);
        }
        current.has_later_numbers = is_seen_later.get(current.last_seen) == Some(&true);
        for sighting in &current.sightings {
            let (Some(period), Some(is_seen)) = (periods.get(sighting.period), is_seen_later.get_mut(sighting.period))
            else {
                continue;
            };
            if !*is_seen && period.start >= current.start {
                current.contained.push(sighting.period);
            }
            *is_seen = true;
        }
    }
}

/// A symptom that lasts was last seen by the side that has the last entry, even if that side has no state there.
fn seen_last(merged: &MergedPeriod, periods: &[Period], latest: &[Side]) -> PeriodNumber {
    let is_current = |period: &Period| period.end.is_none() && Some(&period.side) == latest.first();
    if merged.end.is_none()
        && let Some(current) = merged.find_member(periods, is_current)
    {
        return current;
    }
    let last = merged.sightings.iter().max_by_key(|seen| (seen.last, Some(seen.period) == merged.ended_with));
    last.map_or(merged.first_seen, |seen| seen.period)
}

#[cfg(test)]
mod tests {
    use super::super::authority::SideRange;
    use super::PeriodEndKind::{AtTheLatest, Exact, UnknownResult};
    use super::Side::{Ledger, Run};
    use super::*;

    const END: u64 = u64::MAX;

    /// The period has an exact start if it has an `absent_at` just before it.
    fn period(side: Side, absent_at: Option<u64>, start: u64, end: Option<(u64, PeriodEndKind)>) -> Period {
        let end = end.map(|(index, kind)| PeriodEnd { index: Index(index), kind });
        Period {
            side,
            start: Index(start),
            absent_at: absent_at.map(Index),
            end,
            seen_at: Vec::new(),
            has_numbers: true,
        }
    }

    fn merged(states: &[(Side, u64, u64)], periods: &[Period]) -> Vec<(u64, u64)> {
        let states = states.iter().map(|&(side, first, last)| SideRange { side, indexes: Index(first)..=Index(last) });
        let authority =
            Authority { states: states.collect(), withdrawn: Vec::new(), latest: &[Ledger], last: Index(END) };
        merge(periods, &[], &authority)
            .iter()
            .map(|merged| (merged.start.0, merged.end.map_or(END, |end| end.0)))
            .collect()
    }

    #[test]
    fn a_symptom_on_both_sides_of_a_gap_is_one_period() {
        let periods = [period(Ledger, Some(4), 5, None), period(Run, None, 30, None)];
        assert_eq!(merged(&[(Ledger, 0, 10), (Run, 30, 40)], &periods), [(5, END)]);
    }

    #[test]
    fn a_symptom_ends_at_the_first_state_without_it() {
        assert_eq!(merged(&[(Ledger, 0, 10), (Run, 30, 40)], &[period(Ledger, Some(4), 5, None)]), [(5, 30)]);
    }

    #[test]
    fn an_exact_start_in_a_gap_ends_the_earlier_period() {
        let periods = [period(Ledger, Some(4), 5, None), period(Run, Some(19), 20, None)];
        assert_eq!(merged(&[(Ledger, 0, 10), (Run, 30, 40)], &periods), [(5, 19), (20, END)]);
    }

    #[test]
    fn an_older_copy_keeps_a_reconstructed_end() {
        let periods = [period(Ledger, None, 8, Some((20, Exact))), period(Run, Some(4), 5, None)];
        assert_eq!(merged(&[(Run, 0, 10), (Ledger, 30, END)], &periods), [(5, 20)]);
    }

    #[test]
    fn a_repair_in_a_gap_splits_a_period() {
        let periods = [period(Ledger, Some(4), 5, None), period(Run, None, 15, Some((18, Exact)))];
        assert_eq!(merged(&[(Ledger, 0, 10), (Run, 15, 20), (Ledger, 30, END)], &periods), [(5, 18), (30, END)]);
    }

    #[test]
    fn a_replay_beats_a_reconstruction() {
        let periods =
            [period(Ledger, Some(11), 12, Some((16, AtTheLatest))), period(Run, Some(13), 14, Some((15, Exact)))];
        assert_eq!(merged(&[(Run, 0, 20), (Ledger, 30, END)], &periods), [(14, 15)]);
    }

    #[test]
    fn a_later_state_shows_the_result_of_a_reconcile() {
        let reconciled = || period(Ledger, Some(4), 5, Some((20, UnknownResult)));
        assert_eq!(merged(&[(Ledger, 0, 10)], &[reconciled()]), [(5, 20)]);
        assert_eq!(merged(&[(Ledger, 0, 10), (Run, 30, 40)], &[reconciled(), period(Run, None, 30, None)]), [(5, END)]);
    }
}
