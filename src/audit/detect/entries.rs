//! Finds what is wrong with single entries: Nomad refuses them, they are lost, they have an unknown type, they cannot
//! be decoded, or their term is lower than the one before.

use super::Detector;
use crate::audit::finding::{Finding, FindingKind, Severity};
use crate::audit::list::FindingList;
use crate::entry::message::Message;
use crate::evidence::{Damage, DamageKind};
use crate::fsm::outcome::Outcome;
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::replay::clock::EntryRef;
use crate::types::{Index, Position, Term};

/// A finding has this in place of an entry's type if the damage has a position in a JSON file, but no index.
pub(crate) const IN_JSON_TEXT: &str = "json";

#[derive(Default)]
pub(super) struct EntryDetector {
    last: Option<Position>,
}

impl Detector for EntryDetector {
    fn base(&mut self, _: &State, at: &EntryRef, _: &mut FindingList) {
        if at.index > Index(0) {
            self.last = Some((at.index, at.term));
        }
    }

    fn entry(&mut self, entry: &Replayed<'_>, at: &EntryRef, findings: &mut FindingList) {
        let term = at.term;
        if let Some((before, higher)) = self.last
            && higher > term
            && term > Term(0)
        {
            let detail = format!(
                "term {term} follows term {higher} of entry {before}; terms never go down in a log that one server wrote"
            );
            findings.add(Finding { detail: Some(detail), ..Finding::new(FindingKind::TermRegression, at.clone()) });
        }
        self.last = Some((at.index, term));
        report_outcome(entry, at, findings);
    }

    fn damage(&mut self, damage: &Damage, findings: &mut FindingList) {
        let kind = match damage.kind {
            DamageKind::Gap => FindingKind::Gap,
            DamageKind::KeyMismatch => FindingKind::KeyMismatch,
            DamageKind::Checksum => FindingKind::Checksum,
            DamageKind::UndecodableEntry => FindingKind::UndecodableEntry,
        };
        let (before, term) = self.last.unwrap_or_default();
        let mut at = EntryRef { index: damage.first.unwrap_or(before.next()), term, ..EntryRef::default() };
        if findings.is_json && damage.first.is_none() && damage.last.is_none() {
            at.entry = IN_JSON_TEXT.into();
        }
        findings.add(Finding {
            last_index: damage.last,
            detail: Some(damage.detail.clone()),
            ..Finding::new(kind, at)
        });
    }
}

/// Adds a finding if the state machine could not apply the entry as it was written.
fn report_outcome(entry: &Replayed<'_>, at: &EntryRef, findings: &mut FindingList) {
    let outcome = &entry.step.outcome;
    let kind = match outcome {
        Outcome::Refused(_) | Outcome::PartiallyApplied(_) | Outcome::Crashed(_) => FindingKind::RejectedEntry,
        Outcome::Undecodable(_) | Outcome::Empty => FindingKind::UndecodableEntry,
        Outcome::UnknownType { .. } => FindingKind::UnknownType,
        Outcome::AppliedWithout(_) => FindingKind::Orphan,
        _ => return,
    };
    let mut finding = Finding { detail: entry.detail(), ..Finding::new(kind, at.clone()) };
    let is_harmless = match kind {
        FindingKind::RejectedEntry => {
            if matches!(outcome, Outcome::PartiallyApplied(_)) {
                finding.partial = Some(true);
            }
            !would_have_counted(entry)
        }
        FindingKind::Orphan => {
            if let (Some(Ok(Message::JobRegister(message))), [row, ..]) = (entry.message, &*entry.net.jobs)
                && message.job.is_some()
            {
                finding = finding.about_job(row.key);
            }
            true
        }
        _ => {
            let command = crate::entry::split(entry.record.data);
            let is_ignored = command.is_some_and(|command| command.ignore_unknown);
            finding.message_type = command.map(|command| command.kind);
            if is_ignored || kind == FindingKind::UnknownType {
                finding.ignore_flag = Some(is_ignored);
            }
            is_ignored
        }
    };
    if is_harmless {
        finding.severity = Severity::Note;
    }
    findings.add(finding);
}

/// Returns true if the entry would have changed a job's status or a summary.
fn would_have_counted(entry: &Replayed<'_>) -> bool {
    let Some(Ok(message)) = entry.message else { return false };
    match message {
        Message::JobRegister(_)
        | Message::JobDeregister(_)
        | Message::JobBatchDeregister(_)
        | Message::JobStability(_)
        | Message::EvalUpdate(_)
        | Message::EvalDelete(_)
        | Message::AllocUpdate(_)
        | Message::AllocClientUpdate(_)
        | Message::ReconcileJobSummaries(_) => true,
        Message::ApplyPlanResults(plan) => {
            let lists = [&plan.allocs, &plan.stopped, &plan.updated, &plan.preempted, &plan.node_preemptions];
            lists.iter().any(|list| !list.is_empty())
        }
        Message::DeploymentStatusUpdate(request) => request.job.is_some() || request.update.status == "successful",
        Message::DeploymentAllocHealth(request) => request.job.is_some(),
        _ => false,
    }
}
