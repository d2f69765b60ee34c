//! Says what to do about a fault.

use super::{job_name, list};
use crate::audit::fault::Fault;
use crate::audit::finding::Rule;
use crate::audit::remedy::{self, Remedy, RemedyCheck};
use crate::audit::report::{AuditReport, LEDGER};
use crate::replay::committed::Committed;
use crate::types::Version;

pub(crate) const RECONCILE_SIDE_EFFECT: &str =
    "The command also lowers Dead of every parent job to the dead children that still exist.";

const HARMLESS: &str = "This is harmless and needs no repair. It ends when Nomad garbage-collects the old children.";

/// Says what to do about a fault. The list is empty if it has healed, or if no remedy could be checked.
pub(crate) fn remedy(fault: &Fault) -> Vec<String> {
    if fault.wrong_now && fault.is_harmless() {
        return vec![HARMLESS.to_owned()];
    }
    let Some(Remedy { command, checked, upgrade_first: upgrade, breaks, namesakes }) = &fault.remedy else {
        return Vec::new();
    };
    let when_to_run = if namesakes.is_empty() {
        String::new()
    } else {
        format!(
            " It ignores namespaces: run it when no job named {} has a pending or running child in any namespace.",
            list(namesakes, "or")
        )
    };
    let merged = fault.causes.iter().any(|cause| cause.first.rule == Rule::ReconcileMergedNamespaces);
    let mut words = match checked {
        RemedyCheck::BreaksOthers => {
            let jobs = list(breaks.iter().map(job_name), "and");
            vec![format!("Do not run `{command}` now: the counts of {jobs} would be wrong after it.{when_to_run}")]
        }
        RemedyCheck::DoesNotRepair => {
            vec![format!("`{command}` does no harm now, but does not repair this count either.{when_to_run}")]
        }
        RemedyCheck::Repairs => {
            let first = match upgrade {
                Some(version) => format!("To repair: upgrade to Nomad {version} or newer, then run `{command}`."),
                None if merged => format!(
                    "To repair: run `{command}` again. It works now because no job with this ID has a pending or running \
                     child in another namespace. To prevent it, do not use one job ID in two namespaces."
                ),
                None => format!("To repair: run `{command}`."),
            };
            vec![first, RECONCILE_SIDE_EFFECT.into()]
        }
    };
    match upgrade {
        Some(_) if *checked == RemedyCheck::Repairs => {
            words.insert(1, "Without the upgrade, the next launch breaks the count again.".into());
        }
        Some(version) => {
            words.push(format!(
                "Upgrade to Nomad {version} or newer before that: until then, each launch breaks the count again."
            ));
        }
        None => {}
    }
    words
}

/// Returns the hint that takes the place of a remedy which was not tried on the last state with all its jobs.
#[doc(hidden)]
pub fn unverified_remedy(report: &AuditReport) -> Option<String> {
    let mut hint = report.faults.iter().find_map(unverified_remedy_of)?;
    if report.evidence.store == LEDGER {
        hint += " This remedy was not checked, because that needs a log or a backup to replay.";
    } else if let Some(index) = report.evidence.stopped_at {
        hint += &format!(" This remedy was not checked, because the replay ended at entry {index}.");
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
    is_unsure.then(|| {
        format!(
            "But first look at a newer copy of the log: entry {index} is near the end of this one, and if it was never \
             committed, the cluster does not have this fault."
        )
    })
}
