//! Keeps one fault up to date while an audit runs.
//!
//! A count that is too low can go below zero and back with every run of its job, so a fault can gain a finding a minute
//! for months. Nearly all of them are *repeats*, which change nothing in the fault's description. The others form its
//! *outline*, which stays short. An entry reads and changes only the outline, so its cost does not depend on the age of
//! the fault.

use super::negative::SubtractedChild;
use crate::audit::finding::Finding;
use crate::types::Index;

/// The findings about one job, in one unbroken period in which its counts were wrong.
#[derive(Clone, Default)]
pub(crate) struct KeptFault {
    /// The outline has every open finding, and is sorted by [`KeptFinding::number`].
    outline: Vec<KeptFinding>,
    repeats: Vec<KeptFinding>,
}

#[derive(Clone)]
pub(crate) struct KeptFinding {
    /// A later finding of the same audit has a higher number.
    pub number: u64,
    pub finding: Finding,
    /// The children that took the counter below zero, if the finding is a negative count.
    pub children: Vec<SubtractedChild>,
}

impl KeptFault {
    pub fn outline(&self) -> impl Iterator<Item = &Finding> {
        self.outline.iter().map(|kept| &kept.finding)
    }

    pub fn outline_mut(&mut self) -> impl Iterator<Item = &mut KeptFinding> {
        self.outline.iter_mut()
    }

    pub fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.outline().chain(self.repeats.iter().map(|kept| &kept.finding))
    }

    /// Returns all findings in the order in which they were added.
    pub fn into_findings(self) -> Vec<KeptFinding> {
        let mut all = self.repeats;
        all.extend(self.outline);
        all.sort_by_cached_key(|kept| kept.number);
        all
    }

    pub fn is_open(&self) -> bool {
        self.outline().any(|finding| finding.end().is_none())
    }

    /// Returns true if a finding that begins at this index would overlap or touch the fault.
    pub fn continues_at(&self, index: Index) -> bool {
        self.outline().any(|finding| finding.end().is_none_or(|end| index <= end))
    }

    /// Adds a finding. The earlier findings with the same symptom have ended by now, so some can have become repeats.
    pub fn add(&mut self, new: KeptFinding) {
        while let Some(position) =
            self.outline.iter().position(|kept| kept.finding.has_same_symptom(&new.finding) && self.is_repeat(kept))
        {
            self.repeats.push(self.outline.remove(position));
        }
        self.outline.push(new);
    }

    /// Returns true if the fault's description can do without this finding. Of the ended findings that are alike, it
    /// needs the first, the last, and those with the lowest and the highest count. It also needs any finding without
    /// which the fault's period would have a break.
    fn is_repeat(&self, kept: &KeptFinding) -> bool {
        let KeptFinding { number, finding, .. } = kept;
        let worst = |finding: &Finding| finding.count.map_or(0, |count| count.worst);
        let alike: Vec<_> =
            self.outline.iter().filter(|other| other.number != *number && are_alike(&other.finding, finding)).collect();
        alike.iter().any(|other| other.number < *number)
            && alike.iter().any(|other| other.number > *number)
            && alike.iter().any(|other| worst(&other.finding) <= worst(finding))
            && alike.iter().any(|other| worst(&other.finding) >= worst(finding))
            && self.outline().any(|open| open.end().is_none() && open.at.index <= finding.at.index)
    }

    /// Drops the repeats that ended before `first`. The outline takes over their guilty entries, which a fault lists.
    pub fn forget_repeats_before(&mut self, first: Index) {
        for repeat in self.repeats.extract_if(.., |repeat| !repeat.finding.reaches(first)) {
            if let Some(earliest) = self.outline.iter_mut().find(|kept| are_alike(&kept.finding, &repeat.finding)) {
                earliest.finding.add_causes_of(&repeat.finding);
            }
        }
    }
}

/// Returns true if both findings have ended, and differ only in their entries and their numbers.
fn are_alike(a: &Finding, b: &Finding) -> bool {
    a.has_same_symptom(b)
        && a.end().is_some()
        && b.end().is_some()
        && a.severity == b.severity
        && a.detail.is_some() == b.detail.is_some()
        && a.count.is_some() == b.count.is_some()
        && a.mechanisms() == b.mechanisms()
}
