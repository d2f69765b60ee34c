//! A job's summary counts wrong. The audit finds that; here its faults become problems.

use super::check::ProblemCheck;
use super::hint::ProblemHint;
use super::links::ProblemLinks;
use super::record::ProblemRecord;
use super::repair::{ProblemRepair, RepairKind};
use crate::audit::fault::{DatedEntry, Fault, FaultEnd};
use crate::audit::mechanism::Mechanism;
use crate::audit::remedy::{Remedy, RemedyCheck};
use crate::audit::words::{self, entry_clause};
use crate::cluster::health::Mark;
use crate::cluster::words::capitalized;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::checks::answer::finding::FindingClues;
use crate::doctor::types::commands::NextCommand;
use crate::doctor::types::terms::{ProblemObject, ProblemSeverity};
use crate::fsm::table::RowKey;

/// Returns the problem of one fault. It has the audit's sentences in place of facts.
pub fn problem(fault: &Fault) -> ProblemRecord {
    let known = fault.causes.first().and_then(|cause| Some((cause, entry_clause(&cause.first, fault)?)));
    let cause = known.map(|(cause, clause)| {
        let by = cause.first.by.as_deref().map(str::to_owned);
        let at = Mark { index: cause.first.at.index, time: cause.time.map(|at| at.time), or_earlier: false };
        // If the audit has not seen the purge, it names the entry that made the count wrong in its place.
        let lacks_purge = cause.first.mechanism() == Mechanism::SurvivedPurge && at.index >= fault.since.at.index;
        let evidence = if lacks_purge { CauseEvidence::UnseenActs } else { CauseEvidence::SetState };
        ProblemCause { by, ..ProblemCause::of_text(at, clause) }.judged_by(evidence)
    });
    // Without a guilty entry, the audit's explanation says what the evidence lacks, and gives any likely reason.
    let mut sentences = Vec::new();
    if let (None, Some(first)) = (&cause, fault.causes.first()) {
        sentences.push(first.explanation.clone());
    }
    let later_causes = fault.causes.iter().skip(1).filter_map(|cause| entry_clause(&cause.first, fault));
    sentences.extend(later_causes.map(|clause| format!("In addition, {clause}.")));
    sentences.extend(words::first_negatives(fault));
    sentences.extend(words::unknown_result(fault).map(|clause| format!("{}.", capitalized(&clause))));
    let repair = repair(fault);
    let hint = if repair.is_some() { None } else { hint(fault) };
    let next = NextCommand::Audit { has_healed_too: !fault.wrong_now };
    let job = RowKey::new(fault.namespace.to_string(), fault.parent.to_string());
    ProblemRecord {
        open: fault.wrong_now,
        severity: if fault.is_harmless() { ProblemSeverity::Warning } else { ProblemSeverity::Error },
        namespace: Some(fault.namespace.to_string()),
        until: fault.until.as_ref().map(|until| match until {
            FaultEnd::Entry(entry) => mark(entry),
            FaultEnd::Between { .. } => Mark::at(until.index(), 0).as_upper_bound(),
        }),
        sentence: words::headline(fault),
        count_explanation: sentences.join(" "),

        repair,
        cause,

        links: ProblemLinks {
            clues: FindingClues { next: Some(next), ..FindingClues::default() },
            hints: hint.into_iter().map(ProblemHint::plain).collect(),
            ..ProblemLinks::default()
        },
        ..ProblemRecord::new(ProblemCheck::WrongCount, ProblemObject::Job, &job, mark(&fault.since))
    }
}

/// Continues a known wrong count. The later replay words it, unless that replay has not seen its cause.
pub(super) fn continued(known: &ProblemRecord, later: &ProblemRecord) -> ProblemRecord {
    let mut problem = ProblemRecord { since: known.since, id: known.id.clone(), ..later.clone() };
    if let Some(cause) = &known.cause
        && later.cause.as_ref().is_none_or(|found| found.index > cause.index)
    {
        problem.cause = Some(cause.clone());
        problem.count_explanation.clone_from(&known.count_explanation);
    }
    problem
}

/// Returns the audit's remedy as a repair if it is needed, works, and can be run at once.
fn repair(fault: &Fault) -> Option<ProblemRepair> {
    let Some(Remedy { command, checked: RemedyCheck::Repairs, upgrade_first: None, .. }) = fault.remedy else {
        return None;
    };
    let note = Some(words::RECONCILE_SIDE_EFFECT.to_owned());
    (!fault.is_harmless()).then(|| ProblemRepair { kind: RepairKind::Reconcile, command: command.to_owned(), note })
}

fn hint(fault: &Fault) -> Option<String> {
    let sentences = words::remedy(fault);
    if sentences.is_empty() { words::unverified_remedy_of(fault) } else { Some(sentences.join(" ")) }
}

fn mark(entry: &DatedEntry) -> Mark {
    Mark { index: entry.at.index, time: entry.time.map(|at| at.time), or_earlier: *entry.at.entry == *"snapshot" }
}
