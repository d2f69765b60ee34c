//! Says what caused a fault.

use super::negatives::cause_with_negative;
use super::{first_negatives, list, number};
use crate::audit::detect::cause::{entry_with_sender, is_collection, registered_with_status};
use crate::audit::fault::negative::NegativeChildren;
use crate::audit::fault::{Fault, FaultCause, negative};
use crate::audit::finding::{Cause, FindingKind, Rule};
use crate::audit::mechanism::Mechanism;
use crate::cluster::words::capitalized;

/// Returns the paragraphs about the causes of a fault and about its first negative counts.
pub(super) fn explanation(fault: &Fault, like: Option<&str>, negatives: &NegativeChildren) -> Vec<String> {
    let merged = cause_with_negative(fault, like.is_some(), negatives);
    let mut paragraphs = Vec::new();
    match (like, fault.causes.as_slice()) {
        (Some(like), causes) => {
            let same = if fault.wrong_now && !fault.is_harmless() { "cause and the repair are" } else { "cause is" };
            let description = match (&merged, causes) {
                (Some(merged), [first, ..]) => format!("{merged}{}", recurrence(first)),
                _ => short_explanation(fault),
            };
            paragraphs.push(format!("{description} The {same} the same as for {like}."));
        }
        (None, [first, later @ ..]) => {
            paragraphs.extend(cause_paragraphs(merged.as_ref().unwrap_or(&first.explanation), first, fault));
            paragraphs.extend(later.iter().flat_map(|cause| cause_paragraphs(&cause.explanation, cause, fault)));
        }
        (None, []) => {
            let index = fault.since.at.index;
            paragraphs.push(format!(
                "{} `raftscope why {index}` shows what entry {index} changed.",
                short_explanation(fault)
            ));
        }
    }
    if merged.is_none() {
        paragraphs.extend(first_negatives(fault));
    }
    paragraphs
}

/// Says what the guilty entry did, and who sent it.
pub(super) fn short_explanation(fault: &Fault) -> String {
    let Some(cause) = fault.causes.first() else { return "No known bug explains it.".into() };
    // Only the whole explanation has the stop behind a collection, and the accessor that identifies a sender's token.
    let needs_explanation = cause.first.by.is_some() || is_collection(&cause.first.at);
    match entry_clause(&cause.first, fault) {
        Some(clause) if !needs_explanation => format!("{}.{}", capitalized(&clause), recurrence(cause)),
        _ => format!("{}{}", cause.explanation, recurrence(cause)),
    }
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
fn recurrence(cause: &FaultCause) -> String {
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

/// Returns `description` with the cause's recurrence and proof, and a second paragraph if the cause is a known bug.
fn cause_paragraphs(description: &str, cause: &FaultCause, fault: &Fault) -> Vec<String> {
    let proof = match &cause.first.proof {
        Some(proof) => format!(" Confirmed: the count is correct in a replay with \"{}\".", proof.altered),
        None => String::new(),
    };
    let mut paragraphs = vec![format!("{description}{}{proof}", recurrence(cause))];
    let mut background = Vec::new();
    if let Some(bug) = cause.first.rule.known_bug() {
        background.push(format!("Known bug {bug}."));
    }
    // Only this mechanism has to do with elections.
    if cause.first.rule == Rule::RegisterWithStatus
        && let Some(change) = &fault.leader_change
    {
        background
            .push(format!("It usually follows a leader election; the last one was at entry {}.", change.at.index));
    }
    if !background.is_empty() {
        paragraphs.push(background.join(" "));
    }
    paragraphs
}
