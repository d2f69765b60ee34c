//! Says what caused a fault.

use super::{first_negatives, list, number};
use crate::audit::detect::cause::{entry_with_sender, is_collection, registered_with_status};
use crate::audit::fault::{Fault, FaultCause, negative};
use crate::audit::finding::{Cause, CauseProof, FindingKind, Rule};
use crate::audit::mechanism::Mechanism;
use crate::cluster::words::capitalized;

const NO_KNOWN_BUG: &str = "No known bug explains it.";

/// Returns true if the same mechanisms are behind both faults. Two unknown causes count as the same mechanism.
pub(super) fn has_same_causes(a: &Fault, b: &Fault) -> bool {
    let kind = |cause: &FaultCause| (cause.first.mechanism(), is_collection(&cause.first.at));
    a.is_harmless() == b.is_harmless() && a.causes.iter().map(kind).eq(b.causes.iter().map(kind))
}

pub(super) fn is_unknown(cause: &FaultCause) -> bool {
    matches!(cause.first.mechanism(), Mechanism::Rule(Rule::Base | Rule::Unexplained))
}

/// Returns the paragraphs about the causes of a fault and about its first negative counts. `like` names a job whose
/// fault has the same cause and has already been explained.
pub(super) fn explanation(fault: &Fault, like: Option<&str>) -> Vec<String> {
    let mut paragraphs = Vec::new();
    if let Some(like) = like {
        let same = if fault.wrong_now && !fault.is_harmless() { "cause and the repair are" } else { "cause is" };
        paragraphs.push(format!("{} The {same} the same as for {like}.", short_explanation(fault)));
    } else if fault.causes.is_empty() {
        paragraphs.push(without_cause(fault));
    } else {
        paragraphs.extend(fault.causes.iter().flat_map(|cause| cause_paragraphs(cause, fault)));
    }
    paragraphs.extend(first_negatives(fault));
    paragraphs
}

pub(super) fn without_cause(fault: &Fault) -> String {
    let index = fault.since.at.index;
    format!("{NO_KNOWN_BUG} `raftscope why {index}` shows what entry {index} changed.")
}

/// Says why a fault is one, if the evidence allows no recount.
pub(super) fn without_recount(fault: &Fault) -> Option<&'static str> {
    let is_only_negative = fault.findings.iter().all(|finding| finding.kind == FindingKind::Negative);
    is_only_negative.then_some("A count below zero is wrong even without a recount.")
}

/// Says what the first guilty entry did, who sent it, and how many later entries did the same.
pub(super) fn short_explanation(fault: &Fault) -> String {
    match fault.causes.first() {
        Some(cause) => format!("{}{}", brief(cause, fault), recurrence(cause)),
        None => NO_KNOWN_BUG.to_owned(),
    }
}

/// Says what the guilty entry did and who sent it, but not why that breaks a count.
pub(super) fn brief(cause: &FaultCause, fault: &Fault) -> String {
    // Only the whole explanation has the stop behind a collection, and the accessor that identifies a sender's token.
    let needs_explanation = cause.first.by.is_some() || is_collection(&cause.first.at);
    match entry_clause(&cause.first, fault) {
        Some(clause) if !needs_explanation => format!("{}.", capitalized(&clause)),
        _ => cause.explanation.clone(),
    }
}

/// Explains a registration with a status to a reader who has just been shown its entry. Returns `None` for any other
/// cause, and if the explanation has a sender.
pub(super) fn without_entry(FaultCause { first, .. }: &FaultCause, fault: &Fault) -> Option<String> {
    if first.rule != Rule::RegisterWithStatus || first.by.is_some() {
        return None;
    }
    let child = negative::child_name(&fault.key(), first.job.as_deref()?);
    let status = first.status.as_deref()?;
    Some(format!(
        "{child} arrived with status {status:?} already set, so Nomad subtracted a {status} child that it had never \
         counted."
    ))
}

/// Says what the guilty entry did, with the sender of each act. Returns `None` if the mechanism is unknown.
pub(crate) fn entry_clause(cause: &Cause, fault: &Fault) -> Option<String> {
    let entry = entry_with_sender(cause.at.index, cause.by.as_deref());
    let child = negative::child_name(&fault.key(), cause.job.as_deref().unwrap_or_default());
    let Mechanism::Rule(rule) = cause.mechanism() else {
        let comma = if cause.by.is_some() { "" } else { "," };
        return Some(format!("after {entry}{comma} an allocation that had survived a purge went uncounted"));
    };
    let action = match rule {
        Rule::Base | Rule::Unexplained => return None,
        Rule::RegisterWithStatus => registered_with_status(child, cause.status.as_deref().unwrap_or_default()),
        Rule::DoublePending => format!("registered the child {child} together with its evaluation"),
        Rule::ParentRecreated => {
            let removed = if is_collection(&cause.at) { "garbage-collected" } else { "purged" };
            let mut drifts = fault.findings.iter().filter(|finding| finding.kind == FindingKind::Drift);
            let registration = drifts.find_map(|finding| finding.detail.as_deref());
            let registration = registration.unwrap_or("a later entry registered the job again");
            format!("{removed} the job while it had children, and {registration}")
        }
        Rule::StatusWithoutCount => format!("changed the status of the child {child}, but not the parent's counters"),
        Rule::ChildReregistered => {
            format!("registered the finished child {child} again, after its evaluations had been garbage-collected")
        }
        Rule::ReconcileMergedNamespaces => {
            "ran `nomad system reconcile summaries`, which also counted children in another namespace".to_owned()
        }
        Rule::LostParent => format!("registered the child {child} again without its ParentID"),
        Rule::CollectedWhileCounted => "collected allocations that the summary still counted".to_owned(),
    };
    Some(format!("{entry} {action}"))
}

/// Returns a sentence about the later entries with the same mechanism, with a space before it. It is empty without any.
pub(super) fn recurrence(cause: &FaultCause) -> String {
    match cause.times {
        2.. if cause.first.rule == Rule::Base => {
            format!(
                " The backup restored at index {} had a wrong count too.",
                list(cause.entries.iter().skip(1), "and")
            )
        }
        0 | 1 => String::new(),
        2 => " 1 later entry did the same.".into(),
        n => format!(" {} later entries did the same.", number(n - 1)),
    }
}

/// Returns the explanation of a cause with its recurrence and proof, and a second paragraph if it is a known bug.
fn cause_paragraphs(cause: &FaultCause, fault: &Fault) -> Vec<String> {
    let proof = cause.first.proof.as_ref().map(|proof| format!(" Confirmed: {}.", proof_clause(proof)));
    let mut paragraphs = vec![format!("{}{}{}", cause.explanation, recurrence(cause), proof.unwrap_or_default())];
    if let Some(bug) = cause.first.rule.known_bug() {
        let election = election(cause, fault).map(|sentence| format!(" {sentence}"));
        paragraphs.push(format!("Known bug {bug}.{}", election.unwrap_or_default()));
    }
    paragraphs
}

pub(super) fn proof_clause(proof: &CauseProof) -> String {
    format!("the count is correct in a replay with \"{}\"", proof.altered)
}

/// Returns a sentence about the last election before the fault. Only one mechanism has to do with elections.
pub(super) fn election(cause: &FaultCause, fault: &Fault) -> Option<String> {
    let index = fault.leader_change.as_ref()?.at.index;
    (cause.first.rule == Rule::RegisterWithStatus)
        .then(|| format!("It usually follows a leader election; the last one was at entry {index}."))
}
