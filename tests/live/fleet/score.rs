//! The judge's findings about one recording, and their sum over several.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};

use super::truth::FaultKind;

/// How the cause that `doctor` names relates to the truth.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Blame {
    /// It is an act of the right fault, or no act if the fault has none.
    Right,
    /// No cause is named, although the log has one.
    Unknown,
    /// It is an innocent act, or an act of another fault.
    Innocent,
    /// It is some other entry, such as a job's first registration or a plan of the scheduler.
    Other,
}

/// What `doctor` says about one fault at the end of the run.
pub struct FaultResult {
    pub kind: FaultKind,
    pub story: String,
    /// False if the scheduler happened to place nothing where the fault could reach it.
    pub did_harm: bool,
    pub incidents: usize,
    /// The leading cause of each of the fault's problems.
    pub blames: Vec<Blame>,
}

impl FaultResult {
    fn count(&self, blame: Blame) -> usize {
        self.blames.iter().filter(|other| **other == blame).count()
    }

    pub fn has_its_cause(&self) -> bool {
        self.count(Blame::Right) * 2 > self.blames.len()
    }
}

/// Remarks by the ID of their problem or incident, so that each is made only at the first moment.
pub type Remarks = BTreeMap<String, String>;

#[derive(Default)]
pub struct Verdict {
    pub faults: Vec<FaultResult>,
    pub proven_innocents: Remarks,
    pub merged_faults: Remarks,
    pub suspected_innocents: Remarks,
    /// The IDs of all problems that were listed at any moment.
    pub problems: BTreeSet<String>,
    /// The incidents at the end that have no problem of any fault, such as those of planned drains.
    pub other_incidents: usize,
}

impl Verdict {
    pub fn is_pass(&self) -> bool {
        self.proven_innocents.is_empty() && self.merged_faults.is_empty()
    }
}

impl Display for Verdict {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for fault in &self.faults {
            writeln!(f, "  {:?}: {}", fault.kind, fault.story)?;
            let [right, unknown, innocent, other] =
                [Blame::Right, Blame::Unknown, Blame::Innocent, Blame::Other].map(|blame| fault.count(blame));
            if fault.did_harm {
                let causes = format!("{right} right, {unknown} unknown, {innocent} innocent, {other} other");
                writeln!(f, "    incidents: {}; causes: {causes}", fault.incidents)?;
            } else {
                writeln!(f, "    it hit nothing")?;
            }
        }
        let sections = [
            ("FAILURE, an innocent act is proven", &self.proven_innocents),
            ("FAILURE, faults are merged", &self.merged_faults),
            ("an innocent act is suspected", &self.suspected_innocents),
        ];
        for (title, remarks) in sections {
            for remark in remarks.values() {
                writeln!(f, "  {title} {remark}")?;
            }
        }
        Ok(())
    }
}

pub struct Score<'a>(pub &'a [Verdict]);

impl Display for Score<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let sum = |count: fn(&Verdict) -> usize| self.0.iter().map(count).sum::<usize>();
        let faults: Vec<&FaultResult> =
            self.0.iter().flat_map(|verdict| &verdict.faults).filter(|fault| fault.did_harm).collect();
        writeln!(f, "  {:<16}{:>7}{:>7}{:>12}{:>11}", "fault", "runs", "found", "with cause", "incidents")?;
        let mut row = |name: &str, kind: Option<FaultKind>| {
            let faults = faults.iter().filter(|fault| kind.is_none_or(|kind| kind == fault.kind));
            let runs = faults.clone().count();
            let found = faults.clone().filter(|fault| fault.incidents > 0).count();
            let explained = faults.clone().filter(|fault| fault.has_its_cause()).count();
            let incidents: usize = faults.map(|fault| fault.incidents).sum();
            writeln!(f, "  {name:<16}{runs:>7}{found:>7}{explained:>12}{incidents:>11}")
        };
        for kind in faults.iter().map(|fault| fault.kind).collect::<BTreeSet<_>>() {
            row(&format!("{kind:?}"), Some(kind))?;
        }
        row("all", None)?;
        writeln!(f, "  incidents of no fault: {}", sum(|verdict| verdict.other_incidents))?;
        writeln!(f, "  incidents that merge faults: {}", sum(|verdict| verdict.merged_faults.len()))?;
        writeln!(
            f,
            "  problems and incidents with an innocent act as proven cause: {}",
            sum(|verdict| verdict.proven_innocents.len())
        )?;
        let (suspected, problems) =
            (sum(|verdict| verdict.suspected_innocents.len()), sum(|verdict| verdict.problems.len()));
        writeln!(f, "  problems with an innocent suspect at any moment or stage: {suspected} of {problems}")?;
        let innocent: usize = faults.iter().map(|fault| fault.count(Blame::Innocent)).sum();
        let scored: usize = faults.iter().map(|fault| fault.blames.len()).sum();
        writeln!(f, "  problems of faults that lead with an innocent act at the end: {innocent} of {scored}")
    }
}
