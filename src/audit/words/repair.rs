//! Says what to do about a fault.

use super::list;
use super::names::JobNames;
use crate::audit::fault::Fault;
use crate::audit::finding::Rule;
use crate::audit::remedy::{self, Remedy, RemedyCheck};
use crate::audit::report::{AuditReport, LEDGER};
use crate::replay::committed::Committed;
use crate::types::Version;

pub(crate) const RECONCILE_SIDE_EFFECT: &str =
    "The command also lowers Dead of every parent job to the dead children that still exist.";

const HARMLESS: &str = "This is harmless and needs no repair. It ends when Nomad garbage-collects the old children.";

/// What to do about a fault.
pub(super) struct RepairAdvice {
    /// A clause that says what to do before the command.
    pub preparation: Option<String>,
    /// This is `None` if the fault needs no repair, or if the command would not repair it now.
    pub command: Option<&'static str>,
    /// Sentences about the command, or in place of it.
    pub notes: Vec<String>,
}

impl RepairAdvice {
    /// Returns `None` if the fault has healed, or if no remedy could be checked.
    pub fn of(fault: &Fault, names: &JobNames) -> Option<Self> {
        if fault.wrong_now && fault.is_harmless() {
            return Some(RepairAdvice { preparation: None, command: None, notes: vec![HARMLESS.to_owned()] });
        }
        let remedy @ Remedy { command, checked, breaks, .. } = fault.remedy.as_ref()?;
        Some(match checked {
            RemedyCheck::Repairs => RepairAdvice::to_run(remedy, fault),
            RemedyCheck::BreaksOthers => {
                let jobs = list(breaks.iter().map(|job| names.of(job)), "and");
                let reason = format!("Do not run `{command}` now: the counts of {jobs} would be wrong after it.");
                RepairAdvice::to_wait(remedy, reason)
            }
            RemedyCheck::DoesNotRepair => {
                let reason = format!("`{command}` does no harm now, but does not repair this count either.");
                RepairAdvice::to_wait(remedy, reason)
            }
        })
    }

    fn to_run(remedy: &Remedy, fault: &Fault) -> Self {
        let mut notes = Vec::new();
        if remedy.upgrade_first.is_some() {
            notes.push("Without the upgrade, the next launch breaks the count again.".to_owned());
        } else if fault.causes.iter().any(|cause| cause.first.rule == Rule::ReconcileMergedNamespaces) {
            notes.push(
                "This time the command works, because no job with this ID has a pending or running child in another \
                 namespace. To prevent the fault, do not use one job ID in two namespaces."
                    .to_owned(),
            );
        }
        notes.push(RECONCILE_SIDE_EFFECT.to_owned());
        let preparation = remedy.upgrade_first.as_ref().map(|version| format!("upgrade to Nomad {version} or newer"));
        RepairAdvice { preparation, command: Some(remedy.command), notes }
    }

    fn to_wait(remedy: &Remedy, mut reason: String) -> Self {
        if !remedy.namesakes.is_empty() {
            reason += &format!(
                " It ignores namespaces: run it when no job named {} has a pending or running child in any namespace.",
                list(&remedy.namesakes, "or")
            );
        }
        let mut notes = vec![reason];
        if let Some(version) = &remedy.upgrade_first {
            notes.push(format!(
                "Upgrade to Nomad {version} or newer before that: until then, each launch breaks the count again."
            ));
        }
        RepairAdvice { preparation: None, command: None, notes }
    }
}

/// Returns the [`RepairAdvice`] for a fault as sentences.
pub(crate) fn remedy(fault: &Fault) -> Vec<String> {
    let Some(RepairAdvice { preparation, command, mut notes }) = RepairAdvice::of(fault, &JobNames::default()) else {
        return Vec::new();
    };
    if let Some(command) = command {
        let first = preparation.map(|preparation| format!("{preparation}, then ")).unwrap_or_default();
        notes.insert(0, format!("To repair the count, {first}run `{command}`."));
    }
    notes
}

/// Returns the hint that takes the place of a remedy which was not tried on the last state with all its jobs.
#[doc(hidden)]
pub fn unverified_remedy(report: &AuditReport) -> Option<String> {
    let mut hint = report.faults.iter().find_map(unverified_remedy_of)?;
    if report.evidence.store == LEDGER {
        hint += " This repair was not checked, because that needs a log or a backup to replay.";
    } else if let Some(index) = report.evidence.stopped_at {
        hint += &format!(" This repair was not checked, because the replay ended at entry {index}.");
    }
    if let Some((Fault { wrong_now: true, .. }, advice)) = upgrade_advice(report) {
        hint += &format!(" {advice}");
    }
    Some(hint)
}

/// Returns the first fault that would come back without an upgrade, and a sentence about it.
pub(super) fn upgrade_advice(report: &AuditReport) -> Option<(&Fault, String)> {
    let rules: Version = report.evidence.rules.parse().ok()?;
    let (fault, version) = report.faults.iter().find_map(|fault| Some((fault, remedy::upgrade(fault, rules)?)))?;
    Some((fault, format!("Upgrade to Nomad {version} or newer: until then, a launch can break a count again.")))
}

/// Returns `None` if the fault needs no repair, or if its remedy was checked.
pub(crate) fn unverified_remedy_of(fault: &Fault) -> Option<String> {
    if !fault.wrong_now || fault.is_harmless() || fault.remedy.is_some() {
        return None;
    }
    Some(format!(
        "`{}` may repair this, but it ignores namespaces. First check that no periodic or parameterized job with a \
         pending or running child has the same ID as a job in another namespace.",
        remedy::RECONCILE
    ))
}

/// Returns a warning if the fault's first entry may never have been committed, so that the remedy may not be needed.
pub(super) fn commit_warning(fault: &Fault) -> Option<String> {
    let index = fault.since.at.index;
    let is_unsure = fault.findings.first()?.committed == Some(Committed::Unknown);
    let needs_repair = fault.remedy.is_some() && !fault.is_harmless();
    (is_unsure && needs_repair).then(|| {
        format!(
            "First look at a newer copy of the log: entry {index} is near the end of this one, and if it was never \
             committed, the cluster does not have this fault."
        )
    })
}
