//! The judge's findings about one recording, and their sum over several.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};

use super::evidence::Evidence;
use super::truth::FaultKind;

const REQUIRED_PERCENT: usize = 90;

/// Fewer seeds have too few faults for a percentage.
const MIN_SCORED_SEEDS: usize = 10;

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
    pub needs_proof: bool,
    /// How many of the problems have the right act as their proven cause.
    pub proofs: usize,
    /// A remark for each problem that lacks its cause or a required proof.
    pub misses: Vec<String>,
    /// For each job that the fault reached through another, whether it is linked to the root.
    pub links: Vec<bool>,
}

impl FaultResult {
    fn count(&self, blame: Blame) -> usize {
        self.blames.iter().filter(|other| **other == blame).count()
    }

    pub fn has_its_cause(&self) -> bool {
        self.count(Blame::Right) * 2 > self.blames.len()
    }

    pub fn is_proven(&self) -> bool {
        self.proofs * 2 > self.blames.len()
    }

    fn title_of_misses(&self) -> &'static str {
        if !self.has_its_cause() {
            "MISS, the fault does not get its act"
        } else if self.needs_proof && !self.is_proven() {
            "MISS, the act is not proven"
        } else {
            "a minority of the problems misses"
        }
    }
}

/// A problem or an incident, as one kind of evidence shows it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Subject {
    pub evidence: Evidence,
    pub id: String,
}

/// Each subject gets a remark only at its first moment.
pub type Remarks = BTreeMap<Subject, String>;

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
            if fault.links.contains(&false) {
                writeln!(f, "    MISS, not every job is linked to the root: {:?}", fault.links)?;
            }
            if fault.did_harm && fault.kind.has_cause_in_log() {
                for remark in &fault.misses {
                    writeln!(f, "    {} {remark}", fault.title_of_misses())?;
                }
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

#[derive(Default)]
struct Share {
    reached: usize,
    total: usize,
}

impl Share {
    fn of(outcomes: impl Iterator<Item = bool>) -> Self {
        let mut share = Share::default();
        for is_reached in outcomes {
            share.reached += usize::from(is_reached);
            share.total += 1;
        }
        share
    }

    fn is_enough(&self) -> bool {
        self.reached * 100 >= self.total * REQUIRED_PERCENT
    }
}

impl Display for Share {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.reached, self.total)?;
        if let Some(percent) = (self.reached * 100).checked_div(self.total) {
            write!(f, " ({percent} %; the target is {REQUIRED_PERCENT} %)")?;
        }
        Ok(())
    }
}

pub struct Score<'a>(pub &'a [Verdict]);

impl Score<'_> {
    pub fn is_pass(&self) -> bool {
        // A few seeds are too few for the targets, but a doctor that names no cause must not pass.
        if self.0.len() < MIN_SCORED_SEEDS {
            return [self.explained(), self.linked()].iter().all(|share| 2 * share.reached >= share.total);
        }
        self.explained().is_enough() && self.proven().is_enough() && self.linked().is_enough()
    }

    fn faults(&self) -> impl Iterator<Item = &FaultResult> {
        self.0.iter().flat_map(|verdict| &verdict.faults).filter(|fault| fault.did_harm)
    }

    fn explained(&self) -> Share {
        Share::of(self.faults().filter(|fault| fault.kind.has_cause_in_log()).map(FaultResult::has_its_cause))
    }

    fn linked(&self) -> Share {
        Share::of(self.faults().flat_map(|fault| fault.links.iter().copied()))
    }

    fn proven(&self) -> Share {
        Share::of(self.faults().filter(|fault| fault.needs_proof).map(FaultResult::is_proven))
    }
}

impl Display for Score<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let sum = |count: fn(&Verdict) -> usize| self.0.iter().map(count).sum::<usize>();
        let faults: Vec<&FaultResult> = self.faults().collect();
        writeln!(
            f,
            "  {:<16}{:>7}{:>7}{:>12}{:>8}{:>11}",
            "fault", "runs", "found", "with cause", "proven", "incidents"
        )?;
        let mut row = |name: &str, kind: Option<FaultKind>| {
            let faults = faults.iter().filter(|fault| kind.is_none_or(|kind| kind == fault.kind));
            let runs = faults.clone().count();
            let found = faults.clone().filter(|fault| fault.incidents > 0).count();
            let explained = faults.clone().filter(|fault| fault.has_its_cause()).count();
            let proven = faults.clone().filter(|fault| fault.is_proven()).count();
            let incidents: usize = faults.map(|fault| fault.incidents).sum();
            writeln!(f, "  {name:<16}{runs:>7}{found:>7}{explained:>12}{proven:>8}{incidents:>11}")
        };
        for kind in faults.iter().map(|fault| fault.kind).collect::<BTreeSet<_>>() {
            row(&format!("{kind:?}"), Some(kind))?;
        }
        row("all", None)?;
        writeln!(f, "  incidents of no fault: {}", sum(|verdict| verdict.other_incidents))?;
        writeln!(f, "  incidents that merge faults: {}", sum(|verdict| verdict.merged_faults.len()))?;
        for evidence in Evidence::ALL {
            let subjects = self.0.iter().flat_map(|verdict| verdict.proven_innocents.keys());
            let count = subjects.filter(|subject| subject.evidence == evidence).count();
            writeln!(f, "  false proofs from {evidence}: {count}")?;
        }
        writeln!(f, "  faults of an act that get that act: {}", self.explained())?;
        writeln!(f, "  faults that need a proof and get it: {}", self.proven())?;
        writeln!(f, "  dependent jobs that are linked to their root: {}", self.linked())?;
        let suspected = sum(|verdict| verdict.suspected_innocents.len());
        let problems = sum(|verdict| verdict.problems.len());
        writeln!(f, "  problems with an innocent suspect at any moment or stage: {suspected} of {problems}")?;
        let innocent: usize = faults.iter().map(|fault| fault.count(Blame::Innocent)).sum();
        let scored: usize = faults.iter().map(|fault| fault.blames.len()).sum();
        writeln!(f, "  problems of faults that lead with an innocent act at the end: {innocent} of {scored}")
    }
}
